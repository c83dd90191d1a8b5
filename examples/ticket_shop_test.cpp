/// \file
/// Tests the shop of ticket_shop.hpp with the test kit.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "ticket_shop.hpp"

#include <atomic>
#include <functional>
#include <mutex>
#include <set>
#include <stdexcept>

#include <doctest/doctest.h>
#include <paxtor/admin.hpp>
#include <paxtor/testing.hpp>

namespace {

using namespace std::chrono_literals;

/// It charges each order once, and declines the card "bad".
struct fake_payments {
  /// While this is set, it charges, but its answers are lost.
  std::atomic<bool> times_out = false;
  std::atomic<int> charges = 0;
  std::atomic<int> refunds = 0;
  std::mutex mutex;
  std::set<std::string> charged;
  std::set<std::string> closed;

  caf::expected<int> charge(const std::string& order, const std::string& card) {
    const std::lock_guard guard{mutex};
    if (card == "bad" || closed.contains(order))
      return caf::make_error(caf::sec::invalid_argument);
    charges += charged.insert(order).second ? 1 : 0;
    if (times_out)
      throw std::runtime_error{"the payment service does not answer"};
    return charges.load();
  }
  caf::expected<int> refund(const std::string& order) {
    const std::lock_guard guard{mutex};
    closed.insert(order);
    return refunds += static_cast<int>(charged.erase(order));
  }
};

struct shop_test {
  fake_payments payments;
  paxtor::testing::test_cluster cluster{{.configure = [this](auto& config, auto&) {
    shop::add_shop(config, {std::bind_front(&fake_payments::charge, &payments),
                            std::bind_front(&fake_payments::refund, &payments)});
  }}};
  paxtor::testing::test_node& caller = cluster.node("v1");

  caf::expected<std::string> ask(const std::string& order, const auto& message) {
    return caller.request<std::string>(caller.cluster().name<shop::order_actor>(order, "order"),
                                       message);
  }
  void buy(const std::string& order, const std::string& card = "good") {
    REQUIRE(ask(order, shop::purchase{"concert", 7, card}));
  }
  /// The card is charged, and the order does not know it.
  void buy_without_answer(const std::string& order) {
    payments.times_out = true;
    buy(order);
    cluster.wait_until("the card is charged", [&] { return payments.charges == 1; });
  }
  /// As a restore does with a singleton that its backup does not have yet.
  void forget(const std::string& key) {
    const caf::scoped_actor self{caller.system()};
    paxtor::admin{caller.cluster()}.erase_singleton(self, key).receive(
      [](const paxtor::control_report&) {},
      [](const caf::error& error) { FAIL(paxtor::describe(error)); });
    cluster.wait_until(key + " has ended", [&] { return cluster.find_host(key) == nullptr; });
  }
  void expect(const std::string& order, const std::string& outcome) {
    cluster.wait_until(order + " is " + outcome,
                       [&] { return ask(order, caf::get_atom_v) == outcome; });
  }
};

} // namespace

TEST_CASE_FIXTURE(shop_test, "an order whose host crashes during the payment is charged once") {
  buy_without_answer("first");
  cluster.host_of("first").crash();
  payments.times_out = false;
  expect("first", "done");
  buy("second");
  expect("second", "taken");
  CHECK(payments.charges == 1);
}

TEST_CASE_FIXTURE(shop_test, "a call for the outcome waits while the order is open") {
  buy_without_answer("first");
  const auto order = caller.cluster().name<shop::order_actor>("first", "order");
  const caf::scoped_actor self{caller.system()};
  auto outcome = caller.cluster().request_retrying(self, order, 10min, shop::outcome_atom{});
  // A plain request does not wait.
  const auto early = ask("first", shop::outcome_atom{});
  REQUIRE_FALSE(early);
  CHECK(paxtor::code_of(early.error()) == paxtor::errc::busy);
  cluster.host_of("first").crash();
  payments.times_out = false;
  std::move(outcome).receive([](const std::string& tag) { CHECK(tag == "done"); },
                             [](const caf::error& error) { FAIL(paxtor::describe(error)); });
}

TEST_CASE_FIXTURE(shop_test, "a payment with an unknown outcome is refunded, and frees the seat") {
  buy_without_answer("slow");
  cluster.advance_time(5min);
  expect("slow", "refunded");
  CHECK(payments.refunds == 1);
  buy("poor", "bad");
  expect("poor", "declined");
}

TEST_CASE_FIXTURE(shop_test, "an order that is paid after it has lost its hold gets a refund") {
  buy_without_answer("late");
  REQUIRE(caller.request<void>(caller.cluster().name("concert", "event"), shop::release_atom{},
                               shop::claim{"late", 7}));
  payments.times_out = false;
  expect("late", "refunded");
  CHECK(payments.refunds == 1);
}

TEST_CASE_FIXTURE(shop_test, "an order that is placed again after a restore is charged once") {
  buy("first");
  expect("first", "done");
  forget("first");
  forget("concert");
  expect("first", "");
  buy("first");
  expect("first", "done");
  CHECK(payments.charges == 1);
}
