// `paxtor state import` loses nothing: no state wakes before all are saved, and an edited export
// does not overwrite a later change. Nor does `paxtor state repair`.

#include <csignal>
#include <fstream>
#include <functional>
#include <memory>
#include <sstream>
#include <string>
#include <thread>

#include <doctest/doctest.h>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "test/system/cluster/support.hpp"

namespace state_import_test {

using namespace paxtor::test;

namespace {

struct import_cluster {
  import_cluster() { (void)await_ready(*voter, "a", in_time); }

  [[nodiscard]] outcome run(const words& args) const { return mark.run(args, variables); }

  /// Returns what the command prints, which may be more than a pipe holds. It must succeed.
  std::string must(const words& args) const {
    const auto command = mark.start(args, variables);
    auto output = command->read_all(in_time);
    REQUIRE_MESSAGE(command->wait(in_time) == 0, command->read_errors(1s));
    return output;
  }

  [[nodiscard]] outcome import(const std::string& text, words flags = {}) const {
    flags.insert(flags.begin(), {"state", "import", files.write("import.jsonl", text), "--json"});
    return run(flags);
  }

  /// Null if the key has no state.
  [[nodiscard]] nlohmann::json state(const std::string& key) const {
    const auto result = run({"state", "get", key, "--json"});
    return result.status == 0 ? result.json() : nlohmann::json{};
  }

  [[nodiscard]] bool is_hidden(const std::string& key) const {
    return state(key)["schema"] == 1'000'001;
  }

  [[nodiscard]] bool is_released(const std::string& key) const { return state(key)["schema"] == 1; }

  /// Lets an import run in short steps, and leaves it stopped once `is_there`.
  [[nodiscard]] std::unique_ptr<process> pause_import(const std::string& text, words flags,
                                                      const std::function<bool()>& is_there) const {
    flags.insert(flags.begin(), {"state", "import", files.write("import.jsonl", text)});
    auto importer = mark.start(flags, variables);
    REQUIRE(eventually(in_time, [&] {
      importer->signal(SIGCONT);
      std::this_thread::sleep_for(30ms);
      importer->signal(SIGSTOP);
      return is_there();
    }));
    return importer;
  }

  void interrupt_import(const std::string& text, const std::function<bool()>& is_there) const {
    pause_import(text, {}, is_there)->kill_now();
  }

  const scratch files;
  const marked mark;
  const std::string voters = paxtor::tools::address_book{}.voters({"a"});
  const words variables{"PAXTOR_VOTERS=" + voters, "TMPDIR=" + files.file("")};
  const std::unique_ptr<process> voter = mark.launch(
    {PAXTOR_PROGRAM, "node", "a", voters, files.file("a"), {"--first-start", "--max-ttl", "60s"}});
};

constexpr const char* far_alarm =
  R"(,"alarm":"2999-01-01T00:00:00.000Z","spec":"95a462616e6bc400800000")";

std::string bank_line(const std::string& key, int value, const std::string& more = "") {
  return R"({"kind":"singleton","key":")" + key + R"(","type":"bank","schema":1,"value":)"
         + std::to_string(value) + more + "}\n";
}

std::string row_line(const std::string& key, int row) {
  return R"({"kind":"row","key":")" + key + R"(","map":"m","row":)" + std::to_string(row)
         + R"(,"schema":1,"value":0})" + '\n';
}

/// The keys m0 to m2999, which take an import many batches.
std::string many_lines(const std::string& more) {
  std::string lines;
  for (int i = 0; i < 3000; ++i)
    lines += bank_line("m" + std::to_string(i), 1, more);
  return lines;
}

std::string edited(std::string text, const std::string& from, const std::string& to) {
  const auto at = text.find(from);
  REQUIRE(at != std::string::npos);
  return text.replace(at, from.size(), to);
}

/// Runs `attempt` until it has interrupted an import at the right moment, which a busy machine may
/// let it miss.
void until_interrupted(const std::function<bool(const import_cluster&)>& attempt) {
  REQUIRE(eventually(5 * in_time, [&] { return attempt(import_cluster{}); }));
}

std::string job_line(const std::string& key, const std::string& job) {
  const auto content =
    paxtor::session::content_of_message({.receiver = job, .queued_ms = 1000, .id = job});
  return R"({"kind":"message","key":")" + key + R"(","job":")" + job
         + R"(","queued":"1970-01-01T00:00:01.000Z","answered":false,"bytes":")"
         + paxtor::to_hex(content.view()) + "\"}\n";
}

std::string message_line(const std::string& sender, const std::string& receiver) {
  const auto content = paxtor::session::content_of_message(
    {.receiver = '"' + receiver + '"', .spec = paxtor::blob{"spec"}, .queued_ms = 1000, .id = "m"});
  return R"({"kind":"message","key":")" + sender + R"(","to":")" + receiver
         + R"(","queued":"1970-01-01T00:00:01.000Z","answered":false,"bytes":")"
         + paxtor::to_hex(content.view()) + "\"}\n";
}

