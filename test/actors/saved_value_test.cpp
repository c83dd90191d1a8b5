// A value that would load as another one is refused, and its closest neighbors are not.

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <map>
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

struct house {
  color door = color::red;
  std::map<int, std::vector<coat>> walls{};
  percent done{};
  number code{};
  double area = 0;
  std::unordered_set<std::string> guests{};
  int unsaved = 0;
  color draft = color::red;
  std::map<std::string, std::vector<coat>> drafts{};
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(house, door, walls, done, code, area, guests)

struct can {
  std::optional<color> paint{};
};

} // namespace saved_value_test

PAXTOR_MESSAGE(saved_value_test::can, paint)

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

void configure_painter(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(config, "painter", painter);
}

} // namespace

TEST_CASE("saved value: one that would load as another is refused") {
  paxtor::testing::test_cluster cluster{{.nodes = 1, .configure = configure_painter}};
  auto& node = cluster.node("n1");
  const auto it = node.cluster().name("it", "painter");
  for (const std::string place :
       {"door", "door and draft", "wall", "done", "row", "named row", "message"}) {
    CAPTURE(place);
    const auto refused = node.request<int>(it, place, 2);
    REQUIRE_FALSE(refused);
    CHECK(paxtor::code_of(refused.error()) == paxtor::errc::invalid);
    const auto why = paxtor::describe(refused.error());
    CAPTURE(why);
    CHECK(why.find(place == "done" ? "'/done' would load as another value"
                                   : "the value 2 of an enum is written as \"red\"")
          != std::string::npos);
    CHECK(node.request<int>(it, place, 1) == 1);
  }
  CHECK(node.request<int>(it, std::string{"all that is sound"}, 1) == 1);
  CHECK(node.request<int>(it, std::string{"drafts"}, 2) == 2);
}

TEST_CASE("saved value: a JSON reply with an enum value that has no name is refused") {
  const auto& offer = paxtor::json_call<can(int)>;
  nlohmann::json reply;
  CHECK(offer.write_reply(caf::make_message(can{color::green}), reply));
  CHECK(reply["paint"] == "green");
  CHECK_THROWS_WITH(offer.write_reply(caf::make_message(can{color::blue}), reply),
                    doctest::Contains("NLOHMANN_JSON_SERIALIZE_ENUM"));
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
