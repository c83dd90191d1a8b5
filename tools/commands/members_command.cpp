/// `paxtor members`: the voters and the nodes of the cluster.

#include <algorithm>
#include <iostream>
#include <memory>
#include <string>
#include <thread>

#include <CLI/CLI.hpp>
#include <paxtor/admin.hpp>

#include "actors/node/cluster_report.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

/// Between two questions whether it is done.
constexpr std::chrono::milliseconds ask_every{100};

/// One question, for which a leader must be found.
constexpr std::chrono::milliseconds ask_patience{5000};

std::string role_of(const voter_status& voter) {
  if (voter.leads)
    return "leader";
  return voter.alive ? "voter" : "voter, not heard of";
}

void print_voters(const voter_set& all) {
  table out{{"VOTER", "ADDRESS", "ROLE", ">BEHIND", ">SILENT"}};
  const auto add = [&out](const voter_status& one, const std::string& role) {
    out.add({one.node, show(one.address), role, one.behind ? std::to_string(*one.behind) : "-",
             show(one.silent)});
  };
  for (const auto& voter : all.voters)
    add(voter, role_of(voter));
  for (const auto& one : all.standbys)
    add(one, "standby");
  out.print(std::cout);
}

/// The end of a hash, which is enough to tell builds apart. Only a host has one.
std::string show_build(const node_report& node) {
  constexpr std::size_t digits = 8;
  const auto label = node.labels.find(registry::build_label);
  if (label == node.labels.end())
    return "-";
  return label->second.substr(label->second.size() - std::min(label->second.size(), digits));
}

void print_nodes(const member_list& all) {
  table out{
    {"NODE", "ADDRESS", ">LOCKS", ">WAITS", ">SINGLETONS", ">SILENT", ">TTL", "TYPES", "BUILD"}};
  for (const auto& one : all.members) {
    out.add({one.node, show(one.endpoint), std::to_string(one.locks), std::to_string(one.waits),
             std::to_string(one.singletons), one.open ? show(one.silent) : "gone",
             one.ttl ? duration_text(*one.ttl) : "-",
             join_text(one.types, ",") + (one.drained ? " (drained)" : ""),
             one.types.empty() ? "" : show_build(one)});
  }
  out.print(std::cout);
  if (all.more)
    std::cout << "(and more)\n";
}

int run_members(const query_args& args, std::chrono::milliseconds patience) {
  const auto node = join_for_command(args.given, "members");
  const auto report =
    actors::ask_members(node->system(), node->api(), {.patience = patience, .is_command = true});
  if (!report)
    throw failure{report.error()};
  if (args.given.json) {
    print_json(*report);
    return exit_ok;
  }
  print_voters(report->voters);
  std::cout << '\n';
  print_nodes(report->nodes);
  flush_output();
  for (const auto& line : report->warnings)
    complain("warning: " + line, exit_ok);
  return exit_ok;
}

/// Asks until it is done, refused, or `patience` is over, and says on stderr what it waits for.
/// Returns the exit status.
int change_voters(client& node, const voter_wish& wish, std::chrono::milliseconds patience,
                  bool json) {
  const auto until = std::chrono::steady_clock::now() + patience;
  std::string said;
  while (true) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
      until - std::chrono::steady_clock::now());
    voter_set answer;
    try {
      const auto once = std::clamp(left, ask_every, ask_patience);
      answer = ask_cluster<voter_set>(node, once, [&](caf::event_based_actor* self) {
        return admin{node.api()}.change_voters(self, wish, {.deadline = once});
      });
    } catch (const failure& problem) {
      if (problem.status != exit_timed_out || left <= ask_patience)
        throw;
      // Without a leader just now: there will be one again.
      complain(problem.what(), problem.status);
      answer.state = change_state::waiting;
      answer.why = "no leader answers";
    }
    const auto& why = answer.why;
    if (answer.state == change_state::done) {
      if (json) {
        print_json(answer);
      } else {
        // A name that never voted may be a slip.
        const bool nothing = said.empty() && wish.kind == voter_change::remove;
        std::cout << (nothing ? "Nothing to do: " : "Done: ") << printable(why) << ".\n";
        // A leader that has just begun has not heard of all voters, so they would look dead.
        if (wish.kind != voter_change::move_leader) {
          std::cout << '\n';
          print_voters(answer);
        }
      }
      return exit_ok;
    }
    if (answer.state == change_state::refused)
      return complain(wish.kind == voter_change::raise_level
                        ? why + " ('paxtor status' shows the version of each node)"
                        : why,
                      exit_failure);
    if (said != why)
      mention("waiting: " + why);
    said = why;
    if (std::chrono::steady_clock::now() >= until)
      return complain("not done within " + show_duration(patience) + ": " + why
                        + "; run the same command again to resume",
                      exit_timed_out);
    std::this_thread::sleep_for(ask_every);
  }
}

/// One of the subcommands that change who votes.
struct change_args : query_args {
  voter_wish wish;
};

