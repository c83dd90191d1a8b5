// Rolling upgrades from the latest release, which test/compat/upgrade.sh builds for them.

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <sstream>

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "libpaxtor/session/wire/frame.hpp"
#include "net/links/hello.hpp"
#include "net/transport/link.hpp"
#include "test/system/cluster/durable_load.hpp"
#include "test/system/cluster/sql_reader.hpp"
#include "test/system/cluster/watched_load.hpp"

namespace release_upgrade_test {

using namespace paxtor::test;

namespace {

constexpr auto released_version = "0.9.0";
constexpr auto ttl = "15s";

std::string released(const std::string& program) {
  const char* folder = std::getenv("PAXTOR_RELEASE_PROGRAMS"); // NOLINT(concurrency-mt-unsafe)
  REQUIRE_MESSAGE(folder != nullptr, "run test/compat/upgrade.sh");
  return folder + ("/" + program);
}

/// For a command with little output.
outcome run_program(const marked& mark, const std::string& program, const words& args) {
  const auto child = mark.start(args, {}, program);
  auto out = child->read_all(in_time);
  return {child->wait(in_time).value_or(-1), std::move(out), child->read_errors(1s)};
}

/// A client that counts with one singleton.
class counting_client {
public:
  explicit counting_client(std::unique_ptr<process> node) : node_(std::move(node)) {}

  /// Returns the count. Only a singleton that was never restarted has counted every call.
  int increment() {
    node_->write_json({{"op", "increment"}, {"id", ++id_}, {"name", "counted"}});
    return answer(*node_, id_, in_time).value("value", -1);
  }

private:
  std::unique_ptr<process> node_;
  int id_ = 0;
};

/// Saved states that nobody reads, and that are larger than a voter's cache.
class cold_states {
public:
  static constexpr auto cache = "1MiB";
  static constexpr int keys = 600;

  /// `importer`: the program that saves them first.
  explicit cold_states(const kept_nodes& nodes, const std::string& importer = {}) : nodes_(nodes) {
    save_every(1, importer);
  }

  /// Changes a third of them, which is enough to make each voter write to its state.db.
  void change() { save_every(3); }

  /// Reads all of them from each voter.
  void check() const {
    for (const auto& name : nodes_.names) {
      CAPTURE(name);
      REQUIRE(eventually(in_time, [&] {
        return nodes_.run("members", {"move-leader", name}).status == 0;
      }));
      CHECK((values_in(run("export", {"cold/"})) == saved_));
    }
  }

  /// The two builds take turns at bringing one mirror up to date.
  void check_mirror() const {
    const auto file = nodes_.files.file("mirror.db");
    (void)run("mirror", {file, "--until-current"}, round_ % 2 == 1 ? released("paxtor") : "");
    const auto found =
      sql_reader{file}("SELECT json_group_object(key, json(coalesce(r.value, s.value))) FROM"
                       " singletons s LEFT JOIN map_rows r USING (key) WHERE type = 'cold'");
    CHECK((nlohmann::json::parse(found) == nlohmann::json(saved_)));
  }

  /// The two builds take turns at adding a moment to one archive, and each reads the other's.
  void check_archive() {
    const auto file = nodes_.files.file("archive");
    std::string writer = released("paxtor");
    std::string reader = PAXTOR_PROGRAM;
    if (archive_turns_++ % 2 == 1)
      writer.swap(reader);
    (void)run("archive", {file, "--until-current"}, writer);
    CHECK((values_in(run("export", {"cold/", "--from", file}, reader)) == saved_));
  }

private:
  static std::map<std::string, std::string> values_in(const std::string& exported) {
    std::map<std::string, std::string> found;
    std::istringstream lines{exported};
    for (std::string line; std::getline(lines, line);)
      if (const auto item = nlohmann::json::parse(line); item.contains("value"))
        found[item["key"]] = item["value"];
    return found;
  }

  void save_every(int step, const std::string& program = {}) {
    const std::string value(2000, static_cast<char>('a' + round_));
    std::string lines;
    for (int i = round_++ % step; i < keys; i += step) {
      const auto key = "cold/" + std::to_string(i);
      saved_[key] = value;
      // One in ten has its value in a map.
      nlohmann::json state{{"kind", "singleton"}, {"key", key}, {"type", "cold"}, {"schema", 1}};
      if (i % 10 == 0) {
        lines += state.dump() + "\n";
        state = {{"kind", "row"}, {"key", key}, {"map", "rows"}, {"row", 1}};
      }
      state["value"] = value;
      lines += state.dump() + "\n";
    }
    (void)run("import", {nodes_.files.write("cold.jsonl", lines), "--overwrite"}, program);
  }

