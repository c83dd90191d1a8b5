// S6: operators' calls need an operator's certificate, and the history records them.

#include "libpaxtor/session/voter/registrar.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "libpaxtor/storage/event_store.hpp"
#include "test/unit/lessor_fixture.hpp"
#include "test/unit/membership_world.hpp"

namespace paxtor::session::lessor_fixture::rights_test {

namespace {

const caller client{node};
const caller alice{node, "alice"};

/// A leader with a session of the node "n".
struct guarded_lessor : leading_lessor {
  explicit guarded_lessor(bool require_operator = true)
      : leading_lessor{.keeper = {self, {.require_operator = require_operator}}} {
    lead();
    open();
    applied_note note{slot{++slots}, {}};
    note.standing.level = registry::newest_level;
    keeper.applied(now, note);
  }

  service_output send(const caller& from, node_message message) {
    keeper.step(now, from, std::move(message));
    return keeper.take_output();
  }

  service_output send_command(const caller& from, registry::command command) {
    *registry::origin_of(command) = {session, seq{++last_number}, seq{1}};
    return send(from, submit{{encode(command)}});
  }

  std::uint64_t last_number = 0;
};

/// The proposals: records as "OPERATOR: SUMMARY", and any other as "call".
std::vector<std::string> proposed(const service_output& out) {
  std::vector<std::string> result;
  for (const auto& proposal : out.proposals) {
    registry::command command;
    REQUIRE(decode(proposal.command, command));
    const auto* record = std::get_if<registry::record_call>(&command);
    result.push_back(record != nullptr ? record->operator_name + ": " + record->summary : "call");
  }
  return result;
}

using texts = std::vector<std::string>;

registry::save erase_state() {
  registry::save command;
  command.key = term::from_canonical("7");
  command.by_operator = true;
  command.replace = true;
  return command;
}

} // namespace

TEST_CASE("S6: only an operator's command is proposed, and both are recorded") {
  const auto name = term::from_canonical("7");
  const std::pair<registry::command, std::string> calls[] = {
    {registry::drain{{}, "other", true}, "drain node other"},
    {registry::drain{{}, "n", false}, "undo the drain of node n"},
    {registry::control{{}, name, registry::control_action::stop, {}}, "stop singleton 7"},
    {registry::control{{}, name, registry::control_action::move, "m"},
     "move singleton 7 to node m"},
    {registry::rebalance{{}, 1, {}}, "rebalance the singletons"},
    {erase_state(), "erase the state of singleton 7"},
    {registry::erase_entry{{}, "b", name}, "erase entries of the bucket b"},
    {registry::set_quota{{}, 5}, "set the quota of saved state to 5 bytes"}};
  for (const auto& call : calls) {
    guarded_lessor leader;
    const auto refused = leader.send_command(client, call.first);
    CHECK(proposed(refused) == texts{": " + call.second});
    const auto answer = all<answers>(refused).at(0).items.at(0);
    CHECK(answer.code == registry::status::forbidden);
    CHECK(answer.detail.starts_with("only an operator may " + call.second));
    const auto admitted = leader.send_command(alice, call.first);
    CHECK(proposed(admitted) == texts{"alice: " + call.second, "call"});
    CHECK(admitted.notices == texts{"operator alice on node n asks to " + call.second});
    CHECK(admitted.send.empty());
    CHECK(proposed(guarded_lessor{false}.send_command(client, call.first)) == texts{"call"});
  }
}

TEST_CASE("S6: only an operator may record a backup") {
  guarded_lessor leader;
  CHECK(proposed(leader.send_command(client, registry::record_backup{}))
        == texts{": record a backup"});
  CHECK(proposed(leader.send_command(alice, registry::record_backup{}))
        == texts{"alice: record a backup", "call"});
}

TEST_CASE("S6: only an operator may drop messages") {
  guarded_lessor leader;
  const registry::record_order order{{}, term::from_canonical("1"), "drop 1 message"};
  CHECK(proposed(leader.send_command(client, order))
        == texts{": change the messages of singleton 1"});
}

namespace {

/// A leader whose registry has a singleton that sleeps, with a tag, a row and an answer.
struct with_sleeper {
  explicit with_sleeper(bool is_host) {
    apply(registry::set_level{registry::newest_level, {}});
    registry::open_session opening;
    opening.node = node;
    opening.name = "h";
    apply(opening);
    auto import = ack;
    import.from = {session_id{entries}, seq{1}, seq { 1 }};
    import.type = "job";
    import.spec = blob{registry::encode(registry::singleton_spec{"job", {}, {}})};
    import.parts = {{"in:id",
                     blob {
                       "answer"
                     }},
                    {"map:m",
                     blob {
                       "row"
                     }},
                    { "tag:",
                      blob {
                        "open"
                      } }};
    apply(import);
    ack.if_version = entries;
    REQUIRE(voter.machine().ask(registry::query_state{state_kind::singleton, ack.key}));
    (void)voter.take_output();

    applied_note note{slot{leader.slots}, {registry::session_opened{other, node, "h", 0, is_host}}};
    note.standing.level = registry::newest_level;
    leader.keeper.applied(leader.now, note);
  }

