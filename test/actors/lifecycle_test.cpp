// How an instance ends in good order, and what it knows about itself: moves with open requests,
// idle timeouts, retiring, and singleton_context.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <numeric>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libpaxtor/base/codec.hpp"
#include "net/caf/bytes/arguments.hpp"
#include "test/actors/nodes.hpp"

namespace lifecycle_test {

using namespace test;
using paxtor::singleton_context;
using paxtor::stop_reason;

namespace {

using note_atom = paxtor::detail::atom<"note">;
using slow_atom = paxtor::detail::atom<"slow">;
using keep_atom = paxtor::detail::atom<"keep">;
using retire_atom = paxtor::detail::atom<"retire">;

/// What all instances of this process have seen.
struct records {
  std::mutex mutex;
  std::vector<singleton_context> started;
  std::vector<stop_reason> ended;
  /// By sender.
  std::vector<std::vector<int>> notes{2};
  std::atomic<int> blocked = 0;
  std::atomic<bool> gate_open = false;

  void clear() {
    const std::lock_guard guard{mutex};
    started.clear();
    ended.clear();
    notes.assign(2, {});
    blocked = 0;
    gate_open = false;
  }

  template <class T>
  void add(std::vector<T>& list, const T& item) {
    const std::lock_guard guard{mutex};
    list.push_back(item);
  }

  template <class T>
  std::vector<T> copy(const std::vector<T>& list) {
    const std::lock_guard guard{mutex};
    return list;
  }

  bool wait_for_ends(std::size_t count) {
    return eventually([&] { return copy(ended).size() >= count; });
  }
};

records seen;

/// Answers when the gate is open, and holds no thread meanwhile.
caf::behavior gatekeeper(caf::event_based_actor* self) {
  return {[self](slow_atom) {
    auto promise = self->make_response_promise<int>();
    self->send(self, note_atom::value);
    self->become([self, promise](note_atom) mutable {
      if (!seen.gate_open) {
        self->delayed_send(self, 1ms, note_atom::value);
        return;
      }
      promise.deliver(7);
      self->quit();
    });
    ++seen.blocked;
    return promise;
  }};
}

/// `retire_after`: so many notes; 0: in its constructor; negative: only when it is told to.
class subject : public caf::event_based_actor {
public:
  subject(caf::actor_config& cfg, int retire_after)
      : caf::event_based_actor(cfg), context_(singleton_context::of(this)), left_(retire_after) {
    seen.add(seen.started, context_);
    if (retire_after == 0)
      context_.retire();
  }

  caf::behavior make_behavior() override {
    return {
      [this](caf::get_atom) { return context_.token(); },
      [this](note_atom, int sender, int number) {
        seen.add(seen.notes.at(static_cast<std::size_t>(sender)), number);
        if (--left_ == 0)
          context_.retire();
      },
      [this](slow_atom) {
        auto promise = make_response_promise<int>();
        request(spawn(gatekeeper), caf::infinite, slow_atom::value)
          .then([promise](int answer) mutable { promise.deliver(answer); });
        return promise;
      },
      [this](keep_atom) {
        kept_ = make_response_promise();
        ++seen.blocked;
        return caf::delegated<int>{};
      },
      [](hang_atom) {
        ++seen.blocked;
        eventually([] { return seen.gate_open.load(); });
      },
      [this](retire_atom) { context_.retire(); },
      [this](stop_atom) { set_exit_handler([](const caf::exit_msg&) {}); },
    };
  }

  void on_exit() override {
    kept_ = {};
    seen.add(seen.ended, singleton_context::of(this).reason());
  }

private:
  singleton_context context_;
  int left_;
  caf::response_promise kept_;
};

using keyed = caf::typed_actor<answers<std::string, caf::get_atom>>;

caf::behavior dynamic_function(caf::event_based_actor* self) {
  // Neither is a singleton, though an instance makes them.
  const caf::scoped_actor helper{self->system()};
  const bool others_are = bool{singleton_context::of(helper)};
  const auto context = singleton_context::of(self);
  return {[=](caf::get_atom) { return others_are ? "" : context.key(); }};
}

keyed::behavior_type typed_function(keyed::pointer self) {
  return {[key = singleton_context::of(self).key()](caf::get_atom) { return key; }};
}

class typed_class : public keyed::base {
public:
  explicit typed_class(caf::actor_config& cfg)
      : keyed::base(cfg), key_(singleton_context::of(this).key()) {}

