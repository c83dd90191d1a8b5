// L9: which addresses a node tells, keeps and calls.

#include "libpaxtor/session/join/address_hints.hpp"

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "test/unit/hello_help.hpp"

namespace paxtor::session::address_hints_test {

using namespace std::chrono_literals;
using hello_test::hello_from;
using hello_test::member_of;
using texts = std::vector<std::string>;

namespace {

constexpr cluster_id ours{1};
constexpr cluster_id theirs{2};

address_kind kind_by_prefix(const std::string& address) {
  if (address.starts_with("10."))
    return address_kind::remote;
  if (address.starts_with("127."))
    return address_kind::loopback;
  return address.empty() || address.starts_with("0.") ? address_kind::unusable : address_kind::name;
}

hello_frame voter_hello(char name, cluster_id cluster = ours) {
  return hello_from(cluster, name, "abc");
}

address_hint hint_for(char name, const std::string& address, cluster_id cluster = ours) {
  return {std::string(1, name), member_of(cluster, name).id, address};
}

/// A node that calls the voters a, b and c. It is a client unless it has one of these names.
struct hinted_node {
  explicit hinted_node(char name = 'x') : self(voter_hello(name)) {
    self.listed = self.voters.voters;
    if (name == 'x')
      self.voter = {};
    for (const auto& member : self.listed.members)
      if (member.name != self.node_name)
        calls[member.name] = {};
    hints.calls_are(calls);
  }

  bool link(const hello_frame& peer, const std::vector<address_hint>& told,
            const std::string& seen_at = "10.0.0.3:4800") {
    if (calls.contains(peer.node_name))
      calls[peer.node_name].linked = peer.node;
    hints.calls_are(calls);
    return hints.linked(now, self, peer, seen_at, told);
  }

  void unlink(const hello_frame& peer) {
    calls[peer.node_name] = {};
    hints.calls_are(calls);
    hints.unlinked(now, peer.node);
  }

  /// Lets time pass, and returns the addresses that are called then.
  texts called_after(duration wait) {
    now += wait;
    texts result;
    for (const auto& call : hints.take_calls(now, self)) {
      result.push_back(call.address);
      last_call = call.id;
    }
    return result;
  }

  void end_call(hint_outcome outcome) { hints.call_ended(now, last_call, outcome); }

