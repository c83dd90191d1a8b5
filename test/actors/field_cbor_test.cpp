// The codec without a JSON tree has the results of the tree, or gives up.

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>
#include <paxtor/testing.hpp>

#include "actors/durable/value_format.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/random.hpp"

namespace field_samples {

struct scalars {
  bool flag = true;
  char letter = 'a';
  std::int8_t i8 = -1;
  std::uint8_t u8 = 1;
  std::int16_t i16 = 0;
  std::uint16_t u16 = 0;
  std::int32_t i32 = 0;
  std::uint32_t u32 = 0;
  std::int64_t i64 = 0;
  std::uint64_t u64 = 0;
  float single = 0;
  double a_name_that_has_more_than_23_letters = 0.1;
  std::string Text = "default";
  paxtor::wall_time when{};
};
struct part {
  double weight = 0;
  std::optional<std::string> note{};
  int unlisted = 1;
};
struct nothing {};
struct chain {
  std::vector<chain> next{};
  std::map<int, chain> by_number{};
  nlohmann::json rest{};
};

enum class tier : std::uint8_t { basic, gold };
NLOHMANN_JSON_SERIALIZE_ENUM(tier, {{tier::basic, "basic"}, {tier::gold, "gold"}})
enum class plain : std::int16_t {};
struct foreign {
  std::string name;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(foreign, name)

/// Its conversion throws for the text "no".
struct fussy {
  std::string name;
};
inline void to_json(nlohmann::json& json, const fussy& value) {
  if (value.name == "no")
    throw std::runtime_error{"not this one"};
  json = value.name;
}
inline void from_json(const nlohmann::json& json, fussy& value) {
  value.name = json.get<std::string>();
}

/// The program has its own conversion for a vector of each of these.
struct by_function {};
struct by_template {};
struct by_serializer {};
inline void to_json(nlohmann::json& json, const std::vector<by_function>& value) {
  json = value.size();
}
inline void from_json(const nlohmann::json& json, std::vector<by_function>& value) {
  value.resize(json.get<std::size_t>() % 4);
}
template <class Json>
void from_json(const Json& /*json*/, std::vector<by_template>& value) {
  value.clear();
}

struct everything {
  scalars numbers{};
  part inner{2, "outer default", 2};
  nothing none{};
  std::optional<int> maybe = 1;
  std::optional<std::optional<part>> twice{};
  std::optional<paxtor::wall_time> until{};
  std::vector<part> parts{{}};
  std::vector<std::vector<std::string>> table{};
  std::vector<char> letters{};
  std::vector<std::uint8_t> bytes{};
  std::set<std::string> names{"default"};
  std::set<std::int16_t> sizes{};
  std::map<std::string, part> by_name{};
  std::map<std::int64_t, std::vector<std::string>> by_number{};
  std::vector<everything> children{};
  // These have a tree of their own.
  tier level = tier::basic;
  plain code{};
  std::vector<bool> flags{};
  std::optional<nlohmann::json> any{};
  std::vector<foreign> others{};
  fussy picky{};
  std::vector<by_function> counted{};
};

struct old_row {
  int pieces = 0;
};
struct new_row {
  int pieces = 0;
  std::string note{};
};

} // namespace field_samples

PAXTOR_MESSAGE(field_samples::scalars, flag, letter, i8, u8, i16, u16, i32, u32, i64, u64, single,
               a_name_that_has_more_than_23_letters, Text, when)
PAXTOR_PARTIAL_MESSAGE(field_samples::part, weight, note)
PAXTOR_MESSAGE(field_samples::nothing)
PAXTOR_MESSAGE(field_samples::chain, next, by_number, rest)
PAXTOR_MESSAGE(field_samples::by_function)
PAXTOR_MESSAGE(field_samples::by_template)
PAXTOR_MESSAGE(field_samples::by_serializer)
PAXTOR_MESSAGE(field_samples::everything, numbers, inner, none, maybe, twice, until, parts, table,
               letters, bytes, names, sizes, by_name, by_number, children, level, code, flags, any,
               others, picky, counted)
PAXTOR_MESSAGE(field_samples::old_row, pieces)
PAXTOR_MESSAGE(field_samples::new_row, pieces, note)

template <>
struct nlohmann::adl_serializer<std::vector<field_samples::by_serializer>> {
  static void to_json(auto& json, const auto& value) { json = value.size(); }
  static void from_json(const auto& json, auto& value) { value.resize(json.size()); }
};

namespace field_cbor_test {

namespace {

using namespace field_samples;
using nlohmann::json;
using paxtor::blob;
using paxtor::generator;
using paxtor::actors::value_format;
namespace detail = paxtor::detail;

static_assert(detail::is_direct<std::map<std::string, std::vector<part>>>());
static_assert(detail::is_direct<std::map<int, std::set<std::string>>>());
static_assert(detail::is_direct<std::vector<char>>());
static_assert(!detail::is_direct<std::vector<by_function>>());
static_assert(!detail::is_direct<std::vector<by_template>>());
static_assert(!detail::is_direct<std::map<int, std::vector<by_serializer>>>());

// -- random values --------------------------------------------------------------------------------

/// Mostly beside a power of two, where the encoding or the type ends.
std::uint64_t edge_number(generator& random) {
  constexpr std::array<unsigned, 8> powers{0, 7, 8, 15, 16, 31, 32, 63};
  const auto near = random.chance(20) ? 24 : std::uint64_t{1} << powers.at(random.below(8));
  const auto number = random.chance(10) ? random.next() : near + random.below(4) - 2;
  return random.chance(40) ? ~number : number;
}

double edge_float(generator& random) {
  using wide = std::numeric_limits<double>;
  using narrow = std::numeric_limits<float>;
  constexpr std::array<double, 11> edges{0,
                                         1.5,
                                         0.1,
                                         16777217,
                                         3.5e38,
                                         wide::infinity(),
                                         wide::quiet_NaN(),
                                         wide::max(),
                                         wide::denorm_min(),
                                         narrow::max(),
                                         narrow::denorm_min()};
  const auto value = edges.at(random.below(edges.size()));
  return random.chance(10) ? std::bit_cast<double>(random.next())
                           : (random.chance(50) ? value : -value);
}

std::string edge_text(generator& random) {
  const std::array<std::string, 6> texts{"", "a", "b", "gold", "\xff no UTF-8", {"\0z", 2}};
  constexpr std::array<std::size_t, 4> sizes{23, 24, 255, 256};
  return random.chance(15) ? std::string(sizes.at(random.below(4)), 'x')
                           : texts.at(random.below(6));
}

json any_json(generator& random) {
  switch (random.below(9)) {
    case 0:
      return nullptr;
    case 1:
      return random.chance(50);
    case 2:
      return edge_number(random);
    case 3:
      return static_cast<std::int64_t>(edge_number(random));
    case 4:
      return random.chance(50) ? 1.5 : 2.0;
    case 5:
      return json::binary({1, 2}, 7);
    case 6:
      return json::array({any_json(random)});
    case 7:
      return json::object({{edge_text(random), any_json(random)}});
    default:
      return edge_text(random);
  }
}

template <class T>
void fill(T& value, generator& random, int depth) {
  if constexpr (detail::named_message<T>) {
    detail::named_fields<T>::each(value, [&](const char* /*name*/, auto& field) {
      if (random.chance(70))
        fill(field, random, depth + 1);
    });
  } else if constexpr (std::is_same_v<T, bool>) {
    value = random.chance(50);
  } else if constexpr (std::is_same_v<T, tier>) {
    value = random.chance(50) ? tier::basic : tier::gold;
  } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
    value = static_cast<T>(edge_number(random));
  } else if constexpr (std::is_same_v<T, float>) {
    value = random.chance(20) ? std::bit_cast<float>(static_cast<std::uint32_t>(random.next()))
                              : static_cast<float>(edge_float(random));
  } else if constexpr (std::is_same_v<T, double>) {
    value = edge_float(random);
  } else if constexpr (std::is_same_v<T, std::string>) {
    value = edge_text(random);
  } else if constexpr (std::is_same_v<T, json>) {
    value = any_json(random);
  } else if constexpr (detail::is_time_field<T>) {
    value = T{std::chrono::milliseconds{static_cast<std::int64_t>(edge_number(random))}};
  } else if constexpr (requires { value.name; }) {
    value.name = random.chance(3) ? "no" : edge_text(random);
  } else if constexpr (detail::is_optional_field<T>) {
    value.reset();
    if (random.chance(70))
      fill(value.emplace(), random, depth);
  } else {
    value.clear();
    for (auto left = depth > 3 ? 0 : random.below(3); left > 0; --left) {
      if constexpr (requires { typename T::mapped_type; }) {
        typename T::key_type key{};
        fill(key, random, depth);
        fill(value[key], random, depth + 1);
      } else {
        typename T::value_type item{};
        fill(item, random, depth + 1);
        value.insert(value.end(), std::move(item));
      }
    }
  }
}

/// As an older, a newer or another struct would have written it.
void reshape(json& value, generator& random) {
  if (!value.is_structured() || value.empty() || random.chance(3)) {
    value = any_json(random);
    return;
  }
  const auto part = std::next(value.begin(), static_cast<int>(random.below(value.size())));
  if (random.chance(70))
    reshape(*part, random);
  else if (random.chance(50))
    value.erase(part);
  else if (value.is_object())
    value[edge_text(random)] = any_json(random);
  else
    value.push_back(json(*part));
}

void damage(std::string& bytes, generator& random) {
  const auto at = random.below(bytes.size());
  switch (random.below(5)) {
    case 0:
      bytes.resize(at);
      break;
    case 1:
      bytes.erase(at, 1);
      break;
    case 2:
      bytes.insert(at + 1, 1, static_cast<char>(random.next()));
      break;
    default:
      bytes[at] = static_cast<char>(bytes[at] ^ (1 << random.below(8)));
  }
}

// -- both ways ------------------------------------------------------------------------------------

const paxtor::durable_options default_options;

template <class T>
value_format format_of(const paxtor::durable_options& options = default_options) {
  return {.options = options,
          .write_schema = options.write_schema.value_or(options.schema),
          .round_trip = detail::row_conversions<T>::round_trip,
          .direct = detail::direct_codec_of<T>()};
}

/// The bytes of the value, or the error.
template <class T>
std::string by_tree(const T& value) {
  std::string bytes;
  const auto error = detail::pack_fields(&value, nullptr, detail::named_json<T>::write, bytes);
  return error ? paxtor::describe(error) : paxtor::to_hex(bytes);
}

/// Returns the bytes, if the tree has any.
template <class T>
std::optional<std::string> check_writing(const T& value) {
  std::string bytes;
  const auto error = detail::pack_named(value, bytes);
  REQUIRE((error ? paxtor::describe(error) : paxtor::to_hex(bytes)) == by_tree(value));
  const auto saved = format_of<T>().encode_directly(&value, false);
  REQUIRE(saved.has_value() == !error);
  if (!saved)
    return std::nullopt;
  REQUIRE((saved->view() == bytes));
  return bytes;
}

/// Returns whether a saved value with these bytes needs no tree.
template <class T>
bool check_reading(const std::string& bytes, const T& before = T()) {
  INFO(paxtor::to_hex(bytes));
  T expected;
  const auto expected_error = detail::unpack_fields(
    bytes, &expected, [](detail::cbor_reader& in, void*) { in.expect(false); },
    detail::named_json<T>::read);
  const auto expected_text = expected_error ? paxtor::describe(expected_error) : by_tree(expected);
  T got = before;
  const auto error = detail::unpack_named(bytes, got);
  REQUIRE((error ? paxtor::describe(error) : by_tree(got)) == expected_text);

  const auto format = format_of<T>();
  got = before;
  if (!format.decode_directly(blob{bytes}, 1, format.direct->take, &got))
    return false;
  REQUIRE(by_tree(got) == expected_text);
  REQUIRE(format.find_unknown(format.decode(blob{bytes}, 1), json(got), 1).empty());
  return true;
}

} // namespace

TEST_CASE("field cbor: random values and changed bytes have the results of the tree") {
  int unwritable = 0;
  int direct = 0;
  int left_to_tree = 0;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    INFO("seed ", seed);
    generator random{seed};
    everything value;
    everything before;
    fill(value, random, 0);
    fill(before, random, 2);
    const auto bytes = check_writing(value);
    if (!bytes) {
      ++unwritable;
      continue;
    }
    REQUIRE(check_reading(*bytes, before));
    for (int round = 0; round < 10; ++round) {
      auto changed = *bytes;
      if (round % 2 == 0) {
        json tree = value;
        reshape(tree, random);
        changed = *paxtor::encode_cbor(tree);
      } else {
        damage(changed, random);
      }
      ++(check_reading(changed, before) ? direct : left_to_tree);
    }
  }
  CHECK(unwritable > 2);
  CHECK(direct > 300);
  CHECK(left_to_tree > 300);
}

