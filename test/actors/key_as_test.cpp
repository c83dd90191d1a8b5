// `key::as` does not make one integer of two keys.

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>
#include <paxtor/key.hpp>

namespace key_as_test {

namespace {

template <class T>
T read_as(const char* json) {
  return paxtor::key::from_text(json).as<T>();
}

} // namespace

TEST_CASE("key as: an integer is read exactly, or not at all") {
  using refusal = nlohmann::json::out_of_range;
  using order = std::pair<std::string, int>;
  using rows = std::map<std::string, std::vector<std::uint8_t>>;
  for (const auto* json : {"2147483648", "-2147483649", "4294967297", "1.5", "1e30", "true"})
    CHECK_THROWS_AS(read_as<int>(json), refusal);
  CHECK_THROWS_AS(read_as<std::uint64_t>("-1"), refusal);
  CHECK_THROWS_AS(read_as<std::int64_t>("9223372036854775808"), refusal);
  CHECK_THROWS_AS(read_as<order>(R"(["order",4294967297])"), refusal);
  CHECK_THROWS_AS(read_as<rows>(R"({"a":[1,256]})"), refusal);
  CHECK_THROWS_AS(read_as<int>(R"("1")"), nlohmann::json::type_error);

  CHECK(read_as<int>("2147483647") == std::numeric_limits<int>::max());
  CHECK(read_as<int>("-2147483648") == std::numeric_limits<int>::min());
  CHECK(read_as<std::uint64_t>("18446744073709551615")
        == std::numeric_limits<std::uint64_t>::max());
  CHECK(read_as<order>(R"(["order",7])").second == 7);
  CHECK(read_as<rows>(R"({"a":[1,255]})").at("a").back() == 255);
  CHECK(read_as<double>("1.5") == 1.5);
  CHECK(read_as<bool>("true"));
  CHECK(read_as<nlohmann::json>("[1.5,[4294967297]]").dump() == "[1.5,[4294967297]]");
}

} // namespace key_as_test
