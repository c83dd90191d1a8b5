# bash completion of paxtor. The table is made from its --help: command, word, kind, text.
_paxtor_words='
@words@
'

_paxtor() {
  local at=paxtor here=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]} word path kind
  COMPREPLY=()
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    if [[ $word == -- ]]; then # what follows is the command of `paxtor lock` or `paxtor run`
      [[ $before != -- ]] || mapfile -t COMPREPLY < <(compgen -c -- "$here")
      return
    fi
    [[ $_paxtor_words != *$'\n'"$at"$'\t'"$word"$'\tcommand\t'* ]] || at+=" $word"
  done
  while IFS=$'\t' read -r path word kind _; do
    [[ $path == "$at" ]] || continue
    if [[ $word == "$before" && $kind != flag && $kind != command ]]; then # the value of an option
      COMPREPLY=()
      [[ $kind != *'|'* ]] || mapfile -t COMPREPLY < <(compgen -W "${kind//|/ }" -- "$here")
      return
    fi
    [[ $word != "$here"* ]] || COMPREPLY+=("$word")
  done <<<"$_paxtor_words"
}

# Without an answer: file names.
complete -o default -F _paxtor paxtor