/// The saved answer to a durable message.
std::string answer_line(const std::string& key) {
  return R"({"kind":"part","key":")" + key + R"(","hex_name":"696e3a31","bytes":"93c401780000"})"
         + '\n';
}

/// Hosts durable counters, and calls them.
struct counter_host {
  explicit counter_host(const import_cluster& cluster, const std::string& ttl = usual_ttl)
      : node(
        cluster.mark.client("host", cluster.voters, {"--listen", "127.0.0.1:0", "--ttl", ttl})) {}

  int increment(const std::string& name = "k") {
    node->write_json({{"op", "increment"}, {"id", ++calls}, {"name", name}, {"durable", true}});
    return answer(*node, calls, in_time).at("value").get<int>();
  }

  std::unique_ptr<process> node;
  int calls = 0;
};

/// A repair of "k", whose filter has begun. It runs `sed` when the file "go" exists.
std::unique_ptr<process> paused_repair(const import_cluster& cluster, const std::string& script) {
  auto repair = cluster.mark.start(
    {"state", "repair", "k", "--filter-timeout", "5min", "--", "sh", "-c",
     R"(cd "$TMPDIR"; echo yes > begun; until [ -e go ]; do sleep 0.05; done; sed "$0")", script},
    cluster.variables);
  REQUIRE(eventually(in_time, [&] { return !cluster.files.read("begun").empty(); }));
  return repair;
}

bool is_held(const import_cluster& cluster) {
  return contains(cluster.run({"why", "k", "--json"}).out, "an operator holds it");
}

} // namespace

#ifdef PAXTOR_SHOP_783e3e0f
TEST_CASE("state import: a sender does not reach a receiver that is not imported yet") {
  const import_cluster cluster;
  // Only the CAF that wrote a message can read it.
  if (!contains(cluster.must({"--version"}), "CAF 0.17"))
    return;
  // The order "waiting" has a message that claims seat 7 of the opera.
  std::string text;
  std::ifstream old_export{PAXTOR_ROOT "/test/compat/data/783e3e0f.jsonl"};
  for (std::string line; std::getline(old_export, line);)
    if (contains(line, R"("key":"waiting")"))
      text += line + '\n';
  text += many_lines("")
          + R"({"kind":"singleton","key":"opera","type":"event","schema":1,"value":{}})"
            R"({"kind":"row","key":"opera","map":"seats","row":1,)"
            R"("value":{"order":"early","sold":true}})";
  const auto host =
    cluster.mark.start({"--role=host", "--paxtor.listen=127.0.0.1:0", "--paxtor.guardian=off"},
                       cluster.variables, PAXTOR_SHOP_783e3e0f);
  const auto sales = [&](const std::string& event) {
    return cluster.run({"call", "event", event, "sales"});
  };
  REQUIRE(eventually(in_time, [&] { return sales("other").status == 0; }));

  const auto imported = cluster.import(text);
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  REQUIRE(eventually(in_time, [&] { return cluster.state("waiting")["tag"] == "done"; }));
  CHECK(sales("opera").json()["order_of_seat"].dump() == R"([[1,"early"],[7,"waiting"]])");
}
#endif

TEST_CASE("state import: if it is killed while it saves, nothing wakes until it is run again") {
  const auto text = bank_line("first", 1, far_alarm) + row_line("first", 1)
                    + bank_line("second", 1, far_alarm) + many_lines("") + bank_line("last", 1);
  until_interrupted([&](const import_cluster& cluster) {
    cluster.interrupt_import(text, [&] { return !cluster.state("second").is_null(); });
    if (!cluster.state("last").is_null())
      return false;
    CHECK(cluster.is_hidden("first"));
    CHECK(cluster.is_hidden("second"));
    CHECK(contains(cluster.must({"state", "list", "--no-host", "f"}), "import has not finished"));

    // The last saves of the first run may still arrive, and then conflict with this one's.
    CHECK(eventually(in_time, [&] { return cluster.import(text).status == 0; }));
    CHECK(cluster.import(text).json()["unchanged"] == 3003);
    CHECK(cluster.state("first")["extended"] == true);
    CHECK(cluster.state("second")["extended"] == false);
    return true;
  });
}

