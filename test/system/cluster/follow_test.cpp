// `paxtor state follow`, `state mirror` and `state list --values`, with real voters.

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include <caf/scoped_actor.hpp>
#include <doctest/doctest.h>

#include <paxtor/durable.hpp>

#include "test/system/cluster/kept_nodes.hpp"
#include "test/system/cluster/sql_reader.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/text.hpp"

namespace follow_test {

using namespace paxtor::test;
using nlohmann::json;

namespace {

struct ledger {
  /// Always the size of its map.
  std::size_t rows = 0;
  int received = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(ledger, rows, received)

/// Each step makes another kind of change.
void take_ledger_step(paxtor::durable<ledger>* self, int step) {
  const auto lines = self->map<int, std::string>("lines");
  const auto cluster = paxtor::cluster::of(self->system());
  if (step % 41 == 0)
    return self->erase();
  if (step % 17 == 0)
    lines.clear();
  if (step % 11 == 0)
    for (int row = 0; row < 300; ++row)
      lines.put(row, std::string(100, 'x'));
  if (step % 3 == 0)
    self->send_durably(cluster.name(step % 4, "ledger"), caf::add_atom_v);
  if (step % 29 == 0)
    self->send_durably(cluster.name("nowhere", "unhosted"), caf::add_atom_v);
  lines.put(step % 23, std::to_string(step));
  (void)lines.erase(step % 19);
  self->set_tag(step % 2 == 0 ? "even" : "");
  self->edit().rows = lines.size();
}

caf::behavior ledger_behavior(paxtor::durable<ledger>* self) {
  return {[self](caf::put_atom, int step) {
            take_ledger_step(self, step);
            return true;
          },
          [self](caf::add_atom) { ++self->edit().received; }};
}

std::vector<json> json_lines(const std::string& text) {
  std::vector<json> lines;
  for (const auto& line : paxtor::tools::split(text, '\n'))
    lines.push_back(json::parse(line));
  return lines;
}

std::string cart_line(const json& key, const json& value, const std::string& type = "cart") {
  return json{{"kind", "singleton"}, {"key", key}, {"type", type}, {"schema", 1}, {"value", value}}
           .dump()
         + '\n';
}

/// More than a page of the feed, and than a pipe holds.
std::string many_carts() {
  std::string lines;
  for (int i = 0; i < 300; ++i)
    lines += cart_line("many/" + std::to_string(i), std::string(4000, 'x'));
  return lines;
}

struct followed_cluster {
  [[nodiscard]] words state_args(words args) const {
    args.insert(args.begin(), "state");
    args.insert(args.end(), {"--voters", nodes.voters});
    return args;
  }
  [[nodiscard]] std::unique_ptr<process> start(const words& args) const {
    return nodes.mark.start(state_args(args));
  }

  /// Returns what `paxtor state ARGS` prints. It must succeed.
  std::string must(const words& args) const {
    const auto command = start(args);
    auto output = command->read_all(in_time);
    REQUIRE_MESSAGE(command->wait(in_time) == 0, command->read_errors(1s));
    return output;
  }

  void refuses(const words& args, int status, const std::string& text) const {
    const auto result = nodes.mark.run(state_args(args));
    CHECK_MESSAGE(contains(result.err, text), result.err);
    CHECK(result.status == status);
  }

  void import(const std::string& lines) const {
    must({"import", nodes.files.write("import.jsonl", lines), "--overwrite"});
  }

  /// Returns its name.
  std::string kill_leader() {
    std::string leader = nodes.run("status", {"--json"}).json().at("leader");
    nodes.running.at(leader)->kill_now();
    return leader;
  }

  [[nodiscard]] std::unique_ptr<paxtor::tools::client> join_as_host() const {
    paxtor::node_options options;
    options.name = "host";
    options.listen = "127.0.0.1:0";
    options.voters = paxtor::tools::split(nodes.voters, ',');
    options.ttl = 60s; // The watchdog would end the whole test if the lease were lost.
    options.join_timeout = 60s;
    options.guardian = false;
    options.log_level = "error";
    caf::error problem;
    auto host = paxtor::tools::client::join(options, problem, [](caf::actor_system_config& config) {
      paxtor::add_durable_type(config, "ledger", ledger_behavior, {.transactional = true});
    });
    REQUIRE_MESSAGE(host != nullptr, paxtor::describe(problem));
    return host;
  }

