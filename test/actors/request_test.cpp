// Every request through a named handle gets exactly one answer or error, whatever becomes of the
// singleton, its node and the link. All requests here have no time-out.

#include <atomic>
#include <csignal>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <paxtor/message_type.hpp>

#include "test/actors/nodes.hpp"

namespace request_test {

using namespace test;
using paxtor::errc;

namespace {

using hold_atom = paxtor::detail::atom<"hold">;
using drop_atom = paxtor::detail::atom<"drop">;
using end_atom = paxtor::detail::atom<"end">;
using free_atom = paxtor::detail::atom<"free">;
using held_atom = paxtor::detail::atom<"held">;
using who_atom = paxtor::detail::atom<"who">;
using hand_atom = paxtor::detail::atom<"hand">;
using note_atom = paxtor::detail::atom<"note">;

/// Answers when it is let, wherever the singleton is by then.
caf::behavior worker(caf::event_based_actor* self) {
  return {[self](hand_atom) {
    auto answer = self->make_response_promise<int>();
    self->delayed_send(self, 50ms, free_atom::value);
    self->become([self, answer](free_atom) mutable {
      answer.deliver(7);
      self->quit();
    });
    return answer;
  }};
}

struct debts {
  std::vector<caf::response_promise> open;
};

/// Owes answers in every way there is.
caf::behavior debtor(caf::stateful_actor<debts>* self) {
  const auto owe = [self] {
    state_of(self).open.push_back(self->make_response_promise());
    return state_of(self).open.back();
  };
  return {
    [owe](hold_atom) { return owe(); },
    [self](drop_atom) { return self->make_response_promise(); },
    [self, owe](end_atom) {
      self->quit();
      return owe();
    },
    [self](free_atom) {
      const auto count = static_cast<int>(state_of(self).open.size());
      for (auto& one : state_of(self).open)
        one.deliver(1);
      state_of(self).open.clear();
      return count;
    },
    [self](held_atom) { return static_cast<int>(state_of(self).open.size()); },
    [self](who_atom) { return caf::actor_cast<caf::actor>(self->current_sender()); },
    [self](hand_atom) {
      const auto other = self->spawn(worker);
      self->quit();
      return self->delegate(other, hand_atom::value);
    },
    [](note_atom) {},
  };
}

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type(cfg, "debtor", debtor); });
  return true;
}();

struct tally {
  std::atomic<int> asked{0};
  std::atomic<int> answered{0};
  std::atomic<int> unknown{0};
  std::atomic<int> others{0};
  [[nodiscard]] int all() const { return answered + unknown + others; }
};

/// Asks as often as it is told, without waiting for answers.
caf::behavior asker(caf::event_based_actor* self, const caf::actor& whom,
                    std::shared_ptr<tally> sum) {
  return {[=](const word& what, int times) {
    for (int i = 0; i < times; ++i) {
      ++sum->asked;
      self->request(whom, caf::infinite, what)
        .then([=](int) { ++sum->answered; },
              [=](const caf::error& why) {
                ++(paxtor::code_of(why) == errc::outcome_unknown ? sum->unknown : sum->others);
              });
    }
  }};
}

struct asking {
  asking(node& on, const caf::actor& whom) : actor(on.sys->spawn(asker, whom, sum)) {}
  ~asking() { caf::anon_send_exit(actor, caf::exit_reason::kill); }

  template <class Atom>
  void ask(Atom what, int times = 1) const {
    caf::anon_send(actor, word_of(what), times);
  }
  /// True when as many outcomes as that are here, of as many requests.
  [[nodiscard]] bool done(int count) const {
    return eventually([&] { return sum->all() >= count; }) && sum->all() == sum->asked;
  }

  std::shared_ptr<tally> sum = std::make_shared<tally>();
  caf::actor actor;
};

paxtor::node_options labelled(paxtor::node_options options) {
  options.labels = {"place=far"};
  return options;
}

caf::actor debtor_on(node& asks, const std::string& place, const std::string& name = "debtor") {
  paxtor::name_options where;
  if (!place.empty())
    where.labels["place"] = place;
  return asks.api.name(name, "debtor", {}, where);
}

/// How many answers it owes; -1: it does not answer.
int owed(node& on, const caf::actor& whom) {
  caf::scoped_actor self{*on.sys};
  const auto got = wait<int>(self->request(whom, patience, held_atom::value));
  return got.ok() ? got.value : -1;
}