TEST_CASE("state import: if it is killed while it releases, the next run keeps what has changed") {
  const auto text = bank_line("plain", 1) + many_lines(far_alarm);
  until_interrupted([&](const import_cluster& cluster) {
    cluster.interrupt_import(text, [&] { return cluster.is_released("m0"); });
    if (!cluster.is_hidden("m2998"))
      return false;
    REQUIRE(cluster.import(bank_line("plain", 2), {"--overwrite"}).status == 0);
    cluster.must({"state", "erase", "m0"});

    const auto again = cluster.import(text, {"--overwrite"});
    CHECK_MESSAGE(again.status == 0, again.err);
    CHECK(cluster.state("plain")["value"] == 2);
    CHECK(cluster.state("m0").is_null());
    // That import is over, so this is a new one.
    const auto next = cluster.import(text, {"--overwrite"}).json();
    CHECK(next["unchanged"] == 2999);
    CHECK(next["replaced"] == 1);
    CHECK(next["created"] == 1);
    return true;
  });
}

TEST_CASE("state import: hidden states need no room of their own") {
  const import_cluster cluster;
  const auto lines = [](int value) {
    return bank_line("a", value, far_alarm) + bank_line("b", value, far_alarm) + row_line("b", 1)
           + R"({"kind":"singleton","key":"empty","type":"bank","schema":1)" + far_alarm + "}\n";
  };
  REQUIRE(cluster.import(lines(1)).json()["created"] == 3);
  cluster.must({"state", "quota", "1KiB"});
  CHECK(cluster.import(lines(2), {"--overwrite"}).json()["replaced"] == 2);
  CHECK(cluster.import(lines(2)).json()["unchanged"] == 3);
}

TEST_CASE("state import: an edited export overwrites a later change only with --force") {
  const import_cluster cluster;
  const auto put = [&](const std::string& text) {
    const auto result = cluster.import(text, {"--overwrite"});
    REQUIRE_MESSAGE(result.status == 0, result.err);
  };
  const auto alice = [](const std::string& more) {
    return bank_line("alice", 1, far_alarm + more) + row_line("alice", 1) + row_line("alice", 2);
  };
  put(alice(R"(,"stopped":true,"tidy_at":"2999-01-01T00:00:00Z","parts":{"once:a":"01"})")
      + bank_line("bob", 2));
  const auto exported = cluster.must({"state", "export"});
  const auto repaired = edited(exported, R"("value":1)", R"("value":7)");

  // A new version, a start and an expired idempotency key are no change.
  put(alice(""));
  put(repaired);
  CHECK(cluster.state("alice")["value"] == 7);

  put(exported);
  put(bank_line("bob", 3));
  for (const auto& text : {repaired, edited(exported, row_line("alice", 2), ""),
                           edited(exported, R"(,"stopped":true)", "")}) {
    const auto refused = cluster.import(text, {"--overwrite"});
    CHECK(refused.status == 1);
    CHECK_MESSAGE(contains(refused.err, R"(since its export: singleton "bob". Nothing)"),
                  refused.err);
  }
  CHECK(cluster.state("alice")["value"] == 1);
  CHECK(cluster.import(repaired, {"--force"}).status == 1);
  CHECK(cluster.import(repaired, {"--overwrite", "--force"}).json()["replaced"] == 2);
  CHECK(cluster.state("bob")["value"] == 2);

  // An export is a restore if it is unedited, only lacks whole states, or has no digests.
  const auto from_bob = exported.substr(exported.find(R"({"kind":"singleton","key":"bob")"));
  const auto of_old_release = repaired.substr(0, repaired.rfind(R"(,"digests":)")) + "}\n";
  for (const auto& text : {exported, from_bob, of_old_release}) {
    put(bank_line("bob", 3));
    put(text);
    CHECK(cluster.state("bob")["value"] == 2);
  }
}

