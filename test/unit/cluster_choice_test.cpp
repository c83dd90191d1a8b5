// L5: of which cluster a node is, by the word of the voters that it was given.

#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/session/join/cluster_choice.hpp"

namespace cluster_choice_test {

using namespace paxtor;
using namespace paxtor::session;

namespace {

constexpr cluster_id x{7};
constexpr cluster_id y{8};

session::voters_now voters(std::uint64_t since, const std::vector<std::string>& names) {
  session::voters_now result;
  result.since = slot{since};
  for (const auto& name : names)
    result.voters.members.push_back(
      {voter_id{since * 100 + result.voters.members.size() + 1}, name, {}});
  return result;
}

given_voter says(const std::string& name, cluster_id id, std::vector<std::string> list,
                 session::voters_now now) {
  return {name, true, id, std::move(list), std::move(now)};
}

given_voter silent(const std::string& name, bool asked = true) {
  return {name, asked};
}

bool names(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

const std::vector<std::string> abc{"a", "b", "c"};

} // namespace

TEST_CASE("choice: more than half of the given voters lead to their cluster") {
  const auto now = voters(1, abc);
  CHECK(choose_cluster({silent("a"), silent("b"), silent("c")}).taken == cluster_id{});
  CHECK(choose_cluster({says("a", x, abc, now), says("b", x, abc, now), silent("c", false)}).taken
        == x);
  // Whether the third was asked or not.
  const auto one = choose_cluster({says("a", x, abc, now), silent("b"), silent("c")});
  CHECK(one.taken == cluster_id{});
  CHECK(names(one.waiting, "only 'a' belongs to cluster " + to_string(x)));
  CHECK(names(one.waiting, "Start the other voters"));
  CHECK(names(one.waiting, "force-new-cluster"));
  // Nothing is lost: the list is old.
  const auto old = choose_cluster(
    {says("a", x, abc, voters(5, {"a", "d", "e"})), silent("b"), silent("c", false)});
  CHECK(names(old.waiting, "out of date: use --voters a=HOST:PORT,d=HOST:PORT,e=HOST:PORT"));
  CHECK_FALSE(names(old.waiting, "force-new-cluster"));
  // After force-new-cluster the list has too many.
  const auto forced =
    choose_cluster({says("a", x, {"a"}, voters(5, {"a"})), silent("b"), silent("c")});
  CHECK(names(forced.waiting, "--standby"));
  CHECK_FALSE(names(forced.waiting, "force-new-cluster"));
  CHECK(choose_cluster({says("a", x, {"a"}, voters(1, {"a"}))}).taken == x);
}

TEST_CASE("choice: two clusters in one list are an error that names both, in any order") {
  const auto now = voters(1, {"a", "c"});
  const auto other = voters(9, {"b"});
  for (const auto& all :
       {std::vector{says("a", x, abc, now), says("b", y, {"b"}, other), says("c", x, abc, now)},
        std::vector{says("b", y, {"b"}, other), says("a", x, abc, now), silent("c", false)}}) {
    const auto found = choose_cluster(all);
    CHECK(found.taken == cluster_id{});
    CHECK(names(found.conflict, to_string(x)));
    CHECK(names(found.conflict, to_string(y)));
    CHECK(names(found.conflict, "'b' of cluster"));
  }
  // A cluster that never had the others says nothing of them: one voter of it is not enough, also
  // if nobody else answers.
  const auto alone = choose_cluster({silent("a"), says("b", y, {"b"}, other), silent("c")});
  CHECK(alone.taken == cluster_id{});
  CHECK(!alone.waiting.empty());
}

TEST_CASE("choice: voters that were replaced do not count, once they were asked") {
  const auto now = voters(5, {"a", "d", "e"});
  // Two of three were replaced, and are gone.
  CHECK(choose_cluster({says("a", x, abc, now), silent("b"), silent("c")}).taken == x);
  CHECK(choose_cluster({says("a", x, abc, now), silent("b", false), silent("c")}).taken
        == cluster_id{});
  // The newest word counts.
  CHECK(choose_cluster({says("a", x, abc, now), says("b", x, abc, voters(3, abc)), silent("c"),
                        silent("d"), silent("e")})
          .taken
        == cluster_id{});
  // One of five that vote is not enough.
  CHECK(choose_cluster({says("a", x, {"a", "b", "c", "d", "e"}, voters(5, {"a", "b", "c", "d"})),
                        silent("b"), silent("c"), silent("d"), silent("e")})
          .taken
        == cluster_id{});
  // Who does not know yet who votes says nothing of replaced ones.
  CHECK(choose_cluster({says("a", x, abc, {}), silent("b"), silent("c")}).taken == cluster_id{});
}

TEST_CASE("choice: voters that came back blank are named once the others are no majority") {
  const auto now = voters(1, abc);
  const auto id = [&now](int i) { return now.voters.members[static_cast<std::size_t>(i)].id; };
  const voter_id fresh{4711};
  const voter_id other{4712};
  CHECK(lost_majority({}, {{"b", fresh}}).empty());
  CHECK(lost_majority(now, {{"a", id(0)}}).empty());
  // One of three: it is brought in again (L6).
  CHECK(lost_majority(now, {{"a", id(0)}, {"b", fresh}, {"c", id(2)}}).empty());
  // Whoever is down may come back with its store.
  CHECK(names(lost_majority(now, {{"a", id(0)}, {"b", fresh}}),
              "no link to 'c'. Start the missing voters"));
  const auto said = lost_majority(now, {{"a", id(0)}, {"b", fresh}, {"c", other}, {"d", fresh}});
  CHECK(names(said, "voters 'b', 'c' restarted without their data"));
  CHECK(names(said, "only 'a' still has the log. Do not delete"));
  CHECK(names(said, "force-new-cluster DIR` on 'a'"));
  CHECK(names(lost_majority(now, {{"a", voter_id{9}}, {"b", fresh}, {"c", other}}),
              "no voter has the log"));
}

TEST_CASE("choice: a node without a cluster also learns that two of three stores are lost") {
  const auto now = voters(1, abc);
  std::vector given{says("a", x, abc, now), silent("b"), silent("c")};
  given[0].voter = now.voters.members[0].id;
  given[1].voter = voter_id{4711};
  given[2].voter = voter_id{4712};
  const auto found = choose_cluster(given);
  CHECK(found.taken == cluster_id{});
  CHECK(names(found.waiting, "the cluster has lost its quorum"));
  CHECK(names(found.waiting, "force-new-cluster DIR` on 'a'"));
}

} // namespace cluster_choice_test
