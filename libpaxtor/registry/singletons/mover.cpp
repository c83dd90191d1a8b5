#include "libpaxtor/registry/singletons/mover.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/singletons/host_shares.hpp"
#include "libpaxtor/registry/singletons/old_rules.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

namespace {

constexpr std::size_t max_hosts_reported = 1000;

bool is_moved_by_leader(const singleton& record) {
  const auto* move = record.move();
  return move != nullptr
         && (move->cause == move_cause::offer || move->cause == move_cause::automatic_rebalance);
}

bool is_rebalanced_by_operator(const singleton& record) {
  const auto* move = record.move();
  return move != nullptr
         && (move->cause == move_cause::rebalance || move->cause == move_cause::offered_rebalance);
}

void save_failure(image_writer& out, const failed_move& failure) {
  out.text(failure.name);
  out.text(failure.node);
  out.text(failure.error);
}

failed_move load_failure(image_reader& in) {
  failed_move failure;
  failure.name = in.text(max_text_bytes);
  failure.node = in.text(max_text_bytes);
  failure.error = in.text(max_text_bytes);
  return failure;
}

} // namespace

refusal refuse_order(const term& name, const std::string& why) {
  return {status::invalid, "the singleton " + brief(name.text()) + " " + why};
}

std::string describe_move_cause(const singleton& record) {
  if (is_moved_by_leader(record))
    return " (automatic rebalance)";
  return is_rebalanced_by_operator(record) ? " (paxtor rebalance)" : "";
}

// -- drains ---------------------------------------------------------------------------------------

void mover::drain(index at, session& host, bool on, bool retry) {
  if (host.drained != on)
    on_host_changed(at, host);
  bool repeated = host.drained;
  sessions_.drain(host, on);
  if (!on)
    losses_.erase(host.id);
  if (halted_.contains(host.id)) {
    if (on && !retry)
      return;
    halted_.erase(host.id);
    repeated = false;
  }
  if (!on)
    return offer(host);
  names_.turn_away(host);
  // A caller that waits for a drain asks again and again.
  if (host.sweep.left == 0 && !host.hosted.empty())
    host.sweep = {host.hosted.size(), {}, repeated};
}

void mover::offer(const session& host) {
  if (host.drained || host.types.empty())
    return;
  names_.retry_waiting();
  for (auto id : sessions_.drained()) {
    auto& drained = *sessions_.find(id);
    // Once round from where it is: nodes that come and go must not keep it from the last names.
    if (!drained.hosted.empty() && !halted_.contains(id))
      drained.sweep = {drained.hosted.size(), std::move(drained.sweep.after), false};
  }
}

void mover::sweep(index at, std::uint64_t most, effect_list& out) {
  const auto nodes = to_sweep();
  if (nodes == 0)
    return;
  const auto share = std::max<std::uint64_t>(1, most / nodes);
  for (auto id : sessions_.drained()) {
    auto* host = sessions_.find_open(id);
    PAXTOR_CHECK("I55", host != nullptr);
    auto& walk = host->sweep;
    const auto& all = host->hosted;
    walk.left = std::min<std::uint64_t>(walk.left, all.size());
    auto pos = walk.after ? all.upper_bound(*walk.after) : all.begin();
    for (auto steps = std::min(share, walk.left); steps > 0; --steps, --walk.left, ++pos) {
      if (pos == all.end())
        pos = all.begin();
      move_if_drained(at, *pos, out);
      walk.after = (*pos)->first;
    }
    if (walk.left == 0)
      walk = {};
  }
}

std::uint64_t mover::to_sweep() const {
  return static_cast<std::uint64_t>(std::ranges::count_if(
    sessions_.drained(), [this](auto id) { return sessions_.find(id)->sweep.left > 0; }));
}

void mover::move_if_drained(index at, name_it entry, effect_list& out) {
  // One that is being started is looked at when it has started: its host knows it only then.
  const auto host = entry->second.host();
  if (!sessions_.drained().contains(host) || halted_.contains(host)
      || !names_.can_be_moved(entry->second))
    return;
  // Without another host it runs on where it is, rather than nowhere.
  if (const auto* next = choose_host(sessions_, entry->first, names_.needs_of(entry)))
    names_.move(at, entry, move_cause::drain, *next, out);
}