TEST_CASE("state import: --restart brings a state back while a client calls") {
  const import_cluster cluster;
  counter_host host{cluster};
  const auto increment = [&] { return host.increment(); };
  REQUIRE(increment() == 1);
  const auto file = cluster.files.write("good.jsonl", cluster.must({"state", "export"}));
  REQUIRE(increment() == 2);
  CHECK(contains(cluster.run({"state", "import", file, "--overwrite"}).err, "add --restart"));
  (void)cluster.must({"state", "import", file, "--overwrite", "--restart", "--dry-run"});
  // An import that is refused lets the key go on as it was.
  CHECK(cluster.run({"state", "import", file, "--restart"}).status == 1);
  REQUIRE(increment() == 3);
  const auto importer =
    cluster.mark.start({"state", "import", file, "--overwrite", "--restart"}, cluster.variables);
  CHECK(eventually(in_time, [&] { return increment() == 2; }));
  CHECK(importer->wait(in_time) == 0);
}

TEST_CASE("state import: --restart brings many keys back, and no caller fails") {
  const import_cluster cluster;
  counter_host host{cluster};
  const auto call_all = [&] {
    for (int i = 0; i < 20; ++i)
      host.increment("k" + std::to_string(i));
  };
  call_all();
  auto text = cluster.must({"state", "export"});
  for (int i = 0; i < 20; ++i)
    text = edited(text, R"("count":1,)", R"("count":1000000,)");
  for (int i = 0; i < 1000; ++i)
    text += bank_line("m" + std::to_string(i), 1);
  const auto importer =
    cluster.mark.start({"state", "import", cluster.files.write("good.jsonl", text), "--overwrite",
                        "--force", "--restart", "--timeout", "60s"},
                       cluster.variables);
  while (importer->running())
    call_all();
  REQUIRE_MESSAGE(importer->wait(in_time) == 0, importer->read_errors(1s));
  for (int i = 0; i < 20; ++i)
    CHECK(host.increment("k" + std::to_string(i)) > 1'000'000);
}

TEST_CASE("state import: --restart replaces a receiver that its sender tidies meanwhile") {
  // It grows, so it is saved last, and in pages.
  auto text = many_lines("") + bank_line("k", 7);
  for (int row = 0; row < 3; ++row)
    text +=
      edited(row_line("k", row), R"("value":0)", R"("value":")" + std::string(600'000, 'x') + '"');
  until_interrupted([&](const import_cluster& cluster) {
    REQUIRE(cluster.import(bank_line("k", 1) + answer_line("k")).status == 0);
    const auto importer =
      cluster.pause_import(text, {"--overwrite", "--force", "--restart", "--timeout", "60s"},
                           [&] { return !cluster.state("m0").is_null(); });
    if (!cluster.state("m2000").is_null())
      return false;
    REQUIRE(cluster.import(bank_line("k", 1), {"--overwrite", "--force"}).status == 0);
    importer->signal(SIGCONT);
    if (importer->wait(in_time) != 0) {
      // It may have lost its session while it stood still.
      REQUIRE_FALSE(contains(importer->read_errors(1s), "has the version"));
      return false;
    }
    CHECK(cluster.state("k")["value"] == 7);
    return true;
  });
}

TEST_CASE("state import: --dry-run shows an alarm that it would erase") {
  const import_cluster cluster;
  REQUIRE(cluster.import(bank_line("k", 2, far_alarm)).status == 0);
  const auto file = cluster.files.write("old.jsonl", bank_line("k", 1));
  CHECK(cluster.must({"state", "import", file, "--overwrite", "--dry-run"})
        == "Would import: 0 created, 1 replaced, 0 unchanged, 0 skipped.\n"
           "singleton \"k\": changed\n"
           "  value: 2 -> 1\n"
           "  alarm: \"2999-01-01T00:00:00.000Z\" -> (none)\n");
  CHECK(cluster.state("k")["value"] == 2);
  const auto many = nlohmann::json::parse(cluster.must(
    {"state", "import", cluster.files.write("many.jsonl", many_lines("")), "--dry-run", "--json"}));
  CHECK(many["differences"].size() == 1000);
  CHECK(many["more_differences"] == 2000);
}

TEST_CASE("state import: it warns of what runs again or is lost, and the history records it") {
  const import_cluster cluster;
  REQUIRE(cluster
            .import(bank_line("k", 2, far_alarm) + job_line("k", "stays") + job_line("k", "ship")
                    + answer_line("k"))
            .status
          == 0);
  const auto version = cluster.state("k")["version"].dump();
  const auto old = bank_line("k", 1, edited(far_alarm, "2999", "2001")) + job_line("k", "charge")
                   + job_line("k", "stays");
  for (const auto& flags : {words{"--overwrite", "--dry-run"}, words{"--overwrite", "--force"}}) {
    const auto result = cluster.import(old, flags);
    INFO(result.err);
    CHECK(result.json()["warnings"].size() == 4);
    for (const auto* text : {"the job charge comes back", "the job ship is dropped",
                             "forgets 1 durable message", "may ring again", "Other keys"})
      CHECK(contains(result.err, text));
  }
  CHECK(eventually(in_time, [&] {
    return contains(cluster.must({"history", "k"}),
                    "import the singleton's state, replacing version " + version);
  }));
  CHECK(cluster.run({"history", "k", "--json"}).json()["orders"].size() == 2);
}

