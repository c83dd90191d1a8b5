// A struct with an `inspect` function that differs between two programs is never misread.

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

#include "net/caf/bytes/arguments.hpp"
#include "net/caf/bytes/message_bytes.hpp"

namespace changed_message_test {

enum change : int { unchanged, added, removed, retyped, reordered };

/// It is read as unchanged, and written as by a release with the change `written_as`.
struct seat {
  int written_as = unchanged;
  std::int32_t row = 1;
  std::int16_t place = 2;
};

/// The receiver's copy has another order and no actor, but the same type.
struct crowd {
  std::unordered_map<int, std::vector<int>> groups;
  caf::actor guide;
  std::vector<bool> present;
};

auto inspect_all(auto& archive, [[maybe_unused]] auto& value, auto&... fields) {
#if CAF_VERSION_MAJOR < 1
  return archive(fields...);
#else
  return archive.object(value).fields(archive.field("field", fields)...);
#endif
}

auto inspect(auto& archive, seat& value) {
  std::int32_t price = 99;
  float row = 1;
  switch (value.written_as) {
    case added:
      return inspect_all(archive, value, value.row, value.place, price);
    case removed:
      return inspect_all(archive, value, value.row);
    case retyped:
      return inspect_all(archive, value, row, value.place);
    case reordered:
      return inspect_all(archive, value, value.place, value.row);
    default:
      return inspect_all(archive, value, value.row, value.place);
  }
}

auto inspect(auto& archive, crowd& value) {
  return inspect_all(archive, value, value.groups, value.guide, value.present);
}

} // namespace changed_message_test

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(changed_message_test::seat)
PAXTOR_TYPE_NUMBER(changed_message_test::crowd)
#endif

namespace changed_message_test {

namespace {

using paxtor::errc;
using paxtor::testing::test_cluster;

caf::behavior box_office(caf::event_based_actor* /*self*/, seat /*first*/) {
  return {[](const seat&, int count) { return count; },
          [](int written_as) { return seat{written_as}; },
          [](const crowd& visitors) { return visitors; }};
}

void configure(caf::actor_system_config& config, paxtor::node_options& options) {
#if CAF_VERSION_MAJOR < 1
  config.add_message_type<seat>("seat");
  config.add_message_type<crowd>("crowd");
#endif
  if (options.name == "n1")
    paxtor::add_actor_type(config, "office", box_office);
}

void check_error(const auto& result, errc code, const std::vector<std::string>& words) {
  REQUIRE(!result);
  const auto text = paxtor::describe(result.error());
  INFO(text);
  CHECK(paxtor::code_of(result.error()) == code);
  for (const auto& word : words)
    CHECK(text.find(word) != std::string::npos);
}

} // namespace

TEST_CASE("changed message: requests, replies and arguments fail, and name the type and nodes") {
  const test_cluster cluster{{.nodes = 1, .configure = configure}};
  auto& caller = cluster.node("v1");
  const auto office = caller.cluster().name("main", "office", caf::make_message(seat{}));
  // A first message may overtake the news of its node's name. Its error then has CAF's node ids.
  cluster.wait_until("the host knows the caller's name", [&] {
    const auto refused = caller.request<int>(office, seat{added}, 2);
    return !refused && paxtor::describe(refused.error()).find("node v1") != std::string::npos;
  });
  for (const int kind : {added, removed, retyped, reordered}) {
    INFO(kind);
    check_error(caller.request<int>(office, seat{kind}, 2), errc::invalid,
                {"seat", "by the node n1 as the node v1 wrote it", "other fields"});
    check_error(caller.request<seat>(office, kind), errc::outcome_unknown,
                {"seat", "by the node v1 as the node n1 wrote it", "other fields"});
    const auto other = caller.cluster().name(kind, "office", caf::make_message(seat{kind}));
    check_error(caller.request<seat>(other, 0), errc::start_failed, {"seat", "other fields"});
    CHECK((caller.request<int>(office, seat{}, 2) == 2));
  }

  crowd visitors{{}, caller.system().spawn([] {}), {true, false, true}};
  caf::scoped_actor {
    caller.system()
    } -> wait_for(visitors.guide);
  for (int size = 0; size < 9; ++size)
    visitors.groups[size].resize(static_cast<std::size_t>(size));
  const auto back = caller.request<crowd>(office, visitors);
  REQUIRE(back);
  CHECK(back->groups == visitors.groups);
}

TEST_CASE("changed message: what 0.2.0 wrote is read, unless its length is wrong") {
  const test_cluster cluster{{.nodes = 0, .configure = configure}};
  auto& sys = cluster.node("v1").system();
  for (const int kind : {unchanged, added, removed}) {
    paxtor::net::byte_buffer bytes;
    std::string unsent;
    REQUIRE(!paxtor::net::write_message(sys, caf::make_message(seat{kind}, 2), bytes, unsent));
    caf::binary_deserializer source{sys, bytes};
    caf::message got;
    CHECK(!paxtor::net::read_message(source, got) == (kind == unchanged));
    const paxtor::blob stored{std::string{reinterpret_cast<char*>(bytes.data()), bytes.size()}};
    CHECK(!paxtor::net::unpack_arguments(sys, stored, got) == (kind == unchanged));
  }

  paxtor::net::byte_buffer bytes;
  std::string trailer;
  const auto plain = caf::make_message(paxtor::once{"key"}, caf::add_atom_v, 2, "text");
  REQUIRE(!paxtor::net::write_message(sys, plain, bytes, trailer));
  CHECK(trailer.empty());
}

} // namespace changed_message_test
