#!/usr/bin/env bash
# Builds earlier releases from this repository's history, and upgrades a cluster of each under load.
# Usage: upgrade.sh BUILD   where BUILD has paxtor-cluster-tests. `./tools/check --deep upgrade` calls it.
#        upgrade.sh --build-only   builds the releases for a later run
# PAXTOR_UPGRADE_FROM: the commits of the releases, with spaces between them (default: all).
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=${1:?usage: upgrade.sh BUILD}
# shellcheck source=../../tools/lib/setup.sh
. "$root/tools/lib/setup.sh"

# build_release COMMIT FOLDER
build_release() {
  local release=$1 old=$2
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
  # Without optimisation it compiles in a third of the time.
  cmake -S "$old" --preset release -DCMAKE_CXX_FLAGS_RELEASE='-O0 -DNDEBUG' -DPAXTOR_BUILD_EXAMPLES=OFF
  cmake --build "$old/build/release" -j "$(jobs_for_machine)" --target paxtor_program paxtor-bench
}

# test_release COMMIT FOLDER
test_release() {
  local output
  if output=$(PAXTOR_RELEASE_PROGRAMS=$2/build/release/tools \
    "$(realpath "$build")/test/paxtor-cluster-tests" --no-skip --test-case="release upgrade: from $1*" 2>&1); then
    echo "$output"
  else
    # tools/check shows the lines with this mark.
    awk -v release="$1" '{ print "FAILED: " release ": " $0 }' <<<"$output"
    return 1
  fi
}

# One test at a time, because the loads of several clusters starve each other. The next release compiles meanwhile.
running=
status=0
trap wait EXIT
read -ra releases <<<"${PAXTOR_UPGRADE_FROM:-3f38b85a 66717acd d251aed4 5a0aec43 5146cf55 783e3e0f 020fd0a6 a24e44a}"
for release in "${releases[@]}"; do
  old=$root/build/release-$release
  build_release "$release" "$old"
  [ "$build" != --build-only ] || continue
  [ -z "$running" ] || wait "$running" || status=1
  test_release "$release" "$old" &
  running=$!
done
[ -z "$running" ] || wait "$running" || status=1
exit "$status"
