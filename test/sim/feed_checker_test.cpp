// The checker of the feed against pages that are made up, so that each breaks one rule.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "test/sim/feed_checker.hpp"
#include "test/sim/feed_cost_checker.hpp"

namespace feed_checker_test {

using namespace paxtor;
using namespace paxtor::sim;

namespace {

const std::string key = "\"s\"";
const std::string text_of_a = R"({"$bytes":"61"})";

blob part_with(blob content, std::uint64_t generation = 0) {
  return blob{paxtor::encode(session::stored_row{std::move(content), 0, generation})};
}

state_change value_at(std::uint64_t version) {
  return {change_kind::singleton, key, "t", "", version, 1, "", "", text_of_a};
}

state_change row_at(std::uint64_t version) {
  return {change_kind::row, key, "t", "", version, 0, "m", "\"r\"", text_of_a};
}

/// Entry 10 saves a value and a row, 20 clears the map, 30 adds a job, and 40 erases the singleton.
struct history {
  history() {
    const auto map = session::prefix_of_map("m");
    registry::cell_parts parts{{"value", blob{"a"}},
                               {map + std::string{"sr\0\1", 4}, part_with(blob{"a"})}};
    save(10, parts);
    parts["cleared:" + map] = part_with({}, 1);
    save(20, parts);
    parts[session::name_of_message(1)] = part_with(session::content_of_message({"work"}));
    save(30, parts);
    checker.saved({}, {paxtor::index{40}, {state_kind::singleton, term::from_canonical(key)}});
  }

  void save(std::uint64_t entry, const registry::cell_parts& parts) {
    checker.saved({}, {.at = paxtor::index{entry},
                       .key = {state_kind::singleton, term::from_canonical(key)},
                       .content = {paxtor::index{entry}, 1, 0, 0, parts},
                       .type = "t"});
  }

  /// The rule that the page breaks. It is current at `entry`, unless that is 0.
  std::string gets(std::vector<state_change> changes, std::uint64_t entry = 0) {
    const auto bad = checker.received({}, filter, {std::move(changes), "", entry != 0, entry},
                                      checker.heard_of({}), replica);
    return bad ? bad->rule : "";
  }

  feed_checker checker;
  registry::feed_filter filter;
  feed_replica replica;
};

} // namespace

TEST_CASE_FIXTURE(history, "feed checker: a current reader has the state of that entry") {
  CHECK(gets({}, 9).empty());
  CHECK(gets({value_at(10)}, 10) == "current feed");
  CHECK(gets({row_at(10)}, 19).empty());
  CHECK(gets({value_at(20)}, 20) == "current feed");
  CHECK(gets({{change_kind::clear, key, "t", "", 20, 0, "m"}}, 20).empty());
  CHECK(gets({value_at(30)}, 30) == "current feed");
  CHECK(gets({{change_kind::message, key, "t", "", 30, 0, "", paxtor::hex_text(1),
               R"({"error":null,"id":"","job":"work","queued_ms":0,"to":null,"types":null})"}},
             30)
          .empty());
  CHECK(gets({}, 40) == "current feed");
  CHECK(gets({{change_kind::erase, key}}, 40).empty());
}

TEST_CASE_FIXTURE(history, "feed checker: a reader has only what fits its filter") {
  for (const auto& other : {registry::feed_filter{"u"}, {"", "x"}, {"", "", "\"x\""}}) {
    filter = other;
    CHECK(gets({{change_kind::reset}}, 20).empty());
    CHECK(gets({value_at(20)}, 20) == "current feed");
  }
}

TEST_CASE_FIXTURE(history, "feed checker: a page has only what was saved") {
  CHECK(gets({value_at(11)}) == "feed of saves");
  CHECK(gets({row_at(20)}) == "feed of saves");
  auto other = value_at(20);
  other.value = "null";
  CHECK(gets({other}) == "feed of saves");
}

TEST_CASE_FIXTURE(history, "feed checker: a version goes back only after a reset") {
  CHECK(gets({value_at(20)}).empty());
  CHECK(gets({{change_kind::reset}, value_at(10), value_at(20)}).empty());
  CHECK(gets({value_at(10)}) == "feed in order");
}

TEST_CASE_FIXTURE(history, "feed checker: a reader is not current before an acknowledged save") {
  checker.acknowledged({}, paxtor::index{20});
  CHECK(gets({value_at(10), row_at(10)}, 19) == "feed in order");
}

TEST_CASE("feed checker: a reader gets a large value again only if a save has changed it") {
  feed_cost_checker checker;
  const auto save = [&checker](std::uint64_t entry, char letter) {
    const registry::cell_parts parts{{"value", blob{std::string(5000, letter)}},
                                     {"map:m", blob{std::to_string(entry)}}};
    checker.saved({}, {.at = paxtor::index{entry},
                       .key = {state_kind::singleton, term::from_canonical(key)},
                       .written = parts,
                       .content = {paxtor::index{entry}, 1, 0, 0, parts}});
  };
  const registry::feed_page page{.changes = {{.value = blob{std::string(5000, 'b')}}}};
  save(10, 'a');
  save(20, 'b');
  save(30, 'b');
  save(40, 'b');
  feed_cost_checker::account before_change{paxtor::index{10}};
  feed_cost_checker::account after_change{paxtor::index{30}};
  CHECK_FALSE(checker.received({}, {}, page, before_change));
  CHECK(checker.received({}, {}, page, after_change));
  for (int more = 0; more < 3; ++more)
    (void)checker.received({}, {}, page, before_change);
  CHECK(checker.received({}, {}, page, before_change));
}

} // namespace feed_checker_test
