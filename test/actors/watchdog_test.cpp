#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <thread>

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include "actors/client/watchdog.hpp"
#include "actors/common/boot_clock.hpp"

namespace watchdog_test {

using namespace paxtor;
using namespace std::chrono_literals;

namespace {

struct last_words {
  int status = 0;
  std::string text;
  std::int64_t ended_ns = 0;
};

/// Runs `what` in a child, and says how it ended. The end of its stderr is the moment at which it
/// ended.
template <class F>
last_words in_child(F what) {
  int ends[2] = {-1, -1};
  REQUIRE(::pipe(ends) == 0);
  const auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::dup2(ends[1], STDERR_FILENO);
    ::close(ends[0]);
    ::close(ends[1]);
    what();
    ::_exit(0);
  }
  ::close(ends[1]);
  last_words result;
  char buffer[512];
  for (ssize_t n = 0; (n = ::read(ends[0], buffer, sizeof(buffer))) > 0;)
    result.text.append(buffer, static_cast<std::size_t>(n));
  result.ended_ns = actors::boot_ns();
  ::close(ends[0]);
  ::waitpid(child, &result.status, 0);
  return result;
}

bool bitten(const last_words& what) {
  return WIFEXITED(what.status) && WEXITSTATUS(what.status) == actors::watchdog_exit_status;
}

/// Far longer than any lease here, as a handler that does not return.
void hang() {
  std::this_thread::sleep_for(10s);
}

/// How late the watchdog may be. It is exact to a fraction of a millisecond on an idle machine; a
/// test machine may be busy, and what is shown here is that it does not wait for the next of
/// something.
constexpr std::int64_t tolerance_ns = 150'000'000;

} // namespace

TEST_CASE("the watchdog ends the process at the end of the lease, and says why") {
  const auto end = actors::boot_now() + 200ms;
  const auto words = in_child([end] {
    actors::watchdog dog{"node-x"};
    dog.update(end, 3);
    hang();
  });
  CHECK(bitten(words));
  CHECK(words.ended_ns >= actors::to_ns(end));
  CHECK(words.ended_ns - actors::to_ns(end) < tolerance_ns);
  CHECK(words.text.find("node=node-x owners=3") != std::string::npos);
  CHECK(words.text.find("status 70") != std::string::npos);
  CHECK(words.text.back() == '\n');
}

TEST_CASE("the watchdog names the keys whose owners are left, ten at most") {
  const auto words = in_child([] {
    actors::watchdog dog{"x"};
    for (std::uint64_t i = 1; i <= 12; ++i)
      dog.keys().add_singleton(term::from_canonical(std::to_string(i)), token{i});
    dog.keys().remove_singleton(term::from_canonical("1"), token{1});
    dog.keys().add_lock(local_actor_id{1}, term::from_canonical("\"gone\""));
    dog.keys().add_lock(local_actor_id{2}, term::from_canonical("\"a\u009b\""));
    dog.keys().remove_locks(local_actor_id{1});
    dog.update(actors::boot_now(), 12);
    hang();
  });
  CHECK(words.text.find("; keys: lock \"a\\u009b\", singleton 2, ") != std::string::npos);
  CHECK(words.text.ends_with("singleton 10, and 2 more\n"));
}

TEST_CASE("the watchdog leaves a process alone that holds nothing when its lease ends") {
  const auto words = in_child([] {
    actors::watchdog dog{"x"};
    dog.update(actors::boot_now() + 50ms, 1);
    dog.update(actors::boot_now() + 50ms, 0);
    std::this_thread::sleep_for(150ms);
    // A lease of old that nobody is guarded by any more.
    dog.update(actors::boot_now() - 1s, 0);
    std::this_thread::sleep_for(50ms);
  });
  CHECK(WIFEXITED(words.status));
  CHECK(WEXITSTATUS(words.status) == 0);
  CHECK(words.text.empty());
}

