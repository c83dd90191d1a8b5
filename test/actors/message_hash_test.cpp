// Which two messages with one idempotency key are the same, in one build and in two.

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "libpaxtor/session/durable/receipts.hpp"
#include "net/caf/durable/content_hash.hpp"
#include "net/caf/durable/field_outline.hpp"
#include "test/actors/nodes.hpp"

namespace message_hash_test {

using words = std::unordered_set<std::string>;
using seat_table = std::unordered_map<int, int>;

/// Only its own `to_json` knows what it has.
struct extras {
  words tags{};
  std::vector<int> route{};
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(extras, tags, route)

struct line {
  int pieces = 0;
};

struct order {
  int count = 0;
  words tags{};
  seat_table seats{};
  std::vector<words> groups{};
  std::vector<int> route{};
  std::map<std::string, line> lines{};
  std::optional<line> gift{};
  nlohmann::json notes{};
  std::vector<order> parts{};
};

struct wrapped {
  extras more{};
};

struct tagged {
  words tags{};
};

struct priced {
  std::map<std::string, int> prices{};
  int count = 0;
};

struct trade {
  line given{};
  line taken{};
};

struct reordered_trade {
  line taken{};
  line given{};
};

} // namespace message_hash_test

PAXTOR_MESSAGE(message_hash_test::line, pieces)
PAXTOR_MESSAGE(message_hash_test::order, count, tags, seats, groups, route, lines, gift, notes,
               parts)
PAXTOR_MESSAGE(message_hash_test::wrapped, more)
PAXTOR_MESSAGE(message_hash_test::tagged, tags)
PAXTOR_MESSAGE(message_hash_test::priced, prices, count)
PAXTOR_MESSAGE(message_hash_test::trade, given, taken)
PAXTOR_MESSAGE(message_hash_test::reordered_trade, taken, given)

namespace message_hash_test {

struct booking {
  int from = 0;
  int to = 0;
  seat_table seats{};
  std::vector<int> route{};
  std::unordered_map<int, std::vector<bool>> rows{};
  order inner{};
};

#if CAF_VERSION_MAJOR < 1
template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, booking& x) {
  return f(x.from, x.to, x.seats, x.route, x.rows, x.inner);
}
#else
template <class Inspector>
bool inspect(Inspector& f, booking& x) {
  return f.object(x).fields(f.field("from", x.from), f.field("to", x.to), f.field("seats", x.seats),
                            f.field("route", x.route), f.field("rows", x.rows),
                            f.field("inner", x.inner));
}
#endif

using price_list = std::map<std::string, int>;

/// Stands for one struct in several builds: it writes the member that `build` names.
struct evolving {
  int build = 0;
  std::vector<int> plain{1, 2};
  std::vector<std::pair<int, int>> grown{{1, 0}, {2, 0}};
  std::vector<std::pair<bool, int>> flagged{{true, 1}};
  std::vector<std::pair<bool, std::pair<int, int>>> flagged_grown{{true, {1, 0}}};
  std::vector<line> named{line{}};
  std::vector<priced> renamed{priced{}};
};

#if CAF_VERSION_MAJOR < 1
template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, evolving& x) {
  const auto write = [&](auto& member) { return f(member); };
#else
template <class Inspector>
bool inspect(Inspector& f, evolving& x) {
  const auto write = [&](auto& member) { return f.object(x).fields(f.field("items", member)); };
#endif
  switch (x.build) {
    case 0:
      return write(x.plain);
    case 1:
      return write(x.grown);
    case 2:
      return write(x.flagged);
    case 3:
      return write(x.flagged_grown);
    case 4:
      return write(x.named);
    default:
      return write(x.renamed);
  }
}

} // namespace message_hash_test

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(message_hash_test::booking)
PAXTOR_TYPE_NUMBER(message_hash_test::words)
PAXTOR_TYPE_NUMBER(message_hash_test::price_list)
PAXTOR_TYPE_NUMBER(message_hash_test::evolving)
#endif

namespace message_hash_test {

namespace {

using paxtor::session::request_hash;

caf::behavior order_desk(paxtor::durable<int>* self) {
  return {[self](const order&) { return ++self->edit(); },
          [self](const booking&) { return ++self->edit(); },
          [self](const words&) { return ++self->edit(); }};
}

void configure_desk(caf::actor_system_config& config, paxtor::node_options& options) {
#if CAF_VERSION_MAJOR < 1
  config.add_message_type<booking>("booking");
  config.add_message_type<words>("words");
  config.add_message_type<price_list>("price_list");
  config.add_message_type<evolving>("evolving");
#endif
  if (options.name == "n1")
    paxtor::add_durable_type(config, "desk", order_desk);
}

struct desk {
  template <class T>
  request_hash hash(std::uint32_t build, const T& value) {
    auto message = caf::make_message(value);
#if CAF_VERSION_MAJOR < 1
    const auto hashes = paxtor::net::hashes_of(host.system(), message.content(), 0);
#else
    const auto hashes = paxtor::net::hashes_of(host.system(), message, 0);
#endif
    return {build, hashes.content, hashes.form, hashes.lasting};
  }

