# Reads C++ sources; prints violations of the rules of floors, purity and the public API.

BEGIN {
  low = " base paxos registry session storage transport guardian netcaf net api caf "
  may["base"] = " base "
  may["paxos"] = " base paxos "
  may["registry"] = " base registry "
  may["storage"] = " base paxos registry storage "
  may["session"] = " base paxos registry session "
  may["transport"] = " base transport "
  may["guardian"] = " base registry session transport guardian "
  may["netcaf"] = low "cafio "
  may["net"] = low
  may["actors"] = low "actors "
  may["api"] = " api caf "
  may["examples"] = " examples api caf cafio "
  may["tools"] = low "actors tools "
  may["test"] = low "cafio actors tools test "

  # An actor holds no rule of the protocol: it drives the class that does. All else that it knows of the pure floors
  # above base is data.
  data = " paxos/bounds paxos/config paxos/messages paxos/output paxos/visit session/wire/frame " \
         "session/wire/wire_rules " \
         "session/wire/lease_options session/join/join_messages session/voter/voter_news " \
         "session/voter/durable/cell_jobs registry/durable/cell_store registry/durable/cell " \
         "registry/commands registry/effects registry/interface_codes registry/level registry/reports " \
         "registry/instance_diagnosis registry/key_prefix registry/cells/stuck_text "
  drives["acceptor_actor"] = " paxos/acceptor "
  drives["proposer_actor"] = " session/voter/leader_side "
  drives["learner_actor"] = " session/voter/applier "
  drives["snapshot_actor"] = " session/voter/replay "
  drives["hub"] = " session/join/joining session/wire/address_probe "
  drives["role_messages"] = " session/wire/address_probe "
  drives["hub_actor"] = " session/join/joining session/join/address_hints "
  drives["reader_gate"] = drives["user_wires"] = drives["access"] = " session/voter/reader_rights "
  drives["join_progress"] = " session/join/hellos session/join/old_releases "
  drives["voter_actor"] = " session/voter/new_cluster session/join/ttl_guard "
  drives["cell_repair"] = " session/voter/new_cluster "
  drives["agent_actor"] = " session/node/node_core session/client/nested_locks "
  drives["thread_port"] = drives["failure"] = " session/client/agent "
  drives["thread_locks"] = " session/client/nested_locks "
  drives["adoptions"] = " session/client/owner_groups "
  drives["own_promise"] = " session/wire/sole_voter "
  drives["answers"] = " session/client/agent session/durable/feed_changes "
  drives["call"] = " session/client/agent session/node/durable/feed_followers "
  drives["feed_relay"] = " session/durable/feed_changes "
  drives["host_links"] = " session/singleton/name_resolver "
  drives["proxy_state"] = " session/singleton/name_resolver session/singleton/waiting_messages "
  drives["subscription"] = " session/singleton/subscriber_pause "
  drives["event_replay"] = " session/singleton/early_events "
  drives["host_actor"] = " session/singleton/host "
  drives["durable_core"] = " session/durable/pending_timers session/durable/turn_runner " \
                           "session/durable/unknown_data session/durable/waiting_calls "
  drives["durable_waiters"] = " session/durable/once_caller "
  drives["turn_tracer"] = " session/durable/outgoing_message "
  drives["once_relay"] = " session/durable/once_caller session/durable/drawn_keys "
  drives["json_caller"] = " session/durable/once_caller "
  drives["instance_state"] = " session/durable/recent_refusals session/singleton/call_terms " \
                             "session/singleton/early_events "
  drives["save_messages"] = " session/singleton/host_output session/durable/save_queue session/durable/delivery " \
                            "session/durable/message_order "
  drives["durable_turns"] = drives["json_map"] = " session/durable/row_names "
  drives["ack_errand"] = " session/durable/delivery session/durable/sleeping_inbox "
  drives["erase_errand"] = " session/durable/erasure "
  drives["state_calls"] = " session/durable/outgoing_message "
  drives["courier"] = " session/durable/turn session/durable/row_names "
  drives["state_view"] = " session/durable/named_alarms session/durable/row_names session/durable/row_table "
  drives["value_format"] = " session/durable/unknown_data "

  may["values"] = " values "

  # The subfolders of a floor, lowest first; "." is the floor's own folder. A file includes only its own subfolder and
  # earlier ones, so no cycle can form.
  rooms["libpaxtor/registry"] = " durable . history locks cells singletons kv machine old_levels "
  rooms["libpaxtor/session"] = " wire join voter client durable singleton node "
  rooms["net"] = " transport guardian telemetry caf links "
  rooms["actors"] = " common config roles durable singleton client guardian node http api c testing "
  rooms["actors/http"] = " server routes . "
  rooms["tools"] = " cli certs lock_runner state commands . "
  rooms["tools/state"] = " . mirror archive backup export import "

  split("base paxos registry session values", names, " ")
  for (i in names) pure[names[i]] = 1
  headers = "^(atomic|barrier|chrono_clock|condition_variable|cstdio|ctime|filesystem|fstream|future|iostream|latch|" \
            "mutex|random|semaphore|shared_mutex|stop_token|syncstream|thread|unordered_map|unordered_set|" \
            "time\\.h|stdio\\.h|unistd\\.h|pthread\\.h|signal\\.h|csignal|fcntl\\.h|sys/.*|netinet/.*|arpa/.*|" \
            "linux/.*|spdlog/.*|sqlite3\\.h|fmt/.*|boost/.*)$"
  words = "system_clock|steady_clock|high_resolution_clock|utc_clock|file_clock|clock_gettime|gettimeofday|" \
          "random_device|mt19937|thread_local|unordered_map|unordered_set|unordered_multimap|" \
          "unordered_multiset|getenv|setenv"
  std_words = "jthread|thread|this_thread|atomic|atomic_ref|mutex|shared_mutex|recursive_mutex|condition_variable|" \
              "scoped_lock|lock_guard|unique_lock|shared_lock|future|promise|async|ifstream|ofstream|fstream|" \
              "cout|cerr|clog|cin|filesystem|rand|time|fopen|printf|call_once|once_flag"
  # `open(` may be a method of ours, `::open(` is the system's; symbols.sh sees what is called in the end.
  calls = "::(time|rand|random|open|socket|connect|bind|listen|read|write|send|recv|close|fork)|srand|fopen|usleep|" \
          "nanosleep|pthread_create|epoll_wait|sleep_for|sleep_until"
}