TEST_CASE("the watchdog follows a lease that is renewed, and bites at the last end") {
  const auto start = actors::boot_now();
  const auto words = in_child([start] {
    actors::watchdog dog{"x"};
    for (int i = 0; i < 20; ++i) {
      dog.update(start + i * 20ms + 200ms, 1);
      std::this_thread::sleep_for(5ms);
    }
    hang();
  });
  CHECK(bitten(words));
  CHECK(words.ended_ns >= actors::to_ns(start + 19 * 20ms + 200ms));
  CHECK(words.ended_ns - actors::to_ns(start + 19 * 20ms + 200ms) < tolerance_ns);
}

TEST_CASE(
  "the watchdog looks earlier when an end moves closer, and when it is armed after a pause") {
  const auto start = actors::boot_now();
  const auto words = in_child([start] {
    actors::watchdog dog{"x"};
    dog.update(start + 10s, 1);
    std::this_thread::sleep_for(20ms);
    dog.update(start + 10s, 0);
    std::this_thread::sleep_for(20ms);
    dog.update(start + 150ms, 1);
    hang();
  });
  CHECK(bitten(words));
  CHECK(words.ended_ns - actors::to_ns(start + 150ms) < tolerance_ns);
}

TEST_CASE("the watchdog bites at once if the lease is over already when an owner appears") {
  const auto words = in_child([] {
    actors::watchdog dog{"x"};
    dog.update(actors::boot_now() - 1ms, 1);
    hang();
  });
  CHECK(bitten(words));
}

TEST_CASE(
  "the watchdog bites though nobody reads its last words: a full pipe, a stopped terminal") {
  int to = -1;
  int keep_open = -1;
  SUBCASE("a full pipe") {
    int ends[2] = {-1, -1};
    REQUIRE(::pipe(ends) == 0);
    REQUIRE(::fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0);
    const std::string much(4096, 'x');
    while (::write(ends[1], much.data(), much.size()) > 0) {
    }
    REQUIRE(::fcntl(ends[1], F_SETFL, 0) == 0);
    to = ends[1];
    keep_open = ends[0];
  }
  SUBCASE("a stopped terminal") {
    keep_open = ::posix_openpt(O_RDWR | O_NOCTTY);
    REQUIRE(keep_open >= 0);
    REQUIRE(::grantpt(keep_open) == 0);
    REQUIRE(::unlockpt(keep_open) == 0);
    to = ::open(::ptsname(keep_open), O_RDWR | O_NOCTTY);
    REQUIRE(to >= 0);
    REQUIRE(::tcflow(to, TCOOFF) == 0);
  }
  const auto end = actors::boot_now() + 100ms;
  const auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::dup2(to, STDERR_FILENO);
    actors::watchdog dog{"node-x"};
    dog.update(end, 1);
    hang();
    ::_exit(1);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  const auto ended = actors::boot_ns();
  CHECK(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == actors::watchdog_exit_status);
  CHECK(ended >= actors::to_ns(end));
  CHECK(ended - actors::to_ns(end) < tolerance_ns);
  ::close(to);
  ::close(keep_open);
}

TEST_CASE("the watchdog takes no end of a lease for one that it still guards") {
  // Whoever disarms it says an end in the past. The thread is woken all the time, and must not see
  // that end together with the state before.
  const auto words = in_child([] {
    actors::watchdog dog{"x"};
    const auto far = actors::boot_now() + 1h;
    for (int i = 0; i < 300'000; ++i) {
      dog.update(far - std::chrono::microseconds{i}, 1);
      dog.update(time_point{}, 0);
    }
  });
  CHECK(WIFEXITED(words.status));
  CHECK(WEXITSTATUS(words.status) == 0);
  CHECK(words.text.empty());
}

TEST_CASE("the watchdog sleeps: a hundred thousand grants cost it next to nothing") {
  actors::watchdog dog{"x"};
  const auto end = actors::boot_now() + 1h;
  dog.update(end, 1);
  rusage before{};
  ::getrusage(RUSAGE_SELF, &before);
  for (int i = 0; i < 100'000; ++i) {
    dog.update(end, 1);
    dog.update(end, 0);
  }
  dog.update(end, 0);
  rusage after{};
  ::getrusage(RUSAGE_SELF, &after);
  // It sleeps on the timer that is set, and is not woken for a lease that ends no earlier.
  CHECK(after.ru_nvcsw - before.ru_nvcsw < 1000);
  dog.stop();
  dog.stop();
}

} // namespace watchdog_test
