// `paxtor messages`, and what `status`, `why` and `drain` say about durable messages.

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <caf/config.hpp>
#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"
#include "tools/cli/text.hpp"

namespace messages_test {

using namespace paxtor::test;
using nlohmann::json;

namespace {

/// Three voters, and hosts of the mailboxes of test/support/processes/mailbox.hpp.
struct post_office {
  three_nodes nodes;
  std::map<std::string, std::unique_ptr<process>> hosts;
  /// Takes the orders.
  process* desk = nullptr;
  int last_id = 0;

  explicit post_office(const std::string& release = "old", const words& flags = {})
      : desk(&add_host("first", release, flags)) {}

  process& add_host(const std::string& name, const std::string& release, words flags = {}) {
    flags.insert(flags.end(),
                 {"--ttl", nodes.ttl(), "--listen", "127.0.0.1:0", "--mailbox", release});
    return *(hosts[name] = nodes.mark().client(name, nodes.voters(), flags));
  }

  /// The cluster's flags come last, since a subcommand refuses any in front of it.
  [[nodiscard]] words with_cluster(words args) const {
    args.insert(args.end(), {"--voters", nodes.voters(), "--ttl", nodes.ttl()});
    return args;
  }

  [[nodiscard]] outcome run(const words& args) const {
    return nodes.mark().run(with_cluster(args));
  }

  /// The output of a command that must succeed.
  std::string succeed(const words& args) const {
    const auto result = run(args);
    INFO(paxtor::tools::join_text(args, " "), ": ", result.err);
    REQUIRE(result.status == 0);
    return result.out;
  }

  /// The mailbox's state after the order.
  json ask(const std::string& key, json order = json::object()) {
    order.update({{"op", "mailbox"}, {"id", ++last_id}, {"key", key}});
    desk->write_json(order);
    const auto told = answer(*desk, last_id, in_time);
    INFO(told.dump());
    REQUIRE(told.contains("value"));
    return told["value"];
  }

  void send(const std::string& from, const std::string& to, const std::string& text) {
    ask(from, {{"to", to}, {"note", text}});
  }

  /// The lines of `paxtor messages --json ARGS`.
  [[nodiscard]] std::vector<json> list(words args = {}) const {
    args.insert(args.begin(), {"messages", "--json"});
    std::vector<json> lines;
    for (const auto& line : paxtor::tools::split(succeed(args), '\n'))
      if (!line.empty())
        lines.push_back(json::parse(line));
    return lines;
  }

  /// The texts of the messages that match, in alphabetical order.
  [[nodiscard]] std::string texts(const words& filter = {}) const {
    std::set<std::string> found;
    for (const auto& message : list(filter))
      found.insert(message["answer_id"].get<std::string>());
    return paxtor::tools::join_text(words{found.begin(), found.end()}, ", ");
  }

  /// A sender saves an error only after a second. Returns the first of those messages.
  json await_errors(const std::string& error, std::size_t count = 1) const {
    std::vector<json> found;
    const bool are_listed = eventually(in_time, [&] {
      return (found = list({"--error", error})).size() == count;
    });
    INFO(error, " in ", json(are_listed ? found : list()).dump());
    REQUIRE(are_listed);
    return found.front();
  }

  void await_state(const std::string& key, const std::string& field, const std::string& expected) {
    json found;
    (void)eventually(in_time, [&] { return (found = ask(key)[field]) == json::parse(expected); });
    CHECK(found.dump() == json::parse(expected).dump());
  }

  [[nodiscard]] json why(const std::string& key) const {
    return json::parse(succeed({"why", key, "--json"}));
  }