drain_report mover::describe_drain(const session& host) const {
  drain_report result;
  result.node = host.name;
  result.node_id = host.node.value;
  result.session = host.id.value;
  result.drained = host.drained;
  const bool searched = host.drained && (host.sweep.left == 0 || host.sweep.repeated);
  result.singletons = host.hosted.size() + host.outgoing.size();
  result.moving = host.of_hosted.moving + host.outgoing.size();
  result.staying = searched ? host.of_hosted.started - host.of_hosted.moving : 0;
  const auto list = [&](name_it entry, singleton_state state, session_id target, bool stays) {
    const auto* next = sessions_.find_open(target);
    result.left.push_back({brief(entry->first.text()), entry->second.spec.type, state,
                           next != nullptr ? next->name : std::string{}, stays});
  };
  for (auto entry : host.hosted) {
    if (result.left.size() >= max_waiting_shown)
      break;
    const auto& record = entry->second;
    list(entry, reported_state(record), record.next_host(),
         searched && record.as<lifecycle::running>() != nullptr);
  }
  for (auto entry : host.outgoing) {
    if (result.left.size() >= max_waiting_shown)
      break;
    list(entry, singleton_state::moving, entry->second.host(), false);
  }
  if (const auto halted = halted_.find(host.id); halted != halted_.end()) {
    result.failed = halted->second.failed;
    result.failures = halted->second.failures;
  }
  if (const auto losses = losses_.find(host.id); losses != losses_.end()) {
    result.lost = losses->second.failed;
    result.losses = losses->second.failures;
  }
  result.more = result.singletons > result.left.size();
  return result;
}

// -- operators' moves -----------------------------------------------------------------------------

refusal mover::move_to(index at, name_it entry, const std::string& node, effect_list& out) {
  const auto& [name, record] = *entry;
  const auto* target = sessions_.find_named(node);
  if (target == nullptr)
    return {status::no_node,
            "no node named " + brief(node) + " is in the cluster; paxtor members lists them"};
  const auto pin = has_rounds() ? target->id : session_id{};
  if (target->id == (record.asked_at().valid() ? record.next_host() : record.host())
      && !record.is_offered()) {
    names_.pin(entry, pin);
    return {};
  }
  if (target->id != record.host()) {
    if (target->drained)
      return refuse_order(name, "cannot move to a drained node; see paxtor drain --undo");
    if (!can_host(*target, names_.needs_of(entry)))
      return refuse_order(name, "cannot move to that node, which lacks its type, its schema, a "
                                "required label or free capacity; see paxtor members");
  }
  if (record.is_offered() && target->id == record.host())
    return refuse_order(name, "is there now, but a rebalance is about to move it; try again in a "
                              "moment");
  if (!names_.can_be_moved(record) || target->id == record.host())
    return refuse_order(name, "is not running now; try again when paxtor why says it is");
  names_.pin(entry, pin);
  names_.move(at, entry, move_cause::operator_order, *target, out);
  return {};
}

rebalance_report mover::balance(const registry::rebalance& order) const {
  rebalance_report report;
  report.next = order.after;
  report.failed = failed_moves_;
  report.last_failure = last_failed_move_;
  report.declined = declined_moves_;
  report.moving = moves_under_way(sessions_);
  for (const auto& [id, host] : sessions_.all())
    if (!host.types.empty() && report.hosts.size() < max_hosts_reported)
      report.hosts.emplace(host.name, settled_load(host));
  return report;
}

rebalance_report mover::rebalance(index at, const registry::rebalance& order, std::uint64_t most,
                                  effect_list& out) {
  const auto moving = moves_under_way(sessions_);
  // A voter of 0.9.0 skips this field, and all voters must reach the same state.
  const bool spares_plain = order.spares_plain && sessions_.level() >= spared_plain_level;
  host_shares shares{sessions_, {.only_rebalanced_types = spares_plain}};
  const auto cause = spares_plain ? move_cause::offered_rebalance : move_cause::rebalance;
  std::uint64_t begun = 0;
  auto last = order.after;
  if (last.empty())
    round_.halted_by.reset();
  auto next = next_to_rebalance(last);
  for (; next && most > 0 && moving + begun < order.max_moving;
       next = next_to_rebalance(last), --most) {
    const auto& [name, record] = **next;
    last = name.text();
    const auto* host = names_.host_of(record);
    if (!names_.can_be_told(record) || host->drained
        || (spares_plain
            && (!allows_rebalance(*host, record.spec.type) || record.declined_at > rebalanced_at_)))
      continue;
    const auto needs = names_.needs_of(*next);
    const auto* target =
      has_rounds() ? shares.target_for(name, *host, needs) : emptier_host(sessions_, *host, needs);
    if (target == nullptr)
      continue;
    ++begun;
    if (has_rounds()) {
      shares.count_move(*host, *target);
      move_in_round(at, *next, cause, *target, out);
    } else {
      names_.move(at, *next, move_cause::operator_order, *target, out);
    }
  }
  auto report = balance(order);
  report.begun = begun;
  report.pass_complete = !next;
  report.next = report.pass_complete ? std::string{} : last;
  if (spares_plain) {
    pass_has_moves_ = report.moving > 0 || (pass_has_moves_ && !order.after.empty());
    if (report.pass_complete && !pass_has_moves_)
      rebalanced_at_ = at;
  }
  return report;
}

