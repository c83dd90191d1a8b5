// When a node's --voters list counts as out of date.

#include <doctest/doctest.h>

#include "libpaxtor/session/join/list_watch.hpp"
#include "net/transport/endpoint.hpp"

namespace voter_list_test {

using paxtor::paxos::configuration;

namespace {

bool is_outdated(const configuration& listed, const configuration& voters) {
  return paxtor::session::is_outdated(listed, voters, paxtor::net::may_be_same);
}

} // namespace

TEST_CASE("voter list: names and addresses count, order and spelling do not") {
  const paxtor::paxos::member first{{}, "a", "10.0.0.1:4800"};
  const auto with = [&first](const char* name, const char* address) {
    return configuration{{{{}, name, address}, first}};
  };
  const configuration voters{{first, {{}, "b", "10.0.0.2:4800"}}};
  CHECK_FALSE(is_outdated(with("b", "10.0.0.2:4800"), voters));
  CHECK_FALSE(is_outdated(with("b", "b.example:4800"), voters));
  CHECK_FALSE(is_outdated(voters, with("b", "")));
  CHECK_FALSE(is_outdated({}, voters));
  CHECK_FALSE(is_outdated(voters, {}));
  CHECK(is_outdated(with("b", "10.0.0.9:4800"), voters));
  CHECK(is_outdated(with("b", "b.example:4801"), voters));
  CHECK(is_outdated(with("c", "10.0.0.2:4800"), voters));
  CHECK(is_outdated({{first}}, voters));
  CHECK(is_outdated(voters, {{first}}));
}

} // namespace voter_list_test
