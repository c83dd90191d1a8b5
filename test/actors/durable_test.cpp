// <paxtor/durable.hpp> in real actor systems: the gate, idempotency keys, alarms and schemas.

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "actors/client/call.hpp"
#include "test/actors/nodes.hpp"

namespace durable_test {

using namespace test;
using nlohmann::json;
using paxtor::errc;
using paxtor::once;
using paxtor::testing::cluster_options;
using paxtor::testing::test_cluster;
using paxtor::testing::test_node;

/// Each `account` in memory holds it.
const auto state_marker = std::make_shared<int>();

struct account {
  int cents = 0;
  int rings = 0;
  json extra;
  std::shared_ptr<int> marker = state_marker;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(account, cents, rings, extra)

using order_atom = paxtor::detail::atom<"order">;
using typed_account = caf::typed_actor<answers<int, once, inc_atom, int>, answers<int, where_atom>>;

namespace {

/// What instances have done. Each test resets it.
struct observations {
  std::atomic<int> starts = 0;
  std::atomic<int> deposits = 0;
  std::atomic<int> saved_actions = 0;
  std::atomic<int> alarm_runs = 0;
  std::atomic<int> exit_messages = 0;
  std::atomic<bool> alarm_throws = false;
  std::atomic<bool> alarm_grows = false;
  std::atomic<bool> lacks_alarm_handler = false;
  std::atomic<bool> start_sets_alarm = false;
  std::atomic<bool> stalls_after_save = false;
  std::atomic<bool> stalled = false;
};
std::unique_ptr<observations> seen;

using account_actor = paxtor::durable<account>;

caf::result<int> deposit(account_actor* self, int cents) {
  ++seen->deposits;
  if (self->state().cents + cents < 0)
    return caf::make_error(caf::sec::invalid_argument);
  self->after_save([self] {
    ++seen->saved_actions;
    if (!seen->stalls_after_save.exchange(false))
      return;
    seen->stalled = true;
    while (self->singleton().valid())
      std::this_thread::sleep_for(1ms);
  });
  return self->edit().cents += cents;
}

/// Returns the year of the alarm.
int set_extreme_alarm(account_actor* self, int clock) {
  using namespace std::chrono;
  if (clock == 0)
    self->set_alarm(system_clock::time_point::max());
  else if (clock == 1)
    self->set_alarm(paxtor::wall_time::max());
  else if (clock == 2)
    self->set_alarm(sys_seconds::max());
  else if (clock == 3)
    self->set_alarm(sys_days::max());
  else
    self->set_alarm(sys_seconds::min() + 1s);
  const auto due = self->alarm().value_or(paxtor::wall_time{});
  self->on_alarm([](paxtor::wall_time) { ++seen->alarm_runs; });
  return static_cast<int>(year_month_day{floor<days>(due)}.year());
}

/// Returns the balance, unless the order has another answer.
caf::result<int> carry_out(account_actor* self, const std::string& order, int number) {
  if (order == "rings")
    return self->state().rings;
  if (order == "never")
    return set_extreme_alarm(self, number);
  if (order == "size")
    return static_cast<int>(self->state().extra.get<std::string>().size());
  if (order == "promise") {
    ++seen->deposits;
    self->make_response_promise().deliver(number);
    return caf::delegated<int>{};
  }
  if (order == "pass on") {
    if (number > 0)
      self->edit().cents += number;
    else if (number < 0)
      self->set_alarm(self->now() + 1h);
    self->delegate(paxtor::cluster::of(self->system()).name("bob", "account"), order_atom::value,
                   std::string{"grow"}, 1 << 20);
    return caf::delegated<int>{};
  }
  if (order == "grow") {
    self->edit().extra = std::string(static_cast<std::size_t>(number), 'x');
  } else if (order == "nest") {
    for (auto& extra = self->edit().extra; number-- > 0;)
      extra = json::array({extra});
  } else if (order == "alarm") {
    self->set_alarm(self->now() + std::chrono::milliseconds{number});
  } else if (order == "later") {
    self->request(caf::actor_cast<caf::actor>(self), patience, where_atom::value)
      .then([self, number](int) { self->edit().cents += number; });
  } else if (order == "lock") {
    paxtor::cluster::of(self->system())
      .lock(self, "gate")
      .then([self, number](const paxtor::grant&) { self->edit().cents += number; });
  } else if (order == "await") {
    self->edit().cents += number;
    paxtor::cluster::of(self->system())
      .counts(self)
      .await([self, number](const paxtor::cluster_counts&) { self->edit().cents += number; });
  } else if (order == "throw") {
    self->edit().cents += number;
    throw std::runtime_error{"as ordered"};
  } else if (order == "quit") {
    self->edit().cents += number;
    self->quit();
  } else if (order == "become") {
    static_cast<caf::event_based_actor*>(self)->become([](stop_atom) {});
    self->edit().cents += number;
  } else if (order == "retire") {
    self->set_exit_handler([self](caf::exit_msg& exit) {
      self->quit(exit.reason);
      ++seen->exit_messages;
    });
    self->singleton().retire();
  } else if (order == "erase") {
    self->erase();
  }
  return self->state().cents;
}

caf::behavior bank(account_actor* self) {
  ++seen->starts;
  self->on_alarm([self](paxtor::wall_time due) {
    ++self->edit().rings;
    self->set_alarm(due + 24h);
    if (seen->alarm_grows)
      self->edit().extra = std::string(100, 'x');
    ++seen->alarm_runs;
    if (seen->alarm_throws)
      throw std::runtime_error{"as ordered"};
  });
  if (seen->lacks_alarm_handler)
    self->on_alarm(nullptr);
  if (seen->start_sets_alarm)
    self->set_alarm(self->now() + 1h);
  return {
    [self](inc_atom, int cents) { return deposit(self, cents); },
    [self](const once&, inc_atom, int cents) { return deposit(self, cents); },
    [self](const once&, const caf::actor&, int cents) { return deposit(self, cents); },
    [self](const once&, hang_atom) { self->make_response_promise().deliver(++seen->deposits); },
    [self](const once&, stop_atom) {
      ++seen->deposits;
      (void)self->make_response_promise();
    },
    [self](where_atom) { return self->state().cents; },
    [self](order_atom, const std::string& order, int number) {
      return carry_out(self, order, number);
    },
  };
}

typed_account::behavior_type typed_bank(account_actor* self, const std::string& /*owner*/,
                                        int bonus) {
  return {
    [self, bonus](const once&, inc_atom, int cents) { return deposit(self, cents + bonus); },
    [self](where_atom) { return self->state().cents; },
  };
}

/// Only nodes that do not vote are hosts.
cluster_options with_banks(const paxtor::durable_options& type = {}, std::size_t hosts = 2) {
  seen = std::make_unique<observations>();
  const auto configure = [type](caf::actor_system_config& config, paxtor::node_options& options) {
    if (options.name.starts_with('v') || options.name == "caller")
      return;
    paxtor::add_durable_type(config, "account", bank, type);
    paxtor::add_durable_type(config, "typed", typed_bank, type);
  };
  return {.nodes = hosts, .configure = configure, .timeout = patience};
}

template <class Answer>
errc code_in(const caf::expected<Answer>& reply) {
  return reply ? errc::none : paxtor::code_of(reply.error());
}

bool mentions(const caf::expected<int>& reply, const std::string& part) {
  const auto text = reply ? "no error" : paxtor::describe(reply.error());
  if (text.find(part) == std::string::npos)
    MESSAGE(text);
  return text.find(part) != std::string::npos;
}

/// A cluster, and a node that calls the account "alice" and hosts nothing.
struct bank_world {
  explicit bank_world(cluster_options options = with_banks(), const paxtor::name_options& name = {})
      : cluster(std::move(options)),
        caller(cluster.add_node("caller")),
        alice(caller.cluster().name("alice", "account", {}, name)) {}

