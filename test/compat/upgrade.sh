#!/usr/bin/env bash
# Builds the latest release from this repository's history, and upgrades clusters of it under load.
# Usage: upgrade.sh BUILD   where BUILD has paxtor-cluster-tests. `./tools/check --deep upgrade` calls it.
#        upgrade.sh --build-only   builds the release for a later run
# PAXTOR_RELEASE_PROGRAMS: a folder with the release's programs, which are then not built.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=${1:?usage: upgrade.sh BUILD}
release=30dfb33e
# shellcheck source=../../tools/lib/setup.sh
. "$root/tools/lib/setup.sh"

if [ -z "${PAXTOR_RELEASE_PROGRAMS:-}" ]; then
  old=$root/build/release-$release
  if [ ! -d "$old" ]; then
    if ! git -C "$root" cat-file -e "$release^{commit}" 2>/dev/null; then
      echo "error: this checkout lacks the commit $release: run 'git fetch --unshallow', or use a full clone" >&2
      exit 1
    fi
    rm -rf "$old.part"
    mkdir -p "$old.part"
    git -C "$root" archive "$release" | tar -x -C "$old.part"
    mv "$old.part" "$old"
  fi
  cmake -S "$old" --preset quick -DPAXTOR_BUILD_TESTS=OFF -DPAXTOR_BUILD_EXAMPLES=OFF
  cmake --build "$old/build/quick" -j "$(jobs_for_machine)" --target paxtor_program paxtor-bench
  export PAXTOR_RELEASE_PROGRAMS=$old/build/quick/tools
fi
[ "$build" != --build-only ] || exit 0

if output=$("$(realpath "$build")/test/paxtor-cluster-tests" --no-skip --test-case='release upgrade: *' 2>&1); then
  echo "$output"
else
  # tools/check shows the lines with this mark.
  awk '{ print "FAILED: " $0 }' <<<"$output"
  exit 1
fi
