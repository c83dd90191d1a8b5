// `paxtor lock --once` and `--state`, `paxtor state`, and erasing entries, with real processes.

#include <chrono>
#include <csignal>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include <caf/scoped_actor.hpp>
#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/text.hpp"

namespace state_test {

using namespace paxtor::test;

namespace {

/// A cluster of one voter with a data directory.
struct one_voter {
  one_voter() { begin(); }

  void begin() {
    voter = mark.launch({PAXTOR_PROGRAM, "node", "a", voters, directory, {"--first-start"}});
    (void)await_ready(*voter, "a", in_time);
  }

  [[nodiscard]] words variables() const {
    return {"PAXTOR_VOTERS=" + voters, "TMPDIR=" + files.file("")};
  }

  [[nodiscard]] outcome run(const words& args) const { return mark.run(args, variables()); }

  /// Returns what the command prints. It must succeed.
  std::string must(const words& args) const {
    const auto result = run(args);
    REQUIRE_MESSAGE(result.status == 0, result.err);
    return result.out;
  }

  /// `paxtor lock job FLAGS -- sh -c SCRIPT`.
  [[nodiscard]] static words job(words flags, const std::string& script) {
    flags.insert(flags.begin(), {"lock", "job"});
    flags.insert(flags.end(), {"--", "sh", "-c", script});
    return flags;
  }

  [[nodiscard]] outcome import(const std::string& text, words flags = {}) const {
    flags.insert(flags.begin(), {"state", "import", files.write("import.jsonl", text), "--json"});
    return run(flags);
  }

  /// The lines of an export, without its first and last line, versions and times.
  [[nodiscard]] std::string exported(words flags = {}) const {
    flags.insert(flags.begin(), {"state", "export"});
    (void)files.write("export.jsonl", must(flags));
    std::string result;
    for (const auto& line : files.lines("export.jsonl"))
      if (const auto at = line.rfind(R"(,"version":)"); at != std::string::npos)
        result += line.substr(0, at) + line.substr(line.find("Z\"", at) + 2) + '\n';
    return result;
  }

  /// The history's details of the past owners of a lock, the oldest first. Empty without a mark.
  [[nodiscard]] words summaries(const std::string& key = "job") const {
    words result;
    const auto history = run({"history", key, "--json"}).json();
    for (const auto& owner : history.at("owners")) {
      const auto& detail = owner.at("detail");
      result.insert(result.begin(), contains(detail.dump(), "'") ? detail.get<std::string>() : "");
    }
    return result;
  }

