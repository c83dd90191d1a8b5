// `paxtor lock` inside the command of another `paxtor lock`.

#include <csignal>
#include <filesystem>
#include <set>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace nested_lock_test {

using namespace paxtor::test;

namespace {

/// The arguments of `paxtor lock outer` whose command is `paxtor lock INNER` in `cluster`.
words around(const three_nodes& cluster, const words& inner, const std::string& outer = "outer") {
  words result{outer,   "--",         PAXTOR_PROGRAM, "lock", "--voters", cluster.voters(),
               "--ttl", cluster.ttl()};
  result.insert(result.end(), inner.begin(), inner.end());
  return result;
}

/// Only a guardian's proof frees a strict lock. Prints the ids of a child and of the guard.
words strict_inner() {
  return {"inner", "--strict", "--", "sh", "-c", "setsid sleep 1000 & echo $!; echo $PPID; wait"};
}

pid_t read_pid(process& from) {
  const auto line = from.read_line(in_time);
  REQUIRE(line);
  return std::stoi(line.value_or(""));
}

/// True if `key` is granted, and the process `previous` is gone by then.
bool granted_after(const three_nodes& nodes, const std::string& key, pid_t previous) {
  const auto entry = "/proc/" + std::to_string(previous);
  return nodes.run("lock", {key, "--timeout", "30s", "--", "test", "!", "-e", entry}).status == 0;
}

void signal_voters(three_nodes& nodes, int number) {
  for (const auto* name : {"a", "b", "c"})
    nodes.node(name).signal(number);
}

} // namespace

TEST_CASE("nested lock: the inner lock is freed when the outer one ends by force") {
  three_nodes nodes;
  const auto outer = nodes.start("lock", around(nodes, strict_inner()));
  const auto child = read_pid(*outer);
  const auto inner_guard = read_pid(*outer);
  SUBCASE("the outer holder is killed") {
    outer->kill_now();
  }
  SUBCASE("the outer holder is killed while the inner guard is stopped") {
    kill(parent_of(inner_guard), SIGSTOP);
    kill(inner_guard, SIGSTOP);
    outer->kill_now();
  }
  SUBCASE("the outer guard is killed") {
    kill(parent_of(parent_of(inner_guard)), SIGKILL);
    CHECK(outer->wait(in_time) == 1);
  }
  SUBCASE("the outer lock is lost") {
    signal_voters(nodes, SIGSTOP);
    // It does not wait for the inner guardian, which still has nobody to tell.
    CHECK(outer->wait(in_time) == 76);
    CHECK_FALSE(alive(child));
    signal_voters(nodes, SIGCONT);
  }
  CHECK(granted_after(nodes, "inner", child));
  CHECK(granted_after(nodes, "outer", child));
}

TEST_CASE("nested lock: the guardian of a crashed inner holder does not keep the outer lock") {
  three_nodes nodes;
  three_nodes inner_nodes;
  const auto outer = nodes.start("lock", around(inner_nodes, strict_inner()));
  const auto child = read_pid(*outer);
  const auto inner_holder = parent_of(read_pid(*outer));
  signal_voters(inner_nodes, SIGSTOP);
  kill(inner_holder, SIGKILL);
  CHECK(outer->wait(in_time) == 128 + SIGKILL);
  CHECK(granted_after(nodes, "outer", child));
  signal_voters(inner_nodes, SIGCONT);
  CHECK(granted_after(inner_nodes, "inner", child));
}

TEST_CASE("nested lock: a program that is merely named like a guard or guardian is killed") {
  three_nodes nodes;
  const scratch dir;
  for (const auto* name : {"paxtor-guard", "paxtor-guardian"}) {
    const auto script = dir.write(name, "#!/bin/sh\necho $$\nwhile :; do sleep 1; done\n");
    std::filesystem::permissions(script, std::filesystem::perms::owner_all);
    const auto holder = nodes.start("lock", {"k", "--", "sh", "-c", "setsid $0 & wait", script});
    const auto pid = read_pid(*holder);
    holder->kill_now();
    CHECK(granted_after(nodes, "k", pid));
  }
}

TEST_CASE("nested lock: asking for a key that any enclosing lock holds is refused") {
  three_nodes nodes;
  const words innermost{"k", "--", "true"};
  const auto result =
    nodes.run("lock", around(nodes, around(nodes, around(nodes, innermost, "m"), "l"), "k"));
  CHECK(result.status == 1);
  CHECK(contains(result.err, "an enclosing 'paxtor lock' holds \"k\""));
  const auto inside_reader = [&](const words& inner) {
    auto arguments = around(nodes, inner, "k");
    arguments.insert(arguments.begin(), "--shared");
    return nodes.run("lock", arguments).status;
  };
  CHECK(inside_reader({"k", "--shared", "--", "true"}) == 0);
  CHECK(inside_reader({"k", "--", "true"}) == 1);
  CHECK(inside_reader({"k", "--try", "--", "true"}) == 77);
  // The variables alone prove nothing: that command may have ended, or use another cluster.
  const words inherited{
    "other", "--", "env", "PAXTOR_KEY=\"k\"", PAXTOR_PROGRAM, "lock", "--voters", nodes.voters(),
    "k",     "--", "true"};
  CHECK(nodes.run("lock", inherited).status == 0);
  const auto distinct = nodes.run(
    "lock", around(nodes, around(nodes, {"m", "--", "printenv", "PAXTOR_OUTER_KEYS"}, "l"), "k"));
  CHECK(distinct.out == "\"k\"\n\"l\"\n");
  CHECK(distinct.err.empty());
}

TEST_CASE("nested lock: of two that wait for each other's enclosing lock, one is refused") {
  three_nodes nodes;
  const auto cross = [&](const std::string& own, const std::string& other) {
    auto arguments = around(nodes, {other, "--", "true"}, own);
    // The inner one starts when both outer ones hold.
    const words gate{"sh", "-c", R"(trap 'exec "$@"' USR1; echo $$; while sleep 0.05; do :; done)",
                     "sh"};
    arguments.insert(arguments.begin() + 2, gate.begin(), gate.end());
    return nodes.start("lock", arguments);
  };
  const auto one = cross("a", "b");
  const auto two = cross("b", "a");
  for (const auto shell : {read_pid(*one), read_pid(*two)})
    kill(shell, SIGUSR1);
  CHECK(std::set{one->wait(in_time), two->wait(in_time)} == std::set<std::optional<int>>{0, 1});
}

} // namespace nested_lock_test
