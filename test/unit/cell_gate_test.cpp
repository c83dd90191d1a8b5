// D3: what the leader holds back for the disk, and what it does not.

#include "test/unit/lessor_fixture.hpp"

namespace paxtor::session::cell_gate_test {

using namespace lessor_fixture;

namespace {

struct gated_leader : leading_lessor {
  gated_leader() {
    lead();
    open();
    note(false);
  }

  service_output note(bool merges_lag) {
    applied_note next{slot{++slots}, {}};
    next.standing.level = 2;
    next.cells_stored = true;
    next.merges_lag = merges_lag;
    keeper.applied(now, next);
    return keeper.take_output();
  }

  service_output send(const std::vector<std::string>& commands) {
    keeper.step(now, node, submit{commands});
    return keeper.take_output();
  }

  service_output finish(const service_output& earlier) {
    REQUIRE(earlier.prefetch);
    keeper.prefetched(earlier.prefetch.value_or(prefetch_order{}).ticket);
    return keeper.take_output();
  }

  static registry::origin from(std::uint64_t number) { return {session, seq{number}, seq{1}}; }

  static std::string resolve(std::uint64_t number) {
    return encode(registry::command{registry::resolve{from(number), name(), {"job", {}, {}}}});
  }

  static std::string save(std::uint64_t number, state_kind kind, std::size_t bytes = 1) {
    registry::save cmd{from(number), kind, name()};
    cmd.parts["value"] = blob{std::string(bytes, 'v')};
    if (kind == state_kind::lock) {
      cmd.actor = local_actor_id{1};
    } else {
      cmd.grant = token{1};
      cmd.schema = 1;
    }
    return encode(registry::command{cmd});
  }

