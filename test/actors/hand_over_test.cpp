// Hand-overs of a busy service: singletons that call each other, pollers, and a short grace period.

#include <future>
#include <map>

#include <paxtor/durable.hpp>

#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"

namespace hand_over_test {

using namespace test;
using namespace test::puppets;
using paxtor::errc;

namespace {

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    const auto durable = [](paxtor::durable<int>* self) { return puppet(self); };
    const paxtor::actor_type_options ready{.quits_when_ready = true};
    paxtor::add_actor_type(cfg, "ready", puppet, ready);
    paxtor::add_actor_type<puppet_class, int, int>(cfg, "ready-class", {.quits_when_ready = true});
    paxtor::add_durable_type(cfg, "saver", durable);
    paxtor::add_durable_type(cfg, "ready-saver", durable, {.quits_when_ready = true});
  });
  return true;
}();

caf::actor named(self_ptr self, const std::string& key, const std::string& type = "puppet") {
  return paxtor::cluster::of(self->system()).name(key, type);
}

/// The actor has a request open until the gate opens, and then takes the step.
void wait_behind(const gate& slow, const caf::actor& actor, const step& then = {}) {
  REQUIRE(ask(actor, [&](self_ptr self) {
            self
              ->request(self->spawn<caf::detached + caf::hidden>(puppet), caf::infinite,
                        caf::get_atom_v, message_for(slow.wait()))
              .then([self, next = message_for(then)](bool) { run_step(self, next); });
          }).ok());
}

/// Runs `there` in the singleton, and then `answered` in the caller.
step call(const std::string& key, const std::string& type, const step& there,
          const step& answered) {
  return [=](self_ptr self) {
    self->request(named(self, key, type), caf::infinite, caf::get_atom_v, message_for(there))
      .then([self, answered](bool) { answered(self); });
  };
}

/// A stage whose move timeout no test can wait for.
struct deploy : stage {
  deploy() : stage(1h) {}

  node& add_host(const std::string& name,
                 const std::function<void(paxtor::node_options&)>& change = {}) {
    auto options = cluster.client_options(name);
    options.move_timeout = 1h;
    if (change)
      change(options);
    return cluster.add(options);
  }

  [[nodiscard]] std::string why(const std::string& key) const {
    const caf::scoped_actor self{*voter.sys};
    const auto report = wait<paxtor::lock_report>(voter.api.why(self, key)).value;
    return report.singleton ? report.singleton->problem : "";
  }

  /// Returns when the handles of its callers are closed, and the host has seen its open request.
  void await_closed(const std::string& key) const {
    REQUIRE(eventually([&] { return why(key).find("quits_when_ready") != std::string::npos; }));
  }

  [[nodiscard]] bool history_has(const std::string& key, const std::string& text) const {
    const caf::scoped_actor self{*voter.sys};
    return eventually([&] {
      const auto history = wait<paxtor::key_history>(voter.api.history(self, key)).value;
      return nlohmann::json(history).dump().find(text) != std::string::npos;
    });
  }

  static std::future<errc> leave(node& leaver, std::chrono::milliseconds grace = 1h) {
    return std::async(std::launch::async, [&leaver, grace] {
      return paxtor::code_of(leaver.api.drain_and_leave(grace));
    });
  }

  void await_jobs(int count) const {
    REQUIRE(eventually([&] { return jobs == count; }));
  }
};

} // namespace

TEST_CASE_FIXTURE(deploy, "hand-over: singletons that call each other do not block their drain") {
  std::string type = "puppet";
  int count = 2;
  bool has_handles = true;
  SUBCASE("a pair") {}
  SUBCASE("one that calls itself") {
    count = 1;
  }
  SUBCASE("a ring of three, with its first calls") {
    count = 3, has_handles = false;
  }
  SUBCASE("a durable pair") {
    type = "saver";
  }
  const gate slow;
  const auto key = [&](int number) { return "k" + std::to_string(number % count); };
  for (int i = 0; i < count; ++i)
    wait_behind(slow, (has_handles ? host : voter).api.name(key(i), type),
                call(key(i + 1), type, {}, job));
  drain();
  for (int i = 0; i < count; ++i)
    await_closed(key(i));
  slow.open();
  await_jobs(count);
  CHECK(leave(host).get() == errc::none);
}

