// What operators ask of the cluster, from C++. What becomes of it is tested with processes
// (test/system/cluster).

#include <string>

#include "test/actors/nodes.hpp"

namespace admin_test {

using namespace test;
using paxtor::change_state;
using paxtor::errc;
using paxtor::voter_set;

TEST_CASE("admin: who votes is told, and a change that cannot be says what to do") {
  nodes cluster{1};
  auto& a = cluster[0];
  const paxtor::admin ops{a.api};
  caf::scoped_actor self{*a.sys};
  const auto now = wait<voter_set>(a.api.voters(self)).value;
  CHECK(now.state == change_state::done);
  REQUIRE(now.voters.size() == 1);
  CHECK(now.voters[0].node == "a");
  CHECK(now.voters[0].leads);
  CHECK(now.voters[0].behind == 0);
  CHECK(now.standbys.empty());
  const auto says = [&](const outcome<voter_set>& told, change_state state, const char* why) {
    INFO(told.value.why);
    CHECK(told.ok());
    CHECK(told.value.state == state);
    CHECK(told.value.why.find(why) != std::string::npos);
  };
  says(wait<voter_set>(ops.add_voter(self, "d")), change_state::waiting, "no standby named d");
  says(wait<voter_set>(ops.remove_voter(self, "a")), change_state::refused, "the last voter");
  says(wait<voter_set>(ops.replace_voter(self, "z", "d")), change_state::refused,
       "z is not a voter");
  CHECK(wait<voter_set>(ops.add_voter(self, "")).code == errc::invalid);
  const paxtor::voter_wish nowhere{paxtor::voter_change::add, "d", "10.0.0.4:0", {}};
  CHECK(wait<voter_set>(ops.change_voters(self, nowhere)).code == errc::invalid);
}

TEST_CASE("admin: nothing is released by force that nobody holds, or whose node is there") {
  nodes cluster{1};
  auto& a = cluster[0];
  const paxtor::admin ops{a.api};
  caf::scoped_actor self{*a.sys};
  const auto release = [&] {
    return wait<paxtor::release_report>(ops.force_release(self, "api", "ann", {.deadline = 10s}));
  };
  const auto nobody = release();
  CHECK(nobody.code == errc::invalid);
  CHECK(paxtor::describe(nobody.error).find("nobody holds") != std::string::npos);
  const paxtor::lock_options strictly{.kind = paxtor::ownership::strict};
  owner held{a, "api", strictly};
  REQUIRE(held.result().ok());
  CHECK(release().code == errc::invalid);
  CHECK(wait<paxtor::lock_report>(a.api.why(self, "api")).value.holder.has_value());
}

} // namespace admin_test