  [[nodiscard]] bool is_stopped(const std::string& key) const {
    const auto report = why(key);
    return report["singleton"].is_null() && report["saved"][0]["stopped"] == true;
  }
};

} // namespace

TEST_CASE_FIXTURE(post_office, "messages: the list, each filter, and the summary") {
  CHECK(succeed({"messages"}) == "No message waits.\n");
  send("shop", "stock", "bad 1");
  send("shop", "stock", "behind");
  send("kiosk", "stock", "bad 2");
  ask("kiosk", {{"to", "depot"}, {"parcel", "box"}});
  ask("shop", {{"print", "page"}});
  await_errors("no such product", 2);
  const auto job = await_errors("the printer is offline");
  CHECK(job["job"] == "print");
  CHECK(job["to"].is_null());
  CHECK(job["arguments"].dump() == R"(["page"])");
  CHECK(contains(succeed({"messages", "--id", job["id"]}), R"(Its arguments: ["page"])"));

  CHECK(texts() == "bad 1, bad 2, behind, box, page");
  CHECK(texts({"--from", "shop"}) == "bad 1, behind, page");
  CHECK(texts({"--to", "stock"}) == "bad 1, bad 2, behind");
  CHECK(texts({"--job", "print"}) == "page");
  CHECK(texts({"--type", "parcel"}) == "box");
  CHECK(texts({"--error", "no such product", "--from", "kiosk"}) == "bad 2");
  CHECK(texts({"--id", job["id"]}) == "page");
  CHECK(texts({"--older-than", "500ms", "--to", "stock"}) == "bad 1, bad 2, behind");
  CHECK(succeed({"messages", "--older-than", "1h"}) == "No waiting message matches.\n");
  CHECK(list({"--from", "nobody"}).empty());

  const auto lane = list({"--from", "shop", "--to", "stock"});
  REQUIRE(lane.size() == 2);
  CHECK(lane[0]["from"] == "shop");
  CHECK(lane[0]["to"] == "stock");
  CHECK(lane[0]["to_type"] == "mailbox");
  CHECK(contains(succeed({"state", "follow", "shop", "--until-current"}), lane[0]["id"]));
  CHECK(lane[0]["answer"] == "sent");
  CHECK(lane[0]["state"] == "waiting");
  CHECK(lane[0]["queued"].is_string());
  CHECK(lane[0]["deadline"].is_null());
  CHECK(lane[1]["error"].is_null());
  CHECK(lane[1]["blocked_by"] == lane[0]["error"]);
  const auto table = succeed({"messages"});
  INFO(table);
  CHECK_FALSE(contains(table, "Its arguments"));
  for (const auto& part :
       words{lane[0]["id"], "job print", "no such product", "(behind an earlier message)"})
    CHECK(contains(table, part));

  std::multiset<int> counts;
  for (const auto& group : list({"--summary"})) {
    counts.insert(group["count"].get<int>());
    if (group["count"] == 2)
      CHECK(group["oldest"]["answer_id"] == "bad 1");
  }
  CHECK(counts == std::multiset{1, 1, 1, 2});
  CHECK(contains(succeed({"messages", "--summary"}), "no such product"));
}

TEST_CASE_FIXTURE(post_office, "messages: a drop loses no other change of a busy sender") {
  send("shop", "stock", "bad");
  send("shop", "stock", "behind");
  ask("shop", {{"print", "page"}});
  const auto id = await_errors("no such product")["id"].get<std::string>();

  const auto dry = run({"messages", "drop", "--id", id, "--dry-run"});
  CHECK(dry.status == 0);
  CHECK(contains(dry.out, id));
  CHECK(contains(dry.err, "this would drop 1 message;"));
  CHECK(texts() == "bad, behind, page");
  CHECK_FALSE(contains(succeed({"history", "shop"}), "asked to"));

  const auto drop = nodes.mark().start(with_cluster({"messages", "drop", "--id", id}));
  int added = 0;
  REQUIRE(eventually(in_time, [&] {
    CHECK(ask("shop", {{"add", 1}})["count"] == ++added);
    return !drop->running();
  }));
  INFO(drop->read_errors(1s));
  CHECK(drop->wait(0ms) == 0);
  CHECK(contains(drop->read_all(1s), "Dropped 1 message."));
  await_state("shop", "outcomes", R"([["bad", "not_delivered"], ["behind", "answered"]])");
  CHECK(ask("stock")["received"] == json::array({"behind"}));
  const auto history = succeed({"history", "shop"});
  INFO(history);
  CHECK(contains(history, "asked to drop 1 message"));
  CHECK(contains(history, id));
  CHECK(contains(succeed({"history", "shop", "--json"}), id));
  CHECK(run({"messages", "drop", "--id", id}).status == 1);

  // A job that has thrown may have had an effect.
  succeed({"messages", "drop", "--all"});
  await_state("shop", "outcomes",
              R"([["bad", "not_delivered"], ["behind", "answered"], ["page", "outcome_unknown"]])");
  CHECK(texts() == "");
  succeed({"singleton", "stop", "shop"});
  CHECK(ask("shop")["count"] == added);
}

TEST_CASE_FIXTURE(post_office,
                  "messages: the history tells of a refusal, and of a drop's outcome") {
  const auto await_history = [this](const std::string& key, const std::string& part) {
    std::string history;
    (void)eventually(in_time, [&] { return contains(history = succeed({"history", key}), part); });
    INFO(history);
    CHECK(contains(history, part));
  };
  ask("shop", {{"to", "stock"}, {"post", "unwanted"}});
  for (const auto* key : {"shop", "paxtor.refusals"})
    await_history(key, "node first reports that the message (");
  CHECK(contains(run({"status"}).out, "no advertising"));
  CHECK(contains(succeed({"why", "shop"}), "no advertising"));

  ask("shop", {{"to", "stock"}, {"post", "bad"}});
  await_errors("no such product");
  const auto dropped = run({"messages", "drop", "--error", "no advertising"});
  CHECK(contains(dropped.out, "Dropped 1 message."));
  CHECK_FALSE(contains(dropped.err, "may have run"));
  CHECK(contains(run({"messages", "drop", "--from", "shop"}).err, "may have run, or still run"));
  await_history("shop", "was dropped, and has not run, and never will");
}

TEST_CASE_FIXTURE(post_office, "messages: a refused one stays until it is retried") {
  ask("shop", {{"to", "stock"}, {"post", "unwanted"}});
  send("shop", "stock", "behind");
  await_state("shop", "outcomes", R"([["behind", "answered"]])");
  const auto kept = await_errors("no advertising");
  CHECK(kept["state"] == "refused");
  CHECK(kept["to"] == "stock");
#if CAF_VERSION_MAJOR < 1
  CHECK(kept["arguments"].back() == "unwanted");
#else
  // The atom before the text has a type that the command cannot know.
  CHECK(kept["arguments"].dump() == "[null,null]");
#endif
  CHECK(contains(run({"status"}).out, R"(stuck messages of "shop": its receiver refused it)"));
  CHECK(contains(succeed({"state", "follow", "shop", "--until-current"}), kept["id"]));

  SUBCASE("its sender runs") {}
  SUBCASE("its sender is restored from an export") {
    succeed({"singleton", "stop", "shop"});
    REQUIRE(eventually(in_time, [&] { return is_stopped("shop"); }));
    const scratch files;
    const auto file = files.write("all", succeed({"state", "export"}));
    const auto refused = run({"state", "erase", "shop"});
    CHECK(refused.status == 77);
    CHECK_MESSAGE(contains(refused.err, "retry or drop its messages"), refused.err);
    CHECK(json::parse(succeed({"state", "get", "shop", "--json"})).at("wake_at").is_null());
    succeed({"state", "erase", "shop", "--force"});
    succeed({"singleton", "stop", "stock"});
    succeed({"state", "import", file, "--overwrite", "--restart"});
    CHECK(await_errors("no advertising")["id"] == kept["id"]);
  }
  ask("stock", {{"add", 1}});
  CHECK(ask("stock")["received"] == json::array({"behind"}));
  CHECK(contains(succeed({"messages", "retry", "--from", "shop", "--id", kept["id"]}),
                 "Retried 1 message."));
  await_state("stock", "received", R"(["behind", "unwanted"])");
  CHECK(eventually(in_time, [&] { return list().empty(); }));
  CHECK(eventually(in_time, [&] { return !contains(run({"status"}).out, "stuck messages"); }));
  CHECK(contains(succeed({"history", "shop"}), "asked to retry 1 message"));
}

TEST_CASE_FIXTURE(post_office, "messages: they reach their receiver under another spelling") {
  succeed({"whereis", "42", "--type", "mailbox"});
  send("shop", "42", "first");
  ask("shop", {{"to", "42"}, {"post", "second"}});
  CHECK(eventually(in_time, [&] { return list().empty(); }));
  await_state("shop", "outcomes", R"([["first", "answered"]])");
  CHECK(json::parse(succeed({"state", "get", "42"}))["received"]
        == json::array({"first", "second"}));
  // The receiver has forgotten both answers, which were its only rows.
  CHECK(eventually(in_time, [&] { return why("42")["saved"][0]["extended"] == false; }));

  // This is what `key().text()` gives, and no singleton has that id yet.
  ask("shop", {{"to", R"("stock")"}, {"post", "astray"}});
  CHECK(eventually(in_time, [&] { return !why("stock")["saved"].empty(); }));
  await_state("stock", "received", R"(["astray"])");
}

TEST_CASE_FIXTURE(post_office, "messages: an import knows a receiver under another spelling") {
  succeed({"whereis", "42", "--type", "mailbox"});
  send("shop", "42", "private");
  await_errors("only after an add");
  const scratch files;
  const auto file = files.write("shop", succeed({"state", "export", "--key", "shop"}));
  ask("shop", {{"add", 1}});
  REQUIRE(eventually(in_time, [&] { return why("42")["saved"][0]["extended"] == false; }));
  succeed({"state", "erase", "shop", "--force"});
  const auto refused = run({"state", "import", file});
  CHECK(refused.status == 1);
  CHECK_MESSAGE(contains(refused.err, "may run again"), refused.err);
}

TEST_CASE_FIXTURE(post_office, "messages: commands name the spelling that a singleton has") {
  ask("43", {{"add", 1}});
  for (const auto& command : std::vector<words>{{"singleton", "stop", "43"},
                                                {"singleton", "restart", "43"},
                                                {"state", "get", "43"},
                                                {"state", "erase", "43"},
                                                {"state", "export", "--key", "43"},
                                                {"whereis", "43"},
                                                {"why", "43"}}) {
    const auto result = run(command);
    INFO(paxtor::tools::join_text(command, " "), ": ", result.err);
    CHECK(result.status == (command.front() == "why" ? 0 : 1));
    CHECK(contains(result.err, R"(in a shell: '"43"')"));
  }
  CHECK(contains(succeed({"singleton", "stop", "44"}), "does not run"));

  const scratch files;
  const auto file = files.write("text", succeed({"state", "export"}));
  succeed({"state", "erase", R"("43")"});
  succeed({"whereis", "43", "--type", "mailbox"});
  const auto refused = run({"state", "import", file, "--restart"});
  CHECK(refused.status == 1);
  CHECK_MESSAGE(contains(refused.err, R"(singleton "43" (as 43))"), refused.err);
  succeed({"state", "import", file, "--force"});
  CHECK(ask("43")["count"] == 1);
}

TEST_CASE("messages: the log tells at once of a receiver's wrong type") {
  post_office office{"old", {"--log-level", "warn"}};
  office.succeed({"whereis", "7", "--type", "counter"});
  office.succeed({"whereis", R"("7")", "--type", "echo"});
  office.ask("shop", {{"to", "7"}, {"post", "astray"}});
  std::string log;
  (void)eventually(in_time,
                   [&] { return contains(log += office.desk->read_errors(20ms), "wrongly"); });
  INFO(log);
  CHECK(contains(log, "a durable message names its receiver wrongly"));
}

TEST_CASE_FIXTURE(post_office, "messages: one that has run does not run again after an erase") {
  send("shop", "stock", "private");
  await_errors("only after an add");
  SUBCASE("its sender runs") {}
  SUBCASE("its sender does not run") {
    succeed({"singleton", "stop", "shop"});
  }
  succeed({"state", "erase", "stock"});
  ask("shop", {{"add", 1}});
  await_state("shop", "outcomes", R"([["private", "answered"]])");
  CHECK(ask("stock")["received"].empty());
}

TEST_CASE_FIXTURE(post_office, "messages: one whose effect an import erases runs again") {
  send("shop", "stock", "private");
  await_errors("only after an add");
  succeed({"singleton", "stop", "shop"});
  REQUIRE(eventually(in_time, [&] { return is_stopped("shop"); }));
  auto undo = succeed({"state", "export", "--key", "shop"});
  SUBCASE("its sender is unchanged") {}
  SUBCASE("its sender is restored") {
    succeed({"state", "erase", "shop", "--force"});
  }
  SUBCASE("its sender is not in the file") {
    undo.clear();
  }
  undo += R"({"kind":"singleton","key":"stock","type":"mailbox","erased":true})";
  const scratch files;
  words import{"state", "import", files.write("undo", undo), "--overwrite", "--restart"};
  REQUIRE(run(import).status == 1);
  import.emplace_back("--force");
  const auto result = run(import);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  CHECK(contains(result.err, "forgets 1 durable message"));
  CHECK(contains(result.err, R"(because "shop" is)"));
  ask("shop", {{"add", 1}});
  await_state("shop", "outcomes", R"([["private", "answered"]])");
  CHECK(ask("stock")["received"].dump() == R"(["private"])");
}

TEST_CASE_FIXTURE(post_office, "messages: a stopped sender is warned of, and stays stopped") {
  send("shop", "stock", "bad 1");
  send("shop", "depot", "bad 2");
  await_errors("no such product", 2);
  succeed({"singleton", "stop", "shop"});
  REQUIRE(is_stopped("shop"));
  CHECK(contains(run({"status"}).out, R"(stuck messages of "shop": it is stopped)"));

  const auto dropped = run({"messages", "drop", "--to", "stock"});
  CHECK(dropped.status == 0);
  CHECK(contains(dropped.err, R"(wait for paxtor messages retry --from KEY: "shop")"));
  CHECK(contains(succeed({"messages", "drop", "--to", "depot", "--force"}), "Erased 1 message."));
  const auto left = list();
  REQUIRE(left.size() == 1);
  CHECK(left[0]["answer_id"] == "bad 1");
  CHECK(left[0]["state"] == "withdrawn");
  CHECK(is_stopped("shop"));
  CHECK(contains(succeed({"history", "shop"}), "asked to erase 1 message"));

  CHECK(texts({"--error", "stopped"}) == "bad 1");
  CHECK(run({"messages", "retry"}).status == 1);
  CHECK(is_stopped("shop"));
  succeed({"messages", "retry", "--from", "shop"});
  CHECK_FALSE(is_stopped("shop"));
  // It hears of the drop, and never of the erased message.
  await_state("shop", "outcomes", R"([["bad 1", "not_delivered"]])");
  CHECK(eventually(in_time, [&] { return list().empty(); }));
  CHECK_FALSE(contains(run({"status"}).out, "stuck messages"));
}

TEST_CASE_FIXTURE(post_office, "messages: retry ends a pause, and replaces labels") {
  send("shop", "stock", "bad");
  ask("shop", {{"to", "depot"}, {"note", "far"}, {"labels", {{"zone", "moon"}}}});
  await_errors("no such product");
  // The pause has doubled to a second by now. So the next 8 tries would take minutes.
  const auto tries = ask("stock")["tries"].get<int>();
  CHECK(contains(succeed({"messages", "retry", "--to", "stock"}), "Retried 1 message."));
  CHECK(eventually(in_time, [&] { return ask("stock")["tries"] >= tries + 8; }));

  CHECK(list({"--to", "depot"}).at(0)["labels"] == json{{"zone", "moon"}});
  succeed({"messages", "retry", "--to", "depot", "--labels", "zone=mars"});
  CHECK(list({"--to", "depot"}).at(0)["labels"] == json{{"zone", "mars"}});
  CHECK(contains(succeed({"messages", "retry", "--to", "depot", "--labels", ""}), "Relabelled 1"));
  await_state("shop", "outcomes", R"([["far", "answered"]])");
  CHECK(ask("depot")["received"] == json::array({"far"}));
  CHECK(texts() == "bad");
}

TEST_CASE_FIXTURE(post_office, "messages: bad input changes nothing") {
  send("shop", "stock", "bad");
  const std::vector<std::pair<words, std::string>> mistakes{
    {{"drop"}, "add --all"},
    {{"drop", "--force"}, "add --all"},
    {{"drop", "--error", ""}, "a filter is empty"},
    {{"drop", "--type", ""}, "a filter is empty"},
    {{"drop", "--id", ""}, "a filter is empty"},
    {{"drop", "--older-than", "soon"}, "--older-than"},
    {{"--to", "depot", "drop", "--all"}, "put --to behind 'drop'"},
    {{"--to", "depot", "retry"}, "put --to behind 'retry'"},
    {{"retry", "--labels", "a=b"}, "--labels needs a filter"},
    {{"retry", "--to", "stock", "--labels", "moon"}, "KEY=VALUE"},
  };
  for (auto [args, hint] : mistakes) {
    args.insert(args.begin(), "messages");
    const auto refused = run(args);
    const auto command = paxtor::tools::join_text(args, " ");
    INFO(command, ": ", refused.err);
    CHECK(refused.status == 64);
    CHECK(contains(refused.err, hint));
  }
  // An unset shell variable must not match every message.
  for (const auto* filter : {"--from", "--to"})
    CHECK(run({"messages", "drop", filter, ""}).status != 0);
  const auto left = list();
  REQUIRE(left.size() == 1);
  CHECK(left[0]["state"] == "waiting");
  CHECK(left[0]["labels"].empty());
}

TEST_CASE_FIXTURE(post_office, "messages: why names the senders, and a stop keeps a quarantine") {
  ask("shop"); // It starts on the one host that no message crashes.
  for (const auto* name : {"second", "third", "fourth"})
    add_host(name, "old", {"--labels", "risky=yes"});
  const auto is_quarantined = [&] { return why("stock")["singleton"]["state"] == "quarantined"; };
  ask("shop", {{"to", "stock"}, {"note", "crash"}, {"labels", {{"risky", "yes"}}}});
  REQUIRE(eventually(in_time, is_quarantined));
  CHECK(why("stock")["senders"] == json::parse(R"([{"key": "shop", "messages": 1}])"));
  CHECK(contains(succeed({"why", "stock"}), R"(Durable messages of "shop" start it again)"));

  CHECK(contains(succeed({"singleton", "stop", "stock"}), "stays in quarantine"));
  succeed({"messages", "retry", "--to", "stock"});
  await_errors("quarantine");
  CHECK(is_quarantined());

  succeed({"messages", "drop", "--to", "stock", "--force"});
  succeed({"singleton", "lift", "stock"});
  ask("shop", {{"to", "stock"}, {"note", "sound"}, {"labels", {{"risky", "yes"}}}});
  await_state("shop", "outcomes", R"([["sound", "answered"]])");
  int running = 0;
  for (const auto& host : hosts)
    running += host.second->running() ? 1 : 0;
  CHECK(running == 2);
}

TEST_CASE("messages: a drain keeps the last host of a build that a message may need") {
  post_office office{"new"};
  office.send("shop", "stock", "for old");
  office.await_errors("only the old release");
  office.add_host("older", "old");
  // The other host handles it.
  office.succeed({"drain", "first", "--timeout", "60s"});
  CHECK(office.texts() == "");
  CHECK(office.ask("stock")["received"] == json::array({"for old"}));

  office.succeed({"drain", "first", "--undo"});
  office.ask("shop", {{"to", "stock"}, {"parcel", "box"}});
  const auto refused = office.run({"drain", "first", "--timeout", "2s"});
  INFO(refused.err);
  CHECK(refused.status == 1);
  CHECK(contains(refused.err, "do not stop node first: it is the last host of its build"));
  CHECK(contains(refused.err, "parcel"));

  office.add_host("newer", "new");
  office.succeed({"drain", "first"});
  CHECK(office.texts() == "box");
  office.succeed({"singleton", "move", "stock", "newer"});
  office.await_state("stock", "received", R"(["for old", "box"])");
}

} // namespace messages_test