TEST_CASE("state import: a warning names the receiver that does not go back with its sender") {
  const import_cluster cluster;
  const auto alice = bank_line("alice", 70, far_alarm) + message_line("alice", "bob");
  const auto bob = bank_line("bob", 0, R"(,"at":"2026-01-02T00:00:00.000Z")");
  const auto exported = [](const std::string& day, const std::string& lines,
                           const std::string& more = "") {
    return R"({"begin":"paxtor-state","format":1,"at":"2026-01-)" + day + R"(T00:00:00.000Z")"
           + more + "}\n" + lines + R"({"end":"paxtor-state"})";
  };
  const auto warnings = [&](const std::string& text, const std::string& flag = "--overwrite") {
    return cluster.import(text, {flag, "--dry-run"}).json().at("warnings").dump();
  };
  CHECK(warnings(alice) == "[]");
  REQUIRE(cluster.import(bank_line("bob", 30)).status == 0);
  CHECK(contains(warnings(alice), R"("missing_key":"bob")"));
  CHECK(warnings(exported("01", alice + bob)) == "[]");
  CHECK(contains(warnings(exported("01", alice + bob), "--skip-existing"), "keeps its state"));
  CHECK(contains(warnings(exported("01", alice) + exported("03", bob)), "another point in time"));
  CHECK(contains(cluster.must({"state", "export", "--key", "bob"}), R"(,"live":true)"));
  CHECK(contains(cluster.must({"state", "export"}), R"(,"live":false)"));
  CHECK(contains(warnings(exported("01", alice + bob, R"(,"live":true)")), "another point"));
  CHECK(warnings(exported("03", alice + bob, R"(,"live":true)")) == "[]");
}

TEST_CASE("state import: it needs --force if a message could take effect twice, or never") {
  const import_cluster cluster;
  const auto check_needs_force = [&](const std::string& key, const std::string& text, words flags) {
    const auto before = cluster.state(key);
    const auto refused = cluster.import(text, flags);
    CHECK(refused.status == 1);
    CHECK_MESSAGE(contains(refused.err, "add --force. Nothing was imported"), refused.err);
    flags.emplace_back("--dry-run");
    const auto planned = cluster.import(text, flags);
    CHECK(planned.status == 0);
    CHECK(contains(planned.err, "would be refused"));
    CHECK(cluster.state(key) == before);
    flags.back() = "--force";
    CHECK(cluster.import(text, flags).status == 0);
    CHECK(cluster.state(key) != before);
  };
  const auto alice = bank_line("alice", 70, far_alarm) + message_line("alice", "bob");
  SUBCASE("its receiver may have run it") {
    REQUIRE(cluster.import(bank_line("bob", 30)).status == 0);
    check_needs_force("alice", alice, {});
  }
  SUBCASE("its effect is undone without its sender") {
    REQUIRE(cluster.import(bank_line("bob", 30) + answer_line("bob")).status == 0);
    check_needs_force("bob", bank_line("bob", 0), {"--overwrite"});
  }
  SUBCASE("a key has changed while the export read them one by one") {
    const auto states =
      alice + bank_line("bob", 0) + bank_line("carol", 1, R"(,"at":"2026-01-02T00:00:00.000Z")");
    const std::string begin =
      R"({"begin":"paxtor-state","format":1,"at":"2026-01-01T00:00:00.000Z","live":true})";
    check_needs_force("carol", begin + "\n" + states + R"({"end":"paxtor-state"})", {});
  }
  SUBCASE("but not if both ends go back, or for jobs and alarms") {
    REQUIRE(cluster.import(bank_line("bob", 30)).status == 0);
    const auto due = bank_line("k", 1, edited(far_alarm, "2999", "2001")) + job_line("k", "ship");
    const auto result = cluster.import(alice + bank_line("bob", 0) + due, {"--overwrite"});
    REQUIRE_MESSAGE(result.status == 0, result.err);
    CHECK(result.json()["warnings"].size() == 2);
  }
}

