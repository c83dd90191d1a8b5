// Whose answers count when a node has asked a host for handles.

#include <atomic>
#include <memory>
#include <vector>

#include "actors/singleton/host_actor.hpp"
#include "actors/singleton/host_links.hpp"
#include "test/actors/net_help.hpp"

namespace host_links_test {

using namespace paxtor;

TEST_CASE("I35: a question is answered once, and only by the host that was asked") {
  constexpr node_id home{2};
  std::uint64_t said = 0;
  std::vector<std::uint64_t> told;
  std::atomic<int> heard = 0;
  caf::actor_system_config cfg;
  caf::actor_system sys{cfg};
  const auto peers = std::make_shared<net::peer_table>();
  const auto mute = [](caf::event_based_actor*) -> caf::behavior {
    return {[](actors::ask_atom, std::uint64_t, const std::string&, std::uint64_t) {}};
  };
  const auto host = sys.spawn(mute);
  const auto other = sys.spawn(mute);
  peers->linked({paxtor::test::hello_of("host", home.value), nullptr,
                 caf::actor_cast<caf::strong_actor_ptr>(host)});
  const auto agent = sys.spawn([&](caf::event_based_actor* self) -> caf::behavior {
    const auto links = std::make_shared<actors::host_links>(
      self, caf::actor{}, peers, nullptr,
      [&](const actors::host_links::answer&) { told.push_back(said); });
    registry::location where;
    where.node = home;
    for (const std::uint64_t question : {7, 8})
      CHECK(links->ask_host(question, where, nullptr));
    links->forget_question(8);
    return {[&, links](actors::not_given_atom, std::uint64_t question) {
      said = question;
      links->not_given(question);
      ++heard;
    }};
  });
  const auto say = [&agent](const caf::actor& by, std::uint64_t question) {
    caf::actor_cast<caf::strong_actor_ptr>(agent)->enqueue(
      net::make_element(caf::actor_cast<caf::strong_actor_ptr>(by), caf::make_message_id(),
                        caf::make_message(actors::not_given_atom::value, question)),
      nullptr);
  };
  say(other, 7);
  say(host, 8);
  say(host, 9);
  REQUIRE(paxtor::test::eventually([&] { return heard == 3; }));
  CHECK(told.empty());
  say(host, 7);
  say(host, 7);
  REQUIRE(paxtor::test::eventually([&] { return heard == 5; }));
  CHECK(told == std::vector<std::uint64_t>{7});
  for (const auto& one : {host, other, agent})
    caf::anon_send_exit(one, caf::exit_reason::kill);
}

} // namespace host_links_test
