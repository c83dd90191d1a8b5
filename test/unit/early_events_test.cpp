#include "libpaxtor/session/singleton/early_events.hpp"

#include <vector>

#include <doctest/doctest.h>

namespace early_events_test {

using events = std::vector<int>;

TEST_CASE("R26: only a returning reader gets the early events, and only once") {
  paxtor::session::early_events<char, int> early;
  early.keep(1);
  CHECK(early.on_added('a', true) == events{1});
  early.keep(2);
  CHECK(early.on_added('a', true).empty());
  CHECK(early.on_added('b', true) == events{1, 2});
  CHECK(early.on_added('c', false).empty());
  CHECK(early.on_added('c', true).empty()); // It has had all events since it was added.
  CHECK(early.close() == events{1, 2});
  CHECK_FALSE(early.is_open());
  CHECK(early.on_added('d', true).empty());
}

} // namespace early_events_test
