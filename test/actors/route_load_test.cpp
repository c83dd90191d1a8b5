// R8, R19: real brokers under bursts, on connections that stall and end.

#include <algorithm>
#include <future>
#include <optional>

#include <caf/io/network/default_multiplexer.hpp>

#include <paxtor/subscription.hpp>

#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/wire_flush.hpp"
#include "test/actors/logged_by.hpp"
#include "test/actors/route_world.hpp"
#include "test/actors/tcp_line.hpp"

namespace route_load_test {

using namespace route_world;
using namespace std::chrono_literals;
using paxtor::errc;
using test::eventually;
using test::patience;
using roster = std::vector<caf::actor>;

template <class Reply, class... Values>
test::outcome<Reply> ask(const caf::actor& receiver, const Values&... values) {
  const caf::scoped_actor self{receiver.home_system()};
  return test::wait<Reply>(self->request(receiver, patience, values...));
}

bool answers(const caf::actor& receiver) {
  return ask<double>(receiver, 1.0, 2.0).ok();
}

/// Gives a puppet more handlers. It forgets its handles.
void teach(const caf::actor& actor,
           const std::function<caf::message_handler(caf::event_based_actor*)>& handlers) {
  run_in(actor, [&](caf::event_based_actor* self, auto&) {
    self->become(caf::behavior{handlers(self).or_else(puppet(self, "taught"))});
  });
}

/// The sender's thread of the wires waits meanwhile, and then finds all these messages at once.
void send_as_burst(site& sender, const std::function<void()>& send) {
  std::promise<void> go_on;
  auto& loop = paxtor::net::links_module::of(sender.system())->loop();
  loop.post([released = go_on.get_future().share()] { released.wait(); });
  send();
  go_on.set_value();
}

/// The caller does not listen, and has wires to "desk" and "back". "desk" has one to "back".
struct distant_members {
  explicit distant_members(std::chrono::milliseconds ttl = 60s)
      : cluster{1, ttl}, caller{&cluster, "caller", false} {
    journal::clear();
    REQUIRE(answers(caller.named("desk")));
    REQUIRE(answers(caller.named("back")));
    REQUIRE(answers(desk.named("back")));
  }

  /// The puppet "owner" on the caller, which holds the lock "key".
  caf::actor lock_owner() {
    auto owner = caller.spawn("owner");
    run_in(owner, [&](caf::event_based_actor* self, auto&) {
      caller.api().lock(self, "key").then([](const paxtor::grant&) { journal::note("locked"); });
    });
    REQUIRE(journal::awaits("locked"));
    return owner;
  }

  /// An actor that nothing has kept before this call has ended after it.
  void await_sweeps() {
    for (int round = 0; round < 2; ++round) {
      const auto name = "witness" + std::to_string(++witnesses);
      REQUIRE(
        ask<parcel>(caller.named("desk"), parcel{name, {}, "witness", caller.spawn(name)}).ok());
      give(desk.named("desk"), "witness", {});
      REQUIRE(journal::awaits(name + " ended"));
    }
  }

