// A value that would load as another one is refused, and its closest neighbors are not.

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <variant>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "test/actors/nodes.hpp"

namespace saved_value_test {

enum class color : std::uint8_t { red, green, blue };
NLOHMANN_JSON_SERIALIZE_ENUM(color, {{color::red, "red"}, {color::green, "green"}})

enum class number : std::uint8_t {};

/// It loads no value above 100.
struct percent {
  int value = 0;

  friend void to_json(nlohmann::json& out, const percent& share) { out = share.value; }
  friend void from_json(const nlohmann::json& in, percent& share) {
    share.value = std::min(in.get<int>(), 100);
  }
};

struct coat {
  color paint = color::red;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(coat, paint)

struct primed : coat {};

/// No search of its members finds the enum.
class shed {
public:
  shed() = default;
  explicit shed(color paint) : paint_(std::make_shared<color>(paint)) {}

  friend void to_json(nlohmann::json& out, const shed& self) { out = *self.paint_; }
  friend void from_json(const nlohmann::json& in, shed& self) { self = shed{in.get<color>()}; }

private:
  std::shared_ptr<color> paint_ = std::make_shared<color>(color::red);
};

inline void to_json(nlohmann::json& out, const std::unique_ptr<coat>& owned) {
  out = *owned;
}
inline void from_json(const nlohmann::json& in, std::unique_ptr<coat>& owned) {
  owned = std::make_unique<coat>(in.get<coat>());
}

/// It converts as with nlohmann's own macro, which reports nothing.
enum class finish : std::uint8_t { matt, gloss, satin };
inline void to_json(nlohmann::json& out, finish kind) {
  out = kind == finish::gloss ? "gloss" : "matt";
}
inline void from_json(const nlohmann::json& in, finish& kind) {
  kind = in == "gloss" ? finish::gloss : finish::matt;
}

struct varnish {
  finish kind = finish::matt;
  finish unsaved = finish::matt;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(varnish, kind)

/// Only its macro names its members.
class table {
public:
  table() = default;
  table(finish top, varnish leg, finish unsaved) : top_(top), legs_{leg}, unsaved_(unsaved) {}

  [[nodiscard]] finish unsaved() const { return unsaved_; }
  NLOHMANN_DEFINE_TYPE_INTRUSIVE_WITH_DEFAULT(table, top_, legs_)

private:
  finish top_ = finish::matt;
  std::vector<varnish> legs_;
  finish unsaved_ = finish::matt;
};

struct house {
  color door = color::red;
  std::map<int, std::vector<coat>> walls{};
  percent done{};
  number code{};
  double area = 0;
  std::unordered_set<std::string> guests{};
  shed annex{};
  primed fence{};
  table desk{};
  int unsaved = 0;
  shed planned{};
  color draft = color::red;
  std::map<std::string, std::vector<coat>> drafts{};
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(house, door, walls, done, code, area, guests, annex,
                                                fence, desk)

struct can {
  std::optional<color> paint{};
  shed store{};
};

struct sample {
  double real = 0;
  nlohmann::json any = 1;
};

struct tree_sample : sample {};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(tree_sample, real, any)

struct binder {
  std::map<std::string, std::vector<nlohmann::json>> pages{};

