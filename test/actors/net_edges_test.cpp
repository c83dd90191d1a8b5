// The edges of links: connections that say nothing, names that cannot be looked up, addresses that
// were somebody else's.

#include <atomic>
#include <condition_variable>
#include <cstring>
#include <ctime>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <arpa/inet.h>
#include <dlfcn.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/roles/role_actor.hpp"
#include "actors/roles/store_access.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/storage/memory_store.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/connector.hpp"
#include "net/transport/link.hpp"
#include "test/actors/logged_by.hpp"
#include "test/actors/net_help.hpp"

namespace net_edges_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

/// A resolver that does not answer for one name, until it is released.
class stalled_resolver {
public:
  static constexpr const char* name = "stalled.test";

  void wait() {
    std::unique_lock guard{mutex_};
    ++waiting_;
    changed_.notify_all();
    changed_.wait(guard, [this] { return released_; });
    --waiting_;
    changed_.notify_all();
  }
  void release() {
    std::unique_lock guard{mutex_};
    released_ = true;
    changed_.notify_all();
    changed_.wait(guard, [this] { return waiting_ == 0; });
    released_ = false;
  }
  [[nodiscard]] int waiting() {
    std::lock_guard guard{mutex_};
    return waiting_;
  }

private:
  std::mutex mutex_;
  std::condition_variable changed_;
  int waiting_ = 0;
  bool released_ = false;
};

stalled_resolver& resolver() {
  static stalled_resolver instance;
  return instance;
}

/// 127.0.0.2 comes before 127.0.0.1.
constexpr auto two_addresses = "two.test";
constexpr auto no_host = "none.test";

sockaddr_in loopback(std::uint16_t port, std::uint32_t host = INADDR_LOOPBACK) {
  sockaddr_in result{};
  result.sin_family = AF_INET;
  result.sin_port = htons(port);
  result.sin_addr.s_addr = htonl(host);
  return result;
}

void connect_to(int fd, std::uint16_t port) {
  const auto to = loopback(port);
  REQUIRE(::connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof(to)) == 0);
}

int new_socket() {
  const auto fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  REQUIRE(fd >= 0);
  return fd;
}

/// Connections that have said the preamble of a node, and then say nothing.
std::vector<net::channel> silent_callers(std::uint16_t port, std::uint64_t first_node,
                                         std::size_t count) {
  std::vector<net::channel> result;
  for (std::size_t i = 0; i < count; ++i) {
    const auto fd = result.emplace_back(new_socket()).fd();
    connect_to(fd, port);
    const auto words = net::words_of(net::node_preamble, first_node + i);
    REQUIRE(::send(fd, words.data(), words.size(), MSG_NOSIGNAL)
            == static_cast<ssize_t>(words.size()));
  }
  for (const auto& one : result) {
    char verdict = 0;
    REQUIRE(::recv(one.fd(), &verdict, 1, 0) == 1);
    REQUIRE(verdict == net::welcome);
  }
  return result;
}

} // namespace

extern "C" int getaddrinfo(const char* node, const char* service, const addrinfo* hints,
                           addrinfo** result) {
  using function = int (*)(const char*, const char*, const addrinfo*, addrinfo**);
  static const auto real = reinterpret_cast<function>(::dlsym(RTLD_NEXT, "getaddrinfo"));
  const auto numbers = hints != nullptr && (hints->ai_flags & AI_NUMERICHOST) != 0;
  if (node != nullptr && !numbers && std::strcmp(node, two_addresses) == 0) {
    addrinfo* second = nullptr;
    REQUIRE(real("127.0.0.1", service, hints, &second) == 0);
    const auto code = real("127.0.0.2", service, hints, result);
    (*result)->ai_next = second;
    return code;
  }
  if (node != nullptr && !numbers && std::strcmp(node, no_host) == 0)
    return EAI_NONAME;
  if (node != nullptr && !numbers && std::strcmp(node, resolver().name) == 0) {
    resolver().wait();
    return EAI_AGAIN;
  }
  return real(node, service, hints, result);
}

