// The drain of a node that stops, and the signal handler that begins it.

#include <array>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <functional>
#include <future>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include <sys/wait.h>
#include <unistd.h>

#include "actors/node/sigterm_watch.hpp"
#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"

namespace self_drain_test {

using namespace test;
using paxtor::errc;

namespace {

std::atomic<int> own_handler_calls{0};

void own_handler(int) {
  ++own_handler_calls;
}

auto sigterm_handler() {
  struct sigaction action {};
  sigaction(SIGTERM, nullptr, &action);
  return action.sa_handler;
}

/// A client node, with the label that `pooled` asks for.
node& add_to_pool(nodes& cluster, const std::string& name, std::chrono::milliseconds grace = {}) {
  auto options = cluster.client_options(name);
  options.labels = {"pool=yes"};
  options.drain_on_sigterm = grace;
  return cluster.add(options);
}

caf::actor pooled(node& user) {
  return user.api.name("apple", "counter", {}, {.labels = {{"pool", "yes"}}});
}

std::atomic<bool> next_start_fails{false};

class moody : public caf::event_based_actor {
public:
  explicit moody(caf::actor_config& cfg) : caf::event_based_actor(cfg) {
    if (next_start_fails.exchange(false))
      throw std::runtime_error{"not now"};
  }

  caf::behavior make_behavior() override {
    return {[](inc_atom, int by) { return by; }};
  }
};

std::atomic<bool> sink_may_start{false};

/// Messages to it wait in their handles until the test lets its constructor return.
class slow_sink : public caf::event_based_actor {
public:
  explicit slow_sink(caf::actor_config& cfg) : caf::event_based_actor(cfg) {
    sink_may_start.wait(false);
  }

  caf::behavior make_behavior() override {
    return {[sum = 0](inc_atom, int by) mutable { return sum += by; }};
  }
};

void let_sink_start() {
  sink_may_start = true;
  sink_may_start.notify_all();
}

std::atomic<int> relayed_sum{0};
std::atomic<int> relay_exits{0};

/// Passes each increment slowly to the next of its kind, down to depth 0, which adds it up.
caf::behavior slow_relay(caf::event_based_actor* self, int depth) {
  self->set_exit_handler([self](caf::exit_msg& message) {
    relay_exits += paxtor::cluster::of(self->system()) ? 1 : 0;
    self->quit(message.reason);
  });
  return {[self, depth](inc_atom, int by) {
            if (depth == 0) {
              relayed_sum += by;
              return;
            }
            std::this_thread::sleep_for(5ms);
            const auto api = paxtor::cluster::of(self->system());
            caf::anon_send(api.name(depth - 1, "slow-relay", caf::make_message(depth - 1)),
                           inc_atom::value, by);
          },
          [](caf::get_atom) { return 0; }};
}

/// Gives `number` an action while it lives.
class scoped_action {
public:
  scoped_action(int number, void (*handler)(int))
      : number_(number), before_(std::signal(number, handler)) {}
  ~scoped_action() { (void)std::signal(number_, before_); }
  scoped_action(const scoped_action&) = delete;
  scoped_action& operator=(const scoped_action&) = delete;
  scoped_action(scoped_action&&) = delete;
  scoped_action& operator=(scoped_action&&) = delete;

private:
  int number_;
  void (*before_)(int);
};

std::atomic<void (*)(int)> replaced_handler{nullptr};

void chaining_handler(int number) {
  replaced_handler.load()(number);
  ++own_handler_calls;
}

/// Runs `body` on the main thread of a forked child. Returns the status as a shell gives it.
int status_of_child(const std::function<void()>& body) {
  const auto child = fork();
  if (child == 0) {
    body();
    _exit(100);
  }
  int status = 0;
  REQUIRE(waitpid(child, &status, 0) == child);
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

void write_to_closed_pipe() {
  std::array<int, 2> ends{};
  if (pipe(ends.data()) != 0 || close(ends[0]) != 0 || write(ends[1], "x", 1) != -1)
    _exit(101);
  close(ends[1]);
}

/// As an exit handler that prints: on a thread that does not block SIGPIPE.
void print_to_closed_pipe(int /*number*/) {
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);
  write_to_closed_pipe();
}

std::atomic<int> status_at_first_static{0};

/// Calls `exit`. The first static that it destroys ends the process with `status_at_first_static`.
void exit_and_report() {
  (void)std::atexit([] { _exit(status_at_first_static); });
  std::exit(102); // NOLINT(concurrency-mt-unsafe): that is what is tested
}

const auto moody_added = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type<slow_sink>(cfg, "slow-sink"); });
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type<moody>(cfg, "moody"); });
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type(cfg, "slow-relay", slow_relay); });
  return true;
}();

