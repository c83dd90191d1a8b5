// A cluster that takes the place of an earlier one (B1, B2).

#include <csignal>

#include <doctest/doctest.h>

#include "test/system/cluster/kept_nodes.hpp"

namespace new_cluster_test {

using namespace paxtor::test;

namespace {

/// One voter, always at the same address.
class lone_voter {
public:
  void start(words flags, const std::string& first_start, words variables = {}) {
    flags.insert(flags.end(), {"--name", "a", "--json"});
    variables.push_back("PAXTOR_FIRST_START=" + first_start);
    node_ = mark_.start(args("node", flags), variables);
    REQUIRE(node_->read_json(in_time));
  }

  /// Returns its log.
  std::string stop() {
    node_->signal(SIGTERM);
    REQUIRE(node_->wait(in_time) == 0);
    return node_->read_errors(in_time);
  }

  [[nodiscard]] words args(const std::string& command, words rest) const {
    rest.insert(rest.begin(), {command, "--voters", voters_});
    return rest;
  }

  [[nodiscard]] std::uint64_t next_token() const {
    const auto held = mark_.run(args("lock", {"job", "--", "printenv", "PAXTOR_TOKEN"}));
    REQUIRE_MESSAGE(held.status == 0, held.err);
    return std::stoull(held.out);
  }

  [[nodiscard]] const marked& mark() const { return mark_; }

private:
  marked mark_;
  std::string voters_ = "a=127.0.0.1:" + std::to_string(paxtor::tools::free_ports(1).front());
  std::unique_ptr<process> node_;
};

} // namespace

TEST_CASE("new cluster: it grants only after the old cluster's owner has ended") {
  const scratch files;
  const auto witness = files.write("witness", "");
  lone_voter voter;
  voter.start({"--memory"}, "on");
  const auto old_token = voter.next_token();
  const auto owner = voter.mark().start(
    voter.args("lock", {"job", "--", "flock", witness, "sh", "-c", "echo held; exec sleep 600"}));
  REQUIRE(owner->read_line(in_time) == "held");
  voter.stop();
  voter.start({"--memory"}, "off");
  CHECK(voter.mark().run(voter.args("lock", {"job", "--", "flock", "-n", witness, "true"})).status
        == 0);
  CHECK(owner->wait(in_time) == 76);
  CHECK(voter.next_token() > old_token);
  CHECK(contains(voter.stop(), "this cluster is new: it grants nothing"));
}

TEST_CASE("new cluster: while it waits, status says so, and a deadline passes as usual") {
  lone_voter voter;
  voter.start({"--memory", "--ttl", "60s"}, "off");
  CHECK(contains(voter.mark().run(voter.args("status", {"--ttl", "60s"})).out, "none yet"));
  CHECK(voter.mark()
          .run(voter.args("lock", {"job", "--ttl", "60s", "--timeout", "200ms", "--", "true"}))
          .status
        == 75);
}

TEST_CASE("new cluster: tokens grow through force-new-cluster on an old copy, and up to a floor") {
  const scratch files;
  const auto data = files.file("data");
  const auto copy = files.file("copy");
  lone_voter voter;
  voter.start({"--data-dir", data}, "on");
  voter.stop();
  REQUIRE(process{{"cp", "-r", data, copy}}.wait(in_time) == 0);
  voter.start({"--data-dir", data}, "on");
  std::uint64_t last = 0;
  for (int i = 0; i < 5; ++i)
    last = voter.next_token();
  voter.stop();

  const auto id = voter.mark().run({"store", "inspect", copy, "--json"}).json()["cluster"]["id"];
  REQUIRE(voter.mark().run({"store", "force-new-cluster", copy, "--yes-i-lose-data", id}).status
          == 0);
  voter.start({"--data-dir", copy}, "on");
  CHECK(voter.next_token() > last);
  voter.stop();

  constexpr std::uint64_t floor = 8'000'000'000'000'000;
  voter.start({"--data-dir", copy, "--token-floor", std::to_string(floor)}, "on");
  CHECK(voter.next_token() > floor);
  CHECK(voter.mark()
          .run(voter.args("node", {"--name", "a", "--memory", "--token-floor", "9007199254740992"}))
          .status
        == 64);
}

TEST_CASE("new cluster: tokens that were ahead of the clock do not go back after a restore") {
  const scratch files;
  const words first{"--data-dir", files.file("first")};
  const words second{"--data-dir", files.file("second")};
  const auto backup = files.file("backup");
  lone_voter voter;
  const auto status = [&voter] {
    return voter.mark().run(voter.args("status", {"--json"})).json();
  };
  voter.start(first, "on",
              {"LD_PRELOAD=" PAXTOR_SLEWED_CLOCK, "PAXTOR_TEST_WALL_AHEAD_SECONDS=900000000"});
  // The leader may get a command's only renewal before it knows the session.
  CHECK(eventually(in_time, [&] { return contains(status()["warnings"].dump(), " behind the "); }));
  bool corrected = false;
  SUBCASE("the clock is still wrong at the backup") {}
  SUBCASE("the clock is corrected before the backup") {
    corrected = true;
    voter.stop();
    voter.start(first, "on");
    CHECK(status()["warnings"].empty());
  }
  auto save = voter.args("save", {backup});
  save.insert(save.begin(), "snapshot");
  REQUIRE(voter.mark().run(save).status == 0);
  std::uint64_t last = 0;
  for (int i = 0; i < 10; ++i)
    last = voter.next_token();
  voter.stop();

  REQUIRE(voter.mark().run({"snapshot", "restore", backup, second[0], second[1]}).status == 0);
  voter.start(second, "on");
  if (!corrected) {
    const auto blocked = status();
    CHECK(blocked["counts"]["granting"] == false);
    REQUIRE(blocked["needs_token_floor_above"].is_number());
    const std::string advice = blocked["warnings"][0];
    CHECK(contains(voter.stop(), "this restored cluster grants nothing"));
    voter.start({second[0], second[1], "--token-floor", advice.substr(advice.rfind(' ') + 1)},
                "on");
  }
  CHECK(voter.next_token() > last);
}

} // namespace new_cluster_test