int run_change(change_args args) {
  const auto patience = patience_of(args);
  const auto node = join_for_command(args.given, "members");
  return change_voters(*node, args.wish, patience, args.given.json);
}

/// NAME=ADDR.
void split_node(const std::string& text, std::string& name, std::string& address) {
  const auto equals = text.find('=');
  name = trimmed(text.substr(0, equals));
  address = equals == std::string::npos ? std::string{} : trimmed(text.substr(equals + 1));
}

/// `outer`: what stood before the subcommand, which counts unless it is given again behind it.
CLI::App* add_change(CLI::App& members, const std::shared_ptr<query_args>& outer,
                     command_line& line, const char* name, const char* help,
                     const std::shared_ptr<change_args>& args) {
  args->timeout = "5min";
  auto* sub = members.add_subcommand(name, help);
  add_query_flags(*sub, *args);
  sub->callback([args, outer, &members, sub, &line] {
    args->given.inherit(outer->given);
    if (sub->count("--timeout") == 0 && members.count("--timeout") != 0)
      args->timeout = outer->timeout;
    line.chosen = [args] { return run_change(*args); };
  });
  return sub;
}

void add_changes(CLI::App& members, const std::shared_ptr<query_args>& outer, command_line& line) {
  auto add = std::make_shared<change_args>();
  add->wish.kind = voter_change::add;
  auto* sub = add_change(members, outer, line, "add", "Make a standby a voter", add);
  sub
    ->add_option_function<std::string>(
      "NODE",
      [add](const std::string& text) { split_node(text, add->wish.node, add->wish.address); },
      "the standby's name, and optionally an address to check against the one it advertises")
    ->required()
    ->type_name("NAME[=HOST:PORT]");
  sub->footer(
    R"(Start the node first, with its certificate (--tls-*); it catches up before it votes, and the
command waits for that:
  paxtor node --name d --standby --listen 10.0.0.4:4800 --data-dir data/d ..
  paxtor members add d=10.0.0.4:4800)");

  auto promote = std::make_shared<change_args>();
  promote->wish.kind = voter_change::add;
  sub = add_change(members, outer, line, "promote",
                   "Make a standby a voter at the address it advertises", promote);
  sub->add_option("NAME", promote->wish.node, "the standby's name")->required();
  sub->footer("Same as 'members add NAME'. Example:\n"
              "  paxtor members promote d");

  auto remove = std::make_shared<change_args>();
  remove->wish.kind = voter_change::remove;
  sub = add_change(members, outer, line, "remove", "Remove a voter from the voter set", remove);
  sub->add_option("NAME", remove->wish.node, "the voter's name")->required();
  sub->footer(
    R"(The node continues as a standby and keeps its locks and singletons; stop it once this command
is done. Refused if the remaining voters would have no live majority.

Example:
  paxtor members remove c)");

  auto replace = std::make_shared<change_args>();
  replace->wish.kind = voter_change::replace;
  sub = add_change(members, outer, line, "replace", "Replace a voter with another node", replace);
  sub->add_option("NAME", replace->wish.node, "the voter to replace")->required();
  sub
    ->add_option_function<std::string>(
      "ADDR",
      [replace](const std::string& text) {
        if (text.find('=') == std::string::npos)
          replace->wish.address = text;
        else
          split_node(text, replace->wish.with, replace->wish.address);
      },
      "the address of the replacement, and its name if that differs")
    ->required()
    ->type_name("[NEW=]HOST:PORT");
  sub->footer(
    R"(The change is atomic, so the number of voters stays the same throughout. The replacement is a
standby, or the node NAME itself with a new data directory or at a new address.

Examples:
  paxtor members replace c e=10.0.0.5:4800    # e takes c's place
  paxtor members replace c 10.0.0.9:4800      # c itself, on a new machine)");

  auto move = std::make_shared<change_args>();
  move->wish.kind = voter_change::move_leader;
  sub = add_change(members, outer, line, "move-leader", "Make another voter the leader", move);
  sub->add_option("NAME", move->wish.node, "the voter that is to lead")->required();
  sub->footer(
    R"(Locks and singletons stay where they are. If NAME is down or lags behind, the command fails
and the leader stays. You need not run it before you stop a leader: that hands over by itself.

Example:
  paxtor members move-leader b)");

  auto raise = std::make_shared<change_args>();
  raise->wish.kind = voter_change::raise_level;
  sub = add_change(members, outer, line, "raise-level",
                   "End an upgrade: turn on the features of the new version", raise);
  sub->footer(
    R"(Every voter and standby must be up and run the new version; 'paxtor status' shows the
versions and the level. Afterwards no voter can go back to the old version.

Example:
  paxtor members raise-level)");
}

} // namespace

void add_members_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "members", "List voters and nodes, or change the voter set", run_members);
  add_query_flags(*sub, *args);
  sub->require_subcommand(0, 1);
  sub->footer(
    R"(Without a subcommand: lists the voters and how far each lags, then the nodes with their
locks and singletons.

Example:
  paxtor members --voters a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803)");
  add_changes(*sub, args, line);
}

} // namespace paxtor::tools