/// Ends every connection between the nodes of this process, as a network that drops them.
void cut_links() {
  for (const auto& entry : std::filesystem::directory_iterator{"/proc/self/fd"}) {
    const auto fd = std::stoi(entry.path().filename());
    sockaddr_in there{};
    socklen_t size = sizeof(there);
    if (::getpeername(fd, reinterpret_cast<sockaddr*>(&there), &size) == 0
        && there.sin_family == AF_INET)
      ::shutdown(fd, SHUT_RDWR);
  }
}

/// A node in a process of its own, which can be killed. It is made before this process has nodes.
class victim {
public:
  static constexpr auto ttl = 4000ms;

  victim() {
    REQUIRE(::pipe(ends_) == 0);
    child_ = ::fork();
    REQUIRE(child_ >= 0);
    if (child_ == 0) {
      ::close(ends_[1]);
      host(ends_[0]);
    }
    ::close(ends_[0]);
  }
  ~victim() {
    kill();
    ::close(ends_[1]);
  }
  victim(const victim&) = delete;
  victim& operator=(const victim&) = delete;

  void join(const std::string& voter) const {
    const auto line = voter + '\n';
    REQUIRE(::write(ends_[1], line.data(), line.size()) == static_cast<ssize_t>(line.size()));
  }
  /// Returns when all its threads stand still.
  void stop() const {
    ::kill(child_, SIGSTOP);
    REQUIRE(::waitpid(child_, nullptr, WUNTRACED) == child_);
  }
  void kill() {
    if (child_ <= 0)
      return;
    ::kill(child_, SIGKILL);
    ::waitpid(child_, nullptr, 0);
    child_ = 0;
  }

private:
  [[noreturn]] static void host(int from) {
    std::string voter;
    for (char c = 0; ::read(from, &c, 1) == 1 && c != '\n';)
      voter += c;
    paxtor::node_options options;
    options.name = "victim";
    options.listen = "127.0.0.1:0";
    options.voters = {voter};
    options.guardian = false;
    options.ttl = ttl;
    options.log_level = "error";
    config cfg;
    caf::actor_system sys{cfg};
    const auto api = paxtor::join(sys, labelled(options));
    // Until it is killed, or whoever made it has ended.
    char none = 0;
    while (api && ::read(from, &none, 1) > 0) {
    }
    ::_exit(api ? 0 : 1);
  }

  int ends_[2] = {-1, -1};
  pid_t child_ = 0;
};

} // namespace

TEST_CASE("requests: who drops one, or ends before it answers, is told of by an error") {
  nodes cluster{1};
  auto& a = cluster[0];
  cluster.add(labelled(cluster.client_options("x")));
  // Once in the same process and once on another node.
  for (const auto* place : {"", "far"}) {
    CAPTURE(place);
    const auto whom = debtor_on(a, place, "debtor" + std::string{place});
    caf::scoped_actor self{*a.sys};
    // The singleton sees who asks, and not what stands between.
    const auto seen = wait<caf::actor>(self->request(whom, patience, who_atom::value));
    CHECK(seen.value == self);
    const asking from{a, whom};
    from.ask(drop_atom::value, 10);
    CHECK(from.done(10));
    CHECK(from.sum->unknown == 10);
    // It holds ten, and quits with the last of these: the others come too late for it.
    from.ask(hold_atom::value, 10);
    CHECK(eventually([&] { return owed(a, whom) == 10; }));
    from.ask(end_atom::value);
    CHECK(from.done(21));
    CHECK(from.sum->unknown == 21);
    CHECK(eventually([&] { return owed(a, whom) == 0; }));
    // Who answers for it may do so after its end.
    from.ask(hand_atom::value);
    CHECK(from.done(22));
    CHECK(from.sum->answered == 1);
    CHECK(eventually([&] { return owed(a, whom) == 0; }));
    // All of that once more, and killed.
    from.ask(hold_atom::value, 10);
    CHECK(eventually([&] { return owed(a, whom) == 10; }));
    caf::anon_send_exit(whom, caf::exit_reason::kill);
    CHECK(from.done(32));
    CHECK(from.sum->unknown == 31);
    CHECK(from.sum->others == 0);
  }
}