TEST_CASE("state import: an interrupted one needs no --force to finish") {
  const auto text = bank_line("alice", 70, far_alarm) + message_line("alice", "bob")
                    + many_lines("") + bank_line("last", 1);
  until_interrupted([&](const import_cluster& cluster) {
    cluster.interrupt_import(text, [&] { return !cluster.state("alice").is_null(); });
    if (!cluster.state("last").is_null())
      return false;
    REQUIRE(cluster.import(bank_line("bob", 30)).status == 0);
    CHECK(eventually(in_time, [&] { return cluster.import(text).status == 0; }));
    CHECK(cluster.is_released("alice"));
    return true;
  });
}

TEST_CASE("state export: it fails without the keys that an import hides") {
  const auto text = bank_line("first", 1, far_alarm) + many_lines("") + bank_line("last", 1);
  until_interrupted([&](const import_cluster& cluster) {
    cluster.interrupt_import(text, [&] { return !cluster.state("first").is_null(); });
    if (!cluster.state("last").is_null())
      return false;
    const auto backup = cluster.files.file("backup");
    cluster.must({"snapshot", "save", backup});
    for (auto args : {words{"f"}, words{"--key", "first"}, words{"f", "--from", backup}}) {
      args.insert(args.begin(), {"state", "export"});
      const auto refused = cluster.run(args);
      CHECK(refused.status == 1);
      CHECK_MESSAGE(contains(refused.err, "add --skip-damaged"), refused.err);
      CHECK_FALSE(contains(refused.out, R"({"end":)"));
      args.emplace_back("--skip-damaged");
      CHECK(contains(cluster.must(args), R"({"end":)"));
    }
    cluster.must({"state", "export", "m1"});
    return true;
  });
}

TEST_CASE("state repair: it needs --force to drop the answer to a durable message") {
  const import_cluster cluster;
  REQUIRE(cluster.import(bank_line("k", 1) + answer_line("k")).status == 0);
  const auto repair = [&](const std::string& flag) {
    return cluster.run(
      {"state", "repair", "k", "--filter-timeout=60s", flag, "--", "grep", "-v", "hex_name"});
  };
  const auto before = cluster.state("k");
  CHECK(contains(repair("--json").err, "add --force. Nothing was changed"));
  CHECK(cluster.state("k") == before);
  CHECK(repair("--force").status == 0);
  CHECK(cluster.state("k") != before);
}

TEST_CASE("state erase: it needs --force while an instance may still run a durable message") {
  // The host that stands still must keep its session.
  const import_cluster cluster;
  counter_host host{cluster, "60s"};
  REQUIRE(host.increment() == 1);
  host.node->signal(SIGSTOP);
  const auto refused = cluster.run({"state", "erase", "k", "--timeout", "4s"});
  CHECK(refused.status == 77);
  CHECK_MESSAGE(contains(refused.err, "use paxtor state erase --force"), refused.err);
  host.node->signal(SIGCONT);
  REQUIRE(host.increment() == 2);

  host.node->signal(SIGSTOP);
  CHECK(contains(cluster.run({"state", "erase", "k", "--timeout", "4s", "--force"}).err,
                 "may run again"));
  host.node->signal(SIGCONT);
  CHECK(eventually(in_time, [&] { return cluster.state("k").is_null(); }));
}

TEST_CASE("state import: many warnings of one risk hide no other") {
  const import_cluster cluster;
  const auto file =
    cluster.files.write("old.jsonl", many_lines(edited(far_alarm, "2999", "2001"))
                                       + bank_line("z", 1, far_alarm) + job_line("z", "charge"));
  const auto result =
    nlohmann::json::parse(cluster.must({"state", "import", file, "--dry-run", "--json"}));
  REQUIRE(result["warnings"].size() == 1001);
  CHECK(result["warnings"].back()["risk"] == "runs_again");
  CHECK(result["more_warnings"] == 2000);
}

TEST_CASE("state import: an undo without a job that has run is told to use --force") {
  const import_cluster cluster;
  REQUIRE(cluster.import(bank_line("k", 1, far_alarm) + job_line("k", "charge")).status == 0);
  auto undo = cluster.must({"state", "export"});
  const auto job = undo.find(R"({"kind":"message")");
  undo.erase(job, undo.find('\n', job) + 1 - job);
  REQUIRE(cluster.import(bank_line("k", 2), {"--overwrite"}).status == 0);
  CHECK(contains(cluster.import(undo, {"--overwrite"}).err,
                 "to go back to the file's time and lose their changes, add --force"));
  CHECK(cluster.import(undo, {"--overwrite", "--force"}).json().at("warnings").empty());
  CHECK(cluster.state("k")["value"] == 1);
}

