// PAXTOR_MESSAGE between two releases. test/docs/programs/deploy_test.cpp has the guide's tests.

#include <chrono>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

#include "libpaxtor/base/digest.hpp"
#include "net/caf/bytes/arguments.hpp"

namespace named_before {
enum class tier { basic };
NLOHMANN_JSON_SERIALIZE_ENUM(tier, {{tier::basic, "basic"}})
struct line {
  int pieces = 0;
};
struct basket {
  std::vector<line> lines;
  std::map<int, std::vector<std::int16_t>> sizes;
  std::uint64_t total = 0;
  tier level = tier::basic;
  std::optional<std::string> note = "none";
  double weight = 0;
  int dropped = 7;
};
struct peek {};
} // namespace named_before
PAXTOR_MESSAGE(named_before::line, pieces)
PAXTOR_MESSAGE(named_before::basket, lines, sizes, total, level, note, weight, dropped)
PAXTOR_MESSAGE(named_before::peek)

namespace named_after {
struct line {
  bool paid = false;
  int pieces = 0;
};
struct basket {
  std::vector<line> lines{};
  std::map<int, std::vector<int>> sizes{};
  nlohmann::json total = 0;
  std::string level = "basic";
  std::optional<std::string> note{};
  double weight = 0;
};
struct peek {
  int depth = 1;
};
struct novelty {};
struct booking {
  paxtor::wall_time from{};
  std::optional<paxtor::wall_time> until{};
};
} // namespace named_after
PAXTOR_MESSAGE(named_after::line, paid, pieces)
PAXTOR_MESSAGE(named_after::basket, weight, note, level, total, sizes, lines)
PAXTOR_MESSAGE(named_after::peek, depth)
PAXTOR_MESSAGE(named_after::novelty)
PAXTOR_MESSAGE(named_after::booking, from, until)

namespace named_message_test {

namespace {

using named_after::basket;

caf::behavior checkout(caf::event_based_actor* /*self*/, named_before::line first) {
  return {[first](named_before::peek) { return first.pieces; },
          [](const named_before::basket& value) { return value; },
          [](const named_before::basket& value, int more) { return value.dropped + more; }};
}

/// The caller is new, and the host is old.
struct two_releases {
  static void configure(caf::actor_system_config& config, paxtor::node_options& options) {
    paxtor::testing::use_release(config, options.name == "n1" ? "named_before" : "named_after");
    if (options.name == "n1")
      paxtor::add_actor_type(config, "checkout", checkout);
  }

  paxtor::testing::test_cluster cluster{{.nodes = 1, .configure = configure}};
  paxtor::testing::test_node& caller = cluster.node("v1");
  caf::actor handle =
    caller.cluster().name("k", "checkout", caf::make_message(named_after::line{true, 5}));

  void check_refused(const auto& message, const std::string& words) const {
    const auto got = caller.request<basket>(handle, message);
    REQUIRE(!got);
    const auto text = paxtor::describe(got.error());
    INFO(text);
    CHECK(paxtor::code_of(got.error()) == paxtor::errc::invalid);
    CHECK(text.find(words) != std::string::npos);
  }
};

} // namespace

TEST_CASE_FIXTURE(two_releases,
                  "named message: fields come and go at any depth, also in arguments") {
  CHECK((caller.request<int>(handle, named_after::peek{}) == 5));
  CHECK((caller.request<int>(handle, basket{}, 2) == 9));
  basket sent{{{true, 3}}, {{4, {-5}}}, 6};
  for (const auto weight : {std::numeric_limits<double>::infinity(), 1e-310}) {
    sent.weight = weight;
    const auto back = caller.request<basket>(handle, sent);
    REQUIRE(back);
    sent.lines[0].paid = false;
    CHECK(nlohmann::json(*back) == nlohmann::json(sent));
    sent.note = "\xff is no UTF-8";
  }
  CHECK(to_string(caf::make_message(sent)).find("pieces") != std::string::npos);
}

TEST_CASE_FIXTURE(two_releases,
                  "named message: a value that the reader cannot hold fails only its request") {
  check_refused(basket{.sizes = {{1, {70'000}}}}, "field 'sizes': its type cannot hold 70000");
  check_refused(basket{.total = -1}, "field 'total': its type cannot hold -1");
  check_refused(basket{.total = 1.5}, "field 'total': its type cannot hold 1.5");
  check_refused(basket{.total = "many"}, "basket) cannot be read by the node n1");
  check_refused(basket{.level = "gold"}, "field 'level': its type cannot hold \"gold\"");
  check_refused(named_after::novelty{}, "does not know a type");
  CHECK((caller.request<int>(handle, named_after::peek{}) == 5));
}

TEST_CASE_FIXTURE(two_releases, "named message: the stored bytes never change") {
  paxtor::blob bytes;
  REQUIRE(!paxtor::net::pack_arguments(
    caller.system(), caf::make_message(named_after::line{true, 5}, 1, 2.0), bytes));
#if CAF_VERSION_MAJOR < 1
  CHECK(paxtor::to_hex(bytes.view())
        == "000014403c3e2b6c696e652b406933322b646f75626c650fa26470616964f566706965636573"
           "050000000140000000000000009464cd753000ac301b8d48ff70782d666f726d");
#else
  CHECK(paxtor::to_hex(bytes.view())
        == "03a383000400010fa26470616964f566706965636573"
           "050000000140000000000000009464cd753000ac368f1da5ff70782d666f726d");
#endif
}

TEST_CASE("named message: a time is its milliseconds since 1970") {
  const paxtor::wall_time start{std::chrono::milliseconds{1'800'000'000'123}};
  const nlohmann::json written = named_after::booking{start, paxtor::wall_time::max()};
  CHECK(written.dump() == R"({"from":1800000000123,"until":9223372036854775807})");
  const auto read = written.get<named_after::booking>();
  CHECK((read.from == start && read.until == paxtor::wall_time::max()));
  const nlohmann::json fraction{{"from", 1.5}};
  CHECK_THROWS_WITH((void)fraction.get<named_after::booking>(),
                    "field 'from': its type cannot hold 1.5");
}

} // namespace named_message_test
