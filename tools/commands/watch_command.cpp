/// `paxtor watch`: what happens in the cluster, as it happens.

#include <iostream>
#include <memory>

#include <CLI/CLI.hpp>
#include <caf/after.hpp>
#include <caf/scoped_actor.hpp>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/stay.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/state_messages.hpp"

namespace paxtor::tools {

namespace {

struct watch_args : query_args {
  std::string prefix;
};

std::string sentence(const event& what) {
  const auto key = printable(what.key);
  const auto node = printable(what.who.node);
  const auto after = [](const char* words, const std::optional<std::chrono::milliseconds>& time) {
    return time ? words + show_duration(*time) : std::string{};
  };
  const auto end = after(" after ", what.lasted) + ": " + to_string(what.reason)
                   + (what.detail.empty() ? "" : " (" + printable(what.detail) + ")");
  switch (what.kind) {
    case event_kind::lock_granted:
      return key + " is held by " + show_owner(what.who) + after(", after waiting ", what.waited);
    case event_kind::lock_freed:
      return key + " is no longer held by " + show_owner(what.who) + end;
    case event_kind::singleton_started:
      return "singleton " + key + " runs on node " + node;
    case event_kind::singleton_ended:
      return "singleton " + key + " has ended on node " + node + end;
    case event_kind::singleton_start_failed:
      return "singleton " + key + " could not be started on node " + node + ": "
             + printable(what.detail);
    case event_kind::singleton_quarantined:
      return "singleton " + key + ": " + printable(what.detail);
    case event_kind::message_order:
      return "singleton " + key + ": " + show_message_order(what, "asks to");
    case event_kind::node_joined:
      return "node " + node + " has joined";
    case event_kind::node_ended:
      return "node " + node + " has ended" + end;
    case event_kind::leader_elected:
      return "node " + node + " is the leader";
    case event_kind::voters_changed:
      return "the voters are " + printable(what.detail);
    case event_kind::operator_call:
      return "operator " + printable(what.who.note) + " on node " + node + " asks to "
             + printable(what.detail);
    case event_kind::operator_call_refused:
      return "node " + node
             + (what.who.note.empty() ? "" : " with the certificate " + printable(what.who.note))
             + " is no operator, and may not " + printable(what.detail);
  }
  return to_string(what.kind) + " " + key;
}

std::string lines_of(const event_list& news, bool json) {
  if (news.missed > 0)
    complain(std::to_string(news.missed) + " events were skipped because too many arrived at once",
             exit_ok);
  std::string result;
  for (const auto& one : news.events)
    result +=
      (json ? json_line(one) : (one.at ? show_time(*one.at) : "?") + "  " + sentence(one)) + '\n';
  return result;
}

/// Says on stderr when the node loses and regains its cluster: else no output would look like no
/// events. `connected`: the state at the last call. Returns the present one.
/// THROWS: failure, if the cluster has been replaced.
bool report_contact(const client& node, bool connected) {
  const auto now = node.api().status();
  if (!now.joined)
    return connected;
  if (now.cluster_replaced)
    throw failure{now.problem, exit_unavailable};
  if (now.lease.valid != connected)
    mention(connected ? "lost contact with the cluster, and keeps trying: " + now.problem
                      : "in contact with the cluster again");
  return now.lease.valid;
}

int run_watch(const watch_args& args) {
  return stay_until_signal(args.given, "watch", [&](client& node, signals& stop) {
    caf::scoped_actor self{node.system()};
    node.api().watch(self, args.prefix);
    for (bool connected = true;; connected = report_contact(node, connected)) {
      // The next list comes when this one is printed: a reader who stands still fills no memory.
      std::string lines;
      self->receive([&](const event_list& news) { lines = lines_of(news, args.given.json); },
                    caf::after(std::chrono::milliseconds{100}) >> [] {});
      if (const auto number = write_out(stop, lines); number != 0)
        return number;
      if (const auto number = wait_for_end(stop, {}); number != 0)
        return number;
    }
  });
}

} // namespace

void add_watch_command(CLI::App& app, command_line& line) {
  auto args = std::make_shared<watch_args>();
  auto* sub = app.add_subcommand("watch", "Print cluster events, one per line, until Ctrl-C");
  sub->add_option(
    "PREFIX", args->prefix,
    "only keys with this prefix (default: all keys, and node, leader and voter events)");
  // Without --timeout: it goes on until it is stopped.
  args->given.add_to(*sub, stay::command);
  sub->footer("Example:\n  paxtor watch stock/");
  sub->callback([args, &line] { line.chosen = [args] { return run_watch(*args); }; });
}

} // namespace paxtor::tools