bool has_left(node& leaver) {
  caf::scoped_actor self{*leaver.sys};
  return wait<paxtor::cluster_counts>(leaver.api.counts(self)).code == errc::not_joined;
}

} // namespace

TEST_CASE("drain_and_leave: a busy singleton handles what it has before its node leaves") {
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const auto counter = pooled(cluster[0]);
  const caf::scoped_actor self{*cluster[0].sys};
  hangs_begun = 0;
  auto slow = self->request(counter, patience, hang_atom::value, 500);
  auto behind = self->request(counter, patience, inc_atom::value, 7);
  REQUIRE(eventually([] { return hangs_begun > 0; }));
  add_to_pool(cluster, "y");
  CHECK_FALSE(x.api.drain_and_leave(patience));
  CHECK(has_left(x));
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
  CHECK(wait<int>(std::move(slow)).ok());
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
  CHECK(wait<int>(std::move(behind)).value == 7);
  CHECK(wait<int>(self->request(counter, patience, inc_atom::value, 1)).value == 1);
  CHECK(paxtor::code_of(x.api.drain_and_leave(patience)) == errc::not_joined);
  CHECK(paxtor::code_of(paxtor::cluster{}.drain_and_leave(patience)) == errc::not_joined);
}

TEST_CASE("drain_and_leave: it goes on with a drain that had halted") {
  REQUIRE(moody_added);
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const caf::scoped_actor self{*cluster[0].sys};
  const auto pear = cluster[0].api.name("pear", "moody", {}, {.labels = {{"pool", "yes"}}});
  REQUIRE(wait<int>(self->request(pear, patience, inc_atom::value, 1)).ok());
  add_to_pool(cluster, "y");
  next_start_fails = true;
  REQUIRE(eventually([&] {
    const auto left = wait<paxtor::drain_report>(paxtor::admin{cluster[0].api}.drain(self, "x"));
    return left.value.failed == 1 && left.value.staying == 1;
  }));
  CHECK_FALSE(x.api.drain_and_leave(patience));
}

TEST_CASE("drain_and_leave: the node leaves also if its singleton cannot move") {
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const caf::scoped_actor self{*x.sys};
  REQUIRE(wait<int>(self->request(pooled(x), patience, inc_atom::value, 1)).ok());
  CHECK(paxtor::code_of(x.api.drain_and_leave(200ms)) == errc::timed_out);
  CHECK(has_left(x));
}

TEST_CASE("drain_and_leave: messages that wait in the node's handles are delivered or reported") {
  nodes cluster{1};
  sink_may_start = false;
  const auto sink = [](node& user) {
    return user.api.name("sink", "slow-sink", {}, {.labels = {{"paxtor.votes", "yes"}}});
  };
  auto& host = cluster.add("host");
  auto& hasty = cluster.add("hasty", false);
  for (int i = 0; i < 2000; ++i)
    caf::anon_send(sink(host), inc_atom::value, 1);
  caf::anon_send(sink(hasty), inc_atom::value, 0);
  auto drained = std::async(std::launch::async, [&] { return host.api.drain_and_leave(patience); });
  CHECK(paxtor::code_of(hasty.api.drain_and_leave(100ms)) == errc::timed_out);
  let_sink_start();
  CHECK_FALSE(drained.get());
  const caf::scoped_actor self{*cluster[0].sys};
  CHECK(wait<int>(self->request(sink(cluster[0]), patience, inc_atom::value, 0)).value == 2000);
}

