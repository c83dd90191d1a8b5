# Sourced by tools/check: the files that each of its parts depends on. Call it from the project's folder.
# shellcheck shell=bash

# hash_files PATHSPEC...: of the files that git would commit, with those that are deleted.
hash_files() {
  git ls-files -co --exclude-standard -z -- "$@" | sort -z | { xargs -0r sha256sum 2>&1 || true; }
}

# The lines of the manual that tests may run: test/docs/README.md.
commands_of_pages() {
  # shellcheck disable=SC2016 # The backquotes are Markdown's.
  git ls-files -co --exclude-standard -z -- '*.md' | sort -z |
    { xargs -0r sed -sn '/<!-- \(test: run\|drill:\)/,/^```$/p; /<!-- test: hidden/,/-->/p' 2>&1 || true; }
}

# fingerprint PART: its inputs as one word. Empty without git: then the part always runs.
# The lists say what a part does not read, so a new file counts for all parts.
fingerprint() {
  git rev-parse --git-dir >/dev/null 2>&1 || return 0
  # Some tests compare a page with the code. `quick` and `rest` run them, and other builds would find the same.
  # The estimates of time change no result.
  local pages=(':!*.md' ':!docs' ':!tools/lib/usual-*.txt')
  local programs=(':!examples' ':!test/'{bench,compat,docs,packaging,rehearsal,storm,system})
  # Other folders include the headers of these, but not these files.
  local simulator=(':!test/sim/'{'*.cpp',seeds.txt})
  local unit=':!test/unit/*_test.cpp' actors=':!test/actors/*_test.cpp' system=':!test/system/*_test.*'
  [ "$1" = lint ] || pages+=(':!.ci' ':!.github')
  case $1 in
    lint) hash_files "${pages[@]}" ;;
    storm | shared | wheel) hash_files "${pages[@]}" "${simulator[@]}" "$unit" "$actors" "$system" ;;
    upgrade) hash_files "${pages[@]}" "${simulator[@]}" "$unit" "$actors" ;;
    arm64) hash_files "${pages[@]}" "${simulator[@]}" "$actors" "$system" ;;
    asan) hash_files "${pages[@]}" "${programs[@]}" "$unit" ;;
    tsan) hash_files "${pages[@]}" "${programs[@]}" "${simulator[@]}" "$unit" ;;
    fuzz) hash_files "${pages[@]}" "${programs[@]}" ':!test/'{actors,sim,unit} && hash_files '*/canary.cpp' ;;
    campaign) hash_files "${pages[@]}" "${programs[@]}" ':!test/'{actors,unit} ':!actors' ':!net/caf' ;;
    canaries) hash_files "${pages[@]}" && hash_files test/sim/canaries ;;
    caf1* | repeat) hash_files "${pages[@]}" && commands_of_pages ;;
    *) hash_files ;;
  esac | sha256sum | cut -d' ' -f1
}