TEST_CASE("edges: connections that never say hello are few, and are cut") {
  linked_node a{hello_of("a", 1)};
  const auto port = a.listen();
  std::vector<net::channel> callers;
  // If this process stands still, the first callers are cut before the last have come.
  CHECK(eventually([&] {
    callers.clear();
    callers = silent_callers(port, 1000, net::max_ungreeted + 20);
    return eventually([&] { return status_of(a)["turned_away"].get<std::size_t>() >= 20; },
                      net::hello_timeout);
  }));
  CHECK(status_of(a)["ungreeted"].get<std::size_t>() <= net::max_ungreeted);
  // They go, and who comes then is heard.
  CHECK(eventually([&] { return status_of(a)["ungreeted"] == 0; }, 60s));
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  // A link outlives the deadline for a hello.
  CHECK_FALSE(eventually([&] { return !a.linked_with(2); }, net::hello_timeout + 500ms));
}

TEST_CASE("edges: connections that say nothing at all keep nobody out") {
  linked_node a{hello_of("a", 1)};
  const auto port = a.listen();
  std::vector<int> callers;
  const auto log = ::test::logged_by([&] {
    for (std::size_t i = 0; i < 3 * net::max_in_handshake; ++i) {
      callers.push_back(new_socket());
      connect_to(callers.back(), port);
    }
    linked_node b{hello_of("b", 2), {{"a", at(port)}}};
    CHECK(eventually([&] { return a.linked_with(2); }, 40s));
  });
  // They had to make room before their own deadline.
  CHECK_MESSAGE(log.find("sent nothing while other connections") != std::string::npos, log);
  for (auto fd : callers)
    ::close(fd);
}

TEST_CASE("edges: silent connections that take every place cost no processor time") {
  linked_node a{hello_of("a", 1)};
  const auto port = a.listen();
  std::vector<int> callers;
  for (std::size_t i = 0; i < net::max_in_handshake; ++i) {
    callers.push_back(new_socket());
    connect_to(callers.back(), port);
  }
  // From now on each may go if another comes, and none does.
  std::this_thread::sleep_for(2 * net::silent_for);
  const auto used = [] {
    timespec result{};
    ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &result);
    return std::chrono::seconds{result.tv_sec} + std::chrono::nanoseconds{result.tv_nsec};
  };
  const auto before = used();
  std::this_thread::sleep_for(1s);
  CHECK(used() - before < 300ms);
  for (auto fd : callers)
    ::close(fd);
}

TEST_CASE("edges: whoever has begun a handshake gets to its end, though many more come") {
  const auto words = net::words_of(net::node_preamble, 2);
  const auto half = words.size() / 2;
  char verdict = 0;
  // An attempt shows nothing if this process was so slow that the caller may count as silent.
  const auto attempt_counts = [&] {
    linked_node a{hello_of("a", 1)};
    const auto port = a.listen();
    const auto began = std::chrono::steady_clock::now();
    const net::channel first{new_socket()};
    connect_to(first.fd(), port);
    REQUIRE(::send(first.fd(), words.data(), half, MSG_NOSIGNAL) == static_cast<ssize_t>(half));
    std::vector<net::channel> others;
    for (std::size_t i = 0; i < 2 * net::max_in_handshake; ++i)
      connect_to(others.emplace_back(new_socket()).fd(), port);
    REQUIRE(eventually([&] { return status_of(a)["turned_away"].get<std::size_t>() > 0; }));
    REQUIRE(::send(first.fd(), words.data() + half, words.size() - half, MSG_NOSIGNAL)
            == static_cast<ssize_t>(words.size() - half));
    const auto paused = std::chrono::steady_clock::now() - began;
    return ::recv(first.fd(), &verdict, 1, 0) == 1 || paused < net::silent_since_begun;
  };
  REQUIRE(eventually(attempt_counts));
  CHECK(verdict == net::welcome);
}

TEST_CASE("edges: a host whose callers send a byte now and then keeps no other host out") {
  linked_node a{hello_of("a", 1)};
  const auto port = a.listen();
  std::vector<net::channel> slow;
  for (std::size_t i = 0; i < 2 * net::max_in_handshake + 20; ++i) {
    const auto fd = slow.emplace_back(new_socket()).fd();
    const auto from = loopback(0, INADDR_LOOPBACK + 1);
    REQUIRE(::bind(fd, reinterpret_cast<const sockaddr*>(&from), sizeof(from)) == 0);
    connect_to(fd, port);
    ::send(fd, "P", 1, MSG_NOSIGNAL);
  }
  const net::channel other{new_socket()};
  connect_to(other.fd(), port);
  const auto words = net::words_of(net::node_preamble, 2);
  ::send(other.fd(), words.data(), words.size(), MSG_NOSIGNAL);
  // The deadline is what is tested: in the queue's order its turn would come after 6 s.
  pollfd answered{other.fd(), POLLIN, 0};
  for (std::size_t i = 1; i <= 10 && ::poll(&answered, 1, 500) == 0; ++i)
    for (const auto& one : slow)
      ::send(one.fd(), &words[i], 1, MSG_NOSIGNAL);
  char verdict = 0;
  CHECK(::recv(other.fd(), &verdict, 1, MSG_DONTWAIT) == 1);
  CHECK(verdict == net::welcome);
}

