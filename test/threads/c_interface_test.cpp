#include <array>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <latch>
#include <set>
#include <string_view>
#include <utility>

#include "test/threads/c_calls.hpp"

namespace paxtor::thread_tests::c_interface {

// Programs that were compiled against a release rely on these.
static_assert(sizeof(paxtor_grant) == 24 && offsetof(paxtor_grant, token) == 8);
static_assert(sizeof(paxtor_holder) == 552 && offsetof(paxtor_holder, note) == 288);
static_assert(offsetof(paxtor_lock_options, caller) == 24);
static_assert(PAXTOR_OWNERSHIP_LOST == 5 && PAXTOR_FORKED == 7 && PAXTOR_FAILED == 14);

TEST_CASE("c: threads count under one lock, and its tokens grow") {
  const node member{alone()};
  int counter = 0;
  std::uint64_t last_token = 0;
  const auto count = [&] {
    for (int round = 0; round < 20; ++round) {
      const auto lock = acquire(member, "counter");
      const int seen = counter;
      const auto token = grant_of(lock).token;
      CHECK(token > std::exchange(last_token, token));
      counter = seen + 1;
      CHECK(paxtor_release(lock) == PAXTOR_OK);
    }
  };
  {
    const std::array threads{std::jthread{count}, std::jthread{count}, std::jthread{count},
                             std::jthread{count}};
  }
  CHECK(counter == 80);
}

TEST_CASE("c: a held key refuses others, and is free as soon as any thread has released it") {
  const node member{alone()};
  const auto lock = acquire(member, "k");
  CHECK(paxtor_check(lock) == PAXTOR_OK);
  CHECK(paxtor_wait(lock, PAXTOR_FOREVER) == PAXTOR_OK);
  CHECK(paxtor_wait_lost(lock, 1) == PAXTOR_OK);
  CHECK(grant_of(lock).time_left_ms > 1000);
  CHECK(grant_of(lock).time_left_ms <= 60'000);
  CHECK(try_once(member, "k") == PAXTOR_BUSY);
  CHECK(attempt(member, "k", 20) == PAXTOR_TIMED_OUT);
  CHECK(on_other_thread([&] { return paxtor_release(lock); }) == PAXTOR_OK);
  for (int round = 0; round < 100; ++round)
    REQUIRE(try_once(member, "k") == PAXTOR_OK);
  CHECK(attempt(member, "k", INT64_MAX) == PAXTOR_OK);
}

TEST_CASE("c: a descriptor is readable while there is news, and a withdrawn request gets nothing") {
  const node member{alone()};
  const auto before = entries_of("/proc/self/fd");
  const auto first = acquire(member, "k");
  const auto withdrawn = request(member, "k");
  const auto second = request(member, "k");
  const int descriptor = descriptor_of(second);
  CHECK(paxtor_wait(second, 20) == PAXTOR_PENDING);
  CHECK(paxtor_check(second) == PAXTOR_PENDING);
  CHECK(paxtor_wait_lost(second, PAXTOR_FOREVER) == PAXTOR_INVALID);
  paxtor_grant grant{sizeof(paxtor_grant), 0, 0, 0};
  CHECK(paxtor_read_grant(second, 0, &grant) == PAXTOR_INVALID);
  CHECK_FALSE(is_readable(descriptor));
  std::jthread waiter{[&] { CHECK(paxtor_wait(withdrawn, PAXTOR_FOREVER) == PAXTOR_INVALID); }};
  CHECK(paxtor_release(withdrawn) == PAXTOR_OK);
  waiter.join();
  CHECK(paxtor_release(first) == PAXTOR_OK);
  CHECK(is_readable(descriptor, patience_ms));
  const int late = descriptor_of(second);
  CHECK(is_readable(late));
  CHECK(paxtor_check(second) == PAXTOR_PENDING);
  CHECK(paxtor_wait(second, 0) == PAXTOR_OK);
  CHECK_FALSE(is_readable(descriptor));
  CHECK(paxtor_release(second) == PAXTOR_OK);
  CHECK(is_readable(descriptor));
  CHECK(::close(descriptor) == 0);
  CHECK(::close(late) == 0);
  CHECK(entries_of("/proc/self/fd").size() <= before.size());
}

TEST_CASE("c: a descriptor that is first opened after the news is readable") {
  const node member{alone()};
  const auto lock = acquire(member, "k");
  paxtor_handle refused = 0;
  REQUIRE(paxtor_request(member.native_handle(), "k", 0, nullptr, &refused) == PAXTOR_OK);
  CHECK(paxtor_wait(refused, patience_ms) == PAXTOR_BUSY);
  const int descriptor = descriptor_of(refused);
  CHECK(is_readable(descriptor));
  ::close(descriptor);
  for (const auto handle : {refused, lock})
    paxtor_release(handle);
}

TEST_CASE("c: several keys, semaphores, readers and JSON keys") {
  const node member{alone()};
  const auto other = acquire(member, "a", [] {
    auto options = defaults();
    options.holders = 2;
    return options;
  }());
  auto options = defaults();
  const std::array<const char*, 2> more{"a", nullptr};
  options.more_keys = more.data();
  CHECK(try_once(member, "z", options) == PAXTOR_BUSY);
  options.holders = 2;
  const auto both = acquire(member, "z", options);
  CHECK(grant_of(both, 0).slot == 0);
  CHECK(grant_of(both, 1).slot == 1);
  paxtor_grant grant{sizeof(paxtor_grant), 0, 0, 0};
  CHECK(paxtor_read_grant(both, 2, &grant) == PAXTOR_INVALID);
  CHECK(try_once(member, "z", options) == PAXTOR_BUSY);

  options = defaults();
  options.holders = PAXTOR_SHARED;
  const auto reader = acquire(member, "42", options);
  CHECK(try_once(member, "42", options) == PAXTOR_OK);
  options = defaults();
  options.flags = PAXTOR_JSON_KEYS;
  CHECK(try_once(member, "43", options) == PAXTOR_OK);
  CHECK(try_once(member, "42", options) == PAXTOR_BUSY);
  CHECK(try_once(member, "\"42\"", options) == PAXTOR_BUSY);
  CHECK(try_once(member, "no JSON", options) == PAXTOR_INVALID);
  for (const auto lock : {other, both, reader})
    paxtor_release(lock);
}

TEST_CASE("c: a caller that would wait for itself is refused, and no other") {
  const node member{alone()};
  const node other_cluster{alone()};
  auto mine = defaults();
  mine.caller = 7;
  auto reading = mine;
  reading.holders = PAXTOR_SHARED;
  const auto exclusive = acquire(member, "w", mine);
  const auto shared = acquire(member, "r", reading);
  CHECK(attempt(member, "w", patience_ms, mine) == PAXTOR_DEADLOCK);
  CHECK(attempt(member, "w", patience_ms, reading) == PAXTOR_DEADLOCK);
  CHECK(attempt(member, "r", patience_ms, mine) == PAXTOR_DEADLOCK);
  CHECK(attempt(member, "r", patience_ms, reading) == PAXTOR_DEADLOCK);
  CHECK(try_once(member, "w", mine) == PAXTOR_BUSY);
  CHECK(attempt(other_cluster, "w", patience_ms, mine) == PAXTOR_OK);
  const std::array<const char*, 2> more{"w", nullptr};
  auto two_keys = mine;
  two_keys.more_keys = more.data();
  CHECK(attempt(member, "free", patience_ms, two_keys) == PAXTOR_DEADLOCK);
  auto another = defaults();
  another.caller = 8;
  paxtor_handle waiting = 0;
  CHECK(paxtor_request(member.native_handle(), "w", patience_ms, &another, &waiting) == PAXTOR_OK);
  CHECK(attempt(member, "w", 20, another) == PAXTOR_TIMED_OUT);
  for (const auto lock : {waiting, exclusive, shared})
    paxtor_release(lock);
  CHECK(attempt(member, "w", patience_ms, mine) == PAXTOR_OK);
}

TEST_CASE("c: wrong arguments and stale handles get an error") {
  const node member{alone()};
  const auto joined = member.native_handle();
  paxtor_handle result = 0;
  CHECK(paxtor_join(nullptr, nullptr) == PAXTOR_INVALID);
  CHECK(paxtor_acquire(joined, "k", 0, nullptr, nullptr) == PAXTOR_INVALID);
  CHECK(paxtor_acquire(0, "k", 0, nullptr, &result) == PAXTOR_NOT_JOINED);
  CHECK(attempt(member, nullptr, 0) == PAXTOR_INVALID);
  CHECK(last_error_has("'key' is NULL"));
  CHECK(on_other_thread([] { return *paxtor_last_error(); }) == '\0');
  CHECK(attempt(member, "\xff", 0) == PAXTOR_INVALID);
  CHECK(attempt(member, std::string(5000, 'k').c_str(), 0) == PAXTOR_INVALID);
  CHECK(attempt(member, "k", -2) == PAXTOR_INVALID);
  const std::string long_note(257, 'n');
  std::vector wrong(9, defaults());
  wrong[0].size = offsetof(paxtor_lock_options, outer_callers) - 1;
  wrong[1].size = 1U << 20U;
  wrong[2].flags = 8;
  wrong[3].holders = (std::uint64_t{1} << 32U) + 1;
  wrong[4].lock_delay_ms = -1;
  wrong[5].lock_delay_ms = 600'001;
  wrong[6].note = long_note.c_str();
  wrong[7].flags = PAXTOR_REENTRANT;
  // Nothing ends this list.
  const std::vector<const char*> many_keys(64, "k");
  wrong[8].more_keys = many_keys.data();
  for (const auto& options : wrong)
    CHECK(attempt(member, "k", patience_ms, options) == PAXTOR_INVALID);
  CHECK(paxtor_observe(joined, "\xff", 0, &result) == PAXTOR_INVALID);
  CHECK(paxtor_observe(joined, "k", PAXTOR_STRICT, &result) == PAXTOR_INVALID);

  const auto stale = acquire(member, "k");
  paxtor_holder holder{};
  holder.size = sizeof holder;
  CHECK(paxtor_read_holder(stale, 0, &holder) == PAXTOR_INVALID);
  CHECK(paxtor_read_grant(stale, 0, nullptr) == PAXTOR_INVALID);
  CHECK(paxtor_descriptor(stale, nullptr) == PAXTOR_INVALID);
  CHECK(paxtor_leave(stale) == PAXTOR_NOT_JOINED);
  CHECK(paxtor_release(joined) == PAXTOR_INVALID);
  CHECK(paxtor_release(stale) == PAXTOR_OK);
  const auto next = acquire(member, "k");
  CHECK(paxtor_release(stale) == PAXTOR_INVALID);
  CHECK(paxtor_check(stale) == PAXTOR_INVALID);
  CHECK(paxtor_wait(stale, PAXTOR_FOREVER) == PAXTOR_INVALID);
  CHECK(paxtor_release(0) == PAXTOR_INVALID);
  CHECK(try_once(member, "k") == PAXTOR_BUSY);
  paxtor_release(next);
}

TEST_CASE("c: a program of a later release may pass larger structs") {
  const node member{alone()};
  struct {
    paxtor_lock_options known = defaults();
    std::uint64_t later = 1;
  } options;
  options.known.size = sizeof options;
  CHECK(attempt(member, "k", 0, options.known) == PAXTOR_INVALID);
  options.later = 0;
  const auto lock = acquire(member, "k", options.known);
  struct {
    paxtor_grant known{};
    std::uint64_t later = 1;
    std::uint64_t beyond = 1;
  } grant;
  CHECK(paxtor_read_grant(lock, 0, &grant.known) == PAXTOR_INVALID);
  grant.known.size = sizeof grant - sizeof grant.beyond;
  CHECK(paxtor_read_grant(lock, 0, &grant.known) == PAXTOR_OK);
  CHECK(grant.known.size == sizeof grant - sizeof grant.beyond);
  CHECK(grant.known.token != 0);
  CHECK(grant.later == 0);
  CHECK(grant.beyond == 1);
  paxtor_release(lock);
}

TEST_CASE("c: join takes options and variables, and names a wrong one") {
  const auto join = [](std::vector<std::string> options) {
    return thrown_by([&] { const node member{options}; });
  };
  CHECK(join({"alone", "tll=5s"}) == PAXTOR_INVALID);
  CHECK(last_error_has("did you mean \"ttl\""));
  CHECK(join({"alone", "=5s"}) == PAXTOR_INVALID);
  CHECK(join({"alone", "drain_on_sigterm=5s"}) == PAXTOR_INVALID);
  CHECK(join({"voters=v=" + two_nodes::free_address(), "join-timeout=50ms", "guardian=off"})
        == PAXTOR_TIMED_OUT);
  ::setenv("PAXTOR_TTL", "1ms", 1);
  CHECK(join({"alone"}) == PAXTOR_INVALID);
  CHECK(last_error_has("PAXTOR_TTL"));
  CHECK(join(alone()) == PAXTOR_OK);
  ::unsetenv("PAXTOR_TTL");
}

TEST_CASE("c: a node installs no signal handler, and its threads take no signal") {
  const auto handlers = [] {
    std::vector<void (*)(int)> result;
    for (int number = 1; number < SIGRTMIN - 2; ++number) {
      struct sigaction action {};
      ::sigaction(number, nullptr, &action);
      result.push_back(action.sa_handler);
    }
    return result;
  };
  const auto handlers_before = handlers();
  std::thread{[] {}}.join(); // ThreadSanitizer starts a thread of its own with the first one.
  const auto threads_before = entries_of("/proc/self/task");
  ::setenv("PAXTOR_DRAIN_ON_SIGTERM", "5s", 1);
  {
    const node member{alone()};
    CHECK(attempt(member, "k", patience_ms) == PAXTOR_OK);
    CHECK(handlers() == handlers_before);
    for (const auto& thread : entries_of("/proc/self/task")) {
      std::ifstream status{thread + "/status"};
      for (std::string line; !threads_before.contains(thread) && std::getline(status, line);)
        if (line == "Threads:\t0") // It has just ended, and shows no mask.
          break;
        else if (line.starts_with("SigBlk:"))
          CHECK((std::stoull(line.substr(7), nullptr, 16) >> (SIGINT - 1) & 1U) == 1);
    }
  }
  ::unsetenv("PAXTOR_DRAIN_ON_SIGTERM");
}

TEST_CASE("c: an observer reports each holder with its node, note and token") {
  auto options = alone();
  options.emplace_back("name=lighthouse");
  const node member{options};
  paxtor_handle observer = 0;
  REQUIRE(paxtor_observe(member.native_handle(), "leader", 0, &observer) == PAXTOR_OK);
  const int descriptor = descriptor_of(observer);
  CHECK(is_readable(descriptor, patience_ms));
  CHECK(await_report(observer, [](const auto& read) { return read.current; }).count == 0);
  CHECK(paxtor_wait(observer, 20) == PAXTOR_PENDING);
  CHECK_FALSE(is_readable(descriptor));
  const std::string note(256, 'n');
  auto campaign = defaults();
  campaign.note = note.c_str();
  const auto lock = acquire(member, "leader", campaign);
  auto leader = await_report(observer, [](const auto& read) { return read.count == 1; });
  CHECK(std::string{leader.node} == "lighthouse");
  CHECK(std::string{leader.note} == note);
  CHECK(leader.token == grant_of(lock).token);
  paxtor_release(lock);
  CHECK(is_readable(descriptor, patience_ms));
  CHECK(paxtor_read_holder(observer, 0, &leader) == PAXTOR_OK);
  CHECK(leader.count == 1);
  CHECK(await_report(observer, [](const auto& read) { return read.count == 0; }).token == 0);
  member.leave();
  CHECK(paxtor_wait(observer, PAXTOR_FOREVER) == PAXTOR_NOT_JOINED);
  CHECK(paxtor_release(observer) == PAXTOR_OK);
  ::close(descriptor);
}

TEST_CASE("c: leave ends the waits, and keeps a held lock until its release") {
  const two_nodes cluster;
  const auto held = acquire(cluster.client, "k");
  const auto waiting = request(cluster.client, "k");
  const auto unseen = request(cluster.client, "unseen");
  const auto of_other_node = request(cluster.voter, "k");
  const int descriptor = descriptor_of(unseen);
  CHECK(is_readable(descriptor, patience_ms));
  std::jthread waiter{[&] { CHECK(paxtor_wait(waiting, PAXTOR_FOREVER) == PAXTOR_NOT_JOINED); }};
  CHECK(paxtor_leave(cluster.client.native_handle()) == PAXTOR_OK);
  waiter.join();
  CHECK(paxtor_leave(cluster.client.native_handle()) == PAXTOR_NOT_JOINED);
  CHECK(paxtor_wait(unseen, 0) == PAXTOR_NOT_JOINED);
  CHECK(attempt(cluster.voter, "unseen", patience_ms) == PAXTOR_OK);
  CHECK(attempt(cluster.client, "other", 0) == PAXTOR_NOT_JOINED);
  CHECK(paxtor_wait(of_other_node, 100) == PAXTOR_PENDING);
  CHECK(paxtor_check(held) == PAXTOR_OK);
  const auto same_name = cluster.options({"name=client"});
  CHECK(paxtor_release(held) == PAXTOR_OK);
  CHECK(paxtor_wait(of_other_node, patience_ms) == PAXTOR_OK);
  CHECK(thrown_by([&] { const node again{same_name}; }) == PAXTOR_OK);
  for (const auto lock : {waiting, unseen, of_other_node})
    CHECK(paxtor_release(lock) == PAXTOR_OK);
  ::close(descriptor);
}

TEST_CASE("c: leave does not wait for a thread that has used the node and lives on") {
  const node member{alone()};
  std::latch used{1};
  std::latch left{1};
  const std::jthread user{[&] {
    CHECK(attempt(member, "k", patience_ms) == PAXTOR_OK);
    used.count_down();
    left.wait();
  }};
  used.wait();
  CHECK(paxtor_leave(member.native_handle()) == PAXTOR_OK);
  left.count_down();
}

TEST_CASE("c: without the cluster a holder is told in time, and a strict one keeps its lock") {
  const two_nodes cluster;
  auto strictly = defaults();
  strictly.flags = PAXTOR_STRICT;
  const auto strict = acquire(cluster.client, "strict", strictly);
  const auto bounded = acquire(cluster.client, "bounded");
  const auto token = grant_of(bounded).token;
  const auto unseen = request(cluster.client, "unseen");
  paxtor_handle observer = 0;
  REQUIRE(paxtor_observe(cluster.client.native_handle(), "strict", 0, &observer) == PAXTOR_OK);
  await_report(observer, [](const auto& read) { return read.current; });
  const std::array descriptors{descriptor_of(bounded), descriptor_of(unseen)};
  CHECK(is_readable(descriptors[1], patience_ms));
  cluster.voter.leave();
  std::jthread waiter{
    [&] { CHECK(paxtor_wait_lost(bounded, PAXTOR_FOREVER) == PAXTOR_OWNERSHIP_LOST); }};
  CHECK(is_readable(descriptors[0], patience_ms));
  waiter.join();
  CHECK(paxtor_check(bounded) == PAXTOR_OWNERSHIP_LOST);
  CHECK(paxtor_wait(bounded, 0) == PAXTOR_OWNERSHIP_LOST);
  CHECK(is_readable(descriptors[0]));
  CHECK(grant_of(bounded).time_left_ms == 0);
  CHECK(grant_of(bounded).token == token);
  CHECK(paxtor_release(bounded) == PAXTOR_OK);
  // This outlasts the lease. The grant that the program has not seen must not end the process.
  CHECK(paxtor_wait_lost(strict, 2500) == PAXTOR_OK);
  CHECK(grant_of(strict).time_left_ms == INT64_MAX);
  CHECK(paxtor_wait(unseen, 0) == PAXTOR_OWNERSHIP_LOST);
  CHECK(await_report(observer, [](const auto& read) { return !read.current; }).count == 1);
  CHECK(attempt(cluster.client, "other", 0) == PAXTOR_UNREACHABLE);
  for (const auto handle : {strict, unseen, observer})
    paxtor_release(handle);
  for (const int descriptor : descriptors)
    ::close(descriptor);
}

TEST_CASE("c: a child of fork holds nothing, is told so, and frees nothing") {
  const node member{alone()};
  const auto lock = acquire(member, "k");
  CHECK(holds_in_child([&] {
    paxtor_handle result = 0;
    const std::set statuses{paxtor_check(lock),
                            paxtor_check(member.native_handle()),
                            paxtor_wait_lost(lock, PAXTOR_FOREVER),
                            paxtor_acquire(member.native_handle(), "other", 0, nullptr, &result),
                            paxtor_release(lock),
                            paxtor_leave(member.native_handle()),
                            paxtor_join(nullptr, &result)};
    return statuses == std::set<int>{PAXTOR_FORKED};
  }));
  CHECK(paxtor_check(lock) == PAXTOR_OK);
  CHECK(try_once(member, "k") == PAXTOR_BUSY);
  // The node runs on until its last lock is released.
  member.leave();
  CHECK(holds_in_child([] {
    paxtor_handle result = 0;
    return paxtor_join(nullptr, &result) == PAXTOR_FORKED;
  }));
  paxtor_release(lock);
}

} // namespace paxtor::thread_tests::c_interface
