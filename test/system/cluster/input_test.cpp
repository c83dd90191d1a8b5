// Input as people give it, to the program. options_test has each option at each of its entrances.

#include <chrono>
#include <csignal>
#include <ctime>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "actors/common/typed_time.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "test/system/cluster/support.hpp"

namespace input_test {

using namespace paxtor::test;
using paxtor::actors::missing_zone;
using paxtor::actors::parse_past_time;

namespace {

std::string nested(std::size_t depth) {
  return std::string(depth, '[') + std::string(depth, ']');
}

void check_refused(const outcome& result, int status, const std::string& cause) {
  CHECK(result.status == status);
  CHECK_MESSAGE(contains(result.err, cause), result.err);
  CHECK(result.err.size() < 2000);
}

} // namespace

TEST_CASE("input: the usual slips in a config file are named") {
  const marked mark;
  const scratch dir;
  const std::vector<std::pair<std::string, std::string>> files{
    {R"({"ttl":)" + nested(100'000) + "}", ":1:15: nested deeper than 8 levels"},
    {R"({"voters":")" + nested(100'000) + "\"}", "deeper"},
    {R"({"voters":")" + std::string(500'000, 'x') + "\"}", "x' is not NAME=HOST:PORT"},
    {"{\"ttl\": \"3s\",\n}", ":2:1: not JSON: remove the comma"},
    {"// mine\n{}", ":1:1: not JSON: comments are not allowed"},
    {"{'ttl': '3s'}", "double quotes"},
    {"\n", "the file is empty"},
    {std::string{"\xff\xfe{\0}\0", 6}, "save it as UTF-8"},
  };
  for (const auto& [text, cause] : files)
    check_refused(mark.run({"status", "--config", dir.write("paxtor.json", text)}), 64, cause);
}

TEST_CASE("input: depth is bounded in a data directory and in a value") {
  const marked mark;
  const scratch dir;
  (void)dir.write("lives.json", R"({"lives":[],"format":)" + nested(100'000) + "}");
  const auto node = mark.start(
    {"node", "--name", "a", "--voters", "a=127.0.0.1:0", "--data-dir", dir.file(""), "--json"});
  REQUIRE(node->read_json(in_time));
  CHECK(contains(node->read_errors(100ms), "lives.json is damaged"));
  CHECK_FALSE(paxtor::nests_deeper(nlohmann::json::parse(nested(32)), 32));
  CHECK(paxtor::nests_deeper(nlohmann::json::parse(nested(33)), 32));
  CHECK(paxtor::nests_deeper(nlohmann::json::parse(nested(100'000)), 32));
}

TEST_CASE("input: a command's own paths are checked, too") {
  const marked mark;
  const scratch dir;
  const auto file = dir.write("backup", "");
  check_refused(mark.run({"snapshot", "restore", file, "--data-dir", dir.file("a\r")}), 64,
                "carriage return");
  CHECK_FALSE(std::filesystem::exists(dir.file("a\r")));
  check_refused(mark.run({"snapshot", "save", "~/backup"}), 64, "begins with '~'");
  check_refused(mark.run({"store", "inspect", "$DATA/a"}), 64, "not expanded");
  check_refused(mark.run({"status"}, {"PAXTOR_CONFIG=~/paxtor.json"}), 64, "begins with '~'");
  check_refused(mark.run({"status", "--voters", "a=127.0.0.1:1", "b=127.0.0.1:2"}), 64, "commas");
}

TEST_CASE("input: a misspelt variable is named, and others are left alone") {
  const marked mark;
  const std::vector<std::pair<std::string, std::string>> slips{
    {"PAXTOR_VOTER", "VOTERS"},   {"PAXTOR_DATADIR", "DATA_DIR"},
    {"paxtor_ttl", "TTL"},        {"PAXTOR_TLS_CERT", "TLS_CERTIFICATE"},
    {"PAXTOR_NODE_NAME", "NAME"}, {"PAXTOR_CONFIG_FILE", "CONFIG"}};
  for (const auto& [typed, meant] : slips) {
    const auto result = mark.run({"status"}, {typed + "=x"});
    check_refused(result, 64, typed + " is no option");
    check_refused(result, 64, "did you mean PAXTOR_" + meant + "?");
  }
  const auto quiet =
    mark.run({"status"}, {"PAXTOR_KEY=1", "PAXTOR_TOKEN=1", "PAXTOR_OUTER_KEYS=1", "PAXTOR_SLOT=1",
                          "PAXTOR_STATE=x", "PAXTOR_DATA_DIR=x", "PAXTOR_SERVICE_PORT=1"});
  CHECK_MESSAGE(!contains(quiet.err, "is no option"), quiet.err);
}

TEST_CASE("input: times with a zone") {
  using namespace std::chrono;
  const paxtor::wall_time day{sys_days{year{2026} / 1 / 31}};
  const auto read = [&day](const std::string& text) {
    const auto time = parse_past_time(text, day + 12h, missing_zone::refused);
    return time ? (*time - day).count() : -1;
  };
  const auto expected = std::chrono::milliseconds{3h + 12min}.count();
  for (const auto* text : {"2026-01-31T03:12:00Z", "2026-01-31 03:12 UTC", "2026-01-31T04:42+01:30",
                           "2026-01-30 22:12:00 -0500", "528min"})
    CHECK_MESSAGE(read(text) == expected, text);
  CHECK(read("2026-01-31T03:12:00.250999Z") == expected + 250);
  for (const auto* text : {"2026-01-31", "2026-01-31T03:12", "2026-02-30T00:00Z", "01/02/2026",
                           "2026-01-31T24:00Z", "2026-01-31T03:12+1", "yesterday", ""})
    CHECK_MESSAGE(read(text) == -1, text);
}

TEST_CASE("input: commands print no control character of a key, and take local times") {
  CHECK(paxtor::printable("\x9b|\xc2\x9b|\xe2\x80\x9b|\xe9")
        == "\\x9b|\\xc2\\x9b|\xe2\x80\x9b|\xe9");
  const std::string right_to_left{'\xe2', '\x80', '\xae'};
  CHECK(paxtor::printable(right_to_left + "\u061c\u2028\ufeff") == R"(\u202e\u061c\u2028\ufeff)");
  const std::string letters = "\u00e9\u0645\u200c\u0641 \U0001f469\u200d\U0001f467";
  CHECK(paxtor::printable(letters) == letters);
  CHECK(paxtor::printable_json("\x7f\xc2\x9b" + right_to_left) == R"(\u007f\u009b\u202e)");
  // Earlier releases accept such names and paths.
  CHECK_FALSE(paxtor::has_control_character(right_to_left));
  const marked mark;
  const auto node = mark.start(
    {"node", "--name", "a", "--voters", "a=127.0.0.1:0", "--memory", "--json"}, {}, PAXTOR_BENCH);
  const auto ready = node->read_json(in_time).value_or(nlohmann::json::object());
  // Five hours east of UTC.
  const words variables{"PAXTOR_VOTERS=a=" + ready.value("address", ""), "TZ=EAST-5"};
  const std::string key = "k\x1b\x7f\xc2\x9b" + right_to_left;
  const auto check_plain = [&](const words& command) {
    const auto result = mark.run(command, variables);
    INFO(command.front(), ": ", result.out, result.err);
    CHECK(contains(result.out, "k\\u001b"));
    CHECK((result.out + result.err).find_first_of("\x1b\x7f\x9b") == std::string::npos);
    CHECK_FALSE(contains(result.out + result.err, right_to_left));
  };
  check_plain({"why", key});
  const auto holder =
    mark.start({"lock", key, "--note", key, "--", "sh", "-c", "echo held; exec cat"}, variables);
  REQUIRE(holder->read_line(in_time) == "held");
  for (const auto& command : std::vector<words>{{"whereis", key, "--type", "counter"},
                                                {"why", key},
                                                {"why", key, "--json"},
                                                {"locks"},
                                                {"names"},
                                                {"put", "b", key, key},
                                                {"entries", "b"},
                                                {"singleton", "stop", key}})
    check_plain(command);
  holder->close_stdin();
  CHECK(holder->wait(in_time) == 0);

  const auto owners_since = [&](const std::string& time) {
    return mark.run({"history", key, "--json", "--since", time}, variables).json()["owners"].size();
  };
  const auto in_an_hour =
    std::chrono::system_clock::to_time_t(std::chrono::system_clock::now() + 1h);
  std::tm fields{};
  std::string time(32, '\0');
  time.resize(std::strftime(time.data(), time.size(), "%F %R", ::gmtime_r(&in_an_hour, &fields)));
  CHECK(owners_since("2020-01-31") == 2);
  CHECK(owners_since(time) == 2);
  CHECK(owners_since(time + "Z") == 0);
  node->signal(SIGTERM);
  CHECK(node->wait(in_time) == 0);
}

} // namespace input_test
