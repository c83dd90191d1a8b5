#include <csignal>

#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "test/system/cluster/support.hpp"
#include "tools/lock_runner/guard.hpp"
#include "tools/lock_runner/guard_child.hpp"

namespace guard_test {

using namespace paxtor::test;
using paxtor::tools::boot_now;
using paxtor::tools::guard;
using paxtor::tools::guard_event;
using paxtor::tools::guard_order;
using paxtor::tools::order_reader;
using kind = paxtor::tools::guard_event::kind;

namespace {

/// Runs `script` under a new guard until the event `last`, and returns that.
guard_event run_until(guard& child, kind last, milliseconds patience = in_time) {
  const auto deadline = clock::now() + patience;
  while (clock::now() < deadline) {
    const auto event = child.next(100ms);
    if (event && event->what == last)
      return *event;
  }
  FAIL("the guard did not tell in time");
  return {};
}

void start(guard& child, const std::string& script) {
  std::string why;
  REQUIRE(child.start({"sh", "-c", script}, why));
}

} // namespace

TEST_CASE("guard: tells how the command ended, and when all is gone") {
  const scratch dir;
  guard child;
  start(child, "echo $SPECIAL > " + dir.file("out") + "; until [ -e " + dir.file("go")
                 + " ]; do sleep 0.01; done & exit 5");
  child.run({"SPECIAL=yes"});
  const auto ended = run_until(child, kind::ended);
  CHECK(WEXITSTATUS(static_cast<int>(ended.value)) == 5);
  // The child in the background still runs.
  CHECK_FALSE(child.next(100ms));
  (void)dir.write("go", "");
  CHECK(run_until(child, kind::all_gone).value == 0);
  CHECK(dir.read("out") == "yes\n");
}

TEST_CASE("guard: kills what left the process group too") {
  const scratch dir;
  guard child;
  start(child,
        "setsid sleep 1000 & echo $! > " + dir.file("pid") + "; trap '' TERM HUP; sleep 1000");
  child.run({});
  REQUIRE(eventually(in_time, [&] { return !dir.lines("pid").empty(); }));
  const auto pid = std::stoi(dir.read("pid"));
  CHECK(alive(pid));
  child.kill_all();
  CHECK(run_until(child, kind::all_gone).value == 1);
  CHECK_FALSE(alive(pid));
}

TEST_CASE("guard: kills at the deadline, unless a later one is told") {
  guard child;
  start(child, "sleep 1000");
  const auto start_time = clock::now();
  child.keep_until(boot_now() + 1s); // A shell starts in a few milliseconds.
  child.run({});
  run_until(child, kind::started);
  child.keep_until(boot_now() + 1500ms);
  CHECK(run_until(child, kind::all_gone).value == 1);
  CHECK(seconds_since(start_time) >= 1.5);
  CHECK(seconds_since(start_time) < 4); // A timer takes no longer on a slow machine.
}

TEST_CASE("guard: forwards signals, to a stopped command too") {
  guard child;
  start(child, "trap 'exit 9' TERM; while :; do sleep 0.02; done");
  child.run({});
  const auto pid = static_cast<pid_t>(run_until(child, kind::started).value);
  CHECK(kill(pid, SIGSTOP) == 0);
  CHECK(run_until(child, kind::suspended).value == SIGSTOP);
  child.signal(SIGTERM);
  const auto status = static_cast<int>(run_until(child, kind::ended).value);
  // The trap is set only once the shell has come to it.
  CHECK(((WIFEXITED(status) && WEXITSTATUS(status) == 9)
         || (WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM)));
}

TEST_CASE("guard: a command that cannot be run") {
  guard child;
  std::string why;
  REQUIRE(child.start({"/no/such/command"}, why));
  child.run({});
  CHECK(run_until(child, kind::not_started).value == ENOENT);
  CHECK(run_until(child, kind::all_gone).value == 0);
}

TEST_CASE("guard: ends without a command, and takes one with it that runs") {
  {
    guard idle;
    start(idle, "true");
  }
  pid_t pid = 0;
  {
    guard child;
    start(child, "sleep 1000");
    child.run({});
    pid = static_cast<pid_t>(run_until(child, kind::started).value);
    CHECK(alive(pid));
  }
  CHECK_FALSE(alive(pid));
}

TEST_CASE("guard: killed itself, it takes the command along") {
  guard child;
  start(child, "sleep 1000 & sleep 1000");
  child.run({});
  const auto pid = static_cast<pid_t>(run_until(child, kind::started).value);
  kill(parent_of(pid), SIGKILL);
  run_until(child, kind::lost);
  CHECK_FALSE(alive(pid));
}

TEST_CASE("guard: one byte says that all is gone, and none comes if it was killed") {
  const auto byte_of = [](guard& child) {
    pollfd ready{child.gone_fd(), POLLIN, 0};
    char byte = 0;
    return poll(&ready, 1, 5000) == 1 ? read(child.gone_fd(), &byte, 1) : -1;
  };
  guard child;
  start(child, "setsid sleep 1000 & sleep 1000");
  child.run({});
  const auto pid = static_cast<pid_t>(run_until(child, kind::started).value);
  pollfd ready{child.gone_fd(), POLLIN, 0};
  CHECK(poll(&ready, 1, 100) == 0);
  child.kill_all();
  CHECK(byte_of(child) == 1);
  CHECK_FALSE(alive(pid));
  run_until(child, kind::all_gone);
  guard killed;
  start(killed, "sleep 1000");
  killed.run({});
  kill(parent_of(static_cast<pid_t>(run_until(killed, kind::started).value)), SIGKILL);
  CHECK(byte_of(killed) == 0);
  run_until(killed, kind::lost);
}

TEST_CASE("guard: in its stead everything is killed but children that are none of the command's") {
  // As of a shell that has become this program.
  process before{{"sleep", "1000"}};
  guard child;
  start(child, "setsid sleep 1000 & sleep 1000");
  process spared{{"sleep", "1000"}};
  child.spare([&] { return spared.pid(); });
  child.run({});
  const auto pid = static_cast<pid_t>(run_until(child, kind::started).value);
  kill(parent_of(pid), SIGKILL);
  run_until(child, kind::lost);
  CHECK_FALSE(alive(pid));
  CHECK(alive(spared.pid()));
  CHECK(alive(before.pid()));
}

TEST_CASE("guard: stopped with SIGSTOP, it is continued and does what it is told") {
  guard child;
  start(child, "kill -STOP $PPID; sleep 1000");
  child.run({});
  const auto pid = static_cast<pid_t>(run_until(child, kind::started).value);
  const auto its_guard = parent_of(pid);
  for (int i = 0; i < 3; ++i) {
    CHECK(kill(its_guard, SIGSTOP) == 0);
    // More than a pipe holds: nobody waits for a guard that does not read.
    for (int order = 0; order < 5000; ++order)
      (void)child.keep_until(boot_now() + 1h);
  }
  child.signal(SIGTERM);
  const auto status = static_cast<int>(run_until(child, kind::ended).value);
  CHECK(WIFSIGNALED(status));
  CHECK(WTERMSIG(status) == SIGTERM);
  CHECK(run_until(child, kind::all_gone).value == 0);
}

TEST_CASE("guard: takes orders in pieces, and nothing that is no order") {
  const auto bytes_of = [](const guard_order& order) {
    return std::string(reinterpret_cast<const char*>(&order), sizeof order);
  };
  order_reader reader;
  guard_order order{};
  std::string text;
  const std::string variables{"A=1\0B=2\0", 8};
  for (const char byte : bytes_of({'R', {}, 8, 1}) + variables + bytes_of({'S', {}, 0, 15})) {
    reader.add({&byte, 1});
    if (text.empty() && reader.next(order, text) == order_reader::outcome::order)
      CHECK(order.what == 'R');
  }
  CHECK(text == variables);
  REQUIRE(reader.next(order, text) == order_reader::outcome::order);
  CHECK(order.what == 'S');
  CHECK(reader.next(order, text) == order_reader::outcome::none);
  for (const auto& wrong :
       {bytes_of({'X', {}, 0, 0}), bytes_of({'S', {}, 0, 0}), bytes_of({'S', {}, 0, 65}),
        bytes_of({'L', {}, 5, 1}), bytes_of({'R', {}, (1U << 20) + 1, 0}),
        bytes_of({'K', {1, 0, 0}, 0, 0}), bytes_of({'R', {}, 3, 0}) + "A=1",
        std::string{"15:48:01 info node a leads now\n"}}) {
    order_reader strict;
    strict.add(wrong);
    CHECK(strict.next(order, text) == order_reader::outcome::no_order);
    CHECK(strict.next(order, text) == order_reader::outcome::no_order);
  }
}

TEST_CASE("guard: kills what it guards when something else writes into its pipe") {
  int orders[2] = {-1, -1};
  int events[2] = {-1, -1};
  int gone[2] = {-1, -1};
  REQUIRE(pipe2(orders, O_CLOEXEC) == 0);
  REQUIRE(pipe2(events, O_CLOEXEC) == 0);
  REQUIRE(pipe2(gone, O_CLOEXEC) == 0);
  const paxtor::tools::descendants below;
  const auto pid = fork();
  REQUIRE(pid >= 0);
  if (pid == 0) {
    close(orders[1]);
    _exit(paxtor::tools::guard_main({"sleep", "1000"}, {orders[0], events[1], gone[1], -1}, below));
  }
  const auto next = [&] {
    guard_event event{};
    pollfd ready{events[0], POLLIN, 0};
    REQUIRE(poll(&ready, 1, 10'000) == 1);
    REQUIRE(read(events[0], &event, sizeof event) == static_cast<ssize_t>(sizeof event));
    return event;
  };
  const guard_order run{'R', {}, 0, 0};
  REQUIRE(write(orders[1], &run, sizeof run) == static_cast<ssize_t>(sizeof run));
  const auto started = next();
  REQUIRE(started.what == kind::started);
  const std::string line = "15:48:01 info node a leads now\n";
  REQUIRE(write(orders[1], line.data(), line.size()) == static_cast<ssize_t>(line.size()));
  CHECK(next().what == kind::confused);
  CHECK(next().what == kind::ended);
  CHECK(next().what == kind::all_gone);
  CHECK_FALSE(alive(static_cast<pid_t>(started.value)));
  CHECK(waitpid(pid, nullptr, 0) == pid);
  for (const int fd : {orders[0], orders[1], events[0], events[1], gone[0], gone[1]})
    close(fd);
}

} // namespace guard_test