std::optional<name_it> mover::next_to_rebalance(const std::string& last) const {
  if (has_rounds()) {
    const auto place = names_.shuffled().after(last);
    return place != names_.shuffled().end() ? std::optional{place->entry} : std::nullopt;
  }
  const auto& all = names_.all();
  const auto entry = last.empty() ? all.begin() : all.upper_bound(term::from_canonical(last));
  return entry != all.end() ? std::optional{entry} : std::nullopt;
}

// -- the leader's moves ---------------------------------------------------------------------------

void mover::take_step(index at, const balance_step& step, const locks& held, effect_list& out) {
  const balance_view view{sessions_, names_, held, round_, crashes_, at};
  if (step.planned_at < round_.changed_at || view.is_halted())
    return;
  round_.changed_at = at;
  round_.on_step(step.left_out, sessions_.level());
  const auto cause = has_offers() ? move_cause::offer : move_cause::automatic_rebalance;
  for (const auto& move : step.moves) {
    const auto entry = names_.find(move.name);
    const auto* target = sessions_.find_open(move.target);
    if (!entry || target == nullptr || target->drained)
      continue;
    const auto& record = (*entry)->second;
    if (record.grant == move.grant && record.host() != target->id && view.may_move(record)
        && (has_offers() || !view.is_new(record)) && can_host(*target, names_.needs_of(*entry)))
      move_in_round(at, *entry, cause, *target, out);
  }
}

void mover::move_in_round(index at, name_it entry, move_cause cause, const session& target,
                          effect_list& out) {
  round_.changed_at = at;
  if (!round_.began_at.valid())
    round_.began_at = at;
  names_.move(at, entry, cause, target, out);
}

void mover::on_host_changed(index at, const session& node) {
  if (!has_rounds() || node.types.empty())
    return;
  round_.changed_at = at;
  round_.began_at = {};
  round_.left_out = 0;
  // Otherwise each crash would repeat the failed move.
  if (round_.halted_by && crashes_in_a_row(sessions_, node) < repeated_crashes)
    round_.halted_by.reset();
}

void mover::on_host_ended(index at, const session& node, end_reason reason,
                          const std::string& detail) {
  on_host_changed(at, node);
  if (has_offers())
    crashes_.on_end(at, node, reason, detail);
  if (!node.drained || reason == end_reason::left || sessions_.level() < drain_losses_level)
    return;
  const auto losses = losses_.find(node.id);
  sessions_.note_lost_in_drain(node.hosted.size()
                               + (losses != losses_.end() ? losses->second.failed : 0));
}

void mover::resume_drain(const session& opened) {
  if (const auto lost = opened.drained ? sessions_.lost_in_drain(opened.node) : 0; lost > 0)
    losses_[opened.id] = {lost, {{{}, opened.name, "the node lost its lease during the drain"}}};
}

void mover::on_declined(index at, name_it entry, const move_declined& report, effect_list& out) {
  const auto& [name, record] = *entry;
  // R1: the report may be late, and about an earlier offer.
  if (record.is_offered() && (record.asked_at() == report.offer || canary("OLD_DECLINE_COUNTS"))) {
    round_.last_decline = {brief(name.text()), sessions_.find(record.host())->name, report.reason};
    if (is_rebalanced_by_operator(record)) {
      ++declined_moves_;
      names_.set_declined_at(entry, at);
    }
    names_.stay(entry);
    move_if_drained(at, entry, out);
  }
  if (names_.can_be_told(record))
    names_.tell_located(entry, out);
}

void mover::on_exited(name_it entry, const std::string& reason) {
  if (!reason.starts_with(singleton_exited::loss_prefix))
    return;
  const auto& [name, record] = *entry;
  const auto& host = *sessions_.find(record.host());
  if (is_moved_by_leader(record))
    set_back({brief(name.text()), host.name, reason});
  if (sessions_.level() < drain_losses_level)
    return;
  if (is_rebalanced_by_operator(record)) {
    ++failed_moves_;
    last_failed_move_ = {brief(name.text()), host.name, reason};
  }
  if (sessions_.drained().contains(host.id) && !canary("DRAIN_HIDES_LOSS"))
    losses_[host.id].add(
      {brief(name.text()), host.name, reason.substr(singleton_exited::loss_prefix.size())});
}