  [[nodiscard]] std::string run(const std::string& command, const words& rest,
                                const std::string& program = {}) const {
    auto args = nodes_.args(command, rest);
    args.insert(args.begin(), "state");
    // An export does not fit into a pipe, so it is read before the wait.
    const auto child = nodes_.mark.start(args, {}, program);
    auto out = child->read_all(in_time);
    REQUIRE_MESSAGE(child->wait(in_time) == 0, child->read_errors(1s));
    return out;
  }

  const kept_nodes& nodes_;
  std::map<std::string, std::string> saved_;
  int round_ = 0;
  int archive_turns_ = 0;
};

/// How a voter ends before it starts with the other build.
enum class ending : std::uint8_t { clean, killed };

/// Three voters, a host and clients of the release. Save `cold_states` before any restart.
class mixed_cluster {
public:
  /// Without `directories`, it is a new cluster.
  explicit mixed_cluster(std::map<std::string, std::string> directories = {})
      : nodes_{{"--ttl", ttl, "--log-level", "error", "--state-cache", cold_states::cache},
               "demo-node",
               std::move(directories),
               old_} {
    load_.begin("old", old_);
    check_progress();
  }

  void add_new_clients() {
    new_counter_.emplace(nodes_.client("new-counter"));
    load_.begin("new", PAXTOR_BENCH);
    check_progress();
  }

  void upgrade(const std::string& name, ending how = ending::clean) {
    stop(name, how);
    check_directory(name, PAXTOR_PROGRAM, how);
    start(name, PAXTOR_BENCH);
  }

  void downgrade(const std::string& name, ending how = ending::clean) {
    stop(name, how);
    check_directory(name, released("paxtor"), how);
    start(name, old_);
  }

  [[nodiscard]] outcome run(const std::string& command, const words& args) const {
    return nodes_.run(command, args);
  }

  [[nodiscard]] nlohmann::json status() const { return run("status", {"--json"}).json(); }
  [[nodiscard]] const kept_nodes& nodes() const { return nodes_; }

  /// Runs a command of the release.
  [[nodiscard]] outcome run_released(const std::string& command, const words& args) const {
    return run_program(nodes_.mark, released("paxtor"), nodes_.args(command, args));
  }

  void check_progress() {
    load_.await_progress();
    CHECK(old_counter_.increment() == ++counted_);
    if (new_counter_)
      CHECK(new_counter_->increment() == ++counted_);
  }

  void check_load() { load_.check(); }

private:
  void stop(const std::string& name, ending how = ending::clean) {
    auto& voter = *nodes_.running[name];
    if (how == ending::killed) {
      REQUIRE(voter.running());
      voter.kill_now();
    } else {
      voter.close_stdin();
      REQUIRE(voter.wait(in_time) == 0);
    }
    // A repair from the other voters would hide that it could not use the other build's files.
    const auto log = voter.read_errors(100ms);
    CHECK_MESSAGE(!contains(log, "saved state aside"), log);
  }

  /// The build that starts next must find the stopped voter's state on disk, and intact.
  void check_directory(const std::string& name, const std::string& program, ending how) const {
    const auto inspect =
      nodes_.mark.start({"store", "inspect", nodes_.dir(name), "--json"}, {}, program);
    auto store = nlohmann::json::parse(inspect->read_all(in_time), nullptr, false);
    REQUIRE_MESSAGE(inspect->wait(in_time) == 0, inspect->read_errors(1s));
    CHECK(store["state"]["rows"] >= cold_states::keys / 2);
    if (how == ending::killed)
      CHECK(store["state"]["wal_bytes"] > 0);
  }

  void start(const std::string& name, const std::string& program) {
    nodes_.begin(name, program);
    nodes_.wait_ready(name);
    check_progress();
  }

