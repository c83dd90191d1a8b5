// session::save_queue and session::host, on a real node beside a real registry.

#include "libpaxtor/session/durable/save_queue.hpp"

#include "libpaxtor/session/singleton/host.hpp"
#include "test/unit/node_world.hpp"

namespace paxtor::session::agent_test::save_queue_test {

namespace {

/// One node that hosts the durable type "account".
struct durable_world : node_world {
  explicit durable_world(save_limits limits = {}) : node_world(0) {
    add("n0", {"account", registry::schema_tag("account", 1)}, limits);
    join_all();
  }

  save_queue& queue() { return members[0].core.saves(); }

  /// Passes on what the node and the host have to say. Spawns are only noted.
  bool drive() {
    for (auto& heard : std::exchange(members[0].heard, {})) {
      if (const auto* order = std::get_if<registry::start_singleton>(&heard))
        hosting.on_start(*order);
      else if (const auto* result = std::get_if<save_result>(&heard))
        results.push_back(*result);
      else if (auto* loaded = std::get_if<load_result>(&heard))
        pass_to_host(std::move(*loaded));
    }
    hosting.tick(now);
    for (const auto& output : hosting.take_output()) {
      if (const auto* load = std::get_if<host_output::load_state>(&output))
        queue().load(now, load->name, load->grant, load->bytes);
      else if (const auto* spawn = std::get_if<host_output::spawn>(&output))
        spawns.push_back(spawn->order);
    }
    return true;
  }

  void pass_to_host(load_result loaded) {
    if (loaded.problem.empty())
      hosting.on_state_loaded(now, loaded.name, loaded.grant, std::move(loaded.state));
    else
      hosting.on_spawn_failed(now, loaded.name, loaded.grant, loaded.problem);
  }

  bool drive_until(const std::function<bool()>& done, duration within = 20s) {
    return until([&] { return drive() && done(); }, within);
  }

  void resolve(const std::string& name) {
    registry::singleton_spec spec;
    spec.type = "account";
    spec.restart = registry::restart_policy::on_failure;
    at(0).resolve(now, key(name), spec);
  }

  /// The nth instance has the id n.
  registry::start_singleton start(const std::string& name) {
    const auto id = spawns.size() + 1;
    resolve(name);
    REQUIRE(drive_until([&] { return spawns.size() == id; }));
    auto order = spawns.back();
    hosting.on_spawned(now, order.name, order.grant, local_actor_id{id}, {});
    at(0).started(now, order.name, order.grant, local_actor_id{id});
    return order;
  }

  void save(const registry::start_singleton& order, const std::string& value) {
    registry::save command;
    command.key = order.name;
    command.grant = order.grant;
    command.schema = 1;
    command.parts.emplace(registry::value_part, blob{value});
    queue().save(now, hosting.instance_of(order.name, order.grant), command);
  }

  [[nodiscard]] std::string last_value() const {
    const auto& parts = spawns.back().state.parts;
    return parts.empty() ? "" : std::string{parts.begin()->second.view()};
  }