  const scratch files;
  const marked mark;
  const std::string directory = files.file("a");
  const std::string voters = paxtor::tools::address_book{}.voters({"a"});
  std::unique_ptr<process> voter;
};

void check_refused(const outcome& result, int status, const std::string& reason) {
  CHECK_MESSAGE(result.status == status, result.err);
  CHECK_MESSAGE(contains(result.err, reason), result.err);
}

/// In the form and order of an export. The spec is that of the type "bank", without arguments.
constexpr const char* sample_states =
  R"({"kind":"singleton","key":"alice","type":"bank","schema":2,"value":{"cents":500,"rate":1.0},)"
  R"("alarm":"9999-01-31T03:12:11.042Z","tidy_at":"2999-01-01T00:00:00.000Z",)"
  R"("parts":{"once:order-17":"0102"},"hex_parts":{"6f6e63653aff":"03"},)"
  R"("spec":"95a462616e6bc400800000"})"
  "\n"
  R"({"kind":"singleton","key":["bob",7],"type":"bank","schema":1,)"
  R"("value":[{"$bytes":"00ff"},{"$float":"nan"},{"$string":"e9"},18446744073709551615],)"
  R"("alarm":"2001-01-01T00:00:00.000Z","stopped":true,"spec":"95a462616e6bc400800000"})"
  "\n"
  R"({"kind":"lock","key":"alice","value":"\u009b"})"
  "\n"
  // The value {"$bytes":"00"}, which must not come back as bytes.
  R"({"kind":"lock","key":"raw","parts":{"value":"a166246279746573623030"}})"
  "\n";

} // namespace

TEST_CASE("lock --once: of several hosts one runs the job, and only a success counts") {
  one_voter cluster;
  const auto log = "echo ran >> " + cluster.files.file("log");
  CHECK(cluster.run(one_voter::job({"--once", "mon"}, "exit 3")).status == 3);
  std::vector<std::unique_ptr<process>> hosts(3);
  for (auto& host : hosts)
    host = cluster.mark.start(one_voter::job({"--once", "mon"}, log), cluster.variables());
  for (auto& host : hosts)
    CHECK(host->wait(in_time) == 0);
  CHECK(cluster.files.lines("log").size() == 1);
  CHECK(cluster.summaries()
        == words{"failed 'mon' (status 3)", "ran 'mon'", "skipped 'mon'", "skipped 'mon'"});
  CHECK(contains(cluster.must({"history", "job"}), "exited: ran 'mon'"));
  CHECK(cluster.must(one_voter::job({"--once", "tue"}, "echo ran")) == "ran\n");
  const auto late = cluster.run(one_voter::job({"--once", "mon"}, "echo ran"));
  CHECK(late.status == 0);
  CHECK((late.out + late.err).empty());

  CHECK(cluster.run(one_voter::job({"--once", "wed", "--at-most-once"}, "exit 3")).status == 3);
  CHECK(cluster.must(one_voter::job({"--once", "wed"}, "echo ran")).empty());

  // The oldest of 64 marks makes room, and the members of other programs stay.
  auto marks = nlohmann::json::array();
  for (int i = 0; i < 64; ++i)
    marks.push_back(std::to_string(i));
  const nlohmann::json line{
    {"kind", "lock"}, {"key", "job"}, {"value", {{"marks", marks}, {"mine", 1}}}};
  REQUIRE(cluster.import(line.dump(), {"--overwrite"}).status == 0);
  cluster.must(one_voter::job({"--once", "64"}, "true"));
  marks.erase(0);
  marks.push_back("64");
  CHECK(cluster.run({"state", "get", "job"}).json()
        == nlohmann::json{{"marks", marks}, {"mine", 1}});

  // The command does not run if its mark could not be saved.
  cluster.must({"state", "quota", "0KiB"});
  const auto full = cluster.run({"lock", "new", "--once", "mon", "--", "echo", "ran"});
  check_refused(full, 1, "quota");
  CHECK(full.out.empty());
  CHECK(cluster.summaries("new") == words{"failed 'mon' (the command was not run)"});
  check_refused(cluster.run(one_voter::job({"--once", ""}, "true")), 64, "the mark must be");
  check_refused(cluster.run(one_voter::job({"--once", "--strict"}, "true")), 64, "is missing");
  check_refused(cluster.run(one_voter::job({"--note", "--timeout=1s"}, "true")), 64, "is missing");
  CHECK(cluster.must({"lock", "new", "--note=--strict", "--", "echo", "ran"}) == "ran\n");
  check_refused(cluster.run(one_voter::job({"--at-most-once"}, "true")), 64, "--once");
}

TEST_CASE("lock --once: a job that was asked to end is not marked, though it exits with 0") {
  one_voter cluster;
  const auto signalled = [&](const std::string& mark, int number, const std::string& script) {
    const auto host =
      cluster.mark.start(one_voter::job({"--once", mark}, script), cluster.variables());
    REQUIRE(host->read_line(in_time) == "begun");
    host->signal(number);
    CHECK(host->wait(in_time) == 0);
    return cluster.must(one_voter::job({"--once", mark}, "echo again"));
  };
  const std::string trapped = "trap 'exit 0' TERM USR1; echo begun; while :; do sleep 0.1; done";
  CHECK(signalled("mon", SIGTERM, trapped) == "again\n");
  CHECK(signalled("tue", SIGUSR1, trapped).empty());
  CHECK(
    cluster.summaries()
    == words{"failed 'mon' (the command got a signal)", "ran 'mon'", "ran 'tue'", "skipped 'tue'"});
}

TEST_CASE("lock --once: a signal costs the mark if it ends background work, but not for a daemon") {
  one_voter cluster;
  const auto runs_again = [&](const std::string& mark, const std::string& script) {
    const auto host = cluster.mark.start_under(
      {"env", cluster.variables().front(), "sh", "-c", R"(exec "$@" 2>&1)", "sh"},
      one_voter::job({"--once", mark}, script));
    REQUIRE(contains(host->read_line(in_time).value_or(""), "the command has ended"));
    host->signal(SIGTERM);
    CHECK(host->wait(in_time) == 0);
    return cluster.must(one_voter::job({"--once", mark}, "echo again")) == "again\n";
  };
  // The substitution returns when the daemon has its session, and has closed the pipe.
  const std::string with_daemon = ": $(setsid sh -c 'exec sleep 600 >/dev/null' &); ";
  const std::string with_work = "(sleep 600; echo finished) &";
  CHECK(runs_again("mon", with_work));
  CHECK_FALSE(runs_again("tue", with_daemon));
  CHECK(runs_again("wed", with_daemon + with_work));
  // The command's own session is no daemon's. Only a process that leads no group can open one.
  CHECK(runs_again("thu", "exec python3 -c 'import os; os.setpgid(0, os.getppid()); os.setsid(); "
                          "os.system(\"sleep 600 &\")'"));
}

TEST_CASE("lock --state: the file is saved with the mark, and only after a success") {
  one_voter cluster;
  const auto run = [&](const std::string& script, words flags = {}) {
    flags.emplace_back("--state");
    return cluster.run(one_voter::job(flags, script));
  };
  CHECK(run(R"(test ! -s "$PAXTOR_STATE" && echo 17 >> "$PAXTOR_STATE")").status == 0);
  CHECK(run(R"(echo 18 > "$PAXTOR_STATE"; exit 1)", {"--once", "mon"}).status == 1);
  check_refused(run(R"(head -c 1024001 /dev/zero > "$PAXTOR_STATE")", {"--once", "mon"}), 1,
                "larger than 1000 KiB");
  check_refused(run(R"(rm "$PAXTOR_STATE"; mkfifo "$PAXTOR_STATE")"), 1, "regular file");
  CHECK(cluster.must({"state", "get", "job"}) == "{\"file\":\"17\\n\"}\n");

  CHECK(run(R"(printf '\377\0' > "$PAXTOR_STATE.new"; mv "$PAXTOR_STATE.new" "$PAXTOR_STATE")",
            {"--once", "mon", "--strict"})
          .status
        == 0);
  CHECK(cluster.summaries()
        == words{"", "failed 'mon' (status 1)",
                 "failed 'mon' (the command succeeded, but saving its state failed)", "",
                 "ran 'mon'"});
  cluster.must(one_voter::job({"--once", "tue"}, "true"));
  CHECK(run(R"(cat "$PAXTOR_STATE")").out == std::string{"\xff\0", 2});
  const auto path = run(R"(printf %s "$PAXTOR_STATE"; rm "$PAXTOR_STATE")").out;
  CHECK(path.starts_with(cluster.files.file("")));
  CHECK_FALSE(std::filesystem::exists(std::filesystem::path{path}.parent_path()));
  CHECK(cluster.must({"state", "get", "job"}) == "{\"marks\":[\"mon\",\"tue\"]}\n");

  REQUIRE(cluster.import(R"({"kind":"lock","key":"job","value":5})", {"--overwrite"}).status == 0);
  check_refused(run("true"), 1, "another program");
}

TEST_CASE("lock --state: a killed holder leaves no directory behind") {
  one_voter cluster;
  const auto holder = cluster.mark.start(
    one_voter::job({"--state"}, R"(echo "$PAXTOR_STATE"; exec sleep 1000)"), cluster.variables());
  const std::filesystem::path file = holder->read_line(in_time).value_or("");
  REQUIRE(std::filesystem::exists(file));
  holder->kill_now();
  CHECK(eventually(in_time, [&] { return !std::filesystem::exists(file.parent_path()); }));
}

TEST_CASE("lock --once: a job that loses the cluster before its mark is saved ends with 76") {
  one_voter cluster;
  const auto pid = std::to_string(cluster.voter->pid());
  // The voter's other threads run on until the one that got the signal is scheduled.
  const auto cut = "kill -STOP " + pid + "; while grep ^State /proc/" + pid
                   + "/task/*/status | grep -qv stopped; do sleep 0.01; done";
  check_refused(cluster.run(one_voter::job({"--once", "mon"}, cut)), 76, "it may run again");
  cluster.voter->signal(SIGCONT);
}

TEST_CASE("state: an export loses nothing, from a cluster, a backup, a directory or a restore") {
  one_voter cluster;
  CHECK(cluster.import(sample_states).json()["created"] == 4);
  CHECK(cluster.exported() == sample_states);
  CHECK(cluster.import(cluster.files.read("export.jsonl")).json()["unchanged"] == 4);
  const auto backup = cluster.files.file("backup");
  CHECK(cluster.run({"snapshot", "save", backup, "--json"}).json()["states"] == 4);
  CHECK(cluster.exported({"--from", backup}) == sample_states);
  CHECK(cluster.must({"state", "get", "alice", "--singleton", "--from", backup})
        == "{\"cents\":500,\"rate\":1.0}\n");

  check_refused(cluster.run({"state", "export", "--from", cluster.directory}), 69, "");
  cluster.voter->kill_now();
  CHECK(cluster.exported({"--from", cluster.directory}) == sample_states);

  std::filesystem::remove_all(cluster.directory);
  cluster.must({"snapshot", "restore", backup, "--data-dir", cluster.directory});
  CHECK(cluster.exported({"--from", cluster.directory}) == sample_states);
  cluster.begin();
  CHECK(cluster.exported() == sample_states);
}

TEST_CASE("state import: nothing changes unless the whole file can be imported") {
  one_voter cluster;
  const std::string good = R"({"kind":"lock","key":"good","value":1})"
                           "\n";
  const std::string singleton = R"({"kind":"singleton","key":1,"type":"t","schema":1,"value":1,)";
  const std::vector<std::pair<std::string, std::string>> mistakes{
    {R"({"kind":"lock","key":1,"value")", "line 2: not valid JSON"},
    {good, "is also in line 1"},
    {R"({"kind":"lock","key":1,"valeu":1})", "unknown field"},
    {R"({"kind":"lock","key":1})", "no value"},
    {R"({"kind":"lock","key":1,"value":")" + std::string(1U << 20U, 'x') + "\"}", "1 MiB"},
    {R"({"kind":"singleton","key":1,"value":1})", "needs its type"},
    {singleton + R"("alarm":"2026-02-30T00:00:00Z"})", "must be a time"},
    {singleton + R"("alarm":"2026-02-28T00:00:00Z"})", "needs the spec"},
    {R"({"begin":"paxtor-state","format":1})", "truncated"}};
  for (const auto& [line, reason] : mistakes)
    check_refused(cluster.import(good + line), 64, reason);

