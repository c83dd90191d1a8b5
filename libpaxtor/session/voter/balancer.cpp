#include "libpaxtor/session/voter/balancer.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/registry/singletons/balance_round.hpp"
#include "libpaxtor/registry/singletons/host_shares.hpp"

namespace paxtor::session {

namespace {

constexpr std::chrono::seconds step_is_lost_after{1};
constexpr std::chrono::seconds pause_between_surveys{2};
/// The second pass knows which hosts are stuck. Any later one needs a gross imbalance, because a
/// smaller one may be the chance of keys that come and go.
constexpr unsigned passes_for_notable_imbalance = 2;

/// Singletons of one kind have the same host and the same possible targets.
std::uint64_t hash_of_kind(const registry::singleton& record) {
  auto hash = record.host().value;
  const auto mix = [&hash](const std::string& text) {
    hash = registry::rendezvous_score(hash, registry::hash_text(text));
  };
  mix(record.spec.type);
  mix(record.spec.interface);
  for (const auto& [key, value] : record.spec.labels) {
    mix(key);
    mix(value);
  }
  return hash;
}

std::string describe_host_load(const registry::session& host) {
  return "node " + host.name + " has " + std::to_string(host.hosted.size())
         + (host.capacity != 0 ? " of " + std::to_string(host.capacity) : "")
         + (registry::votes(host) ? " beside its voter" : "");
}

} // namespace

std::vector<registry::balance_step::move> balance_pass::step(const registry::balance_view& view,
                                                             const registry::share_options& options,
                                                             std::size_t most) {
  registry::host_shares shares{view.hosts, options};
  is_complete_ = shares.is_even();
  if (is_complete_)
    return {};
  std::vector<registry::balance_step::move> moves;
  const auto& names = view.records.shuffled();
  auto place = names.after(after_);
  for (std::size_t looks = 0; place != names.end() && looks < looks_per_step && moves.size() < most;
       ++place, ++looks) {
    const auto& [name, record] = *place->entry;
    after_ = name.text();
    const auto kind = hash_of_kind(record);
    if (staying_.contains(kind)
        || !(options.only_rebalanced_types ? view.may_move(record)
                                           : view.records.can_be_told(record)))
      continue;
    const auto& host = *view.records.host_of(record);
    givers_.insert(host.id);
    looks += shares.size();
    if (const auto* target = shares.target_for(name, host, {record.spec})) {
      shares.count_move(host, *target);
      moves.push_back({name, record.grant, target->id});
    } else {
      staying_.insert(kind);
    }
  }
  is_complete_ = place == names.end();
  if (is_complete_)
    for (const auto& [id, host] : view.hosts.all())
      if (!host.hosted.empty() && !givers_.contains(id))
        stuck_.insert(id);
  return moves;
}

std::optional<registry::balance_step> balancer::tick(time_point now,
                                                     const registry::machine& state) {
  const auto view = state.balance();
  if (now < next_step_ || view.hosts.level() < registry::rebalance::level())
    return std::nullopt;
  // Ticks come a little late, and that must not add up.
  next_step_ = std::max<time_point>(next_step_, now - step_every / 2) + step_every;
  const bool is_on = wait_ > duration::zero() && view.hosts.level() >= registry::balance_level;
  if (is_on)
    hosts_.look(now, view.hosts);
  if (now >= next_survey_)
    survey(now, view);
  if (!is_on || !hosts_.unrest().empty() || view.round.halted_by) {
    progress_ = {};
    return std::nullopt;
  }
  const auto left_out = hosts_.crashing().size();
  auto round = view.round;
  round.on_step(left_out);
  // An earlier leader has included a host that this one does not trust yet. Moves without that host
  // would give its share to the others, and those keys could not move again in this round.
  if (left_out > round.left_out)
    return std::nullopt;
  auto moves = plan(now, {view.hosts, view.records, view.held, round, view.last});
  if (moves.empty())
    return std::nullopt;
  planned_at_ = view.last;
  in_flight_until_ = now + step_is_lost_after;
  uneven_since_.reset(); // Nobody needs to act while it makes progress.
  return registry::balance_step{view.last, std::move(moves), left_out};
}

std::vector<registry::balance_step::move> balancer::plan(time_point now,
                                                         const registry::balance_view& view) {
  using registry::imbalance;
  const auto moving = registry::moves_under_way(view.hosts);
  const bool is_in_flight = view.round.changed_at <= planned_at_ && now < in_flight_until_;
  // During a fail-over, the counts lack the singletons of the host that has ended.
  if (now < progress_.rest_until || is_in_flight || moving >= max_moving
      || !view.records.to_reap().empty())
    return {};
  registry::share_options options{.only_rebalanced_types = true,
                                  .same_schema = true,
                                  .left_out = hosts_.crashing(),
                                  .stuck = progress_.stuck};
  std::vector<registry::balance_step::move> moves;
  if (progress_.is_moving) {
    moves = progress_.pass.step(view, options, std::min(moves_per_step, max_moving - moving));
  } else {
    options.least = progress_.moving_passes < passes_for_notable_imbalance ? imbalance::notable
                                                                           : imbalance::gross;
    if (!progress_.pass.step(view, options, 1).empty()) {
      progress_.pass = {};
      progress_.is_moving = true;
      ++progress_.moving_passes;
    }
  }
  if (progress_.pass.is_complete()) {
    progress_.stuck = std::exchange(progress_.pass, {}).stuck();
    progress_.is_moving = false;
    progress_.rest_until = now + wait_;
  }
  return moves;
}

// It looks for a singleton that `paxtor rebalance` would move. So hosts that differ for a good
// reason, such as their types or labels, cause no warning.
void balancer::survey(time_point now, const registry::balance_view& view) {
  const auto moves =
    survey_.step(view, {.least = registry::imbalance::gross, .same_schema = true}, 1);
  if (moves.empty() && !survey_.is_complete())
    return;
  survey_ = {};
  next_survey_ = now + pause_between_surveys;
  warning_.clear();
  if (moves.empty()) {
    uneven_since_.reset();
    return;
  }
  uneven_since_ = uneven_since_.value_or(now);
  const bool has_halted = wait_ > duration::zero() && view.round.halted_by;
  if (now - *uneven_since_ < lasting_after + wait_ && !has_halted)
    return;
  const auto& move = moves.front();
  const auto& fuller = *view.records.host_of(view.records.all().at(move.name));
  warning_ = "the singletons are spread unevenly: " + describe_host_load(fuller) + ", and "
             + describe_host_load(*view.hosts.find(move.target)) + "; " + advice(view, move.target);
}

std::string balancer::advice(const registry::balance_view& view, session_id emptier) const {
  if (wait_ == duration::zero())
    return "run paxtor rebalance, or give the voters the option rebalance_after";
  if (view.hosts.level() < registry::balance_level)
    return "rebalance_after needs feature level 5: run paxtor members raise-level";
  if (const auto& failure = view.round.halted_by)
    return "the automatic rebalance has stopped, because the move of " + failure->name
           + " failed on node " + failure->node + " (" + failure->error
           + "): when the cause is gone, run paxtor rebalance";
  if (hosts_.crashing().contains(emptier))
    return "that node keeps crashing: mend it, and run paxtor rebalance";
  if (!hosts_.unrest().empty())
    return "the automatic rebalance waits, because " + hosts_.unrest()
           + ": wait too, or run paxtor rebalance";
  if (registry::moves_under_way(view.hosts) >= max_moving)
    return "the automatic rebalance waits for slow moves: paxtor names lists them";
  return "the automatic rebalance leaves some alone, such as plain types, lock holders, and keys "
         "that have moved already: paxtor rebalance moves those too, which releases their locks "
         "and resets plain singletons";
}

} // namespace paxtor::session
