// R15: the batches that calls travel in, and the loan of a handle's first call.

#include <doctest/doctest.h>

#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/singleton/call_batch.hpp"
#include "libpaxtor/session/singleton/call_terms.hpp"
#include "libpaxtor/session/singleton/waiting_messages.hpp"

namespace paxtor::session::calls_test {

namespace {

using kind = call_item::kind;

std::vector<call_item> items_in(const std::vector<std::string>& batches) {
  std::vector<call_item> items;
  for (std::string_view batch : batches) {
    while (const auto item = take_call_item(batch))
      items.push_back(*item);
    CHECK(batch.empty());
  }
  return items;
}

std::vector<int> pass_all(waiting_messages<int>& waiting) {
  std::vector<int> passed;
  while (waiting.first() != nullptr)
    passed.push_back(waiting.take_first());
  return passed;
}

} // namespace

TEST_CASE("R15: the bytes of an item never change") {
  using namespace std::string_literals;
  call_batcher batcher;
  batcher.add({kind::reply, 0x0102, 0x0304, "ab"});
  CHECK(batcher.take_batches() == std::vector{"\5\2\1\0\0\0\0\0\0\4\3\0\0\0\0\0\0\2\0\0\0ab"s});
  CHECK_FALSE(batcher.has_batches());
}

TEST_CASE(
  "R15: items keep their order, and only a single one makes a batch longer than its limit") {
  generator random{1};
  const std::string bytes(2 * call_batcher::batch_bytes, '\xff');
  std::vector<call_item> items;
  call_batcher batcher;
  for (int i = 0; i < 2000; ++i) {
    const auto size = random.below(random.chance(1) ? bytes.size() : 300);
    items.push_back({random.chance(50) ? kind::call : kind::reply, random.next(), random.next(),
                     std::string_view{bytes}.substr(0, size)});
    batcher.add(items.back());
  }
  const auto batches = batcher.take_batches();
  CHECK(items_in(batches) == items);
  CHECK(batches.size() < 100);
  for (const auto& batch : batches)
    CHECK((batch.size() <= call_batcher::batch_bytes || items_in({batch}).size() == 1));
}

TEST_CASE("R15: no part of an item is read as one") {
  call_batcher batcher;
  batcher.add({kind::call, 1, 2, "content"});
  const auto batch = batcher.take_batches().front();
  for (std::size_t size = 0; size < batch.size(); ++size) {
    auto part = std::string_view{batch}.substr(0, size);
    CHECK_FALSE(take_call_item(part));
    CHECK(part.size() == size);
  }
}

TEST_CASE("R15: a hint leaves with the next call to its instance, or when it is released") {
  call_batcher batcher;
  batcher.add({kind::hint, 0, 7, "a"});
  batcher.add({kind::hint, 0, 8, "b"});
  batcher.add({kind::hint, 0, 7, "c"});
  CHECK_FALSE(batcher.has_batches());
  batcher.add({kind::call, 1, 9, "x"});
  batcher.add({kind::question, 1, 8, "?"});
  batcher.add({kind::call, 2, 7, "y"});
  batcher.add({kind::call, 3, 7, "z"});
  const auto with_calls = batcher.take_batches();
  CHECK(items_in(with_calls)
        == std::vector<call_item>{{kind::call, 1, 9, "x"},
                                  {kind::question, 1, 8, "?"},
                                  {kind::hint, 0, 7, "a"},
                                  {kind::hint, 0, 7, "c"},
                                  {kind::call, 2, 7, "y"},
                                  {kind::call, 3, 7, "z"}});
  batcher.release_hints();
  const auto alone = batcher.take_batches();
  CHECK(items_in(alone) == std::vector<call_item>{{kind::hint, 0, 8, "b"}});
  batcher.release_hints();
  CHECK_FALSE(batcher.has_batches());
}

TEST_CASE("C21: the hint that ends a wait leaves at once, and takes no other hint along") {
  const auto end_wait = std::string{end_wait_prefix} + "12";
  call_batcher batcher;
  batcher.add({kind::call, 1, 7, "x"});
  batcher.add({kind::hint, 0, 7, "a"});
  batcher.add({kind::hint, 0, 7, end_wait});
  const auto at_once = batcher.take_batches();
  CHECK(items_in(at_once)
        == std::vector<call_item>{{kind::call, 1, 7, "x"}, {kind::hint, 0, 7, end_wait}});
  batcher.release_hints();
  const auto later = batcher.take_batches();
  CHECK(items_in(later) == std::vector<call_item>{{kind::hint, 0, 7, "a"}});
}

TEST_CASE("R15: no message overtakes a first call that its host may return") {
  waiting_messages<int> waiting;
  waiting.push(1);
  waiting.push(2);
  waiting.lend_first();
  waiting.push(3);
  CHECK(waiting.size() == 3);
  CHECK_FALSE(waiting.may_pass());
  REQUIRE(pass_all(waiting).empty());
  SUBCASE("it is returned") {
    waiting.on_returned();
    CHECK(pass_all(waiting) == std::vector{1, 2, 3});
  }
  SUBCASE("it is taken") {
    CHECK(waiting.on_taken() == 1);
    CHECK(pass_all(waiting) == std::vector{2, 3});
  }
  CHECK(waiting.empty());
}

TEST_CASE("R15: a lent call is not refused with the others, because it may be running") {
  waiting_messages<int> waiting;
  for (const int message : {1, 2, 3, 4})
    waiting.push(message);
  waiting.lend_first();
  CHECK(waiting.take_if([](int message) { return message % 2 == 1; }) == std::list{3});
  CHECK(waiting.take_all() == std::list{2, 4});
  CHECK_FALSE(waiting.empty());
  waiting.on_returned();
  CHECK(pass_all(waiting) == std::vector{1});
}

} // namespace paxtor::session::calls_test