TEST_CASE_FIXTURE(deploy, "hand-over: two hosts that drain at once serve each other") {
  const gate slow;
  wait_behind(slow, voter.api.name("left", "puppet"), call("right", "puppet", {}, job));
  drain();
  await_closed("left");
  auto& other = add_host("other");
  wait_behind(slow, voter.api.name("right", "puppet"), call("left", "puppet", {}, job));
  auto left = leave(other, 2 * patience);
  await_closed("right");
  slow.open();
  await_jobs(2);
  CHECK(left.get() == errc::none);
}

TEST_CASE_FIXTURE(deploy, "hand-over: a singleton's request passes in every form") {
  const auto handle = voter.api.name("k", "puppet");
  const auto token = context_of(handle).token();
  const step count_in_old = [&](self_ptr self) {
    jobs += paxtor::singleton_context::of(self).token() == token ? 1 : 100;
  };
  const auto request = call("k", "puppet", count_in_old, [](self_ptr) {});
  const auto child = child_of(handle);
  const gate slow;
  wait_behind(slow, handle);
  drain();
  await_closed("k");
  const caf::scoped_actor outsider{*host.sys};
  SUBCASE("of a singleton that stays") {
    tell(voter.api.name("stays", "puppet"), request);
  }
  SUBCASE("of a child") {
    tell(child, request);
  }
  SUBCASE("request_retrying") {
    tell(child, [&](self_ptr self) {
      host.api
        .request_retrying(self, named(self, "k"), patience, caf::get_atom_v,
                          message_for(count_in_old))
        .then([](bool) {});
    });
  }
  SUBCASE("delegated") {
    (void)outsider->request(child, patience, message_for([&](self_ptr self) {
                              self->make_response_promise().delegate(
                                named(self, "k"), caf::get_atom_v, message_for(count_in_old));
                            }));
  }
  await_jobs(1);
}

TEST_CASE_FIXTURE(deploy, "hand-over: a child may await its own singleton") {
  const auto child = child_of(voter.api.name("k", "puppet"));
  const gate busy;
  tell(child, [&, held = busy.wait()](self_ptr self) {
    held(self);
    self->request(named(self, "k"), caf::infinite, caf::get_atom_v, message_for({}))
      .await([this](bool) { ++jobs; });
  });
  busy.await_arrival();
  drain();
  REQUIRE(eventually([&] { return why("k").find("backlog") != std::string::npos; }));
  busy.open();
  await_jobs(1);
}

TEST_CASE_FIXTURE(deploy, "hand-over: a passage takes all earlier one-way messages along") {
  drain();
  auto& leaver = add_host("leaver");
  const auto handle = leaver.api.name("k", "puppet");
  const auto token = context_of(handle).token();
  const auto child = child_of(handle);
  std::string seen;
  const auto note = [&](char letter) {
    return [&, letter](self_ptr self) {
      seen += letter;
      seen += paxtor::singleton_context::of(self).token() == token ? " old, " : " new, ";
      ++jobs;
    };
  };
  const gate slow;
  wait_behind(slow, handle);
  const caf::scoped_actor outsider{*leaver.sys};
  REQUIRE(wait<paxtor::drain_report>(paxtor::admin{leaver.api}.drain(outsider, "leaver")).ok());
  await_closed("k");
  outsider->send(handle, message_for(note('w')));
  (void)outsider->request(handle, patience, caf::get_atom_v, message_for(note('x')));
  // More than one part of a backlog.
  constexpr int many = 2500;
  REQUIRE(ask(child, [&](self_ptr self) {
            tell(handle, job, many);
            tell(handle, note('a'));
            call("k", "puppet", note('b'), [](self_ptr) {})(self);
            tell(handle, note('c'));
          }).ok());
  await_jobs(many + 3);
  slow.open();
  await_jobs(many + 5);
  CHECK(seen == "w old, a old, b old, x new, c new, ");
}

