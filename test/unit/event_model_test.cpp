// The event store against a model, on random logs of which it has seen only a part; and the bounds
// of its answers.

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/storage/event_store.hpp"

namespace event_model_test {

using namespace paxtor;
using namespace std::chrono_literals;
using registry::query_events;
using registry::query_history;
using registry::told_event;
using storage::event_store;
using storage::event_tables;

namespace {

/// `dropped`: the registry only counted it. `unseen`: other voters have it, but this one does not.
enum class fate : std::uint8_t { stored, dropped, unseen };

std::uint64_t unix_ms(wall_time time) {
  return static_cast<std::uint64_t>(time.time_since_epoch().count());
}

/// Numbers events as the registry does, and gives the stored ones to a store.
class recorded_log {
public:
  /// The reference is valid until the next call.
  event& add(event_kind kind, std::string key, fate outcome = fate::stored,
             bool same_entry = false) {
    event next;
    next.number = events.size() + 1;
    next.index = events.empty() ? 1 : events.back().index + (same_entry ? 0 : 1);
    next.part = same_entry && !events.empty() ? events.back().part + 1 : 1;
    next.kind = kind;
    next.key = std::move(key);
    next.at = began_ + std::chrono::milliseconds{next.number};
    fates.push_back(outcome);
    return events.emplace_back(std::move(next));
  }

  /// Stores what was added since the last call.
  void flush() {
    std::vector<told_event> batch;
    for (; flushed_ < events.size(); ++flushed_) {
      if (fates[flushed_] == fate::dropped)
        continue;
      told_event told;
      told.what = events[flushed_];
      told.number = std::exchange(told.what.number, 0);
      told.dropped = told.number - previous_.number - 1;
      told.previous_index = previous_.index;
      told.previous_part = previous_.part;
      previous_ = events[flushed_];
      if (fates[flushed_] == fate::stored)
        batch.push_back(std::move(told));
    }
    store_.add(batch);
  }

  /// `missed`: what the registry knows to be missing before the cursor.
  event_list ask(const query_events& query, std::uint64_t missed = 0) {
    const event_list cursor{{}, query.after_index, query.after_part, query.after_number, missed};
    return std::get<event_list>(store_.answer(query, cursor));
  }

  key_history ask(const query_history& query, std::vector<past_owner> current = {}) {
    return std::get<key_history>(store_.answer(query, key_history{{}, std::move(current)}));
  }

  std::vector<event> events;
  std::vector<fate> fates;

private:
  wall_time began_ =
    std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now() - 1h);
  event_store store_{"", std::uint64_t{1} << 30, voter_id{1}};
  event previous_;
  std::size_t flushed_ = 0;
};

/// The page behind the event at `position`. Its prefix is "a" or nothing.
event_list page_after(const recorded_log& log, std::size_t position, const query_events& query) {
  const auto* cursor = &log.events[position];
  event_list page;
  for (auto i = position + 1; i < log.events.size() && page.events.size() < query.limit; ++i) {
    if (log.fates[i] != fate::stored)
      continue;
    page.missed += log.events[i].number - cursor->number - 1;
    cursor = &log.events[i];
    if (query.prefix.empty() || cursor->key == R"("a")")
      page.events.push_back(*cursor);
  }
  page.next_index = cursor->index;
  page.next_part = cursor->part;
  page.next_number = cursor->number;
  return page;
}

event_list latest_page(const recorded_log& log, const query_events& query) {
  event_list page;
  const event* later = nullptr;
  for (auto i = log.events.size(); i-- > 0 && page.events.size() < query.limit;) {
    const auto& current = log.events[i];
    if (log.fates[i] != fate::stored)
      continue;
    if (later == nullptr)
      page = {{}, current.index, current.part, current.number, 0};
    else
      page.missed += later->number - current.number - 1;
    later = &current;
    if (query.prefix.empty() || current.key == R"("a")")
      page.events.insert(page.events.begin(), current);
  }
  return page;
}

/// One owner after another of the key 1, as a lock or as a singleton. The store may miss the
/// beginning or the end of each.
class owners_in_turn {
public:
  owners_in_turn(recorded_log& log, generator& random) : log_(log), random_(random) {
    for (std::uint64_t session = 1; session <= 4; ++session)
      log_.add(event_kind::node_joined, {}).who.session = session;
    for (auto count = random_.between(1, 10); count > 0; --count) {
      add_owner();
      if (random_.chance(30))
        log_.flush();
    }
    // Session 3 goes on, and session 5 is unknown.
    for (const std::uint64_t session : {1U, 2U, 4U}) {
      auto& end = log_.add(event_kind::node_ended, {});
      end.who.session = session;
      end.reason = end_reason::expired;
      end.detail = "session " + std::to_string(session);
      node_ends_[session] = end;
    }
    log_.flush();
  }

