// C21: calls whose handler says "not yet", over HTTP and from C++. test/unit/waiting_calls_test.cpp
// has the rules.

#include <atomic>
#include <chrono>
#include <deque>
#include <future>
#include <string>
#include <vector>

#include <sys/socket.h>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "libpaxtor/session/durable/waiting_calls.hpp"
#include "net/caf/remoting/hang_ups.hpp"
#include "test/actors/http/web.hpp"

namespace http_waiting_test {

using namespace test;
using paxtor::errc;
using paxtor::json_call;

namespace {

/// The second run of a call is that of its waiting try.
std::atomic<int> said_not_yet = 0;
/// While it is set, a handler that says "not yet" does not return.
std::atomic<bool> holds_handlers = false;
/// The runs of the handler that puts a job. While `holds_puts` is set, it does not return.
std::atomic<int> began_puts = 0;
std::atomic<bool> holds_puts = false;

caf::behavior queue(paxtor::durable<std::vector<int>>* self) {
  const auto not_yet = [self] {
    ++said_not_yet;
    (void)eventually([] { return !holds_handlers; });
    return self->not_yet();
  };
  self->on_alarm([](paxtor::wall_time) {});
  return {
    [self](inc_atom, int job) {
      ++began_puts;
      (void)eventually([] { return !holds_puts; });
      self->edit().push_back(job);
    },
    [=](caf::get_atom) -> caf::result<int> {
      // This edit must be undone, and must wake no other call.
      auto& jobs = self->edit();
      jobs.push_back(-1);
      if (jobs.size() == 1)
        return not_yet();
      jobs.pop_back();
      const int first = jobs.front();
      jobs.erase(jobs.begin());
      return first;
    },
    [=](caf::ok_atom, int least) -> caf::result<int> {
      const auto size = static_cast<int>(self->state().size());
      if (size < least)
        return not_yet();
      return size;
    },
    [self](caf::put_atom) { self->set_alarm(self->now() + 1h); },
    [=](caf::tick_atom) -> caf::result<bool> {
      if (self->alarm())
        return not_yet();
      return true;
    },
  };
}

caf::behavior sender(paxtor::durable<std::string>* self) {
  self->on_answer(
    "taken", [self](int) { self->edit() = "taken"; },
    [self](const caf::error& why) { self->edit() = paxtor::describe(why); });
  return {
    [self](inc_atom) {
      self->request_durably("taken", paxtor::cluster::of(self->system()).name("q", "queue"),
                            caf::get_atom_v);
    },
    [self](caf::get_atom) -> caf::result<std::string> {
      if (self->state().empty())
        return self->not_yet();
      return self->state();
    },
  };
}

/// Its state is 0 at first, -1 while its work goes on, and then the result.
caf::behavior report(paxtor::durable<int>* self) {
  const auto finish = [self](int pages) { self->edit() = pages; };
  self->on_answer("render", finish, [](const caf::error&) {});
  self->on_alarm([finish](paxtor::wall_time) { finish(7); });
  const auto start = [=](const std::string& how) {
    if (self->state() != 0)
      return;
    self->edit() = -1;
    const auto other = paxtor::cluster::of(self->system()).name("q", "queue");
    if (how == "run_job")
      self->run_job("render", 7);
    else if (how == "set_alarm")
      self->set_alarm(self->now());
    else if (how == "request_durably")
      self->request_durably("render", other, caf::ok_atom_v, 0);
    else if (how == "after_save")
      self->after_save([finish] { finish(7); });
    else
      self->request(other, 60s, caf::ok_atom_v, 0).then(finish);
  };
  return {
    [=](caf::put_atom, const std::string& how) { start(how); },
    [=](caf::get_atom, const std::string& how) -> caf::result<int> {
      start(how);
      if (self->state() < 0)
        return self->not_yet();
      return self->state();
    },
  };
}

caf::expected<int> render(const paxtor::once& /*key*/, int pages) {
  return pages;
}

/// The voter and both hosts take calls.
struct queues {
  explicit queues(std::chrono::milliseconds idle = 2min)
      : cluster({.configure = [=](caf::actor_system_config& config, paxtor::node_options& options) {
          options.http = "127.0.0.1:0";
          options.http_calls = true;
          if (options.name == "v1")
            return;
          paxtor::durable_options type{.idle = idle};
          paxtor::add_durable_type(config, "sender", sender, type);
          paxtor::add_durable_type(config, "no-undo", queue, {.transactional = false});
          paxtor::add_durable_type(
            config, "report", report,
            {.jobs = {{"render", render}},
             .calls = {{"get", json_call<int(caf::get_atom, std::string)>}}});
          type.calls = {{"put", json_call<void(inc_atom, int)>},
                        {"take", json_call<int(caf::get_atom)>},
                        {"size", json_call<int(caf::ok_atom, int)>}};
          paxtor::add_durable_type(config, "queue", queue, type);
        }}) {
    holds_handlers = false;
    holds_puts = false;
    REQUIRE(post("q/size", "0").status == 200);
  }

