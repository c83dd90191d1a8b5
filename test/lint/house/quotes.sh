#!/usr/bin/env bash
# The C++ that a page shows is code that is compiled and run: each block follows a line
#   <!-- from examples/NAME.cpp -->
# and stands in that file word for word. Leading white space may differ, since a block is not indented.
# A block that only one CAF compiles (from a file *_caf1.*, or from one branch of an #if on CAF's version) needs a
# section that names that CAF before it. The pages that install Paxtor serve both, and may have no such block.
# Usage: quotes.sh ROOT
set -euo pipefail
export LC_ALL=C
cd "${1:?usage: quotes.sh ROOT}"

mapfile -t pages < <(find . \( -name '.?*' -o -name build -o -name 'build-*' \) -prune \
                            -o -name '*.md' -printf '%P\n' | sort)

awk '
  function trim(text) { gsub(/^[ \t]+|[ \t]+$/, "", text); return text }
  # Also fills only_for, by the offset of each line: "1.x", "0.17", "unknown", or "" if both versions compile it.
  function load(path,    line, all, depth, branch, level) {
    all = "\n"
    branch[depth = 0] = path ~ /_caf1\./ ? "1.x" : ""
    split("", only_for)
    while ((getline line < path) > 0) {
      for (level = 0; level <= depth; level++)
        if (branch[level] != "") only_for[length(all)] = branch[level]
      line = trim(line)
      all = all line "\n"
      sub(/ *\/\/.*/, "", line)
      if (line ~ /^#(ifdef CAF_VERSION_MAJOR|if CAF_VERSION_MAJOR >= 1)$/) branch[++depth] = "1.x"
      else if (line ~ /^#(ifndef CAF_VERSION_MAJOR|if CAF_VERSION_MAJOR < 1)$/) branch[++depth] = "0.17"
      else if (line ~ /^#if/) branch[++depth] = line ~ /CAF_.*VERSION/ ? "unknown" : ""
      else if (line ~ /^#elif.*CAF_.*VERSION/) branch[depth] = "unknown"
      else if (line ~ /^#el/ && branch[depth] ~ /^[01]/) branch[depth] = branch[depth] == "1.x" ? "0.17" : "1.x"
      else if (line ~ /^#endif/) depth--
    }
    close(path)
    return all
  }
  function check_version(version,    problem) {
    if (version == "") return
    if (version == "unknown") problem = "cannot tell which CAF compiles the block: use #ifdef CAF_VERSION_MAJOR"
    else if (page == "README.md" || page == "docs/start.md")
      problem = "only CAF " version " compiles the block, but this page is for both versions"
    else if (section !~ (version == "1.x" ? "CAF 1[.]|_caf1" : "CAF 0[.]17"))
      problem = "only CAF " version " compiles the block: say so before it, in its section"
    if (problem != "") { print page ":" at ": quotes: " problem; bad = 1 }
  }
  function unfinished() {
    if (source != "") { print page ":" at ": quotes: no code block after the mark"; bad = 1 }
    source = ""; open = 0
  }
  FNR == 1 { unfinished(); page = FILENAME; section = "" }
  /^<!-- from / { source = $3; at = FNR; next }
  source != "" && /^```/ {
    if (!open) { open = 1; block = "\n"; next }
    open = 0
    blocks++
    if (length(block) < 3) { print FILENAME ":" at ": quotes: the block is empty"; bad = 1 }
    else if ((offset = index(load(source), block)) == 0) {
      print FILENAME ":" at ": quotes: the block does not stand in " source
      bad = 1
    } else check_version(only_for[offset])
    source = ""
    next
  }
  open { block = block trim($0) "\n"; next }
  { section = (/^#+ / ? "" : section " ") $0 }
  source != "" && !/^$/ { print FILENAME ":" FNR ": quotes: no code block after the mark"; bad = 1; source = "" }
  /^ *```(cpp|c\+\+)/ { print FILENAME ":" FNR ": quotes: C++ that is from no file"; bad = 1 }
  END {
    unfinished()
    if (blocks == 0) { print "README.md:1: quotes: quotes nothing"; bad = 1 }
    else if (!bad) print "house: " blocks " blocks of the pages stand in the examples"
    exit bad
  }
' "${pages[@]}"