  /// Asks again while the request does not reach an instance.
  template <class... Args>
  caf::expected<int> ask(const Args&... args) {
    caf::expected<int> reply{0};
    cluster.wait_until("alice gets the request", [&] {
      reply = caller.request<int>(alice, args...);
      return code_in(reply) != errc::not_delivered;
    });
    return reply;
  }
  caf::expected<int> order(const std::string& text, int number = 0) {
    return ask(order_atom::value, text, number);
  }
  /// A read may also be repeated if its outcome is not known. -1: it has failed.
  int read(const std::string& text = "balance") {
    caf::expected<int> reply{0};
    cluster.wait_until("alice replies",
                       [&] { return code_in(reply = order(text)) != errc::outcome_unknown; });
    return reply ? *reply : -1;
  }

  template <class Report>
  Report call(paxtor::detail::call_body::content request) {
    const caf::scoped_actor self{caller.system()};
    const auto reply = wait<Report>(paxtor::detail::call_sender::send(
      caller.cluster(), self, paxtor::detail::make_call(std::move(request), patience)));
    REQUIRE(reply.ok());
    return reply.value;
  }
  std::vector<paxtor::stored_state> saved() {
    const auto key = paxtor::term::from_canonical("\"alice\"");
    return call<paxtor::lock_report>(paxtor::registry::query_why{key}).saved;
  }
  void wait_until_it_sleeps() {
    cluster.wait_until("alice sleeps", [this] { return cluster.find_host("alice") == nullptr; });
  }

