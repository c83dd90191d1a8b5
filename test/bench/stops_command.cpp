/// `paxtor bench stops`: how long hosts with default settings take to exit after SIGTERM.

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <CLI/CLI.hpp>

#include "test/bench/bench.hpp"
#include "test/bench/closed_loop.hpp"
#include "test/bench/commands.hpp"
#include "test/bench/hosts.hpp"
#include "test/bench/place.hpp"
#include "test/support/processes/actor_types.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

constexpr std::chrono::seconds stops_patience{120};
constexpr std::uint64_t stops_callers = 64;
constexpr std::uint64_t stops_idle_singletons = 100;

struct stops_args {
  settings given;
  bench_store store;
  std::uint64_t singletons = 10'000;
};

/// Each request goes to the next of `count` singletons, and is never repeated.
closed_loop::step ping_witnesses(client& node, const std::string& prefix, std::uint64_t count) {
  auto handles = std::make_shared<std::vector<caf::actor>>();
  for (std::uint64_t i = 0; i < count; ++i)
    handles->push_back(node.api().name(prefix + std::to_string(i), exit_witness_type));
  return [handles](caf::event_based_actor* self, std::uint64_t, std::uint64_t number,
                   const closed_loop::on_answer& done) {
    self->request(handles->at(number % handles->size()), stops_patience, ping_atom::value, 1)
      .then([done](int) { done({}); }, [done](const caf::error& why) { done(why); });
  };
}

/// Throws std::runtime_error if a request fails.
void await_answers(const closed_loop& load, std::uint64_t count) {
  while (load.answered() < count)
    std::this_thread::sleep_for(milliseconds{1});
}

void start_witnesses(client& node, const closed_loop::step& ping, std::uint64_t count) {
  await_answers(closed_loop{node, stops_callers, ping, count}, count);
}

/// Sends SIGTERM to `others`, and then to `hosts`, which run `singletons` instances together.
nlohmann::json time_stop(const std::string& name, std::uint64_t singletons,
                         const std::vector<std::unique_ptr<process>>& hosts,
                         const std::vector<process*>& others = {}) {
  const auto start = clock::now();
  for (auto* other : others)
    other->signal(SIGTERM);
  for (const auto& host : hosts)
    host->signal(SIGTERM);
  std::int64_t exits = 0;
  for (const auto& host : hosts) {
    exits += std::ranges::count(host->read_all(stops_patience), exit_witness_mark);
    if (host->wait(stops_patience) != 128 + SIGTERM)
      throw std::runtime_error{"a host has not ended by SIGTERM"};
  }
  return {{"stop", name},
          {"singletons", singletons},
          {"exit_messages", exits},
          {"gone_us", micros(clock::now() - start)}};
}

nlohmann::json measure_moving_stops(place& here, std::uint64_t singletons) {
  auto& node = *here.node;
  const auto& voters = here.own->voters();
  auto rows = nlohmann::json::array();
  rows.push_back(time_stop("a host with no singleton", 0, start_bench_hosts(voters, {"empty"})));

  const auto busy = start_bench_hosts(voters, {"busy"});
  const auto ping = ping_witnesses(node, "moving-", singletons);
  start_witnesses(node, ping, singletons);
  const auto successors = start_bench_hosts(voters, {"successor"});
  {
    const closed_loop load{node, stops_callers, ping};
    await_answers(load, stops_callers);
    rows.push_back(time_stop("a host with a successor, under load", singletons, busy));
    await_answers(load, load.answered() + singletons + stops_callers);
  }
  rows.push_back(time_stop("the last host", singletons, successors));
  return rows;
}

nlohmann::json measure_last_stop(place& here, bool stops_voters) {
  const auto hosts =
    start_bench_hosts(here.own->voters(), stops_voters ? std::vector<std::string>{"x", "y"}
                                                       : std::vector<std::string>{"x"});
  start_witnesses(*here.node, ping_witnesses(*here.node, "idle-", stops_idle_singletons),
                  stops_idle_singletons);
  std::vector<process*> voters;
  if (stops_voters)
    for (const auto& member : here.own->members())
      voters.push_back(&member->child());
  return time_stop(stops_voters ? "all processes at once" : "the last host", stops_idle_singletons,
                   hosts, voters);
}

int run_stops(const stops_args& args) {
  const clean_end clean;
  nlohmann::json result{{"machine", this_machine()}, {"store", args.store.describe()}};
  auto& rows = result["rows"];
  // A singleton without a host would start on the next one, so each part has its own cluster.
  for (int part = 0; part < 3; ++part) {
    place here;
    if (int status = exit_ok; !find_place(args.given, args.store, here, status))
      return status;
    if (part == 0)
      rows = measure_moving_stops(here, args.singletons);
    else
      rows.push_back(measure_last_stop(here, part == 2));
  }
  table out{{"SIGTERM TO", ">SINGLETONS", ">EXIT MESSAGES", ">GONE AFTER"}};
  bool is_whole = true;
  for (const auto& row : rows) {
    is_whole = is_whole && row["exit_messages"] >= row["singletons"];
    out.add({row["stop"].get<std::string>(), row["singletons"].dump(), row["exit_messages"].dump(),
             show_micros(row["gone_us"].get<double>())});
  }
  if (args.given.json) {
    std::cout << result.dump() << '\n';
  } else {
    std::cout << "store: " << args.store.describe() << "; " << this_machine() << '\n';
    out.print(std::cout);
    std::cout << "No request failed.\n";
  }
  std::cout.flush();
  return is_whole ? exit_ok : complain("an instance got no exit message", exit_failure);
}

} // namespace

void add_bench_stops(CLI::App& app, command_line& line) {
  auto args = std::make_shared<stops_args>();
  auto* sub = app.add_subcommand("stops", "Time how long hosts take to exit after SIGTERM");
  sub->add_option("--singletons", args->singletons, "singletons of the host with a successor")
    ->check(CLI::Range(1, 1'000'000))
    ->capture_default_str();
  args->store.add_to(*sub);
  sub->add_flag("--json", args->given.json, "print JSON");
  sub->footer(R"(It fails if a request fails, or an instance gets no exit message.

Example:
  paxtor bench stops --store sqlite)");
  sub->callback([args, &line] { line.chosen = [args] { return run_stops(*args); }; });
}

} // namespace paxtor::tools
