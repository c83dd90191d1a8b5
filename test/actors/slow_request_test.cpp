// The records of slow requests: their bounds, and where they say that the time has gone.

#include <algorithm>
#include <atomic>
#include <stdexcept>
#include <string>
#include <vector>

#include <paxtor/durable.hpp>

#include "actors/durable/request_timer.hpp"
#include "actors/node/cluster_activity.hpp"
#include "net/caf/runtime/instance_traffic.hpp"
#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"

namespace slow_request_test {

using namespace test;
using namespace test::puppets;
using paxtor::actors::slow_log;
using paxtor::actors::slow_request;

namespace {

using durable_int = paxtor::durable<int>;

/// Above the default threshold. The tests check only lower bounds.
void nap(self_ptr) {
  std::this_thread::sleep_for(1100ms);
}

std::atomic<bool> job_has_begun = false;
std::atomic<bool> job_may_go_on = true;

caf::expected<int> nap_job(const paxtor::once&, int naps) {
  job_has_begun = true;
  (void)eventually([] { return job_may_go_on.load(); });
  for (int i = 0; i < naps; ++i)
    nap(nullptr);
  return naps;
}

/// Its retries succeed at once, so only the failed try can leave a record.
std::atomic<bool> job_has_failed = false;

caf::expected<int> fail_slowly_once(const paxtor::once&, int result) {
  if (job_has_failed.exchange(true))
    return result;
  nap(nullptr);
  throw std::runtime_error{"as ordered"};
}

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_durable_type(cfg, "timed", [](durable_int* self) {
      if (self->key().as<std::string>() == "start" || self->state() < 0)
        nap(self);
      self->on_alarm([self](paxtor::wall_time) { nap(self); });
      return puppet(self);
    });
    const auto with_jobs = [](durable_int* self) {
      for (const auto* job : {"nap", "fail"})
        self->on_answer(
          job, [] {}, [](const caf::error&) {});
      return puppet(self);
    };
    paxtor::add_durable_type(
      cfg, "timed-jobs", with_jobs,
      {.jobs = {{"nap", nap_job}, {"fail", fail_slowly_once}}, .job_threads = 1});
  });
  return true;
}();

struct timed_stage : stage {
  /// Waits for a record of this key that has a second in this part.
  slow_request record_of(const char* key, std::uint64_t slow_request::*part) {
    const caf::scoped_actor self{*voter.sys};
    const auto members = wait<paxtor::member_list>(voter.api.members(self)).value;
    slow_request found;
    CAPTURE(key);
    REQUIRE(eventually([&] {
      for (const slow_request& slow : paxtor::actors::gather_activity(voter.api, members).slow)
        if (found.key.empty() && slow.key == paxtor::key{key}.text() && slow.*part >= 1000)
          found = slow;
      return !found.key.empty();
    }));
    return found;
  }
};

} // namespace

TEST_CASE("slow log: a period keeps one record for each of its worst keys, and counts the rest") {
  slow_log records;
  records.add({.key = "cause", .mailbox_ms = 8000});
  records.add({.key = "cause", .handler_ms = 1000, .at_ms = 1});
  records.add({.key = "cause", .mailbox_ms = 9000});
  for (std::uint64_t i = 0; i < 100; ++i)
    records.add({.key = std::to_string(i), .mailbox_ms = 2000 + i, .at_ms = 2 + i});
  const auto period = records.end_period(1000);
  REQUIRE(period.records.size() == slow_log::max_per_period);
  CHECK(period.records[0].handler_ms == 1000);
  CHECK(period.records[0].count == 3);
  CHECK(period.records[1].key == "96");
  CHECK(period.left_out == 96);
  CHECK(records.end_period(2000).records.empty());
}

TEST_CASE("slow log: a cause outlasts a flood of waits, but not a day") {
  slow_log records;
  const auto keep = [&](slow_request record) {
    records.add(std::move(record));
    records.end_period(0);
  };
  keep({.key = "other", .save_ms = 1000});
  keep({.key = "cause", .handler_ms = 3000});
  for (int i = 0; i < 200; ++i)
    keep({.key = "cause", .mailbox_ms = 5000});
  CHECK(records.kept().size() == 1 + slow_log::max_per_key);
  CHECK(records.kept().front().key == "other");
  for (int i = 0; i < 200; ++i)
    keep({.key = std::to_string(i), .save_ms = 5000});
  records.end_period(slow_log::kept_for_ms - 1);
  REQUIRE(records.kept().size() == slow_log::max_kept);
  CHECK(records.kept().front().handler_ms == 3000);
  CHECK(records.kept().back().key == "199");
  records.end_period(slow_log::kept_for_ms);
  CHECK(records.kept().empty());
}

