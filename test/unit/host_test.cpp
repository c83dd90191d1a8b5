// session::host alone: the test plays the agent, the instances and the peers.

#include "libpaxtor/session/singleton/host.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/base/codec.hpp"

namespace host_test {

using namespace paxtor;
using namespace std::chrono_literals;
namespace out = session::host_output;
using session::passage_for;
using session::peer_id;
using session::stall_cause;
using session::work_left;

namespace {

constexpr peer_id alice{1};
constexpr peer_id bob{2};
constexpr token grant{7};
constexpr local_actor_id first{1};
constexpr local_actor_id second{2};
constexpr session::singleton_times idle_times{.idle_timeout = 8s};

term name_of(std::uint64_t number) {
  return term::from_canonical(std::to_string(number));
}

struct hand_over_of_release {
  term name;
  token grant;
  void fields(auto& archive) { archive(name, grant); }
};

struct fixture {
  session::host host;
  time_point now{1h};
  const term name = name_of(1);
  std::vector<out::any> outputs;
  bool answers_probes = true;

  explicit fixture(session::host_limits limits = {}) : host(limits) {}

  /// Removes the outputs of this kind, and returns them.
  template <class Output>
  std::vector<Output> take() {
    for (auto& output : host.take_output())
      outputs.push_back(std::move(output));
    std::vector<Output> result;
    std::erase_if(outputs, [&](const out::any& output) {
      const auto* wanted = std::get_if<Output>(&output);
      if (wanted != nullptr)
        result.push_back(*wanted);
      return wanted != nullptr;
    });
    return result;
  }

  template <class Output>
  Output take_one() {
    const auto all = take<Output>();
    REQUIRE(all.size() == 1);
    return all.front();
  }

  void order(std::uint64_t number = 1) {
    registry::start_singleton order{name_of(number), grant, {}};
    order.spec.restart = registry::restart_policy::on_failure;
    host.on_start(order);
  }

  /// The first instance of singleton n has the id n.
  void start(const session::singleton_times& times = {}, std::uint64_t number = 1) {
    order(number);
    take_one<out::spawn>();
    host.on_spawned(now, name_of(number), grant, local_actor_id{number}, times);
    take_one<out::started>();
  }

  void ask(peer_id peer, std::uint64_t number = 1) {
    host.on_handle_request(now, peer, 5, name_of(number), grant);
  }

  void hand_over(std::uint64_t number = 1) { host.on_hand_over(now, {name_of(number), grant}); }

  void pass(duration time) {
    now += time;
    host.tick(now);
    if (answers_probes)
      answer_probes();
  }

  void answer_probes() {
    for (const auto& question : take<out::ask_to_let_go>()) {
      if (question.grant == out::probe_token) {
        host.on_let_go(now, question.peer, question.name, question.grant);
        host.tick(now);
      } else {
        outputs.emplace_back(question);
      }
    }
  }

  /// Advances to the next timer, and returns how long that took.
  duration wake() {
    const auto time = host.next_wake().value_or(now) - now;
    pass(time);
    return time;
  }

  /// Answers that no request is open, and expects the exit message.
  out::ask_to_exit exit() {
    host.on_requests_checked(now, take_one<out::check_requests>().instance, work_left::none);
    return take_one<out::ask_to_exit>();
  }

