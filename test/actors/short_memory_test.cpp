// R21: each kind of queue refuses when memory is short, says so, and recovers.

#include <atomic>
#include <cstddef>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <caf/io/network/default_multiplexer.hpp>

#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/full_link.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/runtime/instance_traffic.hpp"
#include "test/actors/held_handler.hpp"
#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/scarce_memory.hpp"

namespace short_memory_test {

using namespace test;
using namespace test::held_handler;
using paxtor::errc;
namespace gauge = paxtor::net::memory_gauge;

namespace {

constexpr int mib = 1 << 20;
/// Of a typical message. Ten fill a queue of 1 MiB.
constexpr int size = mib / 10;

std::atomic<int> jobs_passed_on = 0;
std::atomic<int> texts_made = 0;
std::atomic<int> texts_taken = 0;
/// Only that one: a singleton may start again on the voter while the nodes leave.
std::atomic<bool> holds_next_start = false;

caf::behavior worker(caf::event_based_actor* self) {
  return {
    [self](hang_atom, bool awaits) {
      if (!awaits)
        return hold();
      const auto slow = self->spawn<caf::detached>([](caf::event_based_actor* helper) {
        return caf::behavior{[helper](int) { return hold(), helper->quit(), 0; }};
      });
      self->request(slow, caf::infinite, 0).await([](int) {});
    },
    [](const std::string&) { return std::string{}; },
    [](caf::put_atom, const std::string&) { ++texts_taken; },
    [](caf::get_atom, int bytes) { return ++texts_made, std::string(bytes, 'x'); },
    [self](const caf::actor& reader, int events, int bytes) {
      for (int number = 0; number < events; ++number, ++texts_made)
        self->send(reader, number, std::string(bytes, 'x'));
    },
  };
}

caf::behavior slow_starter(caf::event_based_actor* self) {
  if (holds_next_start.exchange(false))
    hold();
  return worker(self);
}

/// The worker is so many generations below it.
caf::behavior boss(caf::event_based_actor* self, int depth) {
  const auto child = depth == 1 ? self->spawn<caf::detached>(worker) : self->spawn(boss, depth - 1);
  paxtor::adopt(self, child);
  return {[self, child](hang_atom, bool awaits) { self->send(child, hang_atom::value, awaits); },
          [self, child, depth](const std::string& job) {
            self->delegate(child, job);
            jobs_passed_on += depth == 1 ? 1 : 0;
            return caf::delegated<std::string>{};
          },
          [](caf::get_atom, int) { return std::string{}; }};
}

/// Answers with the handle that it has got before.
caf::behavior desk(caf::event_based_actor* /*self*/) {
  return {
    [kept = caf::actor{}](const caf::actor& next) mutable { return std::exchange(kept, next); }};
}

const auto added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "memory-worker", worker);
    paxtor::add_actor_type(cfg, "memory-desk", desk);
    paxtor::add_actor_type(cfg, "memory-boss", boss);
    paxtor::add_actor_type(cfg, "memory-starting", slow_starter);
  });
  return true;
}();

/// The node neither reads nor writes users' messages while this lives.
struct stalled_broker {
  explicit stalled_broker(node& of) {
    paxtor::net::links_module::of(*of.sys)->loop().post(
      [ended = go_on.get_future().share()] { ended.wait(); });
  }

  std::promise<void> go_on;
};

auto repeat(int count, const auto& request) {
  std::vector<decltype(request())> requests;
  requests.reserve(count);
  for (int made = 0; made < count; ++made)
    requests.push_back(request());
  return requests;
}

std::map<errc, int> outcomes_of(auto& requests) {
  std::map<errc, int> outcomes;
  for (auto& request : requests)
    ++outcomes[answer_of<std::string>(request).code];
  return outcomes;
}

outcome<std::string> ask(const caf::actor& whom) {
  const caf::scoped_actor self{whom.home_system()};
  return wait<std::string>(self->request(whom, patience, caf::get_atom_v, 0));
}

struct world {
  explicit world(const char* handle_buffer = "16MiB")
      : host([&]() -> node& {
          REQUIRE(added);
          auto options = cluster.client_options("host");
          options.handle_buffer = handle_buffer;
          return cluster.add(options);
        }()) {}
  ~world() { release(); }

  static caf::actor started(caf::actor handle) {
    REQUIRE(ask(handle).ok());
    return handle;
  }

  static void hang(const caf::actor& whom, bool awaits = false) {
    caf::anon_send(whom, hang_atom::value, awaits);
    REQUIRE(eventually([] { return is_held.load(); }));
  }