TEST_CASE("field cbor: each field takes the numbers and the forms that the tree takes") {
  generator random{1};
  const json fields = scalars{};
  for (const auto& field : fields.items()) {
    for (int round = 0; round < 300; ++round)
      (void)check_reading<scalars>(*paxtor::encode_cbor(json{{field.key(), any_json(random)}}));
  }
  // {"weight": ..} with other forms than the writer's: NaN, 1.5, 2, and the same name twice.
  for (const auto* hex : {"a166776569676874fa7fc00001", "a166776569676874f93e00",
                          "a166776569676874fb3ff8000000000000", "a16677656967687402",
                          "a266776569676874f97c0066776569676874f9fc00", "bf66776569676874f97c00ff"})
    (void)check_reading<part>(paxtor::from_hex(hex).value());
  CHECK(!check_reading<everything>(*paxtor::encode_cbor(R"({"sizes":[2,1]})"_json)));
  CHECK(
    !check_reading<everything>(*paxtor::encode_cbor(R"({"by_number":[[1,[]],[1,["a"]]]})"_json)));
  CHECK(!check_reading<everything>(*paxtor::encode_cbor(R"({"others":[{"name":"","z":1}]})"_json)));
}

TEST_CASE("field cbor: a struct inside of another begins with its own defaults") {
  everything value;
  REQUIRE(detail::cbor_reader::read(*paxtor::encode_cbor(R"({"inner":{"weight":0.5}})"_json),
                                    detail::take_from_cbor<everything>, &value,
                                    detail::cbor_reader::losses::refused));
  CHECK((value.inner.weight == 0.5 && !value.inner.note && value.inner.unlisted == 1));
}

