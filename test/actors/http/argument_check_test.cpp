// The handler of a call gets what was sent: from the text of an argument to its C++ types.

#include "actors/durable/argument_check.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <numbers>
#include <set>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include "actors/durable/json_request.hpp"
#include "libpaxtor/base/term.hpp"

namespace argument_check_test {

using nlohmann::json;
using paxtor::actors::unknown_fields;

enum class colour : std::uint8_t { red, blue };
NLOHMANN_JSON_SERIALIZE_ENUM(colour, {{colour::red, "red"}, {colour::blue, "blue"}})

/// It reads "007" and "7" alike.
struct serial {
  int number = 0;
  friend void from_json(const json& in, serial& out) {
    out.number = std::stoi(in.get<std::string>());
  }
  friend void to_json(json& out, const serial& in) { out = std::to_string(in.number); }
};

struct angle {
  double radians = 0;
  friend void from_json(const json& in, angle& out) {
    out.radians = in.get<double>() * std::numbers::pi / 180;
  }
  friend void to_json(json& out, const angle& in) { out = in.radians * 180 / std::numbers::pi; }
};

struct fee {
  int cents = 0;
  float rate = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(fee, cents, rate)

struct line {
  std::string sku;
  int qty = 1;
  colour paint = colour::red;
  bool operator<(const line& other) const { return sku < other.sku; }
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(line, sku, qty, paint)

struct sample {
  std::int64_t whole = 0;
  std::uint64_t count = 0;
  double real = 0;
  fee extra;
  colour paint = colour::red;
  std::pair<int, int> pair;
  std::vector<std::int8_t> list;
  std::set<std::int8_t> sorted;
  std::unordered_set<std::string> names;
  std::map<int, fee> fees;
  std::set<colour> colours;
  std::vector<serial> ids;
  std::vector<angle> angles;
  std::set<line> lines;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(sample, whole, count, real, extra, paint, pair,
                                                list, sorted, names, fees, colours, ids, angles,
                                                lines)

namespace {

/// Empty: the argument is taken.
std::string refusal_of(const std::string& text, unknown_fields unknown = unknown_fields::refuse) {
  const auto sent = paxtor::actors::parse_argument(text);
  if (!sent)
    return sent.why();
  const auto convert = [](const json& value) { return json(value.get<sample>()); };
  const auto change = find_changed_value(*sent, convert(*sent), convert, unknown);
  return change ? change->text : "";
}

} // namespace

TEST_CASE("an argument's double may have any precision, and a key's only the shortest") {
  for (const auto* text : {"19.989999999999998", "1.9989999999999998e+01", "19.9899999999999984368",
                           "19.989999999999999"}) {
    const auto value = paxtor::actors::parse_argument(text);
    REQUIRE(value);
    CHECK(*value == 19.99);
    CHECK_FALSE(paxtor::term::parse(text));
  }
  for (const auto* text : {"19.990000000000000001", "1.0000000000000001", "4503599627370497.5",
                           "1e-999", "1e999", "100000000000000000000001"})
    CHECK_FALSE(paxtor::actors::parse_argument(text));
}

TEST_CASE("an argument that its types keep is taken") {
  for (
    const auto* text : {
      R"({"whole": -9223372036854775808, "count": 18446744073709551615, "paint": "blue"})",
      R"({"real": 1.2345678901234568e+18, "extra": {"cents": 2.0, "rate": 0.1}})",
      R"({"real": 1e300, "extra": {"rate": 0.100000001}, "absent": null})",
      R"({"extra": {"rate": 0.10000000149011612}, "sorted": [3, -1, 2]})",
      R"({"names": ["a", "c", "b"], "fees": [[2, {"rate": 0.1}], [1, {"cents": 5}]]})",
      R"({"extra": {"rate": 0.3333333333333333}, "lines": [{"qty": 2, "sku": "b"}, {"sku": "a"}]})",
      R"({"ids": ["007", "+8"], "angles": [0.1, 7.7, 13.3, 33.3, 52.52, 101.9, 359.9]})",
      R"({"angles": [1, 3, 7, 15, 30, 60, 120, 359], "colours": ["blue", "red"]})",
    }) {
    CAPTURE(text);
    CHECK(refusal_of(text) == "");
  }
}

TEST_CASE("an argument that its types change is refused, with the field's name") {
  const std::vector<std::array<std::string, 2>> refusals{
    {R"({"extra": {"cents": 4294967301}})",
     "'extra': field 'cents': its type cannot hold 4294967301"},
    {R"({"extra": {"cents": 2.9}})", "'extra': field 'cents': its type cannot hold 2.9"},
    {R"({"extra": {"cents": true}})", "'extra': field 'cents': its type cannot hold true"},
    {R"({"extra": {"rate": 1e39}})", "'extra': field 'rate': its type cannot hold 1e+39"},
    {R"({"extra": {"rate": 1e-60}})", "'extra': field 'rate': its type cannot hold 1e-60"},
    {R"({"extra": {"rate": 16777217}})", "'extra': field 'rate': its type cannot hold 16777217"},
    {R"({"whole": -9223372036854775810})", "'whole': its type cannot hold -9.223372036854776e+18"},
    {R"({"extra": {"cent": 1}})", "'extra': there is no field 'cent'"},
    {R"({"list": [{"a": 1}, 1e-999]})",
     "'list': the number 1e-999 cannot be represented exactly; round it, or send it as a text"},
    {R"({"count": -1})", "'count': its type cannot hold -1"},
    {R"({"whole": 9223372036854775808})", "'whole': its type cannot hold 9223372036854775808"},
    {R"({"real": 9007199254740993})", "'real': its type cannot hold 9007199254740993"},
    {R"({"ids": ["007"], "paint": "Blue"})", R"('paint': its type cannot hold "Blue")"},
    {R"({"colours": ["blue", "green"]})", R"('colours': its type cannot hold "green")"},
    {R"({"paint": 1})", "'paint': its type cannot hold 1"},
    {R"({"pair": [1, 2, 2]})", "'pair': its type keeps only 2 of the 3 elements"},
    {R"({"list": [1, 261, 7]})", "'list': its type cannot hold 261"},
    {R"({"sorted": [3, 300, 1]})", "'sorted': its type cannot hold 300"},
    {R"({"fees": [[1, {}], [1, {"cents": 5}]]})",
     "'fees': its type keeps only 1 of the 2 elements"},
    {R"({"fees": [[1, {"cents": 0.5}]]})", "'fees': field 'cents': its type cannot hold 0.5"},
  };
  for (const auto& [text, why] : refusals)
    CHECK_MESSAGE(refusal_of(text).ends_with("field " + why), refusal_of(text));
}

TEST_CASE("a long list of other spellings costs few conversions, and hides no later change") {
  const json sent{{"ids", std::vector<std::string>(1000, "007")}, {"paint", "green"}};
  int conversions = 0;
  const auto convert = [&conversions](const json& value) {
    ++conversions;
    return json(value.get<sample>());
  };
  CHECK(find_changed_value(sent, convert(sent), convert, unknown_fields::refuse).has_value());
  CHECK(conversions < 100);
}

TEST_CASE("elements in other spellings are compared in their order") {
  const auto sent = json::parse(R"([["09", 1], ["01", 2]])");
  const auto convert = [](const json& value) {
    return json(value.get<std::vector<std::pair<serial, int>>>());
  };
  CHECK_FALSE(find_changed_value(sent, convert(sent), convert, unknown_fields::refuse));
}

TEST_CASE("a long set in another order hides no change") {
  json sent;
  for (int i = 999; i > 800; --i)
    sent["lines"].push_back({{"sku", std::to_string(i)}, {"paint", i % 2 == 0 ? "red" : "blue"}});
  CHECK(refusal_of(sent.dump()) == "");
  sent["lines"].back()["paint"] = "green";
  CHECK(refusal_of(sent.dump()) == R"(field 'lines': field 'paint': its type cannot hold "green")");
}

TEST_CASE("unknown fields can be ignored, and changed values cannot") {
  CHECK(refusal_of(R"({"new": 1, "extra": {"newer": [2]}})", unknown_fields::ignore) == "");
  CHECK(refusal_of(R"({"new": 1, "whole": 0.5})", unknown_fields::ignore)
        == "field 'whole': its type cannot hold 0.5");
}

} // namespace argument_check_test
