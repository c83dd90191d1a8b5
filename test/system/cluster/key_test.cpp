// Keys on the command line: one word is one key, whatever its characters. Judged by `why`, which
// asks the cluster, and not by what the command was told.

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"
#include "tools/cli/text.hpp"

namespace key_test {

using namespace paxtor::test;

namespace {

std::string state(const three_nodes& nodes, const std::string& key) {
  return nodes.run("why", {key, "--json"}).json().value("state", "?");
}

} // namespace

TEST_CASE("key: one word is one key, whatever its characters") {
  three_nodes nodes;
  // Each with what another reading of the word would have locked.
  const std::vector<std::pair<std::string, words>> cases{
    {R"(["invoice",7])", {"invoice", "7", R"("7")"}},
    {R"( ["invoice",8])", {"invoice", "8", R"(" [\"invoice\",8]")"}},
    {R"(["a",{"x":1,"y":2}])", {"a", R"({"x":1,"y":2})"}},
    {"[]", {}},
    {"[[11]]", {"[1]"}},
    {"-7", {"7"}},
    {"12e4", {"120000"}},
    {"a,b", {"a", "b"}},
    {"status", {}},
    {"{}", {}},
    {"key=value", {"key"}},
    {"'q'", {"q"}},
    {"%%", {}},
  };
  for (const auto& [word, others] : cases) {
    CAPTURE(word);
    const auto holder = nodes.start("lock", {word, "--", "sh", "-c", "echo held; exec cat"});
    REQUIRE(holder->read_line(in_time) == "held");
    CHECK(state(nodes, word) == "held");
    for (const auto& other : others)
      CHECK_MESSAGE(state(nodes, other) == "free", other);
    CHECK(nodes.run("lock", {"--try", word, "--", "true"}).status == 77);
    holder->close_stdin();
    CHECK(holder->wait(in_time) == 0);
  }
  // Several words are several keys, with flags anywhere between them.
  const auto several =
    nodes.start("lock", {"one", R"(["t",2])", "--timeout", "20s", "-3", "--", "sh", "-c",
                         "printf '%s|' \"$PAXTOR_KEY\"; echo; exec cat"});
  CHECK(several->read_line(in_time) == R"("one")");
  CHECK(several->read_line(in_time) == R"(["t",2])");
  CHECK(several->read_line(in_time) == "-3|");
  for (auto* key : {"one", R"(["t",2])", "-3"})
    CHECK(state(nodes, key) == "held");
  several->close_stdin();
  CHECK(several->wait(in_time) == 0);
}

TEST_CASE("key: CLI11 takes no word for a list, and no empty word for none") {
  const marked mark;
  const scratch files;
  const auto certs = [&](words args) {
    args.insert(args.begin(), "certs");
    args.insert(args.end(), {"--dir", files.file("certs")});
    return mark.run(args);
  };
  REQUIRE(certs({"authority", "--voters", "a=127.0.0.1:1,b=127.0.0.1:2"}).status == 0);
  const auto renewed = certs({"renew", "[a]"});
  CHECK(renewed.status != 0);
  CHECK_MESSAGE(contains(renewed.err, "'[a]'"), renewed.err);
  CHECK(contains(mark.run({"status", "[[11]]"}).err, "unexpected '[[11]]'"));
  CHECK(contains(mark.run({"status", "--ttl={}"}).err, R"(have "{}")"));
  CHECK(contains(mark.run({"erase", "bucket", ""}).err, "the key is empty"));
}

TEST_CASE("key: equal numbers are one key, and nothing is rounded") {
  three_nodes nodes;
  const auto holder = nodes.start("lock", {"1", "--", "sh", "-c", "echo held; exec cat"});
  REQUIRE(holder->read_line(in_time) == "held");
  CHECK(nodes.run("lock", {"--try", "1.0", "--", "true"}).status == 64);
  CHECK(nodes.run("lock", {"--try", R"("1.0")", "--", "true"}).status == 0);
  CHECK(nodes.run("lock", {"--try", "1e0", "--", "true"}).status == 0);
  holder->close_stdin();
  CHECK(holder->wait(in_time) == 0);
  for (auto* large : {"18446744073709551616", "[18446744073709551617]"}) {
    const auto refused = nodes.run("lock", {large, "--", "true"});
    CHECK(refused.status == 64);
    CHECK(contains(refused.err, "quote it"));
    CHECK(nodes.run("put", {"bucket", "large", large}).status == 64);
  }
  CHECK(nodes.run("put", {"bucket", "1", R"({"a":1,"a":2})"}).status == 64);
  CHECK(nodes.run("put", {"bucket", "1", "0.10"}).status == 64);
  CHECK(nodes.run("put", {"bucket", "1", "0.1"}).out == "0.1\n");
  CHECK(nodes.run("get", {"bucket", "1"}).out == "0.1\n");
  CHECK(nodes.run("put", {"bucket", "hash", "12e4"}).out == "\"12e4\"\n");
}

TEST_CASE("key: a value of a JSON document, in C++, is the word that people type") {
  const three_nodes nodes;
  const auto values = nlohmann::json::parse(
    R"(["text", "43", "1e5", "", " a b ", "x\"y\\z", "\u00e9\n", "True", "[ 7 ]", 42, -7, 1.50,
        [1.0], [1e2], 0, true, false, null, [], {}, [1, [2.0, "3"]], {"b": 1, "a": [null]}, [1e300],
        {"a": {"z": 0.1, "y": -0.0}}, [18446744073709551615]])");
  const auto holder = nodes.client("holder");
  int id = 0;
  for (const auto& value : values) {
    const auto typed = value.dump();
    CAPTURE(typed);
    // So it is none of those before.
    CHECK(state(nodes, typed) == "free");
    holder->write_json({{"op", "hold"}, {"id", ++id}, {"key", value}});
    CHECK(answer(*holder, id, 20s).contains("token"));
    CHECK(state(nodes, typed) == "held");
  }
  // A text needs no quotes if it is nothing else.
  CHECK(state(nodes, "text") == "held");
  CHECK(state(nodes, "1e5") == "held");
}

TEST_CASE("key: a number and its text are one lock, with one history and one state") {
  const three_nodes nodes;
  const std::string text = R"("42")";
  const auto holder =
    nodes.start("lock", {text, "--once", "today", "--", "sh", "-c", "echo held; exec cat"});
  REQUIRE(holder->read_line(in_time) == "held");
  CHECK(state(nodes, "42") == "held");
  CHECK(nodes.run("lock", {"--try", "42", "--", "true"}).status == 77);
  const auto observer = nodes.start("observe", {"42", "--json"});
  CHECK(contains(observer->read_line(in_time).value_or(""), "token"));
  holder->close_stdin();
  CHECK(holder->wait(in_time) == 0);
  CHECK(contains(observer->read_line(in_time).value_or(""), R"("holders":[])"));

  const auto again = nodes.run("lock", {"42", "--once", "today", "--", "echo", "ran"});
  CHECK_MESSAGE(again.status == 0, again.err);
  CHECK(again.out.empty());
  for (const auto& word : {text, std::string{"42"}})
    CHECK(nodes.run("history", {word, "--json"}).json()["owners"].size() == 2);
}

TEST_CASE("key: an import makes no second state for a lock, unless the file has both") {
  const three_nodes nodes;
  const scratch files;
  const auto run = [&nodes](words args) {
    args.insert(args.end(), {"--voters", nodes.voters(), "--ttl", nodes.ttl()});
    return nodes.mark().run(args);
  };
  REQUIRE(nodes.run("lock", {R"("42")", "--once", "monday", "--", "true"}).status == 0);
  const auto text = files.write("text", run({"state", "export"}).out);
  CHECK(contains(run({"state", "erase", "42"}).out, R"(the lock "42")"));
  REQUIRE(nodes.run("lock", {"42", "--once", "tuesday", "--", "true"}).status == 0);
  const auto refused = run({"state", "import", text, "--overwrite"});
  CHECK(refused.status == 1);
  CHECK_MESSAGE(contains(refused.err, R"(another spelling of: lock "42" (as 42))"), refused.err);
  CHECK(contains(run({"state", "import", text, "--force"}).out, "1 created"));

  const auto pair = files.write("pair", run({"state", "export"}).out);
  REQUIRE(run({"state", "erase", R"("42")"}).status == 0);
  CHECK(contains(run({"state", "import", pair}).out, "1 created, 0 replaced, 1 unchanged"));
  CHECK(contains(run({"state", "get", R"("42")"}).out, "monday"));
  CHECK(contains(run({"state", "get", "42"}).out, "tuesday"));
}

TEST_CASE("key: a mark counts for its keys in any order, and for no other job") {
  const three_nodes nodes;
  const auto runs = [&nodes](words keys, const std::string& mark) {
    keys.insert(keys.end(), {"--once", mark, "--", "echo", "ran"});
    const auto run = nodes.run("lock", keys);
    CHECK_MESSAGE(run.status == 0, run.err);
    return run.out == "ran\n";
  };
  CHECK(runs({"disk", "tape"}, "monday"));
  CHECK_FALSE(runs({"tape", "disk"}, "monday"));
  CHECK(runs({"tape", "disk"}, "tuesday"));
  CHECK_FALSE(runs({"disk", "tape"}, "tuesday"));
  // These jobs share the key under which the mark is saved.
  CHECK(runs({"printer", "disk"}, "monday"));
  CHECK(runs({"robot", "disk", "tape"}, "monday"));
  // A mark without a digest, as each job of 0.9.0 has saved, counts under the first key.
  CHECK(runs({"disk"}, "friday"));
  CHECK_FALSE(runs({"disk", "tape"}, "friday"));
  CHECK(runs({"7", "tape"}, "sunday"));
  CHECK_FALSE(runs({"tape", R"("7")"}, "sunday"));
}

TEST_CASE("key: a time-out of zero does not wait, and takes what is free") {
  three_hosts nodes;
  CHECK(nodes.run("lock", {"--timeout", "0", "k", "--", "true"}).status == 0);
  CHECK(nodes.run("put", {"--timeout", "0", "bucket", "k", "1"}).status == 0);
  CHECK(nodes.run("get", {"--timeout", "0", "bucket", "k"}).out == "1\n");
  for (auto* question : {"status", "members", "why k", "whereis apple --type counter"}) {
    const auto asked = paxtor::tools::split(question, ' ');
    words rest{asked.begin() + 1, asked.end()};
    rest.insert(rest.end(), {"--timeout", "0"});
    CHECK_MESSAGE(nodes.run(asked.front(), rest).status == 0, question);
  }
  const auto holder = nodes.start("lock", {"k", "--", "sh", "-c", "echo held; exec cat"});
  REQUIRE(holder->read_line(in_time) == "held");
  CHECK(nodes.run("lock", {"--timeout", "0", "k", "--", "true"}).status == 75);
  CHECK(nodes.run("why", {"k", "--json"}).json()["waiting_count"] == 0);
  holder->close_stdin();
  CHECK(holder->wait(in_time) == 0);
}

TEST_CASE("key: what cannot be said is no success") {
  three_nodes nodes;
  const auto voters = "--ttl " + nodes.ttl() + " --voters " + nodes.voters();
  for (const auto& command :
       {"put bucket full 1 ", "status ", "members ", "why k ", "top --times 1 "}) {
    for (auto* where : {"> /dev/full", ">&-"}) {
      const auto script = std::string{"exec \"$0\" "} + command + voters + " " + where;
      const auto run = nodes.mark().start_under({"sh", "-c", script}, {});
      CHECK_MESSAGE(run->wait(in_time) == 1, script);
      CHECK(contains(run->read_errors(1s), "cannot write to stdout: "));
    }
  }
}

TEST_CASE("key: flags before a subcommand count, and blanks in a list do not") {
  three_nodes nodes;
  const auto missing = nodes.mark().run({"members", "--voters", nodes.voters(), "--ttl",
                                         nodes.ttl(), "--timeout", "1s", "promote", "nobody"});
  CHECK(missing.status == 75);
  CHECK(contains(missing.err, "no standby named nobody"));
  const auto early = nodes.mark().run({"--voters", nodes.voters(), "status"});
  CHECK(early.status == 64);
  CHECK(contains(early.err, "'--voters' must come after 'status'"));
  const auto blank = nodes.run("members", {"add", "nobody = 127.0.0.1:1", "--timeout", "1s"});
  CHECK(contains(blank.err, "no standby named nobody has"));
  auto spaced = nodes.voters();
  for (std::size_t at = 0; (at = spaced.find(',', at)) != std::string::npos; at += 2)
    spaced.replace(at, 1, " , ");
  CHECK(nodes.mark().run({"status", "--ttl", nodes.ttl(), "--voters", spaced}).status == 0);
  CHECK(nodes.mark().run({"status", "--ttl", nodes.ttl()}, {"PAXTOR_VOTERS=" + spaced}).status
        == 0);
}

} // namespace key_test
