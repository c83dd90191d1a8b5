#include "libpaxtor/session/client/owner_groups.hpp"

#include <vector>

#include <doctest/doctest.h>

namespace owner_groups_test {

using paxtor::local_actor_id;
using refusal = paxtor::session::owner_groups::refusal;
using ids = std::vector<local_actor_id>;

constexpr local_actor_id root{1};
constexpr local_actor_id child{2};
constexpr local_actor_id grandchild{3};
constexpr local_actor_id other{4};

struct family {
  paxtor::session::owner_groups groups;

  family() {
    REQUIRE(groups.adopt(child, grandchild) == refusal::none);
    REQUIRE(groups.adopt(root, child) == refusal::none);
    expect({}, {});
  }

  void expect(const ids& kill, const ids& ended) {
    const auto output = groups.take_output();
    CHECK(output.kill == kill);
    CHECK(output.ended == ended);
  }
};

TEST_CASE_FIXTURE(family, "F9: a group has ended only when its last member has") {
  groups.on_exited(root);
  expect({child, grandchild}, {});
  groups.on_exited(child);
  expect({}, {});
  groups.on_exited(grandchild);
  expect({}, {grandchild, child, root});
  CHECK(groups.empty());
}

TEST_CASE_FIXTURE(family, "F9: a child that ends takes its own children along, and nobody else") {
  REQUIRE(groups.adopt(root, other) == refusal::none);
  groups.on_exited(child);
  groups.on_exited(grandchild);
  expect({grandchild}, {grandchild, child});
  CHECK(groups.group_of(root) == ids{root, other});
}

TEST_CASE_FIXTURE(family, "F9: a stop kills the children at once, and still waits for the root") {
  groups.stop(root);
  groups.stop(root);
  expect({child, grandchild}, {});
  groups.on_exited(grandchild);
  groups.on_exited(child);
  expect({}, {grandchild, child});
  groups.on_exited(root);
  expect({}, {root});
}

TEST_CASE_FIXTURE(family, "F9: a group waits for a linked child, and only a stop kills it") {
  REQUIRE(groups.link(root, child) == refusal::none);
  REQUIRE(groups.link(root, other) == refusal::none);
  groups.on_survived(child);
  groups.on_exited(root);
  groups.on_exited(grandchild);
  groups.on_exited(child);
  expect({child, grandchild}, {grandchild, child});
  SUBCASE("it survives") {
    groups.on_survived(other);
    expect({}, {root});
    groups.on_exited(other);
    expect({}, {other});
  }
  SUBCASE("it is killed") {
    groups.stop(root);
    groups.on_survived(other);
    expect({other}, {});
    groups.on_exited(other);
    expect({}, {other, root});
  }
  CHECK(groups.empty());
}

TEST_CASE_FIXTURE(family, "F9: a group that stops kills a new member, and waits for it") {
  groups.on_exited(root);
  groups.stop(root);
  REQUIRE(groups.adopt(grandchild, other) == refusal::none);
  groups.on_exited(child);
  groups.on_exited(grandchild);
  expect({child, grandchild, other}, {});
  groups.on_exited(other);
  expect({}, {other, grandchild, child, root});
}

TEST_CASE_FIXTURE(family, "F9: a child has one parent, and is not its own ancestor") {
  CHECK(groups.adopt(root, child) == refusal::none);
  CHECK(groups.adopt(other, child) == refusal::has_parent);
  CHECK(groups.adopt(grandchild, root) == refusal::cycle);
  CHECK(groups.adopt(other, other) == refusal::cycle);
  groups.stop(other);
  groups.on_exited(other);
  CHECK_FALSE(groups.contains(other));
  expect({}, {});
}

} // namespace owner_groups_test