TEST_CASE("field cbor: the depth has the limit of the tree, also inside of a field's own tree") {
  std::set<bool> outcomes;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    generator random{seed};
    const auto depth = paxtor::max_state_depth - 2 + seed % 6;
    chain value;
    // The struct and its empty lists are two levels.
    std::size_t levels = 2;
    for (auto more = random.below(6); more > 0; --more) {
      value.rest = json::array({std::move(value.rest)});
      levels += value.rest[0].is_null() ? 0 : 1;
    }
    for (; levels < depth; levels += 2) {
      chain outer;
      if (random.chance(30) && ++levels > 0)
        outer.by_number.emplace(1, std::move(value));
      else
        outer.next.push_back(std::move(value));
      value = std::move(outer);
    }
    const bool fits = levels <= paxtor::max_state_depth;
    outcomes.insert(fits);
    CHECK(check_writing(value).has_value() == fits);
    std::string bytes;
    json::to_cbor(json(value), bytes);
    CHECK(check_reading<chain>(bytes) == fits);
  }
  CHECK(outcomes.size() == 2);
}

TEST_CASE("field cbor: a value is its default only if the bytes are equal") {
  const auto format = format_of<part>();
  const auto is_omitted = [&format](const part& value) -> std::optional<bool> {
    const auto bytes = format.encode_directly(&value, true);
    return bytes ? std::optional{bytes->empty()} : std::nullopt;
  };
  CHECK((is_omitted({.unlisted = 5}) == true));
  CHECK((is_omitted({.note = ""}) == false));
  CHECK((is_omitted({.weight = -0.0}) == false));
  CHECK((is_omitted({.weight = std::numeric_limits<double>::quiet_NaN()}) == false));
  const chain with_tree;
  CHECK(format_of<chain>().encode_directly(&with_tree, true).value().empty());
}

