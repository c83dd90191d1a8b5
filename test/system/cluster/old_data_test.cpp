// Data directories, backups, exports and archives that the releases wrote open whole.
// test/compat/data/make.sh made them.

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <set>
#include <sstream>

#include <doctest/doctest.h>

#include "test/system/cluster/kept_nodes.hpp"
#include "test/system/cluster/sql_reader.hpp"

namespace old_data_test {

using namespace paxtor::test;

namespace {

/// Above every index of the stored logs.
constexpr std::uint64_t old_tokens = 1000;

// Only the CAF that wrote a message can read it. A build with CAF 1.x or sanitizers has none.
#ifdef PAXTOR_STORED_SHOP
constexpr const char* early_shop = PAXTOR_STORED_SHOP;
constexpr const char* released_shop = PAXTOR_RELEASED_SHOP;
constexpr const char* handles_5a0aec43 = PAXTOR_STORED_HANDLES;
constexpr const char* gauges_d251aed4 = PAXTOR_STORED_GAUGES;
#else
constexpr const char* early_shop = nullptr;
constexpr const char* released_shop = nullptr;
constexpr const char* handles_5a0aec43 = nullptr;
constexpr const char* gauges_d251aed4 = nullptr;
#endif

/// A release whose data has the orders of a ticket shop.
struct shop_release {
  const char* commit;
  int level;
  /// A ticket_shop that reads its messages and jobs, linked with this build, or null.
  const char* shop;
  bool has_named_handles = false;
  /// The stored job has a deadline, which has passed. So the shop refunds its order.
  bool has_expired_charge = false;
  bool has_archive = false;
};

constexpr shop_release release_0_3{"783e3e0f", 2, early_shop};
constexpr shop_release release_0_4{"5146cf55", 3, early_shop};
constexpr shop_release release_0_5{"5a0aec43", 3, released_shop, true, true};
constexpr shop_release release_0_6{"d251aed4", 4, released_shop, true, true};
constexpr shop_release release_0_7{"66717acd", 4, released_shop, true, true, true};
constexpr shop_release release_0_8{"3f38b85a", 5, released_shop, true, true, true};
constexpr shop_release release_0_9{"30dfb33e", 6, released_shop, true, true, true};

/// The directories of the voters a, b and c, unpacked.
class stored_cluster {
public:
  explicit stored_cluster(const std::string& name) {
    const auto archive = PAXTOR_ROOT "/test/compat/data/" + name + ".tar.xz";
    REQUIRE(process{{"tar", "-xf", archive, "-C", files_.file(".")}}.wait(in_time) == 0);
  }

  /// Restores them from a backup instead.
  stored_cluster(const std::string& release, const marked& mark) {
    const auto backup = PAXTOR_ROOT "/test/compat/data/" + release + ".snap";
    for (const auto& [name, directory] : directories()) {
      const auto restored = mark.run({"snapshot", "restore", backup, "--data-dir", directory});
      REQUIRE_MESSAGE(restored.status == 0, restored.err);
    }
  }

  [[nodiscard]] std::map<std::string, std::string> directories() const {
    return {{"a", files_.file("a")}, {"b", files_.file("b")}, {"c", files_.file("c")}};
  }

