// Saved values: their depth, bytes that are no CBOR, and the form that JSON text can hold.

#include "libpaxtor/base/cbor.hpp"

#include <limits>
#include <string>

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/random.hpp"

namespace cbor_test {

using namespace paxtor;
using nlohmann::json;

namespace {

json nested(std::size_t levels) {
  return json::parse(std::string(levels, '[') + std::string(levels, ']'));
}

json unusual_value() {
  using limits = std::numeric_limits<double>;
  return {{"bytes", json::binary({0, 255})},
          {"floats", {limits::quiet_NaN(), limits::infinity(), -limits::infinity(), -0.0, 1.0}},
          {"latin1", "caf\xe9"},
          {"whole", std::numeric_limits<std::uint64_t>::max()}};
}

} // namespace

TEST_CASE("cbor: the bytes are those of the JSON library, which earlier releases wrote") {
  auto values = json::array({unusual_value(), nullptr, true, 0.1, json::object(), json::array()});
  for (const std::uint64_t edge :
       {1ULL, 24ULL, 1ULL << 8U, 1ULL << 16U, 1ULL << 32U, 1ULL << 62U}) {
    for (const auto number : {edge - 1, edge}) {
      const auto with_sign = static_cast<std::int64_t>(number);
      values.push_back({number, with_sign, -with_sign, -with_sign - 1});
      if (number > 1U << 16U)
        continue;
      values.push_back(json::object({{std::string(number, 'k'), std::string(number, 'v')}}));
      values.push_back(json::array_t(number));
    }
  }
  for (const auto& value : values) {
    std::string expected;
    json::to_cbor(value, expected);
    CHECK(to_hex(*encode_cbor(value)) == to_hex(expected));
    CHECK(to_hex(*encode_cbor(json(value))) == to_hex(expected));
  }
}

TEST_CASE("cbor: what can be saved can be read, and nothing deeper") {
  const auto deepest = encode_cbor(nested(max_state_depth));
  REQUIRE(deepest);
  REQUIRE(decode_cbor(*deepest));
  CHECK(decode_cbor(*deepest)->dump() == nested(max_state_depth).dump());
  CHECK_FALSE(encode_cbor(nested(max_state_depth + 1)));
  CHECK_FALSE(encode_cbor(nested(100'000)));
  CHECK_FALSE(decode_cbor("\x81" + *deepest));
  CHECK_FALSE(encode_cbor(json::parse("{", nullptr, false)));
  const auto with_subtype = decode_cbor(*encode_cbor(json::binary({1}, 300)));
  REQUIRE(with_subtype);
  CHECK(with_subtype->get_binary().subtype() == 300);
}

TEST_CASE("cbor: bad bytes are refused without deep recursion or large allocations") {
  // Arrays, indefinite arrays, indefinite strings and tags, each nested without end.
  for (const char byte : {'\x81', '\x9f', '\x7f', '\x5f', '\xc6'})
    CHECK_FALSE(decode_cbor(std::string(1U << 20U, byte)));
  for (const auto* hex : {"", "0000", "19ff", "9bffffffffffffffff", "bb8000000000000000",
                          "7bffffffffffffffff", "a10101", "1c", "f8"}) {
    CAPTURE(hex);
    CHECK_FALSE(decode_cbor(*from_hex(hex)));
  }
  generator random{1};
  const auto good = *encode_cbor(unusual_value());
  for (int i = 0; i < 2000; ++i) {
    auto bytes = good;
    bytes[random.below(bytes.size())] = static_cast<char>(random.below(256));
    if (const auto value = decode_cbor(bytes))
      CHECK_FALSE(to_plain_json(*value).dump().empty());
  }
}

TEST_CASE("cbor: values that JSON cannot hold come back from their plain form") {
  const auto text = to_plain_json(unusual_value()).dump();
  CHECK(text
        == R"({"bytes":{"$bytes":"00ff"},"floats":[{"$float":"nan"},{"$float":"inf"},)"
           R"({"$float":"-inf"},-0.0,1.0],"latin1":{"$string":"636166e9"},)"
           R"("whole":18446744073709551615})");
  CHECK(to_hex(*encode_cbor(from_plain_json(json::parse(text))))
        == to_hex(*encode_cbor(unusual_value())));
  for (const auto* ordinary : {R"({"$bytes":"xyz"})", R"({"$float":1})", R"({"$ref":"00"})"})
    CHECK(from_plain_json(json::parse(ordinary)).dump() == ordinary);
}

} // namespace cbor_test