  /// The instance does not quit at its exit message. Returns when the host has given up on it.
  void ignore_exit_message() {
    for (int checks = 0; checks < 100; ++checks) {
      wake();
      for (const auto& check : take<out::check_requests>())
        host.on_requests_checked(now, check.instance, work_left::none, check.round);
      (void)take<out::check_requests>();
      if (std::ranges::any_of(outputs, [](const out::any& output) {
            return std::holds_alternative<out::kill>(output)
                   || std::holds_alternative<out::declined>(output);
          }))
        return;
    }
  }
};

} // namespace

TEST_CASE("singleton host: a repeated order makes no second instance") {
  fixture f;
  f.order();
  f.order();
  f.take_one<out::spawn>();
  CHECK(f.take<out::started>().empty());
  f.host.on_spawned(f.now, f.name, grant, first, {});
  f.order();
  CHECK(f.take<out::started>().size() == 2);
  CHECK(f.take<out::spawn>().empty());
}

TEST_CASE("singleton host: the end of a hand-over says what was lost") {
  const auto reason = [](bool finishes, bool is_killed, session::lost_work lost) {
    fixture f;
    f.start();
    f.hand_over();
    f.host.on_requests_checked(f.now, first, work_left::waiting);
    f.pass(30s);
    (void)f.take<out::check_requests>();
    f.host.on_requests_checked(f.now, first, finishes ? work_left::none : work_left::waiting);
    if (is_killed)
      f.ignore_exit_message();
    const auto loss = f.host.on_exited(f.now, first, false, "end", lost);
    auto text = f.take_one<out::ended>().reason;
    CHECK(text == (loss.empty() ? "end" : std::string{session::ended_with_loss} + loss + " (end)"));
    return text;
  };
  const std::string loss{session::ended_with_loss};
  CHECK(reason(true, false, {0, true}) == "end");
  CHECK(reason(false, false, {}) == "end");
  CHECK(reason(true, false, {1, false}) == loss + "1 message was lost (end)");
  CHECK(reason(false, false, {0, true}) == loss + "it had to end with work left (end)");
  CHECK(reason(true, true, {2, false})
        == loss + "it was killed at move_timeout, and 2 messages were lost (end)");
}

TEST_CASE("singleton host: only the last idle check passivates, however late another is answered") {
  fixture f;
  f.start(idle_times);
  f.wake();
  CHECK_FALSE(f.take_one<out::check_idle>().is_last);
  f.pass(8s);
  f.host.on_idle_checked(f.now, first, false);
  CHECK(f.take<out::handing_over>().empty());
  f.pass(0s);
  CHECK(f.take_one<out::check_idle>().is_last);
  f.host.on_idle_checked(f.now, first, false);
  CHECK(f.take_one<out::handing_over>().reason == stop_reason::idle);
}

TEST_CASE("R18: a request for a handle may come before the start order") {
  fixture f;
  f.ask(alice);
  f.ask(bob);
  f.host.on_peer_gone(f.now, bob);
  f.pass(4s);
  f.start();
  CHECK(f.take_one<out::give_handle>().peer == alice);
  CHECK(f.take<out::deny_handle>().empty());
  f.hand_over();
  CHECK(f.take_one<out::ask_to_let_go>().peer == alice);
}

TEST_CASE("R18: the report of a start can wait only if a node has asked for the handle") {
  for (const bool is_asked : {false, true}) {
    fixture f;
    f.order();
    if (is_asked)
      f.ask(alice);
    f.host.on_spawned(f.now, f.name, grant, first, {});
    CHECK(f.take_one<out::started>().can_wait == is_asked);
  }
}

TEST_CASE("R18: a request for a handle is denied if its start order does not come") {
  fixture f;
  f.ask(alice);
  SUBCASE("in time") {
    CHECK(f.wake() == 5s);
  }
  SUBCASE("in this session") {
    f.host.on_session_over();
  }
  CHECK(f.take_one<out::deny_handle>().peer == alice);
  CHECK(f.host.empty());
}

TEST_CASE("R18: a request for the handle of a singleton that has ended is denied at once") {
  fixture f;
  f.start();
  // A sync has its orders in any sequence.
  f.host.on_start({name_of(2), token{grant.value - 1}, {}});
  f.host.on_exited(f.now, first, false, "done");
  f.ask(alice);
  f.take_one<out::deny_handle>();
}

TEST_CASE("R18: nobody gets the handle of an instance that was made after its session") {
  fixture f;
  f.order();
  f.ask(alice);
  f.host.on_session_over();
  CHECK(f.take_one<out::deny_handle>().peer == alice);
  f.host.on_spawned(f.now, f.name, grant, first, {});
  f.ask(bob);
  CHECK(f.take_one<out::deny_handle>().peer == bob);
  CHECK(f.take<out::give_handle>().empty());
}

TEST_CASE("singleton host: a failed first spawn is reported, and not retried") {
  fixture f;
  f.order();
  f.host.on_spawn_failed(f.now, f.name, grant, "no type");
  CHECK(f.take_one<out::start_failed>().reason == "no type");
  CHECK(f.take<out::ended>().empty());
  CHECK(f.host.empty());
}

TEST_CASE("singleton host: the pause doubles up to its bound, and is reset by a long run") {
  fixture f;
  const session::singleton_times times{100ms, 500ms};
  f.start(times);
  auto instance = first;
  const auto fail_after = [&](duration run) {
    f.pass(run);
    f.host.on_exited(f.now, instance, true, "boom");
    const auto news = f.take_one<out::backing_off>();
    CHECK(f.host.failures_of(f.now, f.name, grant)
          == singleton_failures{news.failures,
                                std::chrono::duration_cast<std::chrono::milliseconds>(news.pause),
                                "boom"});
    f.pass(news.pause - 1us);
    CHECK(f.take<out::spawn>().empty());
    f.pass(1us);
    f.take_one<out::spawn>();
    instance = instance.next();
    f.host.on_spawned(f.now, f.name, grant, instance, times);
    CHECK(f.take_one<out::restarted>().failures == news.failures);
    return news.pause;
  };
  for (const duration pause : {100ms, 200ms, 400ms, 500ms, 500ms})
    CHECK(fail_after(499ms) == pause);
  CHECK(f.host.failures_of(f.now + 500ms, f.name, grant) == singleton_failures{});
  CHECK(fail_after(500ms) == 100ms);
  CHECK(f.take<out::started>().empty());
  f.host.on_exited(f.now, instance, false, "done");
  CHECK_FALSE(f.take_one<out::ended>().failed);
  CHECK(f.host.empty());
}

TEST_CASE("singleton host: a request for the handle waits for the next instance") {
  fixture f;
  f.start();
  f.host.on_terminating(first);
  f.ask(alice);
  f.host.on_exited(f.now, first, true, "boom");
  f.ask(bob);
  f.host.on_peer_gone(f.now, bob);
  f.wake();
  f.host.on_spawn_failed(f.now, f.name, grant, "no luck");
  CHECK(f.wake() == 200ms);
  CHECK(f.take<out::give_handle>().empty());
  f.host.on_spawned(f.now, f.name, grant, second, {});
  const auto given = f.take_one<out::give_handle>();
  CHECK((given.peer == alice && given.instance == second));
  CHECK(f.take<out::deny_handle>().empty());
}

TEST_CASE("singleton host: no peer gets the handle of an instance that is ending") {
  fixture f;
  f.start();
  SUBCASE("it is being killed") {
    f.host.on_stop(f.now, first, stop_reason::leave, "it leaves");
  }
  SUBCASE("it has begun to exit") {
    f.host.on_terminating(first);
  }
  f.ask(alice);
  CHECK(f.take<out::give_handle>().empty());
  f.host.on_exited(f.now, first, false, "done");
  CHECK(f.take_one<out::deny_handle>().peer == alice);
}

TEST_CASE("singleton host: a stop ends a singleton in every state") {
  fixture f;
  f.start();
  const auto stop = [&f] { f.host.on_stop(f.now, first, stop_reason::leave, "it leaves"); };
  SUBCASE("running") {
    stop();
    CHECK(f.take_one<out::kill>().reason == stop_reason::leave);
    f.host.on_exited(f.now, first, true, "killed");
  }
  SUBCASE("backing off") {
    f.host.on_exited(f.now, first, true, "boom");
    f.ask(alice);
    stop();
    f.take_one<out::deny_handle>();
  }
  SUBCASE("restarting") {
    f.host.on_exited(f.now, first, true, "boom");
    f.wake();
    stop();
    CHECK(f.take<out::ended>().empty());
    f.host.on_spawned(f.now, f.name, grant, second, {});
    CHECK(f.take_one<out::kill>().instance == second);
    f.host.on_exited(f.now, second, true, "killed");
  }
  SUBCASE("waiting for a peer") {
    f.ask(alice);
    f.hand_over();
    stop();
    f.take_one<out::kill>();
    f.host.on_exited(f.now, first, true, "killed");
  }
  CHECK(f.take_one<out::ended>().failed);
  CHECK(f.host.empty());
}

TEST_CASE("singleton host: a hand-over waits for peers, then for requests, then for the exit") {
  fixture f;
  f.start();
  f.ask(alice);
  f.ask(bob);
  f.hand_over();
  f.hand_over();
  CHECK(f.take_one<out::handing_over>().peers == 2);
  CHECK(f.take<out::ask_to_let_go>().size() == 2);
  f.ask(peer_id{3});
  f.take_one<out::deny_handle>();
  f.host.on_let_go(f.now, alice, f.name, grant);
  CHECK(f.take<out::check_requests>().empty());
  f.host.on_peer_gone(f.now, bob);
  f.take_one<out::check_requests>();
  const auto released = f.now;
  f.host.on_requests_checked(f.now, first, work_left::waiting);
  CHECK(f.take<out::ask_to_exit>().empty());
  SUBCASE("it answers") {
    CHECK(f.wake() == 1ms);
    CHECK_FALSE(f.exit().requests_open);
  }
  SUBCASE("it never answers") {
    for (int checks = 0; f.now - released < 30s; ++checks) {
      REQUIRE(checks < 50);
      f.wake();
      f.host.on_requests_checked(f.now, f.take_one<out::check_requests>().instance,
                                 work_left::waiting);
    }
    CHECK(f.now - released == 30s);
    CHECK(f.take_one<out::ask_to_exit>().requests_open);
  }
  const auto asked = f.now;
  f.ignore_exit_message();
  CHECK(f.now - asked == 32500ms);
  CHECK(f.take_one<out::kill>().overdue);
  f.host.on_exited(f.now, first, true, "killed");
  f.take_one<out::ended>();
  CHECK(f.host.empty());
}

TEST_CASE("singleton host: a hand-over ends a singleton that has failed") {
  fixture f;
  f.start();
  f.host.on_exited(f.now, first, true, "boom");
  f.ask(alice);
  SUBCASE("in its back-off") {
    f.host.on_hand_over(f.now, {f.name, grant, stop_reason::stop});
    f.pass(1s);
    CHECK(f.take<out::spawn>().empty());
    CHECK(f.take<out::ended>().empty());
    f.host.on_let_go(f.now, alice, f.name, grant);
  }
  SUBCASE("while it restarts") {
    f.wake();
    f.host.on_hand_over(f.now, {f.name, grant, stop_reason::stop});
    f.host.on_let_go(f.now, alice, f.name, grant);
    f.host.on_spawned(f.now, f.name, grant, second, {});
    CHECK(f.exit().reason == stop_reason::stop);
    f.host.on_exited(f.now, second, false, "done");
  }
  f.take_one<out::deny_handle>();
  CHECK_FALSE(f.take_one<out::ended>().failed);
  CHECK(f.host.empty());
}

TEST_CASE("singleton host: a silent peer times out, and a busy one does not") {
  fixture f{{.open_let_gos = 2}};
  for (std::uint64_t number = 1; number <= 3; ++number) {
    f.start({}, number);
    f.ask(alice, number);
    f.hand_over(number);
  }
  CHECK(f.take<out::ask_to_let_go>().size() == 2);
  f.pass(4s);
  f.host.on_let_go(f.now, alice, name_of(1), grant);
  CHECK(f.take_one<out::ask_to_let_go>().name == name_of(3));
  CHECK(f.exit().instance == first);
  f.host.on_exited(f.now, first, false, "end");
  f.pass(5s - 1us);
  CHECK(f.take<out::peer_timed_out>().empty());
  f.pass(1us);
  CHECK(f.take<out::peer_timed_out>().size() == 2);
  CHECK(f.take<out::check_requests>().size() == 2);
}

TEST_CASE("singleton host: an instance is passivated when it has been idle for its timeout") {
  fixture f;
  f.start(idle_times);
  f.ask(alice);
  const auto check = [&f](bool active) {
    CHECK(f.wake() == 2s);
    f.host.on_idle_checked(f.now, f.take_one<out::check_idle>().instance, active);
  };
  for (const bool active : {false, false, false, true, false, false, false})
    check(active);
  CHECK(f.take<out::handing_over>().empty());
  check(false);
  CHECK(f.take_one<out::handing_over>().reason == stop_reason::idle);
  f.take_one<out::ask_to_let_go>();
  f.host.on_let_go(f.now, alice, f.name, grant);
  CHECK(f.exit().reason == stop_reason::idle);
  f.host.on_exited(f.now, first, false, "user_shutdown");
  CHECK(f.take_one<out::ended>().reason == session::ended_idle);
  CHECK(f.host.empty());
}

TEST_CASE("R5: an idle instance serves others while the link of a caller is behind") {
  fixture f;
  f.answers_probes = false;
  for (const std::uint64_t number : {1U, 2U}) {
    f.start(idle_times, number);
    f.ask(alice, number);
  }
  f.pass(8s);
  f.pass(3s);
  f.answer_probes();
  CHECK(f.take_one<out::ask_to_let_go>().grant == out::probe_token);
  CHECK(f.take<out::check_idle>().empty());
  f.ask(bob, 2);
  CHECK(f.take<out::give_handle>().size() == 3);
  SUBCASE("until it has caught up") {
    f.host.on_let_go(f.now, alice, f.name, out::probe_token);
  }
  SUBCASE("or has ended") {
    f.host.on_peer_gone(f.now, alice);
  }
  f.pass(0s);
  f.host.on_idle_checked(f.now, f.take_one<out::check_idle>().instance, false);
  CHECK(f.take_one<out::handing_over>().instance == first);
}

TEST_CASE("R5: the answer to a probe does not shorten a back-off") {
  fixture f;
  f.answers_probes = false;
  f.start(idle_times);
  f.ask(alice);
  f.pass(8s);
  f.host.on_exited(f.now, first, true, "boom");
  f.answer_probes();
  CHECK(f.take<out::spawn>().empty());
  CHECK(f.wake() == idle_times.min_backoff);
}

TEST_CASE("R5: a passivation waits for a slow node and a long backlog") {
  fixture f;
  f.start();
  f.ask(alice);
  f.host.on_retire(f.now, first);
  f.pass(1h);
  REQUIRE(f.take<out::peer_timed_out>().empty());
  SUBCASE("but not for ever for a reply") {
    f.host.on_let_go(f.now, alice, f.name, grant);
    f.pass(1h);
    for (const auto work : {work_left::backlog, work_left::waiting, work_left::backlog}) {
      f.host.on_requests_checked(f.now, first, work);
      CHECK(f.take<out::ask_to_exit>().empty());
      f.pass(15s);
    }
    f.host.on_requests_checked(f.now, first, work_left::waiting);
    CHECK(f.take_one<out::ask_to_exit>().requests_open);
  }
  SUBCASE("unless it becomes a move") {
    f.hand_over();
    f.pass(5s);
    f.take_one<out::peer_timed_out>();
  }
  SUBCASE("unless its node leaves") {
    f.host.on_leaving(f.now, 10s);
    f.pass(8s);
    f.exit();
    f.host.on_exited(f.now, first, false, "end");
    CHECK(f.take_one<out::ended>().reason.starts_with(session::ended_with_loss));
  }
}

TEST_CASE("R5: a passivation kills an instance that stays in one await") {
  fixture f;
  f.start();
  auto since = f.now;
  f.pass(1h);
  f.host.on_stalled(f.now, first, since, stall_cause::await); // It is not being handed over.
  f.host.on_retire(f.now, first);
  const auto is_killed_after = [&](duration time) {
    f.now += time;
    f.host.on_requests_checked(f.now, first, work_left::backlog);
    f.host.on_stalled(f.now, first, since, stall_cause::await);
    f.pass(0s);
    return !f.take<out::kill>().empty();
  };
  REQUIRE_FALSE(is_killed_after(29s));
  SUBCASE("from the start") {}
  SUBCASE("after it has made progress") {
    since = f.now;
    REQUIRE_FALSE(is_killed_after(29s));
  }
  f.host.on_stalled(f.now + 1h, first, since, stall_cause::handler);
  REQUIRE_FALSE(is_killed_after(0s));
  CHECK(is_killed_after(1s));
  f.host.on_exited(f.now, first, true, "killed");
  CHECK(f.take_one<out::ended>().reason.find("killed at move_timeout") != std::string::npos);
}

TEST_CASE("C5: an instance is not passivated if its alarm is due within the idle timeout") {
  const auto passivates = [](const session::alarm_reading& alarm) {
    fixture f;
    f.start(idle_times);
    f.pass(idle_times.idle_timeout);
    f.host.on_idle_checked(f.now, f.take_one<out::check_idle>().instance, false, alarm);
    return !f.take<out::handing_over>().empty();
  };
  CHECK_FALSE(passivates({.due_ms = 99'000, .now_ms = 100'000}));
  CHECK_FALSE(passivates({.due_ms = 108'000, .now_ms = 100'000}));
  CHECK(passivates({.due_ms = 108'001, .now_ms = 100'000}));
  CHECK(passivates({.due_ms = 0, .now_ms = 100'000}));
}

TEST_CASE("C18: a singleton in the spare room leaves it soon after its last message") {
  fixture f{{.capacity = 1}};
  f.start({.idle_timeout = 1h});
  f.start({.idle_timeout = 1h}, 2);
  f.ask(alice, 2);
  f.pass(100ms);
  f.host.on_idle_checked(f.now, f.take_one<out::check_idle>().instance, false);
  CHECK(f.take_one<out::handing_over>().instance == second);
}

TEST_CASE("C5: a full host passivates its longest unused instances, until a tenth is free") {
  fixture f{{.capacity = 20}};
  const auto passivated_after = [&f](duration time) {
    f.pass(time);
    for (const auto& check : f.take<out::check_idle>()) // The second is busy.
      f.host.on_idle_checked(f.now, check.instance, check.instance == second,
                             {.due_ms = 60'000, .now_ms = 1});
    std::vector<std::uint64_t> numbers;
    for (const auto& ending : f.take<out::handing_over>())
      numbers.push_back(ending.instance.value);
    return numbers;
  };
  using numbers = std::vector<std::uint64_t>;
  constexpr session::singleton_times long_idle{.idle_timeout = 1h};
  f.start(); // The first has no idle timeout.
  for (std::uint64_t number = 2; number < 20; ++number)
    f.start(long_idle, number);
  f.now += 1ms;
  f.ask(alice, 3);
  SUBCASE("they have been idle for long") {
    CHECK(passivated_after(2s).empty());
    f.start(long_idle, 20);
  }
  SUBCASE("they are new") {
    f.start(long_idle, 20);
    CHECK(passivated_after(998ms).empty());
  }
  CHECK(passivated_after(2ms) == numbers{4, 5});
  f.host.on_exited(f.now, local_actor_id{4}, false, {});
  f.host.on_exited(f.now, local_actor_id{5}, false, {});
  f.start(long_idle, 21);
  CHECK(passivated_after(5s).empty());
  f.start(long_idle, 22);
  CHECK(passivated_after(1ms).size() == 2);
}

TEST_CASE("singleton host: a new instance is not passivated before its first peer has come") {
  fixture f;
  SUBCASE("idle") {
    f.start({.idle_timeout = 1ms});
    CHECK(f.wake() == 5s);
    f.host.on_idle_checked(f.now, first, false);
  }
  SUBCASE("it retires, and no peer comes") {
    f.start();
    f.host.on_retire(f.now, first);
    CHECK(f.take<out::handing_over>().empty());
    CHECK(f.wake() == 5s);
  }
  SUBCASE("it retires, and a peer comes") {
    f.start();
    f.host.on_retire(f.now, first);
    f.ask(alice);
    f.take_one<out::give_handle>();
    f.take_one<out::ask_to_let_go>();
  }
  f.take_one<out::handing_over>();
}

TEST_CASE("singleton host: an order during a passivation changes only the reason") {
  fixture f;
  f.start();
  f.ask(alice);
  f.host.on_retire(f.now, first);
  f.hand_over();
  f.host.on_retire(f.now, first);
  f.take_one<out::ask_to_let_go>();
  f.host.on_let_go(f.now, alice, f.name, grant);
  CHECK(f.exit().reason == stop_reason::drain);
}

TEST_CASE("singleton host: many singletons are passivated in bounded steps, and leave nothing") {
  // With a quadratic step, this would take hours.
  constexpr std::uint64_t count = 20'000;
  const session::host_limits limits;
  fixture f;
  for (std::uint64_t number = 1; number <= count; ++number) {
    f.start(idle_times, number);
    f.ask(alice, number);
    f.ask(peer_id{10 + number}, number);
    f.host.on_peer_gone(f.now, peer_id{10 + number});
    REQUIRE(f.take<out::give_handle>().size() == 2);
  }
  f.now += 8s;
  for (std::uint64_t checked = 0; checked < count; checked += limits.timers_at_once) {
    f.pass(0s);
    const auto checks = f.take<out::check_idle>();
    REQUIRE(checks.size() == limits.timers_at_once);
    for (const auto& check : checks)
      f.host.on_idle_checked(f.now, check.instance, false);
    f.take<out::handing_over>();
  }
  for (std::uint64_t ended = 0; ended < count; ended += f.take<out::ended>().size()) {
    const auto asked = f.take<out::ask_to_let_go>();
    REQUIRE(asked.size() == limits.open_let_gos);
    for (const auto& question : asked)
      f.host.on_let_go(f.now, alice, question.name, grant);
    for (const auto& check : f.take<out::check_requests>())
      f.host.on_requests_checked(f.now, check.instance, work_left::none);
    for (const auto& exit : f.take<out::ask_to_exit>())
      f.host.on_exited(f.now, exit.instance, false, "");
  }
  CHECK(f.host.empty());
}

TEST_CASE("singleton host: the order of a drain has the bytes of release a24e44a") {
  const auto bytes = encode(hand_over_of_release{name_of(1), grant});
  CHECK(encode(registry::hand_over{name_of(1), grant}) == bytes);
  registry::hand_over order;
  CHECK((decode(bytes, order) && order.reason == stop_reason::drain));
  const auto stop = encode(registry::hand_over{name_of(1), grant, stop_reason::stop});
  CHECK((decode(stop, order) && order.reason == stop_reason::stop));
  hand_over_of_release old;
  CHECK((decode(stop, old) && old.grant == grant));
}

TEST_CASE("singleton host: inputs about an unknown singleton, instance or peer change nothing") {
  fixture f;
  f.start();
  f.ask(alice);
  f.take_one<out::give_handle>();
  f.host.on_exited(f.now, second, true, "boom");
  f.host.on_stop(f.now, second, stop_reason::leave, "it leaves");
  f.host.on_idle_checked(f.now, second, false);
  f.host.on_requests_checked(f.now, second, work_left::none);
  f.host.on_let_go(f.now, bob, f.name, grant);
  f.host.on_let_go(f.now, alice, name_of(2), grant);
  CHECK_FALSE(f.host.failures_of(f.now, name_of(2), grant));
  // Nor do answers to questions that were not asked.
  f.host.on_requests_checked(f.now, first, work_left::none);
  f.host.on_let_go(f.now, alice, f.name, grant);
  CHECK(f.host.take_output().empty());
  CHECK_FALSE(f.host.next_wake());
  f.hand_over();
  f.take_one<out::ask_to_let_go>();
  f.host.on_idle_checked(f.now, first, false);
  CHECK(f.take_one<out::handing_over>().reason == stop_reason::drain);
}

TEST_CASE("singleton host: an instance that retires is reported as passivated") {
  fixture f;
  f.start();
  f.ask(alice);
  f.host.on_retire(f.now, first);
  f.host.on_let_go(f.now, alice, f.name, grant);
  f.exit();
  f.host.on_exited(f.now, first, false, "user_shutdown");
  CHECK(f.take_one<out::ended>().reason == session::ended_retired);
}

TEST_CASE("singleton host: a peer's time begins when it is asked, and it is not asked in vain") {
  fixture f{{.open_let_gos = 1}};
  for (std::uint64_t number = 1; number <= 4; ++number) {
    f.start({}, number);
    f.ask(alice, number);
    f.hand_over(number);
  }
  f.host.on_exited(f.now, second, true, "boom");
  CHECK(f.take_one<out::ask_to_let_go>().name == name_of(1));
  for (const std::uint64_t next : {3U, 4U}) {
    f.pass(5s);
    f.take_one<out::peer_timed_out>();
    CHECK(f.take_one<out::ask_to_let_go>().name == name_of(next));
  }
}

namespace {

/// The instance of a hand-over waits for another actor, and bob holds back a request for it.
struct waiting_instance : fixture {
  const time_point began = now;

  waiting_instance() {
    start();
    hand_over();
    host.on_passage_request(now, bob, name, grant);
  }

  void answer_checks(work_left work) {
    for (const auto& check : take<out::check_requests>())
      host.on_requests_checked(now, first, work, check.round);
  }

  /// Bob lets go whenever he is asked, and wants the next passage.
  std::vector<std::pair<duration, passage_for>> passages_until_exit() {
    std::vector<std::pair<duration, passage_for>> passages;
    for (; now - began < 1min; wake()) {
      answer_checks(work_left::waiting);
      if (!take<out::ask_to_let_go>().empty()) {
        host.on_passage_request(now, bob, name, grant);
        host.on_let_go(now, bob, name, grant);
        answer_checks(work_left::waiting);
      }
      for (const auto& passage : take<out::open_passage>())
        passages.emplace_back(now - began, passage.senders);
      if (!take<out::ask_to_exit>().empty())
        break;
    }
    return passages;
  }
};

} // namespace

TEST_CASE_FIXTURE(waiting_instance, "R20: only a check behind the passage ends a hand-over") {
  answer_checks(work_left::backlog);
  CHECK(take<out::open_passage>().empty());
  wake();
  answer_checks(work_left::waiting);
  const auto passage = take_one<out::open_passage>();
  CHECK(passage.peer == bob);
  CHECK(passage.senders == passage_for::leaving_singletons);
  wake();
  answer_checks(work_left::none);
  take_one<out::ask_to_let_go>();
  host.on_let_go(now, bob, name, grant);
  host.on_requests_checked(now, first, work_left::none, 0);
  CHECK(take<out::ask_to_exit>().empty());
  answer_checks(work_left::none);
  CHECK_FALSE(take_one<out::ask_to_exit>().requests_open);
  host.on_passage_request(now, bob, name, grant);
  host.on_exited(now, first, false, "end");
  CHECK(host.empty());
}

TEST_CASE_FIXTURE(waiting_instance, "R20: a peer that is gone gets no passage") {
  host.on_peer_gone(now, bob);
  CHECK(passages_until_exit().empty());
  CHECK(now - began == 30s);
}

TEST_CASE_FIXTURE(waiting_instance,
                  "R20: other singletons pass ever more rarely, and their work gets its time") {
  const auto passages = passages_until_exit();
  duration last{};
  duration pause = 40ms;
  for (const auto& [at, senders] : passages) {
    if (senders != passage_for::all_singletons)
      continue;
    CHECK(at - std::exchange(last, at) >= std::exchange(pause, 2 * pause));
  }
  CHECK(last > 1500ms);
  CHECK(last <= 3s);
  CHECK(now - began > last + 30s);
  CHECK(now - began < last + 30100ms);
  CHECK(passages.back().first > 24s);
  CHECK(passages.size() < 80);
}

TEST_CASE("R20: the time for other singletons begins with their first passage") {
  const time_point began{1h};
  session::passage_plan plan{began, 5ms, 30s, generator{1}};
  const auto passage_after = [&](duration time) {
    const auto senders = plan.open(began + time);
    plan.on_closed(began + time);
    return senders;
  };
  CHECK((passage_after(0s) == passage_for::leaving_singletons));
  CHECK((passage_after(5s) == passage_for::all_singletons));
  CHECK((passage_after(8s) == passage_for::all_singletons));
  CHECK((passage_after(11s) == passage_for::leaving_singletons));
}

TEST_CASE_FIXTURE(waiting_instance,
                  "grace period: the exit message comes before its last quarter") {
  host.on_leaving(now, 8s);
  host.on_leaving(now, 1min);
  (void)passages_until_exit();
  CHECK(now - began == 6s);
}

TEST_CASE("grace period: it cuts short the wait for a silent peer, and the end says so") {
  fixture f;
  f.start();
  f.ask(alice);
  f.hand_over();
  f.host.on_leaving(f.now, 3s);
  CHECK(f.wake() == 2s);
  CHECK(f.wake() == 400ms);
  CHECK(f.exit().time_left == 600ms);
  f.host.on_exited(f.now, first, false, "end");
  CHECK(f.take_one<out::ended>().reason.starts_with(session::ended_with_loss));
}

TEST_CASE("grace period: a singleton that does not move gets an exit message, and stays placed") {
  fixture f;
  f.host.on_leaving(f.now, 9s);
  bool is_moved = false;
  SUBCASE("until the node leaves") {
    f.start();
    CHECK(f.wake() == 6s);
  }
  SUBCASE("it starts late, and a host joins") {
    f.wake();
    f.start();
    is_moved = true;
  }
  CHECK(f.exit().reason == stop_reason::drain);
  f.host.on_exited(f.now, first, false, "end");
  f.pass(1min);
  f.ask(alice);
  f.take_one<out::deny_handle>();
  CHECK(f.take<out::ended>().empty());
  is_moved ? f.hand_over() : f.host.on_stop(f.now, first, stop_reason::leave, "leave");
  CHECK(f.take_one<out::ended>().reason == "end");
  CHECK(f.host.empty());
}

TEST_CASE("grace period: without a successor, every singleton is handed over with no wait") {
  fixture f;
  f.start();
  f.order(2);
  f.host.on_leaving(f.now, 9s);
  f.host.on_no_successor(f.now);
  CHECK(f.wake() == 0s);
  f.exit();
  f.host.on_exited(f.now, first, false, "end");
  CHECK(f.host.has_instances()); // The second is being made.
  f.host.on_spawned(f.now, name_of(2), grant, second, {});
  f.exit();
  f.host.on_exited(f.now, second, false, "end");
  CHECK_FALSE(f.host.has_instances());
}

TEST_CASE("grace period: durable singletons start and serve until the plain ones have ended") {
  fixture f;
  f.host = session::host{{}, {"store"}};
  f.start();
  f.host.on_leaving(f.now, 16s);
  bool keeps_durable = false;
  bool is_stuck = false;
  SUBCASE("they follow at once") {}
  SUBCASE("the node first delivers its messages") {
    keeps_durable = true;
  }
  SUBCASE("a plain one does not quit") {
    is_stuck = true;
  }
  f.host.on_no_successor(f.now, keeps_durable);
  f.pass(0s);
  REQUIRE(f.exit().instance == first);
  registry::start_singleton order{name_of(2), grant, {}};
  order.spec.type = "store";
  f.host.on_start(order);
  f.host.on_spawned(f.now, name_of(2), grant, second, {});
  f.ask(alice, 2);
  f.take_one<out::give_handle>();
  if (is_stuck)
    f.pass(15s);
  else
    f.host.on_exited(f.now, first, false, "end");
  CHECK(f.host.is_handed_over(second) == !keeps_durable);
  f.host.on_no_successor(f.now);
  f.pass(100ms);
  CHECK(f.take_one<out::ask_to_let_go>().name == name_of(2));
  CHECK(f.take<out::peer_timed_out>().empty());
}

TEST_CASE("grace period: a lease that runs out shortens it") {
  fixture f{{.lease = 9s}};
  f.start();
  f.ask(alice);
  f.host.on_lease(f.now, 1s); // It does not leave yet.
  CHECK_FALSE(f.host.next_wake());
  f.host.on_leaving(f.now, 1min);
  f.host.on_lease(f.now, 8s);
  REQUIRE(f.wake() == 5s);
  f.host.on_lease(f.now, 9s); // Renewed.
  REQUIRE(f.wake() == 6s);
  CHECK(f.take<out::handing_over>().empty());
  duration left = 3s;
  bool is_renewed = false;
  SUBCASE("in time") {}
  SUBCASE("the voters come back") {
    is_renewed = true;
  }
  SUBCASE("the host hears of it late") {
    left = 1s;
  }
  f.host.on_lease(f.now, left);
  f.pass(0s);
  f.host.on_let_go(f.now, f.take_one<out::ask_to_let_go>().peer, f.name, grant);
  f.host.on_requests_checked(f.now, first, work_left::waiting);
  CHECK(f.take<out::ask_to_exit>().empty());
  f.pass(left / 2);
  f.host.on_lease(f.now, is_renewed ? 9s : left / 2);
  f.host.on_requests_checked(f.now, first, work_left::waiting);
  if (is_renewed)
    CHECK(f.take<out::ask_to_exit>().empty());
  else
    CHECK(f.take_one<out::ask_to_exit>().time_left == left / 2);
}

TEST_CASE("grace period: a lease that outlasts it, or has ended, changes nothing") {
  for (const duration left : {duration{3s}, duration{0s}}) {
    fixture f{{.lease = 9s}};
    f.start();
    f.host.on_leaving(f.now, 3s);
    f.host.on_lease(f.now, left);
    CHECK(f.wake() == 2s);
  }
}

TEST_CASE("late in a grace period: an instance that saves has its time, and an order still moves") {
  fixture f;
  f.start();
  f.start({}, 2);
  f.host.on_leaving(f.now, 9s);
  f.hand_over();
  f.exit();
  f.pass(6s);
  CHECK(f.take<out::kill>().empty());
  f.host.on_requests_checked(f.now, second, work_left::none);
  f.take_one<out::ask_to_exit>();
  f.hand_over(2);
  f.host.on_exited(f.now, second, false, "end");
  f.take_one<out::ended>();
}

TEST_CASE_FIXTURE(waiting_instance, "late in a grace period: no passage brings new work") {
  host.on_leaving(now, 4s);
  for (const auto& [at, senders] : passages_until_exit())
    CHECK((senders == passage_for::leaving_singletons || at <= 400ms));
}

TEST_CASE("singleton host: the end of a move names the node whose handle has overflowed") {
  fixture f;
  f.start();
  f.hand_over();
  CHECK(f.host.on_handle_overflow(f.name, grant, "web-1"));
  f.exit();
  f.host.on_exited(f.now, first, false, "end");
  CHECK(f.take_one<out::ended>().reason.starts_with(std::string{session::ended_with_loss}
                                                    + "node web-1 dropped"));
  CHECK_FALSE(f.host.on_handle_overflow(f.name, grant, "web-1"));
}

// -- offers (R22) ---------------------------------------------------------------------------------

namespace {

/// Alice has the handle, and the host has accepted an offer.
struct offered : fixture {
  static constexpr paxtor::index entry{20};

  offered() {
    start(idle_times);
    ask(alice);
    offer();
    REQUIRE(take_one<out::handing_over>().is_offered);
    REQUIRE(take_one<out::ask_to_let_go>().peer == alice);
  }

  void offer(const std::string& cost = {}) {
    host.on_hand_over(now, {name, grant, stop_reason::move, entry}, cost);
  }
  void let_go(peer_id peer = alice) { host.on_let_go(now, peer, name, grant); }
  void report(work_left work) {
    const auto checks = take<out::check_requests>();
    REQUIRE(!checks.empty());
    host.on_requests_checked(now, first, work, checks.back().round);
  }
  void ignore_exit() {
    let_go();
    exit();
    ignore_exit_message();
  }
  [[nodiscard]] bool serves() {
    (void)take<out::give_handle>();
    ask(bob);
    return take<out::give_handle>().size() == 1;
  }
};

} // namespace

TEST_CASE_FIXTURE(offered, "offer: it waits for a backlog of any length, and then moves") {
  let_go();
  for (int checks = 0; checks < 1000; ++checks) {
    report(work_left::backlog);
    wake();
    host.on_stalled(now, first, now - 5s, stall_cause::await); // Each message takes a while.
  }
  REQUIRE(now > time_point{1h} + 10min);
  report(work_left::waiting); // The wait for a reply begins only now.
  wake();
  report(work_left::none);
  CHECK(take<out::declined>().empty());
  CHECK_FALSE(take_one<out::ask_to_exit>().requests_open);
  host.on_exited(now, first, false, "end");
  CHECK(take_one<out::ended>().reason == "end");
  CHECK(host.empty());
}

TEST_CASE_FIXTURE(offered, "offer: it is called off where a move would cost something") {
  const auto began = now;
  duration expected = 2500ms;
  SUBCASE("a node is silent") {
    wake();
  }
  SUBCASE("it waits for a reply") {
    let_go();
    for (report(work_left::waiting); host.is_offered(first) && now < began + 1min;)
      wake(), report(work_left::waiting);
  }
  SUBCASE("it makes no progress") {
    let_go();
    report(work_left::backlog);
    while (host.is_offered(first) && now < began + 1min)
      host.on_stalled(now += 1s, first, began, stall_cause::handler);
    expected = 30s;
  }
  SUBCASE("a job has begun") {
    host.on_cost(now, first, "a job runs");
    expected = 0s;
  }
  SUBCASE("a handle has overflowed") {
    let_go();
    REQUIRE(host.on_handle_overflow(name, grant, "web-1"));
    report(work_left::backlog);
    expected = 0s;
  }
  SUBCASE("it does not quit") {
    ignore_exit();
    expected = 32500ms;
  }
  const auto declined = take_one<out::declined>();
  CHECK(declined.offer == entry);
  CHECK(declined.instance == first);
  CHECK(now - began == expected);
  CHECK(take<out::ask_to_exit>().empty());
  CHECK(take<out::kill>().empty());
  CHECK(take<out::peer_timed_out>().empty());
  CHECK(serves());
  // Its idle timer runs again.
  wake();
  take_one<out::check_idle>();
  host.on_exited(now, first, false, "end");
  CHECK(take_one<out::ended>().reason == "end");
  host.on_peer_gone(now, alice);
  CHECK(host.empty());
}

TEST_CASE_FIXTURE(offered, "offer: no handle opens while the exit message is in the mailbox") {
  let_go();
  exit();
  for (int checks = 0; checks < 100; ++checks)
    wake(), report(work_left::backlog);
  host.on_requests_checked(now, first, work_left::none, 0); // It is from before the exit message.
  wake(), report(work_left::backlog);
  wake(), report(work_left::backlog);
  CHECK(take<out::declined>().empty());
  CHECK(take<out::kill>().empty());
  const auto ordered_at = now;
  host.on_hand_over(now, {name, grant, stop_reason::drain});
  ignore_exit_message();
  take_one<out::kill>();
  CHECK(now - ordered_at == 32500ms);
}

TEST_CASE_FIXTURE(offered, "offer: the next one is declined before any handle closes") {
  std::string cost;
  SUBCASE("while a node is still silent") {
    wake();
  }
  SUBCASE("if it has ignored an exit message") {
    ignore_exit();
  }
  SUBCASE("if it has a cost") {
    let_go();
    host.on_cost(now, first, cost = "a job runs");
  }
  SUBCASE("if it has retired meanwhile") {
    let_go();
    host.on_retire(now, first);
    host.on_cost(now, first, "a job runs");
    CHECK(take_one<out::handing_over>().reason == stop_reason::retire);
  }
  SUBCASE("if its node leaves") {
    let_go();
    host.on_cost(now, first, "a job runs");
    host.on_leaving(now, 1h);
  }
  take_one<out::declined>();
  offer(cost);
  CHECK_FALSE(take_one<out::declined>().instance.valid());
  CHECK(take<out::handing_over>().empty());
}

TEST_CASE_FIXTURE(offered, "offer: a late answer counts for nothing, and its node is told again") {
  peer_id late = alice;
  SUBCASE("it had the handle") {}
  SUBCASE("it was denied the handle") {
    let_go();
    ask(late = bob);
    take_one<out::deny_handle>();
    CHECK(take_one<out::ask_to_let_go>().peer == bob);
  }
  host.on_cost(now, first, "a job runs");
  take_one<out::declined>();
  (void)take<out::check_requests>();
  let_go(late);
  CHECK_FALSE(take_one<out::declined>().offer.valid());

  ask(alice);
  offer();
  host.on_cost(now, first, "a job runs");
  (void)take<out::declined>();
  hand_over();
  let_go();
  CHECK(take<out::check_requests>().empty());
  CHECK(take<out::declined>().empty());
  let_go();
  take_one<out::check_requests>();
}

TEST_CASE_FIXTURE(fixture, "offer: a moved singleton has started when its function has returned") {
  registry::start_singleton moved{name, grant, {}};
  moved.spec.restart = registry::restart_policy::on_failure;
  moved.can_return = true;
  host.on_start(moved);
  host.on_spawned(now, name, grant, first, {}, true);
  host.on_start(moved);
  REQUIRE(take<out::started>().empty());
  std::size_t starts = 1;
  SUBCASE("it returns") {
    host.on_initialized(now, first);
  }
  SUBCASE("it quits") {
    host.on_exited(now, first, false, "end");
    take_one<out::ended>();
  }
  SUBCASE("the session ends first, and the agent must stop it") {
    host.on_session_over();
    host.on_stop(now, first, stop_reason::lease_lost, "fenced");
    take_one<out::kill>();
  }
  SUBCASE("it throws") {
    host.on_exited(now, first, true, "no password");
    CHECK(take_one<out::start_failed>().reason == "no password");
    CHECK(host.empty());
    starts = 0;
  }
  CHECK(take<out::started>().size() == starts);
}

TEST_CASE_FIXTURE(offered, "offer: its check does not count for the next hand-over") {
  let_go();
  const auto old = take_one<out::check_requests>();
  host.on_cost(now, first, "a job runs");
  hand_over();
  host.on_requests_checked(now, first, work_left::none, old.round);
  CHECK(take<out::ask_to_exit>().empty());
  report(work_left::none);
  take_one<out::ask_to_exit>();
}

TEST_CASE_FIXTURE(offered, "offer: an order or a leave makes an ordinary hand-over of it") {
  let_go();
  report(work_left::backlog);
  now += 1h;
  duration expected = 30s;
  SUBCASE("an operator's move") {
    host.on_hand_over(now, {name, grant, stop_reason::move});
  }
  SUBCASE("the end of a grace period") {
    host.on_leaving(now - 8s, 12s);
    expected = 1s;
  }
  const auto began = now;
  pass(0s);
  CHECK_FALSE(take_one<out::handing_over>().is_offered);
  host.on_cost(now, first, "a job runs");
  for (report(work_left::waiting); take<out::ask_to_exit>().empty() && now < began + 1min;)
    wake(), report(work_left::waiting);
  CHECK(now - began == expected);
  ignore_exit_message();
  take_one<out::kill>();
  CHECK(take<out::declined>().empty());
}

} // namespace host_test