TEST_CASE("field cbor: other schemas, and a value that is not read back, are left to the tree") {
  part value;
  const blob bytes{*paxtor::encode_cbor(json(value))};
  paxtor::durable_options options{.schema = 2};
  const auto reads = [&](std::uint64_t schema) {
    return format_of<part>(options).decode_directly(bytes, schema, detail::take_from_cbor<part>,
                                                    &value);
  };
  CHECK((reads(1) && reads(2) && !reads(3)));
  options.upgrade = [](json&, std::uint64_t) {};
  CHECK((!reads(1) && reads(2)));
  const std::string map = "rows";
  const auto reads_old_row = [&] {
    auto of_rows = format_of<part>(options);
    of_rows.map = &map;
    return of_rows.decode_directly(bytes, 1, detail::take_from_cbor<part>, &value);
  };
  CHECK(reads_old_row());
  options.upgrade = nullptr;
  options.upgrade_row = [](const auto&, json&, auto) {};
  CHECK((!reads_old_row() && reads(1)));
  options.write_schema = 1;
  CHECK(!format_of<part>(options).encode_directly(&value, false).has_value());

  // With a reader that always fails, only a value that is never read back is encoded.
  const auto is_read_back = []<class T>(const T& saved) {
    auto format = format_of<T>();
    format.verifies = true;
    REQUIRE(format.encode_directly(&saved, false).has_value());
    auto unreadable = *format.direct;
    unreadable.take_and_drop = detail::direct_codec_of<nothing>()->take_and_drop;
    format.direct = &unreadable;
    return !format.encode_directly(&saved, false).has_value();
  };
  CHECK(is_read_back(chain{}));
  CHECK(!is_read_back(value));
}

