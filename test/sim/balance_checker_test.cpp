#include "test/sim/balance_checker.hpp"

#include <doctest/doctest.h>

namespace balance_checker_test {

using namespace paxtor;

TEST_CASE("balance: a key may move again only after the nodes have changed") {
  registry::outcome moved;
  moved.effects.emplace_back().effects.emplace_back(
    registry::hand_over{term::from_canonical("1"), token{1}, stop_reason::move});
  sim::balance_checker checker;
  CHECK_FALSE(checker.applied(registry::balance_step{}, moved));
  CHECK_FALSE(checker.applied(registry::drain{}, {}));
  CHECK_FALSE(checker.applied(registry::balance_step{}, moved));
  CHECK_FALSE(checker.applied(registry::reap{}, {}));
  CHECK(checker.applied(registry::balance_step{}, moved));
}

} // namespace balance_checker_test