  void choose_each_node() {
    SUBCASE("on another node") {}
    SUBCASE("on its host") {
      node = &cluster.host_of("q");
    }
  }

  [[nodiscard]] std::uint16_t port() const { return http_port(node->cluster()); }
  [[nodiscard]] caf::actor handle() const { return node->cluster().name("q", "queue"); }
  [[nodiscard]] answer post(const std::string& call, const std::string& body = {},
                            const std::string& headers = {}) const {
    return send_raw(port(), post_bytes("queue/" + call, body, headers + "Connection: close\r\n"));
  }
  void put(int job) const { REQUIRE(post("q/put", std::to_string(job)).status == 200); }

  /// Returns when the instance keeps the calls that `send` makes.
  static void await_waiters(int calls, const std::function<void()>& send) {
    const int before = said_not_yet;
    send();
    REQUIRE(eventually([&] { return said_not_yet >= before + 2 * calls; }));
  }
  line& poll(const std::string& call = "q/take?timeout=60s", const std::string& body = {},
             const std::string& headers = {}) {
    await_waiters(1, [&] {
      REQUIRE(open.emplace_back(port()).say(post_bytes("queue/" + call, body, headers)));
    });
    return open.back();
  }
  /// Returns during the first run of the handler, which lasts until `holds_handlers` is cleared.
  line& begin_held_poll(const std::string& key) {
    const int before = said_not_yet;
    holds_handlers = true;
    REQUIRE(open.emplace_back(port()).say(post_bytes("queue/" + key + "/take?timeout=60s", "")));
    REQUIRE(eventually([&] { return said_not_yet > before; }));
    return open.back();
  }
  template <class... Args>
  [[nodiscard]] std::future<caf::expected<int>> poll_once(Args... args) const {
    std::future<caf::expected<int>> reply;
    await_waiters(1, [&] {
      reply = std::async(std::launch::async,
                         [=, this] { return node->request_once<int>(handle(), args...); });
    });
    return reply;
  }
  /// A call's age loses its time on the link to the host, so ages must differ by more than that.
  void let_ages_differ() const { REQUIRE(post("q/size?timeout=500ms", "1").status != 200); }
  /// It changes with each save.
  [[nodiscard]] std::uint64_t version() const {
    const caf::scoped_actor self{node->system()};
    const auto report = wait<paxtor::lock_report>(node->cluster().why(self, "q")).value;
    return report.saved.at(0).version;
  }