TEST_CASE_FIXTURE(deploy, "hand-over: quits_when_ready ignores its own open requests") {
  const gate never;
  const auto poller = voter.api.name("poller", "ready");
  const auto child = child_of(poller);
  for (const auto& actor : {poller, child, voter.api.name("durable", "ready-saver"),
                            voter.api.name("class", "ready-class",
                                           caf::make_message(message_for({}), message_for({})))})
    wait_behind(never, actor);
  tell(poller, job, 100);
  CHECK(leave(host, patience).get() == errc::none);
  await_jobs(100);
  CHECK(history_has("poller", "asked to end: drain"));
}

TEST_CASE_FIXTURE(deploy, "hand-over: with quits_when_ready, the instance chooses when it ends") {
  const auto handle = voter.api.name("k", "ready");
  const gate slow;
  wait_behind(slow, handle, [](self_ptr self) { self->quit(); });
  REQUIRE(ask(handle, [&](self_ptr self) {
            self->set_exit_handler([this](caf::exit_msg&) { ++jobs; });
          }).ok());
  drain();
  await_jobs(1);
  CHECK(eventually([&] { return why("k").find("to quit") != std::string::npos; }));
  slow.open();
  CHECK(leave(host).get() == errc::none);
}

TEST_CASE_FIXTURE(deploy, "hand-over: quits_when_ready waits for a held request") {
  const auto handle = voter.api.name("k", "ready");
  const gate busy;
  busy.hold(handle);
  tell(handle, call("k", "ready", {}, job));
  drain();
  REQUIRE(eventually([&] { return why("k").find("backlog") != std::string::npos; }));
  busy.open();
  await_jobs(1);
}

TEST_CASE_FIXTURE(deploy, "hand-over: the exit message comes within the grace period") {
  drain();
  auto& leaver = add_host("leaver", [](auto& options) { options.labels = {"disk=ssd"}; });
  const gate never;
  // The second has no other host.
  for (const auto& handle :
       {voter.api.name("waits", "puppet"),
        voter.api.name("stays", "puppet", {}, {.labels = {{"disk", "ssd"}}})}) {
    wait_behind(never, handle);
    REQUIRE(ask(handle, [&](self_ptr self) {
              self->set_exit_handler([this, self](caf::exit_msg& exit) {
                jobs += paxtor::singleton_context::of(self).valid() ? 1 : 0;
                self->quit(exit.reason);
              });
            }).ok());
  }
  CHECK(leave(leaver, 16s).get() == errc::timed_out);
  CHECK(jobs == 2);
}

TEST_CASE_FIXTURE(deploy, "hand-over: the log of a stop that runs out of time says what is lost") {
  const gate never;
  wait_behind(never, voter.api.name("polls", "puppet"));
  REQUIRE(ask(voter.api.name("stubborn", "puppet"), [](self_ptr self) {
            self->set_exit_handler([](caf::exit_msg&) {});
          }).ok());
  const auto log = logged_by([&] { CHECK(leave(host, 8s).get() == errc::timed_out); });
  const auto has_line = [&log](const std::string& text, const std::string& key) {
    const auto at = log.find(text);
    return at != std::string::npos && log.find(key, at) < log.find('\n', at);
  };
  CAPTURE(log);
  CHECK(has_line("has lost work", "polls"));
  CHECK(has_line("because its node must stop", "stubborn"));
}

namespace {

/// A stage whose move timeout is shorter than the work of its instances.
struct short_timeout : stage {
  short_timeout() : stage(2s) {}

  [[nodiscard]] paxtor::drain_report drained() {
    const caf::scoped_actor self{*voter.sys};
    paxtor::drain_report report;
    REQUIRE(eventually([&] {
      report = wait<paxtor::drain_report>(paxtor::admin{voter.api}.drain(self, "host")).value;
      return report.drained && report.singletons == 0;
    }));
    return report;
  }

