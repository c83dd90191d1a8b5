// Links on which a log takes longer than an election timeout, and links that break all the time.

#include <cstdint>
#include <fstream>
#include <thread>

#include <doctest/doctest.h>

#include "test/support/processes/own_loopback.hpp"
#include "test/system/cluster/kept_nodes.hpp"

namespace slow_link_test {

using namespace paxtor::test;

TEST_CASE("slow links: voters that were all killed recover a log that takes seconds to tell") {
  const own_loopback net;
  if (!net.made) {
    WARN_MESSAGE(net.made, "skipped: a network namespace needs root and ip");
    return;
  }
  kept_nodes nodes;
  // 9 MB: 1.2 s at the rate below, which a candidate and its followers share.
  const std::string large(60'000, 'v');
  std::vector<std::unique_ptr<process>> puts;
  for (int i = 0; i < 150; ++i) {
    puts.push_back(
      nodes.mark.start(nodes.args("put", {"cfg", "k" + std::to_string(i), "\"" + large + "\""})));
    if (puts.size() < 4)
      continue;
    for (auto& one : puts)
      REQUIRE(one->wait(in_time) == 0);
    puts.clear();
  }
  for (auto& one : puts)
    REQUIRE(one->wait(in_time) == 0);
  for (const auto& name : nodes.names)
    nodes.running[name]->kill_now();
  REQUIRE(own_loopback::slow_down("60mbit"));
  for (const auto& name : nodes.names)
    nodes.begin(name);
  // It takes 3 s. Nobody was found to lead, ever, when the log was told in one piece.
  const auto again = nodes.mark.run(
    nodes.args("lock", {"again", "--join-timeout", "60s", "--", "true"}), {}, 2 * in_time);
  CHECK_MESSAGE(again.status == 0, again.err);
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
}

/// The bytes that this thread's loopback has carried.
std::uint64_t loopback_bytes() {
  std::ifstream devices{"/proc/thread-self/net/dev"};
  for (std::string word; devices >> word && word != "lo:";) {
  }
  std::uint64_t bytes = 0;
  devices >> bytes;
  return bytes;
}

TEST_CASE("slow links: a large save travels once, and costs neither a lease nor the leader") {
  const own_loopback net;
  if (!net.made) {
    WARN_MESSAGE(net.made, "skipped: a network namespace needs root and ip");
    return;
  }
  three_nodes cluster{"8s"};
  const auto counts = [&] { return cluster.run("status", {"--json"}).json()["counts"]; };
  const auto bystander = cluster.start("lock", {"bystander", "--", "sleep", "600"});
  REQUIRE(eventually(in_time, [&] { return counts()["locks"] == 1; }));
  // The two accepts share it, and take twice the longest election timeout.
  REQUIRE(own_loopback::slow_down("16mbit"));
  const std::string script = R"(head -c 1000000 /dev/zero | tr '\0' v > "$PAXTOR_STATE")";
  bool was_cheap = false;
  // A machine that stands still causes an election too, but not each time.
  for (int attempt = 0; attempt < 4 && !was_cheap; ++attempt) {
    const auto epoch = counts().at("epoch");
    const auto before = loopback_bytes();
    const auto save =
      cluster.run("lock", {"k" + std::to_string(attempt), "--state", "--", "sh", "-c", script});
    REQUIRE_MESSAGE(save.status == 0, save.err);
    // To the leader, and to two followers.
    const auto copies = (loopback_bytes() - before) / 1'000'000;
    REQUIRE(copies >= 2);
    was_cheap = copies <= 3 && counts().at("epoch") == epoch;
  }
  CHECK(was_cheap);
  CHECK(bystander->running());
}

TEST_CASE("links: reset hundreds of times a second, they cost nobody a lock") {
  const own_loopback net;
  if (!net.made) {
    WARN_MESSAGE(net.made, "skipped: a network namespace needs root and ip");
    return;
  }
  three_nodes cluster{"8s"};
  std::vector<std::unique_ptr<process>> holders;
  for (int i = 0; i < 16; ++i)
    holders.push_back(cluster.start("lock", {"k" + std::to_string(i), "--", "sleep", "600"}));
  const auto all_held = [&] {
    const auto now = cluster.run("status", {"--json"}).json();
    return now.is_object() && now["counts"]["locks"] == holders.size();
  };
  REQUIRE(eventually(in_time, all_held));
  // Longer than a lease, which is long, so that a machine may stand still for seconds.
  const auto start = clock::now();
  int cut = 0;
  while (seconds_since(start) < 10) {
    const auto now = own_loopback::cut_all();
    if (cut == 0 && now == 0) {
      WARN_MESSAGE(now > 0, "skipped: this kernel resets no connections (INET_DIAG_DESTROY)");
      return;
    }
    cut += now;
    std::this_thread::sleep_for(250ms);
  }
  CHECK(cut > 200);
  CHECK(eventually(in_time, all_held));
  for (auto& one : holders)
    CHECK(one->running());
}

} // namespace slow_link_test
