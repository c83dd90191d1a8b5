#include <array>
#include <atomic>
#include <condition_variable>
#include <latch>
#include <mutex>
#include <shared_mutex>

#include "test/threads/support.hpp"

namespace paxtor::thread_tests::of_mutex {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds patience{patience_ms};

bool is_free(const node& member, const std::string& key, std::chrono::milliseconds timeout) {
  return on_other_thread([&] {
    mutex probe{member, key};
    return std::unique_lock{probe, timeout}.owns_lock();
  });
}

TEST_CASE("mutex: threads share one, and scoped_lock takes two") {
  const node member{alone()};
  mutex first{member, "a"};
  int counter = 0;
  const auto count = [&] {
    for (int round = 0; round < 10; ++round) {
      const std::scoped_lock guard{first};
      const int seen = counter;
      CHECK(first.valid());
      counter = seen + 1;
    }
  };
  { const std::array threads{std::jthread{count}, std::jthread{count}, std::jthread{count}}; }
  CHECK(counter == 30);
  mutex second{member, "b"};
  const std::scoped_lock both{first, second};
  CHECK(first.token() != second.token());
}

TEST_CASE("mutex: it is recursive, so scoped_lock takes two that have a key in common") {
  const node member{alone()};
  mutex first{member, "a", {.more_keys = {"common"}}};
  mutex second{member, "b", {.more_keys = {"common"}}};
  {
    const std::scoped_lock both{first, second};
    const auto token = first.token();
    first.lock();
    CHECK(first.token() == token);
    first.unlock();
    CHECK(first.valid());
    CHECK_FALSE(is_free(member, "a", 0ms));
  }
  CHECK(is_free(member, "common", patience));
}

TEST_CASE("mutex: threads whose scoped_locks have opposite orders seldom start over") {
  struct counted : mutex {
    using mutex::mutex;
    void lock() {
      ++rounds;
      mutex::lock();
    }
    std::atomic<int> rounds = 0;
  };
  const node member{alone()};
  counted first{member, "a"};
  counted second{member, "b"};
  constexpr int sections = 100;
  const auto work = [](counted& one, counted& other) {
    for (int done = 0; done < sections; ++done) {
      const std::scoped_lock both{one, other};
    }
  };
  {
    const std::jthread forwards{[&] { work(first, second); }};
    work(second, first);
  }
  CHECK(first.rounds + second.rounds < 2 * sections * 5);
}

TEST_CASE("mutex: a thread that has ended leaves its lock to no later thread") {
  const node member{alone()};
  mutex door{member, "k"};
  const auto lock = on_other_thread([&] {
    door.lock();
    return door.native_handle();
  });
  CHECK_FALSE(on_other_thread([&] { return door.try_lock(); }));
  paxtor_release(lock);
}

TEST_CASE("mutex: a condition variable may wait with its stop token") {
  const node member{alone()};
  mutex door{member, "k"};
  std::condition_variable_any changed;
  std::unique_lock guard{door};
  CHECK_FALSE(changed.wait_for(guard, door.get_stop_token(), patience, [] { return false; }));
  CHECK(door.valid());
}

TEST_CASE("mutex: try_lock_until waits until the time of its own clock") {
  struct slow_clock {
    using duration = std::chrono::nanoseconds;
    static auto now() {
      return std::chrono::time_point<slow_clock, duration>{
        std::chrono::steady_clock::now().time_since_epoch() / 3};
    }
  };
  const node member{alone()};
  mutex door{member, "k"};
  const std::scoped_lock guard{door};
  const auto deadline = slow_clock::now() + 100ms;
  CHECK_FALSE(on_other_thread([&] { return door.try_lock_until(deadline); }));
  CHECK(slow_clock::now() >= deadline);
}

TEST_CASE("mutex: a timed lock that would close a cycle gives up only at its deadline") {
  const node member{alone()};
  mutex table{member, "table"};
  const std::shared_lock reading{table};
  const auto deadline = std::chrono::steady_clock::now() + 200ms;
  CHECK_FALSE(table.try_lock_until(deadline));
  CHECK(std::chrono::steady_clock::now() >= deadline);
}

TEST_CASE("mutex: timeouts pass, and the longest ones do not overflow") {
  const node member{alone()};
  mutex door{member, "k"};
  std::unique_lock guard{door, std::chrono::hours::max()};
  REQUIRE(guard.owns_lock());
  std::jthread{[&] {
    const auto begun = std::chrono::steady_clock::now();
    CHECK_FALSE(door.try_lock_until(begun + 100ms));
    CHECK(std::chrono::steady_clock::now() >= begun + 99ms);
    CHECK_FALSE(door.try_lock());
    CHECK_FALSE(door.try_lock_for(-1ms));
    CHECK_FALSE(door.try_lock_until(std::chrono::system_clock::time_point::min()));
    CHECK_FALSE(door.try_lock_shared());
    CHECK_FALSE(door.try_lock_shared_until(std::chrono::system_clock::now() + 1ms));
  }}.join();
  guard.unlock();
  CHECK(guard.try_lock_until(std::chrono::steady_clock::time_point::max()));
}

TEST_CASE("mutex: readers and a semaphore's holders each have their own lock") {
  const node member{alone()};
  mutex table{member, "table"};
  {
    const std::shared_lock reading{table};
    CHECK(on_other_thread([&] { return std::shared_lock{table, patience}.owns_lock(); }));
    CHECK(table.valid());
    CHECK_FALSE(is_free(member, "table", 0ms));
  }
  CHECK(is_free(member, "table", patience));
  mutex pool{member, "pool", {.note = "n", .holders = 2, .more_keys = {"tap", "drain"}}};
  const std::scoped_lock first{pool};
  const auto token = pool.token();
  {
    const std::unique_lock again{pool, std::try_to_lock};
    CHECK(pool.token() == token);
    CHECK(on_other_thread([&] { return std::unique_lock{pool, patience}.owns_lock(); }));
  }
  CHECK(pool.token() == token);
  CHECK_FALSE(is_free(member, "drain", 0ms));
  mutex number{member, "\"pool\"", {.json_keys = true}};
  CHECK_FALSE(on_other_thread([&] { return number.try_lock(); }));
}

TEST_CASE("mutex: misuse throws, and leaves the lock with its holder") {
  const node member{alone()};
  mutex door{member, "k"};
  CHECK(thrown_by([&] { door.unlock(); }) == PAXTOR_INVALID);
  const std::scoped_lock guard{door};
  mutex table{member, "table"};
  const std::shared_lock reading{table};
  CHECK(thrown_by([&] { table.lock(); }) == PAXTOR_DEADLOCK);
  CHECK_FALSE(table.try_lock());
  CHECK_FALSE(table.try_lock_for(20ms));
  std::jthread{[&] {
    CHECK_FALSE(door.valid());
    CHECK(thrown_by([&] { door.unlock(); }) == PAXTOR_INVALID);
    CHECK(thrown_by([&] { (void)door.token(); }) == PAXTOR_INVALID);
    CHECK(thrown_by([&] { (void)door.get_stop_token(); }) == PAXTOR_INVALID);
  }}.join();
  CHECK(thrown_by([&] { mutex{member, std::string{"a\0b", 3}}.lock(); }) == PAXTOR_INVALID);
  CHECK(thrown_by([&] { mutex{member, "a", {.holders = 0}}.lock(); }) == PAXTOR_INVALID);
  CHECK(thrown_by([&] { mutex{member, "a", {.lock_delay = 1h}}.lock(); }) == PAXTOR_INVALID);
  CHECK(holds_in_child([&] {
    door.unlock();
    return !door.valid() && thrown_by([&] { (void)door.token(); }) == PAXTOR_FORKED
           && thrown_by([&] { door.lock(); }) == PAXTOR_FORKED;
  }));
  CHECK(door.valid());
  CHECK_FALSE(is_free(member, "k", 0ms));
}

TEST_CASE("mutex: a stop token ends a wait, and so does leave") {
  const node member{alone()};
  mutex door{member, "k"};
  REQUIRE(door.lock(std::stop_token{}));
  for (int round = 0; round < 20; ++round) {
    std::latch started{1};
    const std::jthread waiter{[&](const std::stop_token& cancel) {
      started.count_down();
      CHECK_FALSE(door.lock(cancel));
      CHECK_FALSE(door.valid());
    }};
    started.wait();
  }
  door.unlock();
  const std::scoped_lock guard{door};
  const std::jthread waiter{
    [&] { CHECK(thrown_by([&] { (void)door.try_lock_for(patience); }) == PAXTOR_NOT_JOINED); }};
  member.leave();
  CHECK(door.valid());
}

TEST_CASE("mutex: its stop token stops at an unlock, and when the cluster is lost") {
  const two_nodes cluster;
  mutex bounded{cluster.client, "bounded", {.note = "host:80"}};
  mutex strict{cluster.client, "strict", {.strict = true}};
  observer watching{cluster.voter, "bounded"};
  const std::scoped_lock strictly{strict};
  std::unique_lock guard{bounded};
  const auto earlier = bounded.get_stop_token();
  CHECK_FALSE(earlier.stop_requested());
  guard.unlock();
  CHECK(earlier.stop_requested());
  guard.lock();
  observer::report report;
  while (report.holders.empty() || report.holders.front().token != bounded.token())
    report = watching.next(patience).value();
  CHECK(report.current);
  CHECK(report.holders.size() == 1);
  CHECK(report.holders.front().node == "client");
  CHECK(report.holders.front().note == "host:80");
  CHECK_FALSE(watching.next(1ms).has_value());
  const auto token = bounded.get_stop_token();
  CHECK_FALSE(token.stop_requested());
  std::latch told{1};
  const std::stop_callback on_loss{token, [&told] { told.count_down(); }};
  cluster.voter.leave();
  told.wait();
  CHECK_FALSE(bounded.valid());
  guard.unlock();
  CHECK(strict.valid());
  CHECK_FALSE(strict.get_stop_token().stop_requested());
  CHECK(thrown_by([&] { (void)watching.next(); }) == PAXTOR_NOT_JOINED);
}

} // namespace paxtor::thread_tests::of_mutex