  void apply(const registry::command& command) {
    ++entries;
    const slot where{++leader.slots};
    voter.apply({{index{entries}, where, {paxos::entry_kind::command, encode(command)}}});
  }

  /// "proposed", or the status with which it is refused.
  std::string outcome_of(registry::command command) {
    *registry::origin_of(command) = {other, seq{++leader.last_number}, seq{1}};
    auto out = leader.send(client, submit{{encode(command)}});
    if (!out.reads.empty()) {
      CHECK(out.proposals.empty());
      voter.read(out.reads.at(0));
      auto judged = voter.take_output();
      CHECK(judged.send.empty());
      leader.keeper.applied(leader.now, judged.notes.at(0));
      out = leader.keeper.take_output();
    }
    if (proposed(out) == texts{"call"})
      return "proposed";
    const auto code = all<answers>(out).at(0).items.at(0).code;
    return code == registry::status::forbidden  ? "forbidden"
           : code == registry::status::conflict ? "conflict"
                                                : "another status";
  }

  registrar voter;
  std::uint64_t entries = 0;
  guarded_lessor leader;
  session_id other{session.value + 1};
  registry::save ack{.from = {},
                     .key = term::from_canonical("1"),
                     .by_operator = true,
                     .parts = {{"in:id", blob{}}},
                     .schema = 1,
                     .alarm_ms = 5000,
                     .extension = registry::cell_extension{6000, "open"}};
};

} // namespace

TEST_CASE("S6: a host may erase answers and report outcomes, and a client may not") {
  for (const bool is_host : {false, true}) {
    with_sleeper world{is_host};
    const std::string expected = is_host ? "proposed" : "forbidden";
    const auto& key = world.ack.key;
    CHECK(world.outcome_of(world.ack) == expected);
    CHECK(world.outcome_of(registry::record_order{{}, key, "report that it failed"}) == expected);
    CHECK(world.outcome_of(registry::record_order{{}, key, "drop 1 message"}) == "forbidden");
  }
}

TEST_CASE("S6: a host that erases answers can change nothing else") {
  with_sleeper world{true};
  const auto outcome_with = [&world](auto change) {
    auto command = world.ack;
    change(command);
    return world.outcome_of(command);
  };
  using registry::cell_extension;
  using registry::save;
  CHECK(outcome_with([](save& x) { x.parts.emplace("value", blob{}); }) == "forbidden");
  CHECK(outcome_with([](save& x) { x.schema = 2; }) == "forbidden");
  CHECK(outcome_with([](save& x) { x.alarm_ms = 0; }) == "forbidden");
  CHECK(outcome_with([](save& x) { x.tidy_ms = 1; }) == "forbidden");
  CHECK(outcome_with([](save& x) { x.extension = cell_extension{1, "open"}; }) == "forbidden");
  CHECK(outcome_with([](save& x) { x.extension = cell_extension{6000, "shut"}; }) == "forbidden");
  CHECK(outcome_with([](save& x) { x.extension.reset(); }) == "forbidden");
  CHECK(outcome_with([](save& x) { x.extension = {6000, "open", "stuck"}; }) == "conflict");
  // The cell could have that version by the time that the save is applied.
  CHECK(outcome_with([](save& x) { x.if_version = 99; }) == "conflict");
  CHECK(outcome_with([](save& x) { x.key = term::from_canonical("2"); }) == "conflict");
}

TEST_CASE("S6: the record of a refusal names the certificate") {
  const auto out =
    guarded_lessor{}.send_command({node, "", "jobs"}, registry::drain{{}, "other", true});
  CHECK(out.notices
        == texts{"node n with the certificate jobs is no operator, and may not drain node other"});
  CHECK(out.proposals.at(0).command
        == encode(registry::command{registry::record_call{node, {}, "drain node other", "jobs"}}));
  CHECK(all<answers>(out).at(0).items.at(0).detail.starts_with(
    "only an operator may drain node other, and the certificate jobs names no operator: use"));
}

TEST_CASE("S6: any node may lock, read, drain itself and prove an end") {
  guarded_lessor leader;
  CHECK(proposed(leader.send(client, submit{{acquire_bytes(session, 9)}})) == texts{"call"});
  CHECK(proposed(leader.send_command(client, registry::drain{{}, "n", true})) == texts{"call"});
  CHECK(leader.send(client, read{1, registry::query_counts{}}).confirms.size() == 1);
  CHECK(leader.keeper.permits(leader.now, client, change_voters{}));
  const certify proof{{node_id{3}, {}, end_reason::process_died, std::string(16, 's'), {}}};
  CHECK(proposed(leader.send(client, proof)) == texts{"call"});
}

TEST_CASE("S6: forced releases, backups and changes of the voters need an operator") {
  guarded_lessor leader;
  const certify release{{node_id{3}, session_id{4}, end_reason::forced, {}, "by me"}};
  auto out = leader.send(client, release);
  CHECK(proposed(out) == texts{": force the release of the locks of session 4"});
  CHECK(all<certified>(out).at(0).forbidden);
  CHECK(proposed(leader.send(alice, release)).back() == "call");

  // A later part of a backup as well as the first.
  const read backup{5, registry::query_counts{0, registry::backup_cursor{slot{3}, 100, {}, 100}}};
  out = leader.send(client, backup);
  CHECK(out.confirms.empty());
  CHECK(all<read_answer>(out).at(0).forbidden.starts_with("only an operator may download a"));
  CHECK(proposed(leader.send(alice, backup)) == texts{"alice: download a backup"});
  CHECK(leader.keeper.take_output().confirms.size() == 1);

  for (const auto kind :
       {voter_change::add, voter_change::remove, voter_change::replace, voter_change::raise_level,
        voter_change::move_leader, static_cast<voter_change>(99)}) {
    const change_voters change{6, kind, "c", {}, {}};
    CHECK_FALSE(leader.keeper.permits(leader.now, client, change));
    CHECK_FALSE(all<read_answer>(leader.keeper.take_output()).at(0).forbidden.empty());
    CHECK(leader.keeper.permits(leader.now, alice, change));
  }
}

TEST_CASE("S6: a call that is repeated until it is done is recorded once") {
  guarded_lessor leader;
  const registry::drain drain{{}, "other", true};
  CHECK(leader.send_command(alice, drain).proposals.size() == 2);
  for (int i = 0; i < 3; ++i) {
    leader.now += rights::repeat_within;
    CHECK(proposed(leader.send_command(alice, drain)) == texts{"call"});
  }
  leader.now += 2 * rights::repeat_within;
  CHECK(leader.send_command(alice, drain).proposals.size() == 2);
  const registry::control restart{
    {}, term::from_canonical("7"), registry::control_action::restart, {}};
  CHECK(leader.send_command(alice, restart).proposals.size() == 2);
  CHECK(leader.send_command(alice, restart).proposals.size() == 2);
}

TEST_CASE("S6: a relay passes on the certificate's operator, and only a voter may be a relay") {
  paxtor::session::test::membership_world cluster;
  cluster.run(1s);
  const voter_id follower{cluster.leader() == voter_id{1} ? 2U : 1U};
  for (const std::string name : {"", "alice"}) {
    const node_frame sent{{}, node, {}, change_voters{}, "forged", "forged"};
    cluster.at(follower).step(cluster.now, sent, {name, "x"});
    const auto relayed = cluster.at(follower).take_output().relays.at(0).frame;
    CHECK(relayed.operator_name == name);
    CHECK(relayed.certificate_name == "x");
    CHECK(may_come_from(encode_frame(relayed), node_id{77}, follower));
    CHECK_FALSE(may_come_from(encode_frame(relayed), node, {}));
  }
}

TEST_CASE("S6: the history lists the calls, however much has happened since") {
  registry::machine machine;
  registry::outcome out;
  machine.time_is(static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch()
                                             / std::chrono::milliseconds{1}));
  machine.begin_epoch(index{1}, {1, self}, out);
  machine.apply(index{2}, registry::set_level{registry::newest_level, {1, self}}, out);
  registry::open_session joined;
  joined.node = node;
  joined.name = "n";
  machine.apply(index{3}, joined, out);
  machine.apply(index{4}, registry::record_call{node, "alice", "drain node x"}, out);
  machine.apply(index{5}, registry::record_call{node, {}, "drain node y", "jobs"}, out);
  for (std::uint64_t i = 6; i < 600; ++i)
    machine.begin_epoch(index{i}, {i, self}, out);
  storage::event_tables history{storage::connection::in_memory, std::uint64_t{1} << 20, self};
  history.add(out.told, {});
  const auto calls = history.find(registry::query_events{.limit = 10, .operators = true}).events;
  REQUIRE(calls.size() == 2);
  CHECK(calls[0].kind == event_kind::operator_call);
  CHECK(calls[0].who == owner_info{"n", node.value, 3, 0, "alice"});
  CHECK(calls[0].detail == "drain node x");
  CHECK(calls[1].kind == event_kind::operator_call_refused);
  CHECK(calls[1].who.note == "jobs");
}

} // namespace paxtor::session::lessor_fixture::rights_test
