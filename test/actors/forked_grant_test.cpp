// A child of fork holds none of its parent's locks.

#include <chrono>
#include <sys/wait.h>
#include <unistd.h>

#include "test/actors/nodes.hpp"

namespace forked_grant_test {

using namespace test;

TEST_CASE("a grant is not valid in a child of fork, and stays valid in the parent") {
  nodes cluster{1};
  const caf::scoped_actor self{*cluster[0].sys};
  paxtor::lock_options options;
  SUBCASE("bounded") {}
  SUBCASE("strict") {
    options.kind = paxtor::ownership::strict;
  }
  const auto held = wait<paxtor::grant>(cluster[0].api.lock(self, "apple", options));
  REQUIRE(held.ok());
  const auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0)
    ::_exit(held.value.valid() || held.value.time_left() > std::chrono::seconds{0} ? 1 : 0);
  int status = -1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(status == 0);
  CHECK(held.value.valid());
}

} // namespace forked_grant_test
