#!/usr/bin/env bash
# The scripts compile a precompiled header again after a package upgrade, and only then. The compiler is a mock.
# Usage: stale_header_test.sh ROOT
set -euo pipefail
root=${1:?usage: stale_header_test.sh ROOT}
# shellcheck source=../../tools/lib/setup.sh
. "$root/tools/lib/setup.sh"
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/build/quick"
cd "$root/build/quick"

# The result is dated ahead or back by $BUILT, so that the test need not wait for the clock.
cat >build.ninja <<NINJA
rule precompile
  command = cp "$root/system header.h" \$out && touch -d "\$\$BUILT" \$out && cp header.d \$out.d
  depfile = \$out.d
  deps = gcc
build CMakeFiles/home.dir/header.pch: precompile
NINJA
printf 'CMakeFiles/home.dir/header.pch: %s/system\\ header.h\n' "${root// /\\ }" >header.d
cmake() { ninja >/dev/null; }
quietly() { "${@:2}"; }

# upgrade TEXT: like dpkg, which keeps the time that the file has in the package.
upgrade() {
  echo "$1" >"$root/system header.h"
  touch -d '1 year ago' "$root/system header.h"
}

# expect TEXT WHAT
expect() { [ "$(cat CMakeFiles/home.dir/header.pch)" = "$1" ] || die "FAILED: $2"; }

upgrade old
BUILT='1 hour ago' build quick
expect old "the first build"
upgrade new
ninja >/dev/null
expect old "Ninja has noticed the upgrade by itself"
BUILT='1 hour' build quick
expect new "the header is stale"
built=$(stat -c %Y CMakeFiles/home.dir/header.pch)
BUILT='2 hours' build quick
[ "$(stat -c %Y CMakeFiles/home.dir/header.pch)" = "$built" ] || die "FAILED: it is compiled again without an upgrade"