  std::string old_ = released("paxtor-bench");
  kept_nodes nodes_;
  std::unique_ptr<process> host_ = nodes_.client("host", {"--listen", "127.0.0.1:0"}, old_);
  counting_client old_counter_{nodes_.client("old-counter", {}, old_)};
  std::optional<counting_client> new_counter_;
  int counted_ = 0;
  watched_load load_{nodes_, ttl};
};

/// Durable singletons with a host and a caller of each build.
class mixed_hosts {
public:
  explicit mixed_hosts(const kept_nodes& nodes) : nodes_(nodes) {
    for (const auto& [name, program] : programs_)
      start_host(name);
    for (const auto& [name, program] : programs_)
      load_.begin("caller-of-" + name, program);
    load_.await_progress();
  }

  /// Each host takes the state, the alarm and the idempotency keys that the other has saved.
  void check_moves() {
    check_move("old-host", "new-host");
    check_move("new-host", "old-host");
  }

  /// Kills each host while it serves the load, and starts it again.
  void check_crashes() {
    for (const auto& [name, program] : programs_) {
      move(durable_load::counter, name);
      load_.await_progress(name);
      hosts_[name]->kill_now();
      load_.await_progress();
      start_host(name);
    }
  }

  void check_load() { load_.check(); }

private:
  void start_host(const std::string& name) {
    hosts_[name] = nodes_.client(name, {"--listen", "127.0.0.1:0"}, programs_.at(name));
  }

  void move(const std::string& singleton, const std::string& host) const {
    if (nodes_.why(singleton)["singleton"]["node"] == host)
      return;
    auto args = nodes_.args("move", {singleton, host});
    args.insert(args.begin(), "singleton");
    const auto moved = nodes_.mark.run(args);
    REQUIRE_MESSAGE(moved.status == 0, moved.err);
  }

  nlohmann::json ask_bank(const std::string& caller, nlohmann::json order) {
    order.update({{"op", "bank"}, {"id", ++id_}});
    hosts_[caller]->write_json(order);
    const auto reply = answer(*hosts_[caller], id_, in_time);
    REQUIRE_MESSAGE(reply.contains("value"), reply.dump());
    return reply["value"];
  }

  void check_move(const std::string& from, const std::string& to) {
    move(durable_load::counter, to);
    load_.await_progress(to);

    // The account "awake" is never passivated. Its alarm pays bob once it has left `from`.
    REQUIRE(ask_bank(from, {{"account", "awake"}})["booked"] == transfers_);
    move("awake", from);
    const nlohmann::json transfer{{"account", "awake"},
                                  {"to", "bob"},
                                  {"cents", 1},
                                  {"key", std::to_string(++transfers_)},
                                  {"held_in", hosts_[from]->pid()}};
    CHECK(ask_bank(from, transfer) == transfers_);
    move("awake", to);
    CHECK(ask_bank(to, transfer) == transfers_);
    CHECK(eventually(in_time, [&] {
      return ask_bank(to, {{"account", "awake"}})["outbox"].empty();
    }));
    CHECK(ask_bank(to, {{"account", "bob"}})["booked"] == transfers_);
  }

  const kept_nodes& nodes_;
  std::map<std::string, std::string> programs_{{"old-host", released("paxtor-bench")},
                                               {"new-host", PAXTOR_BENCH}};
  std::map<std::string, std::unique_ptr<process>> hosts_;
  int id_ = 0;
  int transfers_ = 0;
  durable_load load_{nodes_};
};

/// Returns to the release, and upgrades again.
void go_back_and_forth(mixed_cluster& cluster, const std::function<void()>& while_back) {
  // Each change of the voters makes a snapshot, which the release must read as well.
  REQUIRE(cluster.run("members", {"remove", "c"}).status == 0);
  REQUIRE(cluster.run("members", {"add", "c"}).status == 0);
  for (const auto& name : cluster.nodes().names)
    cluster.downgrade(name);
  while_back();
  for (const auto& name : cluster.nodes().names)
    cluster.upgrade(name);
}

/// Calls the last of the voters as a client whose build has this newest level. Returns the refusal,
/// or nothing if the voter says hello.
std::optional<std::string> refusal_of(const std::string& voters, std::uint64_t newest_level) {
  namespace net = paxtor::net;
  namespace session = paxtor::session;
  session::hello_frame hello;
  hello.cluster_name = "paxtor";
  hello.node_name = "level-" + std::to_string(newest_level);
  hello.node = net::make_node_id(hello.node_name, 7);
  hello.ttl_us = 3'000'000;
  hello.versions = session::own_versions();
  hello.newest_level = newest_level;

  sockaddr_in voter{};
  voter.sin_family = AF_INET;
  voter.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  voter.sin_port =
    htons(static_cast<std::uint16_t>(std::stoi(voters.substr(voters.rfind(':') + 1))));
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const std::shared_ptr<void> closer{nullptr, [fd](void*) { ::close(fd); }};
  const timeval patience{in_time / 1s, 0};
  REQUIRE(::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) == 0);
  REQUIRE(::connect(fd, reinterpret_cast<sockaddr*>(&voter), sizeof(voter)) == 0);
  const auto say = [fd](const std::string& bytes) {
    REQUIRE(::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes));
  };
  char byte = 0;
  say(net::words_of(net::node_preamble, hello.node.value));
  REQUIRE(::recv(fd, &byte, 1, 0) == 1);
  REQUIRE(byte == net::welcome);
  say(net::framed(net::mailbox::hub, session::encode_frame(hello)));