TEST_CASE("edges: an older build, or one with TLS, is turned away with advice") {
  std::string_view greeting = "PAXTOR\x01\n";
  std::string_view advice = "run the same release on all nodes";
  SUBCASE("older links") {}
  SUBCASE("TLS") {
    greeting = "\x16\x03\x01\x02";
    advice = "use TLS on all nodes or none";
  }
  net::event_loop loop;
  std::string why;
  std::uint16_t port = 0;
  net::listener::events told;
  told.judge = [](auto, auto, auto&) { return net::welcome; };
  told.turned_away = [&](std::string line) {
    why = std::move(line);
    loop.quit();
  };
  net::listener ours{loop, net::open_listener(at(0), port, why), {}, nullptr, told};
  const net::channel old{new_socket()};
  connect_to(old.fd(), port);
  ::send(old.fd(), greeting.data(), greeting.size(), MSG_NOSIGNAL);
  loop.run();
  CHECK_MESSAGE(why.ends_with(advice), why);
}

TEST_CASE("edges: TLS is not begun with a caller that is about to give up") {
  net::event_loop loop;
  std::string why;
  std::uint16_t port = 0;
  auto sessions = 0;
  net::listener::events told;
  told.judge = [](auto, auto, auto&) { return net::welcome; };
  told.turned_away = [&](const std::string&) { loop.quit(); };
  const auto secure = [&](int, bool) {
    ++sessions;
    return net::tls_session{};
  };
  net::listener ours{loop, net::open_listener(at(0), port, why), {}, secure, told};
  const auto call = [&](std::chrono::milliseconds in_queue) {
    const net::channel caller{new_socket()};
    connect_to(caller.fd(), port);
    ::send(caller.fd(), "hello", 5, MSG_NOSIGNAL);
    std::this_thread::sleep_for(in_queue);
    loop.run();
  };
  call(2s);
  CHECK(sessions == 0);
  call(0s);
  CHECK(sessions == 1);
}

TEST_CASE("edges: a host of whose addresses only the second is a node's") {
  linked_node b{hello_of("b", 2)};
  const auto port = b.listen();
  const auto other = new_socket();
  SUBCASE("nobody listens at the first") {}
  SUBCASE("somebody else listens there, and is silent") {
    const auto here = loopback(port, INADDR_LOOPBACK + 1);
    REQUIRE(::bind(other, reinterpret_cast<const sockaddr*>(&here), sizeof(here)) == 0);
    REQUIRE(::listen(other, 8) == 0);
  }
  linked_node c{hello_of("c", 3)};
  SUBCASE("another node listens there") {
    REQUIRE(net::listen(c.hub, {"127.0.0.2", port}));
  }
  linked_node a{hello_of("a", 1), {{"b", {two_addresses, port}}}};
  CHECK(eventually([&] { return a.linked_with(2); }, 60s));
  ::close(other);
}

TEST_CASE("edges: without descriptors callers are turned away, and nothing spins") {
  linked_node a{hello_of("a", 1)};
  const auto port = a.listen();
  const auto early = new_socket();
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  const rlimit few{std::min<rlim_t>(before.rlim_cur, 512), before.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &few) == 0);
  std::vector<int> all;
  for (int fd = 0; (fd = ::dup(early)) >= 0;)
    all.push_back(fd);
  connect_to(early, port);
  const auto turned_away = [&] { return status_of(a)["turned_away"].get<int>(); };
  CHECK(eventually([&] { return turned_away() == 1; }));
  for (auto fd : all)
    ::close(fd);
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &before) == 0);
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  CHECK(eventually([&] { return a.linked_with(2); }));
  CHECK(turned_away() == 1);
  ::close(early);
}