  static caf::actor helper_of(self_ptr self) {
    return self->spawn<caf::detached + caf::hidden>(puppet);
  }

  static void nap(self_ptr /*self*/) { std::this_thread::sleep_for(100ms); }

  static void await_for_ever(self_ptr self, const caf::actor& helper) {
    self->request(helper, caf::infinite, caf::get_atom_v, message_for(nap)).await([=](bool) {
      await_for_ever(self, helper);
    });
  }

  static void feed_itself(self_ptr self) {
    std::this_thread::sleep_for(1ms);
    self->send(self, message_for(feed_itself));
  }
};

} // namespace

TEST_CASE_FIXTURE(short_timeout, "hand-over: a drain cuts off no instance that makes progress") {
  constexpr int count = 80;
  const step slow_job = [this](self_ptr self) { nap(self), ++jobs; };
  const step awaited_job = [this](self_ptr self) {
    self->request(helper_of(self), caf::infinite, caf::get_atom_v, message_for(nap))
      .await([this](bool) { ++jobs; });
  };
  const auto begin = [&](const std::string& key, const step& work) {
    REQUIRE(ask(voter.api.name(key, "puppet"), work).ok());
  };
  begin("backlog", [&](self_ptr self) { tell(named(self, "backlog"), slow_job, count); });
  begin("requests", [&](self_ptr self) {
    const auto helper = helper_of(self);
    for (int i = 0; i < count; ++i)
      self->request(helper, caf::infinite, caf::get_atom_v, message_for(nap)).then([this](bool) {
        ++jobs;
      });
  });
  begin("waits for its child", [&](self_ptr self) {
    const auto child = adopt_puppet(self);
    tell(child, slow_job, count);
    self->request(child, caf::infinite, caf::get_atom_v, message_for({})).then([](bool) {});
  });
  begin("its child awaits", [&](self_ptr self) { tell(adopt_puppet(self), awaited_job, count); });
  begin("last writes", [&](self_ptr self) {
    self->set_exit_handler([&, self, child = adopt_puppet(self)](caf::exit_msg&) {
      tell(child, slow_job, count);
      self->request(child, caf::infinite, caf::get_atom_v, message_for({})).then([self](bool) {
        self->quit();
      });
    });
  });
  CHECK(drained().lost == 0);
  CHECK(jobs == 5 * count);
}

TEST_CASE_FIXTURE(short_timeout, "hand-over: endless work has an end, and the drain tells a loss") {
  const gate never;
  const auto begin = [&](const std::string& key, const step& work) {
    REQUIRE(ask(voter.api.name(key, "puppet"), work).ok());
  };
  begin("feeds itself", feed_itself);
  begin("awaits", [](self_ptr self) { await_for_ever(self, helper_of(self)); });
  begin("child", [&](self_ptr self) {
    tell(adopt_puppet(self), [](self_ptr child) { await_for_ever(child, helper_of(child)); });
  });
  // The child's stall must not cut short the backlog of its parent.
  begin("child", [&](self_ptr self) {
    for (int i = 0; i < 120; ++i)
      self->send(self, message_for([this](self_ptr parent) { nap(parent), ++jobs; }));
  });
  wait_behind(never, voter.api.name("polls", "puppet"));
  const auto report = drained();
  CHECK(jobs == 120);
  std::map<std::string, std::string> losses;
  for (const auto& loss : report.losses)
    losses[loss.name] = loss.error;
  CHECK(report.lost == 4);
  CHECK(losses["\"feeds itself\""].starts_with("it had to end with work left"));
  CHECK(losses["\"awaits\""].starts_with("it was killed at move_timeout"));
  CHECK(losses["\"child\""].starts_with("it had to end with work left"));
  CHECK(losses["\"polls\""].starts_with("it had to end with work left"));
}

