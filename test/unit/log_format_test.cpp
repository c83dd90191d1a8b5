// What the log holds, byte for byte. Voters keep it for years, and replicas must read it alike.

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace log_format_test {

using namespace paxtor;
using namespace paxtor::registry;

namespace {

const std::string broken =
  "a log that was written before could not be read: a logged command never changes. It gets a "
  "successor at the end of registry::command (docs/internals/versions.md)";

std::string hex(const std::string& bytes) {
  constexpr const char* digits = "0123456789abcdef";
  std::string result;
  for (const auto byte : bytes) {
    result += digits[static_cast<unsigned char>(byte) >> 4];
    result += digits[static_cast<unsigned char>(byte) & 15];
  }
  return result;
}

std::string unhex(const std::string& text) {
  std::string result;
  for (std::size_t i = 0; i < text.size(); i += 2)
    result += static_cast<char>(std::stoi(text.substr(i, 2), nullptr, 16));
  return result;
}

/// Numbered from 0, as they are listed.
template <class Enum>
bool in_order(std::initializer_list<Enum> all) {
  std::size_t next = 0;
  return std::all_of(all.begin(), all.end(),
                     [&next](Enum one) { return static_cast<std::size_t>(one) == next++; });
}

struct answer_sample {
  report what;
  std::string recorded;
};

singleton_report some_singleton(const node_end& end, wall_time at) {
  singleton_report result; // Without what the node that asks adds.
  result.name = "1";
  result.state = singleton_state::moving;
  result.type = "clock";
  result.node = "n1";
  result.node_id = 2;
  result.endpoint = "h:1";
  result.session = 3;
  result.actor = 4;
  result.token = 8;
  result.watchers = {"n2"};
  result.watcher_count = 10;
  result.taken_from = end;
  result.note = "me";
  result.at = at;
  result.settings = {{{"zone", "b"}}, true, true, true, true, true, 9};
  result.problem = "why";
  result.retry_in = std::chrono::milliseconds{1};
  result.failures = {2, {}, "boom"};
  return result;
}

node_report some_node(std::chrono::milliseconds ms) {
  return {"n1", 2, 3, "h:1", false, {"clock"}, {{"zone", "b"}}, 4, 5, 6, 7, true, ms, ms * 2};
}

/// Every kind, with no field at its default where a struct is first used.
std::vector<answer_sample> answers() {
  const std::chrono::milliseconds ms{300};
  const wall_time at{std::chrono::milliseconds{70000}};
  const owner_info owner{"n1", 2, 3, 4, "me"};
  const node_end end{"n0", 5, 6, end_reason::forced, "by hand", 7};
  const lock_holder holder{owner, 8, ownership::strict, false, ms, ms * 2, end, at};
  const lock_report lock{"2", lock_state::held, holder, {{owner, 1, 11, at}}, 12, {}};
  const stored_entry entry{"1", "{}", 13, owner};
  const voter_status voter{"n1", "h:1", 2, true, true, ms, 3, 4};
  const drained_singleton moving{"1", "clock", singleton_state::running, "n2", true};
  const event freed{
    7, 1, event_kind::lock_freed, at, "1", owner, 8, end_reason::expired, "silent", ms, ms * 2, 14};
  const past_owner past{owner, 8, event_kind::singleton_started, at, at + ms, ms, end_reason::left,
                        "done"};
  return {
    {lock,
     "92009ba132019fa26e310203040801c2cd012ccd025896a26e30050605a762792068616e6407a26d65ce0001117"
     "00001c29199a26e31020304010ba26d65ce00011170010cc090900000c0"},
    {member_list{{some_node(ms)}, true, {end}},
     "92019391dc0010a26e310203a3683a31c291a5636c6f636b81a47a6f6e65a16204050607c3cd012ccd0258c0c0c3"
     "9196a26e30050605a762792068616e6407"},
    {std::optional{entry}, "920294a131a27b7d0d95a26e31020304a26d65"},
    {entry_list{"bucket", {}, "2"}, "920393a66275636b657490a132"},
    {std::optional{some_singleton(end, at)},
     "9204dc0012a13102a5636c6f636ba26e3102a3683a3103040891a26e320a96a26e30050605a762792068616e640"
     "7a26d65ce000111709781a47a6f6e65a162c3c3c3c3c309a3776879019402c0a4626f6f6dc0"},
    {cluster_counts{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, false, 12, 13, 14, 15, 16, 17, at},
     "9205dc001f0102030405060708090a0bc20c0d0e0f1011ce00011170000000c0a0a0a0a000a0a090"},
    {voter_set{change_state::refused, "why", {voter}, {}, 1, 2, 3, "a, b"},
     "92069b02a3776879919ca26e31a3683a3102c3c3cd012c030400c0c0c090010203a4612c2062c0c0c0"},
    {drain_report{"n1", 2, 3, true, 4, 5, 6, {moving}, true, 7, {{"1", "n2", "e"}}, 8},
     "92079da26e310203c30405069195a131a5636c6f636b01a26e32c3c3079193a131a26e32a1650890"},
    {release_report{1, {}}, "920892019fa00000000000c3c0c0c0a0c00001c2"},
    {singleton_failures{1, ms, "no file", handler_failures{2, "a", at}},
     "92099401cd012ca76e6f2066696c659302a161ce00011170"},
    {lock_list{{}, "2"}, "920a9290a132"},
    {name_list{{}, "2"}, "920b9290a132"},
    {event_list{{freed}, 8, 9, 10, 11},
     "920c95919c070101ce00011170a13195a26e31020304a26d650802a673696c656e74cd012ccd02580e08090b0a"},
    {key_history{"1", {past}, true, at},
     "920d95a131919ca26e31020304a26d650802ce00011170ce0001129ccd012c01a4646f6e65c3ce0001117090"},
    {backup_part{
       voter_id{1}, slot{2}, slot{3}, paxtor::index{4}, 5, 6, blob{"c"}, slot{7}, {blob{"v"}}, {}},
     "920e9a010203040506c401630791c40176c400"},
    {control_report{}, "920f91c0"},
    {rebalance_report{1, 2, true, "3", 4, {"1", "n2", "e"}, {{"n1", 5}}, 6},
     "9210980102c3a1330493a131a26e32a16581a26e310506"},
    {std::optional{stored_state{
       state_kind::lock, "1", 2, at, 3, "t", 4, at, at, true, 5, {{"value", "v"}}, "s"}},
     "9211dc001401a13102ce0001117003a17404ce00011170ce00011170c30581a576616c7565a176a173a0"
     "c2a0c0a0c2a0"},
    {state_list{{}, "2"}, "92129290a132"},
    {save_report{1}, "92139101"},
    {bucket_list{{{"b", 1, 2}}, "c"}, "9214929193a1620102a163"},
    {erase_report{true}, "921591c3"},
    {feed_page{
       true,
       {{"1", false, true, true, "t", "g", 2, paxtor::index{3}, blob{"v"}, {{"r", blob{"b"}}}}},
       {paxtor::index{4}, "2", "p", {5, "k"}, true},
       true},
     "921694c3919ba131c2c3c3a174a1670203c4017681a172c4016280"
     "9504a132a1709205a16bc3c3"},
  };
}

/// As it was before entries had a time.
struct untimed_entry {
  paxos::entry_kind kind = paxos::entry_kind::command;
  std::string data;
  void fields(auto& archive) { archive(kind, data); }
};

struct sample {
  command what;
  std::string recorded;
};

/// Every kind, with no field at its default.
std::vector<sample> samples() {
  const origin from{session_id{300}, seq{70000}, seq{7}};
  const term name = term::from_canonical(R"(["a",1])");
  const singleton_spec spec{
    "clock", blob{"args"}, {{"zone", "b"}}, placement::fewest, reserved_restart_policy};
  return {
    {open_session{node_id{1}, 2, "n1", "h:1", {"clock"}, {{"zone", "b"}}, 9, "seal"},
     "9200980102a26e31a3683a3191a5636c6f636b81a47a6f6e65a16209a47365616c"},
    {close_session{session_id{3}, end_reason::exited, "exit status 1"},
     "9201930300ad65786974207374617475732031"},
    {expire_session{session_id{3}, ballot{4, voter_id{5}}}, "92029203920405"},
    {acquire{from, local_actor_id{8}, {name}, acquire_mode::try_once, ownership::strict},
     "92039593cd012cce00011170070891a75b2261222c315d0101"},
    {withdraw{from, local_actor_id{8}, seq{6}}, "92049393cd012cce00011170070806"},
    {owner_exited{from, session_id{3}, local_actor_id{8}, "done"},
     "92059493cd012cce00011170070308a4646f6e65"},
    {owner_exited{from, session_id{3}, local_actor_id{8}, "done", true},
     "92059593cd012cce00011170070308a4646f6e65c3"},
    {resolve{from, name, spec},
     "92069393cd012cce0001117007a75b2261222c315d95a5636c6f636bc4046172677381a47a6f6e65a1620"
     "102"},
    {forget{from, name}, "92079293cd012cce0001117007a75b2261222c315d"},
    {started{from, name, token{11}, local_actor_id{8}},
     "92089493cd012cce0001117007a75b2261222c315d0b08"},
    {forget{from, name, {name}}, "92079393cd012cce0001117007a75b2261222c315d91a75b2261222c315d"},
    {started{from, name, token{11}, local_actor_id{8}, {{name, token{12}, local_actor_id{9}}}},
     "92089593cd012cce0001117007a75b2261222c315d0b089193a75b2261222c315d0c09"},
    {start_failed{from, name, token{11}, "no file"},
     "92099493cd012cce0001117007a75b2261222c315d0ba76e6f2066696c65"},
    {singleton_exited{from, name, token{11}, true, "killed"},
     "920a9593cd012cce0001117007a75b2261222c315d0bc3a66b696c6c6564"},
    {put{from, "bucket", name, "{}", 8},
     "920b9593cd012cce0001117007a66275636b6574a75b2261222c315da27b7d08"},
    {certify_end{node_id{1}, session_id{3}, end_reason::forced, "secret", "by hand"},
     "920c95010305a6736563726574a762792068616e64"},
    {certify_end{node_id{1}, {}, end_reason::process_died, "s", "d", 7}, "920c96010003a173a16407"},
    {certify_end{node_id{1}, session_id{3}, end_reason::forced, {}, "d", 0, true},
     "920c97010305a0a16400c3"},
    {singleton_crashed{from, name, token{11}}, "92189393cd012cce0001117007a75b2261222c315d0b"},
    {record_backup{from}, "92199193cd012cce0001117007"},
    {record_order{from, name, "drop"}, "921a9393cd012cce0001117007a75b2261222c315da464726f70"},
    {balance_step{paxtor::index{5}, {{name, token{11}, session_id{6}}}, 2},
     "921b93059193a75b2261222c315d0b0602"},
    {move_declined{from, name, token{11}, paxtor::index{5}, "job"},
     "921c9593cd012cce0001117007a75b2261222c315d0b05a36a6f62"},
    {drain{from, "n1", false}, "920d9393cd012cce0001117007a26e31c2"},
    {reap{40}, "920e9128"},
    {set_level{1, ballot{4, voter_id{5}}, true}, "920f9301920405c3"},
    {set_level{2, ballot{4, voter_id{5}}, false, 3000}, "920f9402920405c2cd0bb8"},
    {open_session{node_id{1}, 2, "n", {}, {}, {}, 0, {}, 3000, 5000},
     "92009a0102a16ea0908000a0cd0bb8cd1388"},
    {advance_clock{ballot{4, voter_id{5}}, 6, 7}, "9210939204050607"},
    {backing_off{from, name, token{11}, false, 2, "boom"},
     "92119693cd012cce0001117007a75b2261222c315d0bc202a4626f6f6d"},
    {control{from, name, control_action::move, "n1"},
     "92129493cd012cce0001117007a75b2261222c315d02a26e31"},
    {control{from, name, control_action::erase, "", 9},
     "92129593cd012cce0001117007a75b2261222c315d04a009"},
    {control{from, name, control_action::redefine, "", {}, singleton_spec{"t", blob{""}, {}}},
     "92129693cd012cce0001117007a75b2261222c315d07a0c095a174c400800000"},
    {rebalance{from, 3, "1"}, "92139393cd012cce000111700703a131"},
    {save{from, state_kind::lock, name, token{11}, local_actor_id{8}, true, 2, true,
          cell_parts{{"value", blob{"v"}}}, 3, 4, 5, "t", blob{"s"}},
     "92149e93cd012cce000111700701a75b2261222c315d0b08c302c381a576616c7565c40176030405a174c40173"},
    {set_quota{from, 3}, "92159293cd012cce000111700703"},
    {record_call{node_id{1}, "o", "s"}, "92169301a16fa173"},
    {record_call{node_id{1}, "", "s", "c"}, "92169401a0a173a163"},
    {erase_entry{from, "b", name, "1", 2}, "92179593cd012cce0001117007a162a75b2261222c315da13102"},
  };
}

} // namespace

TEST_CASE("a logged command has the bytes that it always had") {
  std::set<std::size_t> kinds;
  for (const auto& [what, recorded] : samples()) {
    INFO(broken);
    CAPTURE(what.index());
    CHECK(hex(encode(what)) == recorded);
    command read;
    REQUIRE(decode(unhex(recorded), read));
    CHECK(read.index() == what.index());
    CHECK(hex(encode(read)) == recorded);
    kinds.insert(what.index());
  }
  CHECK_MESSAGE(kinds.size() == std::variant_size_v<command>, "record the new command here");
}

TEST_CASE("notes and times are behind what there was before, and only if there are any") {
  const origin from{session_id{300}, seq{70000}, seq{7}};
  const term name = term::from_canonical("1");
  const std::vector<sample> with_notes{
    {acquire{from, local_actor_id{8}, {name}, {}, {}, "me"},
     "92039693cd012cce00011170070891a1310000a26d65"},
    {acquire{from, local_actor_id{8}, {name}, {}, {}, "", 3, 9},
     "92039893cd012cce00011170070891a1310000a00309"},
    {acquire{from, local_actor_id{8}, {name}, {}, {}, "", 0, 0, {{{}, local_actor_id{5}}}},
     "92039993cd012cce00011170070891a1310000a0000091920005"},
    {owner_exited{from, session_id{3}, local_actor_id{8}, "", false, local_actor_id{5}, {name}},
     "92059793cd012cce00011170070308a0c20591a131"},
    {resolve{from, name, singleton_spec{"t", blob{""}, {}, {}, {}, "me"}},
     "92069393cd012cce0001117007a13196a174c40080"
     "0000a26d65"},
    // A field with its default is written if one behind it is.
    {resolve{from, name, singleton_spec{"t", blob{""}, {}, {}, {}, "", activation::always, true}},
     "92069393cd012cce0001117007a13198a174c400800000a002c3"},
    {save{from, {}, name, {}, {}, true, {}, true, {}, 3, 4, 5, "t", blob{"s"}, true},
     "92149f93cd012cce000111700700a1310000c3c0c380030405a174c40173c3"},
    {reap{40, 300}, "920e9228cd012c"},
    {drain{from, "n1", true, true}, "920d9493cd012cce0001117007a26e31c3c3"}};
  for (const auto& [what, recorded] : with_notes) {
    INFO(broken);
    CHECK(hex(encode(what)) == recorded);
    command read;
    REQUIRE(decode(unhex(recorded), read));
    CHECK(hex(encode(read)) == recorded);
  }
  const paxos::entry timed{paxos::entry_kind::noop, "", 300};
  CHECK(hex(encode(timed)) == "9300a0cd012c");
  // What a build before there was a time reads it as.
  untimed_entry read;
  REQUIRE(decode(encode(timed), read));
  CHECK(read.kind == paxos::entry_kind::noop);
}

TEST_CASE("an answer, and an event that is kept, have the bytes that they always had") {
  std::set<std::size_t> kinds;
  for (const auto& [what, recorded] : answers()) {
    CAPTURE(what.index());
    CHECK(hex(encode(what)) == recorded);
    report read;
    REQUIRE(decode(unhex(recorded), read));
    CHECK(read == what);
    kinds.insert(what.index());
  }
  CHECK_MESSAGE(kinds.size() == std::variant_size_v<report>, "record the new answer here");

  // Earlier releases send these without their last fields.
  for (const char* released :
       {"9205dc001b0102030405060708090a0bc20c0d0e0f1011ce00011170000000c0a0a0a0a0",
        "9205dc001c0102030405060708090a0bc20c0d0e0f1011ce00011170000000c0a0a0a0a000",
        "9205dc001d0102030405060708090a0bc20c0d0e0f1011ce00011170000000c0a0a0a0a000a0",
        "92049ea13102a5636c6f636ba26e3102a3683a3103040891a26e320a96a26e30050605a762792068616e6407a"
        "26d65ce00011170",
        ("920193919ea26e310203a3683a31c291a5636c6f636b81a47a6f6e65a16204050607c3cd012ccd0258c39196a"
         "26e30050605a762792068616e6407"),
        ("920097a132019ca26e310203040801c2cd012ccd025896a26e30050605a762792068616e6407a26d65ce00011"
         "1709198a26e31020304010ba26d65ce000111700cc090"),
        "92069802a37768799198a26e31a3683a3102c3c3cd012c030490010203a4612c2062",
        "920892019ea00000000000c3c0c0c0a0c00001",
        "92099301cd012ca76e6f2066696c65",
        "9205dc00130102030405060708090a0bc20c0d0e0f1011ce00011170",
        "92119d01a13102ce0001117003a17404ce00011170ce00011170c30581a576616c7565a176a173",
        "920799a26e310203c30405069195a131a5636c6f636b01a26e32c3c3"}) {
    report read;
    CHECK(decode(unhex(released), read));
  }

  event kept;
  kept.index = 7;
  const std::vector<told_event> told{{kept, 15, 6, 2, 16, {}}};
  const std::string recorded = "91959c070000c0a095a0000000a00000a0c0c0000f060210";
  CHECK(hex(encode(told)) == recorded);
  std::vector<told_event> read;
  REQUIRE(decode(unhex(recorded), read));
  REQUIRE(read.size() == 1);
  CHECK(read.front().what == kept);
  CHECK(hex(encode(read)) == recorded);
}

TEST_CASE("the numbers of what commands name are the ones that they always were") {
  INFO(broken);
  CHECK(in_order({end_reason::exited, end_reason::left, end_reason::expired,
                  end_reason::process_died, end_reason::store_reopened, end_reason::forced}));
  CHECK(in_order({ownership::bounded, ownership::strict}));
  CHECK(in_order({acquire_mode::wait, acquire_mode::try_once}));
  CHECK(in_order({placement::rendezvous, placement::fewest}));
  CHECK(in_order({restart_policy::never, restart_policy::on_failure, reserved_restart_policy}));
  CHECK(in_order({activation::usual, activation::on_demand, activation::always}));
  CHECK(in_order({control_action::stop, control_action::restart, control_action::move,
                  control_action::lift_quarantine, control_action::erase, control_action::hold,
                  control_action::release, control_action::redefine}));
  CHECK(in_order({state_kind::singleton, state_kind::lock}));
}

TEST_CASE("a slot of the log has the bytes that it always had") {
  using paxos::entry;
  using paxos::entry_kind;
  const paxos::configuration voters{{{voter_id{1}, "n1", "h:1"}, {voter_id{2}, "n2", ""}}};
  const std::vector<entry> batch{{entry_kind::noop, ""},
                                 {entry_kind::epoch, encode(ballot{4, voter_id{5}})},
                                 {entry_kind::configure, encode(voters)},
                                 {entry_kind::command, encode(command{reap{40}})}};
  const std::string recorded =
    "949200a09201a39204059202b191929301a26e31a3683a319302a26e32a09203a4920e9128";
  INFO(broken);
  CHECK(hex(encode(batch)) == recorded);
  std::vector<entry> read;
  REQUIRE(decode(unhex(recorded), read));
  CHECK(read == batch);
}

} // namespace log_format_test
