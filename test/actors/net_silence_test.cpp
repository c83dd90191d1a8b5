// Cuts: the network swallows everything for a while, and nobody gets a FIN or a reset.

#include <atomic>
#include <string>

#include "test/actors/net_help.hpp"
#include "test/support/processes/tcp_relay.hpp"

namespace net_silence_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

using tools::tcp_relay;
using verdict = tcp_relay::verdict;

constexpr auto silence = 1500ms;

void notices_silence(net::hub_options& options) {
  options.silent_after = silence;
}

std::string some_frame() {
  return session::encode_frame(session::refuse_frame{"as everybody may say"});
}

} // namespace

TEST_CASE(
  "silence: a cut takes the link down on both sides, and it is back soon after the network is") {
  linked_node a{hello_of("a", 1), {}, {}, notices_silence};
  std::atomic<bool> is_cut = false;
  const auto swallow = [&](const tcp_relay::chunk& chunk) {
    if (!is_cut)
      return verdict::pass;
    // New connections and the ends of old ones get through after the cut.
    return chunk.is_first || chunk.bytes.empty() ? verdict::hold : verdict::drop;
  };
  const tcp_relay between{a.listen(), swallow};
  linked_node b{hello_of("b", 2), {{"a", at(between.port())}}, {}, notices_silence};
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  for (int round = 1; round <= 3; ++round) {
    is_cut = true;
    // CAF by itself would not notice.
    REQUIRE(eventually([&] { return a.peers->all().empty() && b.peers->all().empty(); }));
    is_cut = false;
    REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
    auto before = a.frames->count("frame");
    REQUIRE(b.peers->to_node(node_id{1}, net::peer_table::wrap(some_frame())));
    CHECK(eventually([&] { return a.frames->count("frame") == before + 1; }));
  }
  CHECK(b.notes->count("down") == 3);
}

TEST_CASE("silence: a link that is quiet but alive stays up") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  linked_node b{hello_of("b", 2), {{"a", at(port)}}, {}, notices_silence};
  REQUIRE(eventually([&] { return b.linked_with(1); }));
  // Three times as long as silence is suffered.
  CHECK_FALSE(eventually([&] { return b.notes->count("down") > 0; }, 3 * silence));
}

TEST_CASE("silence: a hello that changes while two calls cross reaches the peer") {
  const auto of_a = hello_of("a", 3);
  auto of_b = hello_of("b", 2);
  of_b.voter = voter_id{22};
  linked_node a{of_a};
  std::atomic<bool> holds = true;
  std::atomic<bool> has_held = false;
  // Keeps back what a says after it has taken the call.
  const auto hold_answers = [&](const tcp_relay::chunk& chunk) {
    if (!holds || !chunk.is_answer || chunk.is_first)
      return verdict::pass;
    has_held = true;
    return verdict::hold;
  };
  const tcp_relay between{a.listen(), hold_answers};
  linked_node b{of_b, {{"a", at(between.port())}}, {}, [](net::hub_options& options) {
                  options.dial_timeout = 60s;
                }};
  REQUIRE(eventually([&] { return has_held.load(); }));
  // It stands for the call of a, which a gives up because b has the smaller id.
  linked_node crossing{of_a, {{"b", at(b.listen())}}};
  REQUIRE(eventually([&] { return b.linked_with(3); }));
  const auto knows_voters = [](const linked_node& node) {
    const auto peer = node.peers->find(node_id{2});
    return peer && peer->hello.voters.known();
  };
  const paxos::configuration voters{{{voter_id{11}, "a"}, {of_b.voter, "b"}}};
  caf::anon_send(b.hub, net::voters_atom::value, session::voters_now{paxtor::slot{5}, voters});
  REQUIRE(eventually([&] { return knows_voters(crossing); }));
  SUBCASE("the answer arrives first") {}
  SUBCASE("the end of the other call arrives first") {
    crossing.stop();
    REQUIRE(eventually([&] { return b.notes->has("down", "a"); }));
  }
  holds = false;
  CHECK(eventually([&] { return knows_voters(a); }));
}

} // namespace net_silence_test