  behavior_type make_behavior() override {
    return {[this](caf::get_atom) { return key_; }};
  }

private:
  std::string key_;
};

void blocking_function(caf::blocking_actor* self) {
  const auto context = singleton_context::of(self);
  auto running = true;
  self->receive_while(running)([&context](caf::get_atom) { return context.key(); },
                               [&running](const caf::exit_msg&) { running = false; });
}

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type<subject, int>(cfg, "subject");
    paxtor::add_actor_type(cfg, "dynamic-function", dynamic_function);
    paxtor::add_actor_type(cfg, "typed-function", typed_function);
    paxtor::add_actor_type<typed_class>(cfg, "typed-class");
    paxtor::add_actor_type(cfg, "blocking-function", blocking_function);
  });
  return true;
}();

caf::actor subject_of(node& caller, const paxtor::name_options& options = {},
                      int retire_after = -1) {
  return caller.api.name("subject", "subject", caf::make_message(retire_after), options);
}

template <class Answer = std::uint64_t>
outcome<Answer> get(node& caller, const caf::actor& handle) {
  const caf::scoped_actor self{*caller.sys};
  return wait<Answer>(self->request(handle, patience, caf::get_atom_v));
}

std::optional<paxtor::singleton_report> report(node& caller) {
  caf::scoped_actor self{*caller.sys};
  return wait<paxtor::lock_report>(caller.api.why(self, "subject")).value.singleton;
}

void drain(node& caller, const std::string& host) {
  caf::scoped_actor self{*caller.sys};
  REQUIRE(wait<paxtor::drain_report>(paxtor::admin{caller.api}.drain(self, host)).ok());
}

std::vector<int> numbers_below(int count) {
  std::vector<int> result(static_cast<std::size_t>(count));
  std::iota(result.begin(), result.end(), 0);
  return result;
}

/// A voter "a", and a node "host", which gets all singletons until it is drained.
struct fixture {
  nodes cluster{1};
  node& voter = cluster[0];
  node& host;

  explicit fixture(std::chrono::milliseconds move_timeout = 2min) : host(add_host(move_timeout)) {
    seen.clear();
  }

  node& add_host(std::chrono::milliseconds move_timeout) {
    auto options = cluster.client_options("host");
    options.move_timeout = move_timeout;
    return cluster.add(options);
  }
};

struct times_of_release {
  std::uint64_t min_ms = 0;
  std::uint64_t max_ms = 0;
  void fields(auto& archive) { archive(min_ms, max_ms); }
};

} // namespace

TEST_CASE("lifecycle: a move waits for a request that is answered from .then") {
  for (const bool is_local : {true, false}) {
    CAPTURE(is_local);
    fixture f;
    auto& caller = is_local ? f.host : f.voter;
    const auto handle = subject_of(caller);
    const caf::scoped_actor self{*caller.sys};
    auto open = self->request(handle, patience, slow_atom::value);
    REQUIRE(eventually([] { return seen.blocked == 1; }));
    drain(f.voter, "host");
    const auto first = seen.copy(seen.started).at(0);
    REQUIRE(eventually([&] { return first.reason() == stop_reason::drain; }));
    // Time for the mistake: without the wait, the instance ends within a round trip.
    std::this_thread::sleep_for(100ms);
    CHECK(first.valid());
    seen.gate_open = true;
    CHECK(answer_of<int>(open).value == 7);
    CHECK(get(caller, handle).value > first.token());
    CHECK(seen.copy(seen.ended) == std::vector{stop_reason::drain});
    CHECK_FALSE(first.valid());
  }
}

