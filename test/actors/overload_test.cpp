// A singleton's mailbox is bounded, late calls do not run, and replies do not wait for it.

#include <algorithm>
#include <atomic>
#include <future>
#include <mutex>
#include <numeric>
#include <string>
#include <thread>
#include <vector>

#include <caf/io/network/default_multiplexer.hpp>

#include <paxtor/durable.hpp>

#include "net/caf/remoting/modules.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"
#include "test/actors/held_handler.hpp"
#include "test/actors/nodes.hpp"

namespace overload_test {

std::atomic<int> inspections = 0;

struct watched {
  int number = 0;
};

template <class Inspector>
auto inspect(Inspector& inspector, watched& value) {
  ++inspections;
#if CAF_VERSION_MAJOR < 1
  return inspector(value.number);
#else
  return inspector.apply(value.number);
#endif
}

} // namespace overload_test

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(overload_test::watched)
#endif

namespace overload_test {

using namespace test;
using namespace test::held_handler;
using paxtor::errc;

namespace {

constexpr std::size_t mebibyte = 1 << 20;

std::atomic<bool> is_slow = false;
std::atomic<bool> kept_its_message = true;
std::mutex ran_mutex;
std::vector<int> ran_numbers;

std::vector<int> ran() {
  const std::lock_guard guard{ran_mutex};
  return ran_numbers;
}

std::vector<int> first(int count) {
  std::vector<int> numbers(count);
  std::iota(numbers.begin(), numbers.end(), 0);
  return numbers;
}

caf::behavior helper(caf::event_based_actor* self) {
  return {[self](bool holds) {
    if (holds)
      hold();
    self->quit();
    return 0;
  }};
}

void await_helper(caf::event_based_actor* self, bool holds) {
  self->request(self->spawn<caf::detached>(helper), caf::infinite, holds).await([](int) {});
}

caf::behavior handlers(caf::event_based_actor* self, const std::function<void()>& edit) {
  return {
    [self](hang_atom, bool awaits) { awaits ? await_helper(self, true) : hold(); },
    [](caf::get_atom) { return 0; },
    [](const watched&) {},
    [self](caf::tick_atom) {
      hold();
      kept_its_message =
        self->current_mailbox_element()->content().match_elements<caf::tick_atom>();
      return 0;
    },
    [self](stop_atom) {
      self->set_default_handler(caf::skip);
      self->become(caf::keep_behavior, caf::behavior{[self](caf::open_atom) { self->unbecome(); },
                                                     [](caf::get_atom) { return 0; }});
    },
    [self](where_atom) {
      auto promise = self->make_response_promise();
      self->request(self->spawn([] {}), patience, 0)
        .then([](int) {}, [promise](caf::error& why) mutable { promise.deliver(std::move(why)); });
      return caf::delegated<int>{};
    },
    [self, edit](int number, const std::string& text) {
      edit();
      if (is_slow)
        std::this_thread::sleep_for(100ms);
      if (is_slow && text == "await")
        await_helper(self, false);
      const std::lock_guard guard{ran_mutex};
      ran_numbers.push_back(number);
      return number;
    },
  };
}

caf::behavior plain_worker(caf::event_based_actor* self) {
  return handlers(self, [] {});
}

/// Only that one: a singleton may start again on the voter while the nodes leave.
std::atomic<bool> holds_next_start = false;

caf::behavior slow_starter(caf::event_based_actor* self) {
  if (holds_next_start.exchange(false))
    hold();
  return plain_worker(self);
}

caf::behavior durable_worker(paxtor::durable<int>* self) {
  return handlers(self, [self] { ++self->edit(); });
}

const auto added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "busy-plain", plain_worker);
    paxtor::add_actor_type(cfg, "busy-starting", slow_starter);
    paxtor::add_durable_type(cfg, "busy-durable", durable_worker);
  });
  return true;
}();

/// A caller, and a singleton that takes no message until `release`.
struct held_singleton {
  held_singleton(node& from, const std::string& type, bool awaits)
      : api(from.api), self(*from.sys), handle(api.name(type, type)) {
    REQUIRE(read().ok());
    ran_numbers.clear();
    caf::anon_send(handle, hang_atom::value, awaits);
    REQUIRE(eventually([] { return is_held.load(); }));
  }
  ~held_singleton() {
    is_slow = false;
    release();
  }

  outcome<int> read() { return wait<int>(self->request(handle, patience, caf::get_atom_v)); }

  auto request_many(int count, const std::string& text) {
    std::vector<decltype(self->request(handle, patience, 0, text))> requests;
    requests.reserve(count);
    for (int number = 0; number < count; ++number)
      requests.push_back(self->request(handle, patience, number, text));
    return requests;
  }

  /// Returns when the host's node has all that was sent: a link keeps the order.
  void flush_link() {
    REQUIRE(
      wait<int>(self->request(api.name("other", "counter"), patience, inc_atom::value, 0)).ok());
  }

