#include <algorithm>
#include <csignal>
#include <filesystem>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace demo_test {

using namespace paxtor::test;

TEST_CASE("demo: shows what it promises, in time, and leaves nothing behind") {
  const marked mark;
  const auto demo = mark.start({"demo", "--stay"});
  std::string out;
  std::string voters;
  while (!contains(out, "Press Ctrl-C to exit")) {
    const auto line = demo->read_line(in_time);
    REQUIRE_MESSAGE(line, out);
    out += *line + '\n';
    if (const auto at = line->find("PAXTOR_VOTERS="); at != std::string::npos)
      voters = line->substr(at);
  }
  // Not a terminal: no colours, no cursor.
  CHECK_FALSE(contains(out, "\033"));
  CHECK_FALSE(contains(out, "\r"));
  CHECK(contains(out, "http://127.0.0.1:"));
  // The cluster is there for others, and its owners say what they do.
  CHECK(eventually(in_time, [&] {
    return contains(mark.run({"locks", "--waited"}, {voters}).out, "inventory");
  }));
  demo->signal(SIGINT);
  CHECK(demo->wait(in_time) == 0);
  out += demo->read_all(in_time);
  CHECK_MESSAGE(contains(out, "checks passed"), out);
  CHECK_FALSE(contains(out, "NOT TRUE"));
}

TEST_CASE("demo: Ctrl-C leaves nothing behind") {
  const marked mark;
  const auto demo = mark.start({"demo"});
  // Its processes are there once the first part has begun.
  REQUIRE(
    eventually(in_time, [&] { return demo->read_line(100ms).value_or("").starts_with("(a)"); }));
  CHECK(mark.left().size() >= 4);
  demo->signal(SIGINT);
  CHECK(demo->wait(in_time) == 128 + SIGINT);
  CHECK(eventually(in_time, [&] { return mark.left().empty(); }));
}

TEST_CASE("demo: it names a node that does not answer") {
  const marked mark;
  const auto demo = mark.start({"demo"});
  std::vector<pid_t> nodes;
  for (std::string line; !contains(line, "without the lock");) {
    const auto next = demo->read_line(in_time);
    REQUIRE(next);
    line = next.value_or("");
    if (contains(line, "dashboard at"))
      nodes.push_back(std::stoi(line.substr(line.find("process ") + 8)));
  }
  REQUIRE(nodes.size() == 3);
  for (const auto pid : nodes)
    kill(pid, SIGKILL);
  CHECK(demo->wait(2 * in_time) == 1);
  const auto err = demo->read_errors(1s);
  CHECK_MESSAGE(contains(err, "node a did not answer"), err);
}

TEST_CASE("bench: reports JSON, and serves a queue in order") {
  const marked mark;
  const auto result = mark.run({"bench", "--seconds", "0.3", "--json"}, {}, 5 * in_time);
  CHECK(result.status == 0);
  const auto json = result.json();
  REQUIRE(json.is_object());
  CHECK(json["cycles"].size() == 4);
  for (const auto& row : json["cycles"])
    CHECK(row["cycles_per_s"].get<double>() > 0);
  CHECK(json["handoffs"]["fifo"] == true);
  CHECK(json["names"]["in this process"].contains("ratio"));
  CHECK(json["names"]["on another node"].contains("ratio"));
  CHECK(json["saves"].size() == 11);
  CHECK(json["structs"].value("answered", 0) > 0);
  for (const auto& row : json["saves"])
    CHECK_MESSAGE(row.value("answered", 0) > 0, row.dump());
  CHECK(json["reads"]["in this process"].contains("ratio"));
}

TEST_CASE("demo, bench: without their program one line says how to get it") {
  const marked mark;
  const scratch dir;
  const auto alone = dir.file("paxtor");
  std::filesystem::copy_file(PAXTOR_PROGRAM, alone);
  for (const std::string command : {"demo", "bench"}) {
    const auto child = mark.start({"PATH=/nowhere", alone, command, "--help"}, {}, "/usr/bin/env");
    CHECK(child->wait(in_time) == 127);
    const auto err = child->read_errors(1s);
    CHECK(err.starts_with("paxtor: 'paxtor " + command + "' needs the program paxtor-bench"));
    CHECK(contains(err, "--target paxtor-bench"));
    CHECK(std::count(err.begin(), err.end(), '\n') == 1);
  }
}

} // namespace demo_test
