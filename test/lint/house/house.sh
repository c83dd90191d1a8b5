#!/usr/bin/env bash
# The rules of the house, checked on the sources under ROOT: who may include whom, what the pure floors may use, the
# form of lines, the links in pages. Prints one line per violation: FILE:LINE: RULE: what is wrong.
# Usage: house.sh ROOT
set -euo pipefail
export LC_ALL=C
root=${1:?usage: house.sh ROOT}
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$root"

# Everything that is ours: not what was built, not what is hidden.
all_files=$(find . \( -name '.?*' -o -name 'build' -o -name 'build-*' \) -prune -o -type f -print |
            sed 's|^\./||' | sort)
cpp_files=$(grep -E '\.(hpp|cpp)$' <<<"$all_files" || true)
code_files=$(grep -E '\.(hpp|cpp|cmake|sh|awk)$|(^|/)CMakeLists\.txt$|^tools/(demo|check)$' <<<"$all_files" || true)

violations() {
  # Floors, purity and the public API: one pass over the C++ sources.
  [ -z "$cpp_files" ] || xargs -d '\n' awk -f "$here/floors.awk" <<<"$cpp_files"
  [ -z "$code_files" ] || xargs -d '\n' awk -f "$here/shape.awk" <<<"$code_files"

  # Quoted includes start at the root and name a file that exists.
  [ -z "$cpp_files" ] || xargs -d '\n' grep -HnE '^ *# *include *"' <<<"$cpp_files" |
    while IFS=: read -r file line text; do
      path=${text#*\"}
      path=${path%%\"*}
      [[ $file != examples/* || $path == */* ]] || path=examples/$path # Users copy that folder.
      [ -f "$path" ] || echo "$file:$line: path: \"$path\" is no file under the root"
    done

  # The core includes exactly those headers of durable state that the list names.
  { grep -E '^(libpaxtor|net|actors)/' <<<"$cpp_files" || true; } |
    { xargs -rd '\n' grep -HnE '^ *# *include *"' || true; } |
    awk -v list=test/lint/house/durable_includes.txt -f "$here/durable.awk"

  # Links in pages lead to files and folders that exist.
  { xargs -d '\n' grep -HnoE '\]\([^)# ]+(\.[a-z]+|/)[)#]' || true; } < <(grep '\.md$' <<<"$all_files" || true) |
    while IFS=: read -r file line text; do
      path=${text#*(}
      path=${path%[)#]}
      [[ $path == *://* || -e "$(dirname "$file")/$path" ]] || echo "$file:$line: link: \"$path\" does not exist"
    done
}

found=$(violations)
count=$(wc -w <<<"$cpp_files")
if [ -n "$found" ]; then
  echo "$found"
  echo "house: $(wc -l <<<"$found") violations"
  exit 1
fi
if [ "$count" -eq 0 ]; then
  echo "house: no C++ file under $root"
  exit 1
fi
echo "house: $count C++ files, no violation"