TEST_CASE("passivation: it ends an await that never returns, and no slow backlog") {
  nodes cluster{1};
  auto options = cluster.client_options("host");
  options.move_timeout = 2s;
  const auto& api = cluster.add(options).api;
  const auto name = [&](const std::string& key) { return api.name(key, "puppet"); };
  const auto retire = [](self_ptr self) { paxtor::singleton_context::of(self).retire(); };
  const auto await = [](step work) {
    return [work = std::move(work)](self_ptr self) {
      self
        ->request(self->spawn<caf::detached + caf::hidden>(puppet), caf::infinite, caf::get_atom_v,
                  message_for(work))
        .await([](bool) {});
    };
  };
  const gate late;
  std::atomic<int> jobs = 0;
  const step job = [&jobs](self_ptr) { ++jobs; };
  // Each instance has `backlog` and a job in its mailbox when it retires.
  const auto begin = [&](const caf::actor& handle, const step& backlog, int times = 1) {
    REQUIRE(ask(handle, [&](self_ptr self) {
              for (int i = 0; i < times; ++i)
                self->send(self, message_for(backlog));
              self->send(self, message_for(job));
              retire(self);
            }).ok());
  };
  begin(name("series"), await([](self_ptr) { std::this_thread::sleep_for(100ms); }), 70);
  begin(name("blocks"), late.wait());
  const auto stuck = name("stuck");
  const auto first = stage::context_of(stuck);
  begin(stuck, await(late.wait()));
  REQUIRE(eventually([&] { return !first.valid(); }));
  CHECK(stage::context_of(stuck).token() > first.token());
  REQUIRE(eventually([&] { return jobs == 1; }));
  late.open();
  CHECK(eventually([&] { return jobs == 2; }));
}

TEST_CASE("hand-over: the exit message comes although the voters have stopped first") {
  nodes cluster{3, 20s};
  auto options = cluster.client_options("host");
  auto& host = cluster.add(options);
  const gate never;
  std::atomic<int> saves = 0;
  wait_behind(never, host.api.name("waits", "puppet"));
  for (const auto* key : {"waits", "idle"})
    REQUIRE(ask(host.api.name(key, "puppet"), [&](self_ptr self) {
              self->set_exit_handler([&saves, self](caf::exit_msg& exit) {
                saves += paxtor::singleton_context::of(self).valid() ? 1 : 0;
                self->quit(exit.reason);
              });
            }).ok());
  cluster[0].stop();
  cluster[1].stop();
  CHECK(paxtor::code_of(host.api.drain_and_leave(1h)) == errc::ownership_lost);
  CHECK(saves == 2);
}

TEST_CASE("stop: exit handlers of the last host save through its durable singletons") {
  nodes cluster{1, 30s};
  leave_abruptly(cluster[0].api); // Its voter runs on, and it hosts nothing.
  auto& host = cluster.add("host");
  std::atomic<int> saves = 0;
  const step save = [&saves](self_ptr) { ++saves; };
  const step quit = [](self_ptr self) { self->quit(); };
  const auto at_exit = [&](const std::string& key, const step& last) {
    REQUIRE(ask(host.api.name(key, "puppet"), [&](self_ptr self) {
              self->set_exit_handler([self, last](caf::exit_msg&) { last(self); });
            }).ok());
  };
  REQUIRE(ask(host.api.name("runs", "saver")).ok());
  at_exit("a", call("runs", "saver", save, quit));
  at_exit("b", call("starts", "saver", save, quit));
  at_exit("c", [&](self_ptr self) { tell(named(self, "is told", "saver"), save), quit(self); });
  const auto log = logged_by([&] { host.api.leave(); });
  CAPTURE(log);
  CHECK(saves == 3);
  CHECK(log.find("has not quit") == std::string::npos);
}