  /// How many of 100 large requests a busy singleton takes from its own process.
  int local_requests_taken() {
    const caf::scoped_actor self{*host.sys};
    const auto busy = started(host.api.name("busy", "memory-worker"));
    hang(busy);
    auto requests = repeat(100, [&] { return self->request(busy, patience, text); });
    CHECK(ask(host.api.name("quiet", "memory-worker")).ok());
    release();
    auto outcomes = outcomes_of(requests);
    CHECK(outcomes[errc::none] + outcomes[errc::overloaded] == 100);
    return outcomes[errc::none];
  }

  nodes cluster{1, 30s};
  node& host;
  node& caller = cluster.add("caller", false);
  const std::string text = std::string(size, 'x');
};

} // namespace

TEST_CASE_FIXTURE(world, "R21: large local messages count once memory is short") {
  CHECK(local_requests_taken() == 100);
  const auto log = logged_by([this] {
    const scarce_memory memory{mib};
    // The first 16 are not measured.
    CHECK(local_requests_taken() == doctest::Approx(26).epsilon(0.1));
  });
  CHECK(log.find("memory is short") != std::string::npos);
  CHECK(local_requests_taken() == 100);
}

TEST_CASE_FIXTURE(world, "R21: a host with a nearly full cache takes a small backlog") {
  gauge::read_from([] { return paxtor::session::memory_reading{490 * mib, 20 * mib}; });
  // A quarter of the room, and at most 16 that are not measured.
  const auto taken = local_requests_taken();
  CHECK(taken >= 49);
  CHECK(taken <= 70);
  gauge::read_from(nullptr);
}

TEST_CASE_FIXTURE(world, "R21: a mailbox drops nothing after the program's own data has grown") {
  const auto busy = started(caller.api.name("busy", "memory-worker"));
  const auto quiet = started(caller.api.name("quiet", "memory-worker"));
  const auto send_10_mib = [&] {
    for (int sent = 0; sent < 100; ++sent)
      caf::anon_send(busy, caf::put_atom_v, text);
    REQUIRE(ask(quiet).ok());
  };
  hang(busy);
  texts_taken = 0;
  send_10_mib();
  gauge::read_from([] { return paxtor::session::memory_reading{4096ULL * mib, 400 * mib}; });
  CHECK(gauge::allowance().is_short());
  for (int round = 0; round < 4; ++round)
    send_10_mib();
  release();
  CHECK(ask(busy).ok());
  CHECK(texts_taken == 500);
  gauge::read_from(nullptr);
}

TEST_CASE_FIXTURE(world, "R21: a burst to a starting singleton arrives whole, over a slow link") {
#ifdef __SANITIZE_THREAD__
  // More would occupy the I/O thread for so long that it counts as blocked.
  static constexpr int burst = 24;
#else
  static constexpr int burst = 300;
#endif
  gauge::read_from([] { return paxtor::session::memory_reading{0, 4096ULL * mib}; });
  holds_next_start = true;
  texts_taken = 0;
  const auto starting = caller.api.name("starting", "memory-starting");
  const auto large = caf::make_message(caf::put_atom_v, std::string(mib, 'x'));
  const auto send = [&](int count) {
    for (int sent = 0; sent < count; ++sent)
      caf::anon_send(starting, large);
  };
  send(burst);
  REQUIRE(eventually([] { return is_held.load(); }));
  release();
  REQUIRE(ask(starting).ok());
  CHECK(texts_taken == burst);
  {
    const stalled_broker stall{host};
    send(burst);
    CHECK(eventually([&] {
      return paxtor::net::waits_for_message(
        caf::actor_cast<caf::strong_actor_ptr>(paxtor::net::broker_of(*caller.sys)));
    }));
  }
  CHECK(ask(starting).ok());
  CHECK(texts_taken == 2 * burst);
  gauge::read_from(nullptr);
}

TEST_CASE("R21: handle_buffer does not limit large local messages") {
  CHECK(world{"1MiB"}.local_requests_taken() == 100);
}

TEST_CASE_FIXTURE(world, "R21: the backlog of a grandchild counts for its key, until it is done") {
  const caf::scoped_actor self{*caller.sys};
  const auto key = started(caller.api.name("boss", "memory-boss", caf::make_message(2)));
  for (const bool awaits : {true, false}) {
    INFO("awaits ", awaits);
    hang(key, awaits);
    jobs_passed_on = 0;
    // One that awaits counts what it has. One that cannot answer is charged with what comes later.
    std::optional<scarce_memory> memory;
    if (!awaits)
      memory.emplace(mib);
    auto jobs = repeat(10, [&] {
      const int before = jobs_passed_on;
      auto request = self->request(key, patience, text);
      REQUIRE(eventually([&] { return jobs_passed_on > before; }));
      return request;
    });
    if (awaits) {
      CHECK(ask(key).ok());
      memory.emplace(mib / 2);
      REQUIRE(eventually([&] { return memory->waiting() > mib / 2; }));
    }
    CHECK(ask(key).code == errc::overloaded);
    CHECK(ask(caller.api.name("quiet", "memory-boss", caf::make_message(1))).ok());
    release();
    CHECK(outcomes_of(jobs)[errc::none] == 10);
    CHECK(eventually([&] { return memory->waiting() == 0; }));
    CHECK(ask(key).ok());
  }
}

