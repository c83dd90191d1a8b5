// The judge of the bank against records that are made up, so that each breaks one rule.

#include "test/support/processes/books.hpp"

#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "test/support/processes/judge.hpp"

namespace books_test {

using namespace paxtor::storm;

namespace {

using lines = std::vector<std::string>;

/// The findings of one transfer of 5 cents that was acknowledged and booked out, and of `more`.
std::string findings(lines more) {
  more.insert(more.end(), {"order t1 a b 5", "answer t1 1 10", "booked a 1 t1 -5"});
  std::string all;
  for (const auto& text : judge_books(more).wrong)
    all += text + "\n";
  return all;
}

bool finds(const std::string& part, const lines& more) {
  return findings(more).find(part) != std::string::npos;
}

const std::string booked_in = "booked b 1 t1 5";
const std::string balanced = "audit 20 a 1 995 b 1 1005";

} // namespace

TEST_CASE("books: transfers that are booked, declined, unanswered or too late for the audit") {
  CHECK(findings({booked_in, booked_in, balanced, "audit 5 a 0 1000 b 0 1000", "order t2 a b 9999",
                  "answer t2 0 11", "order t3 a b 1", "order t4 a b 1", "answer t4 2 30"})
        == "");
  CHECK(judge_books({"order t1 a b 5", "booked a 1 t1 -5", booked_in, balanced}).transfers == 1);
}

TEST_CASE("books: money that is lost or doubled") {
  CHECK(finds("off by -5", {"audit 20 a 1 995 b 0 1000"}));
  CHECK(finds("is booked as a -5\n", {"audit 20 a 1 995 b 0 1000"}));
  CHECK(finds("off by 5", {booked_in, "booked b 2 t1 5", "audit 20 a 1 995 b 2 1010"}));
  CHECK(finds("b has 1005 cents", {balanced}));
}

TEST_CASE("books: faults that leave the sum right") {
  CHECK(finds("which is lost", {"audit 20 a 0 1000 b 0 1000"}));
  CHECK(finds("is booked as a -5 a -5 b 5 b 5",
              {booked_in, "booked a 2 t1 -5", "booked b 2 t1 5", "audit 20 a 2 990 b 2 1010"}));
  CHECK(finds("was t2, and is t1", {"booked a 1 t2 -5", booked_in, balanced}));
  CHECK(finds("declined, and is booked",
              {booked_in, "order t2 b a 5", "answer t2 0 11", "booked b 2 t2 -5", "booked a 2 t2 5",
               "audit 20 a 2 1000 b 2 1000"}));
  CHECK(finds("not a line", {"booked a"}));
}

TEST_CASE("books: a refund needs its outcome, and excludes the payment") {
  const std::string refund = "booked a 2 t1 5";
  const std::string as_before = "audit 20 a 2 1000 b 0 1000";
  CHECK(findings({refund, "outcome t1 dropped", "outcome t1 poison", as_before}) == "");
  CHECK(findings({booked_in, "outcome t1 confirmed", balanced}) == "");
  CHECK(finds("is booked as a -5 a 5\n", {refund, as_before}));
  CHECK(finds("is booked as a -5 a 5\n", {refund, "outcome t1 confirmed", as_before}));
  CHECK(finds("was refunded, and is booked as a -5 a 5 b 5",
              {refund, booked_in, "outcome t1 timed_out", "audit 20 a 2 1000 b 1 1005"}));
  CHECK(finds("was refunded, and", {booked_in, "outcome t1 poison", balanced}));
  CHECK(finds("not a line", {"outcome t1 unexpected"}));
  const auto counts =
    judge_books({"outcome t1 full", "outcome t1 full", "outcome t2 full"}).outcomes;
  CHECK(counts.at("full") == 2);
  CHECK(counts.at("voided") == 0);
}

TEST_CASE("books: the storm's judge reads them among a worker's records") {
  history_reader reader;
  reader.read_worker("w1.1", {"bank audit 20 a 0 999"});
  const auto found = judge(reader.finish());
  CHECK(found.audits == 1);
  REQUIRE_FALSE(found.wrong.empty());
  CHECK(found.wrong.front().starts_with("bank: "));
}

} // namespace books_test
