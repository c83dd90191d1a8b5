/// `demo-node` (hidden): a node that does what JSON lines on stdin ask for and answers
/// on stdout. The demo, the benchmarks of a takeover and the cluster tests drive their processes
/// with it. It ends when stdin does.
///
///   {"op":"print","digit":"3","times":5,"pause_ms":20,"key":"printer"}   an actor; writes to
///   descriptor 3; no key: no lock
///   {"op":"increment","id":1,"name":"apple"}       -> {"id":1,"value":1,"node":"b","us":900} or
///   {"id":1,"error":"..."}. With "durable":true it is a durable counter
///   {"op":"hold","id":2,"key":"vault","note":"n"}  -> {"id":2,"token":17,"us":800};
///   {"id":2,"ended":"..."} at its end. The note may be left out
///   {"op":"release","id":2}
///   {"op":"running","id":3}                        -> {"id":3,"counters":0}
///   {"op":"stamp","id":5,"file":"/tmp/x"}          -> {"id":5,"ok":true}; see stamp.hpp
///   {"op":"load","id":6,"file":F,"author":"x"}     -> {"id":6,"ok":true}; see steady_load.hpp
///   {"op":"counts","id":7}, {"op":"load_end","id":8}   -> {"id":7,"grants":1,..}; the second one
///   stops the load, and answers at once
///   {"op":"take","id":10,"prefix":["x"],"count":9} -> {"id":10,"ok":true}; see held_locks.hpp
///   {"op":"taken","id":11}                         -> {"id":11,"granted":9,"error":""}
///   {"op":"get","id":9,"bucket":"b","key":"k"}     -> {"id":9,"value":..}, null: no such entry
///   {"op":"why","id":12,"key":"vault"}             -> {"id":12,"why":{...}}, as `why --json`
///   {"op":"bank","id":13,"account":"alice"}        -> {"id":13,"value":{...}}; see bank.hpp
///   {"op":"mailbox","id":14,"key":"a"}             -> {"id":14,"value":{...}}; see mailbox.hpp
///   {"op":"status","id":4}                         -> {"id":4,"status":{...}}

#include <atomic>
#include <fstream>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include <paxtor/message_type.hpp>

#include "test/support/processes/actor_types.hpp"
#include "test/support/processes/bank.hpp"
#include "test/support/processes/demo_node_command.hpp"
#include "test/support/processes/durable_counter.hpp"
#include "test/support/processes/held_locks.hpp"
#include "test/support/processes/mailbox.hpp"
#include "test/support/processes/process.hpp"
#include "test/support/processes/stamp.hpp"
#include "test/support/processes/steady_load.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;
using step_atom = paxtor::detail::atom<"step">;

constexpr int printer_fd = 3;

/// Counters that run in this process now.
std::atomic<std::int64_t> running_counters{0};

void count_as_running(caf::event_based_actor* self) {
  ++running_counters;
  self->attach_functor([](const caf::error&) { --running_counters; });
}

caf::behavior watched_counter(caf::event_based_actor* self, const std::string& node) {
  count_as_running(self);
  return counter(self, node);
}

/// Lines of several threads, each whole.
void say(const json& what) {
  static std::mutex mutex;
  const auto line = what.dump() + "\n";
  const std::lock_guard guard{mutex};
  std::cout << line << std::flush;
}

std::int64_t micros_since(clock::time_point start) {
  return std::chrono::duration_cast<std::chrono::microseconds>(clock::now() - start).count();
}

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