  paxtor::cluster api;
  caf::scoped_actor self;
  caf::actor handle;
};

struct world {
  static node& add_host(nodes& cluster) {
    REQUIRE(added);
    auto options = cluster.client_options("host");
    options.handle_buffer = "1MiB";
    return cluster.add(options);
  }

  void in_each_way(const std::function<void(held_singleton&)>& check) {
    for (const std::string type : {"busy-plain", "busy-durable"})
      for (const bool is_local : {true, false})
        for (const bool awaits : {false, true}) {
          INFO(type, " local ", is_local, " awaits ", awaits);
          held_singleton held{is_local ? host : caller, type, awaits};
          check(held);
        }
  }

  nodes cluster{1};
  node& host = add_host(cluster);
  node& caller = cluster.add("caller", false);
};

} // namespace

TEST_CASE_FIXTURE(world, "a full mailbox refuses requests at once, and runs the others in order") {
  in_each_way([this](held_singleton& held) {
    // The host's own messages count only by their number.
    if (held.self->node() == host.sys->node())
      return;
    // Each is small enough for a batch.
    constexpr int room = 80;
    const std::string text(paxtor::session::buffers_for_requests * mebibyte / room, 'x');
    auto requests = held.request_many(2 * room, text);
    CHECK(held.read().code == errc::overloaded);
    CHECK(wait<int>(held.api.request_once(held.self, held.handle, patience, -2, text)).code
          == errc::overloaded);
    caf::anon_send(held.handle, -1, text);
    release();
    int answered = 0;
    for (auto& request : requests) {
      const auto answer = answer_of<int>(request);
      CHECK((answer.ok() || answer.code == errc::overloaded));
      answered += answer.ok() ? 1 : 0;
    }
    CHECK(answered == room);
    REQUIRE(held.read().ok());
    auto expected = first(answered);
    expected.push_back(-1);
    CHECK(ran() == expected);
  });
}

TEST_CASE_FIXTURE(world, "small requests fill a mailbox by their number") {
  constexpr int room =
    paxtor::session::buffers_for_requests * mebibyte / paxtor::net::waiting_message_bytes;
  held_singleton held{host, "busy-plain", false};
  const caf::scoped_actor other{*host.sys};
  for (int number = 0; number < room; ++number)
    (void)other->request(held.handle, caf::infinite, caf::get_atom_v);
  CHECK(held.read().code == errc::overloaded);
}

TEST_CASE_FIXTURE(world, "one-way messages have their own limit, and each drop is counted") {
  constexpr int room = paxtor::session::buffers_for_one_way;
  constexpr int sent = room + 10;
  for (const auto* type : {"busy-plain", "busy-durable"}) {
    const auto before = host.api.status().dropped_messages;
    held_singleton held{caller, type, false};
    for (int number = 0; number < sent; ++number)
      caf::anon_send(held.handle, number, std::string(mebibyte, 'x'));
    auto last = held.self->request(held.handle, patience, caf::get_atom_v);
    held.flush_link();
    const auto dropped = static_cast<int>(host.api.status().dropped_messages - before);
    CHECK(dropped == sent - room);
    // An order to end is never dropped.
    caf::anon_send(held.handle, caf::exit_msg{{}, caf::exit_reason::user_shutdown});
    held.flush_link();
    CHECK(host.api.status().dropped_messages == before + dropped);
    release();
    REQUIRE(answer_of<int>(last).ok());
    CHECK(ran() == first(sent - dropped));
  }
}

TEST_CASE_FIXTURE(world, "a call whose deadline has passed is not begun") {
  in_each_way([](held_singleton& held) {
    constexpr auto timeout = 20ms;
    const std::string text;
    auto before = held.api.request_retrying(held.self, held.handle, patience, 0, text);
    CHECK_FALSE(
      wait<int>(held.api.request_retrying(held.self, held.handle, timeout, -1, text)).ok());
    CHECK_FALSE(wait<int>(held.api.request_once(held.self, held.handle, timeout, -2, text)).ok());
    auto after = held.api.request_retrying(held.self, held.handle, patience, 1, text);
    // The host counts the time from the arrival.
    held.flush_link();
    std::this_thread::sleep_for(timeout);
    release();
    CHECK(answer_of<int>(before).ok());
    CHECK(answer_of<int>(after).ok());
    CHECK(ran() == first(2));
  });
}