TEST_CASE("edges: a host that there is not, and a port that refuses, are told as the reason") {
  const linked_node a{hello_of("a", 1), {{"h", {no_host, 4711}}, {"p", at(1)}}};
  CHECK(eventually(
    [&] { return a.notes->has("no link", "h: cannot resolve 'none.test': Name or service"); }));
  CHECK(eventually([&] {
    return a.notes->has("no link", "p: cannot connect to 127.0.0.1:1: Connection refused");
  }));
}

TEST_CASE("edges: a resolver that does not answer delays neither other links nor the end") {
  linked_node b{hello_of("b", 2)};
  const auto port = b.listen();
  {
    linked_node a{hello_of("a", 1), {{"s", {resolver().name, 4711}}}};
    REQUIRE(eventually([&] { return resolver().waiting() > 0; }));
    caf::anon_send(a.hub, net::link_to_atom::value, std::uint64_t{2}, net::to_string(at(port)));
    CHECK(eventually([&] { return a.linked_with(2); }));
    CHECK(resolver().waiting() > 0);
    a.stop();
    CHECK(resolver().waiting() > 0);
  }
  resolver().release();
}

TEST_CASE("edges: a voter that moves away from what was our own address is dialled") {
  linked_node b{hello_of("b", 2)};
  const auto theirs = b.listen();
  const auto ours = tools::free_ports(1).front();
  linked_node a{hello_of("a", 1), {{"b", at(ours)}}};
  REQUIRE(a.listen(ours) == ours);
  // It has found itself there.
  REQUIRE(eventually([&] { return status_of(a)["reached_self"].get<int>() > 0; }));
  session::voters_now news;
  news.since = slot{5};
  news.voters.members = {{voter_id{11}, "a", net::to_string(at(ours))},
                         {voter_id{22}, "b", net::to_string(at(theirs))}};
  caf::anon_send(a.hub, net::voters_atom::value, news);
  CHECK(eventually([&] { return a.linked_with(2); }));
}

TEST_CASE("edges: who advertises a voter's address is not taken for it") {
  const auto port = tools::free_ports(1).front();
  linked_node a{hello_of("a", 1), {{"c", at(port)}}};
  const auto at_a = a.listen();
  auto wrong = hello_of("z", 3);
  wrong.endpoint = net::to_string(at(port));
  linked_node z{wrong, {{"a", at(at_a)}}};
  REQUIRE(eventually([&] { return a.linked_with(3); }));
  linked_node c{hello_of("c", 4)};
  REQUIRE(c.listen(port) == port);
  CHECK(eventually([&] { return a.linked_with(4); }));
}

namespace {

/// A role that says what it was asked for, and stays in its first step until it may go on.
class probe_role final : public actors::role_actor {
public:
  struct notes {
    std::atomic<int> steps{0};
    std::atomic<int> flushed{0};
    std::atomic<bool> go_on{false};
  };

  probe_role(caf::actor_config& cfg, actors::role_setup setup, std::shared_ptr<notes> seen)
      : actors::role_actor(cfg, std::move(setup)), seen_(std::move(seen)) {}

  const char* name() const override { return "test.role"; }

protected:
  [[nodiscard]] paxos::role which() const override { return paxos::role::acceptor; }
  void start(const actors::role_start&) override {}
  void step(voter_id, const paxos::message&) override {
    ++seen_->steps;
    CHECK(eventually([this] { return seen_->go_on.load(); }));
  }
  void persisted(write_id) override {}
  void flush() override { seen_->flushed = seen_->steps.load(); }
  [[nodiscard]] actors::role_counters::of_role status() const override { return {}; }

private:
  std::shared_ptr<notes> seen_;
};

} // namespace

TEST_CASE("edges: linked nodes that both say a wrong address do not call each other for ever") {
  // Connections to it are refused until it listens.
  const auto wrong = new_socket();
  auto here = loopback(0);
  socklen_t size = sizeof(here);
  REQUIRE(::bind(wrong, reinterpret_cast<sockaddr*>(&here), size) == 0);
  REQUIRE(::getsockname(wrong, reinterpret_cast<sockaddr*>(&here), &size) == 0);
  auto first = hello_of("a", 1);
  first.endpoint = net::to_string(at(ntohs(here.sin_port)));
  auto second = hello_of("b", 2);
  second.endpoint = "127.0.0.1:1";
  linked_node a{first};
  linked_node b{second, {{"a", at(a.listen())}}};
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  caf::scoped_actor self{a.system()};
  self->request(a.hub, 10s, net::link_to_atom::value, std::uint64_t{2}, second.endpoint)
    .receive([](const std::string& why) { CHECK(why.find("127.0.0.1:1") != std::string::npos); },
             [](const caf::error& why) { FAIL(paxtor::describe(why)); });
  REQUIRE(::listen(wrong, 16) == 0);
  CHECK(eventually([wrong] {
    pollfd called{wrong, POLLIN, 0};
    if (::poll(&called, 1, 1000) == 0)
      return true;
    ::close(::accept(wrong, nullptr, nullptr));
    return false;
  }));
  ::close(wrong);
}