  /// Whether the same build, and another one, would refuse the second.
  template <class T>
  std::pair<bool, bool> refusals(const T& first, const T& second) {
    return {hash(1, first).contradicts(hash(1, second)),
            hash(1, first).contradicts(hash(3, second))};
  }

  /// `make` gets each order of four numbers.
  void check_any_order(const auto& make) {
    std::array numbers{1, 2, 14, 27};
    const auto first = make(numbers);
    while (std::ranges::next_permutation(numbers).found)
      CHECK((refusals(first, make(numbers)) == std::pair{false, false}));
  }

  paxtor::testing::test_cluster cluster{{.configure = configure_desk}};
  paxtor::testing::test_node& host = cluster.node("n1");
};

words words_of(const std::array<int, 4>& numbers) {
  words all;
  for (const int number : numbers)
    all.insert(std::to_string(number));
  return all;
}

seat_table seats_of(const std::array<int, 4>& numbers) {
  seat_table all;
  for (const int number : numbers)
    all[number] = 3 - number;
  return all;
}

} // namespace

TEST_CASE_FIXTURE(desk, "message hash: the order in which a container was filled does not count") {
  check_any_order(words_of);
  check_any_order([](const auto& all) { return order{.tags = words_of(all)}; });
  check_any_order([](const auto& all) { return order{.seats = seats_of(all)}; });
  check_any_order([](const auto& all) { return order{.groups = {words_of(all), {"a", "b"}}}; });
  check_any_order([](const auto& all) { return order{.parts = {order{.tags = words_of(all)}}}; });
  check_any_order([](const auto& all) { return wrapped{{.tags = words_of(all)}}; });
  check_any_order([](const auto& all) { return booking{.seats = seats_of(all)}; });
  check_any_order([](const auto& all) { return booking{.inner = {.tags = words_of(all)}}; });
  check_any_order([](const auto& all) {
    booking made;
    for (const int number : all)
      made.rows[number] = std::vector<bool>(static_cast<std::size_t>(number - 1), true);
    return made;
  });
}

TEST_CASE_FIXTURE(desk, "message hash: one build compares a message or an error within another") {
  const auto wrapped = [](int value) { return caf::make_message(caf::make_message(value), 1); };
  CHECK(refusals(wrapped(2), wrapped(3)).first);
  CHECK((refusals(wrapped(2), wrapped(2)) == std::pair{false, false}));
  const auto error = [](const char* text) {
    return paxtor::make_error(paxtor::errc::invalid, text);
  };
  CHECK(refusals(error("a"), error("b")).first);
  CHECK((refusals(error("a"), error("a")) == std::pair{false, false}));
}

TEST_CASE_FIXTURE(desk, "message hash: every build refuses other values in the same fields") {
  const std::vector<order> all{{},
                               {.count = 1},
                               {.tags = {"a"}},
                               {.tags = {"a", "b"}},
                               {.seats = {{1, 2}, {3, 4}}},
                               {.seats = {{2, 1}, {3, 4}}},
                               {.groups = {{"a", "b"}, {"c"}}},
                               {.groups = {{"c"}, {"a", "b"}}},
                               {.tags = {"a", "b"}, .route = {1, 2}},
                               {.tags = {"a", "b"}, .route = {2, 1}},
                               {.lines = {{"a", {1}}}},
                               {.lines = {{"b", {1}}}},
                               {.gift = line{1}},
                               {.notes = {{"a", 1}}},
                               {.notes = {{"b", 1}}},
                               {.parts = {order{}}}};
  for (const auto& first : all)
    for (const auto& second : all)
      CHECK((refusals(first, second) == std::pair{&first != &second, &first != &second}));
  CHECK(
    (refusals(wrapped{{.route = {1, 2}}}, wrapped{{.route = {2, 1}}}) == std::pair{true, true}));
  CHECK(
    (refusals(wrapped{{.tags = {"a", "b"}}}, wrapped{{.tags = {"a"}}}) == std::pair{true, true}));
}

TEST_CASE_FIXTURE(desk, "message hash: one build refuses other values of a type with inspect") {
  const std::vector<booking> all{{.route = {1, 2}},
                                 {.route = {2, 1}},
                                 {.seats = {{1, 10}, {2, 20}}},
                                 {.seats = {{1, 20}, {2, 10}}},
                                 {.from = 1, .seats = {{1, 10}, {2, 20}}},
                                 {.to = 1, .seats = {{1, 10}, {2, 20}}},
                                 {.inner = {.tags = {"a", "b"}}},
                                 {.inner = {.tags = {"a", "c"}}}};
  for (const auto& first : all)
    for (const auto& second : all)
      CHECK(refusals(first, second).first == (&first != &second));
  CHECK(refusals(words{"a", "b"}, words{"a", "c"}).first);
}

TEST_CASE_FIXTURE(desk, "message hash: every build refuses other values in the same layout") {
  const std::pair both{true, true};
  CHECK((refusals(price_list{{"alice", 5}}, price_list{{"bob", 5}}) == both));
  CHECK((refusals(price_list{{"alice", 5}}, price_list{{"alice", 5}, {"bob", 5}}) == both));
  CHECK((refusals(words{"a"}, words{"b"}) == both));
  CHECK((refusals(words{"a", "b"}, words{"a", "b", "c"}) == both));
  CHECK((refusals(booking{.from = 1}, booking{.to = 1}) == both));
  CHECK((refusals(booking{.route = {1, 2}}, booking{.route = {2, 1}}) == both));
  CHECK(
    (refusals(booking{.seats = {{1, 10}, {2, 20}}}, booking{.seats = {{1, 20}, {2, 10}}}) == both));
}

TEST_CASE_FIXTURE(desk, "message hash: no build refuses a retry with other buckets or fields") {
  const auto few = words_of({1, 2, 14, 27});
  auto many = few;
  many.rehash(97);
  CHECK((refusals(few, many) == std::pair{false, false}));
  for (int before = 0; before < 6; ++before)
    for (int after = 0; after < 6; ++after)
      CHECK_FALSE(refusals(evolving{.build = before}, evolving{.build = after}).second);
  // The receipts of 0.9.0 have no form for a container.
  CHECK_FALSE((request_hash{.build = 1, .content = 7}.contradicts(hash(3, few))));
}

TEST_CASE_FIXTURE(desk, "message hash: a receipt of 0.9.0 has the same hash, or another form") {
  // That release hashed the unsorted bytes, and the path to each name in them.
  const auto old_form = [](const std::string& type, const std::vector<std::string>& fields) {
    std::set<std::uint64_t> paths;
    for (const auto& field : fields)
      paths.insert(paxtor::net::lasting_digest("0." + field));
    auto form = std::to_string(paxtor::net::caf_version / 100);
    for (const auto path : paths)
      form += " message_hash_test::" + type + ' ' + std::to_string(path);
    return static_cast<std::uint32_t>(paxtor::net::lasting_digest(form)) << 2U | 2U;
  };
  CHECK(hash(1, line{5}).form == old_form("line", {"pieces"}));
  CHECK(hash(1, line{5}).lasting
        == paxtor::net::lasting_digest("message_hash_test::line \x09\xa1\x66pieces\x05"));
  CHECK(hash(1, priced{}).form == old_form("priced", {"prices", "count"}));
  CHECK(hash(1, tagged{}).form != old_form("tagged", {"tags"}));
}

TEST_CASE("message hash: a build that reorders the fields has the same form") {
  using paxtor::detail::shape_of;
  using paxtor::net::field_outline;
  CHECK(field_outline{shape_of<trade>()}.paths()
        == field_outline{shape_of<reordered_trade>()}.paths());
}

TEST_CASE_FIXTURE(desk, "message hash: a retry from another node gets the first reply") {
  auto& caller = cluster.node("n2");
  const auto ask = [&caller](const char* key, const auto& message) {
    const auto reply =
      caller.request<int>(caller.cluster().name("desk", "desk"), paxtor::once{key}, message);
    REQUIRE((reply || paxtor::code_of(reply.error()) == paxtor::errc::invalid));
    return reply ? *reply : -1;
  };
  for (const auto& all : {std::array{1, 2, 3, 4}, std::array{4, 2, 3, 1}}) {
    CHECK(ask("named", order{.tags = words_of(all)}) == 1);
    CHECK(ask("inspected", booking{.seats = seats_of(all)}) == 2);
    CHECK(ask("bare", words_of(all)) == 3);
  }
  CHECK(ask("bare", words_of({1, 2, 3, 5})) == -1);
}

} // namespace message_hash_test
