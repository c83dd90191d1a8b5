# Prints the spans of OTLP/JSON files as a tree, with their hosts and times:
#   jq -rs -f span_tree.jq *.jsonl
def attribute($key): .attributes[] | select(.key == $key) | .value[];
def nanos: .startTimeUnixNano | tonumber;
# A caller's text in an error must not steer the terminal, or begin a line.
def printable: gsub("[\\p{Cc}\\p{Cf}]"; "?");
def pad($width): . + " " * ([$width - length, 1] | max);

[.[].resourceSpans[] | (.resource | attribute("service.instance.id")) as $host | .scopeSpans[].spans[] | .host = $host]
| sort_by(.startTimeUnixNano) as $spans
| def tree($indent):
    . as $span
    | (($indent + .name | pad(40)) + (attribute("paxtor.kind") | pad(17)) + (.host | pad(4))
      + "\((.endTimeUnixNano | tonumber) - nanos | . / 1e6 | round) ms"
      + (if attribute("paxtor.not_yet") then ", not yet" else "" end)
      + (if .status then ", error: " + .status.message else "" end)
      | printable),
      ($spans[] | select(.parentSpanId == $span.spanId) | tree($indent + "  "));
  $spans[] | select(.parentSpanId | IN($spans[].spanId) | not) | tree("")