TEST_CASE_FIXTURE(deploy, "stop: with a successor, the hand-over begins before any other wait") {
  const auto handle = voter.api.name("k", "puppet");
  const auto context = context_of(handle);
  add_host("next");
  const gate busy;
  busy.hold(handle);
  tell(handle, job, 5);
  const auto is_moving = [&context] { return context.reason() == paxtor::stop_reason::drain; };
  // The stop waits for this function until it makes the grant invalid.
  const gate locked;
  const caf::scoped_actor self{*host.sys};
  auto saw_move = host.api.with_lock(self, "lock", [&](const paxtor::grant& held) {
    locked.open(), locked.wait()(nullptr);
    while (held.valid() && !is_moving())
      std::this_thread::sleep_for(1ms);
    return held.valid();
  });
  locked.await_arrival();
  const auto log = logged_by([&] {
    auto left = std::async(std::launch::async, [&] { host.api.leave(); });
    // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
    CHECK(wait<bool>(std::move(saw_move)).value);
    tell(handle, job, 5);
    busy.open();
    left.get();
    await_jobs(10);
  });
  CAPTURE(log);
  CHECK(log.find("lost") == std::string::npos);
}

TEST_CASE_FIXTURE(deploy, "stop: the exit message overtakes a backlog that has no time left") {
  constexpr int count = 10000;
  std::atomic<int> saved = -1;
  const step slow_job = [this](self_ptr) { std::this_thread::sleep_for(10ms), ++jobs; };
  step last = [&](self_ptr self) { saved = jobs.load(), self->quit(); };
  step fill = [&](self_ptr self) { tell(named(self, "k"), slow_job, count); };
  SUBCASE("from a handle") {}
  SUBCASE("its save needs a reply") {
    last = [save = last](self_ptr self) {
      self->request(self->spawn<caf::hidden>(puppet), patience, caf::get_atom_v, message_for({}))
        .then([self, save](bool) { save(self); });
    };
  }
  SUBCASE("of its own messages") {
    fill = [&](self_ptr self) {
      for (int i = 0; i < count; ++i)
        self->send(self, message_for(slow_job));
    };
  }
  REQUIRE(ask(host.api.name("k", "puppet"), [&](self_ptr self) {
            self->set_exit_handler([self, last](caf::exit_msg&) { last(self); });
            fill(self);
          }).ok());
  add_host("next");
  const auto log = logged_by([&] { CHECK(leave(host, 8s).get() == errc::timed_out); });
  CAPTURE(log);
  CHECK(saved == jobs);
  CHECK(log.find("has lost work") != std::string::npos);
  CHECK(log.find("has not quit") == std::string::npos);
}

TEST_CASE_FIXTURE(deploy, "stop: a caller's one-way messages outlast a slow move") {
  auto& caller = cluster.add("caller", false);
  const auto handle = caller.api.name("k", "puppet");
  REQUIRE(ask(handle, [](self_ptr self) {
            self->set_exit_handler([self](caf::exit_msg&) {
              self->delayed_send(self, 4s, message_for([](self_ptr same) { same->quit(); }));
            });
          }).ok());
  drain();
  REQUIRE(eventually([&] { return why("k").find("exit message is sent") != std::string::npos; }));
  tell(handle, job, 100);
  caller.api.leave();
  await_jobs(100);
}

TEST_CASE_FIXTURE(deploy,
                  "hand-over: what a child has not handled counts as lost, unless it is its own") {
  const auto handle = voter.api.name("k", "ready");
  const auto child = child_of(handle);
  const auto sibling = child_of(handle);
  int records = 10;
  SUBCASE("last writes") {}
  SUBCASE("only its own loop") {
    records = 0;
  }
  const gate busy;
  tell(child,
       [held = busy.wait()](self_ptr self) { self->send(self, message_for({})), held(self); });
  busy.await_arrival();
  REQUIRE(ask(handle, [&](self_ptr self) {
            self->link_to(child);
            for (int i = 0; i < records; ++i)
              self->send(child, message_for(job));
          }).ok());
  auto left = leave(host, 2 * patience);
  REQUIRE(eventually([&] { return has_ended(sibling); }));
  let_time_pass();
  busy.open();
  const auto code = left.get();
  // CAF 0.17 lets an actor handle a few messages before it looks for urgent ones.
  const int lost = records - jobs;
  CHECK(code == (records > 0 ? errc::timed_out : errc::none));
  CHECK(
    history_has("k", records > 0 ? std::to_string(lost) + " messages were lost" : "asked to end"));
}

