// What `handle_buffer` adds to the memory's allowance.

#include <cstdint>

#include <doctest/doctest.h>

#include "libpaxtor/session/singleton/backlog_bound.hpp"

namespace backlog_bound_test {

using namespace paxtor::session;

constexpr std::uint64_t mib = 1 << 20;
constexpr backlog_allowance ample{};
constexpr backlog_allowance scarce{mib};
constexpr backlog_allowance exhausted{0};

TEST_CASE("with the default handle_buffer, only memory limits a mailbox or a handle") {
  const backlog_bound bound;
  CHECK_FALSE(bound.handle_buffer_is_full(10'000 * mib));
  CHECK(bound.handle_fits(ample, 10'000 * mib));
  CHECK_FALSE(bound.buffer_is_full(true, 10'000 * mib));
  CHECK(bound.mailbox_fits(ample, true, 10'000 * mib));
  CHECK(bound.mailbox_fits(scarce, true, mib - 1));
  CHECK_FALSE(bound.mailbox_fits(scarce, true, mib));
  CHECK(bound.mailbox_fits(exhausted, true, 0));
  CHECK_FALSE(bound.mailbox_fits(exhausted, true, 1));
}

TEST_CASE("a lowered handle_buffer limits each queue, and a raised one makes room") {
  const backlog_bound lowered{mib};
  CHECK_FALSE(lowered.handle_buffer_is_full(mib - 1));
  CHECK(lowered.handle_buffer_is_full(mib));
  CHECK_FALSE(lowered.buffer_is_full(true, 4 * mib - 1));
  CHECK(lowered.buffer_is_full(true, 4 * mib));
  CHECK_FALSE(lowered.buffer_is_full(false, 64 * mib - 1));
  CHECK(lowered.buffer_is_full(false, 64 * mib));
  CHECK_FALSE(lowered.mailbox_fits(scarce, true, mib));

  const backlog_bound raised{32 * mib};
  CHECK_FALSE(raised.buffer_is_full(true, 10'000 * mib));
  CHECK(raised.mailbox_fits(scarce, true, 128 * mib - 1));
  CHECK_FALSE(raised.mailbox_fits(scarce, true, 128 * mib));
  CHECK(raised.mailbox_fits(scarce, false, 128 * mib));
  CHECK_FALSE(raised.handle_buffer_is_full(10'000 * mib));
  CHECK(raised.handle_fits(scarce, 32 * mib - 1));
  CHECK_FALSE(raised.handle_fits(scarce, 32 * mib));
  CHECK_FALSE(raised.mailbox_fits(exhausted, true, 1));
  CHECK_FALSE(raised.handle_fits(exhausted, mib));
}

TEST_CASE("when only the reserve is left, all handles count as one") {
  const backlog_bound bound;
  CHECK(bound.handle_fits(scarce, mib - 1));
  CHECK_FALSE(bound.handle_fits(scarce, mib));
  CHECK(bound.handle_fits(exhausted.with_floor(2 * mib, mib), mib - 1));
  CHECK_FALSE(bound.handle_fits(exhausted.with_floor(2 * mib, 3 * mib), 0));
  CHECK(exhausted.with_floor(2 * mib, mib).for_admitted().has_room(mib));
  CHECK_FALSE(exhausted.for_admitted().has_room(1));
}

} // namespace backlog_bound_test
