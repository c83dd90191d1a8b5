/// `paxtor history`: who had a lock, or was the singleton of a name.

#include <iostream>

#include <CLI/CLI.hpp>

#include "actors/common/typed_time.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/state_messages.hpp"

namespace paxtor::tools {

namespace {

struct history_args : query_args {
  std::string key;
  std::string since;
  bool operators = false;
};

std::string how_it_ended(const past_owner& one) {
  if (!one.to)
    return one.kind == event_kind::singleton_started ? "still running" : "still held";
  if (one.kind == event_kind::singleton_started && one.actor == 0)
    return one.detail; // Its start failed.
  return to_string(one.reason) + (one.detail.empty() ? "" : ": " + one.detail);
}

void print(const key_history& all) {
  if (all.owners.empty()) {
    std::cout << "No owner is recorded for " << printable(all.key) << ".\n";
  } else {
    table out{{"FROM", "TO", ">FOR", ">WAITED", "WHO", "NODE", "HOW IT ENDED"}};
    for (const auto& one : all.owners)
      out.add({one.from ? show_time(*one.from) : "?", one.to ? show_time(*one.to) : "now",
               one.to && one.from ? show_duration(*one.to - *one.from) : show_age(one.from),
               one.waited == std::chrono::milliseconds{0} ? "-" : show(one.waited), name_of(one),
               one.node, how_it_ended(one)});
    out.print(std::cout);
  }
  for (const auto& order : all.orders)
    std::cout << (order.at ? show_time(*order.at) : "?") << ": "
              << show_message_order(order, "asked to") << ".\n";
  if (all.more)
    std::cout << "Earlier owners are not shown.\n";
  if (all.known_since)
    std::cout << "History before " << show_time(*all.known_since) << " is not available.\n";
  else
    std::cout << "The leader keeps no history.\n";
  flush_output();
}

int list_operator_calls(const history_args& args, std::optional<wall_time> since,
                        std::chrono::milliseconds patience) {
  constexpr std::size_t most = 1000;
  const auto node = join_for_command(args.given, "history");
  auto answer = ask_cluster<event_list>(*node, patience, [&](caf::event_based_actor* self) {
    return node->api().events(self, {.limit = most, .deadline = patience, .operators = true});
  });
  std::erase_if(answer.events, [&](const event& call) {
    return (call.kind != event_kind::operator_call
            && call.kind != event_kind::operator_call_refused)
           || call.at < since;
  });
  table out{{"AT", "CERTIFICATE", "NODE", "CALL"}};
  for (const auto& call : answer.events) {
    if (args.given.json)
      print_json(call);
    out.add({call.at ? show_time(*call.at) : "?", show(call.who.note), show(call.who.node),
             (call.kind == event_kind::operator_call ? "" : "refused: ") + call.detail});
  }
  if (answer.events.size() == most)
    mention("earlier calls are not shown");
  if (args.given.json)
    return exit_ok;
  if (out.empty())
    std::cout << "No operator's call is recorded. Only voters with require_operator record them.\n";
  else
    out.print(std::cout);
  flush_output();
  return exit_ok;
}

int run_history(const history_args& args, std::chrono::milliseconds patience) {
  std::optional<wall_time> since;
  if (!args.since.empty()) {
    const auto time = actors::parse_past_time(args.since, now(), actors::missing_zone::local);
    if (!time)
      return complain("--since: " + time.why(), exit_usage);
    if (const auto warning = actors::warning_about_past_time(args.since); !warning.empty())
      complain("warning: " + warning, exit_ok);
    since = *time;
  }
  if (args.operators)
    return list_operator_calls(args, since, patience);
  const auto about = typed_key(args.key);
  const auto node = join_for_command(args.given, "history");
  const auto answer = ask_cluster<key_history>(*node, patience, [&](caf::event_based_actor* self) {
    return node->api().history(self, about, {.since = since, .deadline = patience});
  });
  if (args.given.json)
    print_json(answer);
  else
    print(answer);
  return exit_ok;
}

} // namespace

void add_history_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "history",
              "Show the past owners of a lock, and how each one lost or released it", run_history);
  auto* key_option = sub->add_option("KEY", args->key, typed_help)->required();
  sub
    ->add_flag("--operators", args->operators,
               "list the operators' calls instead of a key's owners")
    ->excludes(key_option)
    ->trigger_on_parse()
    ->each([key_option](const std::string&) { key_option->required(false); });
  sub
    ->add_option("--since", args->since,
                 "only owners since then: a duration (2h), a date (2026-01-31), or a time (03:12, "
                 "'2026-01-31 03:12'), which is local unless it ends with Z or an offset")
    ->type_name("TIME");
  add_query_flags(*sub, *args);
  sub->footer("Example:\n  paxtor history backup --since 24h");
}

} // namespace paxtor::tools