TEST_CASE_FIXTURE(world, "a first call whose deadline passes during the start is not begun") {
  constexpr auto timeout = 1s;
  const std::string text;
  const caf::scoped_actor self{*caller.sys};
  const auto other = caller.api.name("other", "counter");
  // This opens the link, so that the call need not wait for it.
  REQUIRE(wait<int>(caller.api.request_retrying(self, other, patience, inc_atom::value, 0)).ok());
  ran_numbers.clear();
  holds_next_start = true;
  const auto handle = caller.api.name("late", "busy-starting");
  CHECK_FALSE(wait<int>(caller.api.request_retrying(self, handle, timeout, -1, text)).ok());
  auto after = caller.api.request_retrying(self, handle, patience, 0, text);
  CHECK(eventually([] { return is_held.load(); }));
  // The host counts the time from the arrival.
  CHECK(wait<int>(caller.api.request_retrying(self, other, patience, inc_atom::value, 0)).ok());
  std::this_thread::sleep_for(timeout);
  release();
  CHECK(answer_of<int>(after).ok());
  CHECK(ran() == first(1));
}

TEST_CASE_FIXTURE(world, "a full mailbox drops no down message") {
  held_singleton held{caller, "busy-plain", false};
  for (std::size_t i = 0; i <= paxtor::session::buffers_for_one_way; ++i)
    caf::anon_send(held.handle, 0, std::string(mebibyte, 'x'));
  caf::anon_send(held.handle, caf::down_msg{{}, caf::exit_reason::user_shutdown});
  held.flush_link();
  CHECK(host.api.status().dropped_messages == 1);
}

TEST_CASE_FIXTURE(world, "a message to a running singleton of this process is never serialized") {
  held_singleton held{host, "busy-plain", false};
  for (int number = 0; number < 1000; ++number)
    held.self->send(held.handle, watched{number});
  release();
  CHECK(held.read().ok());
  CHECK(inspections == 0);
}

TEST_CASE_FIXTURE(world, "a call that the singleton has skipped keeps its deadline") {
  constexpr auto timeout = 300ms;
  const std::string text;
  held_singleton held{host, "busy-plain", false};
  release();
  caf::anon_send(held.handle, stop_atom::value);
  auto before = held.api.request_retrying(held.self, held.handle, patience, 0, text);
  CHECK_FALSE(wait<int>(held.api.request_retrying(held.self, held.handle, timeout, -1, text)).ok());
  caf::anon_send(held.handle, caf::open_atom_v);
  CHECK(answer_of<int>(before).ok());
  CHECK(held.read().ok());
  CHECK(ran() == first(1));
}

TEST_CASE_FIXTURE(world, "a call whose deadline passes in its handler runs on") {
  held_singleton held{host, "busy-plain", false};
  release();
  REQUIRE(held.read().ok());
  while (!is_held)
    CHECK_FALSE(
      wait<int>(held.api.request_retrying(held.self, held.handle, 200ms, caf::tick_atom_v)).ok());
  release();
  CHECK(held.read().ok());
  CHECK(kept_its_message);
}

TEST_CASE_FIXTURE(world, "messages that wait for a stalled broker count with their size") {
  held_singleton held{caller, "busy-plain", false};
  std::promise<void> go_on;
  paxtor::net::links_module::of(*caller.sys)->loop().post([stalled = go_on.get_future().share()] {
    stalled.wait();
  });
  for (int number = 0; number < 1000; ++number)
    caf::anon_send(held.handle, number, std::string(10'000, 'x'));
  CHECK(paxtor::net::memory_gauge::all_backlogs() > 6 * mebibyte);
  go_on.set_value();
  release();
  CHECK(held.read().ok());
  CHECK(ran() == first(1000));
  CHECK(eventually([] { return paxtor::net::memory_gauge::all_backlogs() == 0; }));
}

TEST_CASE_FIXTURE(world, "not_delivered from a later step reaches the caller as outcome_unknown") {
  for (auto* from : {&host, &caller})
    for (const std::string type : {"busy-plain", "busy-durable"}) {
      const auto code = std::make_shared<std::promise<errc>>();
      auto got = code->get_future();
      from->sys->spawn([code, to = from->api.name(type, type)](caf::event_based_actor* self) {
        self->request(to, patience, where_atom::value)
          .then([](int) {}, [code](caf::error& why) { code->set_value(paxtor::code_of(why)); });
      });
      CHECK(got.get() == errc::outcome_unknown);
    }
  namespace net = paxtor::net;
  const auto refusal = net::corrected_reply(net::instance_is_ending());
  CHECK(paxtor::code_of(refusal) == errc::not_delivered);
  CHECK(paxtor::code_of(net::corrected_reply(refusal)) == errc::outcome_unknown);
}

TEST_CASE_FIXTURE(world, "a reply waits for its save, and not for the requests behind it") {
  for (const std::string text : {"", "await"}) {
    // They take longer than the test's patience, until the first replies have come.
    constexpr int count = 500;
    held_singleton held{caller, "busy-durable", false};
    auto requests = held.request_many(count, text);
    held.flush_link();
    is_slow = true;
    release();
    for (int number = 0; number < count; ++number) {
      REQUIRE(answer_of<int>(requests[number]).ok());
      if (number == 5) {
        CHECK(ran().size() < count);
        is_slow = false;
      }
    }
    CHECK(ran() == first(count));
  }
}

} // namespace overload_test
