// R21, in a model of a process whose messages take other amounts of memory than they count.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <random>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/session/singleton/memory_rule.hpp"

namespace memory_rule_test {

using namespace paxtor::session;
using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t mib = 1 << 20;
constexpr std::uint64_t limit = 512 * mib;

/// Its allocator keeps what is freed until a trim, and it fills memory at 1 GB a second.
struct process {
  /// Returns whether the queue has taken it.
  bool offer(std::size_t queue) {
    if (until_reading <= 0us)
      read();
    until_reading -= std::chrono::microseconds{takes / 1000};
    if (!allowance.with_floor(floor, waiting * counts).has_room(queues[queue] * counts))
      return false;
    ++queues[queue];
    ++waiting;
    heap = std::max(heap, waiting * takes);
    peak = std::max(peak, own + heap);
    return true;
  }

  void read() {
    const auto judge = [this] {
      const auto used = own + heap;
      return rule.on_reading({used, limit - std::min(used, limit)}, waiting * counts);
    };
    auto verdict = judge();
    if (verdict.wants_trim && trims) {
      heap = waiting * takes;
      verdict = judge();
    }
    allowance = verdict.allowance;
    floor = verdict.floor;
    until_reading = verdict.next_reading;
  }

  /// Offers twice the limit.
  void flood() {
    for (std::uint64_t sent = 0; sent * takes < 2 * limit; ++sent)
      offer(sent % queues.size());
  }

  void finish() {
    std::ranges::fill(queues, 0);
    waiting = 0;
    until_reading = {};
  }

  std::uint64_t own = 12 * mib;
  /// Of one message.
  std::uint64_t counts = 100'000;
  std::uint64_t takes = 100'000;
  std::vector<std::uint64_t> queues{0};
  std::uint64_t waiting = 0;
  std::uint64_t heap = 0;
  std::uint64_t peak = 0;
  bool trims = true;
  std::uint64_t floor = 0;
  memory_rule rule{};
  backlog_allowance allowance{};
  paxtor::duration until_reading{};
};

} // namespace

TEST_CASE("R21: no wrong count fills the memory") {
  for (std::uint32_t seed = 1; seed <= 300; ++seed) {
    INFO("seed ", seed);
    std::mt19937 random{seed};
    process host;
    host.own = random() % 460 * mib;
    host.takes = 4 * mib >> random() % 7;
    host.counts = std::max<std::uint64_t>(256, 4 * host.takes >> random() % 18);
    // Each empty queue takes a message, so those must fit.
    host.queues.resize(1 + random() % ((limit - host.own) / host.takes / 4));
    for (int floods = 0; floods < 3; ++floods) {
      host.flood();
      host.finish();
    }
    REQUIRE(host.peak < limit - 2 * mib);
  }
}

TEST_CASE("R21: each flood gets half of the free memory, and a short queue is still served") {
  // Counts that are too low get more, but they leave the reserve.
  for (const auto& [growth, most] : {std::pair{1U, 260U}, {10U, 415U}, {30U, 470U}}) {
    process host;
    host.counts = host.takes / growth;
    for (int floods = 0; floods < 10; ++floods) {
      host.flood();
      CHECK(host.waiting * host.takes > 235 * mib);
      CHECK(host.peak < most * mib);
      CHECK_FALSE(host.offer(0));
      CHECK(host.allowance.with_floor(host.floor, host.waiting * host.counts).has_room(8 * mib));
      host.finish();
    }
  }
}

TEST_CASE("R21: a flood to many keys leaves the reserve") {
  for (const std::size_t keys : {2, 16, 1000}) {
    process host;
    host.counts = host.takes = 10'000;
    host.queues.resize(keys);
    host.flood();
    CHECK(host.peak < (keys <= 16 ? 260 * mib : limit - limit / 20));
  }
}

TEST_CASE("R21: after a program's own data has grown, a backlog gets a third of what is free") {
  process host;
  while (host.waiting * host.takes < 8 * mib)
    REQUIRE(host.offer(0));
  host.own += 300 * mib;
  host.read();
  REQUIRE(host.allowance.is_short());
  const auto spare = limit - limit / 20 - host.own;
  while (host.waiting * host.takes < spare / 3 - mib)
    REQUIRE(host.offer(0));
  host.flood();
  CHECK(host.waiting * host.takes < spare / 2);
}