  REQUIRE(cluster.import(R"({"kind":"lock","key":"job","value":{}})").status == 0);
  const auto other = good + R"({"kind":"lock","key":"job","value":2})";
  check_refused(cluster.import(other), 1, R"(another state for: lock "job")");
  const auto holder =
    cluster.mark.start(one_voter::job({}, "echo held; exec sleep 600"), cluster.variables());
  REQUIRE(holder->read_line(in_time) == "held");
  check_refused(cluster.import(other, {"--overwrite"}), 77, R"(lock "job")");
  check_refused(cluster.run({"state", "erase", "job"}), 77, "held");
  holder->signal(SIGTERM);
  REQUIRE(holder->wait(in_time));
  CHECK(cluster.import(other, {"--overwrite", "--dry-run"}).json()["replaced"] == 1);
  cluster.must({"state", "quota", "1KiB"});
  check_refused(cluster.import(good + R"({"kind":"lock","key":2,"value":2})"), 1, "the quota is");
  CHECK(cluster.exported() == "{\"kind\":\"lock\",\"key\":\"job\",\"value\":{}}\n");

  CHECK(cluster.import(other, {"--skip-existing"}).json()["skipped"] == 1);
  CHECK(cluster.import(other, {"--overwrite"}).json()["replaced"] == 1);
  CHECK(cluster.must({"state", "get", "job"}) == "2\n");
}

