// Stops by a signal. `paxtor-bench node` reads signals as `paxtor node` does, and hosts singletons.
// `paxtor-bench demo-node` handles no signal, as a user's program.

#include <array>
#include <csignal>
#include <memory>
#include <string>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace sigterm_test {

using namespace paxtor::test;

namespace {

constexpr int killed_by_sigterm = 128 + SIGTERM;

struct program_kind {
  const char* command;
  /// The exit status after a drain.
  int status;
};

constexpr std::array<program_kind, 2> program_kinds{
  {{"node", 0}, {"demo-node", killed_by_sigterm}}};

/// One voter, and a client that increments the singleton "apple".
class small_cluster {
public:
  small_cluster() : voters_(addresses_.voters({"v"})) {
    voter_ = mark_.launch({{}, "node", "v", voters_, {}, {"--memory", "--first-start"}});
    paxtor::tools::await_ready(*voter_, "v", in_time);
    client_ = mark_.client("client", voters_, {});
  }

  [[nodiscard]] std::unique_ptr<process> host(const std::string& name, const char* command,
                                              const std::string& grace,
                                              const char* log_level = "warn") const {
    const words flags{"--listen", "127.0.0.1:0", "--drain-on-sigterm",
                      grace,      "--log-level", log_level};
    auto result = mark_.launch({PAXTOR_BENCH, command, name, voters_, {}, flags});
    paxtor::tools::await_ready(*result, name, in_time);
    return result;
  }

  /// The counter's answer: {"value", "node"}.
  nlohmann::json increment() {
    client_->write_json({{"op", "increment"}, {"id", ++last_order_}, {"name", "apple"}});
    return answer(*client_, last_order_, in_time);
  }

  /// The node's row in `paxtor members`, or null.
  [[nodiscard]] nlohmann::json member(const std::string& name) const {
    const auto list = mark_.run({"members", "--voters", voters_, "--json"}).json();
    for (const auto& row : list.at("members"))
      if (row.at("node") == name)
        return row;
    return nullptr;
  }

  void await_drain_of(const std::string& name) const {
    REQUIRE(eventually(in_time, [&] { return member(name)["drained"] == true; }));
  }

  process& voter() { return *voter_; }

private:
  marked mark_;
  paxtor::tools::address_book addresses_;
  std::string voters_;
  std::unique_ptr<process> voter_;
  std::unique_ptr<process> client_;
  int last_order_ = 0;
};

} // namespace

TEST_CASE("SIGTERM: a node serves on until its singleton has moved, and then ends") {
  small_cluster cluster;
  for (const auto& kind : program_kinds) {
    INFO(std::string{kind.command});
    const auto first = cluster.host("first", kind.command, "10min");
    REQUIRE(cluster.increment()["node"] == "first");
    first->signal(SIGTERM);
    cluster.await_drain_of("first");
    CHECK(cluster.increment()["value"] == 2);
    const auto second = cluster.host("second", "node", "0s");
    CHECK(first->wait(in_time) == kind.status);
    CHECK_FALSE(contains(first->read_errors(in_time), "without a complete drain"));
    CHECK(cluster.member("first").is_null());
    CHECK(cluster.increment()["node"] == "second");
    // Without a grace period, a node that nobody can relieve does not wait.
    second->signal(SIGTERM);
    CHECK(second->wait(in_time) == 0);
  }
}

TEST_CASE("SIGTERM: with no option, it and Ctrl-C make a program drain and leave before it ends") {
  small_cluster cluster;
  for (const int number : {SIGTERM, SIGINT}) {
    CAPTURE(number);
    const auto only = cluster.host("only", "demo-node", "0s", "info");
    REQUIRE(cluster.increment()["node"] == "only");
    only->signal(number);
    CHECK(only->wait(in_time) == 128 + number);
    const auto log = only->read_errors(in_time);
    INFO(log);
    CHECK(contains(log, "asked to end: drain"));
    CHECK(contains(log, "left the cluster"));
    CHECK_FALSE(contains(log, "without a complete drain"));
  }
}

TEST_CASE("SIGTERM: Ctrl-C terminates paxtor node after its drain, so that a shell's loop ends") {
  small_cluster cluster;
  const auto only = cluster.host("only", "node", "0s", "info");
  REQUIRE(cluster.increment()["node"] == "only");
  only->signal(SIGINT);
  CHECK(only->wait(in_time) == 128 + SIGINT);
  CHECK(contains(only->read_errors(in_time), "asked to end: drain"));
  CHECK(cluster.member("only").is_null());
}

TEST_CASE("exit: on the main thread it drains the node, and elsewhere it logs the loss") {
  small_cluster cluster;
  for (const bool on_main_thread : {true, false}) {
    CAPTURE(on_main_thread);
    const auto only = cluster.host("only", "demo-node", "0s", "info");
    REQUIRE(cluster.increment()["node"] == "only");
    only->write_json({{"op", "exit"}, {"on_main_thread", on_main_thread}});
    CHECK(only->wait(in_time) == 3);
    const auto log = only->read_errors(in_time);
    INFO(log);
    CHECK(contains(log, "asked to end: drain") == on_main_thread);
    CHECK(contains(log, "left the cluster") == on_main_thread);
    CHECK(contains(log, "skips the drain") != on_main_thread);
  }
}

TEST_CASE("SIGTERM: a node leaves at the end of the grace period, and says what it kills") {
  small_cluster cluster;
  for (const auto& kind : program_kinds) {
    INFO(std::string{kind.command});
    const auto only = cluster.host("only", kind.command, "1s");
    REQUIRE(cluster.increment()["node"] == "only");
    const auto start = clock::now();
    only->signal(SIGTERM);
    CHECK(only->wait(in_time) == kind.status);
    CHECK(seconds_since(start) >= 1.0);
    CHECK(contains(only->read_errors(in_time), "the drain did not finish within 1s"));
    CHECK(eventually(in_time, [&] { return cluster.member("only").is_null(); }));
  }
}

TEST_CASE("SIGTERM: a second one ends a draining node at once") {
  small_cluster cluster;
  for (const auto& kind : program_kinds) {
    const std::string name = kind.command;
    INFO(name);
    const auto only = cluster.host(name, kind.command, "10min");
    REQUIRE(cluster.increment()["node"] == name);
    only->signal(SIGTERM);
    cluster.await_drain_of(name);
    // A signal that follows the first within moments counts as its echo.
    CHECK(eventually(in_time, [&] {
      only->signal(SIGTERM);
      return only->wait(std::chrono::milliseconds{100}).has_value();
    }));
    CHECK(only->wait(in_time) == killed_by_sigterm);
    CHECK(eventually(in_time, [&] { return cluster.member(name).is_null(); }));
  }
}

TEST_CASE("SIGTERM: a node that has lost the voters does not wait out the grace period") {
  small_cluster cluster;
  const auto only = cluster.host("only", "demo-node", "10min");
  REQUIRE(cluster.increment()["node"] == "only");
  cluster.voter().kill_now();
  only->signal(SIGTERM);
  CHECK(only->wait(in_time) == killed_by_sigterm);
  CHECK(contains(only->read_errors(in_time), "the node has no lease"));
}

} // namespace sigterm_test
