// How `joining` connects its parts (L5). Each part has tests of its own.

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/session/join/joining.hpp"
#include "libpaxtor/session/join/old_releases.hpp"
#include "test/unit/hello_help.hpp"

namespace joining_test {

using namespace paxtor;
using namespace paxtor::session;
using namespace paxtor::session::hello_test;
using namespace std::chrono_literals;

namespace {

constexpr cluster_id older{7};
constexpr voter_id blank_id{5};

voter_start blank_store(voter_id self, const std::string& list) {
  paxos::recovered state;
  state.self = self;
  voter_start start{std::make_shared<const paxos::recovered>(state), {true, {}, {}}, {}, {}};
  for (const char name : list)
    start.initial_names.emplace_back(1, name);
  return start;
}

/// The store of voter 'a' of `older`, which has voted, in its second opening.
voter_start used_store() {
  paxos::recovered state;
  state.self = member_of(older, 'a').id;
  state.formation = {older, hello_from(older, 'a', "abc").voters.voters, true};
  state.promised = {1, state.self};
  return {std::make_shared<const paxos::recovered>(state),
          {true, {2, {11, 12}}, {}},
          {"a", "b", "c"},
          {}};
}

join_setup setup_of(const std::string& list, std::optional<voter_start> voter) {
  join_setup setup;
  setup.self.cluster_name = "shop";
  setup.self.node = node_id{1};
  setup.self.node_name = "a";
  setup.self.newest_level = registry::newest_level;
  for (const char name : list) {
    setup.self.listed.members.push_back(member_of({}, name));
    if (name != 'a')
      setup.listed.push_back(member_of({}, name));
  }
  if (voter)
    setup.self.initial_voters = voter->initial_names;
  setup.voter = std::move(voter);
  setup.founding_wait = founding_guard::usual_wait;
  setup.ping_every = 500ms;
  setup.dial_timeout = 1s;
  return setup;
}

/// The node 'a', with a disk that is done at once.
class driven_node {
public:
  explicit driven_node(const std::string& list, std::optional<voter_start> voter = {})
      : join_(setup_of(list, std::move(voter)), now_) {
    join_.listening(now_, "a:4800");
    follow();
  }

  hello_ruling greeted_by(const hello_frame& hello) {
    auto ruling = join_.judge(now_, hello, hello_origin::caller);
    if (ruling.verdict == hello_verdict::link) {
      join_.linked(now_, hello);
      calls_[hello.node_name].linked = hello.node;
      join_.calls_are(calls_);
    }
    follow();
    return ruling;
  }

  /// The voter of this hello reports that the voters in it have formed their cluster.
  void told_formed_by(const hello_frame& hello) {
    const auto& voters = hello.voters.voters;
    join_.step(now_, {hello.node_name, hello.voter, paxos::cluster_of(voters), voters, true});
    follow();
  }

  [[nodiscard]] const std::string& obstacle() const { return join_.obstacle(); }

  void applies_level(std::uint64_t level) {
    join_.step(level_applied{level});
    follow();
  }

  /// What the store was told to remember of leases, in order.
  [[nodiscard]] std::vector<lease_memory> stored_leases() const {
    std::vector<lease_memory> result;
    for (const auto& effect : effects_)
      if (const auto* order = std::get_if<voter_order>(&effect))
        if (const auto* leases = std::get_if<store_leases>(&order->action))
          result.push_back(leases->memory);
    return result;
  }

  void wait(duration time) {
    now_ += time;
    join_.tick(now_);
    follow();
  }

  template <class Effect>
  [[nodiscard]] std::optional<Effect> effect() const {
    for (const auto& effect : effects_)
      if (const auto* found = std::get_if<Effect>(&effect))
        return *found;
    return std::nullopt;
  }

  template <class Order>
  [[nodiscard]] const Order* ordered() const {
    for (const auto& effect : effects_)
      if (const auto* order = std::get_if<voter_order>(&effect);
          order != nullptr && std::holds_alternative<Order>(order->action))
        return &std::get<Order>(order->action);
    return nullptr;
  }

  template <class Order>
  [[nodiscard]] bool has_ordered() const {
    return ordered<Order>() != nullptr;
  }

  [[nodiscard]] const hello_frame& hello() const { return join_.self(); }

private:
  void follow() {
    for (auto fresh = join_.take_output(now_); !fresh.empty(); fresh = join_.take_output(now_))
      for (auto& effect : fresh) {
        if (const auto* order = std::get_if<voter_order>(&effect))
          write(*order);
        effects_.push_back(std::move(effect));
      }
  }

  void write(const voter_order& order) {
    if (const auto* formation = std::get_if<store_formation>(&order.action))
      join_.step(formation_stored{formation->writes.back().id});
    else if (const auto* openings = std::get_if<store_openings>(&order.action))
      join_.step(openings_stored{openings->known});
  }