TEST_CASE_FIXTURE(deploy, "hand-over: a drain tells of messages that did not fit into a handle") {
  auto options = cluster.client_options("caller");
  options.handle_buffer = "1MiB";
  auto& caller = cluster.add(options, false);
  const gate slow;
  bool is_late = false;
  SUBCASE("while the old instance works") {}
  SUBCASE("while the new one starts") {
    is_late = true;
  }
  const int constructor = message_for({});
  const auto handle =
    caller.api.name("k", "puppet-class", caf::make_message(constructor, message_for({})));
  REQUIRE(ask(handle).ok());
  if (is_late) {
    const std::lock_guard guard{steps_mutex};
    steps.at(static_cast<std::size_t>(constructor)) = slow.wait();
  } else {
    wait_behind(slow, handle);
  }
  // It keeps the drain from ending.
  const gate slower;
  wait_behind(slower, caller.api.name("last", "puppet"));
  auto left = leave(host, 2 * patience);
  is_late ? slow.await_arrival() : await_closed("k");
  tell(handle, job, 5000);
  // The question to the host follows the report.
  const caf::scoped_actor self{*caller.sys};
  REQUIRE(eventually([&] {
    const auto report = wait<paxtor::lock_report>(caller.api.why(self, "last")).value;
    return report.singleton && !report.singleton->problem.empty();
  }));
  slow.open();
  CHECK(history_has("k", is_late ? "asked to end" : "node caller dropped messages"));
  slower.open();
  CHECK(left.get() == errc::timed_out);
  await_jobs(5000 - static_cast<int>(caller.api.status().dropped_messages));
}

TEST_CASE_FIXTURE(deploy, "passages: one opens while a child awaits another actor") {
  const auto child = child_of(voter.api.name("k", "puppet"));
  const gate slow;
  tell(child, [&](self_ptr self) {
    self
      ->request(self->spawn<caf::detached + caf::hidden>(puppet), caf::infinite, caf::get_atom_v,
                message_for(slow.wait()))
      .await([](bool) {});
  });
  slow.await_arrival();
  drain();
  REQUIRE(eventually([&] { return why("k").find("backlog") != std::string::npos; }));
  tell(voter.api.name("stays", "puppet"), call("k", "puppet", {}, job));
  await_jobs(1);
}

TEST_CASE_FIXTURE(deploy, "passages: neither they nor an earlier overflow leave a handle full") {
  drain();
  auto& small = add_host("small", [](auto& options) { options.handle_buffer = "1MiB"; });
  const gate starting;
  const auto handle = small.api.name(
    "k", "puppet-class", caf::make_message(message_for(starting.wait()), message_for({})));
  tell(handle, {}, 5000);
  REQUIRE(small.api.status().dropped_messages > 0);
  starting.open();
  REQUIRE(eventually([&] { return ask(handle).ok(); }));
  const auto child = child_of(handle);
  const gate slow;
  wait_behind(slow, handle);
  auto left = leave(small, 3 * patience);
  await_closed("k");
  for (int round = 1; round <= 2; ++round) {
    tell(child, [&](self_ptr self) {
      tell(handle, {}, 3000);
      self->request(handle, patience, caf::get_atom_v, message_for(job)).then([](bool) {});
    });
    await_jobs(round);
  }
  slow.open();
  CHECK(left.get() == errc::none);
}

TEST_CASE_FIXTURE(deploy,
                  "grace period: a durable instance stops waiting for its replies in time") {
  const gate never;
  const auto handle = voter.api.name("k", "saver");
  wait_behind(never, handle);
  REQUIRE(ask(handle, [this](self_ptr self) {
            self->attach_functor([this](const caf::error& why) {
              jobs += why == caf::exit_reason::user_shutdown ? 1 : 0;
            });
          }).ok());
  CHECK(leave(host, 40s).get() == errc::timed_out);
  CHECK(jobs == 1);
}

} // namespace hand_over_test
