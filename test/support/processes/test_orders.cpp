/// The orders of a `demo-node` that only benchmarks and tests give.
///
///   {"op":"increment","id":1,"name":"apple"}       -> as with "durable", of a plain counter
///   {"op":"stamp","id":5,"file":"/tmp/x"}          -> {"id":5,"ok":true}; see stamp.hpp
///   {"op":"load","id":6,"file":F,"author":"x"}     -> {"id":6,"ok":true}; see steady_load.hpp
///   {"op":"counts","id":7}, {"op":"load_end","id":8}   -> {"id":7,"grants":1,..}; the second one
///   stops the load, and answers at once
///   {"op":"take","id":10,"prefix":["x"],"count":9} -> {"id":10,"ok":true}; see held_locks.hpp
///   {"op":"taken","id":11}                         -> {"id":11,"granted":9,"error":""}
///   {"op":"get","id":9,"bucket":"b","key":"k"}     -> {"id":9,"value":..}, null: no such entry
///   {"op":"bank","id":13,"account":"alice"}        -> {"id":13,"value":{...}}; see bank.hpp
///   {"op":"mailbox","id":14,"key":"a"}             -> {"id":14,"value":{...}}; see mailbox.hpp
///   {"op":"exit","on_main_thread":true}            -> no answer; it calls exit(3)

#include "test/support/processes/test_orders.hpp"

#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <thread>

#include <CLI/CLI.hpp>

#include <paxtor/message_type.hpp>

#include "test/support/processes/actor_types.hpp"
#include "test/support/processes/bank.hpp"
#include "test/support/processes/demo_node_command.hpp"
#include "test/support/processes/held_locks.hpp"
#include "test/support/processes/mailbox.hpp"
#include "test/support/processes/stamp.hpp"
#include "test/support/processes/steady_load.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;
using look_atom = paxtor::detail::atom<"step">;

caf::behavior watched_counter(caf::event_based_actor* self, const std::string& node) {
  count_as_running(self);
  return counter(self, node);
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

constexpr std::chrono::milliseconds look_for{500};
constexpr std::chrono::seconds counter_patience{15};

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
    self->request(counter, counter_patience, inc_atom::value)
      .then(
        [=](std::int64_t value, const std::string& node) {
          say({{"id", order["id"]}, {"value", value}, {"node", node}, {"us", micros_since(start)}});
          self->quit();
        },
        failed);
  };
  self->send(self, look_atom::value);
  return {
    [=](look_atom) {
      self->request(counter, look_for, get_atom::value)
        .then([=](std::int64_t, const std::string&) { add(); },
              [=](const caf::error& err) {
                if (clock::now() - start > counter_patience)
                  failed(err);
                else
                  self->delayed_send(self, milliseconds{5}, look_atom::value);
              });
    },
  };
}

class test_orders {
public:
  explicit test_orders(client& node) : node_(node) {}

  bool take(const json& order) {
    const auto op = order["op"].get<std::string>();
    auto& sys = node_.system();
    if (op == "increment") {
      const auto name = order["name"].get<std::string>();
      auto& counter = counters_[name];
      if (!counter)
        counter = node_.api().name(name, "counter");
      sys.spawn(incrementer, counter, order);
    } else if (op == "supervise") {
      const auto name = order["name"].get<std::string>();
      counters_[name] =
        node_.api().name(name, order["type"].get<std::string>(), {}, {.restart_on_failure = true});
      caf::anon_send(counters_[name], self_atom::value);
    } else if (op == "stamp") {
      say({{"id", order["id"]}, {"ok", stamp_until_death(order["file"].get<std::string>())}});
    } else if (op == "exit") {
      // NOLINTNEXTLINE(concurrency-mt-unsafe): that is what the order tests
      const auto end_process = [] { std::exit(3); };
      if (order["on_main_thread"].get<bool>())
        end_process();
      std::thread{end_process}.join();
    } else if (op == "get") {
      sys.spawn(getter, node_.api(), order);
    } else if (op == "bank") {
      take_bank_order(node_, order, say);
    } else if (op == "mailbox") {
      take_mailbox_order(node_, order, say);
    } else if (op == "load" || op == "counts" || op == "load_end") {
      take_load(op, order);
    } else if (op == "take") {
      held_.emplace(node_, lock_range{order["prefix"], 0, order["count"].get<std::uint64_t>()});
      say({{"id", order["id"]}, {"ok", true}});
    } else if (op == "taken") {
      say({{"id", order["id"]},
           {"granted", held_ ? held_->granted() : 0},
           {"error", held_ ? held_->error() : std::string{}}});
    } else {
      return false;
    }
    return true;
  }

private:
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
};

} // namespace

void add_demo_node_for_tests(CLI::App& app, command_line& line) {
  const auto release = std::make_shared<std::string>();
  demo_node_extension extension;
  extension.add_types = [release](caf::actor_system_config& config, const std::string& node) {
    add_bank(config);
    if (!release->empty())
      add_mailbox(config, *release);
    paxtor::add_actor_type(config, "counter", [node](caf::event_based_actor* self) {
      return watched_counter(self, node);
    });
    paxtor::add_actor_type(config, "echo", echo);
  };
  extension.start = [](client& node) -> order_taker {
    return [orders = std::make_shared<test_orders>(node)](const json& order) {
      return orders->take(order);
    };
  };
  add_demo_node_command(app, line, extension)
    .add_option("--mailbox", *release, "also host the type mailbox, as this release");
}

} // namespace paxtor::tools
