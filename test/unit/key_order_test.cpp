#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/locks/key_order.hpp"

namespace paxtor::registry::key_order_test {

TEST_CASE("key order: it is the order of strings, with long prefixes, repeats and high bytes") {
  CHECK(key_order({}).empty());
  generator random{1};
  std::vector<std::string> keys;
  for (int i = 0; i < 5000; ++i) {
    auto& key = keys.emplace_back(random.between(0, 3) * 7, 'p');
    for (auto left = random.between(0, 12); left > 0; --left)
      key += random.chance(50) ? 'a' : '\xe9';
  }
  const std::vector<std::string_view> views{keys.begin(), keys.end()};
  auto order = key_order(views);
  REQUIRE(order.size() == keys.size());
  CHECK(std::ranges::is_sorted(order, {}, [&views](std::size_t at) { return views.at(at); }));
  std::ranges::sort(order);
  CHECK(std::ranges::adjacent_find(order) == order.end());
}

} // namespace paxtor::registry::key_order_test