  /// A mirror, a cursor, an archive, or an export from that.
  [[nodiscard]] std::string feed_file(const std::string& name) const {
    return files_.file("feed/" + name);
  }

private:
  scratch files_;
};

std::string value_of(const kept_nodes& nodes, const std::string& key) {
  const auto got = nodes.run("get", {"kinds", key});
  CHECK_MESSAGE(got.status == 0, got.err);
  return got.out.substr(0, got.out.find('\n'));
}

std::uint64_t next_token(const kept_nodes& nodes, const std::string& key) {
  const auto held = nodes.run("lock", {key, "--", "printenv", "PAXTOR_TOKEN"});
  REQUIRE_MESSAGE(held.status == 0, held.err);
  return std::stoull(held.out);
}

/// `hundred`: how today's command line names the key that the release stored for `1e2`.
void check_entries(const kept_nodes& nodes, const std::string& hundred) {
  // The leader has raised the level by itself. A restore begins at the newest.
  CHECK(nodes.run("status", {"--json"}).json()["level"] >= 6);
  const std::map<std::string, std::string> entries{
    {"text", R"("text")"},     {"42", "1.5"},         {"2.5", "null"},
    {hundred, R"("hundred")"}, {"1", R"("integer")"}, {R"(["v",1.0])", R"({"price":0.1})"},
    {"7", R"("tail")"}};
  for (const auto& [key, value] : entries)
    CHECK(value_of(nodes, key) == value);
}

void check_contents(const kept_nodes& nodes, const std::string& hundred) {
  check_entries(nodes, hundred);
  // The old sessions have ended by the time that this lock is free.
  CHECK(next_token(nodes, "bounded") > nodes.why("plain")["holder"]["token"].get<std::uint64_t>());
  for (const auto* key : {"plain", "3", R"({"shard":2})"}) {
    CAPTURE(key);
    CHECK(nodes.run("lock", {"--try", key, "--", "true"}).status == 77);
    CHECK(nodes.why(key)["holder"]["ownership"] == "strict");
  }
}

void check_migrated(const kept_nodes& nodes) {
  check_contents(nodes, "100");
  CHECK(next_token(nodes, "new") > old_tokens);
  const auto spare = nodes.run("entries", {"kinds", "paxtor.migrated"});
  CHECK(contains(spare.out, R"(["paxtor.migrated",1,)"));
  CHECK(contains(spare.out, R"("float")"));
}

void open_19d7842(const std::string& kind) {
  const stored_cluster stored{"19d7842-" + kind};
  kept_nodes nodes{{}, "node", stored.directories()};
  check_migrated(nodes);
  CHECK(nodes.run("release", {"3", "--force"}).status == 0);
  CHECK(next_token(nodes, "3") > old_tokens);
  nodes.running["a"]->signal(SIGTERM);
  const auto log = nodes.running["a"]->read_errors(in_time);
  CHECK_MESSAGE(contains(log, "one value has moved to a spare key"), log);
}

void open_a24e44a(const std::string& kind) {
  const stored_cluster stored{"a24e44a-" + kind};
  const kept_nodes nodes{{}, "node", stored.directories()};
  check_contents(nodes, "1e2");
  CHECK(contains(nodes.run("history", {"finished"}).out, "true"));
  CHECK(nodes.run("lock", {"job", "--once", "monday", "--", "true"}).status == 0);
  CHECK(nodes.run("lock", {"job", "--once", "monday", "--", "false"}).status == 0);
}

/// Runs `paxtor state COMMAND`.
outcome state(const kept_nodes& nodes, const std::string& command, const words& args) {
  auto all = nodes.args(command, args);
  all.insert(all.begin(), "state");
  return nodes.mark.run(all);
}

/// alice and carol have each paid 30 cents into their outbox, under the idempotency key "order-17".
/// alice's alarm is due. carol's alarm and the end of her key are a hundred years away.
void check_saved_states(const kept_nodes& nodes) {
  CHECK(nodes.run("lock", {"sync", "--state", "--", "sh", "-c", R"(cat "$PAXTOR_STATE")"}).out
        == "17\n");
  CHECK(nodes.run("lock", {"job", "--once", "monday", "--", "false"}).status == 0);
  CHECK(nodes.run("lock", {"job", "--once", "tuesday", "--", "false"}).status == 1);

  // Nobody sends alice a message, so only her alarm can pay bob.
  const auto host = nodes.client("host", {"--listen", "127.0.0.1:0"});
  CHECK(eventually(in_time, [&] { return contains(state(nodes, "get", {"bob"}).out, "1030"); }));
  CHECK(state(nodes, "get", {"alice"}).json()["cents"] == 970);

  host->write_json({{"op", "bank"},
                    {"id", 1},
                    {"account", "carol"},
                    {"to", "dave"},
                    {"cents", 30},
                    {"key", "order-17"},
                    {"held_in", 3}});
  const auto repeated = answer(*host, 1, in_time);
  REQUIRE(repeated.is_object());
  // Only the CAF that wrote the first reply can read it.
  if (contains(nodes.mark.run({"--version"}).out, "CAF 0.17"))
    CHECK_MESSAGE(repeated.value("value", 0) == 1, repeated.dump());
  const auto carol = state(nodes, "get", {"carol", "--json"}).json();
  CHECK(carol["value"]["cents"] == 970);
  CHECK(carol["value"]["outbox"].size() == 1);
  CHECK(carol["receipts"] == 1);
  CHECK(carol["alarm"] > "2100");
}

void check_020fd0a6(const kept_nodes& nodes) {
  check_contents(nodes, "1e2");
  CHECK(nodes.run("get", {"kinds", "erased"}).status == 1);
  CHECK(state(nodes, "quota", {"--json"}).json()["state_quota"] == 100 << 20);
  check_saved_states(nodes);
}

void open_020fd0a6(const std::string& kind) {
  const stored_cluster stored{"020fd0a6-" + kind};
  const kept_nodes nodes{{}, "node", stored.directories()};
  check_020fd0a6(nodes);
  CHECK(contains(nodes.run("history", {"finished"}).out, "true"));
}

/// The export of a directory, without its first line, which has the time, and without alice and her
/// digests in the last line, because her idempotency key expires at level 2.
std::string lasting_states(const marked& mark, const std::string& directory) {
  const auto command = mark.start({"state", "export", "--from", directory});
  const auto lines = command->read_all(in_time);
  REQUIRE_MESSAGE(command->wait(in_time) == 0, command->read_errors(1s));
  CHECK(contains(lines, R"("cents":970)"));
  const auto carol = lines.find(R"("key":"carol")");
  REQUIRE(lines.find(R"("key":"alice")") < carol);
  const auto end =
    std::min(lines.find(R"({"kind":"lock","key":"zz-filler)"), lines.rfind(R"({"end":)"));
  return lines.substr(carol, end - carol);
}

/// An export with enough new bytes to make each voter write to its state.db.
std::string filler_states(int round) {
  std::string lines;
  for (int key = 0; key < 10; ++key)
    lines += R"({"kind":"lock","key":"zz-filler-)" + std::to_string(key) + R"(","value":")"
             + std::to_string(round) + std::string(900'000, 'x') + "\"}\n";
  return lines;
}

/// The variables of a voter that gets SIGKILL at this sync, given as "N:FILE".
words fatal_sync(const std::string& sync) {
  return {"LD_PRELOAD=" PAXTOR_FAILING_DISK, "PAXTOR_TEST_FATAL_SYNC=" + sync,
          "PAXTOR_TEST_FATAL_DISK=/"};
}

/// Each voter of 020fd0a6 is killed at its own sync of its first state.db, and started again.
void kill_at_first_state_file(std::map<std::string, std::string> fatal_syncs) {
  const stored_cluster stored{"020fd0a6-snapshot"};
  const auto expected = lasting_states(marked{}, stored.directories().at("a"));
  // These voters only lend their addresses.
  kept_nodes nodes{{"--guardian", "off"}};
  nodes.running.clear();
  nodes.elsewhere = stored.directories();
  for (const auto& [name, sync] : fatal_syncs)
    nodes.begin(name, {}, fatal_sync(sync));
  // A repair from the other voters would hide a loss, so each directory must be whole by itself.
  const auto check_directory = [&](const std::string& name) {
    CAPTURE(name);
    const auto store = nodes.mark.run({"store", "inspect", nodes.dir(name)});
    CHECK_MESSAGE(store.status == 0, store.err);
    CHECK(lasting_states(nodes.mark, nodes.dir(name)) == expected);
  };
  std::unique_ptr<process> command;
  int successes = 0;
  // Imports go on until each voter has come to its sync.
  const auto next_command = [&] {
    return words{"state",       "import",   nodes.files.write("filler", filler_states(successes)),
                 "--overwrite", "--voters", nodes.voters};
  };
  REQUIRE(eventually(3 * in_time, [&] {
    const auto ended = command ? command->wait(0ms) : 1;
    if (ended == 0) {
      ++successes;
      if (fatal_syncs.empty())
        return true;
    }
    if (ended)
      command = nodes.mark.start(next_command());
    for (const auto& name : nodes.names) {
      if (const auto status = nodes.running[name]->wait(0ms)) {
        REQUIRE(status == 128 + SIGKILL);
        fatal_syncs.erase(name);
        check_directory(name);
        nodes.begin(name);
      }
    }
    return false;
  }));
  CHECK(nodes.run("status", {"--json"}).json()["level"] == 6);
  for (const auto& name : nodes.names) {
    nodes.wait_ready(name);
    CHECK(
      eventually(in_time, [&] { return std::filesystem::exists(nodes.dir(name) + "/state.db"); }));
  }
  CHECK(state(nodes, "get", {"alice"}).json()["cents"] == 970);
  for (const auto& name : nodes.names) {
    REQUIRE(nodes.running[name]->running());
    nodes.running[name]->kill_now();
    CHECK_FALSE(contains(nodes.running[name]->read_errors(100ms), "saved state aside"));
    check_directory(name);
  }
}

/// Two strict owners hold the semaphore `pool` of 3, and two strict readers hold `prices`. The
/// owner of `delayed` had a lock delay of 10 minutes. The sessions of all of them have ended.
void check_shared_locks(const kept_nodes& nodes) {
  const auto try_lock = [&](words args) {
    args.insert(args.end(), {"--try", "--", "sh", "-c", "echo $PAXTOR_SLOT"});
    return nodes.run("lock", args);
  };
  REQUIRE(eventually(in_time, [&] { return nodes.why("prices")["waiting_count"] == 0; }));
  CHECK(try_lock({"pool", "--holders", "3"}).out == "2\n");
  CHECK(try_lock({"pool", "--holders", "2"}).status == 77);
  CHECK(try_lock({"prices", "--shared"}).out == "2\n");

  const auto readers = nodes.why("prices")["shared_by"];
  REQUIRE(readers.size() == 2);
  for (const auto& reader : readers) {
    CHECK(try_lock({"prices"}).status == 77);
    CHECK(eventually(in_time, [&] {
      return nodes.run("release", {"prices", "--force", "--node", reader["node"]}).status == 0;
    }));
  }
  CHECK(next_token(nodes, "prices") > readers.back()["token"].get<std::uint64_t>());

  CHECK(eventually(in_time, [&] { return nodes.why("delayed")["delayed_count"] == 1; }));
  CHECK(try_lock({"delayed"}).status == 77);
}

constexpr std::size_t stadium_seats = 200;

/// Checks the export of the ticket shop's singletons, as `leave_orders` in make.sh has left them.
void check_stored_orders(const outcome& exported) {
  REQUIRE_MESSAGE(exported.status == 0, exported.err);
  std::map<std::string, std::vector<nlohmann::json>> found;
  std::istringstream lines{exported.out};
  for (std::string line; std::getline(lines, line);) {
    const auto item = nlohmann::json::parse(line);
    found[item.value("kind", "") + " " + item.value("key", "")].push_back(item);
  }
  const auto only = [&](const std::string& kind_and_key) {
    REQUIRE_MESSAGE(found[kind_and_key].size() == 1, kind_and_key);
    return found[kind_and_key].front();
  };
  CHECK(found["row stadium"].size() == stadium_seats);
  for (const auto& row : found["row stadium"])
    CHECK(row["value"]["order"] == "fan-" + row["row"].dump());
  CHECK(only("row concert")["value"]["order"] == "paying");
  CHECK(only("alarm concert")["due"] > "2100");
  CHECK(only("row matinee")["value"]["order"] == "gone");
  CHECK(only("alarm matinee")["id"] == "7");
  CHECK(only("singleton paying")["tag"] == "open");
  CHECK(only("message paying")["job"] == "charge");
  CHECK(only("message waiting")["to"] == "opera");
  CHECK_FALSE(found.contains("singleton gone"));
}

/// Starts a host. Nobody sends these singletons a message, so only the cluster can wake them.
void check_orders_go_on(const kept_nodes& nodes, const shop_release& release) {
  check_stored_orders(state(nodes, "export", {}));
  const auto open_orders = [&] { return state(nodes, "list", {"--tag", "open", "--json"}).out; };
  const bool has_dropped = release.level >= 3;
  CHECK(std::ranges::count(open_orders(), '\n') == (has_dropped ? 3 : 2));
  if (has_dropped)
    CHECK(nodes.run("messages", {"--from", "dropped", "--json"}).json()["state"] == "withdrawn");
  if (release.shop == nullptr)
    return;
  const auto host = nodes.mark.start(
    {"--role=host", "--paxtor.listen=127.0.0.1:0", "--paxtor.guardian=off"},
    {"PAXTOR_VOTERS=" + nodes.voters, "SPANS_FILE=" + nodes.files.file("spans")}, release.shop);
  const auto has_none = [&](const std::string& key, const std::string& kind) {
    const auto exported = state(nodes, "export", {"--key", key});
    return exported.status == 0 && !contains(exported.out, R"("kind":")" + kind + '"');
  };
  const auto sales = [&](const std::string& event) {
    return nodes.run("call", {"event", event, "sales"}).json()["order_of_seat"];
  };

  // The first order needs its job's result, and the second the answer to its message.
  for (const auto& sale : {std::pair{"paying", "concert"}, std::pair{"waiting", "opera"}}) {
    const std::string order = sale.first;
    CAPTURE(order);
    const bool is_refunded = release.has_expired_charge && order == "paying";
    REQUIRE(eventually(in_time, [&] {
      return state(nodes, "get", {order, "--json"}).json()["tag"]
             == (is_refunded ? "refunded" : "done");
    }));
    if (is_refunded) {
      CHECK(eventually(in_time, [&] {
        return has_none(sale.second, "row") || state(nodes, "get", {sale.second}).status == 1;
      }));
      continue;
    }
    CHECK(sales(sale.second).dump() == R"([[7,")" + order + R"("]])");
    CHECK(has_none(sale.second, "alarm"));
  }
  CHECK(eventually(in_time, [&] { return open_orders().empty(); }));
  if (has_dropped)
    CHECK(state(nodes, "get", {"dropped", "--json"}).json()["tag"] == "taken");
  CHECK(eventually(in_time, [&] {
    return has_none("matinee", "row") || state(nodes, "get", {"matinee"}).status == 1;
  }));

  // The stored messages and jobs go on in their trace.
  if (release.level >= 6)
    CHECK(eventually(in_time, [&] {
      return contains(nodes.files.read("spans"), "5f0c7e1a9b3d4c628e7f10a2b4c6d8e0");
    }));

  // A large map takes one more row.
  CHECK(nodes.run("call", {"order", "late", "buy", R"({"event":"stadium","seat":0})"}).status == 0);
  CHECK(eventually(in_time, [&] { return sales("stadium").size() == stadium_seats + 1; }));
}

/// Starts a host for what `leave_handles` in make.sh has left. Each stored handle must start its
/// purse, which saves its argument. `has_donor` is false for an export, which has only saved state.
void check_stored_handles(const kept_nodes& nodes, bool has_donor) {
  std::map<std::string, int> purses{
    {"purse/argument", 12}, {"purse/message", 13}, {"purse/typed", 14}};
  if (has_donor) {
    CHECK(nodes.why("donor")["singleton"]["settings"]["always_on"] == true);
    purses["purse/always-on"] = 11;
  }
  CHECK(nodes.run("messages", {"--from", "payer", "--json"}).json()["to"] == "relay");
  CHECK_FALSE(contains(nodes.run("names", {"--json"}).out, "purse/"));
  if (handles_5a0aec43 == nullptr)
    return;
  const auto host = nodes.mark.start({}, {"PAXTOR_VOTERS=" + nodes.voters}, handles_5a0aec43);
  for (const auto& purse : purses) {
    const auto& key = purse.first;
    CAPTURE(key);
    REQUIRE_MESSAGE(eventually(in_time, [&] { return state(nodes, "get", {key}).status == 0; }),
                    host->read_errors(100ms));
    CHECK(state(nodes, "get", {key}).json() == purse.second);
    CHECK(nodes.why(key)["singleton"]["note"] == "stored");
  }
}

/// Starts a host for what `leave_gauges` in make.sh has left. The hold must end by itself, and each
/// gauge must save the argument of its latest definition.
void check_stored_gauges(const kept_nodes& nodes) {
  CHECK(nodes.why("gauge/held")["singleton"]["settings"]["always_on"] == true);
  CHECK(nodes.why("gauge/redefined")["singleton"]["settings"]["restart_on_failure"] == true);
  CHECK(state(nodes, "get", {"gauge/released"}).status == 1);
  if (gauges_d251aed4 == nullptr)
    return;
  const auto host = nodes.mark.start({}, {"PAXTOR_VOTERS=" + nodes.voters}, gauges_d251aed4);
  const auto reading = [&](const std::string& key) {
    REQUIRE_MESSAGE(
      eventually(in_time + 30s, [&] { return state(nodes, "get", {key}).status == 0; }),
      host->read_errors(100ms));
    return state(nodes, "get", {key}).json();
  };
  CHECK(reading("gauge/redefined") == 22);
  CHECK(reading("gauge/held") == 21);
}

/// The counters of `leave_shares` in make.sh have both of their saves.
void check_stored_shares(const kept_nodes& nodes) {
  const auto exported = state(nodes, "export", {"share/"});
  REQUIRE_MESSAGE(exported.status == 0, exported.err);
  std::vector<int> counts;
  std::istringstream lines{exported.out};
  for (std::string line; std::getline(lines, line);)
    if (const auto item = nlohmann::json::parse(line); item.contains("value"))
      counts.push_back(item["value"].value("count", 0));
  CHECK((counts == std::vector<int>(24, 2)));
}

std::string text_of(const std::string& file) {
  std::ifstream in{file};
  const std::string text{std::istreambuf_iterator<char>{in}, {}};
  REQUIRE_MESSAGE(text.ends_with('\n'), file);
  return text.substr(0, text.size() - 1);
}

/// The cursors of `leave_readers` in make.sh get what they have missed, and no new copy.
void check_cursors_go_on(const kept_nodes& nodes, const stored_cluster& stored) {
  using changes = std::set<std::string>;
  const auto after = [&](const std::string& cursor, words args) {
    args.insert(args.end(), {"--until-current", "--after", text_of(stored.feed_file(cursor))});
    const auto followed = state(nodes, "follow", args);
    REQUIRE_MESSAGE(followed.status == 0, followed.err);
    changes found;
    std::istringstream lines{followed.out};
    for (std::string line; std::getline(lines, line);)
      if (const auto item = nlohmann::json::parse(line); !item.contains("cursor"))
        found.insert(item.value("kind", "") + " " + item.value("key", ""));
    return found;
  };
  CHECK(after("key.cursor", {"--key", "opera"}) == changes{"erase opera"});
  CHECK(after("filtered.cursor", {"op", "--type", "event"}) == changes{"erase opera"});
  const auto rest = after("mid-copy.cursor", {});
  CHECK_FALSE(rest.contains("reset "));
  for (const auto* change : {"erase bulk", "singleton carol", "row stadium", "message waiting"})
    CHECK_MESSAGE(rest.contains(change), std::string{change});
}

/// So does its mirror, and the release's report runs on it.
void check_mirror_goes_on(const kept_nodes& nodes, const stored_cluster& stored) {
  const auto file = stored.feed_file("mirror.db");
  const sql_reader mirror{file};
  const auto report = text_of(PAXTOR_ROOT "/test/compat/releases/30dfb33e/sales_report.sql.txt");
  const std::string events = "stadium|200|0|0|0|0|0\nconcert|0|1|1|0|0|0\nmatinee|0|1|0|0|0|0";
  CHECK(mirror(report) == events + "\nopera|0|0|2|0|0|0");
  REQUIRE(mirror("CREATE TRIGGER no_copy BEFORE DELETE ON map_rows WHEN old.key = 'stadium'"
                 " BEGIN SELECT raise(ABORT, 'a new copy'); END")
            .empty());
  const auto mirrored = state(nodes, "mirror", {file, "--until-current"});
  REQUIRE_MESSAGE(mirrored.status == 0, mirrored.err);
  CHECK(mirror(report) == events);
  CHECK(mirror("SELECT value ->> 'job' FROM messages WHERE key = 'paying'") == "charge");
}

/// Runs `paxtor state` on the archive of `leave_archive` in make.sh, and returns its output.
std::string read_archive(const marked& mark, const stored_cluster& stored, words args) {
  args.insert(args.begin(), "state");
  args.insert(args.end(), {"--from", stored.feed_file("past")});
  const auto result = mark.run(args);
  REQUIRE_MESSAGE(result.status == 0, result.err);
  return result.out;
}

/// The archive reads as it did in the release, and takes a new moment from its upgraded cluster.
void check_archive_goes_on(const kept_nodes& nodes, const stored_cluster& stored) {
  const auto check_moment = [&](const std::string& moment) {
    CAPTURE(moment);
    const auto found = read_archive(nodes.mark, stored, {"export", "--at", moment});
    const auto expected = text_of(stored.feed_file(moment + ".jsonl")) + '\n';
    // The first line has a time.
    CHECK(found.substr(found.find('\n')) == expected.substr(expected.find('\n')));
  };
  check_moment("latest");
  REQUIRE(nodes.run("lock", {"upgraded", "--once", "monday", "--", "true"}).status == 0);
  const auto archived = state(nodes, "archive", {stored.feed_file("past"), "--until-current"});
  REQUIRE_MESSAGE(archived.status == 0, archived.err);
  check_moment("oldest");
  const auto changes = read_archive(nodes.mark, stored, {"changes", "--since", "oldest"});
  for (const auto* change : {R"("opera": erased)", R"("sync": created)", R"("upgraded": created)"})
    CHECK_MESSAGE(contains(changes, change), changes);
  CHECK_MESSAGE(!contains(changes, "stadium"), changes);
}

/// make.sh stores all that it stores for 020fd0a6, and more.
void check_shop_release(const kept_nodes& nodes, const shop_release& release) {
  check_020fd0a6(nodes);
  check_shared_locks(nodes);
  CHECK(state(nodes, "get", {"opera"}).status == 1);
  check_orders_go_on(nodes, release);
  if (release.has_named_handles)
    check_stored_handles(nodes, true);
  if (release.level >= 4)
    check_stored_gauges(nodes);
  if (release.level >= 5)
    check_stored_shares(nodes);
}

/// `state_file`: the file that has the only copy of some saved state.
void open_shop_release(const shop_release& release, const std::string& kind,
                       const std::string& state_file = {}) {
  const stored_cluster stored{release.commit + ("-" + kind)};
  const marked mark;
  // A repair from the other voters would hide a loss, so each directory must be whole by itself.
  for (const auto& [name, directory] : stored.directories()) {
    const auto store = mark.run({"store", "inspect", directory});
    CHECK_MESSAGE(store.status == 0, store.err);
    check_stored_orders(mark.run({"state", "export", "--from", directory}));
  }
  if (!state_file.empty()) {
    const stored_cluster copy{release.commit + ("-" + kind)};
    const std::filesystem::path directory = copy.directories().at("a");
    REQUIRE(std::filesystem::remove(directory / state_file));
    CHECK(mark.run({"store", "inspect", directory}).status == 1);
  }

  const kept_nodes nodes{{}, "node", stored.directories()};
  if (release.level >= 3) {
    // The voters' new addresses cause a snapshot. If that is their first, they forget all erases,
    // and readers rightly get a new copy.
    if (!state_file.empty()) {
      check_cursors_go_on(nodes, stored);
      check_mirror_goes_on(nodes, stored);
    }
    CHECK(contains(nodes.run("history", {"dropped"}).out, "drop "));
  }
  if (release.has_archive)
    check_archive_goes_on(nodes, stored);
  check_shop_release(nodes, release);
  CHECK(contains(nodes.run("history", {"finished"}).out, "true"));
  for (const auto& [name, voter] : nodes.running) {
    REQUIRE(voter->running());
    voter->kill_now();
    CHECK_FALSE(contains(voter->read_errors(100ms), "saved state aside"));
  }
}

/// Starts the voters, and kills all when the first comes to this sync of its log, or serves.
/// Returns whether the raise of the level has begun.
bool run_until_sync(const stored_cluster& stored, const std::string& voters, int sync) {
  const marked mark;
  std::vector<std::unique_ptr<process>> running;
  for (const auto& [name, directory] : stored.directories())
    running.push_back(mark.launch({{}, "node", name, voters, directory, {"--guardian", "off"}},
                                  fatal_sync(std::to_string(sync) + ":voter.db")));
  bool serves = false;
  REQUIRE(eventually(in_time, [&] {
    serves =
      std::ranges::any_of(running, [](auto& one) { return one->read_json(0ms).has_value(); });
    return serves || !std::ranges::all_of(running, [](auto& one) { return one->running(); });
  }));
  for (const auto& voter : running)
    voter->signal(SIGKILL);
  std::string log;
  for (const auto& voter : running) {
    log += voter->read_errors(in_time);
    REQUIRE_MESSAGE(voter->wait(in_time) == 128 + SIGKILL, log);
  }
  // A kill can swallow the line.
  return serves || contains(log, "raising the feature level") || contains(log, "level is raised");
}

/// Each start gets further, so the kills fall into the opening, the election, the raise of the
/// level, and the recovery of that raise.
void kill_step_by_step(const stored_cluster& stored, bool needs_raise = true) {
  const auto voters = paxtor::tools::address_book{}.voters({"a", "b", "c"});
  // The raise comes at about the 19th sync.
  int sync = 1;
  while (!run_until_sync(stored, voters, sync) && (needs_raise || sync < 19)) {
    sync += sync < 16 ? 3 : 1;
    REQUIRE(sync < 100);
  }
  for (const int later : {1, 2})
    (void)run_until_sync(stored, voters, sync + later);
}

/// `check_export` gets what each directory has by itself, before the other voters can repair it.
void kill_during_migration(const std::string& data, const std::string& hundred,
                           const std::function<void(const outcome&)>& check_export = {}) {
  const stored_cluster stored{data};
  kill_step_by_step(stored, !data.starts_with(release_0_9.commit));
  const marked mark;
  for (const auto& [name, directory] : stored.directories()) {
    const auto store = mark.run({"store", "inspect", directory});
    CHECK_MESSAGE(store.status == 0, store.err);
    if (check_export)
      check_export(mark.run({"state", "export", "--from", directory}));
  }
  const kept_nodes nodes{{}, "node", stored.directories()};
  check_entries(nodes, hundred);
  for (const auto* key : {"plain", "3", R"({"shard":2})"})
    CHECK_MESSAGE(nodes.why(key)["holder"]["ownership"] == "strict", std::string{key});
  CHECK(next_token(nodes, "new") > nodes.why("plain")["holder"]["token"].get<std::uint64_t>());
  if (check_export)
    check_export(state(nodes, "export", {}));
}

void check_stored_accounts(const outcome& exported) {
  REQUIRE_MESSAGE(exported.status == 0, exported.err);
  std::map<std::string, nlohmann::json> values;
  std::istringstream lines{exported.out};
  for (std::string line; std::getline(lines, line);)
    if (const auto item = nlohmann::json::parse(line); item.value("kind", "") == "singleton")
      values[item["key"]] = item.value("value", nlohmann::json{});
  for (const auto* payer : {"alice", "carol"}) {
    CHECK(values[payer]["cents"] == 970);
    CHECK(values[payer]["outbox"].size() == 1);
  }
}

void kill_during_migration(const shop_release& release, const std::string& kind) {
  kill_during_migration(release.commit + ("-" + kind), "1e2", [](const outcome& exported) {
    check_stored_accounts(exported);
    check_stored_orders(exported);
  });
}

void rebuild_from_archive(const shop_release& release) {
  const stored_cluster stored{std::string{release.commit} + "-killed"};
  REQUIRE(std::filesystem::file_size(stored.feed_file("past-wal")) > 0);
  const kept_nodes nodes;
  const auto latest = nodes.files.write("latest", read_archive(nodes.mark, stored, {"export"}));
  const auto imported = state(nodes, "import", {latest});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
  check_orders_go_on(nodes, release);
  check_stored_handles(nodes, false);

  // The orders that have gone on are not in this file, and `opera` may still have their answers.
  const auto undone =
    state(nodes, "import", {stored.feed_file("undo.jsonl"), "--overwrite", "--restart", "--force"});
  REQUIRE_MESSAGE(undone.status == 0, undone.err);
  CHECK(state(nodes, "get", {"opera", "--json"}).json()["schema"] == 2);
  CHECK(state(nodes, "get", {"sync"}).status == 1);
}

} // namespace

TEST_CASE("old data: 19d7842 without a snapshot") {
  open_19d7842("log");
}

TEST_CASE("old data: 19d7842 with a snapshot of version 2") {
  open_19d7842("snapshot");
}

TEST_CASE("old data: 19d7842 with a snapshot of version 3") {
  open_19d7842("drained");
}

TEST_CASE("old data: a24e44a without a snapshot") {
  open_a24e44a("log");
}

TEST_CASE("old data: a24e44a with a snapshot") {
  open_a24e44a("drained");
}

TEST_CASE("old data: 020fd0a6 without a snapshot") {
  open_020fd0a6("log");
}

TEST_CASE("old data: 020fd0a6 with a snapshot") {
  open_020fd0a6("snapshot");
}

TEST_CASE("old data: 020fd0a6 survives kill -9 while its state moves to state.db") {
  // While state.db is made, before its first rows, and after them.
  kill_at_first_state_file(
    {{"a", "1:state.db.new"}, {"b", "1:state.db-wal"}, {"c", "2:state.db-wal"}});
}

TEST_CASE("old data: a backup of 020fd0a6") {
  const stored_cluster restored{"020fd0a6", marked{}};
  check_020fd0a6(kept_nodes{{}, "node", restored.directories()});
}

TEST_CASE("old data: an export of 020fd0a6") {
  const kept_nodes nodes;
  const auto imported = state(nodes, "import", {PAXTOR_ROOT "/test/compat/data/020fd0a6.jsonl"});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
}

TEST_CASE("old data: 783e3e0f without a snapshot") {
  open_shop_release(release_0_3, "log");
}

TEST_CASE("old data: 783e3e0f with its state in state.db") {
  open_shop_release(release_0_3, "snapshot", "state.db");
}

TEST_CASE("old data: 783e3e0f after kill -9 with its state in state.db-wal") {
  open_shop_release(release_0_3, "killed", "state.db-wal");
}

TEST_CASE("old data: an only voter of 783e3e0f with a damaged value serves all else") {
  const stored_cluster stored{"783e3e0f-snapshot"};
  const auto directory = stored.directories().at("a");
  const marked mark;
  const std::string old_id =
    mark.run({"store", "inspect", directory, "--json"}).json()["cluster"]["id"];
  const auto alone =
    mark.run({"store", "force-new-cluster", directory, "--yes-i-lose-data", old_id});
  REQUIRE_MESSAGE(alone.status == 0, alone.err);
  // That release keeps no checksums of pages.
  REQUIRE(std::filesystem::remove(directory + "/state.sums"));
  REQUIRE(sql_reader{directory + "/state.db"}(
            "UPDATE cells SET parts = CAST(replace(parts, 'fan-117', 'fan-116') AS BLOB)"
            " WHERE instr(parts, CAST('fan-117' AS BLOB)); SELECT changes()")
          == "1");
  const auto voters = paxtor::tools::address_book{}.voters({"a"});
  const auto voter =
    mark.launch({.program = {}, .name = "a", .voters = voters, .data_dir = directory});
  paxtor::tools::await_ready(*voter, "a", in_time);
  CHECK(mark.run({"lock", "--voters", voters, "new", "--", "true"}).status == 0);
  CHECK(mark.run({"state", "get", "--voters", voters, "carol"}).json()["cents"] == 970);
  voter->signal(SIGTERM);
  CHECK(contains(voter->read_errors(in_time), "no other voter can repair it"));
  CHECK(mark.run({"store", "inspect", directory}).status == 1);
}

TEST_CASE("old data: a backup of 783e3e0f") {
  const stored_cluster restored{"783e3e0f", marked{}};
  check_shop_release(kept_nodes{{}, "node", restored.directories()}, release_0_3);
}

TEST_CASE("old data: an export of 783e3e0f") {
  const kept_nodes nodes;
  const auto imported = state(nodes, "import", {PAXTOR_ROOT "/test/compat/data/783e3e0f.jsonl"});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
  check_orders_go_on(nodes, release_0_3);
}

TEST_CASE("old data: 5146cf55 without a snapshot") {
  open_shop_release(release_0_4, "log");
}

TEST_CASE("old data: 5146cf55 with its state in state.db") {
  open_shop_release(release_0_4, "snapshot", "state.db");
}

TEST_CASE("old data: 5146cf55 after kill -9 with its state in state.db-wal") {
  open_shop_release(release_0_4, "killed", "state.db-wal");
}

TEST_CASE("old data: a backup of 5146cf55") {
  const stored_cluster restored{"5146cf55", marked{}};
  check_shop_release(kept_nodes{{}, "node", restored.directories()}, release_0_4);
}

TEST_CASE("old data: an export of 5146cf55") {
  const kept_nodes nodes;
  const auto imported = state(nodes, "import", {PAXTOR_ROOT "/test/compat/data/5146cf55.jsonl"});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
  check_orders_go_on(nodes, release_0_4);
}

TEST_CASE("old data: 5a0aec43 without a snapshot") {
  open_shop_release(release_0_5, "log");
}

TEST_CASE("old data: 5a0aec43 with its state in state.db") {
  open_shop_release(release_0_5, "snapshot", "state.db");
}

TEST_CASE("old data: 5a0aec43 after kill -9 with its state in state.db-wal") {
  open_shop_release(release_0_5, "killed", "state.db-wal");
}

TEST_CASE("old data: a backup of 5a0aec43") {
  const stored_cluster restored{"5a0aec43", marked{}};
  check_shop_release(kept_nodes{{}, "node", restored.directories()}, release_0_5);
}

TEST_CASE("old data: an export of 5a0aec43") {
  const kept_nodes nodes;
  const auto imported = state(nodes, "import", {PAXTOR_ROOT "/test/compat/data/5a0aec43.jsonl"});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
  check_orders_go_on(nodes, release_0_5);
  check_stored_handles(nodes, false);
}

TEST_CASE("old data: d251aed4 without a snapshot") {
  open_shop_release(release_0_6, "log");
}

TEST_CASE("old data: d251aed4 with its state in state.db") {
  open_shop_release(release_0_6, "snapshot", "state.db");
}

TEST_CASE("old data: d251aed4 after kill -9 with its state in state.db-wal") {
  open_shop_release(release_0_6, "killed", "state.db-wal");
}

TEST_CASE("old data: a backup of d251aed4") {
  const stored_cluster restored{"d251aed4", marked{}};
  check_shop_release(kept_nodes{{}, "node", restored.directories()}, release_0_6);
}

TEST_CASE("old data: an export of d251aed4") {
  const kept_nodes nodes;
  const auto imported = state(nodes, "import", {PAXTOR_ROOT "/test/compat/data/d251aed4.jsonl"});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
  check_orders_go_on(nodes, release_0_6);
  check_stored_handles(nodes, false);
}

TEST_CASE("old data: 66717acd without a snapshot") {
  open_shop_release(release_0_7, "log");
}

TEST_CASE("old data: 66717acd with its state in state.db") {
  open_shop_release(release_0_7, "snapshot", "state.db");
}

TEST_CASE("old data: 66717acd after kill -9 with its state in state.db-wal") {
  open_shop_release(release_0_7, "killed", "state.db-wal");
}

TEST_CASE("old data: a backup of 66717acd") {
  const stored_cluster restored{"66717acd", marked{}};
  check_shop_release(kept_nodes{{}, "node", restored.directories()}, release_0_7);
}

TEST_CASE("old data: an export of 66717acd") {
  const kept_nodes nodes;
  const auto imported = state(nodes, "import", {PAXTOR_ROOT "/test/compat/data/66717acd.jsonl"});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
  check_orders_go_on(nodes, release_0_7);
  check_stored_handles(nodes, false);
}

TEST_CASE("old data: an archive of 66717acd rebuilds a cluster and undoes changes") {
  rebuild_from_archive(release_0_7);
}

TEST_CASE("old data: 3f38b85a without a snapshot") {
  open_shop_release(release_0_8, "log");
}

TEST_CASE("old data: 3f38b85a with its state in state.db") {
  open_shop_release(release_0_8, "snapshot", "state.db");
}

TEST_CASE("old data: 3f38b85a after kill -9 with its state in state.db-wal") {
  open_shop_release(release_0_8, "killed", "state.db-wal");
}

TEST_CASE("old data: a backup of 3f38b85a") {
  const stored_cluster restored{"3f38b85a", marked{}};
  check_shop_release(kept_nodes{{}, "node", restored.directories()}, release_0_8);
}

TEST_CASE("old data: an export of 3f38b85a") {
  const kept_nodes nodes;
  const auto imported = state(nodes, "import", {PAXTOR_ROOT "/test/compat/data/3f38b85a.jsonl"});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
  check_orders_go_on(nodes, release_0_8);
  check_stored_handles(nodes, false);
  check_stored_shares(nodes);
}

TEST_CASE("old data: an archive of 3f38b85a rebuilds a cluster and undoes changes") {
  rebuild_from_archive(release_0_8);
}

TEST_CASE("old data: 30dfb33e without a snapshot") {
  open_shop_release(release_0_9, "log");
}

TEST_CASE("old data: 30dfb33e with its state in state.db") {
  open_shop_release(release_0_9, "snapshot", "state.db");
}

TEST_CASE("old data: 30dfb33e after kill -9 with its state in state.db-wal") {
  open_shop_release(release_0_9, "killed", "state.db-wal");
}

TEST_CASE("old data: a backup of 30dfb33e") {
  const stored_cluster restored{"30dfb33e", marked{}};
  check_shop_release(kept_nodes{{}, "node", restored.directories()}, release_0_9);
}

TEST_CASE("old data: an export of 30dfb33e") {
  const kept_nodes nodes;
  const auto imported = state(nodes, "import", {PAXTOR_ROOT "/test/compat/data/30dfb33e.jsonl"});
  REQUIRE_MESSAGE(imported.status == 0, imported.err);
  check_saved_states(nodes);
  check_orders_go_on(nodes, release_0_9);
  check_stored_handles(nodes, false);
  check_stored_shares(nodes);
}

TEST_CASE("old data: an archive of 30dfb33e rebuilds a cluster and undoes changes") {
  rebuild_from_archive(release_0_9);
}

TEST_CASE("old data: 30dfb33e remembers the host that keeps crashing") {
  for (const std::string kind : {"log", "snapshot"}) {
    CAPTURE(kind);
    const stored_cluster stored{"30dfb33e-" + kind};
    const kept_nodes nodes{{"--rebalance-after", "10min"}, "node", stored.directories()};
    const auto healthy = nodes.client("healthy", {"--listen", "127.0.0.1:0"});
    const auto looper = nodes.client("looper", {"--listen", "127.0.0.1:0"});
    std::string warnings;
    CHECK(eventually(in_time, [&] {
      warnings = nodes.run("status", {"--json"}).json()["counts"]["host_warnings"].dump();
      return contains(warnings, "looper") && contains(warnings, "keeps crashing");
    }));
    CHECK_MESSAGE(!contains(warnings, "healthy"), warnings);
  }
}

TEST_CASE("old data: 19d7842 survives kill -9 during its migration") {
  kill_during_migration("19d7842-snapshot", "100");
}

TEST_CASE("old data: a24e44a survives kill -9 during its migration") {
  kill_during_migration("a24e44a-log", "1e2");
}

TEST_CASE("old data: 020fd0a6 survives kill -9 during its migration") {
  kill_during_migration("020fd0a6-log", "1e2", check_stored_accounts);
}

TEST_CASE("old data: 783e3e0f survives kill -9 during its migration") {
  kill_during_migration(release_0_3, "killed");
}

TEST_CASE("old data: 5146cf55 survives kill -9 during its migration") {
  kill_during_migration(release_0_4, "log");
}

TEST_CASE("old data: 5a0aec43 survives kill -9 during its migration") {
  kill_during_migration(release_0_5, "snapshot");
}

TEST_CASE("old data: d251aed4 survives kill -9 during its migration") {
  kill_during_migration(release_0_6, "killed");
}

TEST_CASE("old data: 66717acd survives kill -9 during its migration") {
  kill_during_migration(release_0_7, "log");
}

TEST_CASE("old data: 3f38b85a survives kill -9 during its migration") {
  kill_during_migration(release_0_8, "killed");
}

TEST_CASE("old data: 30dfb33e survives kill -9 during its opening") {
  kill_during_migration(release_0_9, "killed");
}

TEST_CASE("old data: a backup of a migrated log restores the migrated state") {
  const stored_cluster stored{"19d7842-log"};
  kept_nodes nodes{{}, "node", stored.directories()};
  const auto file = nodes.files.file("backup");
  REQUIRE(nodes.mark.run({"snapshot", "save", file, "--voters", nodes.voters}).status == 0);
  nodes.running.clear();
  nodes.elsewhere.clear();
  for (const auto& name : nodes.names) {
    REQUIRE(nodes.mark.run({"snapshot", "restore", file, "--data-dir", nodes.dir(name)}).status
            == 0);
    nodes.begin(name);
  }
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
  check_migrated(nodes);
}

TEST_CASE("old data: the migration survives kills, and a blank voter gets the same state") {
  const stored_cluster stored{"19d7842-log"};
  kill_step_by_step(stored);
  kept_nodes nodes{{}, "node", stored.directories()};
  check_migrated(nodes);

  // The blank voter replays the old log from its first slot, and then answers alone.
  nodes.running.erase("c");
  std::filesystem::remove_all(nodes.dir("c"));
  nodes.begin("c");
  REQUIRE(nodes.running["c"]->read_json(in_time));
  REQUIRE(
    nodes.run("members", {"replace", "c", nodes.voters.substr(nodes.voters.rfind('=') + 1)}).status
    == 0);
  for (const auto* name : {"a", "b"})
    REQUIRE(nodes.run("members", {"remove", name}).status == 0);
  check_migrated(nodes);
}

} // namespace old_data_test