  host hosting{{}, {"account"}};
  std::vector<save_result> results;
  std::vector<registry::start_singleton> spawns;
};

} // namespace

TEST_CASE("C3: a restart begins with the save that was under way") {
  durable_world cluster{{.requests = 1}};
  const auto bob = cluster.start("bob");
  const auto alice = cluster.start("alice");
  // Alice's save waits behind Bob's, so a load could overtake it.
  cluster.members[0].lose_answers = true;
  cluster.save(bob, "b");
  cluster.save(alice, "a");
  cluster.hosting.on_exited(cluster.now, local_actor_id{2}, true, "it threw");
  CHECK_FALSE(cluster.drive_until([&] { return cluster.spawns.size() == 3; }, 500ms));
  cluster.members[0].lose_answers = false;
  REQUIRE(cluster.drive_until([&] { return cluster.spawns.size() == 3; }));
  CHECK(cluster.last_value() == "a");
  CHECK(cluster.spawns.back().state.version == cluster.results.at(1).version);
  CHECK(cluster.queue().empty());
}

TEST_CASE("C3: a node's saves under way are bounded in bytes") {
  durable_world cluster{{.bytes = 2500}};
  std::vector<registry::start_singleton> orders;
  for (const auto* name : {"a", "b", "c", "d"})
    orders.push_back(cluster.start(name));
  cluster.members[0].lose_answers = true;
  for (std::size_t i = 0; i < orders.size(); ++i)
    cluster.save(orders[i], std::string(i < 3 ? 1000 : 5000, 'x'));
  cluster.settle();
  CHECK(cluster.logged<registry::save>() == 2);
  cluster.members[0].lose_answers = false;
  REQUIRE(cluster.drive_until([&] { return cluster.results.size() == 4; }));
  for (const auto& result : cluster.results)
    CHECK(result.code == errc::none);
}

TEST_CASE("C3: saves and loads fail when the session is over") {
  durable_world cluster{{.requests = 1}};
  const auto bob = cluster.start("bob");
  const auto alice = cluster.start("alice");
  cluster.members[0].cut = true;
  cluster.save(bob, "b");
  cluster.save(alice, "a");
  cluster.queue().load(cluster.now, alice.name, alice.grant, 0);
  cluster.run(60s);
  const auto saves = cluster.notices<save_result>(0);
  REQUIRE(saves.size() == 2);
  // Bob's save was sent, and Alice's waited behind it.
  for (const auto& result : saves)
    CHECK(result.code
          == (result.instance == local_actor_id{1} ? errc::outcome_unknown : errc::ownership_lost));
  const auto loads = cluster.notices<load_result>(0);
  REQUIRE(loads.size() == 1);
  CHECK(loads[0].problem.ends_with("lost its session, or has left"));
  CHECK(cluster.queue().empty());
}

TEST_CASE("C3: a save that the agent has no room for is sent later") {
  durable_world cluster;
  const auto alice = cluster.start("alice");
  std::vector<request_id> locks;
  locks.reserve(command_queue::max_backlog);
  for (std::size_t i = 0; i < command_queue::max_backlog; ++i)
    locks.push_back(cluster.lock(0, 9, "busy"));
  cluster.save(alice, "a");
  for (const auto id : locks)
    cluster.at(0).cancel(cluster.now, id);
  cluster.settle();
  CHECK(cluster.logged<registry::save>() == 0);
  REQUIRE(cluster.drive_until([&] { return !cluster.results.empty(); }));
  CHECK(cluster.results[0].code == errc::none);
}

TEST_CASE("C1: a strict holder sends only its latest save again in its next session") {
  durable_world cluster;
  auto& node = cluster.members[0];
  const auto save = [&](const std::string& value) {
    registry::save command{
      .from = {}, .kind = state_kind::lock, .key = key("job"), .replace = true};
    command.own_by(local_actor_id{1});
    command.parts.emplace(registry::value_part, blob{value});
    const auto id = node.self.submit(cluster.now, command, std::nullopt);
    cluster.settle();
    return id;
  };
  acquire_options strict;
  strict.kind = registry::ownership::strict;
  cluster.lock(0, 1, "job", strict);
  cluster.settle();
  node.lose_answers = true;
  const auto first = save("first");
  SUBCASE("the later one is answered") {
    node.lose_answers = false;
  }
  SUBCASE("the later one is sent again") {}
  const auto second = save("second");
  node.cut = true;
  cluster.run(4s);
  cluster.expire(cluster.machine.open_sessions().at(0).session);
  node.cut = node.lose_answers = false;
  cluster.join_all();
  cluster.run(1s);
  CHECK(cluster.ended<replied>(0, second));
  CHECK(cluster.ended<failed>(0, first).value_or(failed{}).code == errc::outcome_unknown);
  const auto stored = cluster.machine.ask(registry::query_state{state_kind::lock, key("job")});
  CHECK(stored.value().parts.at("value") == "second");
}

TEST_CASE("C3: the outcome of a save is not known if its node leaves before the answer") {
  durable_world cluster;
  const auto alice = cluster.start("alice");
  cluster.members[0].lose_answers = true;
  cluster.save(alice, "a");
  cluster.settle();
  REQUIRE(cluster.logged<registry::save>() == 1);
  cluster.at(0).leave(cluster.now);
  REQUIRE(cluster.drive_until([&] { return !cluster.results.empty(); }));
  CHECK(cluster.results[0].code == errc::outcome_unknown);
}

TEST_CASE("C2: a host loads the cell that its start order lacks") {
  durable_world cluster;
  auto order = cluster.start("alice");
  cluster.save(order, "large");
  REQUIRE(cluster.drive_until([&] { return !cluster.results.empty(); }));
  order.grant = order.grant.next();
  order.bytes_to_fetch = 5;
  cluster.hosting.on_start(order);
  REQUIRE(cluster.drive_until([&] { return cluster.spawns.size() == 2; }));
  CHECK(cluster.last_value() == "large");
}

} // namespace paxtor::session::agent_test::save_queue_test