  net::frame_reader reader;
  auto to = net::mailbox::none;
  std::string bytes;
  while (reader.next(to, bytes) != net::frame_reader::outcome::frame || to != net::mailbox::hub) {
    REQUIRE(::recv(fd, &byte, 1, 0) == 1);
    reader.add({&byte, 1});
  }
  session::frame reply;
  REQUIRE((session::decode_frame(bytes, reply) == session::frame_error::none));
  if (const auto* refusal = std::get_if<session::refuse_frame>(&reply))
    return refusal->why;
  CHECK(std::holds_alternative<session::hello_frame>(reply));
  return std::nullopt;
}

} // namespace

TEST_CASE("release upgrade: a node of 0.8.0 is refused, and told what to do") {
  three_nodes nodes;
  CHECK_FALSE(refusal_of(nodes.voters(), 6));
  const auto refusal = refusal_of(nodes.voters(), 5).value_or("");
  CHECK(nodes.run("lock", {"after", "--", "true"}).status == 0);
  nodes.node("c").signal(SIGTERM);
  for (const auto& text : {refusal, nodes.node("c").read_errors(in_time)})
    for (const auto* part : {"level-5", "older than 0.9.0", "upgrade all nodes to 0.9.0 first"})
      CHECK_MESSAGE(contains(text, part), text);
}

TEST_CASE("release upgrade: under load, node by node, back and forth" * doctest::skip()) {
  mixed_cluster cluster;
  cluster.add_new_clients();
  cold_states states{cluster.nodes()};
  mixed_hosts hosts{cluster.nodes()};
  const auto& voters = cluster.nodes().names;
  // Each build reads what the other has written, and then writes for the other to read.
  const auto check_and_change = [&] {
    states.check();
    states.check_mirror();
    states.check_archive();
    states.change();
    hosts.check_moves();
  };
  check_and_change();

  cluster.upgrade("a");
  const auto versions = cluster.status()["versions"];
  CHECK(versions["a"] != released_version);
  const auto own_version = cluster.nodes().mark.run({"--version"}).out;
  CHECK(own_version.starts_with("paxtor " + versions["a"].get<std::string>() + " "));
  CHECK(versions["b"] == released_version);
  // Each build leads voters of the other.
  for (const auto* leader : {"b", "a"}) {
    REQUIRE(cluster.run("members", {"move-leader", leader}).status == 0);
    cluster.check_progress();
    states.check_archive();
    states.change();
    hosts.check_moves();
  }
  for (const auto* name : {"b", "c"}) {
    cluster.upgrade(name);
    CHECK(cluster.run_released("lock", {"by-the-release", "--", "true"}).status == 0);
  }
  check_and_change();
  hosts.check_crashes();
  go_back_and_forth(cluster, check_and_change);
  check_and_change();

  // Each build also takes over the write-ahead logs of the other.
  const auto fill_log_of = [&](const std::string& name) {
    // A voter keeps changes in memory until it has enough of them.
    REQUIRE(eventually(4 * in_time, [&] {
      std::error_code missing;
      const auto log = std::filesystem::path{cluster.nodes().dir(name)} / "state.db-wal";
      if (std::filesystem::file_size(log, missing) > 0 && !missing)
        return true;
      states.change();
      return false;
    }));
  };
  for (const auto& name : voters) {
    fill_log_of(name);
    cluster.downgrade(name, ending::killed);
  }
  check_and_change();
  for (const auto& name : voters) {
    fill_log_of(name);
    cluster.upgrade(name, ending::killed);
  }
  check_and_change();

  // A clean stop shows what each voter has logged since its last start.
  for (const auto& name : voters)
    cluster.upgrade(name);
  states.check();
  hosts.check_load();
  cluster.check_load();
}

