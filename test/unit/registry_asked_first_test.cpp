// S5: a singleton that a caller waits for restarts ahead of the others.

#include "test/unit/cluster_world.hpp"

namespace registry_asked_first_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;

namespace {

/// With this bound of one entry, a host has 16 open start orders, and an entry gives 2 at least.
constexpr std::uint64_t most = 64;

/// Host h1 runs the singletons "100" to "199". Host h2 has none.
struct crowded_world : cluster_world {
  session_id dead;

  explicit crowded_world(const singleton_spec& spec = job())
      : cluster_world(1), dead(hosts.at("h1")) {
    apply(reap{most});
    for (int i = 100; i < 200; ++i)
      use(std::to_string(i), spec);
    settle();
    add_host("h2");
  }

  /// Applies only the entry of the end.
  void kill(const std::string& name = "h1") {
    hosts.erase(name);
    apply(certify_end{nodes.at(name), {}, end_reason::process_died, secret(), killed});
  }

  [[nodiscard]] std::size_t start_orders() const {
    return told_of<start_singleton>(hosts.at("h2")).size();
  }
};

} // namespace

TEST_CASE("S5: a resolve places a singleton of an ended host at once") {
  crowded_world w;
  w.kill();
  REQUIRE(w.host("199").empty());
  const auto reply = w.use("199");
  CHECK(reply.code == status::starting);
  CHECK(reply.grant.value == w.at.value);
  CHECK(w.host("199") == "h2");
  CHECK(w.report("199").taken_from.value_or(node_end{}).node == "h1");
  CHECK(w.host("198").empty());
  CHECK(w.use("199").grant == reply.grant);
  w.settle();
  CHECK(w.told_of<name_located>(w.caller).back().where.grant == reply.grant);
}

TEST_CASE("S5: restarts that nobody asked for keep few start orders open") {
  crowded_world w;
  w.kill();
  CHECK(w.start_orders() == 16);
  // A host that answers nothing does not halt them.
  w.apply(reap{most});
  CHECK(w.start_orders() == 18);
  while (w.reg.has_to_reap()) {
    w.settle();
    const auto before = w.start_orders();
    w.apply(reap{most});
    CHECK(w.start_orders() == std::min<std::size_t>(before + 16, 100));
  }
  CHECK(w.start_orders() == 100);
}

TEST_CASE("S5: the watchers hear that a host has ended, also in a sync") {
  crowded_world w;
  const auto idle = w.join("idle");
  w.kill();
  const auto news = w.told_of<name_pending>(w.caller);
  REQUIRE(news.size() == 1);
  CHECK(news.front().ended_host == w.dead);
  CHECK(w.told[idle].empty());
  const auto sync = w.reg.sync(w.caller, {}).value_or(effects_for{});
  REQUIRE(only_pending(sync) == 100);
  CHECK_FALSE(std::get<name_pending>(sync.effects.front()).ended_host.valid());
  CHECK(std::get<name_pending>(sync.effects.back()).ended_host == w.dead);
}

TEST_CASE("S5: resolves can take the last singleton of an ended host") {
  crowded_world w;
  w.kill();
  for (int i = 199; i >= 116; --i)
    w.use(std::to_string(i));
  CHECK_FALSE(w.reg.has_to_reap());
  CHECK(w.start_orders() == 100);
  w.check_image();
}

TEST_CASE("S5: a resolve ahead of reap gets what the failure policy decides") {
  SUBCASE("start_on_demand starts for the caller alone") {
    crowded_world w{job(activation::on_demand)};
    w.kill();
    CHECK(w.use("199", job(activation::on_demand)).code == status::starting);
    w.reap_all();
    CHECK(w.start_orders() == 1);
  }
  SUBCASE("no other host is left") {
    crowded_world w{job(activation::always)};
    w.kill("h2");
    w.kill();
    CHECK(w.use("199").code == status::no_host);
    CHECK(w.state("199") == "waiting");
  }
  SUBCASE("the second crash quarantines") {
    crowded_world w;
    const auto crash = [&w](const std::string& host) {
      w.ask(singleton_crashed{w.from(w.hosts.at(host)), key("199"), token{w.report("199").token}});
      w.kill(host);
    };
    crash("h1");
    w.reap_all();
    w.settle();
    w.add_host("h3");
    crash("h2");
    CHECK(w.use("199").code == status::quarantined);
  }
  SUBCASE("a resolve behind its forget places nothing") {
    crowded_world w;
    w.kill();
    const auto older = w.from(w.caller);
    w.ask(forget{{w.caller, older.number.next(), older.done_below}, key("199")});
    w.ask(resolve{older, key("199"), job()});
    CHECK(w.host("199").empty());
  }
}

TEST_CASE("S5: the locks of a later end do not wait for restarts") {
  crowded_world w;
  const auto holder = w.join("holder");
  for (std::uint64_t i = 0; i <= most; ++i) {
    w.lock(holder, 1, {std::to_string(i)});
    w.lock(w.caller, i + 1, {std::to_string(i)});
  }
  w.kill();
  w.apply(expire_session{holder, w.reg.epoch()});
  REQUIRE(w.reg.waiting() == 1);
  w.apply(reap{most});
  CHECK(w.reg.waiting() == 0);
}

} // namespace registry_asked_first_test
