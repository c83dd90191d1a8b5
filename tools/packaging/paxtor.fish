# fish completion of paxtor. The table is made from its --help: command, word, kind, text.
set -g __paxtor_words '
@words@
'

function __paxtor_complete
    set -l typed (commandline -opc)
    set -l rows (string split \n -- $__paxtor_words)
    set -l at paxtor
    for word in $typed[2..]
        if test "$word" = -- # what follows is the command of `paxtor lock` or `paxtor run`
            complete -C (commandline -cp | string replace -r '.*? -- ' '')
            return
        end
        string match -q -- "$at"\t"$word"\tcommand\t'*' $rows; and set at "$at $word"
    end
    for row in $rows
        set -l field (string split \t -- $row)
        test "$field[1]" = "$at"; or continue
        if test "$field[2]" = "$typed[-1]"; and not contains -- $field[3] flag command # the value of an option
            string match -q '*|*' -- $field[3]; and string split '|' -- $field[3]
            or __fish_complete_path (commandline -ct)
            return
        end
        set -a found $field[2]\t$field[4]
    end
    string join \n -- $found
    string match -q -- "$at"\t'*'\tcommand\t'*' $rows; or __fish_complete_path (commandline -ct)
end

complete -c paxtor -f -a '(__paxtor_complete)'
