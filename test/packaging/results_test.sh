#!/usr/bin/env bash
# ./tools/check counts a skipped test apart, and a skip hides no failure.
# Usage: results_test.sh ROOT PATTERN   PATTERN is the SKIP_REGULAR_EXPRESSION of the tests.
set -euo pipefail
root=$1 pattern=$2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# A project with the real script and the real CTest, which installs and builds nothing.
mkdir -p tools/lib build
cp "$root/tools/check" tools/
cp "$root"/tools/lib/{test_results.py,repeat_tests.py,inputs.sh,usual-minutes.txt} tools/lib/
cat >tools/lib/setup.sh <<'SH'
say() { echo "$*"; }
quietly() { "${@:2}" >/dev/null 2>&1; }
install_packages() { :; }
configure() { :; }
build() { :; }
ctest() { command ctest --test-dir build "${@:3}"; }
git() { printf 'build/CTestTestfile.cmake\0'; }
SH

# add_test NAME STATUS OUTPUT
add_test() {
  echo "add_test([[$1]] sh -c [[printf '$3'; exit $2]])
        set_tests_properties([[$1]] PROPERTIES SKIP_REGULAR_EXPRESSION [[$pattern]])" >>build/CTestTestfile.cmake
}

# expect STATUS LAST_LINE TEXT [ARGUMENT...]
expect() {
  local said status=0
  said=$(tools/check "${@:4}") || status=$?
  if [[ $status != "$1" || $said != *"$3"*$'\n'"$2" ]]; then
    printf 'expected status %s, "%s" and "%s", but got status %s:\n%s\n' "$1" "$3" "$2" "$status" "$said" >&2
    exit 1
  fi
}

skip='a_test.cpp:1: MESSAGE: skipped: needs root\n'
success='[doctest] test cases: 1 | 1 passed | 0 failed | 9 skipped\n[doctest] Status: SUCCESS!\n'
add_test passes 0 "$success"
expect 0 '1 passed, 0 failed' ''

add_test 'a <skip>' 0 "$skip$success"
expect 0 '1 passed, 0 failed, 1 skipped' 'Skipped: a <skip> (needs root)'
expect 0 '1 passed, 0 failed, 1 skipped' $'already (1 tests)\nSkipped: a <skip> (needs root)' --deep unoptimized

add_test 'another subcase fails' 1 "${skip}[doctest] Status: FAILURE!\n"
add_test 'a sanitizer fails it' 1 "$skip${success}LeakSanitizer: detected memory leaks\n"
echo 'add_test(missing ./no-such-program)' >>build/CTestTestfile.cmake
expect 1 '1 passed, 3 failed, 1 skipped' ''

# The part `repeat` finds a test that fails once, and keeps the output of that run.
: >build/CTestTestfile.cmake
add_test 'actors: steady' 0 "$success"
add_test 'actors: skip' 0 "$skip$success"
add_test 'unit: has no threads' 1 ''
PAXTOR_REPEAT_SECONDS=1 expect 0 '1 passed, 0 failed, 1 skipped' 'Skipped: actors: skip' --deep repeat
# shellcheck disable=SC2016 # The test's shell expands it.
add_test 'actors: flaky' '$(echo >>runs; wc -l <runs | grep -cx 300)' 'its output'
PAXTOR_REPEAT_SECONDS=100 expect 1 '1 passed, 1 failed, 1 skipped' '' --deep repeat
[[ $(cat build/check/failures/*) == *'Run 300: exit status 1'*'its output' ]]
