#include "libpaxtor/session/voter/host_trust.hpp"

#include <algorithm>
#include <iterator>

#include "libpaxtor/registry/singletons/balance_round.hpp"

namespace paxtor::session {

namespace {

int waits_after_crashes(std::uint64_t crashes) {
  if (crashes < registry::repeated_crashes)
    return 1;
  const auto doublings = std::min(crashes - registry::repeated_crashes, host_trust::max_doublings);
  return host_trust::crash_wait_factor * static_cast<int>(1U << doublings);
}

} // namespace

void host_trust::look(time_point now, const registry::balance_view& view) {
  const auto& nodes = view.hosts.all();
  std::erase_if(hosts_,
                [&](const auto& known) { return view.hosts.find_open(known.first) == nullptr; });
  for (auto next = nodes.upper_bound(newest_); next != nodes.end(); ++next) {
    const auto& node = next->second;
    newest_ = node.id;
    std::vector<std::string> types;
    std::ranges::copy_if(node.types, std::back_inserter(types),
                         [&](const auto& type) { return registry::allows_rebalance(node, type); });
    if (types.empty())
      continue;
    const auto waits = waits_after_crashes(view.crashes_of(node));
    hosts_.emplace(node.id, host{std::move(types), now + waits * wait_, waits > 1, now});
  }
  note_setback(now, view);
  left_out_.clear();
  for (auto& [id, known] : hosts_) {
    known.keeps_crashing = known.keeps_crashing && now < known.proven_at;
    if (now >= known.next_probe) {
      known.next_probe = now + probe_every;
      probes_.push_back({id, nodes.at(id).node, nodes.at(id).endpoint});
    }
    if (now < known.proven_at || known.probe_problem != "" || known.pause.lasts(now))
      left_out_.insert(id);
  }
}

void host_trust::note_setback(time_point now, const registry::balance_view& view) {
  if (std::exchange(setbacks_, view.round.setbacks).value_or(view.round.setbacks)
      == view.round.setbacks)
    return;
  const auto& failed = view.round.last_setback;
  const auto* node = view.hosts.find_named(failed.node);
  if (const auto known = node != nullptr ? hosts_.find(node->id) : hosts_.end();
      known != hosts_.end()) {
    known->second.pause.on_failure(now, wait_);
    known->second.failure = "the move of " + failed.name + " failed there (" + failed.error + ")";
  }
}

void host_trust::on_probed(time_point now, const probe_result& result) {
  const auto found = hosts_.find(result.session);
  if (found == hosts_.end())
    return;
  auto& known = found->second;
  known.probe_problem = result.problem;
  known.failed_probes = result.problem.empty() ? 0 : known.failed_probes + 1;
  if (known.failed_probes > 0)
    known.next_probe = now + repeat_failed_probe_after;
}

std::string host_trust::trouble(time_point now, const registry::balance_view& view,
                                session_id node) const {
  const auto found = hosts_.find(node);
  const auto* record = view.hosts.find_open(node);
  if (found == hosts_.end() || record == nullptr)
    return {};
  const auto& known = found->second;
  const auto gets_none = "node " + record->name + " gets no moves";
  if (known.failed_probes >= failed_probes_to_warn)
    return gets_none + ", because the leader cannot reach it at " + record->endpoint + " ("
           + known.probe_problem.value_or("") + "): check its option advertise, and the firewall";
  if (known.pause.lasts(now))
    return gets_none + " for a while, because " + known.failure;
  return known.keeps_crashing ? gets_none + " for a while, because it keeps crashing" : "";
}

} // namespace paxtor::session