TEST_CASE("requests: a single one is answered if the thread that sent it also drops it") {
  // With one scheduler thread, the caller and the singleton run on the same.
  nodes cluster{1};
  config cfg;
  cfg.set(paxtor::net::option_prefix + "scheduler.max-threads", std::size_t{1});
  caf::actor_system sys{cfg};
  const auto api = paxtor::join(sys, labelled(cluster.client_options("x")));
  REQUIRE(api);
  const auto whom = api->name("debtor", "debtor", {}, {.labels = {{"place", "far"}}});
  caf::scoped_actor self{sys};
  // From here on the handle passes requests on directly.
  REQUIRE(wait<int>(self->request(whom, patience, held_atom::value)).ok());
  const auto sum = std::make_shared<tally>();
  const auto caller = sys.spawn(asker, whom, sum);
  for (int count = 1; count <= 2; ++count) {
    caf::anon_send(caller, word_of(drop_atom::value), 1);
    CHECK(eventually([&] { return sum->unknown == count; }));
  }
  caf::anon_send_exit(caller, caf::exit_reason::kill);
}

TEST_CASE("requests: a promise that was copied answers once") {
  nodes cluster{1};
  const auto whom = debtor_on(cluster[0], "");
  const asking from{cluster[0], whom};
  from.ask(hold_atom::value, 100);
  CHECK(eventually([&] { return owed(cluster[0], whom) == 100; }));
  from.ask(free_atom::value);
  CHECK(from.done(101));
  CHECK(from.sum->answered == 101);
}

TEST_CASE("requests: what is open when the link is cut is answered, and later answers are not") {
  nodes cluster{1};
  auto& a = cluster[0];
  cluster.add(labelled(cluster.client_options("x")));
  const auto whom = debtor_on(a, "far");
  const asking from{a, whom};
  from.ask(hold_atom::value, 500);
  CHECK(eventually([&] { return owed(a, whom) == 500; }));
  cut_links();
  CHECK(from.done(500));
  CHECK(from.sum->unknown == 500);
  // It lives on, and so does the handle.
  CHECK(eventually([&] { return owed(a, whom) == 500; }));
  from.ask(free_atom::value);
  CHECK(from.done(501));
  CHECK(from.sum->answered == 1);
  CHECK(owed(a, whom) == 0);
}

TEST_CASE("requests: what a singleton owes when it is drained is answered by an error") {
  nodes cluster{1};
  auto& a = cluster[0];
  auto& x = cluster.add("x");
  const auto whom = debtor_on(a, "");
  const asking near{a, whom};
  const asking far{x, debtor_on(x, "")};
  near.ask(hold_atom::value, 50);
  far.ask(hold_atom::value, 50);
  CHECK(eventually([&] { return owed(a, whom) == 100; }));
  caf::scoped_actor self{*a.sys};
  const auto home = wait<paxtor::whereabouts>(a.api.whereis(self, "debtor", "debtor"));
  REQUIRE(home.ok());
  REQUIRE(wait<paxtor::drain_report>(paxtor::admin{a.api}.drain(self, home.value.node)).ok());
  CHECK(near.done(50));
  CHECK(far.done(50));
  CHECK(near.sum->unknown == 50);
  CHECK(far.sum->unknown == 50);
  CHECK(owed(a, whom) == 0);
}

TEST_CASE("requests: kill -9 of the host: each gets one answer or error") {
  victim far;
  nodes cluster{1, victim::ttl};
  auto& a = cluster[0];
  far.join("a=" + cluster.options(0).listen);
  const auto whom = debtor_on(a, "far");
  CHECK(eventually([&] { return owed(a, whom) == 0; }));
  const asking from{a, whom};
  from.ask(hold_atom::value, 500);
  CHECK(eventually([&] { return owed(a, whom) == 500; }));
  // What comes now is under way when its process dies.
  far.stop();
  from.ask(held_atom::value, 500);
  for (int i = 0; i < 100; ++i)
    caf::anon_send(whom, note_atom::value);
  CHECK(eventually([&] { return from.sum->asked == 1000; }));
  std::thread more{[&] {
    for (int i = 0; i < 1000; ++i)
      from.ask(held_atom::value);
  }};
  far.kill();
  more.join();
  CHECK(from.done(2000));
  // What has not left this node by then is told as not delivered.
  CHECK(from.sum->unknown >= 500);
  CHECK(from.sum->answered == 0);
  CHECK(a.api.status().lost_messages == 100);
}

} // namespace request_test