TEST_CASE_FIXTURE(world, "R21: the backlog of a child ends with its instance") {
  const auto key = started(host.api.name("boss", "memory-boss", caf::make_message(1)));
  hang(key, true);
  for (int sent = 0; sent < 100; ++sent)
    caf::anon_send(key, text);
  REQUIRE(ask(key).ok());
  REQUIRE(eventually([] { return gauge::all_backlogs() == 0; }));
  const scarce_memory memory{mib};
  REQUIRE(eventually([&] { return memory.waiting() > 0; }));
  caf::anon_send_exit(key, caf::exit_reason::kill);
  CHECK(eventually([&] { return memory.waiting() == 0; }));
}

TEST_CASE_FIXTURE(world, "R21: messages that wait in a handle need memory too") {
  for (auto* from : {&host, &caller}) {
    const caf::scoped_actor self{*from->sys};
    const std::string key = from == &host ? "local" : "remote";
    holds_next_start = true;
    const auto starting = from->api.name(key, "memory-starting");
    std::optional<scarce_memory> memory{std::in_place, mib};
    auto requests = repeat(30, [&] { return self->request(starting, patience, text); });
    self->send(starting, caf::put_atom_v, text);
    CHECK(from->api.status().dropped_messages == 1);
    CHECK(memory->waiting() >= mib);
    CHECK(ask(from->api.name("quiet", "memory-worker")).ok());
    memory.emplace(0);
    const auto refusal = ask(from->api.name("new", "memory-worker"));
    CHECK(paxtor::describe(refusal.error).ends_with("give this process more memory"));
    // The same process does not judge them again. Another host does.
    memory.emplace(from == &host ? 1 : 2 * mib);
    REQUIRE(eventually([] { return is_held.load(); }));
    release();
    CHECK(outcomes_of(requests) == std::map<errc, int>{{errc::none, 10}, {errc::overloaded, 20}});
    CHECK(eventually([&] { return memory->waiting() == 0; }));
  }
}

TEST_CASE_FIXTURE(world, "R21: expired calls leave a handle, and others stay") {
  const caf::scoped_actor self{*host.sys};
  holds_next_start = true;
  const auto starting = host.api.name("starting", "memory-starting");
  auto patient = host.api.request_retrying(self, starting, patience, text);
  auto plain = self->request(starting, patience, text);
  for (const auto timeout : {20ms, 600ms})
    (void)host.api.request_retrying(self, starting, timeout, std::string(7 * mib, 'x'));
  CHECK(eventually([&] {
    self->send(starting, caf::put_atom_v, std::string{});
    return gauge::all_backlogs() < 7 * mib;
  }));
  REQUIRE(eventually([] { return is_held.load(); }));
  release();
  CHECK(answer_of<std::string>(patient).ok());
  CHECK(answer_of<std::string>(plain).ok());
}

TEST_CASE_FIXTURE(world, "R21: a full link turns long replies into errors, and stays up") {
  static constexpr int count = 300;
  const caf::scoped_actor self{*caller.sys};
  const auto busy = started(caller.api.name("busy", "memory-worker"));
  const auto quiet = started(caller.api.name("quiet", "memory-worker"));
  const scarce_memory memory{mib};
  // The replies wait for the host's broker, or else for the socket.
  const auto check = [&](node& stalling, const auto& request) {
    hang(busy);
    auto long_ones = repeat(count, [&] { return request(size); });
    auto short_one = request(900);
    REQUIRE(ask(quiet).ok());
    texts_made = 0;
    {
      const stalled_broker stall{stalling};
      release();
      REQUIRE(eventually([] { return texts_made > count; }));
      CHECK(memory.waiting() < 3 * mib);
    }
    auto outcomes = outcomes_of(long_ones);
    CHECK(outcomes[errc::none] >= 10);
    CHECK(outcomes[errc::outcome_unknown] > 0);
    CHECK(outcomes[errc::none] + outcomes[errc::outcome_unknown] == count);
    CHECK(answer_of<std::string>(short_one).ok());
    CHECK(texts_made == count + 1);
  };
  for (auto* stalling : {&host, &caller}) {
    check(*stalling,
          [&](int bytes) { return self->request(busy, patience, caf::get_atom_v, bytes); });
    check(*stalling, [&](int bytes) {
      return caller.api.request_retrying(self, busy, patience, caf::get_atom_v, bytes);
    });
  }
}