  time_point now_{1h};
  joining join_;
  std::map<std::string, call_state> calls_;
  std::vector<join_effect> effects_;
};

/// The hello of a founder of the cluster of a, b and c, with the id that these founders give it.
hello_frame founder(char name) {
  auto hello = hello_from(older, name, "abc");
  hello.cluster = paxos::cluster_of(hello.voters.voters);
  return hello;
}

hello_frame remembering(char name, paxos::opening opening) {
  auto hello = hello_from(older, name, "abc");
  hello.openings = {true, {1, {21}}, {{member_of(older, 'a').id, opening}}};
  return hello;
}

} // namespace

TEST_CASE("joining: a lone voter founds its cluster when it has listened long enough") {
  driven_node node{"a", blank_store(blank_id, "a")};
  node.wait(founding_guard::usual_wait - 1us);
  CHECK_FALSE(node.has_ordered<store_formation>());
  node.wait(1us);
  REQUIRE(node.has_ordered<start_roles>());
  const auto& formed = node.ordered<start_roles>()->state->formation;
  CHECK(formed.value_or(paxos::write_formation{}).level == registry::newest_level);
  CHECK(node.hello().cluster == paxos::cluster_of({{{blank_id, "a"}}}));
}

TEST_CASE("joining: a voter stores and tells the feature level, which a replay does not lower") {
  auto store = used_store();
  store.leases = {3000, 1};
  driven_node node{"abc", store};
  CHECK(node.hello().level == 1);
  for (const std::uint64_t level : {0U, 1U, 2U, 0U, 2U})
    node.applies_level(level);
  CHECK(node.hello().level == 2);
  CHECK(node.stored_leases() == std::vector{lease_memory{3000, 2}});
}

TEST_CASE("joining: a blank voter takes over a cluster only when a majority of its list is in it") {
  driven_node node{"abc", blank_store(blank_id, "abc")};
  (void)node.greeted_by(founder('b'));
  node.told_formed_by(founder('b'));
  CHECK_FALSE(node.has_ordered<store_formation>());
  (void)node.greeted_by(founder('c'));
  CHECK_FALSE(node.hello().cluster.valid());
  node.told_formed_by(founder('b'));
  CHECK(node.has_ordered<start_roles>());
  CHECK(node.hello().cluster == founder('b').cluster);
}

TEST_CASE("joining: a blank store that the cluster counts on continues as a client node") {
  driven_node node{"abc", blank_store(member_of(older, 'a').id, "abc")};
  (void)node.greeted_by(founder('b'));
  (void)node.greeted_by(founder('c'));
  CHECK(node.has_ordered<retire_roles>());
  CHECK_FALSE(node.has_ordered<start_roles>());
  CHECK_FALSE(node.hello().voter.valid());
  CHECK(node.effect<cluster_known>().value_or(cluster_known{}).as_client);
}

TEST_CASE("joining: a client node ends its links with other clusters when it has chosen") {
  driven_node node{"b"};
  const auto stranger = hello_from(cluster_id{8}, 'x', "x");
  CHECK(node.greeted_by(stranger).verdict == hello_verdict::link);
  CHECK_FALSE(node.effect<voters_changed>());
  (void)node.greeted_by(hello_from(older, 'b', "b"));
  CHECK(node.hello().cluster == older);
  CHECK(node.effect<refuse_link>().value_or(refuse_link{}).node == stranger.node);
  CHECK(names_of(node.hello().voters.voters) == "b");
}

TEST_CASE("joining: a restarted voter votes when the others remember this opening") {
  driven_node node{"abc", used_store()};
  CHECK(node.hello().cluster == older);
  (void)node.greeted_by(remembering('b', {1, 11}));
  CHECK(node.hello().openings.known.size() == 1);
  node.wait(1min);
  CHECK_FALSE(node.has_ordered<start_roles>());
  (void)node.greeted_by(remembering('b', {2, 12}));
  CHECK_FALSE(node.has_ordered<start_roles>());

  SUBCASE("and the third one stays silent") {
    node.wait(admission::objection_wait);
    CHECK(node.has_ordered<start_roles>());
  }
  SUBCASE("but not if the third one remembers another") {
    const auto ruling = node.greeted_by(remembering('c', {2, 99}));
    CHECK(mentions(ruling.refusal.why, "restored or rolled back"));
    node.wait(admission::objection_wait);
    CHECK(node.has_ordered<reject_store>());
    CHECK_FALSE(node.has_ordered<start_roles>());
  }
}

TEST_CASE("joining: a voter passes on which cluster its own has replaced") {
  driven_node node{"abc", used_store()};
  auto recovered = remembering('b', {1, 11});
  recovered.predecessor = cluster_id{6};
  (void)node.greeted_by(recovered);
  CHECK(node.hello().predecessor == cluster_id{6});
}

TEST_CASE("V3: a peer older than 0.9.0 is refused, and both sides hear what to do") {
  driven_node node{"abc", used_store()};
  auto hello = hello_from(older, 'b', "abc");
  for (const std::uint64_t level : {0U, 5U}) {
    hello.newest_level = level;
    const auto ruling = node.greeted_by(hello);
    CHECK(ruling.verdict == hello_verdict::refuse);
    CHECK(ruling.refusal.is_logged);
    CHECK(ruling.refusal.why == describe_old_release("'b' at b:4800", "'a' (this node)"));
    CHECK(std::get<refuse_frame>(ruling.refusal.reply.value_or(refuse_frame{})).why
          == "node 'b' (this node) runs a Paxtor older than 0.9.0, and 'a' at a:4800 works only "
             "with 0.9.0 or later: upgrade all nodes to 0.9.0 first, one by one, or stop all old "
             "nodes and start the new release on the same data directories");
  }
  hello.newest_level = 6;
  CHECK(node.greeted_by(hello).verdict == hello_verdict::link);
}

TEST_CASE("L5: a voter hears that its store was rolled back, also from a peer older than 0.9.0") {
  driven_node node{"abc", used_store()};
  auto hello = remembering('b', {2, 99});
  hello.newest_level = 5;
  CHECK(mentions(node.greeted_by(hello).refusal.why, "restored or rolled back"));
}

TEST_CASE("V3: a client node waits until a voter of its cluster tells level 6, and says so") {
  driven_node node{"b"};
  auto stranger = hello_from(cluster_id{8}, 'x', "x");
  stranger.level = 6;
  (void)node.greeted_by(stranger);
  auto voter = hello_from(older, 'b', "b");
  voter.level = 5;
  (void)node.greeted_by(voter);
  CHECK_FALSE(node.effect<level_served>());
  CHECK(node.obstacle() == describe_old_level(5));
  voter.level = 6;
  (void)node.greeted_by(voter);
  CHECK(node.effect<level_served>());
  CHECK(node.obstacle().empty());
}

TEST_CASE("V3: the level of a voter without a cluster does not count") {
  auto store = used_store();
  store.leases.level = 5;
  driven_node node{"abc", store};
  auto outsider = hello_from(older, 'b', "abc");
  outsider.cluster = {};
  outsider.level = 6;
  REQUIRE(node.greeted_by(outsider).verdict == hello_verdict::link);
  CHECK_FALSE(node.effect<level_served>());
}

TEST_CASE("V3: a voter blames an old level only when a majority is linked") {
  auto store = used_store();
  store.leases.level = 5;
  driven_node node{"abc", store};
  CHECK(node.obstacle().empty());
  (void)node.greeted_by(remembering('b', {2, 12}));
  CHECK(tells_of_old_level(node.obstacle()));
  CHECK_FALSE(node.effect<level_served>());
  node.applies_level(6);
  CHECK(node.effect<level_served>());
  CHECK(node.effect<join_warning>());
  CHECK(node.obstacle().empty());

  store.leases.level = 6;
  CHECK(driven_node{"abc", store}.effect<level_served>());
}

TEST_CASE("L5: of two crossed calls both nodes keep that of the smaller id") {
  auto setup = setup_of("abc", {});
  setup.self.node = node_id{5};
  const joining node{setup, time_point{1h}};
  const auto keeps_own_call = [&node](node_id peer, bool own_came_first) {
    return node.replaces_link({peer, !own_came_first, own_came_first}) != own_came_first;
  };
  for (const bool own_came_first : {false, true}) {
    CHECK(keeps_own_call(node_id{6}, own_came_first));
    CHECK_FALSE(keeps_own_call(node_id{4}, own_came_first));
  }
}

TEST_CASE("L5: a connection that has not crossed the link replaces it only if that is silent") {
  const joining node{setup_of("abc", {}), time_point{1h}};
  second_connection second{.peer = node_id{2}, .is_own_call = true, .link_silence = 1s};
  SUBCASE("the link is older than a call can be") {
    second.link_age = 1s;
  }
  SUBCASE("one node has made both") {
    second.link_is_own_call = true;
  }
  CHECK_FALSE(node.replaces_link(second));
  second.link_silence += 1us;
  CHECK(node.replaces_link(second));
}

TEST_CASE("L5: a connection that got no changed hellos gets the latest before it is a link") {
  CHECK(joining::needs_greeting(connection_use::overtaken_call));
  CHECK(joining::needs_greeting(connection_use::peers_call));
  CHECK_FALSE(joining::needs_greeting(connection_use::open_call));
  CHECK_FALSE(joining::needs_greeting(connection_use::link));
}

} // namespace joining_test
