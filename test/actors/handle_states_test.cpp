// What the manual promises of a singleton's handle, in each state of the singleton.

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "test/actors/nodes.hpp"

namespace handle_states_test {

using namespace test;

namespace {

using fail_atom = paxtor::detail::atom<"fail">;
using retire_atom = paxtor::detail::atom<"retire">;

/// What the instances of one singleton share with the test.
struct singleton_facts {
  std::atomic<int> constructors = 0;
  std::atomic<int> ends = 0;
  /// Exit messages of the test, which the instance traps.
  std::atomic<int> exits = 0;
  /// Constructors wait while this is set.
  std::atomic<bool> slow_start = false;
  /// Constructors throw while this is set.
  std::atomic<bool> broken = false;
  /// An instance does not end for a hand-over while this is set.
  std::atomic<bool> slow_end = false;
  std::atomic<bool> asked_to_end = false;
};

singleton_facts& facts_of(const std::string& key) {
  static std::mutex mutex;
  static std::map<std::string, singleton_facts> all;
  const std::lock_guard guard{mutex};
  return all[key];
}

using witness_handle = caf::typed_actor<answers<int, inc_atom, int>, answers<void, fail_atom>,
                                        answers<void, retire_atom>, answers<void, stop_atom>>;

/// Appends each increment but 0 to its value as a digit, so that the value shows their order.
class witness : public witness_handle::base {
public:
  explicit witness(caf::actor_config& cfg)
      : witness_handle::base(cfg),
        context_(paxtor::singleton_context::of(this)),
        facts_(facts_of(context_.key())) {
    if (facts_.broken)
      throw std::runtime_error("broken");
    ++facts_.constructors;
    eventually([this] { return !facts_.slow_start; });
  }

  behavior_type make_behavior() override {
    set_exit_handler([this](const caf::exit_msg&) {
      if (context_.reason() == paxtor::stop_reason::none) {
        ++facts_.exits;
        return;
      }
      facts_.asked_to_end = true;
      send(this, stop_atom::value);
    });
    return {
      [this](inc_atom, int digit) { return digit == 0 ? value_ : value_ = value_ * 10 + digit; },
      [this](fail_atom) { quit(caf::make_error(caf::sec::runtime_error)); },
      [this](retire_atom) { context_.retire(); },
      [this](stop_atom) {
        if (facts_.slow_end)
          delayed_send(this, 2ms, stop_atom::value);
        else
          quit();
      },
    };
  }

  void on_exit() override { ++facts_.ends; }

private:
  paxtor::singleton_context context_;
  singleton_facts& facts_;
  int value_ = 0;
};

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type<witness>(cfg, "witness"); });
  return true;
}();

/// One singleton, and the handle under test.
struct scene {
  node& caller;
  node& other;
  std::string key;
  singleton_facts& facts = facts_of(paxtor::key{key}.text());
  caf::actor handle = name<caf::actor>(caller);
  caf::scoped_actor self{*caller.sys};

  template <class Handle>
  Handle name(node& from) const {
    return from.api.name<Handle>(key, "witness", {},
                                 {.labels = {{"role", "host"}},
                                  .restart_on_failure = true,
                                  .min_backoff = 5ms,
                                  .max_backoff = 20ms});
  }

  /// Leaves the value at 0.
  void start_from(node& from) const {
    const caf::scoped_actor starter{*from.sys};
    REQUIRE(wait<int>(starter->request(name<caf::actor>(from), patience, inc_atom::value, 0)).ok());
  }

  std::optional<paxtor::singleton_report> report() {
    return wait<paxtor::lock_report>(caller.api.why(self, key)).value.singleton;
  }

  void hold_in_hand_over(const std::function<void()>& begin) {
    start_from(caller);
    facts.slow_end = true;
    begin();
    REQUIRE(eventually([this] { return facts.asked_to_end.load(); }));
  }

  void set_drained(const std::string& host, bool drained) {
    const paxtor::admin admin{caller.api};
    REQUIRE(wait<paxtor::drain_report>(admin.drain(self, host, {.undo = !drained})).ok());
  }

  /// Lets the singleton leave the state that it is held in.
  void release() { facts.slow_start = facts.broken = facts.slow_end = false; }
};

struct state {
  const char* name;
  /// An instance runs, or one will without another message.
  bool exists;
  void (*enter)(scene&);
};

const std::vector<state> states{
  {"not yet used, absent", false, [](scene&) {}},
  {"not yet used, running", true, [](scene& s) { s.start_from(s.other); }},
  {"running", true, [](scene& s) { s.start_from(s.caller); }},
  {"starting", true,
   [](scene& s) {
     s.facts.slow_start = true;
     caf::anon_send(s.name<caf::actor>(s.other), inc_atom::value, 0);
     REQUIRE(eventually([&s] { return s.facts.constructors == 1; }));
   }},
  {"moving", true,
   [](scene& s) {
     s.hold_in_hand_over([&s] {
       const auto host = s.report().value().node;
       s.set_drained(host, true);
       REQUIRE(eventually([&s] { return s.facts.asked_to_end.load(); }));
       s.set_drained(host, false);
     });
   }},
  {"backing off", true,
   [](scene& s) {
     s.start_from(s.caller);
     s.facts.broken = true;
     caf::anon_send(s.handle, fail_atom::value);
     // The host's answer to `why` comes over the link behind the news of the instance's end.
     REQUIRE(eventually([&s] {
       const auto failures = s.report().value().failures;
       return failures && failures->in_a_row >= 2;
     }));
   }},
  {"passivating", false,
   [](scene& s) { s.hold_in_hand_over([&s] { caf::anon_send(s.handle, retire_atom::value); }); }},
  {"passivated", false,
   [](scene& s) {
     s.start_from(s.caller);
     caf::anon_send(s.handle, retire_atom::value);
     REQUIRE(eventually([&s] { return !s.report(); }));
   }},
};

