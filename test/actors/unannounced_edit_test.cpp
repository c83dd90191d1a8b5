// Changes of a durable struct that no `edit()` announces, and the reads that are closest to them.

#include <array>
#include <atomic>
#include <chrono>
#include <cmath>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <tuple>
#include <unordered_set>
#include <variant>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "test/actors/nodes.hpp"

namespace unannounced_edit_test {

std::atomic<int> conversions = 0;

struct named {
  mutable int count = 0;
  mutable int cache = 0;
};

/// Its JSON differs each time.
struct stamped {
  mutable int count = 0;
  mutable int cache = 0;

  friend void to_json(nlohmann::json& out, const stamped& state) {
    out = {{"count", state.count}, {"stamp", ++conversions}};
  }
  friend void from_json(const nlohmann::json& in, stamped& state) {
    in.at("count").get_to(state.count);
  }
};

/// Only its `to_json` sees into it.
struct opaque {
  opaque() { guests.insert({"a", "b", "c"}); }

  mutable int count = 0;
  mutable int cache = 0;
  std::unordered_set<std::string> guests;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(opaque, count, guests)

struct all_kinds {
  double real = NAN;
  std::string text = "a";
  std::vector<std::string> words{"ab", "c"};
  std::vector<bool> flags{true};
  std::map<int, std::array<int, 2>> pairs{{1, {2, 3}}};
  std::optional<std::chrono::seconds> time{};
  std::variant<int, unsigned> choice{};
  std::tuple<int, named> parts{};
  nlohmann::json tree{{"list", {1, "two", 3.5}}};
  std::vector<all_kinds> children{};
  std::optional<opaque> hidden{};
};

} // namespace unannounced_edit_test

PAXTOR_PARTIAL_MESSAGE(unannounced_edit_test::named, count)

namespace unannounced_edit_test {

namespace {

namespace detail = paxtor::detail;

template <class State>
caf::behavior tally(paxtor::durable<State>* self) {
  const auto kept = std::make_shared<State*>();
  return {[self, kept](const std::string& order) -> caf::result<int> {
    if (order == "keep")
      *kept = &self->edit();
    if (order.starts_with("erase"))
      self->erase();
    if (order.ends_with("by reference"))
      ++(*kept)->count;
    if (order.starts_with("add"))
      ++self->state().count;
    if (order == "cache")
      ++self->state().cache;
    if (order.ends_with("throw"))
      throw std::runtime_error{"as ordered"};
    if (order.ends_with("wait"))
      return self->not_yet();
    return int{self->state().count};
  }};
}

template <class State>
struct world {
  explicit world(const paxtor::durable_options& options = {})
      : cluster({.voters = 1,
                 .nodes = 1,
                 .configure =
                   [options](caf::actor_system_config& config, paxtor::node_options& node) {
                     if (node.name == "n1")
                       paxtor::add_durable_type(config, "tally", tally<State>, options);
                   }}),
        caller(cluster.add_node("caller")),
        handle(caller.cluster().name("a", "tally")) {}

  /// -1: an error.
  int ask(const std::string& order) {
    const auto reply = caller.request<int>(handle, order);
    return reply ? *reply : -1;
  }
  int read_after_crash() {
    cluster.node("n1").crash();
    cluster.node("n1").restart();
    int value = -1;
    cluster.wait_until("it replies", [&] { return (value = ask("read")) >= 0; });
    return value;
  }
  bool is_stored() {
    const caf::scoped_actor self{caller.system()};
    const auto page = test::wait<paxtor::state_list>(
      caller.cluster().list_states(self, paxtor::state_kind::singleton));
    REQUIRE(page.ok());
    return !page.value.states.empty();
  }

  paxtor::testing::test_cluster cluster;
  paxtor::testing::test_node& caller;
  caf::actor handle;
};

} // namespace

TEST_CASE_TEMPLATE("unannounced edit: it is saved, or undone", State, named, opaque) {
  world<State> it;
  CHECK(it.ask("add") == 1);
  CHECK(it.ask("add and throw") == -1);
  CHECK(it.ask("add and wait") == -1);
  CHECK(it.read_after_crash() == 1);
  CHECK(it.ask("keep") == 1);
  CHECK(it.ask("by reference") == 2);
  CHECK(it.read_after_crash() == 2);
  CHECK(it.ask("keep") == 2);
  CHECK(it.ask("erase, then by reference") == 1);
  CHECK(it.read_after_crash() == 1);
}

TEST_CASE("unannounced edit: it is saved if the type is not transactional") {
  world<named> it{{.transactional = false}};
  CHECK(it.ask("keep") == 0);
  CHECK(it.ask("by reference") == 1);
  CHECK(it.ask("add") == 2);
  CHECK(it.read_after_crash() == 2);
}

TEST_CASE_TEMPLATE("unannounced edit: a read or a cache stores nothing", State, named, opaque) {
  world<State> it;
  for (int round = 0; round < 2; ++round) {
    CHECK(it.ask("cache") == 0);
    CHECK(it.ask("read") == 0);
    CHECK_FALSE(it.is_stored());
    CHECK(it.ask("add") == 1);
    CHECK(it.is_stored());
    CHECK(it.ask("erase") == 0);
  }
}

TEST_CASE("unannounced edit: a read of a plain struct calls no to_json") {
  world<stamped> it;
  const int before = conversions;
  CHECK(it.ask("read") == 0);
  CHECK(it.ask("erase") == 0);
  CHECK(it.ask("read") == 0);
  CHECK(conversions == before);
  CHECK_FALSE(it.is_stored());
}

TEST_CASE("unannounced edit: the image shows a change of each kind of member") {
  using mode = detail::image_pass::mode;
  const std::vector<std::function<void(all_kinds&)>> changes{
    [](all_kinds& x) { x.real = 0; },
    [](all_kinds& x) { x.text = "b"; },
    [](all_kinds& x) { x.text.append(1000, 'a'); },
    [](all_kinds& x) {
      x.words = {"a", "bc"};
    },
    [](all_kinds& x) { x.flags[0] = false; },
    [](all_kinds& x) { x.pairs[1][1] = 4; },
    [](all_kinds& x) { x.pairs.clear(); },
    [](all_kinds& x) { x.time.emplace(0); },
    [](all_kinds& x) { x.choice = 0U; },
    [](all_kinds& x) { std::get<1>(x.parts).count = 1; },
    [](all_kinds& x) { x.tree["list"][1] = "too"; },
    [](all_kinds& x) { x.tree["list"][0] = true; },
    [](all_kinds& x) { x.children.emplace_back(); },
    [](all_kinds& x) { x.hidden.emplace(); },
  };
  for (std::size_t number = 0; number < changes.size(); ++number) {
    CAPTURE(number);
    all_kinds value;
    std::string image;
    const auto walk = [&](mode action) {
      detail::image_pass pass{image, action};
      detail::add_to_image(pass, value);
      return pass.ok();
    };
    REQUIRE(walk(mode::copy));
    CHECK(walk(mode::compare));
    changes[number](value);
    CHECK_FALSE(walk(mode::compare));
    CHECK(walk(mode::copy) == !value.hidden);
  }
}

} // namespace unannounced_edit_test