TEST_CASE("lifecycle: move_timeout ends an instance that keeps a request and traps the exit") {
  fixture f{400ms};
  const auto handle = subject_of(f.voter);
  const caf::scoped_actor self{*f.voter.sys};
  self->send(handle, stop_atom::value);
  auto open = self->request(handle, patience, keep_atom::value);
  REQUIRE(eventually([] { return seen.blocked == 1; }));
  const auto before = std::chrono::steady_clock::now();
  drain(f.voter, "host");
  CHECK(answer_of<int>(open).code == paxtor::errc::outcome_unknown);
  CHECK(std::chrono::steady_clock::now() - before >= 390ms);
  CHECK(get(f.voter, handle).ok());
}

TEST_CASE("lifecycle: thousands of messages outlast a slow move, in order") {
  fixture f;
  const auto handle = subject_of(f.voter);
  caf::anon_send(handle, hang_atom::value);
  REQUIRE(eventually([] { return seen.blocked == 1; }));
  drain(f.voter, "host");
  const auto first = seen.copy(seen.started).at(0);
  REQUIRE(eventually([&] { return first.reason() == stop_reason::drain; }));
  constexpr int count = 6000;
  for (int number = 0; number < count; ++number)
    caf::anon_send(handle, note_atom::value, 0, number);
  seen.gate_open = true;
  REQUIRE(get(f.voter, handle).ok());
  REQUIRE(eventually([] { return seen.copy(seen.notes[0]).size() == count; }));
  CHECK(seen.copy(seen.notes[0]) == numbers_below(count));
  CHECK(f.voter.api.status().dropped_messages == 0);
}

TEST_CASE("lifecycle: passivations lose no one-way message of any node") {
  fixture f;
  paxtor::name_options options;
  auto retire_after = -1;
  auto expected = stop_reason::retire;
  SUBCASE("when it is idle") {
    options.idle_timeout = 2ms;
    expected = stop_reason::idle;
  }
  SUBCASE("when it retires after each message") {
    retire_after = 1;
  }
  SUBCASE("when it retires in its constructor") {
    retire_after = 0;
  }
  const std::vector handles{subject_of(f.host, options, retire_after),
                            subject_of(f.voter, options, retire_after)};
  // The pauses sweep over the time that a passivation takes, so messages meet each of its steps.
  int sent = 0;
  REQUIRE(eventually([&] {
    for (std::size_t sender = 0; sender < handles.size(); ++sender) {
      caf::anon_send(handles[sender], note_atom::value, static_cast<int>(sender), sent);
      std::this_thread::sleep_for(sent % 20 * 500us);
    }
    return ++sent >= 40 && seen.copy(seen.ended).size() >= 10;
  }));
  for (const auto& notes : seen.notes) {
    CHECK(eventually([&] { return std::ssize(seen.copy(notes)) == sent; }));
    CHECK(seen.copy(notes) == numbers_below(sent));
  }
  REQUIRE(eventually([&] { return !report(f.voter); }));
  for (const auto reason : seen.copy(seen.ended))
    CHECK(reason == expected);
  CHECK(f.host.api.counters()["host"]["singletons"] == 0);
}

TEST_CASE("lifecycle: an instance that is in use is not idle") {
  fixture f;
  constexpr auto idle_timeout = 400ms;
  const paxtor::name_options options{.idle_timeout = idle_timeout};
  const auto remote = subject_of(f.voter, options);
  const caf::scoped_actor self{*f.voter.sys};
  using clock = std::chrono::steady_clock;
  auto last_use = clock::now();
  const auto send_for_a_while = [&](const caf::actor& handle) {
    for (const auto end = clock::now() + 2 * idle_timeout; clock::now() < end;) {
      // If this thread was held up that long, the instance was idle after all.
      if (clock::now() - std::exchange(last_use, clock::now()) > idle_timeout / 2)
        return false;
      caf::anon_send(handle, note_atom::value, 0, 0);
      std::this_thread::sleep_for(10ms);
    }
    return true;
  };
  const auto block_for_a_while = [&] {
    REQUIRE(eventually([] { return seen.blocked == 1; }));
    std::this_thread::sleep_for(2 * idle_timeout);
  };
  auto in_use = true;
  SUBCASE("by this node") {
    in_use = send_for_a_while(subject_of(f.host, options));
  }
  SUBCASE("by another node") {
    in_use = send_for_a_while(remote);
  }
  SUBCASE("by a handler that runs") {
    self->send(remote, hang_atom::value);
    block_for_a_while();
  }
#if CAF_VERSION_MAJOR < 1
  SUBCASE("by an open request") {
    (void)self->request(remote, patience, slow_atom::value);
    block_for_a_while();
  }
#endif
  REQUIRE(eventually([] { return !seen.copy(seen.started).empty(); }));
  CHECK((!in_use || seen.copy(seen.started).at(0).reason() == stop_reason::none));
  seen.gate_open = true;
  REQUIRE(seen.wait_for_ends(1));
  CHECK(seen.copy(seen.ended).at(0) == stop_reason::idle);
}

