#include "libpaxtor/session/singleton/passage_plan.hpp"

#include <algorithm>
#include <chrono>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

/// A shorter round trip says nothing about how long a call takes.
constexpr duration least_round_trip = std::chrono::milliseconds{5};
/// About as long as a call to a singleton takes that has to move first.
constexpr int round_trips_until_all_pass = 8;

} // namespace

passage_plan::passage_plan(time_point now, duration round_trip, duration move_timeout,
                           generator random)
    : shortest_(std::min(std::max(round_trip, least_round_trip), move_timeout / 200)),
      longest_(move_timeout / 20),
      since_(now),
      change_at_(now),
      pause_for_all_(round_trips_until_all_pass * shortest_),
      all_at_(canary("ONLY_LEAVING_SINGLETONS_PASS") ? time_point::max() : now + pause_for_all_),
      all_until_(time_point::max()),
      random_(random) {}

std::optional<passage_for> passage_plan::open(time_point now) {
  if (now > all_until_)
    all_at_ = time_point::max();
  if (current_ || now < next_change())
    return current_;
  current_ = now >= all_at_ ? passage_for::all_singletons : passage_for::leaving_singletons;
  if (current_ == passage_for::all_singletons) {
    all_at_ = time_point::max();
    // A tenth of `move_timeout`. It begins only now, because a callee may be slow to call back.
    all_until_ = std::min(all_until_, now + 2 * longest_);
    since_ = now;
  }
  change_at_ = now + draw_length(now);
  return current_;
}

void passage_plan::on_closed(time_point now) {
  if (current_ == passage_for::all_singletons) {
    pause_for_all_ *= 2;
    all_at_ = now + pause_for_all_;
  }
  current_.reset();
  change_at_ = now + draw_length(now);
}

time_point passage_plan::next_change() const {
  return std::min(change_at_, all_at_);
}

duration passage_plan::draw_length(time_point now) {
  const auto usual = std::clamp((now - since_) / 2, 2 * shortest_, longest_);
  return usual * static_cast<int>(random_.between(50, 150)) / 100;
}

} // namespace paxtor::session