  /// These two have one entry for each singleton, row and waiting message.
  [[nodiscard]] std::multiset<json> exported() const {
    std::multiset<json> all;
    auto lines = json_lines(must({"export"}));
    std::set<json> with_rows;
    for (auto& line : lines)
      if (line["kind"] == "row" || line["kind"] == "alarm" || line["kind"] == "message")
        with_rows.insert(line["key"]);
    for (auto& line : lines) {
      if (line["kind"] == "singleton"
          && (!line["value"].is_null() || line["tag"].is_string()
              || with_rows.contains(line["key"])))
        all.insert(json::array({line["key"], line["type"], line["tag"], line["schema"],
                                line["version"], line["value"]}));
      if (line["kind"] == "row")
        all.insert(
          json::array({line["key"], line["map"], line["row"], line["schema"], line["value"]}));
      if (line["kind"] == "message" && line["answered"] == false)
        all.insert(json::array({line["key"], line["to"]}));
    }
    return all;
  }
  [[nodiscard]] std::multiset<json> mirrored() const {
    const auto lines = json_lines(
      sql_reader{file}("SELECT json_array(key, type, tag, schema, version, json(value)) "
                       "FROM singletons UNION ALL "
                       "SELECT json_array(key, map, row, schema, json(value)) FROM map_rows "
                       "UNION ALL SELECT json_array(key, json_extract(value, '$.to')) "
                       "FROM messages"));
    return {lines.begin(), lines.end()};
  }

