// What `paxtor messages` shows of a saved message's arguments.

#include "net/caf/durable/arguments_json.hpp"

#include <cstdint>
#include <limits>
#include <set>
#include <string>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

#include "libpaxtor/base/digest.hpp"
#include "net/caf/bytes/arguments.hpp"
#include "net/caf/bytes/user_content.hpp"

namespace arguments_json_test {
struct order {
  std::string item;
  int pieces = 0;
};
} // namespace arguments_json_test
PAXTOR_MESSAGE(arguments_json_test::order, item, pieces)

namespace arguments_json_test {

namespace {

using paxtor::net::arguments_as_json;

struct packing {
  paxtor::testing::test_cluster cluster{{.nodes = 0}};

  [[nodiscard]] nlohmann::json shown(const auto&... values) const {
    auto& sys = cluster.node("v1").system();
    const auto message = caf::make_message(values...);
    paxtor::blob bytes;
    REQUIRE(!paxtor::net::pack_arguments(sys, message, bytes));
    return arguments_as_json(bytes.view(), paxtor::net::readable_types(sys, message));
  }
};

/// (line{true, 5}, 1, 2.0), as each version of CAF saves it.
const std::set<std::string> saved_by_each_caf{
  *paxtor::from_hex("000014403c3e2b6c696e652b406933322b646f75626c650fa26470616964f566706965636573"
                    "050000000140000000000000009464cd753000ac301b8d48ff70782d666f726d"),
  *paxtor::from_hex("03a383000400010fa26470616964f566706965636573"
                    "050000000140000000000000009464cd753000ac368f1da5ff70782d666f726d")};

} // namespace

TEST_CASE_FIXTURE(packing,
                  "arguments as JSON: numbers, strings, atoms and structs keep their values") {
  CHECK(shown().dump() == "[]");
  CHECK(shown(std::int8_t{-1}, std::int16_t{-300}, -70'000, std::int64_t{-5'000'000'000}).dump()
        == "[-1,-300,-70000,-5000000000]");
  CHECK(shown(std::uint8_t{255}, std::uint16_t{65'535}, 4'000'000'000U,
              std::numeric_limits<std::uint64_t>::max())
          .dump()
        == "[255,65535,4000000000,18446744073709551615]");
  CHECK(shown(true, false, 1.5F, -0.25, 0.0).dump() == "[true,false,1.5,-0.25,0.0]");
  CHECK(shown(std::numeric_limits<double>::infinity(), 1).dump() == R"([{"$float":"inf"},1])");
  const std::string long_text(300, 'x');
  CHECK(shown(long_text, 7) == nlohmann::json::array({long_text, 7}));
  CHECK(shown(std::string{"\xff"}).dump() == R"([{"$string":"ff"}])");
  const auto request = shown(caf::add_atom_v, order{"tea", 2}, 9);
  CHECK(request[0].get<std::string>().find("add") != std::string::npos);
  CHECK(request[1].dump() == R"({"item":"tea","pieces":2})");
  CHECK(request[2] == 9);
}

TEST_CASE_FIXTURE(packing, "arguments as JSON: nothing is guessed behind an unknown type") {
  CHECK(shown(1, std::set<std::string>{"a"}, 2).dump() == "[1,null,null]");
}

TEST_CASE("arguments as JSON: the messages of both versions of CAF are read") {
  for (const auto& bytes : saved_by_each_caf)
    CHECK(arguments_as_json(bytes, "line, i32, double").dump()
          == R"([{"paid":true,"pieces":5},1,2.0])");
}

TEST_CASE("arguments as JSON: damaged bytes give valid JSON, and cut ones no wrong value") {
  for (const auto& bytes : saved_by_each_caf) {
    const auto whole = arguments_as_json(bytes, "");
    for (std::size_t at = 1; at < bytes.size(); ++at) {
      const auto cut = arguments_as_json(bytes.substr(0, at), "");
      for (std::size_t i = 0; i < cut.size(); ++i)
        CHECK((cut[i].is_null() || cut[i] == whole[i]));
      auto damaged = bytes;
      damaged[at] = '\xff';
      CHECK(nlohmann::json::accept(arguments_as_json(damaged, "").dump()));
    }
  }
}

} // namespace arguments_json_test
