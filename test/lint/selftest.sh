#!/usr/bin/env bash
# Runs tools/lint in a small project without git. It must find each planted fault in a new file, and none in a file
# that was released.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{tools,build,src,test,moved} "$root/build/lint"
cp -r "$root"/tools/{lint,lib} "$work/tools"
cp "$root"/{.clang-format,.clang-tidy,ruff.toml} "$work"
ln -s "$root/build/lint" "$work/build/lint"
cd "$work"

cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.25)
project(planted LANGUAGES CXX)
file(GLOB sources src/*.cpp test/*.cpp)
add_library(planted ${sources})
target_compile_options(planted PRIVATE -Wall -Wextra)
target_precompile_headers(planted PRIVATE <cstddef>)
END
echo 'inline int* released( int unused ) { return 0; }' >src/released.hpp
printf '#include "released.hpp"\n\nint clean = 1;\n' >src/clean.cpp
echo 'int  crooked = 1;' >src/format.cpp
echo 'int* in_test = 0;' >test/tidy.cpp
echo 'inline int* in_header = 0;' >src/header.hpp
echo 'void warns(int unused) {}' >src/warning.cpp
printf '#!/bin/sh\ncd somewhere\n' >src/script
echo 'import os' >test/unused.py
printf 'def untyped(value):\n    return value\n' >src/untyped.py
echo 'import re' >moved/edited.py
echo 'import sys' >test/copy.py
{
  echo '000000000000 src/released.hpp'
  echo '000000000000 src/edited.py'
  sha256sum test/copy.py | cut -c1-12
} >tools/lib/lint/released.txt
cmake -S . -B build -DCMAKE_EXPORT_COMPILE_COMMANDS=ON -DCMAKE_UNITY_BUILD=ON >/dev/null

# expect STATUS PATTERN PATH...: linting these paths ends with this status and prints the pattern.
expect() {
  local expected=$1 pattern=$2 status=0 output
  shift 2
  output=$(tools/lint --build build "$@" 2>&1) || status=$?
  if [ "$status" -ne "$expected" ] || ! grep -qE "$pattern" <<<"$output"; then
    printf 'error: lint %s: expected status %s and "%s", but got status %s and:\n%s\n' \
      "$*" "$expected" "$pattern" "$status" "$output"
    exit 1
  fi
}

expect 0 '^lint: 1 new files, no finding' src/clean.cpp src/released.hpp moved test/copy.py
expect 1 'format.cpp:1:.*clang-format' src/format.cpp
expect 1 'tidy.cpp:1:.*modernize-use-nullptr' test/tidy.cpp src/clean.cpp
expect 1 'header.hpp:1:.*modernize-use-nullptr' src/header.hpp
expect 1 'warning.cpp:1:.*unused-parameter' src/warning.cpp
expect 1 'script:2:.*SC2164' src/script
expect 1 'unused.py:1:.*F401' test/unused.py
expect 1 'untyped.py:1:.*no-untyped-def' src/untyped.py
expect 2 'absent.cpp does not exist' src/absent.cpp
echo "lint: all planted faults were found"
