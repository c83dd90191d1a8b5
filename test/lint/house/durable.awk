# Reads lines of the form FILE:LINE:#include "HEADER". Prints each include of durable state by the core that the file
# `list` lacks, and each line of that file that matches no such include.

function is_durable(path) {
  return path ~ /\/durable\/|^libpaxtor\/registry\/cells\//
}

# HTTP and the test kit are built on top of both the core and durable state.
function is_core(path) {
  return !is_durable(path) && path !~ /^actors\/(http|testing)\//
}

BEGIN {
  while ((getline entry[++entries] < list) > 0)
    if (!(entry[entries] in listed_at)) listed_at[entry[entries]] = entries
}

{
  split($0, place, ":")
  split($0, quoted, "\"")
  if (!is_core(place[1]) || !is_durable(quoted[2])) next
  pair = place[1] " " quoted[2]
  if (pair in listed_at) used[listed_at[pair]] = 1
  else print place[1] ":" place[2] ": durable: the core includes " quoted[2] ": move the code that needs it to durable/"
}

END {
  for (i = 1; i < entries; i++)
    if (entry[i] !~ /^(#|$)/ && !(i in used))
      print list ":" i ": durable: delete this line, which is stale or a repeat: " entry[i]
}