TEST_CASE("release upgrade: a cluster that was never raised ends at level 6" * doctest::skip()) {
  const scratch files;
  const std::string data = PAXTOR_ROOT "/test/compat/data/3f38b85a-snapshot.tar.xz";
  REQUIRE(process{{"tar", "-xf", data, "-C", files.file(".")}}.wait(in_time) == 0);
  mixed_cluster cluster{{{"a", files.file("a")}, {"b", files.file("b")}, {"c", files.file("c")}}};
  const cold_states states{cluster.nodes(), released("paxtor")};
  const auto level = [&] { return cluster.run_released("status", {"--json"}).json()["level"]; };
  // The release leads for as long as it can.
  REQUIRE(cluster.run_released("members", {"move-leader", "c"}).status == 0);
  CHECK(level() == 5);
  for (const auto& name : cluster.nodes().names)
    cluster.upgrade(name);
  CHECK(level() == 6);
  cluster.add_new_clients();
  // The release has this level too.
  cluster.downgrade("a");
  states.check();
  CHECK(cluster.nodes().why("plain")["holder"]["ownership"] == "strict");
  cluster.check_load();
}

TEST_CASE("release upgrade: with the release's certificates" * doctest::skip()) {
  const scratch files;
  const marked mark;
  const words names{"a", "b", "c"};
  const auto old_program = released("paxtor");
  const auto voters = paxtor::tools::address_book{}.voters(names);
  for (auto args :
       {words{"certs", "authority", "--voters", voters},
        words{"certs", "issue", "operator", "olga"}, words{"certs", "issue", "client", "jobs"}}) {
    args.insert(args.end(), {"--dir", files.file("certs")});
    const auto issued = run_program(mark, old_program, args);
    REQUIRE_MESSAGE(issued.status == 0, issued.err);
  }
  const auto as = [&](const std::string& name, words args) {
    args.insert(args.begin() + 1,
                {"--config", files.file("certs/" + name + "/paxtor.json"), "--ttl", ttl});
    return args;
  };
  std::map<std::string, std::unique_ptr<process>> running;
  const auto begin = [&](const std::string& name, const std::string& program) {
    running[name] =
      mark.start(as(name, {"node", "--json", "--data-dir", files.file(name)}), {}, program);
  };
  for (const auto& name : names)
    begin(name, old_program);
  for (const auto& name : names)
    await_ready(*running[name], name, in_time);

  // A holder of each build.
  std::map<std::string, std::unique_ptr<process>> holders;
  const std::map<std::string, std::string> programs{{"old", old_program}, {"new", PAXTOR_PROGRAM}};
  std::map<std::string, std::string> tokens;
  for (const auto& [key, program] : programs) {
    holders[key] = mark.start(
      as("jobs", {"lock", key, "--", "sh", "-c", "echo $PAXTOR_TOKEN; exec cat"}), {}, program);
    tokens[key] = holders[key]->read_line(in_time).value_or("none");
  }
  for (const auto& next : {programs.at("new"), old_program}) {
    for (const auto& name : names) {
      running[name]->signal(SIGTERM);
      REQUIRE(running[name]->wait(in_time) == 0);
      begin(name, next);
      await_ready(*running[name], name, in_time);
      for (const auto& [key, program] : programs) {
        const auto moved = run_program(mark, program, as("olga", {"members", "move-leader", name}));
        CHECK_MESSAGE(moved.status == 0, moved.err);
        auto why = run_program(mark, program, as("jobs", {"why", key, "--json"})).json();
        CHECK(why["holder"]["token"].dump() == tokens[key]);
      }
    }
  }
  for (const auto& [key, holder] : holders) {
    holder->close_stdin();
    CHECK(holder->wait(in_time) == 0);
  }
}

} // namespace release_upgrade_test