  friend void to_json(nlohmann::json& out, const binder& self) { out = self.pages; }
  friend void from_json(const nlohmann::json& in, binder& self) { in.get_to(self.pages); }
};

} // namespace saved_value_test

PAXTOR_MESSAGE(saved_value_test::sample, real, any)
PAXTOR_MESSAGE(saved_value_test::can, paint, store)

namespace saved_value_test {

namespace {

namespace detail = paxtor::detail;

struct no_default {
  explicit no_default(int /*value*/) {}
};
struct with_uncounted {
  color paint;
  no_default other{1};
};
struct with_union {
  color paint;
  union {
    int whole;
    float real;
  };
};
struct with_base : coat {
  int own;
};
struct with_all_kinds {
  unsigned bits : 3;
  int numbers[2]; // NOLINT(*-avoid-c-arrays)
  nlohmann::json any;
  std::vector<with_all_kinds> children;
  std::variant<int, std::array<color, 1>> choice;
};

// A structured binding would not compile for the first three.
static_assert(!detail::has_visitable_members<with_uncounted>());
static_assert(!detail::has_visitable_members<with_union>());
static_assert(!detail::has_visitable_members<with_base>());
static_assert(!detail::part_finder<detail::named_enums<true>>::finds<coat>());
static_assert(detail::enum_check_of<std::map<int, number>>() == nullptr);

caf::behavior painter(paxtor::durable<house>* self) {
  return {[self](const std::string& place, int value) {
    const auto paint = static_cast<color>(value);
    if (place == "door")
      self->edit().door = paint;
    else if (place == "wall")
      self->edit().walls[1] = {{color::green}, {paint}};
    else if (place == "done")
      self->edit().done.value = 99 + value;
    else if (place == "drafts")
      self->edit() = {.draft = paint, .drafts = {{"hall", {{paint}}}}};
    else if (place == "door and draft")
      self->edit() = {.door = paint, .draft = paint};
    else if (place == "hidden")
      self->edit().annex = shed{paint};
    else if (place == "hidden in a base")
      self->edit().fence.paint = paint;
    else if (place == "hidden and unsaved")
      self->edit().planned = shed{paint};
    else if (place == "hidden in a row")
      self->map<int, can>("cans").put(1, {.store = shed{paint}});
    else if (place == "hidden in a message")
      self->send_durably(paxtor::cluster::of(self->system()).name("other", "painter"),
                         can{.store = shed{paint}});
    else if (place == "class")
      self->edit().desk = table{static_cast<finish>(value), {}, {}};
    else if (place == "class with a list")
      self->edit().desk = table{{}, {static_cast<finish>(value)}, {}};
    else if (place == "class and unsaved")
      self->edit().desk = table{{}, {.unsaved = finish::satin}, finish::satin};
    else if (place == "row")
      self->map<int, color>("colors").put(1, paint);
    else if (place == "named row")
      self->map<int, can>("cans").put(1, {paint});
    else if (place == "message")
      self->send_durably(paxtor::cluster::of(self->system()).name("other", "painter"), can{paint});
    else
      self->edit() = {.code = number{200}, .area = NAN, .guests = {"a", "b", "c"}, .unsaved = 1};
    return value;
  }};
}

template <class State>
caf::behavior keeper(paxtor::durable<State>* self) {
  return {[self](const std::string& change) {
    self->edit() = nlohmann::json::parse(change).get<State>();
    return nlohmann::json(self->state()).dump();
  }};
}

void put_into(nlohmann::json& state, nlohmann::json tree) {
  state = std::move(tree);
}
void put_into(sample& state, nlohmann::json tree) {
  state.any = std::move(tree);
}
void put_into(binder& state, nlohmann::json tree) {
  state.pages["first"].push_back(std::move(tree));
}

template <class State>
caf::behavior nester(paxtor::durable<State>* self) {
  return {[self](const std::string& place, int levels) {
    const auto count = static_cast<std::size_t>(levels);
    State row{};
    put_into(place == "struct" ? self->edit() : row,
             nlohmann::json::parse(std::string(count, '[') + std::string(count, ']')));
    if (place == "row")
      self->template map<int, State>("rows").put(1, row);
    return levels;
  }};
}

void configure_painter(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(config, "deep json", nester<nlohmann::json>);
  paxtor::add_durable_type(config, "deep message", nester<sample>);
  paxtor::add_durable_type(config, "deep macro", nester<tree_sample>);
  paxtor::add_durable_type(config, "deep to_json", nester<binder>);
  paxtor::add_durable_type(config, "real", keeper<double>);
  paxtor::add_durable_type(config, "named", keeper<sample>);
  paxtor::add_durable_type(config, "tree", keeper<tree_sample>);
  paxtor::add_durable_type(config, "painter", painter);
}

} // namespace

TEST_CASE("saved value: one that would load as another is refused") {
  paxtor::testing::test_cluster cluster{{.nodes = 1, .configure = configure_painter}};
  auto& node = cluster.node("n1");
  const auto it = node.cluster().name("it", "painter");
  for (const std::string place :
       {"door", "door and draft", "wall", "done", "row", "named row", "message", "hidden",
        "hidden in a base", "hidden in a row", "hidden in a message"}) {
    CAPTURE(place);
    const auto refused = node.request<int>(it, place, 2);
    REQUIRE_FALSE(refused);
    CHECK(paxtor::code_of(refused.error()) == paxtor::errc::invalid);
    const auto why = paxtor::describe(refused.error());
    CAPTURE(why);
    const auto* const expected = place.starts_with("hidden")
                                   ? "the value 2 of the enum color would be read as its first"
                                   : "the value 2 of an enum is written as \"red\"";
    CHECK(why.find(place == "done" ? "'/done' would load as another value" : expected)
          != std::string::npos);
    CHECK(node.request<int>(it, place, 1) == 1);
  }
  CHECK(node.request<int>(it, std::string{"all that is sound"}, 1) == 1);
  CHECK(node.request<int>(it, std::string{"drafts"}, 2) == 2);
  CHECK(node.request<int>(it, std::string{"hidden and unsaved"}, 2) == 2);
}

TEST_CASE("saved value: a class's macro finds an enum that reports nothing") {
  paxtor::testing::test_cluster cluster{{.nodes = 1, .configure = configure_painter}};
  auto& node = cluster.node("n1");
  const auto it = node.cluster().name("it", "painter");
  for (const std::string place : {"class", "class with a list"}) {
    CAPTURE(place);
    const auto refused = node.request<int>(it, place, 2);
    REQUIRE_FALSE(refused);
    CHECK(paxtor::describe(refused.error()).find("the value 2 of an enum is written as \"matt\"")
          != std::string::npos);
    CHECK(node.request<int>(it, place, 1) == 1);
  }
  CHECK(node.request<int>(it, std::string{"class and unsaved"}, 2) == 2);
}

TEST_CASE("saved value: JSON that is too deep to be copied is refused") {
  paxtor::testing::test_cluster cluster{{.voters = 1, .nodes = 1, .configure = configure_painter}};
  auto& node = cluster.node("n1");
  for (const std::string type : {"deep json", "deep message", "deep macro", "deep to_json"}) {
    for (const std::string place : {"struct", "row"}) {
      CAPTURE(type);
      CAPTURE(place);
      const auto it = node.cluster().name(type, type);
      const auto refused = node.request<int>(it, place, 200'000);
      REQUIRE_FALSE(refused);
      CHECK(paxtor::code_of(refused.error()) == paxtor::errc::invalid);
      CHECK(paxtor::describe(refused.error()).find("deeper than 100 levels") != std::string::npos);
      CHECK(node.request<int>(it, place, 90) == 90);
    }
  }
}

TEST_CASE("saved value: only the very bytes of the default are not stored") {
  paxtor::testing::test_cluster cluster{{.voters = 1, .nodes = 1, .configure = configure_painter}};
  auto& node = cluster.node("n1");
  const auto is_stored = [&](const std::string& type, const std::string& change) {
    const caf::scoped_actor self{node.system()};
    const auto count = [&] {
      const auto page = test::wait<paxtor::state_list>(
        node.cluster().list_states(self, paxtor::state_kind::singleton));
      REQUIRE(page.ok());
      return page.value.states.size();
    };
    const auto before = count();
    REQUIRE(node.request<std::string>(node.cluster().name(type + change, type), change));
    return count() > before;
  };
  CHECK(is_stored("real", "-0.0"));
  CHECK_FALSE(is_stored("real", "0.0"));
  for (const std::string type : {"named", "tree"}) {
    CAPTURE(type);
    CHECK(is_stored(type, R"({"real":-0.0})"));
    CHECK(is_stored(type, R"({"any":1.0})"));
    CHECK_FALSE(is_stored(type, R"({"any":1,"real":0.0})"));
  }
}

TEST_CASE("saved value: a JSON reply with an enum value that has no name is refused") {
  const auto& offer = paxtor::json_call<can(int)>;
  nlohmann::json reply;
  CHECK(offer.write_reply(caf::make_message(can{color::green}), reply));
  CHECK(reply["paint"] == "green");
  CHECK_THROWS_WITH(offer.write_reply(caf::make_message(can{color::blue}), reply),
                    doctest::Contains("NLOHMANN_JSON_SERIALIZE_ENUM"));
}

TEST_CASE("saved value: an enum is found behind a unique_ptr") {
  std::unique_ptr<coat> owned;
  CHECK_NOTHROW(detail::check_enums(owned));
  owned = std::make_unique<coat>(coat{color::blue});
  CHECK_THROWS_WITH(detail::check_enums(owned), doctest::Contains("NLOHMANN_JSON_SERIALIZE_ENUM"));
}

TEST_CASE("saved value: the enum's macro converts as nlohmann's own") {
  CHECK(nlohmann::json(color::green) == "green");
  CHECK(nlohmann::json(color::blue) == "red");
  CHECK((nlohmann::json("green").get<color>() == color::green));
  CHECK((nlohmann::json("blue").get<color>() == color::red));
}

TEST_CASE("saved value: an enum is found at any depth") {
  with_all_kinds root{};
  auto& choice = root.children.emplace_back().choice;
  choice = std::array{color::green};
  CHECK_NOTHROW(detail::check_enums(root));
  choice = std::array{color::blue};
  CHECK_THROWS_WITH(detail::check_enums(root), doctest::Contains("NLOHMANN_JSON_SERIALIZE_ENUM"));
}

} // namespace saved_value_test
