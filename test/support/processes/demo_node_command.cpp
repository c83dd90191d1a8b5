/// `demo-node` (hidden): a node that does what JSON lines on stdin ask for and answers
/// on stdout. The demo, the benchmarks of a takeover and the cluster tests drive their processes
/// with it. It ends when stdin does. test_orders.cpp has the orders that the demo does not give.
///
///   {"op":"print","digit":"3","times":5,"pause_ms":20,"key":"printer"}   an actor; writes to
///   descriptor 3; no key: no lock
///   {"op":"increment","id":1,"name":"apple","durable":true}
///   -> {"id":1,"value":1,"node":"b","us":900} or {"id":1,"error":"..."}
///   {"op":"hold","id":2,"key":"vault","note":"n"}  -> {"id":2,"token":17,"us":800};
///   {"id":2,"ended":"..."} at its end. The note may be left out
///   {"op":"release","id":2}
///   {"op":"running","id":3}                        -> {"id":3,"counters":0}
///   {"op":"why","id":12,"key":"vault"}             -> {"id":12,"why":{...}}, as `why --json`
///   {"op":"status","id":4}                         -> {"id":4,"status":{...}}

#include <atomic>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include <paxtor/message_type.hpp>

#include "test/support/processes/actor_types.hpp"
#include "test/support/processes/demo_node_command.hpp"
#include "test/support/processes/durable_counter.hpp"
#include "test/support/processes/process.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;
using step_atom = paxtor::detail::atom<"step">;

constexpr int printer_fd = 3;

/// Counters that run in this process now.
std::atomic<std::int64_t> running_counters{0};

struct print_job {
  std::string digit;
  int times = 5;
  milliseconds pause{20};
  std::optional<std::string> key;
};

/// Locks (if it is told a key), prints its digit, exits: the lock ends with it.
caf::behavior printer(caf::event_based_actor* self, const cluster& api, const print_job& job) {
  const auto print = [self, job, left = std::make_shared<int>(job.times)](step_atom) {
    // One write per digit to one pipe that all processes share: its order is the order in true
    // time.
    if (write(printer_fd, job.digit.data(), job.digit.size()) < 0)
      self->quit();
    if (--*left == 0)
      self->quit();
    else
      self->delayed_send(self, job.pause, step_atom::value);
  };
  if (job.key)
    api.lock(self, *job.key)
      .await([self](const grant&) { self->send(self, step_atom::value); },
             [self](const caf::error& err) {
               say({{"error", describe(err)}});
               self->quit();
             });
  else
    self->send(self, step_atom::value);
  return {print};
}

caf::behavior holder(caf::event_based_actor* self, const cluster& api, const json& order) {
  const auto start = clock::now();
  self->attach_functor([id = order["id"]](const caf::error& reason) {
    say({{"id", id}, {"ended", describe(reason)}});
  });
  lock_options options;
  options.note = order.value("note", std::string{});
  api.lock(self, key{order["key"]}, options)
    .then(
      [order, start](const grant& held) {
        say({{"id", order["id"]}, {"token", held.token()}, {"us", micros_since(start)}});
      },
      [self, order](const caf::error& err) {
        say({{"id", order["id"]}, {"error", describe(err)}});
        self->quit();
      });
  // Stays, and with it the lock, until it is released.
  return {[self](step_atom) { self->quit(); }};
}

/// Asks who holds a key, and answers the order.
void asker(caf::event_based_actor* self, const cluster& api, const json& order) {
  api.why(self, key{order["key"]})
    .then(
      [order](const lock_report& found) {
        say({{"id", order["id"]}, {"why", json(found)}});
      },
      [order](const caf::error& err) {
        say({{"id", order["id"]}, {"error", describe(err)}});
      });
}

constexpr std::chrono::seconds give_up{15};

/// The request counts once, however often it is sent.
void durable_incrementer(caf::event_based_actor* self, const cluster& api, const json& order) {
  const auto start = clock::now();
  const auto counter = api.name(order["name"].get<std::string>(), "durable-counter");
  api.request_once(self, counter, give_up, inc_atom::value)
    .then(
      [=](std::int64_t value, const std::string& node) {
        say({{"id", order["id"]}, {"value", value}, {"node", node}, {"us", micros_since(start)}});
      },
      [=](const caf::error& err) {
        say({{"id", order["id"]}, {"error", describe(err)}});
      });
}

