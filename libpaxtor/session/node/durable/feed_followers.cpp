#include "libpaxtor/session/node/durable/feed_followers.hpp"

#include <algorithm>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/durable/row_page.hpp"

namespace paxtor::session {

duration feed_followers::refresh_of(const feed& state) {
  const auto& key = state.request.filter.key;
  return key.empty() || key == registry::all_rows_key ? feed_refresh : key_feed_refresh;
}

void feed_followers::set_timer(std::uint64_t follower, feed& state,
                               std::optional<time_point> time) {
  if (const auto before = std::exchange(state.timer, time))
    timers_.erase({*before, follower});
  if (time)
    timers_.emplace(*time, follower);
}

void feed_followers::answer(feed& state, followed news) {
  if (!state.timer) {
    state.ready = std::move(news);
    return;
  }
  set_timer(news.follower, state, std::nullopt);
  out_.push_back(std::move(news));
}

void feed_followers::next(time_point now, std::uint64_t follower, const follow_request& start) {
  auto& state = feeds_.try_emplace(follower, feed{start, {}, now, now}).first->second;
  if (auto news = std::exchange(state.ready, std::nullopt))
    out_.push_back(std::move(*news));
  else
    set_timer(follower, state, state.query.valid() ? now + patience_ : state.ask_at);
}

void feed_followers::stop(time_point now, std::uint64_t follower) {
  auto gone = feeds_.extract(follower);
  if (!gone)
    return;
  set_timer(follower, gone.mapped(), std::nullopt);
  if (gone.mapped().query.valid())
    agent_.cancel(now, gone.mapped().query);
}

void feed_followers::stop_all(time_point now) {
  while (!feeds_.empty())
    stop(now, feeds_.begin()->first);
}

void feed_followers::on_changed(std::uint64_t follower) {
  const auto known = feeds_.find(follower);
  if (known == feeds_.end())
    return;
  auto& state = known->second;
  // Also while a query is open: this message may have overtaken an answer from before the change.
  if (!state.query.valid() || !canary("FOLLOWER_DROPS_EARLY_CHANGE"))
    state.ask_at = std::min<time_point>(state.ask_at, state.asked_at + min_feed_pause);
  if (state.timer && !state.query.valid())
    set_timer(follower, state, state.ask_at);
}

void feed_followers::on_leader(voter_id leader) {
  if (std::exchange(leader_, leader) != leader && leader.valid())
    for (const auto& [follower, state] : feeds_)
      on_changed(follower);
}

auto feed_followers::close_query(std::uint64_t follower) -> feed* {
  const auto known = feeds_.find(follower);
  if (known == feeds_.end())
    return nullptr;
  known->second.query = {};
  return &known->second;
}

bool feed_followers::on_replied(time_point now, const replied& outcome) {
  const auto query = queries_.extract(outcome.id);
  if (!query)
    return false;
  const auto follower = query.mapped();
  auto* state = close_query(follower);
  if (state == nullptr)
    return true;
  const auto& page = std::get<registry::feed_page>(*outcome.what);
  auto& cursor = state->request.after;
  const bool is_foreign =
    cursor.cluster != cluster_ && !page.reset && !canary("CURSOR_FITS_ANY_CLUSTER");
  cursor = is_foreign ? feed_cursor{} : feed_cursor{cluster_, page.next};
  if (is_foreign || !page.current)
    state->ask_at = now;
  // A follower of a few keys is told of every change in the cluster.
  const bool is_quiet = state->current_at && now - *state->current_at < refresh_of(*state)
                        && page.current && !page.reset && page.changes.empty();
  if (is_foreign || is_quiet) {
    if (state->timer)
      set_timer(follower, *state, state->ask_at);
    return true;
  }
  state->current_at = page.current ? std::optional{state->asked_at} : std::nullopt;
  answer(*state, {follower, {outcome.what, &page}, cursor});
  return true;
}

bool feed_followers::on_failed(time_point now, const failed& outcome) {
  const auto query = queries_.extract(outcome.id);
  if (!query)
    return false;
  if (auto* state = close_query(query.mapped())) {
    state->ask_at = now + feed_refresh;
    state->current_at.reset();
    answer(*state, {query.mapped(), nullptr, {}, outcome.code, outcome.detail});
  }
  return true;
}

void feed_followers::tick(time_point now) {
  while (!timers_.empty() && timers_.begin()->first <= now) {
    const auto follower = timers_.begin()->second;
    auto& state = feeds_.at(follower);
    // The query stays open, because a large page may need longer on a slow link.
    if (state.query.valid()) {
      state.current_at.reset();
      answer(state, {follower,
                     nullptr,
                     {},
                     errc::timed_out,
                     "the cluster does not answer: check that a majority of the voters is up"});
      continue;
    }
    const auto& [filter, after, page_bytes] = state.request;
    state.query =
      agent_.ask(now, registry::query_changes{filter, after.position, follower, page_bytes, true},
                 std::nullopt);
    queries_.emplace(state.query, follower);
    state.asked_at = now;
    state.ask_at =
      canary("FOLLOWER_WAITS_TO_BE_TOLD") ? time_point::max() : now + refresh_of(state);
    set_timer(follower, state, now + patience_);
  }
}

std::optional<time_point> feed_followers::next_wake() const {
  return timers_.empty() ? std::nullopt : std::optional{timers_.begin()->first};
}

} // namespace paxtor::session