  /// Latest first.
  [[nodiscard]] std::vector<past_owner> expected() const {
    std::vector<past_owner> result;
    std::map<event_kind, wall_time> next_began;
    for (auto i = owners_.size(); i-- > 0;) {
      auto owner = owners_[i];
      if (const auto end = node_ends_.find(owner.session); !owner.to && end != node_ends_.end()) {
        owner.to = end->second.at;
        owner.reason = end->second.reason;
        owner.detail = end->second.detail;
      } else if (!owner.to) {
        owner.to = next_began.contains(owner.kind) ? next_began.at(owner.kind) : owner.from;
      }
      next_began[owner.kind] = owner.from.value_or(wall_time{});
      result.push_back(owner);
    }
    return result;
  }

private:
  void add_owner() {
    const bool lock = random_.chance(70);
    const auto begin_fate = random_.chance(70) ? fate::stored : fate::dropped;
    const auto end_fate = random_.chance(50) ? fate::stored : fate::dropped;
    past_owner owner;
    owner.kind = lock ? event_kind::lock_granted : event_kind::singleton_started;
    owner.session = random_.between(1, 5);
    auto& begin = log_.add(owner.kind, "1", begin_fate);
    begin.who = owner;
    begin.token = owner.token = begin.index;
    begin.waited = 3ms;
    owner.from = begin.at;
    log_.add(event_kind::lock_granted, "2");
    auto& end =
      log_.add(lock ? event_kind::lock_freed : event_kind::singleton_ended, "1", end_fate);
    end.who = owner;
    end.token = owner.token;
    end.lasted = 2ms;
    end.reason = end_reason::left;
    end.detail = "done";
    if (begin_fate == fate::stored)
      owner.waited = 3ms;
    if (end_fate == fate::stored) {
      owner.to = end.at;
      owner.reason = end.reason;
      owner.detail = end.detail;
    }
    if (begin_fate == fate::stored || end_fate == fate::stored)
      owners_.push_back(owner);
  }

  recorded_log& log_;
  generator& random_;
  std::vector<past_owner> owners_;
  std::map<std::uint64_t, event> node_ends_;
};

const term key_1 = term::from_canonical("1");

} // namespace

TEST_CASE("event model: every page has the stored events, and counts all others as missed") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    recorded_log log;
    for (int i = 0; i < 30; ++i) {
      const auto outcome =
        random.chance(70) ? fate::stored : static_cast<fate>(random.between(1, 2));
      const auto* key = random.chance(50) ? R"("a")" : R"("b")";
      log.add(event_kind::lock_granted, key, outcome, random.chance(40));
      if (random.chance(30))
        log.flush();
    }
    log.flush();
    log.flush(); // An empty batch changes nothing.
    for (std::size_t position = 0; position < log.events.size(); ++position) {
      CAPTURE(position);
      query_events query{random.chance(50) ? "a" : "", 0, 0, random.between(1, 25)};
      CHECK(log.ask(query) == latest_page(log, query));
      // No voter has ever given out a dropped event as a cursor.
      if (log.fates[position] == fate::dropped)
        continue;
      query.after_index = log.events[position].index;
      query.after_part = log.events[position].part;
      // The store finds the number of an event that it has.
      if (log.fates[position] == fate::unseen || random.chance(50))
        query.after_number = log.events[position].number;
      auto expected = page_after(log, position, query);
      expected.missed += 5;
      CHECK(log.ask(query, 5) == expected);
    }
  }
}

TEST_CASE("event model: a key's history has every owner of which anything is stored") {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    recorded_log log;
    const auto all = owners_in_turn{log, random}.expected();
    CHECK(log.ask(query_history{key_1}).owners == all);
    for (std::size_t limit = 1; limit <= all.size(); ++limit) {
      const auto page = log.ask(query_history{key_1, 0, limit});
      CHECK(page.owners == std::vector(all.begin(), all.begin() + static_cast<long>(limit)));
      CHECK(page.more == (limit < all.size()));
    }
    for (const auto& owner : all) {
      const auto since = owner.to.value_or(wall_time{});
      auto expected = all;
      std::erase_if(expected, [&](const past_owner& other) { return other.to < since; });
      CHECK(log.ask(query_history{key_1, unix_ms(since)}).owners == expected);
    }
  }
}

TEST_CASE("event model: the current owner is listed once, also if its end is stored already") {
  recorded_log log;
  log.add(event_kind::lock_granted, "1").token = 1;
  log.add(event_kind::lock_freed, "1").token = 1;
  log.flush();
  past_owner current;
  current.token = 1;
  CHECK(log.ask(query_history{key_1}, {current}).owners.size() == 1);
}

TEST_CASE("event model: a failed start is an owner without duration, and a quarantine is none") {
  recorded_log log;
  auto& failure = log.add(event_kind::singleton_start_failed, "1");
  failure.token = 1;
  failure.detail = "no database";
  log.add(event_kind::singleton_quarantined, "1").token = 2;
  log.flush();
  const auto owners = log.ask(query_history{key_1}).owners;
  REQUIRE(owners.size() == 1);
  CHECK(owners[0].detail == "its start failed: no database");
  CHECK(owners[0].from == owners[0].to);
}

TEST_CASE("event bounds: a page of large events is cut, and the next one goes on there") {
  recorded_log log;
  constexpr std::size_t detail_bytes = 50'000;
  for (int i = 0; i < 30; ++i)
    log.add(event_kind::lock_freed, "1").detail.assign(detail_bytes, 'x');
  log.flush();
  constexpr auto fitting = event_tables::max_answer_bytes / detail_bytes + 1;
  CHECK(log.ask(query_events{}).events.size() == fitting);
  const auto page = log.ask(query_events{"", 1, 1});
  CHECK(page.events.size() == fitting);
  CHECK(log.ask(query_events{"", page.next_index, page.next_part}).events.size() == 29 - fitting);
}

TEST_CASE("event bounds: a query looks at a bounded number of events") {
  recorded_log log;
  log.add(event_kind::lock_freed, R"("a")");
  log.add(event_kind::lock_freed, "1").token = 1;
  log.flush();
  // One of the key 1 in each row.
  for (std::uint64_t i = 0; i < event_tables::max_looked_at + 1; ++i)
    log.add(event_kind::lock_freed, i % event_tables::max_together == 0 ? "1" : "").token = 2;
  log.flush();
  CHECK(log.ask(query_events{"a"}).events.empty());
  CHECK(log.ask(query_events{"a", 1, 1}).next_index == 1 + event_tables::max_looked_at);
  const auto history = log.ask(query_history{key_1});
  CHECK(history.owners.size() == 1);
  CHECK(history.more);
}

} // namespace event_model_test
