// `paxtor bench` beyond what the demo's test looks at: stores on disk, memory, and a clean end.

#include <csignal>
#include <filesystem>
#include <set>
#include <string>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace bench_test {

using namespace paxtor::test;

namespace {

/// Nothing is left in the directory that a bench was given.
bool empty(const scratch& files) {
  return std::filesystem::is_empty(files.file(""));
}

} // namespace

TEST_CASE("bench: voters with data directories, which are gone afterwards") {
  const marked mark;
  const scratch files;
  const auto result = mark.run({"bench", "--store", "sqlite", "--dir", files.file(""), "--part",
                                "cycles", "--in-flight", "1,64", "--seconds", "0.3", "--json"},
                               {"PAXTOR_CLUSTER=another", "PAXTOR_TTL=9s"}, in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  const auto json = result.json();
  CHECK(json["store"].get<std::string>().starts_with("sqlite, on "));
  REQUIRE(json["cycles"].size() == 2);
  CHECK(json["cycles"][1]["in_flight"] == 64);
  CHECK(json["cycles"][1]["cycles_per_s"].get<double>() > 0);
  CHECK(empty(files));
}

TEST_CASE("bench: new hosts get their share under load, with no command and no failed request") {
  const marked mark;
  const auto result = mark.run({"bench", "balance", "--part", "load", "--keys", "32", "--seconds",
                                "0.1", "--ttl", "20s", "--json"},
                               {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  const auto last = result.json()["load"].at(2);
  CHECK(last["hosts"] == 8);
  CHECK(last["least_moves"] == 16);
  CHECK(last["moves"] > 0);
}

TEST_CASE("bench: the bank's rows say what a request costs") {
  const marked mark;
  const auto result =
    mark.run({"bench", "--part", "once,transfers,first,reads,struct", "--seconds", "0.2", "--json"},
             {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  const auto json = result.json();
  const auto check_row = [](const nlohmann::json& row, double saves) {
    INFO(row.dump());
    CHECK(row.value("answered", 0) > 0);
    CHECK(row.value("cpu_us_per_request", 0.0) > 0);
    CHECK(row.value("allocations_per_request", 0.0) >= 1);
    CHECK(row.value("wakeups_per_request", 0.0) > 0);
    CHECK(row.value("entries_per_request", 0.0) >= saves);
  };
  REQUIRE(json["saves"].size() == 3);
  CHECK(json["saves"][2]["callers"] == 32);
  check_row(json["saves"][2], 1.0 / 32);
  for (const char* rows : {"saves", "transfers", "first_requests", "first_messages"}) {
    REQUIRE(json[rows].size() >= 2);
    CHECK(json[rows][1]["callers"] == 256);
    check_row(json[rows][0], 1);
    // Requests of many callers may share an entry.
    check_row(json[rows][1], 1.0 / 256);
  }
  for (const auto& row : json["transfers"])
    CHECK(row["singletons"] == 2000);
  REQUIRE(json["read_rates"].size() == 2);
  for (const auto& row : json["read_rates"])
    check_row(row, 0);
  check_row(json["message_structs"], 1);
  check_row(json["structs"], 1);
  CHECK(!json.contains("reads"));
}

TEST_CASE("bench: http gives rates and memory, and leaves no files") {
  const marked mark;
  const scratch files;
  const auto result = mark.run({"bench", "http", "--connections", "256", "--seconds",
                                "0.1", "--dir", files.file(""), "--json"},
                               {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  const auto json = result.json();
  REQUIRE(json["rates"].size() == 4);
  for (const auto& row : json["rates"])
    CHECK(row["count"] >= row["clients"]);
  CHECK(json["memory"][0]["connections"] == 256);
  CHECK(empty(files));
}

TEST_CASE("bench: http counts the answers of an overloaded key") {
  const marked mark;
  const auto result =
    mark.run({"bench", "http", "--overload", "40", "--seconds", "2", "--json"}, {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  CHECK(result.json()["overload"]["clients"] == 40);
  CHECK(result.json()["overload"]["share_of_capacity"] <= 1);
}

TEST_CASE("bench: in each of the stops, every instance gets its exit message") {
  const marked mark;
  const auto result =
    mark.run({"bench", "stops", "--singletons", "200", "--json"}, {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  CHECK(result.json()["rows"].size() == 5);
}

TEST_CASE("bench: voters come back and a standby catches up while many locks are held") {
  const marked mark;
  const scratch files;
  const auto result = mark.run({"bench", "recovery", "--locks", "10000", "--runs", "2", "--ttl",
                                "20s", "--dir", files.file(""), "--json"},
                               {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  const auto json = result.json();
  CHECK(json["locks"] == 10'000);
  REQUIRE(json["follower_again"].size() == 2);
  for (const auto& run : json["follower_again"]) {
    CHECK(run["caught_up_seconds"] >= run["ready_seconds"]);
    CHECK(run["waits"]["count"] > 0);
  }
  CHECK(json["standby"]["seconds"] > 0);
  CHECK(json["standby"]["waits"]["count"] > 0);
  // Nobody loses a lock for a follower or a standby. (All voters at once may take longer than a
  // lease on a machine with much else to do.)
  CHECK(json["owners_ended"] == json["all_again"]["owners_ended"]);
  CHECK(empty(files));
}

TEST_CASE("bench: each part of scale comes to its end, and says what one item costs") {
  const marked mark;
  const auto result = mark.run({"bench", "scale", "--sizes", "8", "--json"}, {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  const auto json = result.json();
  CHECK(json["stopped"].empty());
  std::set<std::string> parts;
  for (const auto& row : json["rows"]) {
    CAPTURE(row.dump());
    parts.insert(row["part"]);
    CHECK(row["done"] == row["size"]);
    CHECK(row["each_us"] > 0);
    // One size: it is compared with itself.
    CHECK(row["growth"] == 1);
  }
  CHECK(parts
        == std::set<std::string>{"asked", "clients", "drain", "heirs", "held", "keys", "names",
                                 "passivate", "sleepers", "state", "waiters"});
}

TEST_CASE("bench: each part of follow gives its figures, and leaves no file") {
  const marked mark;
  const scratch files;
  const auto result =
    mark.run({"bench", "follow", "--moments", "200", "--seconds", "0.3", "--rounds", "1", "--keys",
              "200", "--followers", "10", "--dir", files.file(""), "--json"},
             {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  auto json = result.json();
  CHECK(json["latency"]["count"] > 0);
  CHECK(json["lag"]["first_half"]["p50_us"] > 0);
  CHECK(json["lag"]["second_half"]["p50_us"] > 0);
  for (const char* part : {"rate", "stalled", "archive"}) {
    CHECK(json[part]["ratio"] > 0);
    CHECK(json[part]["with"]["voter_us_per_save"] > 0);
    CHECK(json[part]["with"]["voter_bytes"] > 0);
  }
  CHECK(json["rate"]["without"]["reader_cores"] == 0);
  CHECK(json["rate"]["with"]["reader_cores"] > 0);
  REQUIRE(json["copy"].size() == 2);
  CHECK(json["copy"][0]["keys"] == 20);
  CHECK(json["copy"][1]["keys"] == 200);
  CHECK(json["copy"][1]["archive_file_bytes"] > json["copy"][0]["archive_file_bytes"]);
  CHECK(json["past"][1]["slowest_us"] > 0);
  CHECK(empty(files));
}

TEST_CASE("bench: shell times whole commands in turn, and stops at one that fails") {
  const marked mark;
  const auto result =
    mark.run({"bench", "shell", "--runs", "3", "--against", "true", "--json"}, {}, in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  const auto report = result.json();
  for (const char* command : {"lock", "status", "against"})
    CHECK(report["commands"][command]["count"] == 3);
  CHECK(report["commands"]["lock"]["ratio"] > 0);
  const auto failed = mark.run({"bench", "shell", "--against", "false"}, {}, in_time);
  CHECK(failed.status == 1);
  CHECK(contains(failed.err, "'false' ended with status 1"));
}

TEST_CASE("bench: handles compares name with spawn, and loses no message") {
  const marked mark;
  const auto result =
    mark.run({"bench", "handles", "--rounds", "1", "--seconds", "0.05", "--idle", "50", "--json"},
             {}, in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  CHECK(result.json()["rows"].size() == 8);
  CHECK(result.json()["idle_bytes"].contains("name"));
}

TEST_CASE("bench: Ctrl-C leaves neither processes nor directories") {
  const marked mark;
  const scratch files;
  const auto bench = mark.start(
    {"bench", "--store", "sqlite", "--dir", files.file(""), "--part", "cycles", "--seconds", "60"});
  REQUIRE(bench->read_line(in_time));
  CHECK_FALSE(empty(files));
  bench->signal(SIGINT);
  CHECK(bench->wait(in_time) == 128 + SIGINT);
  CHECK(eventually(in_time, [&] { return mark.left().empty(); }));
  CHECK(empty(files));
}

TEST_CASE("bench: what it cannot use is said in one line") {
  const marked mark;
  const auto away = mark.run({"bench", "--store", "sqlite", "--dir", "/does/not/exist"});
  CHECK(away.status == 64);
  CHECK(contains(away.err, "/does/not/exist"));
  const auto other = mark.run({"bench", "--store", "sqlite", "--voters", "a=127.0.0.1:1"});
  CHECK(other.status == 64);
  CHECK(contains(other.err, "leave it out with --voters"));
}

TEST_CASE("bench: a voter keeps nothing of keys that are free (R6)") {
  const marked mark;
  constexpr int count = 600'000;
  const auto result =
    mark.run({"bench", "keys", "--count", std::to_string(count), "--json"}, {}, 5 * in_time);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  const auto json = result.json();
  CHECK(json["errors"] == 0);
  REQUIRE(json["rows"].back()["keys"] == count);
  CHECK(json["rows"].back()["voters"].size() == 3);
  // In the first half the log grows to its bound, and allocators with it. A few bytes kept of each
  // key of the second half would be more than this: the least that a map keeps of a key is 80.
  const auto first = json["peak_first_half_bytes"].get<long>();
  const auto second = json["peak_second_half_bytes"].get<long>();
  MESSAGE("peaks of the largest voter, in bytes: " << first << ", then " << second);
  CHECK(first > 0);
  CHECK(second - first < count / 2 * 32);
}

} // namespace bench_test