/// Asks for an entry, and answers the order.
void getter(caf::event_based_actor* self, const cluster& api, const json& order) {
  api.get(self, order["bucket"].get<std::string>(), key{order["key"]})
    .then(
      [order](const document& found) {
        say({{"id", order["id"]}, {"value", found.value}});
      },
      [order](const caf::error& err) {
        say({{"id", order["id"]}, {"error", describe(err)}});
      });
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

constexpr std::chrono::milliseconds look_for{500};
constexpr std::chrono::seconds give_up{15};

/// Adds one to a counter wherever it lives. A message that is under way to a node when that dies
/// may be lost, and one that adds must not be sent twice: so it asks for the count until somebody
/// answers, and then adds, once.
caf::behavior incrementer(caf::event_based_actor* self, const caf::actor& counter,
                          const json& order) {
  const auto start = clock::now();
  const auto failed = [=](const caf::error& err) {
    say({{"id", order["id"]}, {"error", describe(err)}});
    self->quit();
  };
  const auto add = [=] {
    self->request(counter, give_up, inc_atom::value)
      .then(
        [=](std::int64_t value, const std::string& node) {
          say({{"id", order["id"]}, {"value", value}, {"node", node}, {"us", micros_since(start)}});
          self->quit();
        },
        failed);
  };
  self->send(self, step_atom::value);
  return {
    [=](step_atom) {
      self->request(counter, look_for, get_atom::value)
        .then([=](std::int64_t, const std::string&) { add(); },
              [=](const caf::error& err) {
                if (clock::now() - start > give_up)
                  failed(err);
                else
                  self->delayed_send(self, milliseconds{5}, step_atom::value);
              });
    },
  };
}

/// A durable counter needs no such care: the request counts once, however often it is sent.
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
  explicit demo_node(client& node) : node_(node) {}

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
    } else if (op == "increment") {
      const auto name = order["name"].get<std::string>();
      auto& counter = counters_[name];
      if (!counter)
        counter = node_.api().name(name, "counter");
      sys.spawn(incrementer, counter, order);
    } else if (op == "hold") {
      holders_[order["id"].get<int>()] = sys.spawn(holder, node_.api(), order);
    } else if (op == "release") {
      const auto found = holders_.find(order["id"].get<int>());
      if (found != holders_.end())
        caf::anon_send(found->second, step_atom::value);
    } else if (op == "running") {
      say({{"id", order["id"]}, {"counters", running_counters.load()}});
    } else if (op == "stamp") {
      say({{"id", order["id"]}, {"ok", stamp_until_death(order["file"].get<std::string>())}});
    } else if (op == "get") {
      sys.spawn(getter, node_.api(), order);
    } else if (op == "bank") {
      take_bank_order(node_, order, say);
    } else if (op == "mailbox") {
      take_mailbox_order(node_, order, say);
    } else if (op == "why") {
      sys.spawn(asker, node_.api(), order);
    } else if (op == "load" || op == "counts" || op == "load_end") {
      take_load(op, order);
    } else if (op == "take") {
      held_.emplace(node_, lock_range{order["prefix"], 0, order["count"].get<std::uint64_t>()});
      say({{"id", order["id"]}, {"ok", true}});
    } else if (op == "taken") {
      say({{"id", order["id"]},
           {"granted", held_ ? held_->granted() : 0},
           {"error", held_ ? held_->error() : std::string{}}});
    } else if (op == "status") {
      auto own = node_.api().status();
      own.legacy_json = nullptr; // It would read the counters a second time.
      json status = own;
      status.update(node_.api().counters());
      say({{"id", order["id"]}, {"status", status}});
    } else {
      say({{"error", "unknown op " + op}});
    }
  }

  void take_load(const std::string& op, const json& order) {
    if (op == "load") {
      load_options how;
      how.file = order["file"].get<std::string>();
      how.author = order["author"].get<std::string>();
      how.boottime = true;
      load_.emplace(node_, how);
      say({{"id", order["id"]}, {"ok", true}});
      return;
    }
    if (op == "load_end" && load_)
      load_->stop();
    auto result = load_ ? load_->counts() : json::object();
    result["id"] = order["id"];
    say(result);
  }

  client& node_;
  std::optional<steady_load> load_;
  std::optional<held_locks> held_;
  std::map<std::string, caf::actor> counters_;
  std::map<int, caf::actor> holders_;
};

int run_demo_node(const settings& given, const std::string& mailbox_release) {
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
  const auto node = client::join(options, problem, [&](auto& config) {
    add_bank(config);
    if (!mailbox_release.empty())
      add_mailbox(config, mailbox_release);
    paxtor::add_actor_type(config, "counter", [name = options.name](caf::event_based_actor* self) {
      return watched_counter(self, name);
    });
    paxtor::add_actor_type(config, "echo", echo);
    add_durable_counter(config, "durable-counter", options.name, count_as_running);
  });
  if (!node) {
    say({{"ready", false}, {"error", describe(problem)}});
    return exit_unavailable;
  }
  say({{"ready", true}, {"name", options.name}, {"pid", getpid()}, {"us", micros_since(start)}});
  demo_node{*node}.run();
  return exit_ok;
}

} // namespace

void add_demo_node_command(CLI::App& app, command_line& line) {
  auto given = std::make_shared<settings>();
  auto* sub = app.add_subcommand("demo-node", "A node driven by JSON lines on stdin");
  sub->group("");
  given->add_to(*sub, stay::node);
  auto release = std::make_shared<std::string>();
  sub->add_option("--mailbox", *release, "also host the type mailbox, as this release");
  sub->callback([given, release, &line] {
    line.chosen = [given, release] { return run_demo_node(*given, *release); };
  });
}

} // namespace paxtor::tools
