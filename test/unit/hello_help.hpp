#pragma once

/// \file
/// Hellos for the tests of the classes that judge them.

#include <cstdint>
#include <string>

#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session::hello_test {

/// The voter `name` of `cluster`. It has the same address in every cluster, and another store.
inline paxos::member member_of(cluster_id cluster, char name) {
  return {voter_id{cluster.value * 1000 + static_cast<std::uint64_t>(name)}, std::string(1, name),
          std::string(1, name) + ":4800"};
}

/// The hello of the node `name` in a cluster whose voters are the letters of `voters`. It is a
/// standby if it is not one of them.
inline hello_frame hello_from(cluster_id cluster, char name, const std::string& voters) {
  const auto self = member_of(cluster, name);
  hello_frame hello;
  hello.cluster_name = "shop";
  hello.cluster = cluster;
  hello.node = node_id{self.id.value};
  hello.node_name = self.name;
  hello.voter = self.id;
  hello.endpoint = self.address;
  hello.newest_level = registry::newest_level;
  hello.voters.since = slot{voters.size()};
  for (const char voter : voters)
    hello.voters.voters.members.push_back(member_of(cluster, voter));
  return hello;
}

inline bool mentions(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

} // namespace paxtor::session::hello_test
