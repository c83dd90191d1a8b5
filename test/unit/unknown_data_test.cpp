// session::unknown_data, with structs as users declare them.

#include "libpaxtor/session/durable/unknown_data.hpp"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <doctest/doctest.h>

namespace unknown_data_test {

using nlohmann::json;
using paxtor::session::unknown_data;

enum class stage : std::uint8_t { open, paid };
NLOHMANN_JSON_SERIALIZE_ENUM(stage, {{stage::open, "open"}, {stage::paid, "paid"}})

struct seat {
  int number = 0;
  stage state = stage::open;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(seat, number, state)

/// Its `from_json` converts an old field, and shortens a text.
struct price {
  int cents = 0;
  std::string currency;

  friend void to_json(json& out, const price& value) {
    out = {{"cents", value.cents}, {"currency", value.currency}};
  }
  friend void from_json(const json& in, price& value) {
    value = {in.value("euros", 0) * 100 + in.value("cents", 0),
             in.value("currency", "").substr(0, 3)};
  }
};

/// Its `from_json` clamps a number.
struct discount {
  int percent = 0;

  friend void to_json(json& out, const discount& value) { out = value.percent; }
  friend void from_json(const json& in, discount& value) {
    value.percent = std::clamp(in.get<int>(), 0, 100);
  }
};

struct hall {
  std::set<std::uint16_t> rows;
  std::vector<discount> discounts;
  std::vector<seat> seats;
  std::map<std::string, seat> boxes;
  std::set<stage> stages;
  std::vector<price> prices;
  double rating = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(hall, rows, discounts, seats, boxes, stages, prices,
                                                rating)

namespace {

json through_hall(const json& value) {
  return value.get<hall>();
}

/// Empty if this release can run the value.
std::string refusal_of(const char* text) {
  auto saved = json::parse(text);
  saved["rating"] = NAN;
  const auto unknown = unknown_data::find(saved, through_hall(saved), through_hall);
  return unknown ? "" : unknown.why();
}

} // namespace

TEST_CASE("C9: an unknown field stays with its object, and goes with it") {
  const auto saved =
    R"({"city":"Ulm","boxes":{"a/b":{"number":1,"vip":true},"c":{"vip":[2]}}})"_json;
  auto unknown = *unknown_data::find(saved, through_hall(saved), through_hall);
  auto state = saved.get<hall>();
  const auto save = [&] {
    json value = state;
    unknown.add_to(value);
    return value;
  };
  state.boxes.at("a/b").number = 5;
  state.boxes.erase("c");
  CHECK(save()["boxes"] == R"({"a/b":{"number":5,"state":"open","vip":true}})"_json);
  state.boxes["c"] = {};
  CHECK_FALSE(save()["boxes"]["c"].contains("vip"));
  CHECK(save()["boxes"]["a/b"].contains("vip"));

  unknown = *unknown_data::find(saved, through_hall(saved), nullptr);
  CHECK_FALSE(save()["boxes"]["a/b"].contains("vip"));
  CHECK(save()["city"] == "Ulm");
}

TEST_CASE("C9: an unknown field in a list, or an unknown enum value, is refused") {
  CHECK(refusal_of(R"({"seats":[{},{"vip":true}]})") == "it would drop the field /seats/1/vip");
  CHECK(refusal_of(R"({"boxes":{"a":{"state":"refunded"}}})")
        == R"(it does not know the value "refunded" at /boxes/a/state)");
  CHECK(refusal_of(R"({"stages":["open","refunded"]})").ends_with("at /stages/1"));
  CHECK(refusal_of(R"({"prices":[{"euros":1,"vat":7}]})").ends_with("/prices/0/vat"));
}

TEST_CASE("C9: an integer that does not fit its field is refused") {
  CHECK(refusal_of(R"({"boxes":{"a":{"number":5000000000}}})")
        == "its type cannot hold the number 5000000000 at /boxes/a/number");
  CHECK(refusal_of(R"({"seats":[{"number":-3000000000}]})").ends_with("at /seats/0/number"));
  CHECK(refusal_of(R"({"rows":[7,65537]})").ends_with("65537 at /rows/1"));
  CHECK(refusal_of(R"({"rows":[256,0]})").empty());
  CHECK(refusal_of(R"({"discounts":[356,-256,257,1]})").empty());
}

TEST_CASE("C9: what the struct reorders, converts or defaults is not unknown") {
  CHECK(refusal_of(R"({"stages":["paid","open"]})").empty());
  CHECK(refusal_of(R"({"prices":[{"euros":0,"currency":"EURO"}]})").empty());
  CHECK(refusal_of(R"({"seats":[{"number":1}]})").empty());
}

} // namespace unknown_data_test
