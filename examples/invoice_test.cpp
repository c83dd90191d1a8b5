/// \file
/// The test of invoice.hpp. It compiles with CAF 0.17.6 and 1.1.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "invoice.hpp"

#include <memory>

#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

TEST_CASE("the alarm of a passivated invoice runs its job") {
  paxtor::testing::test_cluster nodes{
    {.make_config = [] { return std::make_unique<invoice_config>(); }}};
  const auto& caller = nodes.node("v1");
  const auto handle = caller.cluster().name<invoice_actor>("invoice-7", "invoice");
  const auto reminders = [&] {
    const auto count = caller.request<int>(handle, caf::get_atom_v);
    REQUIRE_MESSAGE(count, paxtor::describe(count.error()));
    return *count;
  };
  REQUIRE(caller.request_once<void>(handle, bill{"ann@example.org", 24h}));
  CHECK(reminders() == 0);
  nodes.wait_until("it is passivated", [&] { return nodes.find_host("invoice-7") == nullptr; });
  nodes.advance_time(25h); // This waits until the alarm has run.
  nodes.wait_until("it has reminded", [&] { return reminders() == 1; });
}