TEST_CASE("drain_and_leave: a node whose singletons move names its first locks") {
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const caf::scoped_actor self{*cluster[0].sys};
  REQUIRE(wait<int>(self->request(pooled(cluster[0]), patience, inc_atom::value, 1)).ok());
  add_to_pool(cluster, "y");
  owner holder{x, {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k"}};
  REQUIRE(holder.result().ok());
  const auto log = logged_by([&] { CHECK_FALSE(x.api.drain_and_leave(patience)); });
  INFO(log);
  CHECK(log.find("locks do not move") != std::string::npos);
  CHECK(log.find(R"(\"i\", \"j\", and more")") != std::string::npos);
}

TEST_CASE("stop: the last host's instances handle their mailboxes, and get their exit messages") {
  nodes cluster{1, 30s};
  leave_abruptly(cluster[0].api); // Its voter runs on, and it hosts nothing.
  auto& host = cluster.add("host");
  auto& caller = cluster.add("caller", false);
  relayed_sum = relay_exits = 0;
  const caf::scoped_actor self{*caller.sys};
  const auto relay = [&caller](int depth) {
    return caller.api.name(depth, "slow-relay", caf::make_message(depth));
  };
  for (const int depth : {0, 1})
    REQUIRE(wait<int>(self->request(relay(depth), patience, caf::get_atom_v)).ok());
  for (int i = 0; i < 20; ++i)
    self->send(relay(1), inc_atom::value, 1);
  // It takes the same connection, so the others are in the mailbox when it is answered.
  REQUIRE(wait<int>(self->request(relay(0), patience, caf::get_atom_v)).ok());
  SUBCASE("leave") {
    host.api.leave();
  }
  SUBCASE("the end of the actor system") {
    host.stop();
  }
  SUBCASE("the voter has stopped") {
    REQUIRE(eventually([] { return relayed_sum > 0; }));
    cluster[0].stop();
    host.api.leave();
  }
  CHECK(relayed_sum == 20);
  CHECK(relay_exits == 2);
}

TEST_CASE("stop: a successor takes over, and no request fails") {
  nodes cluster{1};
  auto& x = add_to_pool(cluster, "x");
  const auto counter = pooled(cluster[0]);
  const caf::scoped_actor self{*cluster[0].sys};
  hangs_begun = 0;
  auto slow = self->request(counter, patience, hang_atom::value, 200);
  REQUIRE(eventually([] { return hangs_begun > 0; }));
  add_to_pool(cluster, "y");
  const auto left = std::async(std::launch::async, [&x] { x.api.leave(); });
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
  CHECK(wait<int>(std::move(slow)).ok());
  while (left.wait_for(0s) != std::future_status::ready)
    REQUIRE(wait<int>(self->request(counter, patience, inc_atom::value, 1)).ok());
  CHECK(wait<int>(self->request(counter, patience, inc_atom::value, 1)).ok());
}

TEST_CASE("signals: a node takes one that has its default action, and gives it back") {
  const scoped_action usual{SIGTERM, SIG_DFL};
  {
    const nodes cluster{1};
    CHECK((sigterm_handler() != SIG_DFL));
#ifndef __SANITIZE_THREAD__ // It runs no signal handler in the child of a process with threads.
    // A forked child has no node. Its parent must not hear of its signal.
    const auto child = fork();
    if (child == 0)
      _exit(raise(SIGTERM));
    int status = 0;
    REQUIRE(waitpid(child, &status, 0) == child);
    CHECK((WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM));
#endif
  }
  CHECK((sigterm_handler() == SIG_DFL));
}

TEST_CASE("signals: the program's own handling stays its own") {
  own_handler_calls = 0;
  std::atomic<int> stops = 0;
  const auto count_stop = [&stops](int) { ++stops; };
  SUBCASE("it ignores the signal, or has a handler") {
    for (const auto handler : {SIG_IGN, own_handler}) {
      const scoped_action own{SIGTERM, handler};
      const paxtor::actors::sigterm_watch watch{{.on_stop = count_stop}};
      CHECK((sigterm_handler() == handler));
      REQUIRE(raise(SIGTERM) == 0);
    }
  }
  SUBCASE("it installs a handler later, which calls the one before") {
    const scoped_action usual{SIGTERM, SIG_DFL};
    {
      const paxtor::actors::sigterm_watch watch{{.on_stop = count_stop}};
      replaced_handler = std::signal(SIGTERM, chaining_handler);
      REQUIRE(raise(SIGTERM) == 0);
    }
    CHECK((sigterm_handler() == chaining_handler));
  }
  SUBCASE("that handler has SA_RESETHAND") {
    const scoped_action usual{SIGTERM, SIG_DFL};
    const paxtor::actors::sigterm_watch watch{{.on_stop = count_stop}};
    replaced_handler = sigterm_handler();
    struct sigaction once {};
    once.sa_handler = chaining_handler;
    once.sa_flags = static_cast<int>(SA_RESETHAND);
    REQUIRE(sigaction(SIGTERM, &once, nullptr) == 0);
    REQUIRE(raise(SIGTERM) == 0);
  }
  CHECK(own_handler_calls == 1);
  CHECK(stops == 0);
}

TEST_CASE("signals: the watch's thread takes none from a program that waits with sigwait") {
  const scoped_action own{SIGTERM, own_handler};
  own_handler_calls = 0;
  sigset_t blocked;
  sigemptyset(&blocked);
  {
    const paxtor::actors::sigterm_watch watch{{.insists = true, .on_stop = [&blocked](int) {
                                                 pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
                                               }}};
    REQUIRE(raise(SIGTERM) == 0);
  }
  CHECK(eventually([] { return own_handler_calls == 1; }));
  CHECK(sigismember(&blocked, SIGTERM) == 1);
  CHECK(sigismember(&blocked, SIGINT) == 1);
}

TEST_CASE("signals: SIGPIPE has its default action except during a drain") {
  using paxtor::actors::sigterm_watch;
  const scoped_action usual_pipe{SIGPIPE, SIG_DFL};
  const scoped_action usual{SIGTERM, SIG_DFL};
  CHECK(status_of_child([] {
          const sigterm_watch watch{{.on_stop = print_to_closed_pipe}};
          (void)raise(SIGTERM);
        })
        == 128 + SIGTERM);
  CHECK(status_of_child([] {
          const sigterm_watch watch{{}};
          print_to_closed_pipe(0);
        })
        == 128 + SIGPIPE);
  // The process lives on after this drain.
  const scoped_action own{SIGTERM, own_handler};
  own_handler_calls = 0;
  for (const auto action : {SIG_DFL, SIG_IGN}) {
    (void)std::signal(SIGPIPE, action);
    {
      const sigterm_watch watch{{.insists = true}};
      REQUIRE(raise(SIGTERM) == 0);
    }
    CHECK((std::signal(SIGPIPE, SIG_DFL) == action));
    REQUIRE(eventually([] { return own_handler_calls.exchange(0) == 1; }));
  }
}

TEST_CASE("exit: the main thread waits for the drain before it destroys any static") {
  using paxtor::actors::sigterm_watch;
  const sigterm_watch::settings drains{
    .on_stop = [](int number) { status_at_first_static = number == 0 ? 1 : 2; },
    .exit_patience = 4 * patience};
  SUBCASE("a plain call") {
    CHECK(status_of_child([&] {
            const sigterm_watch watch{drains};
            exit_and_report();
          })
          == 1);
  }
#ifndef __SANITIZE_THREAD__ // It reports the test's call of exit, which is not safe in a handler.
  SUBCASE("in the program's own signal handler") {
    const scoped_action own{SIGTERM, [](int) { exit_and_report(); }};
    CHECK(status_of_child([&] {
            const sigterm_watch watch{drains};
            (void)raise(SIGTERM);
          })
          == 1);
  }
#endif
  SUBCASE("with the longest patience of all watches") {
    CHECK(status_of_child([&] {
            const sigterm_watch patient{drains};
            const sigterm_watch hasty{{}};
            exit_and_report();
          })
          == 1);
  }
  SUBCASE("not for ever") {
    CHECK(status_of_child([] {
            const sigterm_watch watch{{.on_stop = [](int) { pause(); }, .exit_patience = 10ms}};
            exit_and_report();
          })
          == 0);
  }
  SUBCASE("not in a forked child, nor at the end of a thread") {
    {
      std::optional<sigterm_watch> watch;
      std::thread{[&] { watch.emplace(drains); }}.join();
      CHECK(status_of_child(exit_and_report) == 0);
    }
    CHECK(status_at_first_static == 0);
  }
}

TEST_CASE("serve: it takes a signal that the program has reset to its default action") {
  const scoped_action usual{SIGTERM, SIG_DFL};
  SUBCASE("the program had a handler at join") {
    (void)std::signal(SIGTERM, own_handler);
  }
  SUBCASE("the node had taken the signal"){} {
    nodes cluster{1};
    const auto api = cluster[0].api;
    (void)std::signal(SIGTERM, SIG_DFL);
    const auto served = std::async(std::launch::async, [api] { api.serve(); });
    CHECK(eventually([] { return sigterm_handler() != SIG_DFL; }));
    api.leave();
    served.wait();
  }
  CHECK((sigterm_handler() == SIG_DFL));
}

TEST_CASE("serve: it returns when the node has left, and not before") {
  nodes cluster{1};
  const auto api = cluster[0].api;
  const auto served = std::async(std::launch::async, [api] { api.serve(); });
  const caf::scoped_actor self{*cluster[0].sys};
  CHECK(wait<int>(self->request(api.name("it", "counter"), patience, inc_atom::value, 1)).ok());
  CHECK(served.wait_for(0s) == std::future_status::timeout);
  api.leave();
  CHECK(served.wait_for(patience) == std::future_status::ready);
}

TEST_CASE("serve: it outlasts the lease") {
  nodes cluster{1, 2s};
  auto& host = cluster.add("host");
  const auto api = host.api;
  const auto served = std::async(std::launch::async, [api] { api.serve(); });
  cluster[0].stop();
  CHECK(eventually([&] { return !api.status().lease.valid; }));
  // A node that leaves would say not_joined.
  CHECK(owner{host, "k", {.deadline = 500ms}}.result().code == errc::timed_out);
  CHECK(served.wait_for(0s) == std::future_status::timeout);
  api.leave();
}

TEST_CASE("drain_on_sigterm: only the option replaces a handler of the program, and not for good") {
  const scoped_action own{SIGTERM, own_handler};
  const auto before = sigterm_handler();
  nodes cluster{1};
  CHECK((sigterm_handler() == before));
  auto& x = add_to_pool(cluster, "x", patience);
  CHECK((sigterm_handler() != before));
  x.stop();
  CHECK((sigterm_handler() == before));
}

TEST_CASE("drain_on_sigterm: the program's own handler runs when all its nodes have left") {
  const auto before = std::signal(SIGTERM, own_handler);
  own_handler_calls = 0;
  {
    nodes cluster{1};
    auto& x = add_to_pool(cluster, "x", 1s);
    auto& y = add_to_pool(cluster, "y", 1s);
    REQUIRE(::kill(getpid(), SIGTERM) == 0);
    CHECK(eventually([] { return own_handler_calls > 0; }));
    CHECK(has_left(x));
    CHECK(has_left(y));
    CHECK_FALSE(has_left(cluster[0]));
  }
  CHECK(own_handler_calls == 1);
  CHECK((std::signal(SIGTERM, before) == own_handler));
}

} // namespace self_drain_test
