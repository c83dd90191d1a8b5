#include "libpaxtor/session/voter/balancer.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/text.hpp"

namespace paxtor::session {

namespace {

constexpr std::chrono::seconds step_is_lost_after{1};
constexpr std::chrono::seconds pause_between_surveys{2};
/// The second pass knows which hosts are stuck. Any later one needs a gross imbalance, because a
/// smaller one may be the chance of keys that come and go.
constexpr unsigned passes_for_notable_imbalance = 2;

std::string describe_host_load(const registry::session& host) {
  return "node " + host.name + " has " + std::to_string(host.hosted.size())
         + (host.capacity != 0 ? " of " + std::to_string(host.capacity) : "")
         + (registry::votes(host) ? " beside its voter" : "");
}

std::string describe_decline(const failed_move& last) {
  return "node " + last.node + " has declined to move " + last.name + ": " + last.error;
}

/// A plain singleton would lose its memory. Below level 7, `paxtor rebalance` moves it anyway.
bool has_singleton_that_must_stay(const registry::sessions& hosts) {
  return std::ranges::any_of(hosts.all(), [](const auto& entry) {
    const auto& host = entry.second;
    return host.open && host.hosted.size() - host.of_hosted.moving > host.rebalanced_load;
  });
}

} // namespace

std::optional<registry::balance_step> balancer::tick(time_point now,
                                                     const registry::machine& state) {
  const auto view = state.balance();
  if (now < next_step_ || view.hosts.level() < registry::oldest_served_level)
    return std::nullopt;
  // Ticks come a little late, and that must not add up.
  next_step_ = std::max<time_point>(next_step_, now - step_every / 2) + step_every;
  const bool is_on = wait_ > duration::zero();
  if (is_on)
    look_at_hosts(now, view);
  if (now >= next_host_warnings_)
    warn_of_hosts(now, view);
  if (now >= next_survey_)
    survey(now, view);
  if (!is_on) {
    progress_ = {};
    return std::nullopt;
  }
  if (view.round.changed_at <= planned_at_ && now < in_flight_until_)
    return std::nullopt;
  // Another key can take its place at once.
  if (offers_.review(now, view)) {
    progress_.moving_passes = 0;
    progress_.rest_until = now;
  }
  const auto left_out = trust_.left_out().size();
  auto round = view.round;
  round.on_step(left_out, view.hosts.level());
  auto moves = plan(now, {view.hosts, view.records, view.held, round, view.crashes, view.last});
  if (moves.empty())
    return std::nullopt;
  offers_.on_planned(now, view, moves);
  planned_at_ = view.last;
  in_flight_until_ = now + step_is_lost_after;
  return registry::balance_step{view.last, std::move(moves), left_out};
}

void balancer::look_at_hosts(time_point now, const registry::balance_view& view) {
  const auto left_out = trust_.left_out();
  const auto unrest = hosts_.unrest();
  trust_.look(now, view);
  hosts_.look(now, view.hosts, trust_);
  const bool has_new_host = std::ranges::any_of(left_out, [&](session_id id) {
    return trust_.hosts().contains(id) && !trust_.left_out().contains(id);
  });
  // A type that has lost its last host, like that of a periodic job, has nothing to move.
  const bool has_calm_type = std::ranges::any_of(unrest, [&](const auto& type) {
    return !hosts_.unrest().contains(type.first) && hosts_.has_hosts(type.first);
  });
  if (has_new_host || has_calm_type)
    progress_ = {};
}

pass_rules balancer::rules(time_point now) const {
  pass_rules made{.shares = {.only_rebalanced_types = true,
                             .same_schema = true,
                             .left_out = trust_.left_out(),
                             .stuck = progress_.stuck},
                  .waiting_types = &hosts_.unrest(),
                  .is_paused = [this, now](const term& name, const registry::singleton& record) {
                    return offers_.is_paused(now, name, record);
                  }};
  for (const auto& [id, host] : trust_.hosts())
    made.spread_types.insert(host.types.begin(), host.types.end());
  std::erase_if(made.spread_types,
                [this](const std::string& type) { return hosts_.unrest().contains(type); });
  return made;
}

std::vector<registry::balance_step::move> balancer::plan(time_point now,
                                                         const registry::balance_view& view) {
  using registry::imbalance;
  if (now < progress_.rest_until)
    return {};
  // An overloaded host needs its moves most, and each of them waits for a backlog.
  const std::uint64_t all = registry::moves_under_way(view.hosts);
  const auto moving =
    all - std::min<std::uint64_t>({all, offers_.behind_backlog(now, view), max_behind_backlog});
  // During a fail-over, the counts lack the singletons of the host that has ended.
  if (moving >= max_moving || !view.records.to_reap().empty())
    return {};
  auto how = rules(now);
  std::vector<registry::balance_step::move> moves;
  if (progress_.is_moving) {
    moves = progress_.pass.step(view, how, std::min(moves_per_step, max_moving - moving));
  } else {
    how.shares.least = progress_.moving_passes < passes_for_notable_imbalance ? imbalance::notable
                                                                              : imbalance::gross;
    if (!progress_.pass.step(view, how, 1).empty()) {
      progress_.pass = {};
      progress_.is_moving = true;
      ++progress_.moving_passes;
    }
  }
  if (progress_.pass.is_complete()) {
    awaits_decliner_ = progress_.pass.has_skipped();
    if (awaits_decliner_)
      progress_.moving_passes = 0;
    progress_.stuck = std::exchange(progress_.pass, {}).stuck();
    progress_.is_moving = false;
    progress_.rest_until = now + wait_;
  }
  return moves;
}

// -- for people -----------------------------------------------------------------------------------

void balancer::warn_of_hosts(time_point now, const registry::balance_view& view) {
  next_host_warnings_ = now + pause_between_surveys / 2;
  host_warnings_ = crash_loops_.look(now, view);
  for (const auto& [id, host] : trust_.hosts())
    if (auto trouble = trust_.trouble(now, view, id); !trouble.empty())
      host_warnings_.push_back(std::move(trouble));
  host_warnings_.resize(std::min(host_warnings_.size(), max_host_warnings));
}

// It looks for a singleton that `paxtor rebalance --force` would move. So hosts that differ for a
// good reason, such as their types or labels, cause no warning.
void balancer::survey(time_point now, const registry::balance_view& view) {
  if (offers_.take_success())
    uneven_since_.reset(); // Nobody needs to act while it makes progress.
  const auto moves =
    survey_.step(view, {{.least = registry::imbalance::gross, .same_schema = true}}, 1);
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
  if (now - *uneven_since_ < lasting_after + wait_)
    return;
  const auto& move = moves.front();
  const auto& fuller = *view.records.host_of(view.records.all().at(move.name));
  warning_ = "the singletons are spread unevenly: " + describe_host_load(fuller) + ", and "
             + describe_host_load(*view.hosts.find(move.target)) + "; " + advice(now, view, move);
}

std::string balancer::advice(time_point now, const registry::balance_view& view,
                             const registry::balance_step::move& wanted) const {
  const auto& record = view.records.all().at(wanted.name);
  const bool resets_some = has_singleton_that_must_stay(view.hosts);
  if (wait_ == duration::zero())
    return resets_some ? "give the voters the option rebalance_after. It leaves plain types alone, "
                         "unless they have the option rebalance, because a move resets them"
                       : "run paxtor rebalance, or give the voters the option rebalance_after";
  for (const auto host : {wanted.target, record.host()})
    if (auto trouble = trust_.trouble(now, view, host);
        !trouble.empty() && trust_.left_out().contains(host))
      return trouble;
  if (const auto unrest = hosts_.unrest().find(record.spec.type); unrest != hosts_.unrest().end())
    return "the automatic rebalance of type " + unrest->first + " waits, because " + unrest->second
           + (resets_some ? ": wait too" : ": wait too, or run paxtor rebalance");
  if (registry::moves_under_way(view.hosts) >= max_moving)
    return "the automatic rebalance waits for slow moves: paxtor names lists them";
  if (awaits_decliner_ && !view.round.last_decline.node.empty())
    return "the automatic rebalance tries again later, because "
           + describe_decline(view.round.last_decline);
  if (resets_some)
    return "the automatic rebalance leaves some alone, such as plain types, because a move resets "
           "them: give a type that may lose its memory the option rebalance";
  return "the automatic rebalance leaves some alone, such as lock holders, and keys that have "
         "moved already: paxtor rebalance moves those too, which releases their locks";
}

std::string balancer::status(const registry::machine& state) const {
  const auto view = state.balance();
  if (wait_ == duration::zero())
    return "off";
  const auto on = "on, after " + duration_text(std::chrono::ceil<std::chrono::milliseconds>(wait_));
  if (progress_.is_moving || offers_.open() > 0)
    return on + "; moves under way: " + std::to_string(offers_.open());
  if (awaits_decliner_ && !view.round.last_decline.node.empty())
    return on + "; it tries again later, because " + describe_decline(view.round.last_decline);
  if (const auto& unrest = hosts_.unrest(); !unrest.empty())
    return on + "; type " + unrest.begin()->first + " waits, because " + unrest.begin()->second;
  if (const auto hosts = trust_.left_out().size(); hosts > 0)
    return on + "; hosts that get no moves yet: " + std::to_string(hosts);
  return on + "; it waits for nothing";
}

} // namespace paxtor::session
