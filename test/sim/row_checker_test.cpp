// The checker of rows against saves that are made up, so that each breaks one rule.

#include <map>
#include <optional>
#include <string>
#include <utility>

#include <doctest/doctest.h>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "test/sim/row_checker.hpp"

namespace row_checker_test {

using namespace paxtor;
using namespace paxtor::sim;
using kind = row_checker::deed::kind;

namespace {

blob part_with(blob content) {
  return blob{paxtor::encode(session::stored_row{std::move(content)})};
}

/// Singleton 1 has sent two messages to singleton 2. The functions say whether the checker accepts.
struct history {
  row_checker checker;
  std::map<std::string, deed_id> last;
  deed_id first = send(0);
  deed_id second = send(first);

  bool saves(const std::string& key, std::optional<row_checker::deed> done,
             registry::cell_parts parts = {}) {
    if (done) {
      done->parent = last[key];
      last[key] = checker.did(*done);
      parts[deed_row] = part_with(value_of_turn(last[key], 0));
    }
    return !checker.saved({}, {.at = {},
                               .key = {state_kind::singleton, term::from_canonical(key)},
                               .written = std::move(parts)});
  }

  static registry::cell_parts row_of(deed_id id, session::withdrawal why = {}) {
    const session::outgoing_message message{
      .receiver = "2", .answer_id = std::to_string(id), .withdrawn = why};
    return {{session::name_of_message(id), part_with(session::content_of_message(message))}};
  }

  /// REQUIRES: `before` is the latest deed.
  deed_id send(deed_id before) {
    REQUIRE(saves("1", {{kind::sent, before}}, row_of(before + 1)));
    return before + 1;
  }

  bool receives(deed_id id) { return saves("2", {{kind::received, id}}); }
  bool ends(deed_id id, kind outcome) {
    return saves("1", {{outcome, id}}, {{session::name_of_message(id), {}}});
  }
};

} // namespace

TEST_CASE_FIXTURE(history, "row checker: a request has exactly one outcome") {
  SUBCASE("two") {
    CHECK(ends(first, kind::unknown));
    CHECK_FALSE(ends(first, kind::answered));
  }
  SUBCASE("none") {
    CHECK_FALSE(saves("1", {}, {{session::name_of_message(first), {}}}));
  }
  SUBCASE("the answer of a one-way message, which is no deed") {
    checker.hears_answer(first);
    CHECK(saves("1", {}, {{session::name_of_message(first), {}}}));
    CHECK_FALSE(ends(first, kind::unknown));
  }
  SUBCASE("one, but it still waits") {
    CHECK_FALSE(saves("1", {{kind::unknown, first}}));
  }
}

TEST_CASE_FIXTURE(history, "row checker: a refused message stays, and runs only after a retry") {
  const auto kept = second + 1;
  SUBCASE("it has no row") {
    CHECK_FALSE(saves("1", {{kind::kept}}));
  }
  SUBCASE("it runs by itself") {
    CHECK(saves("1", {{kind::kept}}, row_of(kept)));
    CHECK_FALSE(receives(kept));
  }
  SUBCASE("it is retried") {
    CHECK(saves("1", {{kind::kept}}, row_of(kept)));
    checker.retries(kept);
    CHECK(receives(kept));
  }
}

TEST_CASE_FIXTURE(history, "row checker: an import does not undo that a request has run") {
  CHECK(receives(first));
  CHECK(ends(first, kind::answered));
  last["1"] = 0;
  CHECK_FALSE(checker.saved({}, {.at = {},
                                 .key = {state_kind::singleton, term::from_canonical("1")},
                                 .by_operator = true,
                                 .written = row_of(first)}));
  SUBCASE("it may run again") {
    CHECK(receives(first));
    CHECK(ends(first, kind::unknown));
  }
  SUBCASE("its sender must not hear that it has not run") {
    CHECK_FALSE(ends(first, kind::not_run));
  }
}

TEST_CASE_FIXTURE(history, "row checker: a request that has not run takes no effect at any time") {
  SUBCASE("before") {
    CHECK(receives(first));
    CHECK_FALSE(checker.job_begins({}, second));
    CHECK_FALSE(ends(second, kind::not_run));
    CHECK_FALSE(ends(first, kind::not_run));
  }
  SUBCASE("after") {
    CHECK(ends(first, kind::not_run));
    CHECK(checker.job_begins({}, first));
    CHECK_FALSE(receives(first));
  }
}

TEST_CASE("row checker: only a message that is given up is overtaken") {
  CHECK_FALSE(history{}.receives(2));
  history withdrawn;
  CHECK(withdrawn.saves("1", {}, history::row_of(1, session::withdrawal::cancelled)));
  CHECK(withdrawn.receives(2));
  CHECK_FALSE(withdrawn.receives(1));
  for (const auto outcome : {kind::unknown, kind::erased}) {
    history late;
    CHECK(late.ends(1, outcome));
    CHECK(late.receives(2));
    CHECK(late.receives(1));
    CHECK_FALSE(late.receives(1));
  }
  history skipped;
  const auto third = skipped.send(2);
  CHECK(skipped.ends(2, kind::not_run));
  CHECK_FALSE(skipped.receives(third));
}

} // namespace row_checker_test
