// Durable singletons in real processes. Each test leaves a transfer half-way, with the money in the
// payer's outbox and its alarm set, and then does its harm.

#include <csignal>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include <doctest/doctest.h>

#include "test/system/cluster/kept_nodes.hpp"

namespace bank_test {

using namespace paxtor::test;
using nlohmann::json;

namespace {

struct bank : kept_nodes {
  std::unique_ptr<process> first = add_host("first");
  std::unique_ptr<process> second;
  pid_t first_pid = first->pid();
  int last_id = 0;
  std::string payer;

  explicit bank(std::string of_payer = "alice") : payer(std::move(of_payer)) {
    REQUIRE(transfer(*first, "t1", 30, first_pid) == 1);
  }

  [[nodiscard]] std::unique_ptr<process> add_host(const std::string& name) const {
    return client(name, {"--listen", "127.0.0.1:0"});
  }

  /// The value of the answer, or its error.
  json ask(process& node, json order) {
    order.update({{"op", "bank"}, {"id", ++last_id}});
    node.write_json(order);
    const auto told = answer(node, last_id, in_time);
    REQUIRE(told.is_object());
    return told.value("value", told);
  }

  json transfer(process& node, const std::string& key, int cents, pid_t held_in) {
    return ask(
      node,
      {{"account", payer}, {"to", "bob"}, {"key", key}, {"cents", cents}, {"held_in", held_in}});
  }

  /// Whether the account comes to have these cents, and an empty outbox.
  bool comes_to(const std::string& account, int cents) {
    return eventually(in_time, [&] {
      const auto statement = ask(*second, {{"account", account}});
      return statement.value("cents", 0) == cents && statement["outbox"].empty();
    });
  }

  void check_paid_once() {
    // Nobody sends the payer a message before its alarm has paid.
    REQUIRE(comes_to("bob", 1030));
    CHECK(transfer(*second, "t1", 30, first_pid) == 1);
    CHECK(comes_to(payer, 970));
    CHECK(ask(*second, {{"account", "bob"}})["booked"] == 1);
  }

  void kill_all() {
    first->kill_now();
    for (const auto& name : names)
      running[name]->kill_now();
  }

  void start_voters() {
    for (const auto& name : names)
      begin(name);
    for (const auto& name : names)
      wait_ready(name);
  }

  /// The first host freezes inside a handler of the payer, which books these cents after the thaw.
  void check_thawed_instance_is_fenced(int cents) {
    first->write_json({{"op", "bank"}, {"id", 0}, {"account", payer}, {"freeze", cents}});
    REQUIRE(eventually(in_time, [&] { return is_stopped(first->pid()); }));
    second = add_host("second");
    check_paid_once();
    first->signal(SIGCONT);
    // Its watchdog may end it before it can say anything.
    CHECK_FALSE(answer(*first, 0, in_time).contains("value"));
    first->kill_now();
    REQUIRE(transfer(*second, "t2", 1, 0) == 2);
    CHECK(comes_to(payer, 969));
  }

  static bool is_stopped(pid_t pid) {
    std::string status;
    std::getline(std::ifstream{"/proc/" + std::to_string(pid) + "/stat"}, status);
    return contains(status, ") T ");
  }
};

} // namespace

TEST_CASE_FIXTURE(bank, "bank: state, alarm and idempotency keys survive kill -9 of the host") {
  first->kill_now();
  second = add_host("second");
  check_paid_once();
}

TEST_CASE_FIXTURE(bank, "bank: they survive kill -9 of the host and all voters") {
  kill_all();
  start_voters();
  second = add_host("second");
  check_paid_once();
}

TEST_CASE("bank: they survive a drain") {
  // An account that sleeps could wake on the second host without any drain.
  bank cluster{"awake"};
  cluster.second = cluster.add_host("second");
  REQUIRE(cluster.why("awake")["singleton"]["node"] == "first");
  REQUIRE(cluster.run("drain", {"first"}).status == 0);
  cluster.check_paid_once();
}

TEST_CASE_FIXTURE(bank, "bank: they survive the loss of all machines in a snapshot") {
  const auto file = files.file("backup");
  auto save = args("save", {file, "--timeout", "60s"});
  save.insert(save.begin(), "snapshot");
  REQUIRE(mark.run(save).status == 0);
  REQUIRE(transfer(*first, "after the snapshot", 7, first->pid()) == 2);
  kill_all();
  for (const auto& name : names) {
    std::filesystem::remove_all(dir(name));
    REQUIRE(mark.run({"snapshot", "restore", file, "--data-dir", dir(name)}).status == 0);
  }
  start_voters();
  second = add_host("second");
  check_paid_once();
}

TEST_CASE_FIXTURE(bank, "bank: an instance that was frozen beyond its lease cannot write") {
  check_thawed_instance_is_fenced(500);
}

TEST_CASE_FIXTURE(bank, "bank: an instance that was frozen beyond its lease answers no read") {
  check_thawed_instance_is_fenced(0);
}

} // namespace bank_test