TEST_CASE("state import: a pipe may bring more than the command keeps in memory") {
  one_voter cluster;
  // Sends 160 MB, prints the command's peak memory in KiB, and then repeats the first key.
  const std::string script = R"(
    export TMPDIR=$1
    exec 3> >(exec "$0" state import - --voters "$2")
    importer=$!
    send() { printf '{"kind":"lock","key":%d,"value":"%0500000d"}\n' $1 0 >&3; }
    for key in {1..320}; do send $key && echo sent; done
    awk '/VmHWM/ { print $2 }' /proc/$importer/status
    send 1
    exec 3>&-
    wait $importer)";
  const scratch spool;
  const auto shell =
    cluster.mark.start_under({"/bin/bash", "-c", script}, {spool.file(""), cluster.voters});
  for (int key = 1; key <= 320; ++key)
    REQUIRE(shell->read_line(in_time) == "sent");
  const auto peak_kib = shell->read_line(in_time);
  REQUIRE(peak_kib);
  CHECK(std::stoi(*peak_kib) < 100 << 10);
  CHECK(shell->wait(in_time) == 64);
  CHECK(contains(shell->read_errors(1s), "line 321: the key 1 is also in line 1"));
  CHECK(cluster.exported().empty());
  CHECK(std::filesystem::is_empty(spool.file("")));
}

