// A voter without a data directory runs, and every place that an operator looks at says so.

#include <csignal>

#include <doctest/doctest.h>

#include "test/support/processes/ports.hpp"
#include "test/system/cluster/support.hpp"

namespace warnings_test {

using namespace paxtor::test;

TEST_CASE("warnings: a voter in memory warns, unless --memory is given") {
  const marked mark;
  const auto voters = "a=127.0.0.1:" + std::to_string(paxtor::tools::free_ports(1).front());
  words args{"node", "--name", "a", "--voters", voters, "--first-start"};
  bool warns = true;
  SUBCASE("neither --data-dir nor --memory") {}
  SUBCASE("--memory") {
    args.emplace_back("--memory");
    warns = false;
  }
  const auto node = mark.start(args);
  REQUIRE(contains(node->read_line(in_time).value_or(""), "log in memory"));
  const std::string warning = "node 'a' has no data directory";
  CHECK(contains(mark.run({"status", "--voters", voters}).out, warning) == warns);
  const auto status = mark.run({"status", "--voters", voters, "--json"}).json();
  CHECK(contains(status.at("warnings").dump(), warning) == warns);
  // The dashboard reads this label.
  const auto members = mark.run({"members", "--voters", voters, "--json"}).json();
  CHECK(members.at("members").at(0).at("labels").contains("paxtor.data-dir") == warns);
  node->signal(SIGTERM);
  CHECK(node->wait(in_time) == 0);
  CHECK(contains(node->read_errors(1s), warning) == warns);
}

} // namespace warnings_test
