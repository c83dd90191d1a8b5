#!/usr/bin/env bash
# Runs the latest release's own tests of the public interface, unchanged, against this library.
# Usage: released_tests.sh BUILD   where BUILD is configured with tests. `./tools/check --deep upgrade` calls it.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$(realpath "${1:?usage: released_tests.sh BUILD}")
release=3f38b85a

# Without the release's product, so that the tests find only today's headers.
folder=$build/released-tests-$release
mkdir -p "$folder"
git -C "$root" archive "$release" test/actors test/support docs | tar -x -C "$folder"
cmake -S "$root" -B "$build" "-DPAXTOR_RELEASED_TESTS=$folder"
cmake --build "$build" --target paxtor-released-tests

# Each test gets a process of its own, as with ctest. Most of them wait.
program=$build/test/compat/paxtor-released-tests
count=$("$program" --count | grep -oE '[0-9]+$')
[ "$count" -gt 0 ]
# shellcheck disable=SC2016 # The inner shell expands them.
seq "$count" | xargs -P "$((2 * $(nproc)))" -n 1 sh -c \
  'output=$(timeout 600 "$0" --first="$1" --last="$1" 2>&1) || { echo "FAILED: test $1: $output"; exit 1; }' "$program"
echo "$count tests of $release have passed"