TEST_CASE("state import: states that shrink make room for those before them") {
  one_voter cluster;
  const auto line = [](int key, std::size_t bytes) {
    return R"({"kind":"lock","key":)" + std::to_string(key) + R"(,"value":")"
           + std::string(bytes, 'x') + "\"}\n";
  };
  cluster.must({"state", "quota", "4KiB"});
  REQUIRE(cluster.import(line(2, 3000)).status == 0);
  const auto swapped = line(1, 3000) + line(2, 1);
  CHECK(cluster.import(swapped, {"--overwrite"}).status == 0);
  CHECK(cluster.exported() == swapped);
}

TEST_CASE("state import: it reads an export in any layout, and rounds no number") {
  one_voter cluster;
  REQUIRE(cluster.import(sample_states).status == 0);
  (void)cluster.exported();
  auto all = nlohmann::json::array();
  std::string indented;
  std::string with_returns;
  for (const auto& line : cluster.files.lines("export.jsonl")) {
    all.push_back(nlohmann::json::parse(line));
    indented += all.back().dump(2) + "\r\n";
    with_returns += line + '\r';
  }
  for (const auto& text : {indented, all.dump(1, '\t'), "\xef\xbb\xbf\r\n" + with_returns}) {
    const auto result = cluster.import(text);
    CHECK_MESSAGE(result.json()["unchanged"] == 4, result.err);
  }

  // The surrogate pair lies across the end of the first 64 KiB.
  const std::u16string start = u"\ufeff{\"kind\":\"lock\",\"key\":\"wide\",\"value\":";
  const auto wide =
    start + std::u16string(32766 - start.size(), u' ') + u"\"\U0001f512\u00e9\u20ac{\\\"\"}\r\n";
  for (const unsigned first_shift : {0U, 8U}) {
    std::string bytes;
    for (const unsigned unit : wide)
      bytes +=
        {static_cast<char>(unit >> first_shift), static_cast<char>(unit >> (8 - first_shift))};
    CHECK(cluster.import(bytes).status == 0);
    CHECK(cluster.must({"state", "get", "wide"}) == "\"\U0001f512\u00e9\u20ac{\\\"\"\n");
  }

  // A key is read as on the command line. A value keeps its doubles, if they are exact.
  REQUIRE(cluster
            .import(R"({"kind":"lock","key":[9007199254740993.0,1.2345678901234567e19],)"
                    R"("value":[9007199254740993.0,1.0,-0.0,1.2345678901234567e19]})")
            .status
          == 0);
  CHECK(cluster.must({"state", "get", "[9007199254740993,12345678901234567000]"})
        == "[9007199254740993,1.0,-0.0,1.2345678901234567e+19]\n");
}

