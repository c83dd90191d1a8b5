// The states of a singleton (registry/singleton.hpp) in the image, which has no variant.

#include "test/unit/cluster_world.hpp"

namespace registry_lifecycle_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;

namespace {

/// Has a singleton in each state that outlasts an entry, and under each order.
struct every_state : cluster_world {
  explicit every_state(std::uint64_t level = newest_level) : cluster_world(3, false, level) {
    add_unhosted();
    for (const auto* name : {"home", "away", "drained", "lost"})
      add_host(name);
    for (const auto* name : {"running", "moving", "restarted", "stopped", "erased", "arriving"})
      run_on("home", name);
    run_on("drained", "draining");
    run_on("lost", "first to reap");
    run_on("lost", "stopped without host");

    const token grant{report("running").token};
    ask(backing_off{from(hosts.at("home")), key("running"), grant, true, 3, "it has crashed"});
    drain("drained");
    order(control_action::move, "moving", "away");
    order(control_action::restart, "restarted");
    order(control_action::stop, "stopped");
    order(control_action::erase, "erased");
    order(control_action::move, "arriving", "away");
    quit("arriving");

    // One entry reaps one singleton, so the second stays on its ended host.
    apply(reap{1});
    apply(expire_session{hosts.extract("lost").mapped(), reg.epoch()});
    order(control_action::stop, "stopped without host");

    use("retried");
    const auto tried = report("retried");
    ask(start_failed{from(session_id{tried.session}), key("retried"), token{tried.token}, "no"});
    use("erased while starting");
    order(control_action::erase, "erased while starting");
  }

  /// Ends all three hosts.
  void add_unhosted() {
    run("backing off", job(activation::always));
    quit("backing off");
    run("quarantined");
    quarantine("quarantined");
    run("dormant", job(activation::on_demand));
    crash("dormant");
    auto unknown = job(activation::always);
    unknown.type = "unknown";
    use("waiting", unknown);
  }

  void run_on(const std::string& node, const std::string& name) {
    run(name);
    order(control_action::move, name, node);
    settle();
    REQUIRE(host(name) == node);
  }
};

} // namespace

TEST_CASE("every state of a singleton comes back from the image") {
  const every_state w;
  const std::map<std::string, std::string> states{
    {"retried", "starting"},        {"arriving", "starting"}, {"erased while starting", "stopping"},
    {"running", "backing_off"},     {"moving", "moving"},     {"draining", "moving"},
    {"restarted", "stopping"},      {"stopped", "stopping"},  {"erased", "stopping"},
    {"backing off", "backing_off"}, {"waiting", "waiting"},   {"quarantined", "quarantined"},
    {"dormant", "absent"}};
  for (const auto& expected : states) {
    CAPTURE(expected.first);
    CHECK(w.state(expected.first) == expected.second);
  }
  CHECK(w.host("stopped without host").empty());
  w.check_image();
}

TEST_CASE("at level 1, every state of a singleton has the bytes of release 0.2.0") {
  const every_state w{1};
  // The registry of 020fd0a6 makes this image of the same commands.
  CHECK(to_hex(sha256(w.reg.image().view()))
        == "175078954a115138d4468a9416565e5610592ec370cb1dad2fc105e37b3a3f64");
  w.check_image();
}

TEST_CASE("a damaged image is refused, or has only singletons that can leave their state") {
  const every_state w;
  const std::string good{w.reg.image().view()};
  const auto records_begin = good.find(key("arriving").text());
  REQUIRE(records_begin != std::string::npos);
  int taken = 0;
  for (auto position = records_begin; position < good.size(); ++position) {
    for (const int byte : {0, 1, 2, 3, 4, good[position] + 1}) {
      auto damaged = good;
      damaged[position] = static_cast<char>(byte);
      world restored;
      if (damaged == good || !restored.reg.restore(blob{damaged}))
        continue;
      ++taken;
      restored.at = w.at;
      for (const auto& open : restored.reg.open_sessions())
        restored.apply(close_session{open.session, end_reason::left, {}});
      while (restored.reg.has_to_reap())
        restored.apply(reap{});
      CHECK(restored.reg.nothing_left());
    }
  }
  CHECK(taken > 0);
}

TEST_CASE("R20: a sync says where a singleton is handed over, until it has ended there") {
  cluster_world w{2};
  w.run("a");
  const auto old = w.told_of<name_located>(w.caller).back().where;
  const auto leaves = [&w] {
    const auto sync = w.reg.sync(w.caller, {}).value_or(effects_for{});
    return std::get<name_pending>(sync.effects.at(0)).leaves;
  };
  w.drain(old.node_name);
  CHECK((leaves() == std::vector{old}));
  w.quit("a");
  CHECK(leaves().empty());
}

TEST_CASE("R20: watchers get a hint of an instance that is handed over as soon as it runs") {
  cluster_world w{2};
  const auto starts = w.use("a").where.at(0);
  w.drain(starts.node_name);
  const auto chain = w.reg.last_effect(w.caller);
  w.ask(started{w.from(starts.session), starts.name, starts.grant, local_actor_id{7}});
  const auto hint = std::ranges::find(w.last.effects, w.caller, &effects_for::session);
  REQUIRE((hint != w.last.effects.end()));
  const auto leaves = std::get<name_pending>(hint->effects.at(0)).leaves.at(0);
  CHECK(leaves.grant == starts.grant);
  CHECK(leaves.node == starts.node);
  // A voter that gives no hints must reach the same state.
  CHECK_FALSE(hint->at.valid());
  CHECK(w.reg.last_effect(w.caller) == chain);
}

} // namespace registry_lifecycle_test