TEST_CASE("edges: the loser of two crossed calls carries frames until the peer has changed over") {
  const auto door = new_socket();
  auto here = loopback(0);
  socklen_t size = sizeof(here);
  REQUIRE(::bind(door, reinterpret_cast<sockaddr*>(&here), size) == 0);
  REQUIRE(::getsockname(door, reinterpret_cast<sockaddr*>(&here), &size) == 0);
  REQUIRE(::listen(door, 1) == 0);
  // The test plays node a. Its id is smaller, so its call wins.
  linked_node b{hello_of("b", 2), {{"a", at(ntohs(here.sin_port))}}, {}, [](auto& options) {
                  options.dial_timeout = 60s;
                  options.ping_every = 2s;
                }};
  const auto port = b.listen();
  const auto loser = ::accept(door, nullptr, nullptr);
  const timeval patience{30, 0};
  REQUIRE(::setsockopt(loser, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) == 0);
  char heard[net::words_bytes];
  REQUIRE(TEMP_FAILURE_RETRY(::recv(loser, heard, sizeof(heard), MSG_WAITALL))
          == ssize_t{sizeof(heard)});
  REQUIRE(::send(loser, &net::welcome, 1, MSG_NOSIGNAL) == 1);
  // The hello of b has begun, so it waits for ours.
  REQUIRE(TEMP_FAILURE_RETRY(::recv(loser, heard, 1, 0)) == 1);
  const auto callers = silent_callers(port, 1, 1);
  const auto winner = callers.front().fd();

  const auto hello = net::framed(net::mailbox::hub, session::encode_frame(hello_of("a", 1)));
  const auto frame =
    net::framed(net::mailbox::agent, session::encode_frame(session::refuse_frame{"any frame"}));
  const auto arrives = [&b](int fd, const std::string& bytes) {
    const auto before = b.frames->count("frame");
    return ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes)
           && eventually([&] { return b.frames->count("frame") > before; });
  };
  SUBCASE("the loser's hello comes first") {
    CHECK(arrives(loser, hello + frame));
    CHECK(arrives(winner, hello + frame));
    CHECK(arrives(loser, frame));
  }
  SUBCASE("the winner's hello comes first") {
    CHECK(arrives(winner, hello + frame));
    CHECK(arrives(loser, hello + frame));
  }
  // A peer that never closes the loser does not keep it for ever.
  ssize_t got = 1;
  while (got > 0)
    got = TEMP_FAILURE_RETRY(::recv(loser, heard, sizeof(heard), 0));
  CHECK((got == 0 || errno == ECONNRESET));
  CHECK(arrives(winner, frame));
  CHECK(b.notes->count("down") == 0);
  for (const auto fd : {loser, door})
    ::close(fd);
}

TEST_CASE("edges: a stray error holds no role's output") {
  node_config config;
  caf::actor_system sys{config};
  auto seen = std::make_shared<probe_role::notes>();
  actors::role_setup setup;
  setup.node_name = "a";
  setup.self = voter_id{1};
  setup.peers = std::make_shared<net::peer_table>();
  auto role = net::spawn_own_thread<probe_role>(sys, setup, seen);
  actors::role_start begin;
  begin.cluster = cluster_id{7};
  caf::anon_send(role, begin);
  caf::anon_send(role, actors::own_message{});
  REQUIRE(eventually([&] { return seen->steps == 1; }));
  SUBCASE("an error") {
    caf::anon_send(role, caf::make_error(caf::sec::runtime_error));
  }
  SUBCASE("a down message") {
    caf::anon_send(role, caf::down_msg{role->address(), caf::exit_reason::kill});
  }
  seen->go_on = true;
  CHECK(eventually([&] { return seen->flushed == 1; }));
  CHECK(net::stop_and_wait(sys, {role}, 10s));
}

} // namespace net_edges_test
