/// `paxtor demo`: three nodes as processes on loopback, and four things to see. It verifies itself
/// what it shows.

#include <algorithm>
#include <array>
#include <deque>
#include <iostream>
#include <memory>
#include <optional>
#include <stdexcept>
#include <vector>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "actors/config/option_table.hpp"
#include "test/bench/demo/demo.hpp"
#include "test/bench/demo/screen.hpp"
#include "test/support/processes/test_cluster.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/signals.hpp"
#include "tools/cli/stay.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;
using std::chrono::seconds;

constexpr int actors = 10;
constexpr int prints = 5;
/// What a takeover from a killed process may take: ttl 3 s, and an election where the leader goes
/// with it; certified, the election alone. This is a demo on a machine that may be busy, the bench
/// measures it.
constexpr auto takeover_limit = seconds{8};
constexpr double certified_limit = 2.5;

/// The pipe that all printers write to.
struct shared_pipe {
  int read = -1;
  int write = -1;
  shared_pipe() {
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) != 0)
      throw std::runtime_error("cannot create a pipe");
    read = fds[0];
    write = fds[1];
  }
  ~shared_pipe() {
    close(read);
    close(write);
  }
  shared_pipe(const shared_pipe&) = delete;
  shared_pipe& operator=(const shared_pipe&) = delete;
};

/// Every digit five times, and each digit's five in one run.
bool unbroken(const std::string& digits) {
  std::string seen;
  for (std::size_t i = 0; i < digits.size(); i += prints) {
    const auto run = digits.substr(i, prints);
    if (run != std::string(prints, run.front()) || seen.find(run.front()) != std::string::npos)
      return false;
    seen += run.front();
  }
  return digits.size() == actors * prints && seen.size() == actors;
}

std::string quoted(const std::string& name) {
  return '"' + name + '"';
}

/// Returns `answer`. THROWS: std::runtime_error if it is missing, or is an error.
json require_answer(const test_member& node, const std::string& operation, json answer) {
  if (!answer.is_object())
    throw std::runtime_error{"node " + node.name + " did not answer the request "
                             + quoted(operation)
                             + ": it has exited, or this machine is too busy; run the demo again"};
  if (answer.contains("error"))
    throw std::runtime_error{"node " + node.name + " failed the request " + quoted(operation) + ": "
                             + answer.value("error", "")};
  return answer;
}

json ask_node(test_member& node, const json& request) {
  return require_answer(node, request.at("op"), node.ask(request));
}

class demo {
public:
  demo(demo_screen& screen, const std::string& ttl)
      : screen_(screen),
        cluster_({"a", "b", "c"}, {"--ttl", ttl, "--http", "127.0.0.1:0"}, paper_.write) {}

  void introduce(clock::time_point start) {
    screen_.text("Three nodes, each in its own process, on this machine:");
    screen_.gap();
    for (const auto& node : cluster_.members())
      screen_.item("node " + screen_.bold(node->name),
                   "process " + std::to_string(node->child().pid()) + ", " + node->address
                     + ", dashboard at " + page_of(*node));
    screen_.gap();
    screen_.check(true, "cluster formed after "
                          + show_duration(std::chrono::duration_cast<std::chrono::microseconds>(
                            clock::now() - start)));
  }

  void one_lock() {
    screen_.part("a", "One lock, ten actors",
                 "Ten actors, spread over the three nodes, each print their digit five times. "
                 "Then the same again, but each locks \"printer\" first, and exits when done.",
                 "unbroken runs of five in the second line");
    const auto wild = print_all("without the lock", false);
    const auto tame = print_all("with the lock", true);
    screen_.gap();
    screen_.note("without_lock", wild);
    screen_.note("with_lock", tame);
    screen_.check(wild.size() == actors * prints && !unbroken(wild),
                  "without the lock the digits are mixed");
    screen_.check(unbroken(tame),
                  "with it all ten come in runs of five, whatever node they are on");
  }