FNR == 1 {
  floor = floor_of(FILENAME)
  in_comment = 0
  for (parent in rooms)
    if (rank_of(FILENAME) == 0) report("room", "floors.awk does not list this folder among the rooms of " parent)
}

{ line = strip($0) }

line ~ /^ *# *include/ {
  target = $0
  sub(/^ *# *include *[<"]/, "", target)
  sub(/[>"].*$/, "", target)
  quoted = ($0 ~ /# *include *"/)
  if (quoted && floor == "examples" && target !~ /\//) target = "examples/" target
  check_include(target, quoted)
  next
}

# Only the registry replays old levels. All other code may assume `oldest_served_level`.
floor != "registry" && floor != "test" && match(line, /registry::[a-z_]+_level[^a-z_]/) &&
    token() !~ /::(newest|oldest_served|set|describe_low)_level$/ {
  report("level", "only the registry may ask for " token())
}

floor in pure {
  # Words with their neighbours, so that `run_time` or `x.time` is not `time`.
  if (match(line, "(^|[^A-Za-z0-9_])(" words ")([^A-Za-z0-9_]|$)"))
    report("purity", "a pure floor uses " token())
  else if (match(line, "(^|[^A-Za-z0-9_])std::(" std_words ")([^A-Za-z0-9_]|$)"))
    report("purity", "a pure floor uses " token())
  else if (match(line, "(^|[^A-Za-z0-9_:])(" calls ")\\("))
    report("purity", "a pure floor calls " token())
  else if (match(line, /(^|[^A-Za-z0-9_])caf::/))
    report("purity", "a pure floor uses caf")
}

# Public headers of plain values are a floor below all: what the registry answers is what users read.
function floor_of(path) {
  if (path ~ /(^|\/)paxtor\/(errc|options|reports|detail\/json_abi)\.hpp$/) return "values"
  if (path ~ /^net\/transport\//) return "transport"
  if (path ~ /^net\/guardian\//) return "guardian"
  if (path ~ /^net\/caf\//) return "netcaf"
  if (path ~ /^libpaxtor\/include\//) return "api"
  if (path ~ /^libpaxtor\//) {
    sub(/^libpaxtor\//, "", path)
    sub(/\/.*/, "", path)
    return path
  }
  sub(/\/.*/, "", path)
  return path
}

# The position of a file's subfolder in `rooms[parent]`: 0 if it is not listed, -1 if the file lies elsewhere.
function rank_of(path,    room) {
  if (index(path, parent "/") != 1) return -1
  room = substr(path, length(parent) + 2)
  if (!sub(/\/.*/, "", room)) room = "."
  return index(rooms[parent], " " room " ")
}

# Whether `target` lies in a later subfolder than the present file. Sets `parent` to the folder of both.
function lies_higher(target) {
  for (parent in rooms)
    if (rank_of(FILENAME) >= 0 && rank_of(target) > rank_of(FILENAME)) return 1
  return 0
}

function check_include(target, quoted,    to, actor) {
  if (quoted) to = floor_of(target)
  else if (target ~ /^paxtor\//) to = floor_of(target) == "values" ? "values" : "api"
  else if (target ~ /^caf\/(io|openssl|detail|scheduler)(\/|$)/) to = "cafio"
  else if (target ~ /^caf\//) to = "caf"
  else {
    if ((floor in pure) && target ~ headers && !(FILENAME == "libpaxtor/base/check.cpp" && target == "cstdio"))
      report("purity", "a pure floor includes <" target ">")
    return
  }
  if (to == "values") return
  if (!(floor in may)) report("floor", "no floor is called " floor)
  else if ((floor == "api" || floor == "values") && quoted) report("api", "a public header includes \"" target "\"")
  else if (index(may[floor], " " to " ") == 0)
    report("floor", floor " includes " target ", which is " to)
  else if (quoted && lies_higher(target))
    report("room", "includes " target ", which lies in a higher subfolder of " parent)
  else if ((floor == "actors" || FILENAME ~ /^net\/links\//) && to ~ /^(paxos|session|registry)$/) {
    actor = FILENAME
    gsub(/^.*\/|\.[hc]pp$/, "", actor)
    gsub(/^libpaxtor\/|\.hpp$/, "", target)
    if (index(data drives[actor], " " target " ") == 0)
      report("rule", "this actor does not drive " target ": what decides belongs into the class that it drives")
  }
}

function token(    text) {
  text = substr(line, RSTART, RLENGTH)
  gsub(/^[^A-Za-z_]+|[^A-Za-z0-9_]+$/, "", text)
  return text
}

function report(rule, text) {
  print FILENAME ":" FNR ": " rule ": " text
}

# The line without comments, string and character literals. Raw strings are not known: keep them out of pure floors.
function strip(text,    out, at, two) {
  out = ""
  while (text != "") {
    if (in_comment) {
      at = index(text, "*/")
      if (at == 0) return out
      text = substr(text, at + 2)
      in_comment = 0
      continue
    }
    if (!match(text, /\/\/|\/\*|"|'/)) return out text
    two = substr(text, RSTART, 2)
    out = out substr(text, 1, RSTART - 1)
    if (two == "//") return out
    if (two == "/*") {
      in_comment = 1
      text = substr(text, RSTART + 2)
    } else if (substr(two, 1, 1) == "'" && out ~ /[0-9a-fA-F]$/) {
      text = substr(text, RSTART + 1)  # a digit separator
    } else {
      text = after_literal(substr(text, RSTART + 1), substr(two, 1, 1))
    }
  }
  return out
}

function after_literal(text, quote,    i, c) {
  for (i = 1; i <= length(text); i++) {
    c = substr(text, i, 1)
    if (c == "\\") i++
    else if (c == quote) return substr(text, i + 1)
  }
  return ""
}
