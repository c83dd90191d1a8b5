// The pure rules of `paxtor state` and `paxtor snapshot`. No test here starts a process.

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "libpaxtor/session/durable/feed_changes.hpp"
#include "libpaxtor/session/durable/named_alarms.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "tools/state/backup/part_sizer.hpp"
#include "tools/state/difference.hpp"
#include "tools/state/import/hold_rounds.hpp"
#include "tools/state/import/message_risks.hpp"
#include "tools/state/import/repair_save.hpp"
#include "tools/state/import/rounding.hpp"

namespace state_rules_test {

using namespace std::chrono_literals;
namespace session = paxtor::session;
namespace tools = paxtor::tools;

namespace {

struct sample_state : paxtor::stored_state {
  explicit sample_state(const nlohmann::json& content) {
    key = R"("k")";
    type = "bank";
    schema = 1;
    extended = true;
    parts["value"] = *paxtor::encode_cbor(content);
  }

  void put(const std::string& name, const session::stored_row& row) {
    parts[name] = paxtor::encode(row);
  }
  void put_row(int row, const nlohmann::json& content, std::uint64_t generation = 0) {
    put(*session::name_of_row("m", row),
        {paxtor::blob{*paxtor::encode_cbor(content)}, 1, generation});
  }
  void put_job(std::uint64_t number, const std::string& job) {
    put(session::name_of_message(number),
        {session::content_of_message({.receiver = job, .id = job})});
  }
  /// Hides the rows of generation 0.
  void clear_map() { put("cleared:" + session::prefix_of_map("m"), {{}, 0, 1}); }
};

std::string difference_text(const sample_state& before, const sample_state& after) {
  return paxtor::join_text(tools::difference_lines(tools::difference_of(&before, &after), 3), "\n");
}

} // namespace

TEST_CASE("state difference: it names the innermost places, and tells null from none") {
  const sample_state before{nlohmann::json::parse(R"({"a/b":[1,2],"gone":null,"same":1})")};
  const sample_state after{nlohmann::json::parse(R"({"a/b":[1,3,4],"same":1})")};
  CHECK(difference_text(before, after)
        == "value /a~1b/1: 2 -> 3\nvalue /a~1b/2: (none) -> 4\nvalue /gone: null -> (none)");
  CHECK(tools::difference_json(tools::difference_of(&before, &after)).back().dump()
        == R"({"before":null,"part":"value","path":"/gone"})");
  using change = tools::state_difference::kind;
  CHECK(tools::difference_of(nullptr, &after).change == change::created);
  CHECK(tools::difference_of(&before, nullptr).change == change::erased);
  CHECK(tools::difference_of(nullptr, nullptr).empty());
}

TEST_CASE("state difference: versions, cleared rows and the numbers of messages do not count") {
  sample_state before{1};
  before.version = 5;
  before.put_row(1, "cleared");
  before.clear_map();
  before.put_row(2, "kept", 1);
  before.put_job(9, "ship");
  sample_state after{1};
  after.put_row(2, "kept");
  after.put_job(1, "ship");
  CHECK(tools::difference_of(&before, &after).empty());
}

TEST_CASE("state difference: its text is short, and cannot steer a terminal") {
  sample_state before{std::string(5000, 'x') + "old"};
  sample_state after{std::string(5000, 'x') + "new\x1b\xc2\x9b"};
  for (int row = 0; row < 100; ++row)
    after.put_row(row, row);
  before.put(*session::name_of_alarm("close", "7"), {session::content_of_alarm(1000)});
  after.parts["map:\xff"] = "\xff";
  const auto text = difference_text(before, after);
  INFO(text);
  CHECK(text.size() < 500);
  CHECK(text.find_first_of("\x1b\x9b\xff") == std::string::npos);
  for (const auto* piece : {"xold", "xnew", R"(alarm ["close","7"])", "row: also 97 added"})
    CHECK(text.find(piece) != std::string::npos);
}

TEST_CASE("state repair: one save has the changes, and leaves all else as it was written") {
  sample_state before{1};
  before.version = 5;
  // More than one save sweeps, so the mark stays.
  for (int row = 100; row < 4100; ++row)
    before.put_row(row, "cleared");
  before.clear_map();
  for (int row = 1; row <= 3; ++row)
    before.put_row(row, "old", 1);
  before.put_job(8, "charge");
  before.put_job(9, "ship");
  before.parts["once:a"] = "x";
  sample_state after{2};
  after.put_row(1, "old");
  after.put_row(2, "new");
  after.put_row(100, "cleared");
  after.put_job(1, "ship");

  const auto command = tools::repair_save(before, after);
  REQUIRE(command);
  CHECK((command->if_version == 5U));
  CHECK_FALSE(command->parts.contains(*session::name_of_row("m", 1)));
  CHECK_FALSE(command->parts.contains(session::name_of_message(9)));
  auto saved = before;
  for (const auto& [name, bytes] : command->parts)
    saved.parts[name] = bytes.view();
  std::erase_if(saved.parts, [](const auto& part) { return part.second.empty(); });
  CHECK(difference_text(saved, after).empty());

  auto with_copy = after;
  with_copy.put_job(2, "ship");
  CHECK_FALSE(tools::repair_save(before, with_copy));
  for (int row = 0; row < 5; ++row)
    after.put_row(row, std::string(900'000, 'x'));
  CHECK_FALSE(tools::repair_save(before, after));
}

TEST_CASE(
  "state import: a reader gets a state that is imported in pages without the import's tag") {
  paxtor::registry::feed_page page;
  auto& cell = page.changes.emplace_back();
  cell.schema = paxtor::registry::unfinished_import_schema;
  cell.tag = "import 1234";
  cell.has_value = true;
  CHECK(session::changes_of(page).at(0).tag.empty());
  cell.schema = 1;
  cell.tag = "importing cars";
  CHECK(session::changes_of(page).at(0).tag == "importing cars");
}

TEST_CASE("state repair: a rounded number is found wherever it moves, and an exact one passes") {
  const auto verdict = [](const std::string& before, const std::string& after,
                          const tools::rounding_clues& clues = {}) {
    const auto found = tools::find_rounded(before, after, clues);
    return std::string{!found ? "exact" : found->is_likely ? "rounded" : "doubtful"};
  };
  const std::string id = "1790000000000000001";
  const std::string even = "1790000000000000000";
  for (const auto& after : {"[0," + even + "]", R"({"order-)" + even + R"(":1})",
                            std::string{"1.79e+18"}, std::string{R"("179e+16")"}})
    CHECK_MESSAGE(verdict("[" + id + "]", after) == "rounded", after);
  CHECK(verdict("-1790000000000000257", "-1790000000000000256") == "rounded");
  CHECK(verdict("1790000000000000256", "1790000000000000300") == "rounded");
  CHECK(verdict("18446744073709551615", "18446744073709552000") == "rounded");
  CHECK(verdict(id + "," + even, even + "," + even) == "rounded");
  // A tool that rounds deletes a neighbour, computes, or reads a number of its command line.
  CHECK(verdict(id + "," + even, even, {true}) == "rounded");
  CHECK(verdict(id, "1790000000000001000", {true}) == "rounded");
  CHECK(verdict("1", even, {true, ".id = " + id}) == "rounded");
  CHECK(verdict(id, "1790000000000001000") == "doubtful");

  CHECK(verdict(id + "," + even, even) == "exact");
  CHECK(verdict(id + "," + even, even + "," + id + "," + even) == "exact");
  CHECK(verdict(id, "1790000000000000002") == "exact");
  CHECK(verdict(id, R"("a2e17b")", {true}) == "exact");
  CHECK(verdict('"' + id + '"', '"' + id + '"', {true}) == "exact");
  CHECK(verdict("1", "1.79e+18", {true, ".limit = " + even}) == "exact");
  CHECK(verdict("1.2345678901234568e+18", "1234567890123456800", {true}) == "exact");

  // Ids that are texts are deleted, replaced and added beside a tool that rounds numbers.
  const auto id_text = '"' + id + '"';
  const auto even_text = '"' + even + '"';
  CHECK(verdict(id_text + "," + even_text, even_text, {true}) == "exact");
  CHECK(verdict(id_text + "," + even, even, {true}) == "exact");
  CHECK(verdict(id_text, even_text, {true, "--arg id " + even}) == "exact");
  CHECK(verdict("1", even_text, {true}) == "doubtful");
  // Such an id becomes a number, or the filter makes one from a number in its arguments.
  CHECK(verdict(id_text, even) == "rounded");
  CHECK(verdict(id_text, even_text, {true}) == "rounded");
  CHECK(verdict("1", even_text, {true, id + " | tostring"}) == "rounded");

  CHECK(tools::has_rounded_probe(R"({"rounding_probe": 1111111111111111200})"));
  CHECK(tools::has_rounded_probe(R"({"rounding_probe":1.11111111111111e+18})"));
  CHECK_FALSE(tools::has_rounded_probe(R"({"rounding_probe":1111111111111111111})"));
  CHECK_FALSE(tools::has_rounded_probe(R"({"rounding_probe":1211111111111111111})"));
  CHECK_FALSE(tools::has_rounded_probe(R"({"id":1111111111111111200})"));
}

TEST_CASE("state repair: another form of the same number is no change") {
  sample_state before{nlohmann::json::parse(R"({"a":[1.0,1000000000000000000],"b":2.0,"c":4})")};
  sample_state after{nlohmann::json::parse(R"({"a":[1,1e+18],"b":3,"c":4.0})")};
  before.put_row(1, 5.0);
  after.put_row(1, 5);
  tools::restore_number_forms(before, after);
  CHECK(difference_text(before, after) == "value /b: 2.0 -> 3\nvalue /c: 4 -> 4.0");
}

TEST_CASE("state import: a message is judged by both of its ends") {
  using enum tools::message_end::source;
  sample_state idle{1};
  idle.version = 50;
  auto sending = idle;
  sending.wake_at.emplace();
  sending.put(
    session::name_of_message(1),
    {session::content_of_message({.receiver = "7", .spec = paxtor::blob{"spec"}, .id = "m"})});
  auto answering = idle;
  answering.parts["in:m"] = paxtor::encode(session::stored_answer{{paxtor::blob{"ok"}}, "7"});
  tools::replacement context{40, false, {}};
  const auto judge = [&context](const paxtor::stored_state& before, const sample_state& after,
                                const tools::message_end& other) {
    context.find_end = [&other](const std::string&) -> const tools::message_end& { return other; };
    std::string text;
    for (const auto& found : tools::message_risks(before, after, context))
      text.append(found.risk).append(" ").append(found.missing_key);
    return text;
  };
  SUBCASE("the file is older than the cluster") {
    CHECK(judge(idle, sending, {missing, 45}) == "runs_again 7");
    CHECK(judge(idle, sending, {missing, 45, {"m"}}) == "runs_again 7");
    CHECK(judge(idle, sending, {missing, 0}) == "runs_again 7");
    CHECK(judge(idle, sending, {missing}) == "runs_again 7");
    CHECK(judge(idle, sending, {missing, 30}).empty());
    CHECK(judge(idle, sending, {kept, 45}) == "runs_again ");
    CHECK(judge(idle, sending, {other_moment, 45}) == "runs_again 7");
    CHECK(judge(idle, sending, {other_moment, 45, {"m"}}).empty());
    CHECK(judge(sending, idle, {missing, 55, {"m"}}) == "dropped 7");
    CHECK(judge(sending, idle, {missing, 55}) == "dropped ");
    CHECK(judge(answering, idle, {missing, 55}) == "loses_effect 7");
  }
  SUBCASE("it is an edit of the cluster's version") {
    context.file_version = idle.version;
    CHECK(judge(answering, idle, {missing, 55}) == "loses_effect 7");
  }
  SUBCASE("a withdrawn message has not run") {
    auto refusing = idle;
    refusing.parts["in:m"] = paxtor::encode(
      session::stored_answer{{paxtor::blob{std::string{session::withdrawn_answer}}}, "7"});
    CHECK(judge(refusing, idle, {missing, 55}).empty());
    CHECK(judge(sending, idle, tools::message_end_of(missing, refusing)) == "dropped ");
  }
  SUBCASE("it is newer") {
    context.file_version = 60;
    CHECK(judge({}, sending, {missing, 0}).empty());
    CHECK(judge(idle, sending, {missing, 55}).empty());
    CHECK(judge(sending, idle, {missing, 55}) == "dropped 7");
    CHECK(judge(sending, idle, tools::message_end_of(missing, answering)).empty());
    CHECK(judge(answering, idle, tools::message_end_of(missing, sending)) == "runs_again 7");
    CHECK(judge(answering, idle, tools::message_end_of(missing, idle)).empty());
  }
  CHECK(judge(sending, sending, {missing}).empty());
  CHECK(judge(idle, sending, {same_moment}).empty());
  CHECK(judge(sending, idle, {same_moment}).empty());
  CHECK(judge(answering, idle, {same_moment}).empty());
  context.is_edited = true;
  CHECK(judge(sending, idle, {same_moment}) == "dropped ");
}

TEST_CASE("state import: held singletons go on while another one needs them to end") {
  using step = tools::hold_rounds::step;
  tools::hold_rounds rounds{3, 10s};
  CHECK(rounds.on_poll(100ms, 1) == step::wait);
  CHECK(rounds.on_poll(1100ms, 1) == step::release_ended);
  CHECK(rounds.on_poll(3s, 1) == step::wait);
  SUBCASE("the next round waits longer") {
    CHECK(rounds.on_poll(4s, 0) == step::hold_all);
    CHECK(rounds.on_poll(5s, 2) == step::wait);
    CHECK(rounds.on_poll(6500ms, 2) == step::wait);
    CHECK(rounds.on_poll(20s, 1) == step::wait);
    CHECK(rounds.on_poll(21s, 0) == step::done);
  }
  SUBCASE("an instance that hangs ends the wait") {
    CHECK(rounds.on_poll(11s, 1) == step::give_up);
  }
}

TEST_CASE("snapshot save: parts shrink on a narrow link, and not on a long one") {
  constexpr std::uint64_t most = 256U << 10U;
  tools::part_sizer sizer{most};
  const auto download = [&](std::chrono::milliseconds round_trip, std::uint64_t bytes_per_ms) {
    // The largest part, once the first ten have found the size.
    std::uint64_t largest = 0;
    for (int part = 0; part < 20; ++part) {
      sizer.on_part(round_trip + std::chrono::milliseconds{sizer.bytes() / bytes_per_ms});
      largest = part < 10 ? 0 : std::max(largest, sizer.bytes());
    }
    return largest;
  };
  CHECK(download(220ms, 12'500) == most);
  CHECK(download(1ms, 12'500) == most);
  // Another leader is far away.
  CHECK(download(600ms, 12'500) == most);
  CHECK(download(1ms, 125) <= 32U << 10U);
}

} // namespace state_rules_test