  void two_counters() {
    screen_.part("b", "Two durable counters",
                 "Every node knows the counters \"apple\" and \"banana\" by name only. The first "
                 "increment starts each one on a node that the cluster agrees on.",
                 "one count per name, wherever the increment comes from");
    const auto before = running();
    screen_.item("running before", show(before));
    bool same = true;
    for (const std::string fruit : {"apple", "banana"}) {
      std::string line;
      std::set<std::string> hosts;
      for (int i = 0; i < 6; ++i) {
        auto& from = *cluster_.members()[static_cast<std::size_t>(i % 3)];
        const auto answer =
          ask_node(from, {{"op", "increment"}, {"name", fruit}, {"durable", true}});
        same = same && answer.value("value", 0) == i + 1;
        line += " " + from.name + screen_.dim(">") + std::to_string(answer.value("value", 0));
        hosts.insert(answer.value("node", "?"));
      }
      same = same && hosts.size() == 1;
      host_[fruit] = *hosts.begin();
      screen_.item(fruit,
                   pad(line.substr(1), 27) + "  runs on node " + screen_.bold(*hosts.begin()));
    }
    const auto after = running();
    screen_.item("running after", show(after));
    screen_.gap();
    screen_.note("hosts", host_);
    screen_.check(sum(before) == 0, "nothing ran before the first increment");
    screen_.check(same, "increments from all three nodes reached the same two actors");
    screen_.check(sum(after) == 2, "exactly two counters run in the cluster");
  }

  void host_dies() {
    const auto old_host = host_["apple"];
    screen_.part(
      "c", "The host of apple dies",
      "Node " + old_host
        + " is killed with SIGKILL. Its guardian, a small helper process, learns of the death from "
          "the kernel and reports it. So the other nodes need not wait for the lease to expire.",
      "another node, a count that goes on, and the failover time");
    auto& victim = cluster_.member(old_host);
    victim.child().kill_now();
    dead_ = old_host;
    screen_.item("kill -9",
                 "node " + old_host + ", process " + std::to_string(victim.child().pid()));
    auto& from = survivor();
    const auto start = clock::now();
    const auto id = from.order({{"op", "increment"}, {"name", "apple"}, {"durable", true}});
    const auto answer =
      require_answer(from, "increment", wait_for(from, id, start, "increment from " + from.name));
    const auto took = clock::now() - start;
    const auto node = answer.value("node", "?");
    screen_.item(
      "increment from " + from.name,
      "count " + std::to_string(answer.value("value", 0)) + ", on node " + screen_.bold(node)
        + ", after "
        + screen_.bold(show_duration(std::chrono::duration_cast<std::chrono::microseconds>(took))));
    screen_.gap();
    screen_.paragraph(
      "This is a new instance, and it began with the old count (6). Each answer had waited until a "
      "majority of the voters had that count, and the log lets only the present instance save.");
    screen_.gap();
    screen_.note("host_killed_to_answer_s", std::chrono::duration<double>(took).count());
    screen_.check(answer.value("value", 0) == 7 && node != old_host,
                  "the new apple runs on another node, and counts on");
    screen_.check(std::chrono::duration<double>(took).count() < certified_limit,
                  "and answered before the old host's lease expired");
  }

  void owner_dies() {
    screen_.part("d", "The owner of a lock dies",
                 "A client node, a fourth process, holds \"vault\" when it is killed. Another node "
                 "waits for it. Then the same happens to \"attic\", whose owner has no guardian.",
                 "milliseconds with a guardian, a lease without; a larger fencing token each time");
    const auto fast = kill_owner("vault", true);
    const auto slow = kill_owner("attic", false);
    screen_.gap();
    screen_.note("owner_killed_to_next_s", fast.took_s);
    screen_.note("owner_without_guardian_killed_to_next_s", slow.took_s);
    screen_.note("tokens", json::array({fast.before, fast.after}));
    screen_.check(fast.alone && slow.alone, "no other owner held it while the first was alive");
    screen_.check(fast.after > fast.before && fast.took_s < certified_limit,
                  "with a guardian: the waiter has it, token " + std::to_string(fast.before)
                    + " -> " + std::to_string(fast.after));
    screen_.check(slow.after > slow.before
                    && slow.took_s < std::chrono::duration<double>(takeover_limit).count(),
                  "after lease expiry: the waiter has it, token " + std::to_string(slow.before)
                    + " -> " + std::to_string(slow.after));
  }