TEST_CASE("slow log: the threshold is for the sum of the parts, and zero turns it off") {
  const paxtor::actors::type_meter meter{"t", true, 10ms};
  CHECK(meter.is_slow({1ms, 2ms, 3ms, 4ms}));
  CHECK_FALSE(meter.is_slow({1ms, 2ms, 3ms, 3ms}));
  CHECK_FALSE(paxtor::actors::type_meter{"t", true, 0ms}.is_slow({.handler = 1h}));
}

TEST_CASE("slow log: a start counts only for a first request that follows it at once") {
  const paxtor::actors::request_timer::moment zero{};
  paxtor::actors::request_timer timer;
  const auto times_of = [&](std::chrono::milliseconds arrival) {
    timer.begin(zero + arrival + 20ms, zero + arrival, {});
    return timer.end_handler(zero + arrival + 50ms).value().times;
  };
  timer.on_started(zero, zero + 700ms);
  const auto first = times_of(710ms);
  CHECK((first.start == 700ms && first.mailbox == 20ms && first.handler == 30ms));
  CHECK_FALSE(timer.end_handler(zero + 1s));
  CHECK(times_of(800ms).start.count() == 0);
  timer.on_started(zero, zero + 700ms);
  CHECK(times_of(5s).start.count() == 0);
}

TEST_CASE_FIXTURE(timed_stage, "slow request: a durable singleton says where the time has gone") {
  const auto named = [&](const char* key) { return host.api.name(key, "timed"); };
  const auto logged = logged_by([&] {
    REQUIRE(ask(voter.api.name("handler", "timed"), nap).ok());
    CHECK(record_of("handler", &slow_request::handler_ms).message
          == (paxtor::net::caf_version < 10000 ? "(get, i32)" : "(caf::get_atom, int32_t)"));
  });
  CHECK(logged.find("a request was slow") != std::string::npos);

  REQUIRE(ask(named("start")).ok());
  record_of("start", &slow_request::start_ms);

  tell(named("alarm"), [](self_ptr actor) {
    auto& durable = dynamic_cast<durable_int&>(*actor);
    durable.set_alarm(durable.now());
  });
  CHECK(record_of("alarm", &slow_request::handler_ms).message == "an alarm");

  // An await holds back the save and the mailbox, without being a slow handler.
  const auto helper = host.sys->spawn<caf::detached>(puppet);
  const auto await_step = [&](self_ptr actor, step run) {
    actor->request(helper, caf::infinite, caf::get_atom_v, message_for(std::move(run)))
      .await([](bool) {});
  };
  const auto edit = [&](self_ptr actor) {
    ++dynamic_cast<durable_int&>(*actor).edit();
    await_step(actor, [instance = caf::strong_actor_ptr{actor->ctrl()}](self_ptr napper) {
      if (eventually([&] { return paxtor::net::waits_for_message(instance); }))
        nap(napper);
    });
  };
  REQUIRE(ask(named("save"), edit).ok());
  record_of("save", &slow_request::save_ms);

  const gate busy;
  const auto waiting = named("mailbox");
  REQUIRE(ask(waiting, [&](self_ptr actor) { await_step(actor, busy.wait()); }).ok());
  const caf::scoped_actor self{*host.sys};
  auto request = self->request(waiting, patience, caf::get_atom_v, message_for({}));
  nap(nullptr);
  busy.open();
  REQUIRE(answer_of<bool>(request).ok());
  record_of("mailbox", &slow_request::mailbox_ms);

  drain();
  record_of("handler", &slow_request::handler_ms);
}

TEST_CASE_FIXTURE(timed_stage, "slow request: a plain singleton is sampled") {
  const gate busy;
  const auto plain = voter.api.name("plain", "puppet");
  busy.hold(plain);
  const caf::scoped_actor self{*voter.sys};
  REQUIRE(eventually([&] {
    const auto why = wait<paxtor::lock_report>(voter.api.why(self, "plain")).value.singleton;
    return why && !why->problem.empty();
  }));
  busy.open();
  CHECK(record_of("plain", &slow_request::handler_ms).message == "a sample");
}

TEST_CASE("slow log: it counts all requests of a key that it leaves out") {
  slow_log records;
  for (int i = 0; i < 3; ++i)
    records.add({.key = "waits", .mailbox_ms = 1000});
  for (std::size_t i = 0; i < slow_log::max_per_period; ++i)
    records.add({.key = std::to_string(i), .handler_ms = 1000});
  CHECK(records.end_period(0).left_out == 3);
}