TEST_CASE("R21: a program whose own data grows to 90 % is served") {
  process host;
  for (; host.own <= limit * 9 / 10; host.own += 16 * mib) {
    for (int sent = 0; sent < 100; ++sent)
      REQUIRE(host.offer(0));
    host.read();
    CHECK_FALSE(host.allowance.is_short());
    host.finish();
  }
}

TEST_CASE("R21: a few stuck messages are not charged with the program's own growth") {
  process host;
  host.counts = host.takes = 256;
  for (int sent = 0; sent < 50; ++sent)
    REQUIRE(host.offer(0));
  for (; host.own <= limit * 9 / 10; host.own += 16 * mib) {
    host.read();
    CHECK_FALSE(host.allowance.is_short());
  }
}

TEST_CASE("R21: the reserve is a twentieth, and at most 256 MiB") {
  const auto is_exhausted = [](std::uint64_t used, std::uint64_t room) {
    return memory_rule{}.on_reading({used * mib, room * mib}, 0).allowance.is_exhausted();
  };
  CHECK(is_exhausted(950, 50));
  CHECK_FALSE(is_exhausted(949, 51));
  CHECK(is_exhausted(64'000, 256));
  CHECK_FALSE(is_exhausted(64'000, 257));
}

TEST_CASE("R21: steady memory causes no trim and no survey, and slow growth adds up") {
  memory_rule rule;
  const auto at = [&rule](std::uint64_t used) {
    return rule.on_reading({used * mib, 160 * mib}, 0);
  };
  for (const std::uint64_t used : {100, 105, 90, 95, 100}) {
    const auto verdict = at(used);
    CHECK_FALSE(verdict.has_grown);
    CHECK_FALSE(verdict.wants_trim);
  }
  CHECK(at(101).has_grown);
  CHECK_FALSE(at(102).has_grown);
}

TEST_CASE("R21: a standing backlog of 4 MiB is served while the program's data grows to 96 %") {
  process host;
  host.counts = host.takes = mib / 16;
  for (int sent = 0; sent < 63; ++sent)
    REQUIRE(host.offer(0));
  for (; host.own + host.heap <= limit * 96 / 100; host.own += host.takes) {
    REQUIRE(host.offer(0));
    --host.queues[0], --host.waiting;
  }
}

TEST_CASE("R21: in the reserve, all queues share a floor, and one flood leaves half of it") {
  process host;
  host.own = limit * 96 / 100;
  host.counts = host.takes = 1024;
  host.queues.resize(100);
  const auto fill = [&host](std::size_t queue) {
    while (host.offer(queue))
      REQUIRE(host.peak < limit - 10 * mib);
    return host.queues[queue] * host.counts;
  };
  CHECK(fill(0) >= 4 * mib);
  CHECK(fill(1) >= mib);
  for (std::size_t queue = 2; queue < host.queues.size(); ++queue)
    fill(queue);
  CHECK(memory_rule{}.on_reading({limit, 0}, 0).floor == 2 * mib);
}

TEST_CASE("R21: in the second half of the reserve, no backlog raises the floor over its bound") {
  const auto floor_with = [](std::uint64_t backlogs) {
    memory_rule rule;
    (void)rule.on_reading({900 * mib, 100 * mib}, 0);
    return rule.on_reading({980 * mib, 20 * mib}, backlogs).floor;
  };
  CHECK(floor_with(4 * mib) == 5 * mib);
  CHECK(floor_with(80 * mib) == 10 * mib);
}

TEST_CASE("R21: an allocator that keeps freed memory leaves the floor") {
  process host;
  host.trims = false;
  for (int floods = 0; floods < 30; ++floods) {
    host.flood();
    CHECK(host.waiting * host.counts >= 4 * mib);
    host.finish();
  }
  CHECK(host.peak < limit - 16 * mib);
}

TEST_CASE("R21: a flood that counts far too little does not take the floor from quiet keys") {
  process host;
  host.counts = host.takes / 400;
  host.flood();
  CHECK(host.peak < limit - 10 * mib);
  CHECK_FALSE(host.offer(0));
  CHECK(host.allowance.with_floor(host.floor, host.waiting * host.counts).has_room(mib / 8));
}

} // namespace memory_rule_test