TEST_CASE("state import: an erasure of a hidden key needs --overwrite, and shows as one") {
  const auto text = bank_line("first", 1, far_alarm) + many_lines("") + bank_line("last", 1);
  until_interrupted([&](const import_cluster& cluster) {
    cluster.interrupt_import(text, [&] { return !cluster.state("first").is_null(); });
    if (!cluster.state("last").is_null())
      return false;
    const std::string erasure = R"({"kind":"singleton","key":"first","type":"bank","erased":true})";
    CHECK(contains(cluster.import(erasure).err, "add --overwrite"));
    CHECK(cluster.import(erasure, {"--skip-existing"}).json()["skipped"] == 1);
    const auto planned = cluster.import(erasure, {"--overwrite", "--dry-run"}).json();
    CHECK(planned["replaced"] == 1);
    CHECK(planned["differences"].at(0)["change"] == "erased");
    CHECK(cluster.is_hidden("first"));
    CHECK(cluster.import(erasure, {"--overwrite"}).status == 0);
    CHECK(cluster.state("first").is_null());
    return true;
  });
}

TEST_CASE("state import: a reader gets no hidden state, and all rows at the release") {
  // So many rows do not fit into the state's own row of the store.
  auto text = bank_line("first", 1, std::string{far_alarm} + R"(,"tag":"open")");
  for (int row = 0; row < 200; ++row)
    text += row_line("first", row);
  text += many_lines("") + bank_line("last", 1);
  until_interrupted([&](const import_cluster& cluster) {
    cluster.interrupt_import(text, [&] { return !cluster.state("first").is_null(); });
    if (!cluster.state("last").is_null())
      return false;
    const auto hidden = cluster.must({"state", "follow", "f", "--until-current"});
    CHECK_FALSE(contains(hidden, R"("first")"));
    const auto cursor =
      nlohmann::json::parse(hidden.substr(hidden.rfind('{'))).at("cursor").get<std::string>();
    REQUIRE(eventually(in_time, [&] { return cluster.import(text).status == 0; }));
    std::istringstream released{
      cluster.must({"state", "follow", "f", "--until-current", "--after", cursor})};
    int changes = 0;
    for (std::string line; std::getline(released, line);)
      changes += contains(line, R"("tag":"open")") && contains(line, R"("schema":1)") ? 1 : 0;
    CHECK(changes == 201);
    return true;
  });
}

TEST_CASE("state repair: a busy key loses no acknowledged change") {
  const import_cluster cluster;
  counter_host host{cluster};
  int count = host.increment();
  for (int round = 0; round < 8; ++round) {
    const auto repair = cluster.mark.start(
      {"state", "repair", "k", "--filter-timeout", "60s", "--", "sed", R"(s/"padding":"/&x/)"},
      cluster.variables);
    while (repair->running())
      REQUIRE(host.increment() == ++count);
    REQUIRE_MESSAGE(repair->wait(in_time) == 0, repair->read_errors(1s));
  }
  CHECK(host.increment() == count + 1);
  CHECK(cluster.state("k")["value"]["padding"] == "xxxxxxxx");
  CHECK(eventually(in_time, [&] {
    return contains(cluster.must({"history", "k"}), "asked to repair");
  }));
}

