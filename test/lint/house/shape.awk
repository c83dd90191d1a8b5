# Reads code of any kind; prints violations of the rules of size and form.

BEGIN {
  locale = "(^|[^A-Za-z_])(to(lower|upper)|is(alnum|alpha|lower|upper|print|punct|space)"
  locale = locale "|strn?casecmp|strto(d|f|ld)|sto(d|f|ld)|atof)[(]"
  max_columns = 100  # of C++; scripts have a little more
  # Spelled so that this file does not find itself.
  marker = "(^|[^A-Za-z])(TO" "DO|FIX" "ME|XX" "X|HA" "CK)([^A-Za-z]|$)"
}

FNR == 1 { finish() }

{
  name = FILENAME
  if ($0 ~ /^ *# *pragma +once/) once = 1
  text = $0
  gsub(/[\200-\277]/, "", text)  # one per character, not per byte
  most = FILENAME ~ /\.[hc]pp$/ ? max_columns : max_columns + 20
  if (length(text) > most) report("columns", length(text) " columns, " most " at most")
  if ($0 ~ /\t/) report("tab", "a tab")
  if ($0 ~ /[ \t\r]$/) report("space", "white space at the end of the line")
  if (FILENAME ~ /\.[hc]pp$/ && FILENAME !~ /(^|\/)(test|examples)\// && $0 ~ locale)
    report("locale", "this follows the locale: use libpaxtor/base/characters.hpp or <charconv>")
  if ($0 ~ marker) report("marker", "a note to come back: do it, or open an issue")
}

END { finish() }

function finish() {
  if (name ~ /\.hpp$/ && !once) print name ":1: once: a header without #pragma once"
  once = 0
}

function report(rule, text) {
  print FILENAME ":" FNR ": " rule ": " text
}