  test::nodes cluster;
  test::tcp_line line;
  site caller;
  site desk{&cluster, "desk"};
  std::optional<site> back{std::in_place, &cluster, "back", true, line.in_front()};
  int witnesses = 0;
};

TEST_CASE_FIXTURE(distant_members, "R19: brief actors get their results behind a stalled wire") {
  // The worker calls the desk itself, so only its wire to the caller takes the line.
  test::tcp_line slow;
  site worker{&cluster, "worker", true, slow.in_front()};
  slow.refuses_calls = true;
  REQUIRE(answers(worker.named("desk")));
  slow.refuses_calls = false;
  REQUIRE(answers(caller.named("worker")));
  teach(worker.named("worker"), [](auto* self) -> caf::message_handler {
    return {[self](const caf::actor& client, const std::string& name) {
      self->send(client, parcel{.name = name, .is_reply = true});
      journal::note(name + " was sent");
    }};
  });
  teach(desk.named("desk"), [&](auto* self) -> caf::message_handler {
    return {[self, next = desk.named("worker")](const caf::actor& client, const std::string& name) {
      self->send(next, client, name);
    }};
  });
  slow.is_stalled = true;
  for (int i = 0; i < 40; ++i)
    caf::anon_send(caller.named("desk"), caller.spawn(std::to_string(i)), std::to_string(i));
  REQUIRE(journal::awaits("39 was sent"));
  await_sweeps();
  slow.is_stalled = false;
  for (int i = 0; i < 40; ++i) {
    REQUIRE(journal::awaits(std::to_string(i) + " ended"));
    REQUIRE(journal::has(std::to_string(i) + " was answered"));
  }
}

TEST_CASE_FIXTURE(distant_members, "R19: a silence within the ttl ends no handle and no request") {
  give(back->named("back"), "worker", back->spawn("worker"));
  const auto named = caller.named("back");
  const auto worker = ask<caf::actor>(named, caf::get_atom_v, "worker").value;
  const auto calls_before = line.calls.load();
  const caf::scoped_actor self{caller.system()};
  line.is_stalled = true;
  auto open = self->request(named, patience, 1.0, 2.0);
  // The caller and the desk have given up their links.
  REQUIRE(eventually([&] { return line.calls >= calls_before + 2; }));
  line.is_stalled = false;
  REQUIRE(test::answer_of<double>(open).ok());
  CHECK(answers(named));
  CHECK(answers(worker));
}

TEST_CASE("R19: a ttl after a reset, its actors end unless their node has a lock owner") {
  distant_members all{8s};
  auto owner = all.lock_owner();
  REQUIRE(ask<parcel>(all.caller.named("back"),
                      parcel{"enlist", {}, "reader", all.caller.spawn("reader")})
            .ok());
  all.line.reset();
  REQUIRE(eventually([&] { return answers(all.caller.named("back")); }));
  std::this_thread::sleep_for(11s); // The ttl, and the sweeps that would free it.
  CHECK_FALSE(journal::has("reader ended"));
  caf::anon_send_exit(owner, caf::exit_reason::kill);
  CHECK(journal::awaits("reader ended"));
}

TEST_CASE("R19: an owner outlives a reset, and the log says when it ends with its peer") {
  distant_members all{8s};
  auto owner = all.lock_owner();
  REQUIRE(
    ask<parcel>(all.caller.named("back"), parcel{"enlist", {}, "owner", std::move(owner)}).ok());
  all.line.reset();
  all.await_sweeps();
  REQUIRE_FALSE(journal::has("owner ended"));
  const auto log = test::logged_by([&] {
    all.back.reset();
    CHECK(test::owner{all.cluster[0], "key"}.result().ok());
  });
  CHECK(log.find("a lock owner has ended") != std::string::npos);
  CHECK(log.find("peer=back") != std::string::npos);
}

TEST_CASE("R19: the log and why name an owner that nobody can reach after a reset") {
  distant_members all{8s};
  auto owner = all.lock_owner();
  const auto id = std::to_string(owner.id());
  const auto is_unreachable = [&] {
    const caf::scoped_actor self{all.desk.system()};
    const auto report = test::wait<paxtor::lock_report>(all.desk.api().why(self, "key")).value;
    return nlohmann::json(report).at("holder").value("unreachable", false);
  };
  REQUIRE(ask<parcel>(all.caller.named("back"), parcel{"enlist", {}, "owner", owner}).ok());
  all.line.reset();
  REQUIRE(eventually([&] { return answers(all.caller.named("back")); }));
  std::this_thread::sleep_for(12s); // The ttl, and a renewal. Its own node still has its handle.
  CHECK_FALSE(is_unreachable());
  const auto log = test::logged_by([&] {
    owner = nullptr;
    CHECK(eventually(is_unreachable));
  });
  CHECK(log.find(id, log.find("nobody can reach a lock owner")) != std::string::npos);
  CHECK_FALSE(journal::has("owner ended"));
}

TEST_CASE_FIXTURE(distant_members,
                  "R8: bursts across resets keep their order, and errors are true") {
  const auto handled = std::make_shared<std::vector<int>>();
  const auto parked = std::make_shared<std::vector<caf::response_promise>>();
  teach(back->named("back"), [=](auto* self) -> caf::message_handler {
    return {[=](int number) {
      handled->push_back(number);
      journal::note(std::to_string(number));
      parked->push_back(self->make_response_promise());
      return caf::delegated<int>{};
    }};
  });
  teach(desk.named("desk"), [&](auto* self) -> caf::message_handler {
    return {[self, next = desk.named("back")](int number) { return self->delegate(next, number); }};
  });
  // The host's wire to this one must not take the line. With CAF 1.x it carries the replies, and
  // R8 does not cover its reset.
  site asker{&cluster, "asker"};
  line.refuses_calls = true;
  REQUIRE(answers(back->named("asker")));
  line.refuses_calls = false;
  constexpr int burst = 500;
  constexpr int rounds = 4;
  const auto outcomes = std::make_shared<std::map<int, errc>>();
  for (int round = 0; round < rounds; ++round) {
    REQUIRE(eventually([&] { return answers(desk.named("back")); }));
    const int end = (round + 1) * burst;
    const auto note = [outcomes, end](int number, errc code) {
      outcomes->emplace(number, code);
      if (std::ssize(*outcomes) == end)
        journal::note("all of " + std::to_string(end));
    };
    run_in(asker.named("asker"), [&](caf::event_based_actor* self, auto&) {
      for (int number = end - burst; number < end; ++number)
        self->request(asker.named("desk"), caf::infinite, number)
          .then([=](int) { note(number, errc::none); },
                [=](const caf::error& why) { note(number, paxtor::code_of(why)); });
    });
    REQUIRE(journal::awaits(std::to_string(end - 1)));
    run_in(back->named("back"), [&](auto*, auto&) {
      for (auto& promise : std::exchange(*parked, {}))
        promise.deliver(0);
      line.reset();
    });
    REQUIRE(journal::awaits("all of " + std::to_string(end)));
  }
  CHECK(handled->size() == rounds * burst);
  CHECK(std::ranges::adjacent_find(*handled, std::greater_equal{}) == handled->end());
  CHECK(std::ranges::count_if(*outcomes,
                              [](const auto& outcome) {
                                return outcome.second != errc::none
                                       && outcome.second != errc::outcome_unknown;
                              })
        == 0);
}

TEST_CASE_FIXTURE(distant_members,
                  "R8: a reply through a promise needs no wire from the third node to the caller") {
  // Only the worker's wire to the caller takes this line.
  test::tcp_line direct;
  site worker{&cluster, "worker", true, direct.in_front()};
  direct.refuses_calls = true;
  REQUIRE(answers(worker.named("desk")));
  direct.refuses_calls = false;
  REQUIRE(answers(caller.named("worker")));
  teach(worker.named("worker"),
        [](auto*) -> caf::message_handler { return {[](int number) { return 2 * number; }}; });
  teach(desk.named("desk"), [&](caf::event_based_actor* self) -> caf::message_handler {
    return {[self, next = desk.named("worker")](int number) {
      auto promise = self->make_response_promise<int>();
      self->request(next, caf::infinite, number)
        .then([promise](int result) mutable { promise.deliver(result); },
              [promise](const caf::error& why) mutable { promise.deliver(why); });
      return promise;
    }};
  });
  direct.refuses_calls = direct.is_stalled = true;
  CHECK(ask<int>(caller.named("desk"), 21).value == 42);
  direct.is_stalled = false;
}

TEST_CASE_FIXTURE(distant_members,
                  "routes: the bytes of a burst grow in proportion to its handles") {
  constexpr std::size_t lists = 32;
  // It spreads the lists over many batches. Handles alone would take seconds in a sanitizer.
  const std::string ballast(40'000, 'x');
  roster members(50);
  std::ranges::generate(
    members, [&] { return caller.system().spawn([] { return caf::behavior{[](int) {}}; }); });
  teach(back->named("back"),
        [](auto*) -> caf::message_handler { return {[](const roster&, const std::string&) {}}; });
  const auto receiver = caller.named("back");
  REQUIRE(answers(receiver));
  const auto before = line.bytes.load();
  send_as_burst(caller, [&] {
    for (std::size_t i = 0; i < lists; ++i)
      caf::anon_send(receiver, members, ballast);
  });
  CHECK(answers(receiver));
  CHECK(line.bytes - before < lists * (ballast.size() + 150 * members.size()));
  for (const auto& member : members)
    caf::anon_send_exit(member, caf::exit_reason::user_shutdown);
}

// With a sanitizer, reading it can take so long that the I/O thread counts as blocked.
#ifndef PAXTOR_SANITIZED
TEST_CASE_FIXTURE(distant_members, "routes: a message with 120000 handles arrives") {
  teach(back->named("back"), [](auto*) -> caf::message_handler {
    return {[](const roster& members) { return members.back(); }};
  });
  roster members(120'000, caller.spawn("member"));
  members.back() = caller.spawn("last");
  const caf::scoped_actor self{caller.system()};
  CHECK(test::wait<caf::actor>(self->request(caller.named("back"), 5 * patience, members)).value
        == members.back());
}
#endif

TEST_CASE_FIXTURE(distant_members,
                  "routes: the handshake of an old release is refused with advice") {
  using namespace std::string_view_literals;
  std::atomic<bool> is_old = true;
  // A header begins with its kind, two zeros and its flags. Release 0.6.0 sets only 0x80.
  test::tcp_line wires{[&](std::span<char> chunk, bool is_answer) {
    const std::string_view text{chunk.data(), chunk.size()};
    if (const auto handshake = text.find("\0\0\0\x88"sv); is_old && is_answer && handshake <= 1) {
      chunk[handshake + 3] = '\x80';
      journal::note("old handshake");
    }
  }};
  site host{&cluster, "host", true, wires.in_front()};
  const auto log = test::logged_by([&] {
    caf::anon_send(caller.named("host"), 1.0, 2.0);
    REQUIRE(journal::awaits("old handshake"));
    is_old = false;
    CHECK(eventually([&] { return answers(caller.named("host")); }));
  });
  CHECK(log.find("before 0.9.0: upgrade that node") != std::string::npos);
}

/// Calls once, and quits.
class visitor : public caf::event_based_actor {
public:
  visitor(caf::actor_config& cfg, caf::actor host, std::string name)
      : caf::event_based_actor(cfg), host_(std::move(host)), name_(std::move(name)) {}

  ~visitor() override {
    note_reader({name_});
    journal::note(name_ + " was destroyed");
  }

  caf::behavior make_behavior() override {
    request(host_, caf::infinite, 1.0, 2.0).then([](double) {});
    return {};
  }

private:
  caf::actor host_;
  std::string name_;
};

TEST_CASE_FIXTURE(distant_members, "F6: the thread of the wires runs no actor's destructor") {
  for (int i = 0; i < 30; ++i) {
    const auto name = std::to_string(i);
    caller.system().spawn<visitor>(caller.named("back"), name);
    REQUIRE(journal::awaits(name + " was destroyed"));
    REQUIRE(journal::has(name + " was outside"));
  }
}

TEST_CASE("routes: of two wires that cross, one stays") {
  test::nodes cluster{1};
  std::array<test::tcp_line, 2> lines;
  site left{&cluster, "left", true, lines[0].in_front()};
  site right{&cluster, "right", true, lines[1].in_front()};
  for (auto& line : lines)
    line.holds_wire_answers = true;
  auto first = std::async(std::launch::async, [&] { return answers(left.named("right")); });
  auto second = std::async(std::launch::async, [&] { return answers(right.named("left")); });
  CHECK(eventually([&] { return lines[0].has_held_answer && lines[1].has_held_answer; }));
  for (auto& line : lines)
    line.refuses_calls = line.holds_ends = true;
  for (auto& line : lines)
    line.holds_wire_answers = false;
  CHECK(first.get());
  CHECK(second.get());
  for (auto& line : lines)
    line.holds_ends = false;
}

TEST_CASE_FIXTURE(distant_members,
                  "routes: a node that leaves sends what it has queued, or says so") {
  constexpr int count = 100;
  const caf::scoped_actor reader{back->system()};
  give(back->named("back"), "reader", caf::actor_cast<caf::actor>(reader));
  std::optional<site> leaver{std::in_place, &cluster, "leaver", false};
  auto far = ask<caf::actor>(leaver->named("back"), caf::get_atom_v, "reader").value;
  line.is_stalled = true;
  for (int i = 0; i < count; ++i)
    caf::anon_send(far, i, std::string(200'000, 'x'));
  far = nullptr;
  SUBCASE("the wire stays stalled") {
    const auto log = test::logged_by(
      [&] { CHECK(paxtor::code_of(leaver->api().drain_and_leave(100ms)) == errc::timed_out); });
    CHECK(log.find("leaving before other nodes have confirmed") != std::string::npos);
    line.is_stalled = false;
  }
  SUBCASE("the wire goes on") {
    line.is_stalled = false;
    CHECK_FALSE(leaver->api().drain_and_leave(patience));
    line.reset();
    for (int i = 0; i < count; ++i) {
      int got = -1;
      reader->receive([&](int number, const std::string&) { got = number; },
                      caf::after(patience) >> [] {});
      REQUIRE(got == i);
    }
  }
}

TEST_CASE("routes: a new wire holds its frames until its stalled relay fails") {
  distant_members all;
  test::tcp_line door;
  site far{&all.cluster, "far", true, door.in_front()};
  door.holds_wire_answers = true;
  REQUIRE(ask<parcel>(far.named("back"), parcel{"enlist", {}, "worker", far.spawn("worker")}).ok());
  const auto worker = ask<caf::actor>(all.caller.named("back"), caf::get_atom_v, "worker").value;
  REQUIRE(answers(worker));
  all.line.is_stalled = true;
  door.holds_wire_answers = false;
  caf::anon_send(all.caller.named("far"), 1.0, 2.0);
  CHECK(eventually([&] {
    return static_cast<bool>(wires_of(all.caller).instance.tbl().lookup_direct(worker.node()));
  }));
  // More than one chunk of the wire's backlog.
  caf::anon_send(worker, parcel{std::string(1 << 20, 'x')});
  caf::anon_send(worker, parcel{"held"});
  all.await_sweeps();
  CHECK_FALSE(journal::has("held reached worker"));
  all.line.reset();
  all.line.is_stalled = false;
  CHECK(journal::awaits("held reached worker"));
}

TEST_CASE_FIXTURE(distant_members, "routes: leaving also waits for a message through a relay") {
  // Neither listens, so they never get a wire of their own.
  site leaver{&cluster, "leaver", false};
  REQUIRE(
    ask<parcel>(caller.named("back"), parcel{"enlist", {}, "reader", caller.spawn("reader")}).ok());
  const auto reader = ask<caf::actor>(leaver.named("back"), caf::get_atom_v, "reader").value;
  await_sweeps();
  REQUIRE(paxtor::net::flush_wires(leaver.system(), std::chrono::steady_clock::now() + patience));
  line.is_stalled = true;
  caf::anon_send(reader, 1.0, 2.0);
  CHECK_FALSE(paxtor::net::flush_wires(leaver.system(), std::chrono::steady_clock::now() + 500ms));
  line.is_stalled = false;
}

TEST_CASE("R19: a peer that has a link but no wire is not gone") {
  distant_members all{8s};
  auto owner = all.lock_owner();
  const auto back = all.caller.named("back");
  REQUIRE(ask<parcel>(back, parcel{"enlist", {}, "owner", std::move(owner)}).ok());
  all.line.holds_wire_answers = true;
  all.line.reset();
  // For the ttl, and the sweeps that would free it.
  for (int second = 0; second < 12; ++second, std::this_thread::sleep_for(1s))
    caf::anon_send(back, 1.0, 2.0);
  CHECK_FALSE(journal::has("owner ended"));
  all.line.holds_wire_answers = false;
}

TEST_CASE("routes: a link that a node rejects takes its wire along") {
  distant_members all;
  give(all.back->named("back"), "worker", all.back->spawn("worker"));
  const auto worker = ask<caf::actor>(all.caller.named("back"), caf::get_atom_v, "worker").value;
  worker->attach_functor([] { journal::note("handle ended"); });
  // A link that falls silent first would spare its wire.
  CHECK(eventually([&] {
    all.line.damages_link_answers = false;
    (void)answers(all.caller.named("back"));
    const auto calls_before = all.line.calls.load();
    all.line.damages_link_answers = true;
    (void)eventually([&] { return all.line.calls > calls_before || journal::has("handle ended"); });
    return journal::has("handle ended");
  }));
  all.line.damages_link_answers = false;
}

TEST_CASE("routes: a node whose own call has failed takes the wire of its peer") {
  test::nodes cluster{1};
  std::array<test::tcp_line, 2> lines;
  site left{&cluster, "left", true, lines[0].in_front()};
  site right{&cluster, "right", true, lines[1].in_front()};
  // Only the node with the smaller id refuses wires.
  const bool left_chooses = left.api().status().node_id < right.api().status().node_id;
  lines[left_chooses ? 1 : 0].refuses_wires = true;
  CHECK(answers(left_chooses ? left.named("right") : right.named("left")));
}

TEST_CASE_FIXTURE(distant_members, "R19: a handle outlives a stall in the middle of its burst") {
  teach(back->named("back"), [](auto*) -> caf::message_handler {
    return {
      [](const caf::actor& client, const std::string&) { caf::anon_send(client, parcel{"news"}); }};
  });
  const auto receiver = caller.named("back");
  REQUIRE(answers(receiver));
  line.wires_stall_at = line.bytes + 150'000;
  send_as_burst(caller, [&] {
    for (int i = 0; i < 10; ++i)
      caf::anon_send(receiver, caller.spawn(std::to_string(i)), std::string(30'000, 'x'));
  });
  await_sweeps();
  line.wires_stall_at = SIZE_MAX;
  for (int i = 0; i < 10; ++i)
    REQUIRE(journal::awaits("news reached " + std::to_string(i)));
}

TEST_CASE_FIXTURE(distant_members, "subscription: a new handle replaces its dead equal") {
  const auto reader = caller.spawn("reader");
  paxtor::subscribers readers;
  const auto subscribe = [&] {
    REQUIRE(eventually([&] {
      return ask<parcel>(caller.named("back"), parcel{"enlist", {}, "reader", reader}).ok();
    }));
    readers.add(ask<caf::actor>(back->named("back"), caf::get_atom_v, "reader").value);
  };
  subscribe();
  subscribe(); // The list now has no need to tidy up.
  line.reset();
  subscribe();
  readers.publish(parcel{"news"});
  CHECK(journal::awaits("news reached reader"));
}

} // namespace route_load_test