  kept_nodes nodes{{"--max-ttl", "60s"}};
  const std::string file = nodes.files.file("mirror.db");
};

/// Returns the lines up to the next current one.
std::vector<json> read_until_current(process& follower) {
  std::vector<json> lines;
  do
    lines.push_back(follower.read_json(in_time).value_or(json::object()));
  while (lines.back().value("kind", "current") != "current");
  REQUIRE(lines.back().contains("cursor"));
  return lines;
}

/// The changes as "KIND KEY VALUE", with commas between them.
std::string summary_of(const std::vector<json>& lines) {
  words changes;
  for (const auto& line : lines)
    if (!line.contains("cursor"))
      changes.push_back(line["kind"].get<std::string>()
                        + (line.contains("key") ? ' ' + line["key"].dump() : "")
                        + (line.contains("value") ? ' ' + line["value"].dump() : ""));
  return paxtor::tools::join_text(changes, ", ");
}

// docs/guide/follow.md quotes this.
caf::behavior count_carts(caf::event_based_actor* self,
                          const std::function<void(std::size_t)>& show) {
  paxtor::cluster::of(self->system()).follow(self, {.type = "cart"});
  return {[show, carts = std::set<std::string>{}](const paxtor::change_list& page) mutable {
    for (const auto& change : page.changes) {
      if (change.kind == paxtor::change_kind::reset)
        carts.clear();
      else if (change.kind == paxtor::change_kind::singleton)
        carts.insert(change.key);
      else if (change.kind == paxtor::change_kind::erase)
        carts.erase(change.key);
    }
    if (page.current)
      show(carts.size());
  }};
}

} // namespace

TEST_CASE_FIXTURE(followed_cluster, "follow: filters, and a cursor outlives the leader") {
  import(cart_line("a/1", 1) + cart_line("a/2", 2, "order") + cart_line(42, 3));
  const auto copy_of = [this](words filter) {
    filter.insert(filter.begin(), {"follow", "--until-current"});
    return summary_of(json_lines(must(filter)));
  };
  CHECK(copy_of({"a/"}) == R"(reset, singleton "a/1" 1, singleton "a/2" 2)");
  CHECK(copy_of({"--type", "order"}) == R"(reset, singleton "a/2" 2)");
  CHECK(copy_of({"--key", "42"}) == "reset, singleton 42 3");
  CHECK(copy_of({"--key", "\"42\"", "--after", ""}) == "reset");

  const auto follower = start({"follow"});
  const auto first = read_until_current(*follower).back();
  CHECK(first["index"] > 0);
  const std::string cursor = first["cursor"];
  kill_leader();
  must({"erase", "a/2", "--if-version",
        json::parse(must({"get", "a/2", "--json"}))["version"].dump()});
  import(cart_line("a/1", 5));
  const std::string news = R"(erase "a/2", singleton "a/1" 5)";
  CHECK(copy_of({"--after", cursor}) == news);
  std::vector<json> lines;
  REQUIRE(eventually(in_time, [&] {
    std::ranges::copy(read_until_current(*follower), std::back_inserter(lines));
    return contains(summary_of(lines), "singleton");
  }));
  CHECK(summary_of(lines) == news);
  follower->signal(SIGTERM);
  CHECK(follower->wait(in_time) == 128 + SIGTERM);

  refuses({"follow", "a/", "--after", cursor}, 64, "another type, prefix or key");
  refuses({"follow", "--after", "nonsense"}, 64, "the cursor is damaged");
  const auto piped = nodes.mark.start_under(
    {"bash", "-c", R"("$@" | head -n 1; echo "${PIPESTATUS[0]}")", "bash"}, state_args({"follow"}));
  CHECK(piped->read_all(in_time) == "{\"kind\":\"reset\"}\n141\n");
}

TEST_CASE_FIXTURE(followed_cluster, "follow: it says so if its filter finds nothing") {
  import(cart_line("a", 1, "order"));
  const auto follow = [this](words args) {
    args.insert(args.begin(), {"follow", "--until-current"});
    auto result = nodes.mark.run(state_args(args));
    REQUIRE_MESSAGE(result.status == 0, result.err);
    return result;
  };
  CHECK(contains(follow({"--type", "ordr"}).err, "no saved state found"));
  const auto found = follow({"--type", "order"});
  CHECK(found.err == "");
  const std::string cursor = json_lines(found.out).back()["cursor"];
  CHECK(follow({"--type", "order", "--after", cursor}).err == "");
}

TEST_CASE_FIXTURE(followed_cluster, "follow: --until-current reads all pages, also for a mirror") {
  import(many_carts());
  const auto output = must({"follow", "--until-current"});
  REQUIRE(contains(output, R"("kind":"cursor")"));
  CHECK(json_lines(output).back()["kind"] == "current");
  must({"mirror", file, "--until-current"});
  CHECK(sql_reader{file}("SELECT count(*) FROM singletons") == "300");
}

TEST_CASE_FIXTURE(followed_cluster, "follow: it outlasts a stalled reader and a lost majority") {
  import(many_carts());
  const auto stalled = start({"follow", "--ttl", "2s"});
  REQUIRE(stalled->read_line(in_time) == R"({"kind":"reset"})");
  const auto idle = start({"follow", "--key", "last", "--ttl", "2s"});
  (void)read_until_current(*idle);
  const auto told = nodes.mark.start_under({"bash", "-c", R"(exec "$@" 2>&1 > /dev/null)", "bash"},
                                           state_args({"mirror", file, "--ttl", "2s"}));
  const auto has_told = [&](const std::string& text) {
    return eventually(in_time, [&] { return contains(told->read_line(1s).value_or(""), text); });
  };
  REQUIRE(has_told("is current"));
  for (const auto& name : nodes.names)
    nodes.running.at(name)->kill_now();
  CHECK(has_told("this command keeps trying"));
  for (const auto& name : nodes.names)
    nodes.begin(name);
  CHECK(has_told("the cluster answers again"));
  import(cart_line("last", 1));

  std::set<json> keys;
  int partial_pages = 0;
  for (auto& line : read_until_current(*stalled)) {
    partial_pages += line["kind"] == "cursor" ? 1 : 0;
    if (line["kind"] == "singleton")
      keys.insert(line["key"]);
  }
  CHECK(keys.size() == 301);
  CHECK(partial_pages > 0);
  CHECK(eventually(
    in_time, [&] { return summary_of(read_until_current(*idle)) == R"(singleton "last" 1)"; }));
}

TEST_CASE_FIXTURE(followed_cluster, "follow: the guide's actor counts the carts") {
  import(cart_line("a", 1) + cart_line("b", 1) + cart_line("c", 1, "order"));
  std::atomic<std::size_t> carts{0};
  const auto host = join_as_host();
  const std::function<void(std::size_t)> show = [&](std::size_t count) { carts = count; };
  const auto counter =
    host->system().spawn([&show](caf::event_based_actor* self) { return count_carts(self, show); });
  CHECK(eventually(in_time, [&] { return carts == 2; }));
  must({"erase", "--prefix", "a"});
  CHECK(eventually(in_time, [&] { return carts == 1; }));
  caf::scoped_actor self{host->system()};
  self->send_exit(counter, caf::exit_reason::user_shutdown);
  self->wait_for(counter);
}

TEST_CASE_FIXTURE(followed_cluster, "mirror: it equals an export after kills under load") {
  import(many_carts());
  auto host = join_as_host();
  std::atomic<int> steps{0};
  std::jthread load{[&](const std::stop_token& stop) {
    caf::scoped_actor self{host->system()};
    for (; !stop.stop_requested(); ++steps) {
      const int step = steps;
      const auto name = step % 7 < 4 ? json(step % 7) : json(std::to_string(step % 7));
      host->api()
        .request_once(self, host->api().name(name, "ledger"), in_time, caf::put_atom_v, step)
        .receive([](bool) {}, [](const caf::error& why) { FAIL_CHECK(paxtor::describe(why)); });
    }
  }};
  const sql_reader sql{file};
  const auto await_steps = [&](int count) {
    REQUIRE(eventually(in_time, [&, goal = steps + count] { return steps >= goal; }));
  };
  for (int round = 0; round < 6; ++round) {
    const auto before = sql("SELECT cursor FROM mirror");
    const auto mirror = start({"mirror", file});
    REQUIRE(eventually(in_time, [&] {
      const auto cursor = sql("SELECT cursor FROM mirror");
      return cursor != before && cursor != "NULL";
    }));
    if (round % 3 == 1) {
      const auto leader = kill_leader();
      nodes.begin(leader);
      nodes.wait_ready(leader);
    }
    await_steps(7 * round);
    REQUIRE_MESSAGE(mirror->running(), mirror->read_errors(1s));
    mirror->kill_now();
    CHECK(
      sql("SELECT key FROM singletons AS s, mirror WHERE log_index NOT NULL AND type = 'ledger' "
          "AND coalesce(json_extract(value, '$.rows'), 0) "
          "!= (SELECT count(*) FROM map_rows WHERE key = s.key)")
      == "");
    await_steps(20);
  }
  load = {};
  host.reset(); // It would go on saving the errors of messages that wait.
  must({"mirror", file, "--until-current"});
  CHECK(mirrored() == exported());
  CHECK(sql("PRAGMA integrity_check") == "ok");
  CHECK(sql("SELECT EXISTS (SELECT * FROM map_rows), EXISTS (SELECT * FROM messages)") == "1|1");
}

TEST_CASE_FIXTURE(followed_cluster, "mirror: a second process, another cluster, and --reset") {
  import(cart_line("old", 1));
  const sql_reader sql{file};
  {
    const auto first = start({"mirror", file});
    REQUIRE(eventually(in_time, [&] { return sql("SELECT seconds < 60 FROM mirror_lag") == "1"; }));
    refuses({"mirror", file}, 77, "another 'paxtor state mirror' writes");
    CHECK(
      sql("CREATE INDEX by_type ON singletons (type); "
          "CREATE VIEW mine AS SELECT key FROM singletons INDEXED BY by_type WHERE type = 'cart'")
      == "");
    import(cart_line("older", 1));
    CHECK(eventually(in_time, [&] { return sql("SELECT * FROM mine") == "old\nolder"; }));
  }
  refuses({"mirror", nodes.files.write("notes.txt", "milk")}, 1, "is not a mirror");

  const followed_cluster other;
  other.import(cart_line("new", 1));
  other.refuses({"mirror", file}, 1, "If the cluster was restored or founded anew, add --reset");
  CHECK(sql("SELECT * FROM mine") == "old\nolder");
  other.must({"mirror", file, "--reset", "--until-current"});
  CHECK(sql("SELECT * FROM mine") == "new");
  other.must({"mirror", file, "--until-current"});
  CHECK(sql("UPDATE mirror SET cursor = 'nonsense'") == "");
  other.refuses({"mirror", file}, 1, "is damaged: add --reset");
}

TEST_CASE_FIXTURE(followed_cluster, "commands: one that a signal ends closes its session first") {
  import(many_carts());
  const auto check_no_session_is_left = [this] {
    const auto list = nodes.run("members", {"--json"}).json();
    CHECK_MESSAGE(list.at("members").size() == nodes.names.size(), list.dump());
    CHECK_MESSAGE(list.at("ended").empty(), list.dump());
  };
  // The reader has ended before the command begins.
  const words closed_pipe{"bash", "-c", R"(exec > >(:); wait $!; exec "$@")", "bash"};
  for (const auto& args : {nodes.args("status", {}), nodes.args("members", {"--json"}),
                           state_args({"list"}), state_args({"export", "--skip-damaged"})}) {
    const auto command = nodes.mark.start_under(closed_pipe, args);
    CHECK(command->wait(in_time) == 128 + SIGPIPE);
    CHECK(command->read_errors(in_time) == "");
    check_no_session_is_left();
  }
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    // It waits at the full pipe. Without the flag, it would have left the cluster by then.
    const auto command = start({"export", "--skip-damaged"});
    REQUIRE(command->read_line(in_time));
    command->signal(number);
    CHECK(command->wait(in_time) == 128 + number);
    CHECK(command->read_errors(in_time) == "");
    check_no_session_is_left();
  }
}

TEST_CASE_FIXTURE(followed_cluster, "state list: --values, from the cluster and from a snapshot") {
  const std::map<json, json> values{{"a", {{"cents", 5}}}, {"b", std::string(4000, 'x')}};
  import(cart_line("a", values.at("a")) + cart_line("b", values.at("b")));
  const auto snapshot = nodes.files.file("all.snap");
  REQUIRE(nodes.mark.run({"snapshot", "save", snapshot, "--voters", nodes.voters}).status == 0);
  for (const auto& args : {words{"list", "--values", "--json"},
                           words{"list", "--values", "--json", "--from", snapshot}}) {
    std::map<json, json> listed;
    for (auto& line : json_lines(must(args)))
      listed[line["key"]] = line["value"];
    CHECK(listed == values);
  }
  const auto table = must({"list", "--values"});
  CHECK(contains(table, R"({"cents":5})"));
  CHECK(table.size() < 2000);
  CHECK_FALSE(contains(must({"list", "--json"}) + must({"list"}), "cents"));
}

} // namespace follow_test
