#!/usr/bin/env bash
# Makes man pages and completions from what the program itself says about its commands and options.
# Usage: manual.sh PAXTOR OUT; OUT gets the folders man, bash-completion, zsh and fish, as they lie below share/.
set -euo pipefail
program=$1 out=$2 here=$(dirname "$0")
rm -rf "$out"
mkdir -p "$out"/{man/man1,bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
words=$(mktemp)
trap 'rm -f "$words"' EXIT
version=$("$program" --version)

# page NAME [COMMAND..]
page() {
  "$program" "${@:2}" --help | awk -v command="paxtor${2:+ ${*:2}}" -v page="$1" -v version="${version% (*}" \
    -v words="$words" -f "$here/manual.awk" | gzip -9n >"$out/man/man1/$1.1.gz"
}

# walk [COMMAND..]: its page, and those of its subcommands.
walk() {
  local sub subs path="paxtor${1:+ $*}"
  page "${path// /-}" "$@"
  subs=$(awk -F '\t' -v at="$path" '$1 == at && $3 == "command" { print $2 }' "$words")
  for sub in $subs; do
    case $sub in
      demo | bench) ;; # run by paxtor-bench
      *) walk "$@" "$sub" ;;
    esac
  done
}

walk
page paxtor-guardian guard

# fill TEMPLATE FILE: the table in the place of the line @words@.
fill() { sed -e "/^@words@\$/{r $words" -e 'd}' "$here/$1" >"$out/$2"; }
fill paxtor.bash bash-completion/completions/paxtor
fill paxtor.zsh zsh/vendor-completions/_paxtor
fill paxtor.fish fish/vendor_completions.d/paxtor.fish