  static term name() { return term::from_canonical("7"); }
};

std::vector<std::uint64_t> proposed(const service_output& out) {
  std::vector<std::uint64_t> numbers;
  numbers.reserve(out.proposals.size());
  for (const auto& proposal : out.proposals)
    numbers.push_back(proposal.number.value);
  return numbers;
}

using numbers = std::vector<std::uint64_t>;

} // namespace

TEST_CASE("D3: a resolve waits for its row, and a lock and a save behind it do not") {
  gated_leader leader;
  const auto first = leader.send({gated_leader::resolve(1), acquire_bytes(session, 2),
                                  gated_leader::save(3, state_kind::singleton)});
  CHECK(proposed(first) == numbers{2, 3});
  CHECK(first.prefetch.value_or(prefetch_order{}).ranges.at(0).from == "s7");
  const auto second = leader.send({gated_leader::resolve(1), gated_leader::resolve(4)});
  CHECK(proposed(second).empty());
  CHECK(proposed(leader.finish(first)) == numbers{1});
  CHECK(proposed(leader.finish(second)) == numbers{4});
}

TEST_CASE("D3: a read of saved state is confirmed after its row was read, and a renewal at once") {
  gated_leader leader;
  leader.keeper.step(leader.now, node,
                     read{5, registry::query_state{state_kind::lock, gated_leader::name()}});
  const auto asked = leader.keeper.take_output();
  CHECK(asked.confirms.empty());
  CHECK(leader.renew_once(1).confirms.size() == 1);
  const auto round = leader.finish(asked).confirms;
  REQUIRE(round.size() == 1);
  CHECK(leader.confirm(round.front()).reads.at(0).id == 5);
}

TEST_CASE("D3: while merges lag, a singleton's save waits, and a lock and its save do not") {
  gated_leader leader;
  (void)leader.note(true);
  const auto held = gated_leader::save(1, state_kind::singleton);
  CHECK(proposed(leader.send(
          {held, acquire_bytes(session, 2), gated_leader::save(3, state_kind::lock), held}))
        == numbers{2, 3});
  CHECK(proposed(leader.note(true)).empty());
  CHECK(proposed(leader.note(false)) == numbers{1});
}

TEST_CASE("D3: a singleton's save also waits while a follower's merges lag") {
  gated_leader leader;
  leader.keeper.pressure_is({.follower_lags = true});
  CHECK(proposed(leader.send(
          {gated_leader::save(1, state_kind::singleton), gated_leader::save(2, state_kind::lock)}))
        == numbers{2});
  CHECK(proposed(leader.note(false)).empty());
  leader.keeper.pressure_is({});
  CHECK(proposed(leader.keeper.take_output()) == numbers{1});
}

TEST_CASE("D3: the bytes that are held back are bounded, and a request that passes frees its own") {
  // The gate counts a command twice, so it has room for 63 of these.
  constexpr auto bytes = cell_gate::max_held_bytes / 128;
  gated_leader leader;
  std::uint64_t number = 0;
  const auto is_refused = [&] {
    const auto save = gated_leader::save(++number, state_kind::singleton, bytes);
    return !all<overloaded>(leader.send({save})).empty();
  };
  for (int round = 0; round < 2; ++round) {
    CAPTURE(round);
    (void)leader.note(true);
    for (int held = 0; held < 63; ++held)
      REQUIRE_FALSE(is_refused());
    CHECK(is_refused());
    CHECK(proposed(leader.note(false)).size() == 63);
  }
}

TEST_CASE("D5: each save has the room that the disks have when it is proposed") {
  gated_leader leader;
  const auto room_in = [](const service_output& out) {
    registry::command command;
    REQUIRE(decode(out.proposals.at(0).command, command));
    CHECK(encode(out.proposals.at(0).decoded) == out.proposals.at(0).command);
    return std::get<registry::save>(command).room;
  };
  CHECK(room_in(leader.send({gated_leader::save(1, state_kind::lock)})) == disk_room::enough);
  leader.keeper.pressure_is({disk_room::low, true});
  CHECK(room_in(leader.send({gated_leader::save(2, state_kind::lock)})) == disk_room::low);
  REQUIRE(proposed(leader.send({gated_leader::save(3, state_kind::singleton)})).empty());
  leader.keeper.pressure_is({disk_room::none, false});
  CHECK(room_in(leader.keeper.take_output()) == disk_room::none);
}

TEST_CASE("D3: a node's probe does not overtake its requests that are held back") {
  gated_leader leader;
  const auto probe = [&leader](node_id from) {
    leader.keeper.step(leader.now, from,
                       read{std::uint64_t{1} << 62U, registry::query_get{"-", {}}});
    return leader.keeper.take_output().confirms.size();
  };
  (void)leader.note(true);
  const auto asked =
    leader.send({gated_leader::resolve(1), gated_leader::save(2, state_kind::singleton)});
  CHECK(probe(node) == 0);
  CHECK(probe(node_id{11}) == 1);
  CHECK(proposed(leader.finish(asked)) == numbers{1});
  CHECK(probe(node) == 0);
  CHECK(proposed(leader.note(false)) == numbers{2});
  CHECK(leader.keeper.take_output().confirms.size() == 1);
  CHECK(probe(node) == 1);
}

TEST_CASE("D3: what is held back goes with the epoch, and its node hears so") {
  gated_leader leader;
  const auto asked = leader.send({gated_leader::resolve(1)});
  leader.keeper.leadership_changed(leader.now, {false, {9, voter_id{2}}, voter_id{2}});
  CHECK(all<not_leading>(leader.keeper.take_output()).size() == 1);
  CHECK(proposed(leader.finish(asked)).empty());
  leader.at.round = 9;
  leader.lead();
  (void)leader.note(false);
  CHECK(proposed(leader.finish(leader.send({gated_leader::resolve(1)}))) == numbers{1});
}

TEST_CASE("D9: the rows of a page of the feed are read ahead, by key or by stamp") {
  const auto range_for = [](const registry::feed_position& from) {
    gated_leader leader;
    leader.keeper.step(leader.now, node, read{5, registry::query_changes{{}, from}});
    return leader.keeper.take_output().prefetch.value_or(prefetch_order{}).ranges.at(0);
  };
  const auto copy = range_for({index{4}, "7", {}, {5}});
  CHECK((copy.from == "s7" && copy.first_stamp == 0));
  const auto changes = range_for({index{4}, std::nullopt, {}, {5, "s8"}});
  CHECK((changes.from == "s8" && changes.first_stamp == 5));
}

} // namespace paxtor::session::cell_gate_test
