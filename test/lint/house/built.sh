#!/usr/bin/env bash
# Every C++ source under ROOT is compiled by this build: a file that is not built proves nothing.
# Usage: built.sh ROOT COMPILE_COMMANDS [FOLDER]
# FOLDER, below ROOT, has sources that this build cannot have.
set -euo pipefail
export LC_ALL=C
root=${1:?usage: built.sh ROOT COMPILE_COMMANDS}
commands=${2:?usage: built.sh ROOT COMPILE_COMMANDS}
compiled=$(sed -n 's|^ *"file": "\(.*\)".*|\1|p' "$commands")
# A unity source includes what it compiles.
unity=$(grep '/Unity/unity_[^/]*$' <<<"$compiled" || true)
built=$({
  echo "$compiled"
  [ -z "$unity" ] || xargs -d '\n' sed -n 's|^#include "\(.*\)"$|\1|p' <<<"$unity"
} | sort -u)
# test/support/sanitizers is part of sanitized builds alone: see its page. One program is for CAF 1.x.
wanted=$(cd "$root" && find "$PWD" \( -name '.?*' -o -path "$PWD/build*" -o -path "$PWD/test/support/sanitizers" \
         -o -name '*_caf1.cpp' -o -path "$PWD/test/docs/programs/shop.cpp" -o -path "$PWD/${3:-build}" \) \
         -prune -o -name '*.cpp' -print | sort)
missing=$(comm -23 <(echo "$wanted") <(echo "$built"))
if [ -n "$missing" ] || [ -z "$wanted" ]; then
  sed "s|^$root/||; s|\$|:1: built: no target compiles it|" <<<"$missing"
  exit 1
fi
echo "house: $(wc -l <<<"$wanted") sources, all compiled"
