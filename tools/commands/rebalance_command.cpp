/// `paxtor rebalance`: moves singletons from fuller hosts to emptier ones, a few at a time.

#include <algorithm>
#include <chrono>
#include <iostream>
#include <optional>
#include <string>
#include <thread>

#include <CLI/CLI.hpp>

#include "actors/client/call.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

struct rebalance_args : query_args {
  std::uint64_t rate = 50;
  std::uint64_t max_moving = 10;
  bool force = false;
};

void print_hosts(const rebalance_report& report) {
  constexpr std::uint64_t bar_width = 40;
  std::uint64_t most = 1;
  for (const auto& [node, singletons] : report.hosts)
    most = std::max(most, singletons);
  table out{{"NODE", ">SINGLETONS", ""}};
  for (const auto& [node, singletons] : report.hosts)
    out.add({node, std::to_string(singletons), std::string(singletons * bar_width / most, '#')});
  if (!out.empty())
    out.print(std::cout);
}

std::string describe_move(const failed_move& failure) {
  const auto prefix = registry::singleton_exited::loss_prefix;
  const bool is_loss = failure.error.starts_with(prefix);
  return printable(failure.name)
         + (is_loss ? " did not finish its work on node " : " could not move to node ")
         + printable(failure.node) + ": "
         + printable(failure.error.substr(is_loss ? prefix.size() : 0));
}

bool is_uneven(const rebalance_report& report) {
  const auto [least, most] =
    std::ranges::minmax_element(report.hosts, {}, [](const auto& host) { return host.second; });
  return !report.hosts.empty() && most->second > least->second + 1;
}

int finish_rebalance(const rebalance_args& args, const rebalance_report& report) {
  // The count of declines may include those of another operator's rebalance.
  const auto moved = report.begun - std::min(report.begun, report.declined);
  if (args.given.json) {
    print_json(report);
  } else {
    print_hosts(report);
    std::cout << "Moved " << moved << (moved == 1 ? " singleton.\n" : " singletons.\n");
  }
  flush_output();
  if (args.force || args.given.json)
    return exit_ok;
  if (report.declined > 0)
    mention("hosts have declined " + std::to_string(report.declined)
            + " of the moves, which would cost a lock or work: try again later, or add --force");
  else if (moved == 0 || is_uneven(report))
    mention("any plain singletons stay, because a move resets them: give their type the option "
            "rebalance, or add --force");
  return exit_ok;
}

int run_rebalance(const rebalance_args& args, std::chrono::milliseconds patience) {
  using std::chrono::steady_clock;
  using namespace std::chrono_literals;
  const auto node = join_for_command(args.given, "rebalance");
  registry::rebalance step{{}, std::min(args.max_moving, args.rate), {}, !args.force};
  std::optional<rebalance_report> first;
  std::uint64_t begun = 0;
  // A pass that found everything at rest and moved nothing is the last.
  bool quiet_pass = true;
  auto progressed = steady_clock::now();
  auto told = progressed;
  while (true) {
    auto report = ask_cluster<rebalance_report>(*node, patience, [&](caf::event_based_actor* self) {
      return detail::call_sender::send(node->api(), self,
                                       detail::make_call(registry::command{step}, patience));
    });
    if (!first)
      first = report;
    if (report.failed > first->failed)
      return complain("the rebalance has stopped, because " + describe_move(report.last_failure),
                      exit_failure);
    begun += report.begun;
    quiet_pass = quiet_pass && report.moving == 0;
    if (report.pass_complete && std::exchange(quiet_pass, true)) {
      report.begun = begun;
      report.declined -= first->declined;
      return finish_rebalance(args, report);
    }
    const auto now = steady_clock::now();
    if (report.begun > 0 || report.moving == 0)
      progressed = now;
    else if (now - progressed >= patience)
      return complain(std::to_string(report.moving) + " moves have not ended within " + args.timeout
                        + "; they continue: see paxtor names",
                      exit_timed_out);
    if (!args.given.json && now - told >= 2s) {
      told = now;
      mention(std::to_string(begun) + " moves so far");
    }
    step.after = report.next;
    const auto paced = std::chrono::microseconds{1'000'000 * report.begun / args.rate};
    const bool blocked = report.moving >= step.max_moving || report.pass_complete;
    std::this_thread::sleep_for(std::max<std::chrono::microseconds>(paced, blocked ? 20ms : 0ms));
  }
}

} // namespace

void add_rebalance_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "rebalance", "Even out the singletons among their hosts", run_rebalance);
  args->timeout = "60s";
  sub->add_option("--rate", args->rate, "the most moves that begin in a second")
    ->check(CLI::Range(1, 100'000))
    ->type_name("N")
    ->capture_default_str();
  sub->add_option("--max-moving", args->max_moving, "the most moves that are under way at once")
    ->check(CLI::Range(1, 500))
    ->type_name("N")
    ->capture_default_str();
  sub->add_flag("--force", args->force,
                "move any singleton, even if it loses its memory, its locks or work");
  add_query_flags(*sub, *args);
  sub->footer(
    R"(Moves singletons until each host has its share, which follows its capacity: equal hosts
that could run the same singletons differ by at most one. It also moves them off voters
where another node can host them. A plain singleton stays, unless its type has the option
rebalance. So does one that would lose a lock or work. Below feature level 7, the command
acts as with --force. The first move that fails or loses work stops it with status 1.
--timeout limits the time without progress. You can interrupt the command at any time.
With the voters' option --rebalance-after, the cluster rebalances by itself.

Example, after a rolling restart:
  paxtor rebalance --rate 20)");
}

} // namespace paxtor::tools
