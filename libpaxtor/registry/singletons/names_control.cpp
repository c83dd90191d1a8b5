// Operators' orders for singletons: stop, restart, move, lift a quarantine, rebalance. An instance
// always ends by a hand-over (R5), so no message is lost.

#include <algorithm>
#include <string>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/singletons/names.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

namespace {

constexpr std::size_t max_hosts_reported = 1000;

/// What a session will host when the moves that are under way are over.
std::size_t settled_load(const session& host) {
  return host.load() - host.of_hosted.moving;
}

/// Where a singleton should go so that the hosts are more even; null: it should stay.
session* emptier_host(sessions& among, const session& from, const host_needs& needs) {
  session* best = nullptr;
  std::size_t peers = 1;
  std::size_t peers_load = settled_load(from);
  for (auto& [id, host] : among.all()) {
    if (id == from.id || host.drained || !can_host(host, needs))
      continue;
    if (votes(host) == votes(from)) {
      ++peers;
      peers_load += settled_load(host);
    }
    if (best == nullptr
        || std::pair{votes(host), settled_load(host)}
             < std::pair{votes(*best), settled_load(*best)})
      best = &host;
  }
  if (best == nullptr)
    return nullptr;
  if (votes(*best) != votes(from))
    return votes(from) ? best : nullptr;
  // Only hosts above the mean give, or some singletons would move twice.
  const auto load = settled_load(from);
  return load * peers > peers_load && load >= settled_load(*best) + 2 ? best : nullptr;
}

refusal refuse_order(const term& name, const std::string& why) {
  return {status::invalid, "the singleton " + brief(name.text()) + " " + why};
}

refusal check_target(const session* target, const control& order, const singleton& x,
                     const host_needs& needs) {
  if (target == nullptr)
    return {status::no_node,
            "no node named " + brief(order.node) + " is in the cluster; paxtor members lists them"};
  if (target->id == x.host || target->id == x.next)
    return {};
  if (target->drained)
    return refuse_order(order.name, "cannot move to a drained node; see paxtor drain --undo");
  if (!can_host(*target, needs))
    return refuse_order(order.name, "cannot move to that node, which lacks its type, its schema, a "
                                    "required label or free capacity; see paxtor members");
  return {};
}

} // namespace

refusal names::control(index at, const registry::control& order, effect_list& out) {
  const bool erases = order.action == control_action::erase;
  const bool stops = erases || order.action == control_action::stop;
  if (find(order.name) == nullptr) {
    if (!stops)
      return refuse_order(order.name, "does not run; paxtor names lists those that do");
    stop_cell(order.name, erases);
    return {};
  }
  const auto what = all_.find(order.name);
  auto& x = what->second;
  const bool idle = x.care.idle != idle_reason::none;
  if (stops) {
    // Its instance may still save, so the cell goes with its end.
    if (erases && canary("ERASE_BEFORE_END"))
      stop_cell(order.name, true);
    else
      x.care.erases = x.care.erases || erases;
    if (idle)
      finish_stop(what, false, {}, out);
    else
      ask_to_end(at, what, stop_reason::stop, out);
    return {};
  }
  if (order.action == control_action::lift_quarantine) {
    if (x.care.idle != idle_reason::quarantine)
      return refuse_order(order.name, "is not quarantined");
    // If the cause is not mended, the next death brings it back.
    x.lost_starts = max_lost_starts - 1;
    revive(at, what, out);
    return {};
  }
  if (x.care.idle == idle_reason::quarantine)
    return refuse_order(order.name, "is quarantined; run paxtor singleton lift first");
  if (x.care.intent == stop_reason::stop)
    return refuse_order(order.name, "is being stopped");
  if (order.action == control_action::restart) {
    if (idle)
      revive(at, what, out);
    else if (!x.moving.valid()) // One that moves starts anew anyway.
      ask_to_end(at, what, stop_reason::restart, out);
    return {};
  }
  auto* target = sessions_.find_named(order.node);
  if (auto refused = check_target(target, order, x, needs_of(what)); refused.code != status::ok)
    return refused;
  if (x.moving.valid() ? target->id == x.next : target->id == x.host)
    return {};
  if (!can_be_told(x))
    return refuse_order(order.name, "is not running now; try again when paxtor why says it is");
  x.care.intent = stop_reason::move;
  begin_to_move(at, what, *target, out);
  return {};
}

rebalance_report names::balance(const registry::rebalance& order) const {
  rebalance_report report;
  report.next = order.after;
  report.failed = failed_moves_;
  report.last_failure = last_failed_move_;
  for (const auto& [id, host] : sessions_.all()) {
    if (!host.open || host.types.empty())
      continue;
    report.moving += host.of_hosted.moving;
    if (report.hosts.size() < max_hosts_reported)
      report.hosts.emplace(host.name, settled_load(host));
  }
  for (const auto& [id, moves] : departures_)
    report.moving += moves.under_way.size();
  return report;
}

rebalance_report names::rebalance(index at, const registry::rebalance& order, std::uint64_t most,
                                  effect_list& out) {
  const auto moving = balance(order).moving;
  std::uint64_t begun = 0;
  auto last = order.after;
  auto pos = last.empty() ? all_.begin() : all_.upper_bound(term::from_canonical(last));
  for (; pos != all_.end() && most > 0 && moving + begun < order.max_moving; ++pos, --most) {
    auto& x = pos->second;
    last = pos->first.text();
    if (!can_be_told(x) || host_of(x)->drained)
      continue;
    if (auto* target = emptier_host(sessions_, *host_of(x), needs_of(pos))) {
      x.care.intent = stop_reason::move;
      begin_to_move(at, pos, *target, out);
      ++begun;
    }
  }
  auto report = balance(order);
  report.begun = begun;
  report.pass_complete = pos == all_.end();
  report.next = report.pass_complete ? std::string{} : last;
  return report;
}

} // namespace paxtor::registry
