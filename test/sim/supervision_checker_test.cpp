// The checker against histories that are made up, so that each breaks one rule.

#include <string>

#include <doctest/doctest.h>

#include "test/sim/supervision_checker.hpp"

namespace supervision_checker_test {

using namespace paxtor;
using namespace paxtor::sim;
using namespace paxtor::registry;

namespace {

struct history {
  session_model sessions;
  supervision_checker checker;
  term name = term::from_canonical("1");
  singleton_spec spec{"t", {}, {}};

  history() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      const open_session opening{node_id{id}, 1, "n" + std::to_string(id), {}, {"t"}, {}, 0, {}};
      CHECK_FALSE(
        sessions.opened(paxtor::index{id}, opening, {session_id{id}, opening.node, opening.name}));
    }
  }

  /// Whether the checker objects to an accepted command that gives this order to this host.
  bool objects(const command& entry, std::uint64_t host = 0, const effect& order = {}) {
    outcome out;
    out.answers.emplace_back();
    if (host != 0) {
      out.effects.emplace_back().session = session_id{host};
      out.effects.back().effects = {order};
    }
    return checker.applied(entry, out, sessions).has_value();
  }

  bool objects_to_start(std::uint64_t host, const command& entry = reap{}) {
    return objects(entry, host, start_singleton{name, token{host}, spec});
  }

  [[nodiscard]] start_failed failure_on(std::uint64_t host) const {
    return {{session_id{host}, seq{1}, seq{1}}, name, token{host}, "no"};
  }

  void crash(std::uint64_t host, bool reported = true) {
    if (reported)
      CHECK_FALSE(objects(singleton_crashed{failure_on(host).from, name, token{host}}));
    outcome out;
    out.events.emplace_back(session_closed{session_id{host}, node_id{host},
                                           end_reason::process_died, "n", crashed_by_singleton});
    CHECK_FALSE(checker.applied(reap{}, out, sessions));
  }
};

} // namespace

TEST_CASE("supervision checker: a failed start must be tried on a host that is left") {
  history log;
  CHECK_FALSE(log.objects_to_start(1));
  CHECK_FALSE(log.objects_to_start(2, log.failure_on(1)));
  CHECK(log.objects(log.failure_on(2)));
}

TEST_CASE("supervision checker: a start that was ordered in an old log counts as tried") {
  history log;
  CHECK_FALSE(log.objects_to_start(2, log.failure_on(1)));
  SUBCASE("a host is left") {
    CHECK(log.objects(log.failure_on(2)));
  }
  SUBCASE("all hosts have failed") {
    CHECK_FALSE(log.objects_to_start(3, log.failure_on(2)));
    CHECK_FALSE(log.objects(log.failure_on(3)));
  }
}

TEST_CASE("supervision checker: a drain must halt when a singleton has come back") {
  history log;
  const hand_over move{log.name, token{1}};
  log.sessions.drained("n1", true);
  CHECK_FALSE(log.objects(reap{}, 1, move));
  CHECK_FALSE(log.objects_to_start(2));
  CHECK_FALSE(log.objects_to_start(1, log.failure_on(2)));
  CHECK(log.objects(reap{}, 1, move));
  CHECK_FALSE(log.objects(drain{{}, "n1", true, true}, 1, move));
}

TEST_CASE("supervision checker: after two crashes a singleton must wait") {
  history log;
  for (std::uint64_t host = 1; host <= 2; ++host) {
    CHECK_FALSE(log.objects_to_start(host));
    log.crash(host);
  }
  CHECK(log.objects_to_start(3));
  CHECK_FALSE(log.objects_to_start(3, advance_clock{{}, 30'000, 0}));
}

TEST_CASE("supervision checker: a crash counts at any age, but only with a report") {
  for (const bool reported : {false, true}) {
    history log;
    for (std::uint64_t host = 1; host <= 2; ++host) {
      CHECK_FALSE(log.objects_to_start(host));
      CHECK_FALSE(log.objects(advance_clock{{}, 20'000, 0}));
      log.crash(host, reported);
    }
    CHECK(log.objects_to_start(3) == reported);
  }
}

TEST_CASE("supervision checker: a stop does not end a quarantine") {
  history log;
  for (std::uint64_t host = 1; host <= 2; ++host) {
    CHECK_FALSE(log.objects_to_start(host));
    log.crash(host);
  }
  CHECK_FALSE(log.objects(control{{}, log.name, control_action::stop, {}}));
  CHECK(log.objects_to_start(3));
}

TEST_CASE("supervision checker: an always-on singleton must not be forgotten") {
  history log;
  log.spec.activate = activation::always;
  CHECK_FALSE(log.objects_to_start(1));
  CHECK(log.checker.looks(machine{}, log.sessions));
  CHECK_FALSE(log.objects(control{{}, log.name, control_action::stop, {}}));
  CHECK_FALSE(log.checker.looks(machine{}, log.sessions));
}

} // namespace supervision_checker_test