TEST_CASE("field cbor: a singleton keeps the fields of a later release in its struct and rows") {
  const auto later = [](paxtor::durable<new_row>* self) -> caf::behavior {
    const auto rows = self->map<int, new_row>("rows");
    return {[self, rows](const std::string& note) {
              self->edit().note = note;
              rows.put(1, {.note = note});
              return true;
            },
            [self, rows](int) {
              return json{self->state(), rows.scan()}.dump();
            }};
  };
  const auto earlier = [](paxtor::durable<old_row>* self) -> caf::behavior {
    return {[self, rows = self->map<int, old_row>("rows")](int pieces) {
      self->edit().pieces += pieces;
      for (const int key : {1, 2})
        rows.update(key, [pieces](old_row& row) { row.pieces += pieces; });
      return true;
    }};
  };
  bool is_later = true;
  const auto configure = [&](caf::actor_system_config& config, paxtor::node_options& options) {
    if (options.name == "n1" && is_later)
      paxtor::add_durable_type(config, "shelf", later);
    else if (options.name == "n1")
      paxtor::add_durable_type(config, "shelf", earlier);
  };
  const paxtor::testing::test_cluster cluster{{.nodes = 1, .configure = configure}};
  const auto& caller = cluster.node("v1");
  const auto shelf = caller.cluster().name("a", "shelf");
  const auto deploy = [&](bool release) {
    is_later = release;
    cluster.node("n1").restart();
  };
  REQUIRE(caller.request_once<bool>(shelf, std::string{"kept"}));
  deploy(false);
  REQUIRE(caller.request_once<bool>(shelf, 3));
  REQUIRE(caller.request_once<bool>(shelf, 4));
  deploy(true);
  const auto all = caller.request_once<std::string>(shelf, 0);
  REQUIRE(all);
  CHECK(*all
        == R"([{"note":"kept","pieces":7},)"
           R"([[1,{"note":"kept","pieces":7}],[2,{"note":"","pieces":7}]]])");
}

} // namespace field_cbor_test