/// Sends a request in the state, and waits for its answer after it.
template <class Handle>
outcome<int> increment(scene& s, const Handle& handle, int digit) {
  auto open = s.self->request(handle, patience, inc_atom::value, digit);
  s.release();
  return answer_of<int>(open);
}

struct promise {
  const char* text;
  void (*check)(scene&, const state&);
};

const std::vector<promise> promises{
  {"messages and requests arrive once, in order",
   [](scene& s, const state&) {
     s.self->send(s.handle, inc_atom::value, 1);
     caf::anon_send(s.handle, inc_atom::value, 2);
     CHECK(increment(s, s.handle, 3).value == 123);
   }},
  {"a typed handle works, also after a cast",
   [](scene& s, const state&) {
     const auto typed = s.name<typed_counter>(s.caller);
     CHECK(increment(s, typed, 1).value == 1);
     CHECK(increment(s, caf::actor_cast<caf::actor>(typed), 2).value == 12);
     CHECK(increment(s, caf::actor_cast<typed_counter>(s.handle), 3).value == 123);
   }},
  {"a handle of another interface is refused",
   [](scene& s, const state&) {
     auto open = s.self->request(s.name<typed_other>(s.caller), patience, where_atom::value);
     s.release();
     CHECK(answer_of<std::string>(open).code == paxtor::errc::type_mismatch);
   }},
  {"equal calls of name give equal handles",
   [](scene& s, const state&) {
     CHECK((s.name<caf::actor>(s.caller) == s.handle));
     CHECK((s.handle->node() == s.caller.sys->node()));
     CHECK(increment(s, s.handle, 1).ok());
     CHECK((s.name<caf::actor>(s.caller) == s.handle));
   }},
  {"it works on another node",
   [](scene& s, const state&) {
     const auto far = s.caller.api.name("courier", "courier", {}, {.labels = {{"role", "other"}}});
     auto open = s.self->request(far, patience, s.handle, 4);
     s.release();
     CHECK(answer_of<int>(open).value == 4);
   }},
  {"an exit message reaches an instance, and starts none",
   [](scene& s, const state& from) {
     s.self->send_exit(s.handle, caf::exit_reason::user_shutdown);
     s.release();
     if (from.exists) {
       CHECK(eventually([&s] { return s.facts.exits == 1; }));
       return;
     }
     REQUIRE(eventually([&s] { return !s.report(); }));
     const int before = s.facts.constructors;
     CHECK(increment(s, s.handle, 1).value == 1);
     CHECK(s.facts.constructors == before + 1);
     CHECK(s.facts.exits == 0);
   }},
};

struct fixture {
  nodes cluster{1};

  node& add(const std::string& name, const std::string& role) {
    auto options = cluster.client_options(name);
    options.labels = {"role=" + role};
    return cluster.add(options);
  }
};

} // namespace

TEST_CASE("a handle keeps its promises in every state of its singleton") {
  fixture f;
  f.add("host1", "host");
  f.add("host2", "host");
  auto& other = f.add("other", "other");
  auto& caller = f.add("caller", "caller");
  for (const auto& from : states)
    for (const auto& promised : promises) {
      const auto key = std::string{from.name} + ": " + promised.text;
      CAPTURE(key);
      scene s{caller, other, key};
      from.enter(s);
      promised.check(s, from);
    }
  CHECK(caller.api.status().dropped_messages == 0);
}

TEST_CASE("monitors and links of a handle see its node leave, and no instance end") {
  fixture f;
  f.add("host1", "host");
  f.add("host2", "host");
  auto& other = f.add("other", "other");
  auto& caller = f.add("caller", "caller");
  std::atomic<std::size_t> downs = 0;
  std::atomic<std::size_t> exits = 0;
  std::vector<caf::actor> handles;
  std::vector<caf::actor> watchers;
  for (const auto& from : states) {
    scene s{caller, other, std::string{from.name} + ": watched"};
    CAPTURE(s.key);
    from.enter(s);
    handles.push_back(s.handle);
    watchers.push_back(
      caller.sys->spawn([&, handle = s.handle](caf::event_based_actor* self) -> caf::behavior {
        self->set_down_handler([&downs](const caf::down_msg&) { ++downs; });
        self->set_exit_handler([&exits](const caf::exit_msg&) { ++exits; });
        self->monitor(handle);
        self->link_to(handle);
        return {[](caf::get_atom) { return 0; }};
      }));
    REQUIRE(wait<int>(s.self->request(watchers.back(), patience, caf::get_atom_v)).ok());
    REQUIRE(increment(s, s.handle, 1).ok());
    s.start_from(other); // No message waits there that would start the next instance.
    const int ends = s.facts.ends;
    caf::anon_send(s.handle, stop_atom::value);
    REQUIRE(eventually([&] { return s.facts.ends > ends && !s.report(); }));
    REQUIRE(wait<int>(s.self->request(watchers.back(), patience, caf::get_atom_v)).ok());
    CHECK(downs + exits == 0);
  }
  caller.api.leave();
  CHECK(eventually([&] { return downs == states.size() && exits == states.size(); }));
  for (const auto& watcher : watchers)
    caf::anon_send_exit(watcher, caf::exit_reason::kill);
}

} // namespace handle_states_test
