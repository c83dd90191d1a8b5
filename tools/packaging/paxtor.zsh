#compdef paxtor
# zsh completion of paxtor. The table is made from its --help: command, word, kind, text.
local table='
@words@
'
local at=paxtor before=$words[CURRENT-1] word row
local -a found field
local -i i

for ((i = 2; i < CURRENT; ++i)); do
  word=$words[i]
  if [[ $word == -- ]]; then # what follows is the command of `paxtor lock` or `paxtor run`
    words=("${(@)words[i+1,-1]}")
    ((CURRENT -= i))
    _normal
    return
  fi
  [[ $table != *$'\n'"$at"$'\t'"$word"$'\tcommand\t'* ]] || at+=" $word"
done
for row in ${(f)table}; do
  field=("${(@ps:\t:)row}")
  [[ $field[1] == $at ]] || continue
  if [[ $field[2] == $before && $field[3] != (flag|command) ]]; then # the value of an option
    if [[ $field[3] == *'|'* ]]; then compadd -- ${(s:|:)field[3]}; else _files; fi
    return
  fi
  found+=("$field[2]:$field[4]")
done
_describe paxtor found || _files
