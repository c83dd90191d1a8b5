/// `paxtor singleton stop|restart|move|lift NAME`: an operator's order for one singleton.

#include <algorithm>
#include <chrono>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include <CLI/CLI.hpp>

#include <paxtor/admin.hpp>

#include "libpaxtor/session/singleton/host_output.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

enum class singleton_order : std::uint8_t { stop, restart, move, lift };

struct singleton_args : query_args {
  singleton_order order = singleton_order::stop;
  std::string name;
  std::string node;
};

using singleton_now = std::optional<singleton_report>;

control_report give_order(client& node, const singleton_args& args, const key& name,
                          std::chrono::milliseconds patience) {
  return ask_cluster<control_report>(node, patience, [&](caf::event_based_actor* self) {
    const admin operate{node.api()};
    const ask_options options{.deadline = patience};
    switch (args.order) {
      case singleton_order::restart:
        return operate.restart_singleton(self, name, options);
      case singleton_order::move:
        return operate.move_singleton(self, name, args.node, options);
      case singleton_order::lift:
        return operate.lift_quarantine(self, name, options);
      case singleton_order::stop:
        break;
    }
    return operate.stop_singleton(self, name, options);
  });
}

/// Whether the order has had its effect, good or bad. `ordered` is the singleton just after it.
bool has_settled(singleton_order order, const singleton_now& ordered, const singleton_now& now) {
  if (!ordered || !now || !now->problem.empty())
    return !now
           || (now->state != singleton_state::stopping && now->state != singleton_state::moving);
  if (order == singleton_order::stop)
    return now->token != ordered->token;
  return now->state == singleton_state::running;
}

/// Says what became of the singleton, and returns the exit status.
int tell_outcome(const singleton_args& args, const key& name, const control_report& ordered,
                 const singleton_now& now) {
  const auto about = "singleton " + printable(name.text());
  std::string outcome;
  std::string trouble;
  if (args.order == singleton_order::stop && now && now->state == singleton_state::quarantined)
    outcome = "is stopped, and stays in quarantine. paxtor why names the senders whose messages "
              "would start it afterwards";
  else if (args.order == singleton_order::stop)
    outcome =
      ordered.singleton
        ? "has stopped. It starts again with the next message, or when a program asks for it as "
          "always on"
        : "does not run";
  else if (!now && args.order == singleton_order::lift)
    outcome = "is no longer quarantined or held. The next message starts it";
  else if (!now)
    trouble = "has ended, and did not start again: see paxtor history";
  else if (now->state != singleton_state::running)
    trouble = "does not run: " + printable(now->problem);
  else if (args.order == singleton_order::move && now->node != args.node)
    trouble = "could not be started on node " + printable(args.node) + ", and runs on node "
              + printable(now->node) + ": see paxtor history";
  else
    outcome = "runs on node " + printable(now->node) + ", token " + std::to_string(now->token);
  if (args.given.json)
    print_json(control_report{now});
  else if (trouble.empty())
    std::cout << "The " << about << " " << outcome << ".\n";
  flush_output();
  return trouble.empty() ? exit_ok : complain("the " + about + " " + trouble, exit_failure);
}

/// True if it has told of a loss.
bool tell_lost_work(client& node, const key& name, std::uint64_t token,
                    std::chrono::steady_clock::time_point deadline) {
  using std::chrono::milliseconds;
  const auto left = std::max(
    std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now()), milliseconds{1});
  const auto history =
    await<key_history>(node.system(), left, [api = node.api(), name, left](auto* self) {
      return api.history(self, name, {.deadline = left});
    });
  if (!history) {
    complain("warning: paxtor history shows whether the old instance has finished its work, and "
             "did not answer: "
               + describe(history.error()),
             exit_ok);
    return false;
  }
  for (const auto& owner : history->owners)
    if (owner.token == token && owner.detail.starts_with(session::ended_with_loss)) {
      complain("the old instance did not finish its work: "
                 + printable(owner.detail.substr(session::ended_with_loss.size())),
               exit_failure);
      return true;
    }
  return false;
}

int run_singleton_order(const singleton_args& args, std::chrono::milliseconds patience) {
  const auto name = typed_key(args.name);
  const auto node = join_for_command(args.given, "singleton");
  const auto deadline = std::chrono::steady_clock::now() + patience;
  refuse_twin(*node, name, patience);
  const auto ordered = give_order(*node, args, name, patience);
  auto now = ordered.singleton;
  progress_reporter progress;
  while (!has_settled(args.order, ordered.singleton, now)) {
    if (std::chrono::steady_clock::now() >= deadline)
      return complain("the singleton " + printable(name.text()) + " is still "
                        + to_string(now->state) + " after " + args.timeout
                        + "; the order stands: see paxtor why",
                      exit_timed_out);
    progress.step(now->state == singleton_state::starting ? "waiting for the new instance to start"
                                                          : "waiting for the instance to end");
    std::this_thread::sleep_for(std::chrono::milliseconds{50});
    now = ask_cluster<lock_report>(*node, patience, [&](caf::event_based_actor* self) {
            return node->api().why(self, name, {.deadline = patience});
          }).singleton;
  }
  const bool has_lost = ordered.singleton
                        && (ordered.singleton->state == singleton_state::stopping
                            || ordered.singleton->state == singleton_state::moving)
                        && tell_lost_work(*node, name, ordered.singleton->token, deadline);
  const auto status = tell_outcome(args, name, ordered, now);
  return has_lost ? exit_failure : status;
}

void add_order(CLI::App& parent, command_line& line, singleton_order order, const char* word,
               const char* help, const char* footer) {
  const auto [sub, args] = add_query(parent, line, word, help, run_singleton_order);
  args->order = order;
  args->timeout = "60s";
  sub->add_option("NAME", args->name, typed_help)->required();
  if (order == singleton_order::move)
    sub->add_option("NODE", args->node, "the node that shall host it")->required();
  add_query_flags(*sub, *args);
  sub->footer(footer);
}

} // namespace

void add_singleton_command(CLI::App& app, command_line& line) {
  auto* sub =
    app.add_subcommand("singleton", "Stop, restart or move a singleton, or lift its quarantine");
  sub->require_subcommand(1);
  sub->footer(
    R"(An instance ends as in a drain: it first handles the messages that it has. If work or
messages are lost, the status is 1.

Example:
  paxtor singleton move billing shop-2)");
  add_order(*sub, line, singleton_order::stop, "stop", "End a singleton, even an always-on one",
            R"(The cluster forgets the singleton and its settings. The next message to it starts it
again, with the settings of that caller.

Example:
  paxtor singleton stop billing)");
  add_order(
    *sub, line, singleton_order::restart, "restart",
    "Replace a singleton's instance with a new one on the same node",
    R"(The new instance gets a new token. A singleton that waits in a back-off starts at once.

Example:
  paxtor singleton restart billing)");
  add_order(
    *sub, line, singleton_order::move, "move", "Move a singleton to another node",
    R"(If NODE cannot start it, the singleton starts again where it was, and the status is 1.
The move does not pin it: a drain, a rebalance or a fail-over can move it again.

Example:
  paxtor singleton move billing shop-2)");
  add_order(*sub, line, singleton_order::lift, "lift",
            "End a singleton's quarantine, or the hold of a command that has died",
            R"(If it crashes its next host too, the singleton is quarantined again.

Example:
  paxtor singleton lift billing)");
}

} // namespace paxtor::tools