void mover::set_back(failed_move failure) {
  if (!has_offers()) {
    round_.halted_by = std::move(failure);
    return;
  }
  ++round_.setbacks;
  round_.last_setback = std::move(failure);
  // The key may have returned with a new token. Otherwise it could never move again.
  round_.began_at = {};
}

// -- failed moves ---------------------------------------------------------------------------------

void mover::bad_moves::add(failed_move failure) {
  if (++failed <= max_failed_moves_listed)
    failures.push_back(std::move(failure));
}

void mover::fail_move(name_it entry, const std::string& error) {
  auto* origin = sessions_.find_open(entry->second.origin());
  if (origin == nullptr)
    return;
  ++failed_moves_;
  last_failed_move_ = {brief(entry->first.text()), sessions_.find(entry->second.host())->name,
                       error};
  if (has_rounds() && !origin->drained && !entry->second.pinned_to.valid()
      && !canary("FAILED_ROUND_GOES_ON"))
    set_back(last_failed_move_);
  if (!origin->drained || canary("FAILED_DRAIN_GOES_ON"))
    return;
  halted_[origin->id].add(last_failed_move_);
  origin->sweep = {};
}

const char* mover::audit() const {
  for (const auto* rows : {&halted_, &losses_})
    for (const auto& [id, row] : *rows)
      if (!sessions_.drained().contains(id))
        return "I55";
  return nullptr;
}

void mover::save_totals(image_writer& out) const {
  out.number(failed_moves_);
  save_failure(out, last_failed_move_);
  if (!out.has(level_5_image))
    return;
  out.id(round_.changed_at);
  out.id(round_.began_at);
  out.number(round_.left_out);
  out.number(round_.halted_by ? 1 : 0);
  if (round_.halted_by)
    save_failure(out, *round_.halted_by);
  if (!out.has(level_6_image))
    return;
  out.number(round_.setbacks);
  save_failure(out, round_.last_setback);
  save_failure(out, round_.last_decline);
  crashes_.save(out);
  if (!out.has(level_7_image))
    return;
  out.id(rebalanced_at_);
  out.number(pass_has_moves_ ? 1 : 0);
  out.number(declined_moves_);
}

void mover::load_totals(image_reader& in) {
  failed_moves_ = in.number_upto(max_clock_ms);
  last_failed_move_ = load_failure(in);
  if (!in.has(level_5_image))
    return;
  round_.changed_at = in.id<index>();
  round_.began_at = in.id<index>();
  round_.left_out = in.number();
  if (in.number_upto(1) == 1)
    round_.halted_by = load_failure(in);
  if (!in.has(level_6_image))
    return;
  round_.setbacks = in.number();
  round_.last_setback = load_failure(in);
  round_.last_decline = load_failure(in);
  crashes_.load(in);
  if (!in.has(level_7_image))
    return;
  rebalanced_at_ = in.id<index>();
  pass_has_moves_ = in.number_upto(1) == 1;
  declined_moves_ = in.number_upto(max_clock_ms);
}

// The list also has a row, without failures, for each other session that a singleton moves from.
// Rows of losses follow, each behind the id of no session. Below level 7 there are none.
void mover::save_drains(image_writer& out) const {
  auto rows = halted_;
  for (const auto& [id, host] : sessions_.all())
    if (!host.outgoing.empty())
      rows.try_emplace(id);
  const auto save_row = [&out](session_id id, const bad_moves& row) {
    out.id(id);
    out.number(row.failed);
    out.number(row.failures.size());
    for (const auto& failure : row.failures)
      save_failure(out, failure);
  };
  out.number(rows.size() + losses_.size());
  for (const auto& [id, row] : rows)
    save_row(id, row);
  for (const auto& [id, row] : losses_) {
    out.id(session_id{});
    save_row(id, row);
  }
}

bool mover::load_drains(image_reader& in) {
  for (auto left = in.count(); left > 0 && in.ok(); --left) {
    const auto first = in.id<session_id>();
    const bool is_loss = !first.valid() && sessions_.level() >= drain_losses_level;
    const auto* host = sessions_.find_open(is_loss ? in.id<session_id>() : first);
    bad_moves row;
    row.failed = in.number();
    row.failures.resize(
      in.number_upto(std::min<std::uint64_t>(row.failed, max_failed_moves_listed)));
    for (auto& failure : row.failures)
      failure = load_failure(in);
    if (host == nullptr || (row.failed == 0 && (is_loss || host->outgoing.empty())))
      return false;
    if (row.failed > 0)
      (is_loss ? losses_ : halted_)[host->id] = std::move(row);
  }
  return in.ok();
}

} // namespace paxtor::registry
