# The --help of one command, as CLI11 prints it, becomes its man page (stdout), and a line for each option and
# subcommand in the table that completions read: command, word, kind (command, flag, or what an option takes), text.
# Variables: command ("paxtor members add"), page ("paxtor-members-add"), version, words (the table's file).

function roff(text) {
  gsub(/\\/, "\\e", text)
  gsub(/-/, "\\-", text)
  gsub(/`/, "\\(ga", text)
  gsub(/'/, "\\(aq", text)
  return (text ~ /^\./ ? "\\&" : "") text "\n"
}

function end_of_entry(  part, kind) {
  if (name == "") return
  entries = entries ".TP\n.B " roff(name) roff(text)
  split(name, part, " ")
  sub(/^-.,/, "", part[1])
  kind = section ~ /commands$/ ? "command" : part[1] !~ /^--/ ? "" : part[2] == "" ? "flag" : part[2]
  # A table's line stands between the single quotes of three shells.
  gsub(/'/, "’", text)
  if (kind != "") print command "\t" part[1] "\t" kind "\t" text >> words
  name = ""
}

!usage && /^(Usage: )?paxtor / { sub(/^Usage: /, ""); synopsis = synopsis == "" ? $0 : synopsis; next }
!usage && /^$/ { usage = 1; next }
!usage { summary = summary (summary == "" ? "" : " ") $0; next }

!about && /^([A-Z][a-z]+|[A-Z].* commands):$/ && !/^Example/ {
  end_of_entry()
  section = substr($0, 1, length($0) - 1)
  entries = entries ".SH " toupper(section) "\n"
  next
}
!about && /^  [^ ]/ {
  end_of_entry()
  at = match(substr($0, 3), /   *[^ ]/)
  name = at ? substr($0, 3, at - 1) : substr($0, 3)
  text = at ? substr($0, at + 2) : ""
  sub(/^ +/, "", text)
  next
}
!about && /^   / { sub(/^ +/, ""); text = text (text == "" ? "" : " ") $0; next }
!about && /^$/ { end_of_entry(); next }

# What follows the lists: prose, and examples, which are indented.
{
  about = 1
  indented = /^  /
  if (indented != example) prose = prose (indented ? ".PP\n.EX\n" : ".EE\n")
  example = indented
  prose = prose ($0 == "" ? ".PP\n" : roff($0))
}

END {
  end_of_entry()
  sub(/:$/, "", summary)
  printf ".TH %s 1 \"\" \"%s\" \"\"\n", toupper(page), version
  printf ".SH NAME\n%s \\- %s.SH SYNOPSIS\n%s", page, roff(summary), roff(synopsis)
  if (prose != "") printf ".SH DESCRIPTION\n%s%s", prose, example ? ".EE\n" : ""
  printf "%s", entries
  if (command != "paxtor") print ".SH SEE ALSO\n.BR paxtor (1)"
}
