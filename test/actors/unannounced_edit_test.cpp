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

#if CAF_VERSION_MAJOR >= 1
#include <caf/scheduled_actor/flow.hpp>
#endif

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

/// Has CAF call `code` once, outside of the behavior.
void call_back(caf::event_based_actor* self, const std::string& way,
               const std::function<void()>& code) {
  if (way == "down") {
    self->set_down_handler([code](caf::down_msg&) { code(); });
    self->monitor(self->spawn([] {}));
  } else if (way == "error") {
    self->set_error_handler([code](caf::error&) { code(); });
    caf::anon_send(self, caf::make_error(caf::sec::runtime_error));
  } else if (way == "exit") {
    self->set_exit_handler([self, code](caf::exit_msg&) {
      code();
      self->set_exit_handler(nullptr);
    });
    caf::anon_send_exit(self, caf::exit_reason::user_shutdown);
  }
#if CAF_VERSION_MAJOR >= 1
  if (way == "timer")
    self->run_delayed(std::chrono::milliseconds{1}, code);
  else if (way == "monitor")
    self->monitor(self->spawn([] {}), [code](const caf::error&) { code(); });
  else if (way == "idle")
    self->set_idle_handler(std::chrono::milliseconds{1}, caf::weak_ref, caf::once, code);
  else if (way == "flow")
    self->make_observable().just(1).for_each([code](int) { code(); });
#endif
}

template <class State>
caf::behavior tally(paxtor::durable<State>* self) {
  const auto kept = std::make_shared<State*>();
  if (self->key().template as<std::string>() == "adds at its start")
    ++self->state().count;
  return {[self, kept](const std::string& order) -> caf::result<int> {
    if (order.starts_with("later add: "))
      call_back(self, order.substr(11), [self] { ++self->state().count; });
    if (order.starts_with("later cache: "))
      call_back(self, order.substr(13), [self] { ++self->state().cache; });
    if (order == "read cache")
      return int{self->state().cache};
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

TEST_CASE_TEMPLATE("unannounced edit: that of a callback is saved", State, named, opaque) {
  std::vector<std::string> ways{"down", "error", "exit"};
#if CAF_VERSION_MAJOR >= 1
  ways.insert(ways.end(), {"timer", "monitor", "idle", "flow"});
#endif
  world<State> it;
  for (const auto& way : ways) {
    CAPTURE(way);
    CHECK(it.ask("later add: " + way) == 0);
    // From the voters, so that no message causes the save.
    it.cluster.wait_until("it is stored", [&] { return it.is_stored(); });
    CHECK(it.ask("read and throw") == -1);
    CHECK(it.ask("read") == 1);
    CHECK(it.ask("erase") == 0);
    REQUIRE_FALSE(it.is_stored());
  }
  CHECK(it.ask("later cache: down") == 0);
  it.cluster.wait_until("it has run", [&] { return it.ask("read cache") == 1; });
  CHECK_FALSE(it.is_stored());
}

TEST_CASE("unannounced edit: that of the actor's function is not undone") {
  world<named> it;
  it.handle = it.caller.cluster().name("adds at its start", "tally");
  CHECK(it.ask("read and throw") == -1);
  CHECK(it.ask("read") == 1);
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
    [](all_kinds& x) {
      x.tree = nlohmann::json::object({{"last", x.tree["list"]}});
    },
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
