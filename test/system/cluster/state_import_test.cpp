// `paxtor state import` loses nothing: no state wakes before all are saved, and an edited export
// does not overwrite a later change.

#include <csignal>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include <doctest/doctest.h>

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

  /// Lets an import run in short steps, and kills it once `is_there`.
  void interrupt_import(const std::string& text, const std::function<bool()>& is_there) const {
    const auto importer =
      mark.start({"state", "import", files.write("import.jsonl", text)}, variables);
    REQUIRE(eventually(in_time, [&] {
      importer->signal(SIGCONT);
      std::this_thread::sleep_for(30ms);
      importer->signal(SIGSTOP);
      return is_there();
    }));
    importer->kill_now();
  }

  const scratch files;
  const marked mark;
  const std::string voters = paxtor::tools::address_book{}.voters({"a"});
  const words variables{"PAXTOR_VOTERS=" + voters, "TMPDIR=" + files.file("")};
  const std::unique_ptr<process> voter =
    mark.launch({PAXTOR_PROGRAM, "node", "a", voters, files.file("a"), {"--first-start"}});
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
  CHECK(cluster.import(repaired, {"--force"}).status == 64);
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
  const auto host = cluster.mark.client("host", cluster.voters, {"--listen", "127.0.0.1:0"});
  int calls = 0;
  const auto increment = [&] {
    const nlohmann::json order{
      {"op", "increment"}, {"id", ++calls}, {"name", "k"}, {"durable", true}};
    host->write_line(order.dump());
    return answer(*host, calls, in_time).at("value").get<int>();
  };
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

} // namespace state_import_test