TEST_CASE("state import: a file that it cannot read gets a short error with the cause") {
  const scratch files;
  const marked mark;
  const std::string start = R"({"kind":"lock","key":1,)";
  std::string many = start + R"("value":[)";
  for (int i = 0; i < 1'100'000; ++i)
    many += "0,";
  const std::vector<std::pair<std::string, std::string>> mistakes{
    {"\x1f\x8b\x08", "compressed with gzip"},
    {"paxtor snapshot\n", "export --from"},
    {std::string{"\xff\xfe\0\0", 4}, "UTF-32"},
    {"\r\nKIND  KEY", "line 2: expected a JSON object"},
    {R"({"begin":"paxtor-state","format":"1"})", R"("format" must be the number 1)"},
    {R"({"begin":"paxtor-state","format":2})", "a newer version"},
    {"[" + start + R"("value":1},)", "no closing ]"},
    {start + "\"value\":\"caf\xe9\"}", "not UTF-8"},
    {"\n" + start + "\n  \"value\": True\n}",
     "line 2: not valid JSON in line 3, near '\"value\": T"},
    {start + "\"value\":1\n" + many, "line 1: not valid JSON in line 2"},
    {start + R"("value":0.1234567890123456789012})", "cannot be represented exactly"},
    {start + R"("bytes":300,"receipts":0})", "use 'paxtor state export'"},
    {start + '"' + std::string(100'000, 'a') + "\":1}", "unknown field"},
    {many + "0]}", "line 1: the state is too large"}};
  for (const auto& [text, reason] : mistakes) {
    const auto result = mark.run({"state", "import", files.write("import.jsonl", text)});
    check_refused(result, 64, reason);
    CHECK(result.err.size() < 1000);
  }
}

TEST_CASE("state export: --key takes one key, a prefix many, and it says if nothing matches") {
  one_voter cluster;
  const auto line = [](const std::string& key) {
    return R"({"kind":"lock","key":)" + key + ",\"value\":1}\n";
  };
  const auto users = line(R"("user/1")") + line(R"("user/12")");
  REQUIRE(cluster.import(users + line("42")).status == 0);
  CHECK(cluster.exported({"user/1"}) == users);
  CHECK(cluster.exported({"--key", "user/1"}) == line(R"("user/1")"));
  CHECK(cluster.exported({"--key", "42"}) == line("42"));
  check_refused(cluster.run({"state", "export", "42"}), 0, "use --key");
  check_refused(cluster.run({"state", "export", "--singleton"}), 0, "no saved state");
  const auto missing = cluster.run({"state", "export", "--key", "user"});
  check_refused(missing, 1, "no saved state");
  CHECK(missing.out.empty());
}

TEST_CASE("state: operators find sizes and overdue alarms, and erase state") {
  one_voter cluster;
  std::string text = sample_states;
  text += R"({"kind":"singleton","key":"late","type":"bank","schema":1,"value":1,)"
          R"("alarm":"2001-01-01T00:00:00Z","spec":"95a462616e6bc400800000"})";
  for (int i = 0; i < 1100; ++i)
    text += "\n{\"kind\":\"lock\",\"key\":[\"cart\"," + std::to_string(i) + "],\"value\":1}";
  REQUIRE(cluster.import(text).json()["created"] == 1105);
  CHECK(cluster.run({"state", "list", "--overdue", "--json"}).json()["key"] == "late");
  CHECK(cluster.run({"state", "list", "--largest", "1", "--json"}).json()["receipts"] == 2);
  CHECK(contains(cluster.must({"why", "late"}), "overdue by"));
  CHECK(contains(cluster.must({"why", "alice"}), "9999-0"));
  cluster.must({"state", "quota", "500KiB"});
  const auto status = cluster.must({"status"});
  CHECK(contains(status, "an alarm is overdue"));
  CHECK(contains(status, "near or at its quota: 1105 keys"));

  check_refused(cluster.run({"state", "erase", "alice"}), 64, "--singleton or --lock");
  check_refused(cluster.run({"state", "erase", "alice", "--lock", "--if-version", "1"}), 1,
                "version");
  check_refused(cluster.run({"state", "erase", "--prefix", ""}), 64, "not empty");
  CHECK(cluster.run({"state", "erase", "--prefix", "cart", "--json"}).json()["erased"] == 1100);
  cluster.must({"state", "erase", "late"});
  check_refused(cluster.run({"state", "get", "late"}), 1, "no saved state");
  CHECK(cluster.exported() == sample_states);
}

TEST_CASE("erase: one entry if it is unchanged, or many, and buckets shows the rest") {
  one_voter cluster;
  for (const auto* key : {"a/1", "a/2", "b", "c"})
    cluster.must({"put", "tickets", key, "open"});
  check_refused(cluster.run({"erase", "tickets", "b", "--if-value", "shut"}), 1, "not erased");
  check_refused(cluster.run({"erase", "tickets"}), 64, "--all");
  cluster.must({"erase", "tickets", "b", "--if-value", "open"});
  check_refused(cluster.run({"erase", "tickets", "b"}), 1, "no entry");
  CHECK(cluster.run({"erase", "tickets", "--prefix", "a/", "--json"}).json()["erased"] == 2);
  CHECK(cluster.must({"buckets", "--json"})
        == "{\"bytes\":9,\"entries\":1,\"name\":\"tickets\"}\n");
  cluster.must({"erase", "tickets", "--all"});
  CHECK(cluster.must({"buckets"}).empty());
}

TEST_CASE("erase: an owned entry stays, and the others go") {
  const one_voter cluster;
  paxtor::node_options options;
  options.name = "worker";
  options.voters = paxtor::tools::split(cluster.voters, ',');
  options.join_timeout = std::chrono::seconds{60};
  options.guardian = false;
  options.log_level = "error";
  caf::error problem;
  const auto node = paxtor::tools::client::join(options, problem);
  REQUIRE_MESSAGE(node != nullptr, paxtor::describe(problem));
  const caf::scoped_actor owner{node->system()};
  node->api()
    .put(owner, "workers", "a", 1, {.owned = true})
    .receive([](const paxtor::document&) {},
             [](const caf::error& error) { FAIL(paxtor::describe(error)); });
  cluster.must({"put", "workers", "b", "2"});
  check_refused(cluster.run({"erase", "workers", "a"}), 77, "stop that actor");
  check_refused(cluster.run({"erase", "workers", "--all"}), 77, "were kept: 1");
  CHECK(cluster.run({"get", "workers", "a"}).status == 0);
  CHECK(cluster.run({"get", "workers", "b"}).status == 1);
}

TEST_CASE("state: a large singleton with rows goes through import, a backup and export") {
  const one_voter cluster;
  const std::string head = R"({"kind":"singleton","key":"hall","type":"bank","schema":2,)"
                           R"("tag":"open","spec":"95a462616e6bc400800000","value":")"
                           + std::string(900'000, 'v') + "\"}\n";
  const auto row = [](int number, const std::string& value) {
    return R"({"kind":"row","key":"hall","map":"seats","row":["a",)" + std::to_string(number)
           + R"(],"schema":1,"value":")" + value + "\"}\n";
  };
  std::string rows =
    R"({"kind":"alarm","key":"hall","alarm":"expire","due":"2999-01-01T00:00:00.000Z","id":"7"})"
    "\n";
  for (int number = 0; number < 30; ++number)
    rows += row(number, std::string(100'000, 'x'));
  rows += R"({"kind":"message","key":"hall","answered":false,"bytes":"91a16a","job":"j",)"
          R"("queued":"1970-01-01T00:00:00.000Z"})"
          "\n"
          R"({"kind":"part","key":"hall","bytes":"01","hex_name":"6f6e63653a61"})"
          "\n";
  check_refused(cluster.import(row(1, "")), 64, "line 1: this line must follow");
  check_refused(cluster.import(head + row(1, "") + row(1, "")), 64,
                "line 3: this row is given twice");
  check_refused(
    cluster.import(head + R"({"kind":"row","key":"hall","map":"m","row":1.5,"value":1})"), 64,
    "a row's key");
  check_refused(
    cluster.import(head + R"({"kind":"message","key":"hall","bytes":"91a16a","job":"k"})"), 64,
    "cannot be edited");

  CHECK(cluster.import(head + rows).json()["created"] == 1);
  // It prints more than a pipe holds.
  const auto output_of = [&cluster](const words& args) {
    return cluster.mark.start(args, cluster.variables())->read_all(in_time);
  };
  CHECK(contains(output_of({"state", "export"}), rows));
  const auto backup = cluster.files.file("backup");
  cluster.must({"snapshot", "save", backup});
  CHECK(cluster.import(output_of({"state", "export", "--from", backup})).json()["unchanged"] == 1);
  CHECK(contains(cluster.must({"status"}), R"(singleton "hall": it has more than 80 %)"));
  CHECK(contains(cluster.must({"state", "list", "--type", "bank", "--tag", "open", "--warnings"}),
                 "hall"));
  CHECK(cluster.must({"state", "list", "--tag", "done"}).empty());

  CHECK(cluster.import(head + row(29, "y"), {"--overwrite"}).json()["replaced"] == 1);
  CHECK(cluster.must({"state", "get", "hall", "--map", "seats"})
        == "{\"row\":[\"a\",29],\"schema\":1,\"value\":\"y\"}\n");
  check_refused(cluster.run({"state", "get", "hall", "--map", "seat"}), 1, "its maps: seats");
}

} // namespace state_test