TEST_CASE("lifecycle: an idle timeout below 1 ms, or with always_on, is refused") {
  fixture f;
  CHECK(get(f.voter, subject_of(f.voter, {.idle_timeout = 0ms})).code == paxtor::errc::invalid);
  CHECK(get(f.voter, subject_of(f.voter, {.always_on = true, .idle_timeout = 1s})).code
        == paxtor::errc::invalid);
}

TEST_CASE("lifecycle: a host of release a24e44a reads the times, and skips the idle timeout") {
  times_of_release old;
  REQUIRE(paxtor::decode(paxtor::encode(paxtor::net::packed_times{5, 6, 7}), old));
  CHECK((old.min_ms == 5 && old.max_ms == 6));
  CHECK(paxtor::encode(paxtor::net::packed_times{5, 6}) == paxtor::encode(old));
}

TEST_CASE("lifecycle: every kind of actor knows its key from its start") {
  fixture f;
  for (const std::string type :
       {"dynamic-function", "typed-function", "typed-class", "blocking-function"})
    CHECK(get<std::string>(f.voter, f.voter.api.name(type, type)).value == '"' + type + '"');
  const caf::scoped_actor self{*f.host.sys};
  const auto none = singleton_context::of(self);
  none.retire();
  CHECK((!none && none.key().empty() && none.token() == 0 && !none.valid()));
}

TEST_CASE("lifecycle: an instance knows its token, its lease, and why it ends") {
  fixture f;
  const auto handle = subject_of(f.voter);
  const auto token = get(f.voter, handle).value;
  const auto context = seen.copy(seen.started).at(0);
  CHECK(context.key() == "\"subject\"");
  CHECK(token == report(f.voter).value().token);
  CHECK(context.valid());
  CHECK(context.time_left() <= f.cluster.options(0).ttl);
  auto expected = stop_reason::none;
  SUBCASE("an exit message of the user") {
    caf::anon_send_exit(handle, caf::exit_reason::user_shutdown);
  }
  SUBCASE("it retires") {
    caf::anon_send(handle, retire_atom::value);
    expected = stop_reason::retire;
  }
  SUBCASE("its host leaves") {
    f.host.api.leave();
    expected = stop_reason::drain;
  }
  SUBCASE("its host has no time left") {
    leave_abruptly(f.host.api);
    expected = stop_reason::leave;
  }
  REQUIRE(seen.wait_for_ends(1));
  CHECK(to_string(seen.copy(seen.ended).at(0)) == to_string(expected));
  CHECK(eventually([&] { return !context.valid(); }));
}

TEST_CASE("lifecycle: an instance knows that its host has lost the lease") {
  seen.clear();
  nodes cluster{1, 2000ms};
  auto& host = cluster.add("host");
  REQUIRE(get(host, subject_of(host)).ok());
  cluster[0].api.leave();
  cluster[0].stop();
  REQUIRE(seen.wait_for_ends(1));
  CHECK(seen.copy(seen.ended).at(0) == stop_reason::lease_lost);
  CHECK_FALSE(seen.copy(seen.started).at(0).valid());
}

} // namespace lifecycle_test