  test_cluster cluster;
  test_node& caller;
  caf::actor alice;
};

/// Collects the replies to one actor's requests in the order of their arrival. Errors are negative.
class reply_log {
public:
  template <class Send>
  void record(test_node& node, const Send& send) {
    node.spawn([send, state = state_](caf::event_based_actor* self) {
      send(self, [state](auto request) {
        const auto add = [state](int reply) {
          const std::lock_guard guard{state->mutex};
          state->replies.push_back(reply);
        };
        std::move(request).then(
          add, [add](const caf::error& error) { add(-static_cast<int>(paxtor::code_of(error))); });
      });
    });
  }

  [[nodiscard]] std::vector<int> wait_for(std::size_t count) const {
    std::vector<int> replies;
    REQUIRE(eventually([&] {
      const std::lock_guard guard{state_->mutex};
      replies = state_->replies;
      return replies.size() >= count;
    }));
    return replies;
  }

private:
  struct shared {
    std::mutex mutex;
    std::vector<int> replies;
  };
  std::shared_ptr<shared> state_ = std::make_shared<shared>();
};

} // namespace

TEST_CASE("durable: state outlives a crash, a drain, a stop and a restart of all nodes") {
  bank_world world;
  CHECK(world.read() == 0);
  CHECK(world.saved().empty());
  CHECK(world.ask(inc_atom::value, 5) == 5);
  CHECK(world.order("grow", 700'000) == 5); // Too large for a start order.

  auto& first = world.cluster.host_of("alice");
  first.crash();
  CHECK(world.read() == 5);
  CHECK(world.read("size") == 700'000);
  first.restart();

  // Each handler encodes the state, which takes long without optimization.
  CHECK(world.order("grow", 10) == 5);
  for (int i = 0; i < 100; ++i)
    caf::anon_send(world.alice, inc_atom::value, 1);
  world.cluster.host_of("alice").drain();
  CHECK(world.order("quit", 1) == 106);
  CHECK(world.order("await", 1) == 107);
  CHECK(world.order("later", 2) == 108);
  world.cluster.wait_until("the continuation has run", [&] { return world.read() == 110; });

  for (const auto* name : {"v1", "n1", "n2"})
    world.cluster.node(name).crash();
  world.cluster.restart_stopped();
  CHECK(world.read() == 110);
  CHECK(world.order("erase") == 0);
  CHECK(world.saved().empty());
}

TEST_CASE("durable: an edit that changes nothing writes nothing") {
  bank_world world;
  CHECK(world.ask(inc_atom::value, 0) == 0);
  CHECK(world.saved().empty());
  REQUIRE(world.ask(inc_atom::value, 5) == 5);
  const auto version = world.saved().at(0).version;
  CHECK(world.ask(inc_atom::value, 0) == 5);
  CHECK(seen->saved_actions == 3);
  CHECK(world.order("quit", 0) == 5);
  world.wait_until_it_sleeps();
  CHECK(world.saved().at(0).version == version);
  CHECK(world.ask(inc_atom::value, -5) == 0);
  CHECK(world.saved().size() == 1);
}

TEST_CASE("durable: replies wait for the save, in order, while the actor goes on") {
  bank_world world;
  REQUIRE(world.ask(inc_atom::value, 1) == 1);
  const auto version = world.saved().at(0).version;
  world.cluster.node("v1").crash();

  constexpr int deposits = 200;
  reply_log log;
  log.record(world.caller, [alice = world.alice](auto* self, const auto& note) {
    for (int i = 0; i < deposits; ++i)
      note(self->request(alice, patience, inc_atom::value, 1));
    note(self->request(alice, patience, where_atom::value));
    note(self->request(alice, patience, inc_atom::value, -9999));
    note(self->request(alice, patience, order_atom::value, std::string{"promise"}, 7777));
  });
  REQUIRE(eventually([] { return seen->deposits == deposits + 3; }));
  CHECK(seen->saved_actions == 1);

  std::vector<int> expected;
  SUBCASE("until the voter is back") {
    for (int i = 0; i < deposits; ++i)
      expected.push_back(2 + i);
    expected.insert(expected.end(), {1 + deposits, 0, 7777});
    world.cluster.restart_stopped();
    CHECK(log.wait_for(expected.size()) == expected);
    CHECK(seen->saved_actions == 1 + deposits);
    // Two saves, and the entries of the new leader.
    CHECK(world.saved().at(0).version < version + 20);
  }
  SUBCASE("and never leave if the instance is killed") {
    expected.resize(deposits + 3, -static_cast<int>(errc::outcome_unknown));
    caf::anon_send_exit(world.alice, caf::exit_reason::kill);
    CHECK(log.wait_for(expected.size()) == expected);
    CHECK(seen->saved_actions == 1);
  }
}

TEST_CASE("durable: a typed request counts once although its host dies before the reply") {
  bank_world world;
  const auto bob = world.caller.cluster().name<typed_account>(
    "bob", "typed", caf::make_message(std::string{"Bob"}, 1000));
  CHECK(world.caller.request_once<int>(bob, inc_atom::value, 1) == 1001);

  seen->stalls_after_save = true;
  reply_log log;
  log.record(world.caller, [bob, api = world.caller.cluster()](auto* self, const auto& note) {
    note(api.request_once(self, bob, patience, inc_atom::value, 5));
  });
  world.cluster.wait_until("the change is saved", [] { return seen->stalled.load(); });
  world.cluster.host_of("bob").crash();
  CHECK(log.wait_for(1) == std::vector{2006});
  CHECK(world.caller.request<int>(bob, where_atom::value) == 2006);
  CHECK(seen->deposits == 2);

  const auto other = world.caller.cluster().name<typed_counter>("bob", "typed");
  CHECK(code_in(world.caller.request<int>(other, inc_atom::value, 1)) == errc::type_mismatch);
  const auto no_arguments = world.caller.cluster().name("carol", "typed");
  CHECK(mentions(world.caller.request<int>(no_arguments, where_atom::value), "these arguments"));
}

TEST_CASE("durable: a key repeats its reply until it is forgotten") {
  bank_world world{with_banks({.idle = 20ms})};
  CHECK(world.ask(once{"a"}, inc_atom::value, 5) == 5);
  const auto overdraws = [&] {
    const auto reply = world.ask(once{"b"}, inc_atom::value, -6);
    return !reply && reply.error() == caf::sec::invalid_argument;
  };
  CHECK(overdraws());
  CHECK(world.ask(once{"c"}, hang_atom::value) == 3);
  CHECK(world.ask(inc_atom::value, 5) == 10);
  world.wait_until_it_sleeps();
  CHECK(world.ask(once{"a"}, inc_atom::value, 5) == 5);
  CHECK(overdraws());
  CHECK(code_in(world.ask(once{"c"}, hang_atom::value)) == errc::outcome_unknown);
  CHECK(code_in(world.ask(once{""}, inc_atom::value, 1)) == errc::invalid);
  CHECK(code_in(world.ask(once{"late", 1}, inc_atom::value, 1)) == errc::timed_out);
  CHECK(seen->deposits == 4);

  world.wait_until_it_sleeps();
  const int starts = seen->starts;
  world.cluster.advance_time(1h);
  world.cluster.wait_until("the keys are erased",
                           [&] { return world.saved().at(0).receipts == 0; });
  CHECK(seen->starts == starts);
  CHECK(world.ask(once{"a"}, inc_atom::value, 5) == 15);
}

TEST_CASE("durable: one key on two different requests is refused") {
  for (const bool is_transactional : {true, false}) {
    bank_world world{with_banks({.transactional = is_transactional}, 1)};
    REQUIRE(world.ask(once{"a"}, inc_atom::value, 5) == 5);
    const auto other = world.ask(once{"a"}, inc_atom::value, 6);
    CHECK(mentions(other, "a different request with the idempotency key 'a'"));
    CHECK(code_in(world.ask(once{"a"}, inc_atom::value, 5U)) == errc::invalid);
    REQUIRE(world.ask(once{"b"}, hang_atom::value));
    CHECK(code_in(world.ask(once{"b"}, stop_atom::value)) == errc::invalid);

    // Neither the expiry, a handle nor the caller's node makes it another request.
    auto& host = world.cluster.node("n1");
    const auto local = host.cluster().name("alice", "account");
    REQUIRE(world.ask(once{"c"}, world.alice, 1) == 6);
    CHECK(host.request<int>(local, once{"c", 1ULL << 45U}, local, 1) == 6);
    CHECK(host.request<int>(local, once{"a"}, inc_atom::value, 5) == 5);
  }
}

TEST_CASE("durable: request_once leaves no keys behind, and fails at once if it cannot work") {
  bank_world world;
  for (int i = 1; i <= 20; ++i)
    CHECK(world.caller.request_once<int>(world.alice, inc_atom::value, 1) == i);
  CHECK(world.saved().at(0).receipts == 1);
  CHECK(world.order("quit") == 20);
  CHECK(world.saved().at(0).receipts == 0);

  auto api = world.caller.cluster();
  const caf::scoped_actor self{world.caller.system()};
  const auto code_for = [&](const caf::actor& receiver) {
    return wait<int>(api.request_once(self, receiver, 10min, inc_atom::value, 1)).code;
  };
  CHECK(wait<int>(api.request_once(self, world.alice, 10min, 1.5)).code == errc::invalid);
  CHECK(code_for(api.name("x", "misspelt")) == errc::no_host);
  CHECK(code_for(api.name("x", "")) == errc::invalid);
  CHECK(code_for(caf::actor{}) == errc::invalid);
  api.leave();
  CHECK(code_for(world.alice) == errc::not_joined);
}

TEST_CASE("durable: every request_once counts once while hosts and the voter crash") {
  bank_world world;
  constexpr int callers = 16;
  std::atomic<int> replies = 0;
  std::atomic<int> failures = 0;
  std::atomic<int> running = callers;
  std::atomic<bool> stops = false;
  REQUIRE(world.read() == 0);
  for (int i = 0; i < callers; ++i)
    world.caller.spawn([&, api = world.caller.cluster()](caf::event_based_actor* self) {
      self->send(self, inc_atom::value);
      return caf::behavior{[&, api, self](inc_atom) {
        const auto go_on = [&, self](std::atomic<int>& counter) {
          ++counter;
          if (stops)
            --running;
          else
            self->send(self, inc_atom::value);
        };
        api.request_once(self, world.alice, patience, inc_atom::value, 1)
          .then([&, go_on](int) { go_on(replies); },
                [&, go_on](const caf::error&) { go_on(failures); });
      }};
    });
  for (int round = 0; round < 5; ++round) {
    const int before = replies;
    world.cluster.wait_until("requests go on", [&] { return replies > before + 3 * callers; });
    auto& victim = round == 2 ? world.cluster.node("v1") : world.cluster.host_of("alice");
    victim.crash();
    victim.restart();
  }
  stops = true;
  world.cluster.wait_until("all callers are done", [&] { return running == 0; });
  CHECK(failures == 0);
  CHECK(world.read() == replies);
  CHECK(world.caller.request_once<int>(world.alice, inc_atom::value, 0) == replies.load());
  CHECK(world.saved().at(0).receipts == 1);
}

TEST_CASE("durable: request_once has room for its keys beside a full struct") {
  bank_world world;
  REQUIRE(world.order("grow", 1'046'000));
  constexpr int deposits = 30;
  reply_log log;
  log.record(world.caller, [&world](auto* self, const auto& note) {
    for (int i = 0; i < deposits; ++i)
      note(world.caller.cluster().request_once(self, world.alice, patience, inc_atom::value, 0));
  });
  CHECK(log.wait_for(deposits) == std::vector<int>(deposits, 0));
  CHECK(seen->deposits == deposits);
}

TEST_CASE("durable: request_once gives up if its reply is lost, or its caller loses a lock") {
  auto options = with_banks();
  options.configure = [add_types = options.configure](auto& config, paxtor::node_options& node) {
    add_types(config, node);
    node.ttl = 3s;
  };
  bank_world world{options};
  const auto& api = world.caller.cluster();
  const caf::scoped_actor self{world.caller.system()};
  REQUIRE(world.read() == 0);
  // The retry hears that the reply is lost, and a third try would be in vain.
  const auto dropped = wait<int>(api.request_once(self, world.alice, 10min, stop_atom::value));
  CHECK(dropped.code == errc::outcome_unknown);
  CHECK(world.read() == 0);
  CHECK(seen->deposits == 1);

  // F1: nothing else could wake an owner that blocks.
  REQUIRE(wait<paxtor::grant>(api.lock(self, "job")).ok());
  world.cluster.node("v1").crash();
  const auto fenced =
    wait<int>(api.request_once(self, api.name("bob", "account"), patience, inc_atom::value, 1));
  CHECK(fenced.code == errc::outcome_unknown);
}

TEST_CASE("durable: an instance waits for the reply to its own request before it ends") {
  bool retires = false;
  SUBCASE("it is not passivated") {}
  SUBCASE("it hands over afterwards") {
    retires = true;
  }
  // A passivation that began before the first request had arrived would hold back the second.
  auto options = with_banks({.idle = retires ? 24h : 20ms});
  options.configure = [add_types = options.configure](auto& config, paxtor::node_options& node) {
    add_types(config, node);
    node.move_timeout = 3 * patience;
  };
  bank_world world{options};
  const auto& api = world.caller.cluster();
  auto holder = std::make_unique<caf::scoped_actor>(world.caller.system());
  REQUIRE(wait<paxtor::grant>(api.lock(*holder, "gate")).ok());
  REQUIRE(world.order("lock", 7) == 0);

  if (!retires) {
    for (const auto* name : {"bob", "carol", "dave"}) {
      REQUIRE(world.caller.request<int>(api.name(name, "account"), where_atom::value) == 0);
      world.cluster.wait_until("it sleeps",
                               [&] { return world.cluster.find_host(name) == nullptr; });
    }
    CHECK(world.cluster.find_host("alice") != nullptr);
  } else {
    REQUIRE(world.order("retire") == 0);
    CHECK(seen->exit_messages == 0);
  }
  holder.reset();
  world.wait_until_it_sleeps();
  CHECK(world.read() == 7);
}

TEST_CASE("durable: passivation frees the state at once, although an alarm is set") {
  const auto before = state_marker.use_count();
  bank_world world{with_banks({.idle = 20ms})};
  REQUIRE(world.order("alarm", 3'600'000));
  world.wait_until_it_sleeps();
  // A timer that kept the instance would do so for 30 s.
  const auto slept = std::chrono::steady_clock::now();
  world.cluster.wait_until("the state is destroyed",
                           [&] { return state_marker.use_count() <= before; });
  CHECK(std::chrono::steady_clock::now() - slept < 25s);
}

TEST_CASE("durable: an alarm wakes its singleton, and changes the state once") {
  bank_world world{with_banks({.idle = 20ms})};
  REQUIRE(world.order("alarm", 3'600'000));
  world.wait_until_it_sleeps();
  world.cluster.advance_time(59min);
  CHECK(seen->alarm_runs == 0);
  world.cluster.advance_time(1min);
  CHECK(seen->alarm_runs == 1);

  for (const auto* name : {"n1", "n2", "v1"})
    world.cluster.node(name).crash();
  world.cluster.advance_time(72h, false);
  world.cluster.restart_stopped();
  world.cluster.advance_time(0ms);
  CHECK(world.read("rings") == 4);

  REQUIRE(world.order("alarm", 30)); // This one is due without any help.
  world.cluster.wait_until("it rings", [] { return seen->alarm_runs == 5; });
}

TEST_CASE("durable: a full host passivates idle instances for callers and alarms") {
  auto options = with_banks({.idle = 24h}, 1);
  options.configure = [add_types = options.configure](auto& config, paxtor::node_options& node) {
    add_types(config, node);
    node.capacity = 1;
  };
  bank_world world{options};
  REQUIRE(world.order("alarm", 3'600'000));
  const auto bob = world.caller.cluster().name("bob", "account");
  world.cluster.wait_until("bob answers",
                           [&] { return world.caller.request<int>(bob, where_atom::value) == 0; });
  world.cluster.advance_time(1h);
  CHECK(seen->alarm_runs == 1);
}

TEST_CASE("durable: an alarm waits for a build that has a handler") {
  bank_world world{with_banks({.idle = 20ms})};
  seen->lacks_alarm_handler = true;
  REQUIRE(world.order("alarm", 3'600'000));
  world.wait_until_it_sleeps();
  const int starts = seen->starts;
  world.cluster.advance_time(1h, false);
  world.cluster.wait_until("the alarm has started it", [&] { return seen->starts > starts; });
  CHECK(world.read("rings") == 0);
  seen->lacks_alarm_handler = false;
  REQUIRE(world.order("quit"));
  world.cluster.wait_until("it rings", [&] { return world.read("rings") == 1; });
}

TEST_CASE("durable: an alarm rings although the actor's function sets a later one") {
  bank_world world{with_banks({.idle = 20ms})};
  seen->start_sets_alarm = true;
  REQUIRE(world.ask(inc_atom::value, 1) == 1);
  world.wait_until_it_sleeps();
  world.cluster.advance_time(1h);
  CHECK(world.read("rings") == 1);
}

TEST_CASE("durable: without a handler, the actor's function moves the alarm that woke it") {
  bank_world world{with_banks({.idle = 20ms})};
  seen->start_sets_alarm = true;
  seen->lacks_alarm_handler = true;
  REQUIRE(world.ask(inc_atom::value, 1) == 1);
  world.wait_until_it_sleeps();
  const int starts = seen->starts;
  world.cluster.advance_time(1h); // It waits until no alarm is due.
  CHECK(seen->starts > starts);
}

TEST_CASE("durable: an alarm at the last or first time of any clock is that late or early") {
  bank_world world;
  CHECK(world.order("never", 0) == 2262);
  for (int clock = 1; clock < 4; ++clock)
    CHECK(world.order("never", clock) == 9999);
  CHECK(world.read("rings") == 0);
  CHECK(world.order("never", 4) == 1970);
  world.cluster.wait_until("it rings", [] { return seen->alarm_runs > 0; });
}

TEST_CASE("durable: an alarm that throws is undone, and runs again while requests are served") {
  bank_world world;
  seen->alarm_throws = true;
  REQUIRE(world.ask(inc_atom::value, 5) == 5);
  REQUIRE(world.order("alarm", 3'600'000));
  world.cluster.advance_time(1h, false);
  world.cluster.wait_until("it has failed", [] { return seen->alarm_runs > 0; });
  CHECK(world.read("rings") == 0);
  CHECK(world.ask(inc_atom::value, 1) == 6);
  seen->alarm_throws = false;
  world.cluster.advance_time(5min);
  CHECK(world.read("rings") == 1);
  CHECK(seen->starts == 1);
}

TEST_CASE("durable: an alarm that finds the quota full pauses while requests are served") {
  paxtor::name_options name;
  SUBCASE("the cluster starts the next instance") {}
  SUBCASE("the host starts the next instance") {
    name = {.restart_on_failure = true, .max_backoff = 100ms};
  }
  bank_world world{with_banks(), name};
  seen->alarm_grows = true;
  REQUIRE(world.ask(inc_atom::value, 5) == 5);
  REQUIRE(world.order("alarm", 3'600'000));
  world.call<paxtor::cluster_counts>(paxtor::registry::set_quota{{}, 1});
  world.cluster.advance_time(1h, false);
  world.cluster.wait_until("it has run", [] { return seen->alarm_runs > 0; });
  // A request that meets one of the alarm's tries fails with it.
  world.cluster.wait_until("alice answers a read", [&] { return world.read("rings") == 0; });
  world.call<paxtor::cluster_counts>(paxtor::registry::set_quota{{}, 1 << 20});
  world.cluster.advance_time(5min);
  CHECK(world.read("rings") == 1);
}

TEST_CASE("durable: an exception loses no other one-way message") {
  bank_world world;
  for (int i = 0; i < 200; ++i) {
    if (i == 100)
      caf::anon_send(world.alice, order_atom::value, std::string{"throw"}, 1000);
    caf::anon_send(world.alice, inc_atom::value, 1);
  }
  CHECK(world.read() == 200);
  CHECK(seen->starts == 1);
}

TEST_CASE("durable: without an undo, an alarm that throws ends its instance, and then pauses") {
  bank_world world{with_banks({.transactional = false})};
  seen->alarm_throws = true;
  REQUIRE(world.ask(inc_atom::value, 5) == 5);
  REQUIRE(world.order("alarm", 3'600'000));
  world.cluster.advance_time(1h, false);
  world.cluster.wait_until("it has failed", [] { return seen->alarm_runs > 0; });
  // A request that meets one of the alarm's tries fails with it.
  world.cluster.wait_until("alice answers a read", [&] { return world.read("rings") == 0; });
  CHECK(seen->starts > 1);
  seen->alarm_throws = false;
  world.cluster.advance_time(5min);
  CHECK(world.read("rings") == 1);
}

TEST_CASE("durable: a failure or a refused save changes nothing") {
  paxtor::durable_options type;
  int starts = 0;
  SUBCASE("by default, a failed handler is undone") {
    starts = 3;
  }
  SUBCASE("without an undo, each failure ends the instance") {
    type.transactional = false;
    starts = 6;
  }
  bank_world world{with_banks(type, 1), {.restart_on_failure = true, .max_backoff = 100ms}};
  REQUIRE(world.ask(inc_atom::value, 5) == 5);
  const auto fails_alone = [&](const caf::expected<int>& reply, errc code, const char* text) {
    CHECK(code_in(reply) == code);
    CHECK(mentions(reply, text));
    CHECK(world.read() == 5);
  };
  fails_alone(world.order("throw", 1), errc::none,
              "of type account threw an exception: as ordered");
  fails_alone(world.order("become", 1), errc::outcome_unknown, "must not call `become`");
  fails_alone(world.order("grow", 1 << 20), errc::invalid, "but the limit is 1048576");
  fails_alone(world.order("nest", 100), errc::invalid, "nested deeper than 100");
  world.call<paxtor::cluster_counts>(paxtor::registry::set_quota{{}, 1});
  fails_alone(world.order("grow", 100), errc::full, "nothing has changed");
  CHECK(seen->starts == starts);
  CHECK(world.ask(inc_atom::value, 1) == 6); // It does not grow.
}

TEST_CASE("durable: the refusal of a delegate names it, and does not deny the change before it") {
  bank_world world{with_banks({}, 1)};
  const auto unchanged = world.order("pass on", 0);
  CHECK(code_in(unchanged) == errc::invalid);
  const auto changed = world.order("pass on", 1);
  CHECK(mentions(changed, "nothing has changed in \"bob\""));
  CHECK(code_in(changed) == errc::outcome_unknown);
  CHECK(code_in(world.order("pass on", -1)) == errc::outcome_unknown);
  CHECK(world.read() == 1);
}

TEST_CASE("durable: a message without a handler names the singleton, and the missing key") {
  bank_world world;
  const auto reply = world.ask(hang_atom::value);
  REQUIRE_FALSE(reply);
  CHECK(reply.error() == caf::sec::unexpected_message);
  CHECK(mentions(reply, "alice"));
  CHECK(mentions(reply, "of type account has no handler for ("));
  CHECK(mentions(reply, "needs request_once or a key"));
  CHECK(mentions(world.ask(once{"k"}, 1), "of type account, no handler takes ("));
  CHECK(seen->starts == 1);
}

struct old_wallet {
  int euros = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(old_wallet, euros)

TEST_CASE("durable: schemas") {
  // The next start of n1 runs this release.
  enum class release : std::uint8_t { euros, broken_cents, cents, cents_unaware };
  auto installed = release::euros;
  auto options = with_banks({}, 1);
  options.configure = [&installed](caf::actor_system_config& config, paxtor::node_options& node) {
    if (node.name != "n1")
      return;
    const auto wallet = [](paxtor::durable<old_wallet>* self) -> caf::behavior {
      return {[self](inc_atom, int euros) { return self->edit().euros += euros; }};
    };
    const auto upgrade = [works = installed == release::cents](json& state, std::uint64_t from) {
      if (!works || from != 1)
        throw std::runtime_error{"not yet"};
      state = {{"cents", state.at("euros").get<int>() * 100}};
    };
    const auto as_it_is = [](json&, std::uint64_t) {};
    if (installed == release::euros)
      paxtor::add_durable_type(config, "account", wallet);
    else if (installed == release::cents_unaware)
      paxtor::add_durable_type(config, "account", wallet, {.schema = 2, .upgrade = as_it_is});
    else
      paxtor::add_durable_type(config, "account", bank, {.schema = 2, .upgrade = upgrade});
  };
  bank_world world{options, {.start_on_demand = true}};
  const auto install = [&](release next) {
    installed = next;
    world.cluster.node("n1").restart();
    world.alice = world.cluster.node("n1").cluster().name("alice", "account");
  };
  const auto add = [&](int amount) {
    return world.cluster.node("n1").request<int>(world.alice, inc_atom::value, amount);
  };
  install(release::euros);
  REQUIRE(add(3) == 3);

  install(release::broken_cents);
  const auto refused = add(1);
  CHECK(code_in(refused) == errc::start_failed);
  CHECK(mentions(refused, "(schema 1) cannot be read by this program (schema 2): not yet"));

  install(release::cents);
  CHECK(add(1) == 301);
  install(release::euros);
  CHECK(code_in(add(1)) == errc::no_host);

  install(release::cents_unaware); // It keeps the field that it does not know.
  CHECK(add(1) == 1);
  install(release::cents);
  CHECK(add(1) == 302);
  world.alice = nullptr;
}

TEST_CASE("durable: join refuses options that are out of range") {
  const auto error_for = [](const paxtor::durable_options& type) -> std::string {
    config cfg{false};
    paxtor::add_durable_type(
      cfg, "bell", [](paxtor::durable<>*) { return caf::behavior{}; }, type);
    caf::actor_system sys{cfg};
    paxtor::node_options options;
    options.name = "a";
    options.voters = {"v=127.0.0.1:" + std::to_string(free_ports(1).at(0))};
    options.guardian = false;
    const auto joined = paxtor::join(sys, options);
    return joined ? "" : paxtor::describe(joined.error());
  };
  CHECK(error_for({.schema = 0})
        == "invalid: durable type 'bell': choose a schema from 1 to 1000000");
  CHECK(error_for({.write_schema = 0}).ends_with("from 1 to its schema"));
  CHECK(error_for({.write_schema = 2}).ends_with("from 1 to its schema"));
  CHECK(error_for({.schema = 2, .write_schema = 1}).ends_with("needs a `downgrade` function"));
  CHECK(error_for({.schema = 2})
          .ends_with("'bell': schema 2 needs an `upgrade` function that converts older state. If "
                     "that state is valid as it is, write "
                     "`.upgrade = [](nlohmann::json&, std::uint64_t) {}`"));
  CHECK(error_for({.remember = 0ms}).ends_with("`remember` must be at least 1 ms"));
  CHECK(error_for({.idle = -1ms}).ends_with("to keep its instances running"));
}

} // namespace durable_test
