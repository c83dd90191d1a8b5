// R9: only a crash report counts against a singleton.

#include "test/unit/cluster_world.hpp"

namespace registry_crash_report_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;

namespace {

struct crash_world : cluster_world {
  using cluster_world::cluster_world;

  status report_crash(const std::string& name) {
    const auto now = report(name);
    const auto code =
      ask(singleton_crashed{from(hosts.at(now.node)), key(name), token{now.token}}).code;
    check_image();
    return code;
  }

  /// As `pass`, in long steps.
  void skip(std::uint64_t ms) {
    for (; ms >= 60'000 && reg.needs_clock(); ms -= 60'000) {
      apply(advance_clock{reg.epoch(), 60'000, ttl_ms});
      reap_all();
    }
  }
};

} // namespace

TEST_CASE("R9: two reported crashes quarantine an old singleton, and none of its neighbours") {
  crash_world w{1};
  w.run("poison");
  for (const std::string next : {"h2", "h3"}) {
    w.skip(crash_memory_ms / 2);
    w.run("young " + next);
    w.add_host(next);
    CHECK(w.state("poison") == "running");
    w.crash("poison");
  }
  CHECK(w.use("poison").code == status::quarantined);
  CHECK(w.report("poison").problem.find("it crashes the process") != std::string::npos);
  CHECK(w.query(query_counts{}).quarantined == 1);
}

TEST_CASE("R9: neither a stop nor an erase ends a quarantine") {
  for (const auto action : {control_action::stop, control_action::erase}) {
    crash_world w{4};
    w.run("poison", job(activation::always));
    w.crash("poison");
    w.crash("poison");
    w.order(action, "poison");
    w.check_image();
    CHECK(w.state("poison") == "quarantined");
    CHECK(w.use("poison").code == status::quarantined);
    w.pass(first_quarantine_ms + 500);
    w.settle();
    // Only a stop turns it off.
    CHECK(w.state("poison") == (action == control_action::stop ? "absent" : "running"));
    w.use("poison");
    w.settle();
    w.crash("poison");
    CHECK(w.state("poison") == "quarantined");
  }
}

TEST_CASE("R9: the alarm of a singleton that was stopped in quarantine waits until it is used") {
  for (const auto activate : {activation::usual, activation::always}) {
    crash_world w{0};
    for (const std::string name : {"h1", "h2", "h3"}) {
      const std::vector<std::string> types{"job", schema_tag("job", 1)};
      const auto node = w.nodes[name] = node_id{w.next_node++};
      w.hosts[name] =
        w.ask(open_session{node, 1, name, {}, types, {}, 0, sha256(w.secret())}).opened;
    }
    w.run("poison");
    w.ask(save{.from = w.from(w.hosts.at(w.host("poison"))),
               .key = key("poison"),
               .grant = token{w.report("poison").token},
               .schema = 1,
               .alarm_ms = 5});
    w.crash("poison");
    w.crash("poison");
    w.order(control_action::stop, "poison");
    CHECK(w.use("poison").code == status::quarantined);
    CHECK(w.query(query_counts{}).alarms == 0);
    w.use("poison", job(activate));
    w.pass(first_quarantine_ms + 500);
    w.use("poison");
    CHECK(w.query(query_counts{}).alarms == 1);
  }
}

TEST_CASE("R9: a host's own crash report counts without a guardian") {
  crash_world w{3};
  w.use("constructor");
  for (int i = 0; i < 2; ++i) {
    CHECK(w.report_crash("constructor") == status::ok);
    CHECK(w.state("constructor") == "starting");
    w.expire(w.host("constructor"));
  }
  CHECK(w.state("constructor") == "quarantined");
}

TEST_CASE("R9: no end of a host counts without a crash report") {
  crash_world w{7};
  w.run("a");
  w.report_crash("a");
  w.crash("a"); // Two reports of one crash count once.
  for (const char* how :
       {aborted, unknown_end, "killed by signal 9 (SIGKILL), perhaps out of memory"}) {
    w.die(w.host("a"), how);
    w.settle();
  }
  w.expire(w.host("a"));
  w.settle();
  CHECK(w.state("a") == "running");
  w.crash("a");
  CHECK(w.state("a") == "quarantined");
}

TEST_CASE("R9: a crash is remembered for an hour across long runs and passivations") {
  for (const bool sleeps : {false, true})
    for (const auto pause : {crash_memory_ms - 120'000, crash_memory_ms}) {
      crash_world w{3};
      w.run("a");
      w.crash("a");
      w.skip(60'000);
      if (sleeps)
        w.quit("a");
      w.skip(pause);
      CHECK(w.reg.needs_clock() == (pause < crash_memory_ms));
      if (sleeps)
        w.run("a");
      w.crash("a");
      CHECK(w.state("a") == (pause < crash_memory_ms ? "quarantined" : "running"));
    }
}

TEST_CASE("R9: a crash report is void if the process survives, or if another node sends it") {
  crash_world w{4};
  w.run("a");
  w.crash("a");
  const auto host = w.host("a");
  SUBCASE("the instance ends") {
    w.report_crash("a");
    w.quit("a");
  }
  SUBCASE("the node leaves") {
    w.report_crash("a");
    w.apply(close_session{w.hosts.extract(host).mapped(), end_reason::left, {}});
  }
  SUBCASE("the node comes back") {
    w.report_crash("a");
    w.expire(host);
    w.add_host(host, false, 2);
  }
  SUBCASE("another node") {
    w.ask(singleton_crashed{w.from(w.caller), key("a"), token{w.report("a").token}});
  }
  SUBCASE("a guardian without the secret") {
    w.apply(certify_end{w.nodes.at(host),
                        {},
                        end_reason::process_died,
                        std::string(min_secret_bytes, 'x'),
                        aborted,
                        culprit_hash_of(key("a").text())});
  }
  w.use("a");
  w.settle();
  w.die(w.host("a"), aborted);
  CHECK(w.state("a") == "starting");
}

TEST_CASE("R9: a reported crash of a voter spares the next voter, and doubles a quarantine") {
  crash_world w{3, true};
  w.run("a", job(activation::always));
  w.crash("a");
  CHECK(w.report("a").retry_in == std::chrono::milliseconds{first_quarantine_ms});
  w.add_host("client");
  w.pass(first_quarantine_ms);
  w.crash("a");
  CHECK(w.report("a").retry_in == std::chrono::milliseconds{2 * first_quarantine_ms});
}

} // namespace registry_crash_report_test
