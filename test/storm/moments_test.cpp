// The checks of the feed's readers against pages and records that are made up.

#include "test/storm/moments.hpp"

#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "test/storm/bank_copy.hpp"

namespace moments_test {

using namespace paxtor::storm;
using paxtor::change_kind;
using paxtor::state_change;

namespace {

/// The findings of `line`, beside a reader that has seen `a` in versions 5 and 9, and `b` in 6.
std::string findings_with(const std::string& line) {
  std::string all;
  for (const auto& text : judge_moments({"moment r * 1 7 0 a wallet 5 50 b account 6 60 .",
                                         "moment r * 2 9 0 a wallet 9 90 .", line},
                                        {})
                            .wrong)
    all += text;
  return all;
}

state_change saved(const std::string& name, const std::string& value, std::uint64_t version = 1) {
  return {
    .kind = change_kind::singleton, .key = '"' + name + '"', .version = version, .value = value};
}

state_change payment_row(change_kind kind) {
  return {.kind = kind,
          .key = R"("a")",
          .version = 1,
          .map = "payments",
          .row = R"("t1")",
          .value = R"({"cents":5,"id":"t1","to":"b"})"};
}

} // namespace

TEST_CASE("moments: readers of all keys, a type and a key may skip versions") {
  CHECK(findings_with("moment s * 3 9 0 a wallet 9 90 b account 6 60 .") == "");
  CHECK(findings_with("moment s wallet 3 8 0 a wallet 5 50 .") == "");
  CHECK(findings_with("moment s b 3 5 0 .") == "");
  CHECK(findings_with("moment s * 3 9 0 a wallet 9 9") == ""); // A kill has cut it off.
}

TEST_CASE("moments: one that never existed is found") {
  CHECK(findings_with("moment s a 3 9 0 a wallet 5 50 .")
        == "feed: s, current at 9, has a in version 5, and not 9");
  CHECK(findings_with("moment s a 3 8 0 a wallet 9 90 .")
        == "feed: s, current at 8, has a in version 9, and not 5");
  CHECK(findings_with("moment r * 3 9 0 b account 0 0 .")
        == "feed: r, current at 9, has b in version 0, and not 6");
  CHECK(findings_with("moment s a 3 6 0 a wallet 5 50 b account 6 60 .")
        == "feed: s, current at 6, has b in version 6, and not 0");
  CHECK(findings_with("moment s a 3 9 0 a wallet 9 91 .")
        == "feed: s has other content than another reader for version 9 of a");
  CHECK(findings_with("moment r * 3 9 -5 .")
        == "feed: r, current at 9, has -5 cents more than the bank began with");
  CHECK(findings_with("wrong r a goes back .") == "feed: wrong r a goes back .");
}

TEST_CASE("moments: those in an unrest are counted") {
  const auto verdict =
    judge_moments({"moment r * 1 1 0 .", "moment r * 5 1 0 ."}, {{boot_time{4}, boot_time{6}}});
  CHECK(verdict.readers == 1);
  CHECK(verdict.moments == 2);
  CHECK(verdict.in_unrest == 1);
}

TEST_CASE("moments: a copy's money adds up while a payment is under way") {
  bank_copy copy;
  const auto surplus_after = [&](const state_change& change) {
    CHECK(copy.apply({{change}}) == "");
    return copy.surplus_cents();
  };
  CHECK(surplus_after(saved("b", "null")) == 0);
  CHECK(surplus_after(saved("a", R"({"cents":995,"journal":[{"cents":-5,"id":"t1"}]})")) == -5);
  const auto without_rows = copy.singletons.at(R"("a")").digest();
  CHECK(surplus_after(payment_row(change_kind::row)) == 0);
  CHECK(copy.singletons.at(R"("a")").digest() != without_rows);
  CHECK(surplus_after(saved("b", R"({"cents":1005,"journal":[{"cents":5,"id":"t1"}]})")) == 0);
  CHECK(surplus_after(payment_row(change_kind::erase_row)) == 0);
  CHECK(copy.singletons.at(R"("a")").digest() == without_rows);
  CHECK(surplus_after(saved("c", R"({"cents":993,"outbox":[{"cents":7,"id":"t","to":"b"}]})", 2))
        == 0);
  CHECK(copy.apply({{saved("c", "null", 1)}}) == R"("c" goes back from version 2 to 1)");
}

} // namespace moments_test