TEST_CASE("state repair: a singleton that ran starts again without a call") {
  const import_cluster cluster;
  counter_host host{cluster};
  host.increment();
  cluster.must(
    {"state", "repair", "k", "--filter-timeout=60s", "--", "sed", R"(s/"padding":"/&x/)"});
  CHECK(eventually(in_time, [&] {
    return cluster.run({"why", "k", "--json"}).json()["singleton"]["state"] == "running";
  }));
}

TEST_CASE("state repair: it saves a row whose schema alone has changed") {
  const import_cluster cluster;
  const auto state = edited(bank_line("k", 1), R"("schema":1)", R"("schema":2)");
  REQUIRE(cluster.import(state + row_line("k", 1)).status == 0);
  cluster.must(
    {"state", "repair", "k", "--filter-timeout=60s", "--", "sed", R"(s/"schema":1/"schema":2/)"});
  CHECK(cluster.run({"state", "get", "k", "--map", "m"}).json()["schema"] == 2);
}

TEST_CASE("state repair: the key goes on unchanged after a bad filter") {
  const import_cluster cluster;
  REQUIRE(
    cluster.import(edited(bank_line("k", 7), "7", "9007199254740993") + row_line("k", 1)).status
    == 0);
  const auto before = cluster.state("k");
  const auto check = [&](const std::string& script, int status, const std::string& said,
                         const std::string& flag = "--filter-timeout=60s") {
    const auto result = cluster.run({"state", "repair", "k", flag, "--", "sh", "-c", script});
    INFO(script, ": ", result.err);
    CHECK(result.status == status);
    CHECK(contains(result.err + result.out, said));
    CHECK_FALSE(is_held(cluster));
    CHECK(cluster.state("k") == before);
  };
  check("sed s/9007199254740993/1/; exit 3", 1, "status 3");
  check("cat; kill -9 $$", 1, "signal 9");
  check("cat; sleep 600 | sleep 600", 75, "--filter-timeout", "--filter-timeout=100ms");
  check("yes", 1, "has written more than");
  check("true", 64, "empty");
  check("head -n 2", 64, "truncated");
  check("grep singleton", 64, "lines that it does not change");
  check("grep paxtor-state", 64, "one state");
  check(R"(sed 's/"k"/"other"/')", 64, "must keep");
  check("sed s/9007199254740993/9007199254740992/", 64, "rounded");
  check("sed s/9007199254740993/1/", 0, "value: 9007199254740993 -> 1", "--dry-run");
  check("cat", 0, "changed nothing");
  CHECK(cluster.run({"state", "repair", "k"}).status == 64);
  CHECK(cluster.run({"state", "repair", "k", "--", cluster.files.file("missing")}).status == 127);
  CHECK(cluster.run({"state", "repair", "other", "--", "cat"}).status == 1);
}

TEST_CASE("state repair: it refuses a rounded key of a row, and so does an import") {
  const import_cluster cluster;
  const std::string id = "1790000000000000001";
  const std::string even = "1790000000000000000";
  REQUIRE(
    cluster.import(edited(bank_line("k", 7), "7", "7.0") + edited(row_line("k", 7), "7", id)).status
    == 0);
  const auto repair = [&](const std::string& script, const std::string& flag = "--json") {
    return cluster.run({"state", "repair", "k", "--filter-timeout=60s", flag, "--", "sed", script});
  };
  const auto rounding = "s/" + id + "/" + even + "/";
  CHECK(contains(repair(rounding).err, "rounded " + id + " to " + even + ": use a tool"));
  CHECK(repair(R"(s/"value":7.0/"value":7/)").json()["changed"] == false);

  const auto warns = [&](const std::string& text) {
    return contains(cluster.import(text, {"--overwrite", "--dry-run"}).json().at("warnings").dump(),
                    "rounded");
  };
  const auto exact = cluster.must({"state", "export"});
  const auto rounded = edited(exact, id, even);
  CHECK(warns(rounded));
  CHECK(
    contains(cluster.import(rounded, {"--overwrite"}).err, "add --force. Nothing was imported"));
  CHECK(repair(rounding, "--force").status == 0);
  CHECK_FALSE(warns(exact));
  // Without a state to compare with, only the first line tells.
  cluster.must({"state", "erase", "k"});
  CHECK_FALSE(warns(rounded));
  CHECK(warns(edited(rounded, "1111111111111111111", "1111111111111111200")));
}

TEST_CASE("state repair: while the filter runs") {
  const import_cluster cluster;
  REQUIRE(cluster.import(bank_line("k", 1) + answer_line("k")).status == 0);
  const auto repair = paused_repair(cluster, R"(s/"value":1/"value":7/)");
  REQUIRE(is_held(cluster));
  const auto finish_after = [&](const std::string& text) {
    REQUIRE(cluster.import(text, {"--overwrite", "--force"}).status == 0);
    (void)cluster.files.write("go", "");
    return repair->wait(in_time);
  };
  SUBCASE("a sender may erase its answer") {
    CHECK(finish_after(bank_line("k", 1)) == 0);
    CHECK(cluster.state("k")["value"] == 7);
    CHECK_FALSE(contains(cluster.must({"state", "export"}), "hex_name"));
  }
  SUBCASE("any other change stays, and the repair fails") {
    CHECK(finish_after(bank_line("k", 2)) == 77);
    CHECK(cluster.state("k")["value"] == 2);
  }
  SUBCASE("a signal ends the filter and the hold") {
    repair->signal(SIGTERM);
    CHECK(repair->wait(in_time) == 128 + SIGTERM);
    CHECK(cluster.state("k")["value"] == 1);
  }
  CHECK_FALSE(is_held(cluster));
}

} // namespace state_import_test
