// What the C interface offers to runtimes with tasks: nested locks, queues, and quick calls.

#include <algorithm>
#include <array>
#include <cstdlib>
#include <latch>

#include "test/threads/c_calls.hpp"

namespace paxtor::thread_tests::c_runtime {

using handles = std::vector<paxtor_handle>;

paxtor_lock_options reentrant(std::uint64_t caller = paxtor_thread_caller()) {
  auto options = defaults();
  options.flags = PAXTOR_REENTRANT;
  options.caller = caller;
  return options;
}

struct queue {
  queue() { REQUIRE(paxtor_open_queue(&handle.value) == PAXTOR_OK); }

  [[nodiscard]] handles take(std::uint32_t capacity = 8, int timeout_ms = patience_ms) const {
    paxtor_wait(handle.value, timeout_ms);
    handles result(capacity);
    std::uint32_t count = 0;
    CHECK(paxtor_read_queue(handle.value, result.data(), capacity, &count) == PAXTOR_OK);
    result.resize(count);
    return result;
  }

  detail::scoped_handle handle;
};

TEST_CASE("c: a reentrant caller gets its key again, which is free after the last release") {
  const node member{alone()};
  const auto outer = acquire(member, "k", reentrant());
  const auto inner = acquire(member, "k", reentrant());
  CHECK(grant_of(inner).token == grant_of(outer).token);
  CHECK(grant_of(inner).time_left_ms <= 60'000);
  CHECK(on_other_thread([&] { return try_once(member, "k", reentrant()); }) == PAXTOR_BUSY);
  const std::array<std::uint64_t, 2> this_thread{paxtor_thread_caller(), 0};
  auto task = reentrant(5);
  task.blocked_callers = this_thread.data();
  CHECK(attempt(member, "k", patience_ms, task) == PAXTOR_DEADLOCK);
  auto own = task;
  own.caller = paxtor_thread_caller();
  CHECK(attempt(member, "k", patience_ms, own) == PAXTOR_DEADLOCK);
  task.outer_callers = std::exchange(task.blocked_callers, nullptr);
  CHECK(attempt(member, "k", patience_ms, task) == PAXTOR_OK);
  CHECK(paxtor_release(outer) == PAXTOR_OK);
  CHECK(try_once(member, "k") == PAXTOR_BUSY);
  CHECK(paxtor_check(inner) == PAXTOR_OK);
  CHECK(paxtor_release(inner) == PAXTOR_OK);
  CHECK(try_once(member, "k") == PAXTOR_OK);
}

TEST_CASE("c: a release frees the keys that no inner lock has, before it returns") {
  const two_nodes cluster;
  for (const auto strict : {0U, PAXTOR_STRICT}) {
    const std::array<const char*, 2> second{"b", nullptr};
    auto both = reentrant();
    both.flags |= strict;
    both.more_keys = second.data();
    const auto outer = acquire(cluster.client, "a", both);
    const auto inner = acquire(cluster.client, "b", reentrant());
    CHECK(paxtor_release(outer) == PAXTOR_OK);
    CHECK(try_once(cluster.voter, "a") == PAXTOR_OK);
    CHECK(try_once(cluster.voter, "b") == PAXTOR_BUSY);
    CHECK(attempt(cluster.client, "a", patience_ms, reentrant()) == PAXTOR_OK);
    CHECK(paxtor_release(inner) == PAXTOR_OK);
    CHECK(try_once(cluster.voter, "b") == PAXTOR_OK);
  }
}

TEST_CASE("c: of two callers on two nodes that wait for each other, one is refused") {
  const two_nodes cluster;
  std::latch both_hold{2};
  const auto cross = [&](const node& member, const char* own, const char* other) {
    const auto first = acquire(member, own, reentrant());
    both_hold.arrive_and_wait();
    const int status = attempt(member, other, patience_ms, reentrant());
    paxtor_release(first);
    return status;
  };
  int there = PAXTOR_FAILED;
  std::thread rival{[&] { there = cross(cluster.client, "a", "b"); }};
  const int here = cross(cluster.voter, "b", "a");
  rival.join();
  CHECK(std::set{here, there} == std::set<int>{PAXTOR_OK, PAXTOR_DEADLOCK});
}

TEST_CASE("c: a loss ends the wait for a nested lock, and no release waits for the cluster") {
  const two_nodes cluster;
  const auto taken = acquire(cluster.client, "taken");
  const auto outer = acquire(cluster.client, "outer", reentrant());
  const auto borrowed = acquire(cluster.client, "outer", reentrant());
  const auto unrelated = request(cluster.client, "taken");
  cluster.voter.leave();
  CHECK(attempt(cluster.client, "taken", PAXTOR_FOREVER, reentrant()) == PAXTOR_OWNERSHIP_LOST);
  CHECK(attempt(cluster.client, "outer", PAXTOR_FOREVER, reentrant()) == PAXTOR_OWNERSHIP_LOST);
  CHECK(paxtor_check(borrowed) == PAXTOR_OWNERSHIP_LOST);
  CHECK(paxtor_check(unrelated) == PAXTOR_PENDING);
  for (const auto lock : {taken, outer, borrowed, unrelated})
    CHECK(paxtor_start_release(lock, 0) == PAXTOR_OK);
}

TEST_CASE("c: when a release has returned, another node finds the key free") {
  const two_nodes cluster;
  auto options = defaults();
  for (int round = 0; round < 200; ++round) {
    options.flags = round % 4 == 0 ? PAXTOR_STRICT : 0;
    REQUIRE(attempt(cluster.client, "k", patience_ms, options) == PAXTOR_OK);
    REQUIRE(try_once(cluster.voter, "k") == PAXTOR_OK);
  }
}

TEST_CASE("c: locks cost no thread and no descriptor, and one queue tells of them all") {
  const node member{alone()};
  const queue news;
  const int descriptor = descriptor_of(news.handle.value);
  const auto descriptors = entries_of("/proc/self/fd").size();
  const auto threads = entries_of("/proc/self/task").size();
  std::set<paxtor_handle> locks;
  for (int key = 0; key < 2000; ++key)
    CHECK(paxtor_notify(*locks.insert(request(member, std::to_string(key).c_str())).first,
                        news.handle.value)
          == PAXTOR_OK);
  std::multiset<paxtor_handle> told;
  const auto take_until = [&](std::size_t count) {
    for (told.clear(); told.size() < count;) {
      REQUIRE(is_readable(descriptor, patience_ms));
      for (const auto number : news.take(100))
        told.insert(number);
    }
    CHECK_FALSE(is_readable(descriptor));
  };
  take_until(locks.size());
  CHECK(std::ranges::equal(told, locks));
  CHECK(entries_of("/proc/self/fd").size() < descriptors + 10);
  CHECK(entries_of("/proc/self/task").size() < threads + 10);
  std::size_t pending = 0;
  for (const auto lock : locks) {
    CHECK(paxtor_wait(lock, 0) == PAXTOR_OK);
    CHECK(paxtor_notify(lock, news.handle.value) == PAXTOR_OK);
    pending += paxtor_start_release(lock, news.handle.value) == PAXTOR_PENDING ? 1 : 0;
  }
  CHECK(pending > 0);
  take_until(pending);
  CHECK(std::set(told.begin(), told.end()).size() == pending);
  CHECK(paxtor_notify(news.handle.value, news.handle.value) == PAXTOR_INVALID);
  CHECK(paxtor_start_release(news.handle.value, 0) == PAXTOR_INVALID);
  ::close(descriptor);
}

TEST_CASE("c: a node that has started to join keeps trying until the cluster is there") {
  const auto address = two_nodes::free_address();
  const std::vector<std::string> options{"voters=v=" + address, "guardian=off", "log_level=off",
                                         "join_timeout=1s"};
  paxtor_handle joining = 0;
  REQUIRE(paxtor_start_join(detail::c_texts(options).data(), &joining) == PAXTOR_OK);
  paxtor_handle lock = 0;
  CHECK(paxtor_acquire(joining, "k", PAXTOR_FOREVER, nullptr, &lock) == PAXTOR_UNREACHABLE);
  CHECK(paxtor_wait(joining, patience_ms) == PAXTOR_UNREACHABLE);
  CHECK(last_error_has(address));
  CHECK(paxtor_release(joining) == PAXTOR_INVALID);
  const node voter{{options[0], "listen=" + address, "guardian=off", "name=v", "memory",
                    "first_start", "log_level=off"}};
  for (int waited = 0; waited < patience_ms && paxtor_check(joining) != PAXTOR_OK; waited += 10)
    ::poll(nullptr, 0, 10);
  CHECK(paxtor_acquire(joining, "k", patience_ms, nullptr, &lock) == PAXTOR_OK);
  CHECK(paxtor_lose_locks(joining) == PAXTOR_INVALID);
  CHECK(paxtor_release(lock) == PAXTOR_OK);
  CHECK(paxtor_leave(joining) == PAXTOR_OK);
  CHECK(paxtor_leave(joining) == PAXTOR_NOT_JOINED);

  REQUIRE(paxtor_start_join(detail::c_texts({"tll=5s"}).data(), &joining) == PAXTOR_OK);
  CHECK(paxtor_wait(joining, patience_ms) == PAXTOR_INVALID);
  CHECK(paxtor_acquire(joining, "k", 0, nullptr, &lock) == PAXTOR_INVALID);
  CHECK(paxtor_leave(joining) == PAXTOR_OK);
}

TEST_CASE("c: nodes that share a name or a port through their variables all join") {
  const two_nodes cluster;
  const auto address = two_nodes::free_address();
  ::setenv("PAXTOR_HEALTH", address.c_str(), 1);
  ::setenv("PAXTOR_NAME", "worker", 1);
  const auto join = [&](std::vector<std::string> own) {
    return thrown_by([&] { const node member{cluster.options(own)}; });
  };
  const node first{cluster.options({})};
  CHECK(join({"join_timeout=1h"}) == PAXTOR_OK);
  CHECK(join({"health=" + address}) == PAXTOR_CANNOT_OPEN);
  CHECK(join({"name=worker", "join_timeout=20s"}) == PAXTOR_NAME_TAKEN);
  ::unsetenv("PAXTOR_HEALTH");
  ::unsetenv("PAXTOR_NAME");
}

TEST_CASE("c: a test takes the locks away, and reads the log") {
  detail::scoped_handle log;
  REQUIRE(paxtor_open_log(&log.value) == PAXTOR_OK);
  auto options = alone();
  options.emplace_back("log_level=info");
  const node member{options};
  paxtor_log_line line{};
  line.size = sizeof line;
  while (!std::string_view{line.text}.starts_with("joined the cluster")) {
    REQUIRE(paxtor_wait(log.value, patience_ms) == PAXTOR_OK);
    REQUIRE(paxtor_read_log(log.value, &line) == PAXTOR_OK);
  }
  CHECK(line.level == 2);
  auto strictly = defaults();
  strictly.flags = PAXTOR_STRICT;
  const auto strict = acquire(member, "strict", strictly);
  const auto bounded = acquire(member, "k", reentrant());
  CHECK(paxtor_lose_locks(member.native_handle()) == PAXTOR_OK);
  CHECK(paxtor_check(bounded) == PAXTOR_OWNERSHIP_LOST);
  CHECK(paxtor_check(strict) == PAXTOR_OK);
  CHECK(try_once(member, "k") == PAXTOR_OK);
  for (const auto lock : {strict, bounded})
    CHECK(paxtor_release(lock) == PAXTOR_OK);
}

} // namespace paxtor::thread_tests::c_runtime
