// What operators see of a host's memory.

#include <algorithm>
#include <string>

#include "actors/node/cluster_report.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"
#include "test/actors/scarce_memory.hpp"

namespace host_memory_test {

using namespace test;
using namespace test::puppets;

TEST_CASE_FIXTURE(stage, "R21: status names a host for as long as its memory is short") {
  const auto is_named = [&] {
    const auto report = paxtor::actors::ask_status(*voter.sys, voter.api, "", {patience, true});
    REQUIRE(report);
    return std::ranges::any_of(report->warnings, [](const std::string& line) {
      return line.starts_with("memory is short on node host ");
    });
  };
  const auto key = voter.api.name("key", "puppet");
  REQUIRE(child_of(key));
  CHECK_FALSE(is_named());
  {
    const scarce_memory scarce{1U << 20U};
    CHECK(eventually(is_named));
  }
  CHECK(eventually([&] { return !is_named(); }));
}

} // namespace host_memory_test