  /// Keeps the cluster up, with owners that come and go, until a signal comes.
  void stay(signals& stop) {
    screen_.part("e", "The cluster stays up",
                 "Owners come and go. Watch them on a node's dashboard, or from another shell:",
                 "holders, their notes, waiters and past owners");
    const auto page = page_of(survivor());
    screen_.text(screen_.bold(page));
    screen_.gap();
    screen_.text("export PAXTOR_VOTERS=" + cluster_.voters());
    screen_.text("paxtor locks; paxtor why stock/apples; paxtor history stock/apples; paxtor top");
    screen_.gap();
    screen_.text("Press Ctrl-C to exit.");
    constexpr std::array<const char*, 3> keys{"stock/apples", "stock/pears", "report/daily"};
    constexpr std::array<const char*, 4> works{"order 1017: pick and pack", "inventory",
                                               "prices of the week", "nightly report"};
    struct turn {
      test_member* node;
      int id;
    };
    std::array<std::deque<turn>, keys.size()> queues;
    for (std::size_t round = 0;; ++round) {
      const auto which = round % keys.size();
      auto& queue = queues[which];
      // The first holds it; the others wait.
      if (queue.size() == 3) {
        queue.front().node->child().write_json({{"op", "release"}, {"id", queue.front().id}});
        queue.pop_front();
      }
      auto& node = survivor(round);
      const auto id =
        node.order({{"op", "hold"}, {"key", keys[which]}, {"note", works[round % works.size()]}});
      queue.push_back({&node, id});
      if (wait_for_end(stop, round < 6 ? milliseconds{50} : milliseconds{1500}) != 0)
        return;
    }
  }

private:
  /// Where a browser finds the page of a node.
  static std::string page_of(test_member& node) {
    const auto status = ask_node(node, {{"op", "status"}}).value("status", json::object());
    return "http://" + status.value("http", std::string{"?"});
  }

  struct inheritance {
    std::uint64_t before = 0;
    std::uint64_t after = 0;
    /// The waiter waited as long as the owner lived.
    bool alone = false;
    double took_s = 0;
  };

  inheritance kill_owner(const std::string& lock, bool guardian) {
    inheritance result;
    auto& owner = cluster_.add_client(guardian ? "client" : "unguarded",
                                      {"--guardian", guardian ? "on" : "off"});
    const auto note = "process " + std::to_string(owner.child().pid())
                      + (guardian ? "" : ", which has no guardian");
    result.before = ask_node(owner, {{"op", "hold"}, {"key", lock}, {"note", note}})
                      .value("token", std::uint64_t{0});
    auto& waiter = survivor();
    // As every node of the cluster tells it.
    const auto why = ask_node(waiter, {{"op", "why"}, {"key", lock}}).value("why", json::object());
    const auto holder = why.value("holder", json{});
    screen_.item(quoted(lock),
                 "held by " + (holder.is_object() ? holder.value("note", std::string{"?"}) : "?")
                   + ", token " + screen_.bold(std::to_string(result.before)));
    const auto id = waiter.order({{"op", "hold"}, {"key", lock}});
    result.alone = result.before > 0 && waiter.answer(id, milliseconds{300}).is_null();
    const auto start = clock::now();
    owner.child().kill_now();
    const auto answer = require_answer(waiter, "hold", wait_for(waiter, id, start, "waiter"));
    const auto took = clock::now() - start;
    result.after = answer.value("token", std::uint64_t{0});
    result.took_s = std::chrono::duration<double>(took).count();
    screen_.item("kill -9", "node " + waiter.name + " has it after "
                              + screen_.bold(show_duration(
                                std::chrono::duration_cast<std::chrono::microseconds>(took)))
                              + ", token " + screen_.bold(std::to_string(result.after)));
    return result;
  }

