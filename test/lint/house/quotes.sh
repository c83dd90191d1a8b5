#!/usr/bin/env bash
# The C++ that a page shows is code that is compiled and run: each block follows a line
#   <!-- from examples/NAME.cpp -->
# and stands in that file word for word. Leading white space may differ, since a block is not indented.
# Usage: quotes.sh ROOT
set -euo pipefail
export LC_ALL=C
cd "${1:?usage: quotes.sh ROOT}"

mapfile -t pages < <(find . \( -name '.?*' -o -name build -o -name 'build-*' \) -prune \
                            -o -name '*.md' -printf '%P\n' | sort)

awk '
  function trim(text) { gsub(/^[ \t]+|[ \t]+$/, "", text); return text }
  function load(path,    line, all) {
    all = "\n"
    while ((getline line < path) > 0) all = all trim(line) "\n"
    close(path)
    return all
  }
  function unfinished() {
    if (source != "") { print page ":" at ": quotes: no code block after the mark"; bad = 1 }
    source = ""; open = 0
  }
  FNR == 1 { unfinished(); page = FILENAME }
  /^<!-- from / { source = $3; at = FNR; next }
  source != "" && /^```/ {
    if (!open) { open = 1; block = "\n"; next }
    open = 0
    blocks++
    if (length(block) < 3) { print FILENAME ":" at ": quotes: the block is empty"; bad = 1 }
    else if (index(load(source), block) == 0) {
      print FILENAME ":" at ": quotes: the block does not stand in " source
      bad = 1
    }
    source = ""
    next
  }
  open { block = block trim($0) "\n"; next }
  source != "" && !/^$/ { print FILENAME ":" FNR ": quotes: no code block after the mark"; bad = 1; source = "" }
  /^ *```(cpp|c\+\+)/ { print FILENAME ":" FNR ": quotes: C++ that is from no file"; bad = 1 }
  END {
    unfinished()
    if (blocks == 0) { print "README.md:1: quotes: quotes nothing"; bad = 1 }
    else if (!bad) print "house: " blocks " blocks of the pages stand in the examples"
    exit bad
  }
' "${pages[@]}"
