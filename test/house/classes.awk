# Reads C++ sources of the product; prints classes with more fields or functions than a reader can hold.
# Not counted: constants, types, friends, and functions that are defaulted or deleted.

BEGIN {
  max_fields = 15
  max_functions = 25

  # Larger for a reason: options and reports, one field for each thing that there is to say
  excused["node_options"] = excused["inspection"] = excused["singleton_report"] = excused["node_status"] = 1
  # The public API: a function for each thing that may be asked
  excused["cluster"] = 1
  # A role of Paxos, or what is decided beside it: its rules share all of its state, and are read together
  excused["acceptor"] = excused["proposer"] = excused["learner"] = excused["lessor"] = excused["membership"] = 1
  # What commands do to a table of the registry: as many functions as there are commands, questions and checks
  excused["locks"] = excused["names"] = excused["machine::impl"] = 1
  excused["session"] = 1  # of the registry: what a node said of itself, and its limits
  # One function for each thing that a node, its host and its voters may say; each is a line or a few
  excused["agent"] = excused["name_resolver"] = excused["peer_table"] = 1
  # An actor with a handler for each message
  excused["hub_actor"] = excused["agent_actor"] = excused["host_actor"] = excused["role_actor"] = 1
  excused["supervisor_actor"] = excused["guardian_keeper"] = excused["instance"] = 1
  # Owns the parts of a process, and ends them in their order
  excused["node"] = excused["guard_process"] = 1
}

FNR == 1 {
  depth = parens = in_comment = 0
  text[0] = ""
  kind[0] = "other"
}

{
  line = $0
  if (in_comment) {
    if (!sub(/^.*\*\//, "", line)) next
    in_comment = 0
  }
  gsub(/\\./, "", line)
  gsub(/"[^"]*"/, "\"\"", line)
  gsub(/'.'/, "0", line)
  sub(/\/\/.*/, "", line)
  gsub(/\/\*[^*]*\*\//, "", line)
  if (sub(/\/\*.*/, "", line)) in_comment = 1
  if (line ~ /^ *#/) next
  while (match(line, /[{}();]/)) {
    text[depth] = text[depth] substr(line, 1, RSTART - 1)
    mark = substr(line, RSTART, 1)
    line = substr(line, RSTART + 1)
    if (mark == "(" || mark == ")") {
      parens += mark == "(" ? 1 : -1
      text[depth] = text[depth] mark
    } else if (mark == "{") {
      open_scope()
    } else if (mark == "}") {
      close_scope()
    } else if (parens == 0) {
      end_of(text[depth])
      text[depth] = ""
    }
  }
  text[depth] = text[depth] line " "
}

function open_scope(    what) {
  what = text[depth]
  sub(/^.*(public|private|protected) *: */, "", what)
  outer[depth + 1] = parens
  parens = 0
  ++depth
  text[depth] = ""
  kind[depth] = "other"
  if (what ~ /(^|[^a-z_])(class|struct) +[A-Za-z_]/ && what !~ /(^|[^a-z_])enum / && what !~ /[()=]/) {
    sub(/^.*(class|struct) +/, "", what)
    sub(/[^A-Za-z0-9_:].*$/, "", what)
    kind[depth] = "class"
    name[depth] = what
    at[depth] = FNR
    fields[depth] = functions[depth] = 0
  }
}

function close_scope(    was) {
  was = kind[depth]
  if (was == "class") judge()
  parens = outer[depth]
  --depth
  # What follows the body of a function begins anew; a field or a constructor's list goes on.
  if (was == "other" && parens == 0 && is_function(text[depth]) && text[depth] !~ /\) *:[^:].*[A-Za-z0-9_>]$/) {
    end_of(text[depth])
    text[depth] = ""
  } else {
    text[depth] = text[depth] (was == "class" ? " class_body" : "")
  }
}

function bare(what) {
  gsub(/(public|private|protected) *:/, "", what)
  gsub(/operator *(\(\)|[^ (]+)/, "operator_", what)
  while (gsub(/<[^<>]*>/, "", what)) {}
  sub(/^ +/, "", what)
  return what
}

function is_function(what) {
  what = bare(what)
  sub(/=.*/, "", what)
  return what ~ /\(/
}

function end_of(what) {
  if (kind[depth] != "class") return
  what = bare(what)
  if (what ~ /^ *$/ || what ~ /class_body|= *(default|delete) *$/) return
  if (what ~ /^(using|friend|typedef|static_assert|enum|class|struct|static constexpr|MSGPACK_)/) return
  if (is_function(what)) ++functions[depth]
  else ++fields[depth]
}

function judge() {
  if (show) print FILENAME ":" at[depth] ": " name[depth] " " fields[depth] " " functions[depth]
  if (fields[depth] > max_fields) report(fields[depth] " fields, " max_fields)
  if (functions[depth] > max_functions) report(functions[depth] " functions, " max_functions)
}

function report(what) {
  if (name[depth] in excused) return
  print FILENAME ":" at[depth] ": class: " name[depth] " has " what " at most: make two of it"
}
