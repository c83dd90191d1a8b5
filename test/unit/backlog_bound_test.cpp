// How much may wait in one process.

#include <cstdint>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/session/singleton/backlog_bound.hpp"

namespace backlog_bound_test {

using namespace paxtor::session;

constexpr std::uint64_t mib = 1 << 20;

/// The MiB that wait when each key has got messages of 1 MiB in turn, until all were refused.
std::uint64_t flooded(const backlog_bound& bound, std::size_t keys) {
  std::vector<std::uint64_t> queues(keys);
  std::uint64_t all = 0;
  for (std::uint64_t before = 1; before != all;) {
    before = all;
    for (auto& queue : queues)
      if (bound.has_room(queue, all)) {
        queue += mib;
        all += mib;
      }
  }
  return all / mib;
}

TEST_CASE("backlogs share half of the memory, and one key gets half of that") {
  const backlog_bound bound{820 * mib, default_handle_buffer};
  CHECK(flooded(bound, 1) == 205);
  CHECK(flooded(bound, 40) == 400);
  CHECK(bound.has_room(mib, 400 * mib));
  CHECK(bound.has_room(0, 900 * mib));
  CHECK_FALSE(bound.limits_each_mailbox());
  CHECK(bound.wire_has_room(204 * mib));
  CHECK_FALSE(bound.wire_has_room(205 * mib));
}

TEST_CASE("a lowered handle_buffer limits each mailbox, and a raised one makes room") {
  const backlog_bound lowered{400 * mib, mib};
  CHECK(lowered.limits_each_mailbox());
  CHECK(lowered.mailbox_has_room(true, 4 * mib - 1, 0));
  CHECK_FALSE(lowered.mailbox_has_room(true, 4 * mib, 0));
  CHECK(lowered.mailbox_has_room(false, 64 * mib - 1, 0));
  CHECK_FALSE(lowered.mailbox_has_room(false, 64 * mib, 0));
  CHECK(flooded(lowered, 1) == 100);
  const backlog_bound raised{100 * mib, 32 * mib};
  CHECK(raised.mailbox_has_room(true, 1000 * mib, 1000 * mib));
  CHECK_FALSE(raised.mailbox_has_room(true, 1000 * mib, 4000 * mib));
  CHECK(flooded(raised, 1) == (4 + 64) * 32);
  CHECK(raised.wire_has_room(255 * mib));
  CHECK_FALSE(raised.wire_has_room(256 * mib));
}

} // namespace backlog_bound_test
