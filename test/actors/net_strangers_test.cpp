// What a peer with a link may not do: speak for others. And what becomes of a node whose actors end
// unbidden.

#include <string>
#include <utility>

#include <sys/wait.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#include <paxtor/config.hpp>
#include <paxtor/error.hpp>

#include "actors/singleton/host_actor.hpp"
#include "net/caf/remoting/broker.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/version.hpp"
#include "test/actors/net_help.hpp"

namespace net_strangers_test {

using namespace std::chrono_literals;

namespace {

/// Runs `what` in a child; its exit status and what it said.
template <class F>
std::pair<int, std::string> in_child(F what) {
  int ends[2] = {-1, -1};
  REQUIRE(::pipe(ends) == 0);
  const auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::dup2(ends[1], STDERR_FILENO);
    ::close(ends[0]);
    ::close(ends[1]);
    what();
    ::_exit(0);
  }
  ::close(ends[1]);
  std::string text;
  char buffer[512];
  for (ssize_t n = 0; (n = ::read(ends[0], buffer, sizeof(buffer))) > 0;)
    text.append(buffer, static_cast<std::size_t>(n));
  ::close(ends[0]);
  int status = 0;
  ::waitpid(child, &status, 0);
  return {WIFEXITED(status) ? WEXITSTATUS(status) : -1, text};
}

} // namespace

TEST_CASE("strangers: a hello cannot speak for another node or voter") {
  using namespace paxtor::test;
  using paxtor::node_id;
  using paxtor::voter_id;
  auto of_a = hello_of("a", 1);
  of_a.voter = voter_id{11};
  auto of_v = hello_of("v", 2);
  of_v.voter = voter_id{22};
  linked_node a{of_a};
  const auto port = a.listen();
  linked_node victim{of_v, {{"a", at(port)}}};
  REQUIRE(eventually([&] { return a.linked_with(2) && victim.linked_with(1); }));
  const auto link = a.peers->find(node_id{2})->link;
  const auto bad_frames = [&] {
    caf::scoped_actor self{a.system()};
    std::uint64_t count = 0;
    self->request(a.hub, 5s, paxtor::net::status_atom::value)
      .receive([&](const paxtor::net::hub_counters& counters) { count = counters.bad_frames; },
               ::test::only_note_error);
    return count;
  };
  auto forged = hello_of("z", 3);
  SUBCASE("its node id") {
    forged.node = node_id{2};
  }
  SUBCASE("its voter id") {
    forged.voter = voter_id{22};
  }
  SUBCASE("its node id, and what is refused") {
    forged.node = node_id{2};
    forged.newest_level = 0;
  }
  SUBCASE("our own voter id") {
    forged.voter = voter_id{11};
  }
  linked_node other{forged, {{"", at(port)}}};
  CHECK(eventually([&] { return bad_frames() > 0; }));
  CHECK(a.linked_with(2));
  CHECK(a.peers->all().size() == 1);
  CHECK(a.peers->find(node_id{2})->link == link);
  CHECK(a.notes->count("down") == 0);
}

TEST_CASE("strangers: a process that says it is many nodes is linked as one") {
  using namespace paxtor::test;
  linked_node a{hello_of("a", 1)};
  const auto port = a.listen();
  linked_node other{hello_of("z", 3), {{"a", at(port)}}};
  linked_node honest{hello_of("b", 2), {{"a", at(port)}}};
  REQUIRE(eventually([&] { return a.linked_with(3) && a.linked_with(2) && other.linked_with(1); }));
  const auto link = other.peers->all().front().link;
  for (std::uint64_t i = 100; i < 200; ++i)
    link->send(paxtor::net::mailbox::hub, encode_frame(hello_of("z" + std::to_string(i), i)));
  // It is cut, and comes back as what it is.
  CHECK(eventually([&] { return a.notes->count("down") == 1; }));
  CHECK(eventually([&] { return a.linked_with(3); }));
  CHECK(a.peers->all().size() == 2);
  CHECK(a.linked_with(2));
  // Told by a message, a little later than the table of peers.
  CHECK(eventually([&] { return a.notes->count("up") == 4; }));
}

TEST_CASE("strangers: who has no ticket gets no handle of this node's host") {
  using namespace paxtor;
  using namespace paxtor::test;
  linked_node a{hello_of("a", 1)};
  caf::scoped_actor self{a.system()};
  auto why = errc::none;
  self->request(a.hub, 10s, net::host_atom::value, std::uint64_t{7}, caf::strong_actor_ptr{})
    .receive([](const caf::strong_actor_ptr&) {},
             [&](const caf::error& problem) { why = code_of(problem); });
  CHECK(why == errc::not_joined);
}

TEST_CASE("strangers: no more nodes than the bound are linked, but voters are") {
  using namespace paxtor;
  using namespace paxtor::test;
  auto of_a = hello_of("a", 1);
  of_a.voters.since = slot{1};
  of_a.voters.voters.members = {{voter_id{44}, "d", "127.0.0.1:1"}};
  linked_node a{of_a, {}, {}, [](net::hub_options& o) { o.max_links = 1; }};
  const auto port = a.listen();
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  REQUIRE(eventually([&] { return a.linked_with(2); }));
  linked_node c{hello_of("c", 3), {{"a", at(port)}}};
  for (const auto* one : {&a, &c})
    CHECK(eventually([&] { return one->notes->has("refused", "takes no more"); }));
  CHECK(!a.linked_with(3));
  auto of_d = hello_of("d", 4);
  // With a new store, if it lost its own.
  SUBCASE("as it was") {
    of_d.voter = voter_id{44};
  }
  SUBCASE("with a blank store") {
    of_d.voter = voter_id{45};
  }
  linked_node d{of_d, {{"a", at(port)}}};
  CHECK(eventually([&] { return a.linked_with(4); }));
  CHECK(a.linked_with(2));
}

TEST_CASE("strangers: an actor of ours that ends unbidden ends the process with a line") {
  const auto [status, text] = in_child([] {
    caf::actor_system_config cfg;
    paxtor::load(cfg);
    caf::actor_system sys{cfg};
    paxtor::net::parking_unit unit{&sys};
    auto host = paxtor::net::spawn_own_thread<paxtor::actors::host_actor>(sys, "a", &unit);
    caf::anon_send_exit(host, caf::exit_reason::kill);
    std::this_thread::sleep_for(20s);
  });
  INFO(text);
  CHECK(status == paxtor::net::died_exit_status);
  CHECK(text.find("paxtor.host: it exited unexpectedly") != std::string::npos);
}

TEST_CASE("strangers: CAF's broker that ends unbidden ends the process with a line") {
  const auto [status, text] = in_child([] {
    paxtor::test::linked_node a{paxtor::test::hello_of("a", 1)};
    auto broker = paxtor::net::broker_of(a.system());
    caf::anon_send_exit(broker, caf::exit_reason::kill);
    std::this_thread::sleep_for(20s);
  });
  INFO(text);
  CHECK(status == paxtor::net::died_exit_status);
  CHECK(text.find("CAF's broker: it ended unbidden") != std::string::npos);
}

} // namespace net_strangers_test