  hello_frame self;
  std::map<std::string, call_state> calls;
  address_hints hints{kind_by_prefix};
  time_point now{1h};
  std::uint64_t last_call = 0;
};

} // namespace

TEST_CASE("address hints: a voter tells where it is, and where its linked voters are") {
  hinted_node node{'c'};
  const auto own = hint_for('c', "10.0.0.3:4800");
  const auto inside = hint_for('a', "10.0.0.1:4800");
  const auto outside = hint_for('a', "10.9.9.9:4800");
  // Behind NAT. What it says of b is hearsay.
  CHECK(node.link(voter_hello('a'), {inside, hint_for('b', "10.0.0.2:4800")}, outside.address));
  CHECK(node.hints.to_tell(node.self, own.address) == std::vector{own, outside, inside});
  // Else two voters would greet each other for ever.
  CHECK_FALSE(node.link(voter_hello('a'), {inside}, outside.address));
  node.unlink(voter_hello('a'));
  CHECK(node.hints.to_tell(node.self, own.address) == std::vector{own});
  // A voter of 0.8.0 says nothing of itself.
  CHECK(node.link(voter_hello('a'), {}, outside.address));
  CHECK(node.hints.to_tell(node.self, "") == std::vector{outside});
}

TEST_CASE("address hints: there are none for voters that advertise IP addresses, or from clients") {
  hinted_node node{'c'};
  node.self.endpoint = "10.0.0.3:4800";
  auto peer = voter_hello('a');
  peer.endpoint = "10.0.0.1:4800";
  CHECK_FALSE(node.link(peer, {}, "10.9.9.9:4800"));
  CHECK(node.hints.to_tell(node.self, node.self.endpoint).empty());
  hinted_node client;
  CHECK_FALSE(client.link(voter_hello('a'), {}));
  CHECK(client.hints.to_tell(client.self, "10.0.0.7:4800").empty());
}

TEST_CASE("address hints: a hint is called after the name, one call at a time, until it expires") {
  hinted_node node;
  const texts address{"10.0.0.1:4800"};
  node.link(voter_hello('c'), {hint_for('a', address[0])});
  CHECK(node.hints.next_wake(node.self) == node.now + address_hints::head_start);
  CHECK(node.called_after(0ms).empty());
  CHECK(node.called_after(address_hints::head_start) == address);
  CHECK(node.hints.wanted_by(node.last_call) == member_of(ours, 'a').id);
  CHECK_FALSE(node.hints.next_wake(node.self));
  CHECK(node.called_after(2s).empty());
  node.end_call(hint_outcome::no_answer);
  CHECK(node.called_after(0ms).empty());
  // The voter that has told it is the next to restart.
  node.unlink(voter_hello('c'));
  node.hints.resolved("c", {"10.0.0.3:4800"});
  CHECK(node.called_after(address_hints::retry_after) == address);
  node.end_call(hint_outcome::no_answer);
  CHECK(node.called_after(address_hints::lifetime).empty());
  CHECK_FALSE(node.hints.next_wake(node.self));
}

TEST_CASE("address hints: an address to which the name resolves gets no second call") {
  hinted_node node;
  node.link(voter_hello('c'), {hint_for('a', "10.0.0.1:4800")});
  node.hints.resolved("a", {"10.0.0.1:4800", "10.0.0.8:4800"});
  CHECK(node.called_after(1s).empty());
  CHECK_FALSE(node.hints.next_wake(node.self));
  node.hints.resolved("a", {});
  CHECK(node.called_after(0s).size() == 1);
}

TEST_CASE("address hints: a link replaces the hints, and those for a linked voter wait") {
  hinted_node node;
  node.link(voter_hello('c'), {hint_for('a', "10.0.0.1:4800")});
  REQUIRE(node.called_after(1s).size() == 1);
  node.link(voter_hello('a'), {}, "10.0.1.1:4800");
  CHECK_FALSE(node.hints.wanted_by(node.last_call).valid());
  node.end_call(hint_outcome::no_answer);
  // The voter has moved again, and this node has not yet found its link silent.
  node.link(voter_hello('c'), {hint_for('a', "10.0.2.1:4800")});
  CHECK(node.called_after(2 * address_hints::lifetime).empty());
  node.unlink(voter_hello('a'));
  CHECK(node.called_after(1s) == texts{"10.0.1.1:4800", "10.0.2.1:4800"});
}

TEST_CASE("address hints: only voters of this cluster are believed, and only about voters") {
  const std::vector told{hint_for('a', "10.0.0.1:4800")};
  hinted_node node;
  auto client = voter_hello('c');
  client.voter = {};
  node.link(client, told);
  node.link(voter_hello('s'), told); // a standby
  node.link(voter_hello('c', theirs), told);
  node.link(voter_hello('c'), {hint_for('s', "10.0.0.9:4800"), hint_for('x', "10.0.0.9:4800")});
  CHECK(node.called_after(1s).empty());
  node.link(voter_hello('c'), told);
  node.self.voters = hello_from(ours, 'x', "bcde").voters;
  CHECK(node.called_after(1s).empty());
}

TEST_CASE("address hints: names, wildcards and another machine's loopback are never called") {
  hinted_node node;
  node.link(voter_hello('c'), {hint_for('a', "elsewhere:4800"), hint_for('a', "0.0.0.0:4800"),
                               hint_for('b', "127.0.0.2:4800")});
  CHECK(node.called_after(1s).empty());
  node.link(voter_hello('c'), {hint_for('b', "127.0.0.2:4800")}, "127.0.0.3:4800");
  CHECK(node.called_after(1s) == texts{"127.0.0.2:4800"});
}

TEST_CASE("address hints: only the wanted voter may answer, and a wrong hint is forgotten") {
  hinted_node node;
  node.link(voter_hello('c'), {hint_for('a', "10.0.0.1:4800")});
  REQUIRE(node.called_after(1s).size() == 1);
  const auto is_wanted = [&node](const hello_frame& answer) {
    return node.hints.is_wanted(node.last_call, node.self, answer);
  };
  CHECK(is_wanted(voter_hello('a')));
  CHECK_FALSE(is_wanted(voter_hello('b')));
  auto other = voter_hello('a');
  other.cluster = theirs;
  CHECK_FALSE(is_wanted(other));
  other = voter_hello('a');
  other.voter = {};
  CHECK_FALSE(is_wanted(other));
  node.end_call(hint_outcome::wrong_node);
  CHECK(node.called_after(1min).empty());

  auto call = node.self;
  CHECK_FALSE(address_hints::is_misled(voter_hello('b'), call));
  call.meant_for = voter_hello('a').voter;
  CHECK_FALSE(address_hints::is_misled(voter_hello('a'), call));
  CHECK(address_hints::is_misled(voter_hello('b'), call));
  CHECK(address_hints::is_misled(voter_hello('a', theirs), call));
}

TEST_CASE("address hints: a node without a cluster asks its list first, and trusts only that") {
  hinted_node node;
  node.self.cluster = {};
  node.self.voters = {};
  node.link(voter_hello('c'), {hint_for('a', "10.0.0.1:4800")});
  CHECK(node.called_after(1s).empty());
  node.calls["a"].failed = true;
  node.hints.calls_are(node.calls);
  REQUIRE(node.called_after(0s).size() == 1);
  auto answer = voter_hello('a');
  CHECK(node.hints.is_wanted(node.last_call, node.self, answer));
  answer.endpoint = "a.staging:4800";
  CHECK_FALSE(node.hints.is_wanted(node.last_call, node.self, answer));
  node.end_call(hint_outcome::no_answer);
  node.self.cluster = theirs;
  CHECK(node.called_after(1min).empty());
}

TEST_CASE("address hints: a flood of them is bounded, and the latest ones stay") {
  hinted_node node;
  const auto tell = [&node](int first, int count) {
    std::vector<address_hint> told;
    for (int i = first; i < first + count; ++i)
      told.push_back(hint_for('a', "10.0.0.1:" + std::to_string(i)));
    node.link(voter_hello('c'), told);
  };
  tell(1000, 500);
  CHECK(node.called_after(1s).size() == address_hints::max_told);
  for (int port = 2000; port < 2100; ++port)
    tell(port, 1);
  const auto called = node.called_after(1s);
  CHECK(called.size() == address_hints::max_kept - address_hints::max_told);
  CHECK(called.front() == "10.0.0.1:" + std::to_string(2100 - address_hints::max_kept));
}

} // namespace paxtor::session::address_hints_test