TEST_CASE("slow log: the newest record of any host comes first") {
  paxtor::actors::cluster_activity all;
  for (const std::uint64_t at_ms : {1U, 3U, 2U}) {
    paxtor::actors::host_activity answer;
    answer.types.emplace_back().slow.push_back({.key = "1", .at_ms = at_ms});
    all.add("h" + std::to_string(at_ms), answer);
  }
  REQUIRE(all.slow.size() == 3);
  CHECK(std::ranges::is_sorted(all.slow, std::greater{}, &slow_request::at_ms));
}

TEST_CASE_FIXTURE(timed_stage, "slow request: a slow start counts once") {
  const auto began = std::chrono::steady_clock::now();
  REQUIRE(ask(host.api.name("start", "timed")).ok());
  const auto seconds = (std::chrono::steady_clock::now() - began) / 1s;
  // On a slow machine the request may have taken another second.
  CHECK(std::cmp_less_equal(record_of("start", &slow_request::start_ms).count, seconds));
}

TEST_CASE_FIXTURE(timed_stage, "slow request: a postponed function counts as a start") {
  // No host has that type. So the key starts again only to send, without its function.
  const auto nobody = host.api.name("nobody", "no-such-type");
  auto& visitor = cluster.add(cluster.client_options("visitor", false));
  const auto sender = visitor.api.name("sender", "timed");
  const auto first_token = context_of(sender).token();
  caf::actor instance;
  REQUIRE(ask(sender, [&](self_ptr actor) {
            instance = caf::actor{actor};
            auto& durable = dynamic_cast<durable_int&>(*actor);
            durable.edit() = -1;
            durable.send_durably(nobody, 0);
          }).ok());
  visitor.api.leave(); // Its handle would keep the singleton wanted.
  caf::anon_send_exit(instance, caf::exit_reason::user_shutdown);
  const caf::scoped_actor self{*voter.sys};
  REQUIRE(eventually([&] {
    const auto why = wait<paxtor::lock_report>(voter.api.why(self, "sender")).value.singleton;
    return why && why->state == paxtor::singleton_state::running && why->token > first_token;
  }));
  REQUIRE(ask(voter.api.name("sender", "timed")).ok());
  record_of("sender", &slow_request::start_ms);
}

TEST_CASE_FIXTURE(timed_stage,
                  "slow request: it has a record if its instance dies before the save") {
  CHECK_FALSE(ask(host.api.name("dies", "timed"), [](self_ptr actor) {
                nap(actor);
                ++dynamic_cast<durable_int&>(*actor).edit();
                actor->quit(caf::exit_reason::kill); // CAF's own, which does not wait for the save.
              }).ok());
  record_of("dies", &slow_request::handler_ms);
}

TEST_CASE_FIXTURE(timed_stage, "slow request: a job has a record, with its wait for a thread") {
  const auto run_job = [&](const char* key, int naps) {
    const auto singleton = host.api.name(key, "timed-jobs");
    REQUIRE(ask(singleton, [naps](self_ptr actor) {
              dynamic_cast<durable_int&>(*actor).run_job("nap", naps);
            }).ok());
    REQUIRE(ask(singleton).ok()); // The turn that has submitted the job is over.
  };
  job_has_begun = job_may_go_on = false;
  run_job("runs", 1);
  REQUIRE(eventually([] { return job_has_begun.load(); }));
  run_job("waits", 0);
  job_may_go_on = true;
  CHECK(record_of("runs", &slow_request::handler_ms).message == "the job 'nap'");
  CHECK(record_of("waits", &slow_request::mailbox_ms).message == "the job 'nap'");
}

TEST_CASE_FIXTURE(timed_stage, "slow request: a job that throws has a record too") {
  job_has_failed = false;
  REQUIRE(ask(host.api.name("fails", "timed-jobs"), [](self_ptr actor) {
            dynamic_cast<durable_int&>(*actor).run_job("fail", 0);
          }).ok());
  CHECK(record_of("fails", &slow_request::handler_ms).message == "the job 'fail'");
}

TEST_CASE("slow log: slow jobs do not push out a slow handler") {
  slow_log records;
  records.add({.key = "0", .message = "(int)", .handler_ms = 1000});
  for (std::size_t i = 0; i < 2 * slow_log::max_per_period; ++i)
    records.add({.key = std::to_string(i), .message = "the job 'pay'", .handler_ms = 9000});
  CHECK(std::ranges::count(records.end_period(0).records, "(int)", &slow_request::message) == 1);
}

} // namespace slow_request_test
