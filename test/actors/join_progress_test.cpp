// What `join` says when it waited in vain: the last reason of each voter.

#include <doctest/doctest.h>

#include <paxtor/error.hpp>

#include "actors/common/join_progress.hpp"
#include "libpaxtor/session/join/old_releases.hpp"

namespace join_progress_test {

using namespace paxtor;
using actors::join_progress;

namespace {

const std::vector<std::string> abc{"a", "b", "c"};

std::string refused_by(const std::string& name) {
  return "node '" + name + "' at 127.0.0.1:480" + std::to_string(name[0] - 'a')
         + " belongs to cluster 'x'";
}

} // namespace

TEST_CASE("join progress: each voter has its last reason, and equal ones are said once") {
  join_progress now;
  const auto said = [&now] {
    return describe(now.explain(abc, "n", std::chrono::milliseconds{1500}));
  };
  CHECK(said().find("no link to a, b, c (it has not answered yet)") != std::string::npos);
  now.no_link("a", "cannot connect to 127.0.0.1:1: refused");
  now.no_link("b", "cannot connect to 127.0.0.1:22: refused");
  now.no_link("c", "cannot connect to 127.0.0.1:3: refused");
  now.no_link("c", "its certificate has expired");
  CHECK(said()
        == "timed_out: the cluster was not joined within 1.5 s: no link to a, b (cannot connect "
           "to 127.0.0.1:1: refused), c (its certificate has expired)");
  // A link that was there is no reason any more, also when it is lost again.
  now.linked("c");
  now.unlinked("c");
  CHECK(said().find("c (it has not answered yet)") != std::string::npos);
}

TEST_CASE("join progress: refused by as many as could help is another error") {
  join_progress now;
  now.linked("a");
  for (const std::string name : {"b", "c"}) {
    now.turned_away(refused_by(name));
    now.no_link(name, refused_by(name));
  }
  const auto why = now.explain(abc, "n", std::chrono::milliseconds{1500});
  CHECK(code_of(why) == errc::wrong_cluster);
  CHECK(describe(why).find("no link to b, c (" + refused_by("b") + ")") != std::string::npos);
  // One who is not needed is none of this node's trouble.
  now.linked("b");
  CHECK(code_of(now.explain(abc, "n", std::chrono::milliseconds{1500})) == errc::timed_out);
}

TEST_CASE("join progress: an old feature level is told as the cause") {
  join_progress now;
  for (const auto& name : abc)
    now.linked(name);
  now.hindered("too few voters have the log");
  CHECK_FALSE(now.awaits_level());
  now.hindered(paxtor::session::describe_old_level(5));
  CHECK(now.awaits_level());
  CHECK(describe(now.explain(abc, "n", std::chrono::milliseconds{1500}))
          .ends_with("run 'paxtor members raise-level' with the paxtor of 0.9.0"));
}

TEST_CASE("join progress: the voters are those of now, not those that were given") {
  join_progress now;
  now.linked("a");
  now.formed();
  now.voters_are({"a", "d"});
  now.no_link("d", "no answer from 127.0.0.1:4: is the host up?");
  CHECK(describe(now.explain({"a"}, "n", std::chrono::milliseconds{5000}))
        == "timed_out: the cluster was not joined within 5.0 s: no link to d (no answer from "
           "127.0.0.1:4: is the host up?); more than half of its voters must answer: a, d. "
           "Start them, or if they are lost for good see `paxtor store force-new-cluster --help`");
}

TEST_CASE("join progress: voters that refuse this node are not called lost") {
  join_progress now;
  now.voters_are(abc);
  now.joined();
  const auto advises_force = [&now] { return now.problem("n").find("force") != std::string::npos; };
  CHECK(now.no_link("a", "no link with h:1: it refuses this node's certificate"));
  CHECK(advises_force());
  now.no_link("b", "no TLS with h:2: its certificate has expired");
  CHECK_FALSE(advises_force());
  now.turned_away(refused_by("b"));
  now.no_link("b", refused_by("b"));
  CHECK_FALSE(advises_force());
}

TEST_CASE("join progress: voters that close the connection are not called lost") {
  join_progress now;
  now.voters_are(abc);
  now.linked("a");
  now.hindered("only 'a' belongs to the cluster: start the others, or force a new one");
  const auto advises_force = [&now] { return now.problem("n").find("force") != std::string::npos; };
  now.no_link("b", "cannot connect to h:2");
  now.no_link("c", "cannot connect to h:3");
  CHECK(advises_force());
  now.no_link("b", "no TLS with h:2: it closed the connection: does it run without TLS?");
  CHECK_FALSE(advises_force());
  now.no_link("c", "no TLS with h:3: it closed the connection: does it run without TLS?");
  CHECK_FALSE(advises_force());
}

TEST_CASE("join progress: that the name is taken is news once, and the reason") {
  join_progress now;
  now.no_link("a", "refused");
  CHECK(now.name_taken("x is there", {}));
  CHECK_FALSE(now.name_taken("x is there", {}));
  CHECK(now.name_taken("x is there, at h:1", std::chrono::seconds{7}));
  const auto why = now.explain(abc, "x", std::chrono::milliseconds{1500});
  CHECK(describe(why) == "name_taken: x is there, at h:1");
  CHECK(now.name_free_within() == std::chrono::seconds{7});
}

TEST_CASE("join progress: a known cause takes the place of a guess") {
  join_progress now;
  now.linked("b");
  now.linked("c");
  CHECK(now.about_to_found(abc, "a"));
  now.hindered("the cluster has lost its quorum");
  CHECK_FALSE(now.about_to_found(abc, "a"));
  CHECK(describe(now.explain(abc, "a", std::chrono::milliseconds{1500}))
        == "timed_out: the cluster was not joined within 1.5 s: the cluster has lost its quorum");
  now.replaced("it has been replaced");
  CHECK(describe(now.explain(abc, "a", {})) == "wrong_cluster: it has been replaced");
}

} // namespace join_progress_test