TEST_CASE_FIXTURE(world, "R21: pushes to a slow node are dropped only if memory is short") {
  static constexpr int count = 300;
  caf::scoped_actor self{*caller.sys};
  const auto topic = started(caller.api.name("topic", "memory-worker"));
  const auto quiet = started(caller.api.name("quiet", "memory-worker"));
  const auto dropped_while = [&](node& stalling) {
    const auto before = host.api.status().dropped_messages;
    hang(topic);
    self->send(topic, caf::actor{self}, count, size);
    REQUIRE(ask(quiet).ok());
    texts_made = 0;
    {
      const stalled_broker stall{stalling};
      release();
      REQUIRE(eventually([] { return texts_made == count; }));
    }
    REQUIRE(ask(topic).ok());
    const auto dropped = static_cast<int>(host.api.status().dropped_messages - before);
    int last = -1;
    int arrived = 0;
    for (bool is_empty = false; !is_empty;)
      self->receive(
        [&](int number, const std::string& event) {
          CHECK(std::exchange(last, number) < number);
          arrived += event == text ? 1 : 0;
        },
        caf::after(0s) >> [&] { is_empty = true; });
    CHECK(arrived + dropped == count);
    return dropped;
  };
  for (auto* stalling : {&host, &caller}) {
    CHECK(dropped_while(*stalling) == 0);
    const scarce_memory memory{mib};
    const auto log = logged_by([&] { CHECK(dropped_while(*stalling) > 0); });
    if (stalling == &host)
      CHECK(log.find("dropped a message to an actor of another node") != std::string::npos);
  }
  CHECK(eventually([] { return gauge::all_backlogs() == 0; }));
}

TEST_CASE_FIXTURE(world, "R21: a link is closed only if what must pass takes the reserve") {
  caf::scoped_actor reader{*caller.sys};
  const caf::scoped_actor writer{*host.sys};
  const auto remote = [&] {
    REQUIRE(wait<caf::actor>(
              reader->request(caller.api.name("desk", "memory-desk"), patience, caf::actor{reader}))
              .ok());
    return wait<caf::actor>(
             writer->request(host.api.name("desk", "memory-desk"), patience, caf::actor{}))
      .value;
  }();
  const auto send_errors = [&](int count) {
    for (int sent = 0; sent < count; ++sent)
      writer->send(remote, paxtor::make_error(errc::invalid, text));
  };
  const auto last_backlog = [&] {
    REQUIRE(eventually([&] {
      return paxtor::net::waits_for_message(
        caf::actor_cast<caf::strong_actor_ptr>(paxtor::net::broker_of(*host.sys)));
    }));
    return gauge::all_backlogs();
  };
  const auto closes_after = [&](int count) {
    const auto log = logged_by([&] { send_errors(count), last_backlog(); });
    return log.find("because memory is used up") != std::string::npos;
  };
  const stalled_broker stall{caller};
  while (last_backlog() < 10 * mib)
    send_errors(50);
  const scarce_memory memory{0};
  gauge::read_from([] { return paxtor::session::memory_reading{1000 * mib, 4 * mib}; });
  CHECK_FALSE(closes_after(30));
  CHECK(closes_after(100));
  CHECK(eventually([&] { return memory.waiting() == 0; }));
}

TEST_CASE("R21: a full link refuses no message of CAF's own") {
  namespace net = paxtor::net;
  const node alone{false};
  const caf::scoped_actor receiver{*alone.sys};
  const net::backlog queue;
  const auto refuses = [&](auto content) {
    return net::refuse_for_link(queue, *net::make_anonymous_element(std::move(content)),
                                caf::actor_cast<caf::strong_actor_ptr>(receiver), nullptr);
  };
  CHECK(refuses(1));
  CHECK_FALSE(refuses(caf::down_msg{}));
#if CAF_VERSION_MAJOR < 1
  CHECK_FALSE(refuses(caf::open_stream_msg{}));
#else
  CHECK_FALSE(refuses(caf::stream_close_msg{}));
#endif
}

TEST_CASE("R21: without an answer from the kernel, the counts stand in") {
  gauge::read_from([] { return paxtor::session::memory_reading{0, 100 * mib}; });
  CHECK(gauge::measure_from() == UINT64_MAX);
  for (const int waiting : {40, 60}) {
    const paxtor::net::backlog::share queue{new paxtor::net::backlog, std::uint64_t{mib} * waiting};
    gauge::read_from([] { return std::nullopt; });
    CHECK(queue.get()->has_room() == (waiting == 40));
  }
  gauge::read_from(nullptr);
}

} // namespace short_memory_test
