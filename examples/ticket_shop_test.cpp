/// \file
/// Tests the shop of ticket_shop.hpp with the test kit.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "ticket_shop.hpp"

#include <atomic>
#include <mutex>
#include <set>
#include <stdexcept>

#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

namespace {

using namespace std::chrono_literals;

/// It books each key once, and declines the card "bad".
struct fake_payments {
  /// While this is set, it books, but its answers are lost.
  std::atomic<bool> times_out = false;
  std::atomic<int> booked = 0;
  std::mutex mutex;
  std::set<std::string> keys;

  caf::expected<int> operator()(const paxtor::once& key, const std::string& card) {
    if (card == "bad")
      return caf::make_error(caf::sec::invalid_argument);
    const std::lock_guard guard{mutex};
    booked += keys.insert(key.key).second ? 1 : 0;
    if (times_out)
      throw std::runtime_error{"the payment service does not answer"};
    return booked.load();
  }
};

struct shop_test {
  fake_payments charges;
  fake_payments refunds;
  paxtor::testing::test_cluster cluster{{.configure = [this](auto& config, auto&) {
    shop::add_shop(config, std::ref(charges), std::ref(refunds));
  }}};
  paxtor::testing::test_node& caller = cluster.node("v1");

  caf::expected<std::string> ask(const std::string& order, const auto& message) {
    return caller.request<std::string>(caller.cluster().name<shop::order_actor>(order, "order"),
                                       message);
  }
  void buy(const std::string& order, const std::string& card = "good") {
    REQUIRE(ask(order, shop::purchase{"concert", 7, card}));
  }
  void expect(const std::string& order, const std::string& outcome) {
    cluster.wait_until(order + " is " + outcome,
                       [&] { return ask(order, caf::get_atom_v) == outcome; });
  }
};

} // namespace

TEST_CASE_FIXTURE(shop_test, "an order whose host crashes during the payment is charged once") {
  charges.times_out = true;
  buy("first");
  cluster.wait_until("the card is charged", [&] { return charges.booked == 1; });
  cluster.host_of("first").crash();
  charges.times_out = false;
  expect("first", "done");
  buy("second");
  expect("second", "taken");
  CHECK(charges.booked == 1);
}

TEST_CASE_FIXTURE(shop_test, "an order that is paid after its hold has expired gets a refund") {
  charges.times_out = true;
  buy("slow");
  cluster.wait_until("the card is charged", [&] { return charges.booked == 1; });
  cluster.advance_time(10min);
  charges.times_out = false;
  expect("slow", "refunded");
  CHECK(refunds.booked == 1);
  buy("poor", "bad");
  expect("poor", "declined");
}
