#!/usr/bin/env bash
# What ./tools/demo and ./tools/check do first on other machines. A machine is a folder of commands as the only PATH.
# Its apt-get is a mock that installs nothing.
# Usage: setup_test.sh ROOT
set -euo pipefail
root=${1:?usage: setup_test.sh ROOT}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# mock NAME SCRIPT
mock() {
  rm -f "$work/bin/$1"
  printf '#!/bin/sh\n%s\n' "$2" >"$work/bin/$1"
  chmod +x "$work/bin/$1"
}

# expect WHAT PATTERN [ARGUMENT]: what the set-up prints, with its exit status, must match.
expect() {
  local said status=0
  # shellcheck disable=SC2016 # the inner shell expands it
  said=$(PATH=$work/bin root=$root "$BASH" -euo pipefail -c '. "$root/tools/lib/setup.sh"; install_packages "$@"' \
         demo "${@:3}" build 2>&1) || status=$?
  [[ "$said status $status" =~ $2 ]] || { echo "FAILED: $1: $said status $status"; exit 1; }
}

mkdir "$work/bin"
for name in as awk c++ cmake dirname echo env grep ld mktemp ninja rm sed tail uname xargs; do
  ln -s "$(type -P "$name")" "$work/bin/"
done
mock id 'echo 1000'
expect "all is there, without dpkg or ccache" '^ status 0$'

mock dpkg-query 'exit 1'
mock apt-get "echo \"\$*\" >>'$work/apt'"
mock sudo '"$@"'
expect "dpkg knows nothing of what CMake finds" '^ status 0$'
[ ! -e "$work/apt" ]

mock cmake "'$(type -P cmake)' \"\$@\" -DCMAKE_DISABLE_FIND_PACKAGE_spdlog=ON -DCMAKE_DISABLE_FIND_PACKAGE_CLI11=ON"
expect "two libraries are installed" '^Installing 2 Debian packages: libspdlog-dev libcli11-dev.*ccache.*status 0$'
grep -q 'install libspdlog-dev libcli11-dev$' "$work/apt"

mock apt-get 'case "$*" in *clang*) exit 100 ;; esac'
expect "Clang cannot be installed" 'packages: clang-19 .*the build goes on\. status 0$' --optional=quick

rm "$work/bin/sudo"
expect "no way to become root" 'as root: apt-get install libspdlog-dev libcli11-dev status 1$'

rm "$work/bin/apt-get"
expect "no apt" 'in Debian: libspdlog-dev libcli11-dev\. Install.*status 1$'

mock cmake 'echo cmake version 3.22.1'
expect "an old CMake" '^demo: Paxtor needs CMake 3.25, but this is 3.22\..*status 1$'

rm "$work/bin/cmake" "$work/bin/ninja"
expect "no apt and no CMake" 'in Debian: cmake ninja-build libcaf-dev .* You may have some.*status 1$'

mock uname 'echo Darwin'
expect "another system" '^demo: Paxtor runs on Linux only, not on Darwin.*status 1$'