class demo_node {
public:
  demo_node(client& node, order_taker other_orders)
      : node_(node), other_orders_(std::move(other_orders)) {}

  void run() {
    std::string line;
    while (std::getline(std::cin, line)) {
      const auto order = json::parse(line, nullptr, false);
      if (order.is_object() && order.contains("op"))
        take(order);
    }
  }

private:
  void take(const json& order) {
    const auto op = order["op"].get<std::string>();
    auto& sys = node_.system();
    if (op == "print") {
      print_job job{order["digit"], order["times"], milliseconds{order["pause_ms"].get<int>()}, {}};
      if (order.contains("key"))
        job.key = order["key"].get<std::string>();
      sys.spawn(printer, node_.api(), job);
    } else if (op == "increment" && order.value("durable", false)) {
      sys.spawn(durable_incrementer, node_.api(), order);
    } else if (op == "hold") {
      holders_[order["id"].get<int>()] = sys.spawn(holder, node_.api(), order);
    } else if (op == "release") {
      const auto found = holders_.find(order["id"].get<int>());
      if (found != holders_.end())
        caf::anon_send(found->second, step_atom::value);
    } else if (op == "running") {
      say({{"id", order["id"]}, {"counters", running_counters.load()}});
    } else if (op == "why") {
      sys.spawn(asker, node_.api(), order);
    } else if (op == "status") {
      json status = node_.api().status();
      status.update(node_.api().counters());
      say({{"id", order["id"]}, {"status", status}});
    } else if (!other_orders_ || !other_orders_(order)) {
      say({{"error", "unknown op " + op}});
    }
  }

  client& node_;
  order_taker other_orders_;
  std::map<int, caf::actor> holders_;
};

int run_demo_node(const settings& given, const demo_node_extension& extension) {
  node_options usual;
  usual.log_level = "error";
  usual.memory = true; // unless it is given a directory
  usual.first_start = true;
  const auto found = given.resolve(stay::node, std::move(usual));
  if (!found)
    return complain(found.why(), exit_usage);
  auto options = *found;
  for (const auto& voter : options.voters) {
    if (options.listen.empty() && voter.starts_with(options.name + "="))
      options.listen = voter.substr(options.name.size() + 1);
  }
  // It also sets up the allocator as `paxtor node` does, whose memory the benchmarks report.
  check_may_start_enough(stay::node);
  const auto start = clock::now();
  caf::error problem;
  const auto add_all_types = [&](auto& config) {
    if (extension.add_types)
      extension.add_types(config, options.name);
    add_durable_counter(config, "durable-counter", options.name, count_as_running);
  };
  const auto node = client::join(options, problem, add_all_types, signals_go_to::library);
  if (!node) {
    say({{"ready", false}, {"error", describe(problem)}});
    return exit_unavailable;
  }
  say({{"ready", true}, {"name", options.name}, {"pid", getpid()}, {"us", micros_since(start)}});
  demo_node{*node, extension.start ? extension.start(*node) : order_taker{}}.run();
  return exit_ok;
}

} // namespace

void count_as_running(caf::event_based_actor* self) {
  ++running_counters;
  self->attach_functor([](const caf::error&) { --running_counters; });
}

void say(const json& what) {
  static std::mutex mutex;
  const auto line = what.dump() + "\n";
  const std::lock_guard guard{mutex};
  std::cout << line << std::flush;
}

std::int64_t micros_since(clock::time_point start) {
  return std::chrono::duration_cast<std::chrono::microseconds>(clock::now() - start).count();
}

CLI::App& add_demo_node_command(CLI::App& app, command_line& line,
                                const demo_node_extension& extension) {
  auto given = std::make_shared<settings>();
  auto* sub = app.add_subcommand("demo-node", "A node driven by JSON lines on stdin");
  sub->group("");
  given->add_to(*sub, stay::node);
  sub->callback([given, extension, &line] {
    line.chosen = [given, extension] { return run_demo_node(*given, extension); };
  });
  return *sub;
}

} // namespace paxtor::tools
