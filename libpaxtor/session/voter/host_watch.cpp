#include "libpaxtor/session/voter/host_watch.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "libpaxtor/registry/singletons/balance_round.hpp"

namespace paxtor::session {

namespace {

std::string build_of_host(const registry::session& host) {
  const auto label = host.labels.find(registry::build_label);
  return label != host.labels.end() ? label->second : std::string{};
}

int waits_after_crashes(std::uint64_t crashes) {
  if (crashes < registry::repeated_crashes)
    return 0;
  const auto doublings = std::min(crashes - registry::repeated_crashes, host_watch::max_doublings);
  return host_watch::long_wait_factor * static_cast<int>(1U << doublings);
}

} // namespace

void host_watch::look(time_point now, const registry::sessions& nodes) {
  std::erase_if(trusted_from_,
                [&](const auto& known) { return nodes.find_open(known.first) == nullptr; });
  crashing_.clear();
  host_set hosts;
  const registry::session* draining = nullptr;
  for (const auto& [id, host] : nodes.all()) {
    if (host.types.empty())
      continue;
    const auto [trusted, is_new] = trusted_from_.try_emplace(id, now);
    if (is_new)
      trusted->second += wait_ * waits_after_crashes(registry::crashes_in_a_row(nodes, host));
    if (now < trusted->second)
      crashing_.insert(id);
    else
      hosts.emplace(id, host.drained);
    if (host.drained && host.hosted.size() + host.outgoing.size() > 0)
      draining = &host;
  }
  if (hosts != hosts_)
    on_change(now, nodes, hosts);
  if (draining != nullptr) {
    calm_from_ = now + wait_;
    unrest_ = "the drain of node " + draining->name + " has not finished";
  } else if (now < deploy_ends_) {
    unrest_ = "the hosts run different builds, as in a deploy";
  } else {
    unrest_ = now < calm_from_ ? "the hosts or the leader have just changed" : "";
  }
}

// A deploy brings a new build, or takes hosts away while a type has two builds. A canary that stays
// does neither, so hosts that join beside it wait only as long as usual.
void host_watch::on_change(time_point now, const registry::sessions& nodes, const host_set& hosts) {
  std::set<std::string> builds;
  std::map<std::string_view, std::string> build_of_type;
  bool is_mixed = false;
  for (const auto& [id, is_drained] : hosts) {
    if (is_drained)
      continue;
    const auto& host = *nodes.find(id);
    const auto build = build_of_host(host);
    builds.insert(build);
    for (const auto& type : host.types)
      if (registry::allows_rebalance(host, type)
          && build_of_type.try_emplace(type, build).first->second != build)
        is_mixed = true;
  }
  if (!is_mixed)
    deploy_ends_ = now;
  else if (!std::ranges::includes(builds_, builds) || !std::ranges::includes(hosts, hosts_))
    deploy_ends_ = now + long_wait_factor * wait_;
  calm_from_ = now + wait_;
  builds_ = std::move(builds);
  hosts_ = hosts;
}

} // namespace paxtor::session
