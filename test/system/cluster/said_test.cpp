// What voters and commands say, and what they leave unsaid.

#include <algorithm>
#include <sstream>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"
#include "tools/cli/text.hpp"

namespace said_test {

using namespace paxtor::test;

TEST_CASE("said: short commands are no news to voters, and a stranger is named by its address") {
  three_hosts nodes;
  CHECK(nodes.run("put", {"t", "k", "1"}).status == 0);
  CHECK(nodes.run("lock", {"k", "--", "true"}).status == 0);
  CHECK(nodes.run("why", {"k"}).status == 0);
  CHECK(nodes.run("whereis", {"apple", "--type", "counter"}).status == 0);
  const auto address = nodes.ready("a")["address"].get<std::string>();
  const auto port = address.substr(address.rfind(':') + 1);
  process stranger{{"bash", "-c", "echo nonsense > /dev/tcp/127.0.0.1/" + port}};
  CHECK(stranger.wait(in_time) == 0);
  std::string said;
  CHECK(eventually(in_time, [&] {
    said += nodes.node("a").read_errors(20ms);
    return contains(said, "\n");
  }));
  // It is the first line that there is.
  CHECK(contains(said, "the peer at 127.0.0.1:"));
  CHECK(std::count(said.begin(), said.end(), '\n') == 1);
  for (const auto* name : {"b", "c"})
    CHECK(nodes.node(name).read_errors(20ms).empty());
}

TEST_CASE("said: no whole number of JSON is larger than all readers of JSON can hold") {
  three_hosts nodes;
  const auto holder = nodes.start("lock", {"k", "--", "sh", "-c", "echo held; exec cat"});
  REQUIRE(holder->read_line(in_time) == "held");
  for (const auto& [command, args] :
       std::vector<std::pair<std::string, words>>{{"status", {}},
                                                  {"members", {}},
                                                  {"why", {"k"}},
                                                  {"whereis", {"apple", "--type", "counter"}},
                                                  {"why", {"apple"}},
                                                  {"drain", {"c", "--undo"}},
                                                  {"put", {"t", "k", "1"}},
                                                  {"members", {"promote", "a"}}}) {
    auto all = args;
    all.emplace_back("--json");
    const auto said = nodes.run(command, all);
    CAPTURE(said.out);
    REQUIRE(said.json().is_object());
    // Ids are drawn from 64 bits, so one that is a number is larger, but for one in a thousand.
    const auto values = said.json().flatten();
    for (const auto& [path, value] : values.items())
      if (value.is_number())
        CHECK_MESSAGE(value.get<double>() <= 9007199254740992.0, path);
  }
  holder->close_stdin();
  CHECK(holder->wait(in_time) == 0);
}

TEST_CASE("said: what is quoted from a command line cannot steer a terminal") {
  const marked mark;
  for (const auto& args : {words{"st\x1b[31matus"}, words{"status", "--vo\x1b[31mters", "a"},
                           words{"status", "--voters", "a\x1b[2J"}}) {
    const auto result = mark.run(args);
    CAPTURE(result.err);
    CHECK(result.status == 64);
    CHECK(contains(result.err, "\\x1b"));
    CHECK_FALSE(contains(result.err, "\x1b"));
  }
  // The same in one character of UTF-8; others stay as they are.
  const auto one = mark.run({"status", "--voters", "\xc3\xa9\xc2\x9b[2J"});
  CHECK(contains(one.err, "\xc3\xa9\\xc2\\x9b[2J"));
}

TEST_CASE("said: what others have written cannot steer a terminal, and JSON keeps its value") {
  paxtor::tools::table notes{{"NOTE", "NODE"}};
  notes.add({"\x1b[2J", "\xc3\xa9"});
  std::ostringstream printed;
  notes.print(printed);
  CHECK(contains(printed.str(), "\\x1b[2J  \xc3\xa9\n"));

  const three_nodes nodes;
  const std::string value = "\"\xc3\xa9\xc2\x9b[2J\x7f\"";
  const auto put = nodes.run("put", {"t", "k", value});
  CHECK(put.status == 0);
  for (const auto& said : {put, nodes.run("get", {"t", "k"})}) {
    CHECK(said.out == "\"\xc3\xa9\\u009b[2J\\u007f\"\n");
    CHECK(said.json() == nlohmann::json::parse(value));
  }
}

} // namespace said_test
