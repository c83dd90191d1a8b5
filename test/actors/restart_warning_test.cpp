#include <doctest/doctest.h>

#include <chrono>
#include <string>

#include "actors/node/cluster_warnings.hpp"

namespace paxtor::actors::restart_warning_test {

using namespace std::chrono_literals;

TEST_CASE("status warns before a restart of all voters outgrows the ttl of a node with locks") {
  member_list nodes;
  const auto add = [&nodes](const char* name, std::uint64_t locks, std::chrono::seconds ttl) {
    auto& node = nodes.members.emplace_back();
    node.node = name;
    node.locks = locks;
    node.ttl = ttl;
  };
  add("idle", 0, 1s);
  add("patient", 1, 4s);
  add("worker", 1, 3s);
  const auto warning = [&nodes](std::uint64_t locks, std::uint64_t singletons = 0) {
    cluster_counts counts;
    counts.locks = locks;
    counts.names = singletons;
    const auto lines = restart_warnings(counts, nodes);
    return lines.empty() ? std::string{} : lines.front();
  };
  CHECK(warning(0).empty());
  CHECK(warning(100'000).empty());
  CHECK(warning(500'000)
        == "if all voters restart at once, they need about 1.5 s to load the locks, singletons and "
           "entries, so node worker with its ttl of 3s may lose its lease: raise the ttl to 5s, "
           "or spread the keys over several clusters");
  CHECK_FALSE(warning(2, 500'000).empty());
  CHECK(warning(10'000'000).ends_with("its lease: spread the keys over several clusters"));
  nodes.members.at(1).ttl = nodes.members.at(2).ttl = 5s;
  CHECK(warning(500'000).empty());
  // An older leader tells no ttls.
  nodes.members.at(1).ttl = nodes.members.at(2).ttl = std::nullopt;
  CHECK(warning(10'000'000).empty());
}

} // namespace paxtor::actors::restart_warning_test