  std::string print_all(const std::string& label, bool locked) {
    screen_.begin_line(label);
    for (int i = 0; i < actors; ++i) {
      json order{
        {"op", "print"}, {"digit", std::to_string(i)}, {"times", prints}, {"pause_ms", 12}};
      if (locked)
        order["key"] = "printer";
      cluster_.members()[static_cast<std::size_t>(i % 3)]->order(order);
    }
    std::string digits;
    const auto deadline = clock::now() + seconds{10};
    while (digits.size() < actors * prints && clock::now() < deadline) {
      pollfd ready{paper_.read, POLLIN, 0};
      char text[64];
      if (poll(&ready, 1, 100) <= 0)
        continue;
      const auto n = ::read(paper_.read, text, sizeof text);
      for (ssize_t i = 0; i < n; ++i) {
        digits += text[i];
        screen_.digit(text[i]);
      }
    }
    screen_.end_line();
    return digits;
  }

  /// Counters that run on each node.
  std::map<std::string, int> running() {
    std::map<std::string, int> result;
    for (const auto& node : cluster_.members())
      result[node->name] = ask_node(*node, {{"op", "running"}}).value("counters", -1);
    return result;
  }

  static int sum(const std::map<std::string, int>& counts) {
    int result = 0;
    for (const auto& [node, count] : counts)
      result += count;
    return result;
  }

  std::string show(const std::map<std::string, int>& counts) {
    std::string result;
    for (const auto& [node, count] : counts)
      result += (result.empty() ? "" : ", ") + std::to_string(count) + " on " + node;
    return result;
  }

  /// One of the nodes that live; another `number` may be another.
  test_member& survivor(std::size_t number = 0) {
    std::vector<test_member*> alive;
    for (const std::string name : {"a", "b", "c"})
      if (name != dead_)
        alive.push_back(&cluster_.member(name));
    return *alive[number % alive.size()];
  }

  /// Null if no answer comes in time.
  json wait_for(test_member& node, int id, clock::time_point start, const std::string& who) {
    json answer;
    while (answer.is_null() && clock::now() - start < seconds{16}) {
      screen_.ticker(who, "waiting "
                            + show_duration(std::chrono::duration_cast<std::chrono::microseconds>(
                              clock::now() - start)));
      answer = node.answer(id, milliseconds{100});
    }
    screen_.end_ticker();
    return answer;
  }

  demo_screen& screen_;
  shared_pipe paper_;
  test_cluster cluster_;
  std::map<std::string, std::string> host_;
  std::string dead_;
};

int run_demo(bool as_json, const std::string& ttl, bool stays) {
  node_options any;
  if (const auto why = actors::find_option("ttl")->read(ttl, any); !why.empty())
    return complain("--ttl: " + why, exit_usage);
  signals interrupts;
  // Ctrl-C ends this process at once, and the nodes end with it (PR_SET_PDEATHSIG).
  std::optional<impatience> quit{interrupts};
  demo_screen screen{!as_json};
  const auto start = clock::now();
  screen.title("Paxtor: cluster-wide locks and singletons");
  {
    demo show{screen, ttl};
    show.introduce(start);
    show.one_lock();
    show.two_counters();
    show.host_dies();
    show.owner_dies();
    if (stays) {
      quit.reset();
      show.stay(interrupts);
    }
  }
  // All processes are stopped here, as the last line says.
  const auto took = std::chrono::duration<double>(clock::now() - start).count();
  if (as_json)
    std::cout << screen.result(took).dump(2) << std::endl;
  else
    screen.conclude(took);
  return screen.failed() == 0 ? exit_ok : exit_failure;
}

} // namespace

void add_demo_command(CLI::App& app, command_line& line) {
  auto* sub = app.add_subcommand("demo", "Run a 5 s demo with three nodes on this machine");
  auto as_json = std::make_shared<bool>(false);
  auto ttl = std::make_shared<std::string>("3s");
  auto stays = std::make_shared<bool>(false);
  sub->add_flag("--json", *as_json, "print the results as JSON");
  sub->add_option("--ttl", *ttl, "the session ttl of the nodes")
    ->type_name("TIME")
    ->capture_default_str();
  sub->add_flag("--stay", *stays,
                "keep the cluster up until Ctrl-C, to explore the dashboard and try commands");
  sub->footer(
    R"(Starts processes on free ports of 127.0.0.1 and leaves none behind. Status 1 if a check
fails. NO_COLOR is respected.

Example:
  paxtor demo)");
  sub->callback([=, &line] { line.chosen = [=] { return run_demo(*as_json, *ttl, *stays); }; });
}

} // namespace paxtor::tools