  paxtor::testing::test_cluster cluster;
  paxtor::testing::test_node* node = &cluster.node("v1");
  std::deque<line> open;
};

} // namespace

TEST_CASE_FIXTURE(queues, "C21: each job goes to one poller, the oldest first") {
  choose_each_node();
  auto& first = poll();
  auto second = poll_once(caf::get_atom_v);
  auto& third = poll("q/take?timeout=60s", "", "Idempotency-Key: third\r\n");
  for (const int job : {1, 2, 3})
    put(job);
  CHECK(next_answer(first).json()["reply"] == 1);
  CHECK(second.get() == 2);
  CHECK(next_answer(third).json()["reply"] == 3);
  CHECK(post("q/size", "0").json()["reply"] == 0);
  CHECK(post("q/take", "", "Idempotency-Key: third\r\n").json()["reply"] == 3);
}

TEST_CASE_FIXTURE(queues, "C21: the host's metrics count the calls that wait") {
  const auto host_port = http_port(cluster.host_of("q").cluster());
  const auto has_waiting = [&](int calls) {
    return eventually([&] {
      return metric_in(get(host_port, "/metrics").body,
                       R"(paxtor_type_waiting_calls{type="queue"})")
             == calls;
    });
  };
  (void)poll();
  auto& second = poll();
  CHECK(has_waiting(2));
  put(1);
  CHECK(has_waiting(1));
  ::shutdown(second.fd(), SHUT_WR);
  CHECK(has_waiting(0));
}

TEST_CASE_FIXTURE(queues, "C21: a call that must wait longer holds up no later one") {
  auto& late = poll("q/size?timeout=60s", "2");
  auto& early = poll("q/size?timeout=60s", "1");
  put(7);
  CHECK(next_answer(early).json()["reply"] == 1);
  put(8);
  CHECK(next_answer(late).json()["reply"] == 2);
}

TEST_CASE_FIXTURE(queues, "C21: a wait saves nothing, and its timeout says not_done") {
  choose_each_node();
  put(1);
  const auto before = version();
  const auto began = std::chrono::steady_clock::now();
  auto& client = poll("q/size?timeout=5s", "2");
  const caf::scoped_actor self{node->system()};
  const auto retrying =
    wait<int>(node->cluster().request_retrying(self, handle(), 5s, caf::ok_atom_v, 2));
  CHECK(std::chrono::steady_clock::now() - began >= 4500ms);
  CHECK(paxtor::code_of(retrying.error) == errc::timed_out);
  const auto ended = next_answer(client);
  CHECK(ended.status == 412);
  CHECK(ended.json()["outcome"] == "not_done");
  CHECK(ended.json()["code"] == "timed_out");
  CHECK(ended.header("Connection") == "keep-alive");
  CHECK(version() == before);
}

TEST_CASE_FIXTURE(queues, "C21: a reader without an idempotency key leaves no receipt") {
  auto& reader = poll("q/size?timeout=60s", "1");
  put(1);
  REQUIRE(next_answer(reader).status == 200);
  const caf::scoped_actor self{node->system()};
  const auto size_of = [&](const std::string& key) {
    const auto report = wait<paxtor::lock_report>(node->cluster().why(self, key)).value;
    return report.saved.at(0).bytes;
  };
  REQUIRE(post("r/put", "1").status == 200);
  CHECK(size_of("q") == size_of("r"));
}

TEST_CASE_FIXTURE(queues, "C21: a poller that has gone takes no job") {
  choose_each_node();
  SUBCASE("its client has hung up") {
    auto& client = poll();
    ::shutdown(client.fd(), SHUT_WR);
    CHECK(next_answer(client).status == 412);
  }
  SUBCASE("its client has hung up behind a further request") {
    auto& client = poll();
    REQUIRE(client.say("POST"));
    REQUIRE(post("q/size", "0").status == 200);
    ::shutdown(client.fd(), SHUT_WR);
    CHECK(next_answer(client).status == 412);
  }
  SUBCASE("its actor has ended") {
    caf::actor poller;
    await_waiters(1, [&] {
      poller = node->spawn([this](caf::event_based_actor* self) {
        node->cluster().request_once(self, handle(), 60s, caf::get_atom_v).then([](int) {});
      });
    });
    caf::anon_send_exit(poller, caf::exit_reason::kill);
    caf::scoped_actor {
      node->system()
      } -> wait_for(poller);
  }
  put(1);
  CHECK(post("q/size", "0").json()["reply"] == 1);
}

TEST_CASE_FIXTURE(queues, "C21: a hang-up overtakes a job that its busy queue already has") {
  choose_each_node();
  // So both keys run on one host.
  cluster.node(cluster.host_of("q").name() == "n1" ? "n2" : "n1").drain();
  REQUIRE(post("r/size", "0").status == 200);
  auto& gone = poll();
  auto& next = poll();
  const int before = began_puts;
  holds_puts = true;
  caf::anon_send(handle(), inc_atom::value, 77);
  REQUIRE(eventually([&] { return began_puts > before; }));
  ::shutdown(gone.fd(), SHUT_WR);
  // This call takes the same way to the host, behind the hang-up.
  REQUIRE(post("r/size", "0").status == 200);
  holds_puts = false;
  REQUIRE(next_answer(gone).status == 412);
  CHECK(next_answer(next).json()["reply"] == 77);
}

TEST_CASE_FIXTURE(queues, "C21: a call in the mailbox runs only if its client can read") {
  choose_each_node();
  // So both keys run on one host.
  cluster.node(cluster.host_of("q").name() == "n1" ? "n2" : "n1").drain();
  // This call takes the same way to the host, behind all that its node has seen.
  const auto follow = [this] { REQUIRE(post("r/size", "0").status == 200); };
  follow();
  const int before = began_puts;
  holds_puts = true;
  caf::anon_send(handle(), inc_atom::value, 77);
  REQUIRE(eventually([&] { return began_puts > before; }));
  {
    line gone{port()};
    REQUIRE(gone.say(post_bytes("queue/q/take?timeout=60s", "")));
    follow();
  }
  line script{port()};
  REQUIRE(script.say(post_bytes("queue/q/take?timeout=60s", "")));
  ::shutdown(script.fd(), SHUT_WR);
  follow();
  follow();
  holds_puts = false;
  const auto taken = next_answer(script);
  REQUIRE(taken.status == 200);
  CHECK(taken.json()["reply"] == 77);
}

TEST_CASE("C21: a link flags the wait that a hint ends, and forgets those that are over") {
  paxtor::net::hang_ups waits;
  const auto first_try = waits.flag_of(12);
  const auto second_try = waits.flag_of(12);
  const auto other = waits.flag_of(1);
  for (std::uint64_t ticket = 100; ticket < 1000; ++ticket)
    (void)waits.flag_of(ticket);
  CHECK(waits.size() <= 6);
  for (const auto* hint : {"12", "end wait ", "end wait x", "end wait 13", "end wait 999"})
    waits.on_hint(hint);
  CHECK_FALSE(first_try->is_set());
  waits.on_hint("end wait 12");
  CHECK((first_try->is_set() && second_try->is_set() && !other->is_set()));
}

TEST_CASE_FIXTURE(queues, "C21: a pipelined request does not end the wait before it") {
  auto& client = begin_held_poll("q");
  // So unread bytes are in the socket when the node begins to watch for a hang-up.
  REQUIRE(client.say(post_bytes("queue/q/size", "0")));
  const int before = said_not_yet;
  holds_handlers = false;
  REQUIRE(eventually([&] { return said_not_yet > before; }));
  put(7);
  CHECK(next_answer(client).json()["reply"] == 7);
  CHECK(next_answer(client).json()["reply"] == 0);
}

TEST_CASE_FIXTURE(queues, "C21: a poller whose node has crashed takes no job") {
  auto& host = cluster.host_of("q");
  node = &cluster.node(host.name() == "n1" ? "n2" : "n1");
  poll();
  node->crash();
  node = &host;
  put(1);
  CHECK(post("q/size", "0").json()["reply"] == 1);
}

TEST_CASE_FIXTURE(queues, "C21: waiters come through a move or a crash, and keep their order") {
  auto& keyless = poll();
  let_ages_differ();
  auto once = poll_once(caf::get_atom_v);
  let_ages_differ();
  auto& keyed = poll("q/take?timeout=60s", "", "Idempotency-Key: k\r\n");
  const int before = said_not_yet;
  const auto began = std::chrono::steady_clock::now();
  SUBCASE("a drain") {
    cluster.host_of("q").drain();
    // An owed reply would hold it up for 15 s.
    CHECK(std::chrono::steady_clock::now() - began < 14s);
  }
  SUBCASE("a crash") {
    cluster.host_of("q").crash();
  }
  REQUIRE(eventually([&] { return said_not_yet >= before + 3; }));
  for (const int job : {1, 2, 3})
    put(job);
  CHECK(next_answer(keyless).json()["reply"] == 1);
  CHECK(once.get() == 2);
  CHECK(next_answer(keyed).json()["reply"] == 3);
}

TEST_CASE_FIXTURE(queues, "C21: after a move, a waiter on the new host overtakes no older one") {
  auto& old_host = cluster.host_of("q");
  auto& remote = poll();
  let_ages_differ();
  node = &cluster.node(old_host.name() == "n1" ? "n2" : "n1");
  auto& local = poll();
  const int before = said_not_yet;
  old_host.drain();
  REQUIRE(eventually([&] { return said_not_yet >= before + 2; }));
  put(1);
  put(2);
  CHECK(next_answer(remote).json()["reply"] == 1);
  CHECK(next_answer(local).json()["reply"] == 2);
}

TEST_CASE_FIXTURE(queues, "C21: a timeout after a crash still says not_done") {
  auto& client = poll("q/take?timeout=8s");
  cluster.host_of("q").crash();
  CHECK(next_answer(client).status == 412);
}

TEST_CASE("C21: a waiter keeps its instance awake, also on a key without state") {
  queues world{200ms};
  auto& client = world.poll("empty/take?timeout=60s");
  const int runs = said_not_yet;
  // So the idle time has passed.
  world.cluster.wait_until("a passivation",
                           [&] { return world.cluster.find_host("q") == nullptr; });
  REQUIRE(world.post("later/size", "0").status == 200);
  world.cluster.wait_until("another", [&] { return world.cluster.find_host("later") == nullptr; });
  CHECK(said_not_yet == runs);
  ::shutdown(client.fd(), SHUT_WR);
  CHECK(next_answer(client).status == 412);
  world.cluster.wait_until("its own", [&] { return world.cluster.find_host("empty") == nullptr; });
}

TEST_CASE_FIXTURE(queues, "C21: an alarm is a change") {
  REQUIRE(node->request<void>(handle(), caf::put_atom_v));
  std::future<caf::expected<bool>> rung;
  await_waiters(1, [&] {
    rung = std::async(std::launch::async,
                      [this] { return node->request_once<bool>(handle(), caf::tick_atom_v); });
  });
  cluster.advance_time(2h);
  CHECK(rung.get() == true);
}

TEST_CASE_FIXTURE(queues, "C21: callers that cannot wait hear what to do") {
  const auto plain = node->request<int>(handle(), caf::get_atom_v);
  CHECK(paxtor::code_of(plain.error()) == errc::busy);
  CHECK(paxtor::describe(plain.error()).find("request_once") != std::string::npos);

  const auto no_undo =
    node->request_once<int>(node->cluster().name("o", "no-undo"), caf::ok_atom_v, 1);
  CHECK(paxtor::describe(no_undo.error()).find("`transactional = false`") != std::string::npos);

  const auto durable_sender = node->cluster().name("s", "sender");
  REQUIRE(node->request_once<void>(durable_sender, inc_atom::value));
  const auto heard = node->request_once<std::string>(durable_sender, caf::get_atom_v);
  CHECK(heard.value().find("only the handler of a request or a call") != std::string::npos);
}

TEST_CASE_FIXTURE(queues, "C21: a call that starts work and says not_yet hears of its mistake") {
  // The last two ask for the size of this queue.
  for (int job = 0; job < 7; ++job)
    put(job);
  for (const std::string how : {"run_job", "set_alarm", "after_save", "request_durably", ".then"}) {
    CAPTURE(how);
    const auto report = node->cluster().name("report " + how, "report");
    const auto refused = node->request_once<int>(report, caf::get_atom_v, how);
    REQUIRE(paxtor::code_of(refused.error()) == errc::invalid);
    CHECK(paxtor::describe(refused.error()).find(how) != std::string::npos);
    // As the error advises.
    REQUIRE(node->request_once<void>(report, caf::put_atom_v, how));
    CHECK(node->request_once<int>(report, caf::get_atom_v, how) == 7);
  }
  const auto called =
    send_raw(port(), post_bytes("report/r/get", R"("run_job")", "Connection: close\r\n"));
  CHECK(called.status == 400);
  CHECK(called.json()["outcome"] == "not_done");
  CHECK(called.body.find("do that in an earlier call") != std::string::npos);
}

TEST_CASE_FIXTURE(queues, "C21: a key refuses waiters beyond its limit, and serves other calls") {
  constexpr int limit = paxtor::session::max_waiting_calls;
  const auto answers = std::make_shared<std::atomic<int>>();
  await_waiters(limit, [&] {
    node->spawn([this, answers](caf::event_based_actor* self) {
      for (int i = 0; i < limit; ++i)
        node->cluster()
          .request_retrying(self, handle(), 60s, caf::ok_atom_v, 1)
          .then([answers](int) { ++*answers; });
    });
  });
  const auto refused = post("q/take?timeout=60s");
  CHECK(refused.status == 503);
  CHECK(refused.json()["outcome"] == "not_done");
  CHECK(paxtor::code_of(node->request_once<int>(handle(), caf::get_atom_v).error())
        == errc::overloaded);
  put(1);
  CHECK(eventually([&] { return *answers == limit; }));
}

TEST_CASE("C21: a node refuses waiters beyond its limit, and serves other calls to their key") {
  const file_limit limit{1024};
  queues world;
  // One key may have 108 other calls.
  while (world.open.size() < 216)
    world.poll("q/size?timeout=60s", "1");
  const auto refused = world.post("r/take?timeout=60s");
  CHECK(refused.status == 503);
  CHECK(refused.json()["code"] == "overloaded");
  world.put(1);
  for (auto& client : world.open)
    REQUIRE(next_answer(client).status == 200);
  world.poll("r/take?timeout=60s");
}

TEST_CASE_FIXTURE(queues, "C21: a node that stops ends the waits of its clients") {
  node = &cluster.node(cluster.host_of("q").name() == "n1" ? "n2" : "n1");
  auto& client = poll();
  node->stop();
  const auto ended = next_answer(client);
  CHECK(ended.status == 412);
  CHECK(ended.header("Connection") == "close");
}

TEST_CASE_FIXTURE(queues, "C21: a node that stops also ends a wait that begins during the stop") {
  node = &cluster.node(cluster.host_of("q").name() == "n1" ? "n2" : "n1");
  // So both keys run on the other host.
  node->drain();
  auto& early = poll();
  auto& late = begin_held_poll("r");
  auto status_of_early = std::async(std::launch::async, [&] {
    const int status = next_answer(early).status;
    holds_handlers = false;
    return status;
  });
  node->stop();
  CHECK(status_of_early.get() == 412);
  CHECK(next_answer(late).status == 412);
}

} // namespace http_waiting_test
