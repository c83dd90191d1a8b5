#include "libpaxtor/session/voter/host_watch.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/session/voter/host_trust.hpp"

namespace paxtor::session {

namespace {

std::string build_of_host(const registry::session& host) {
  const auto label = host.labels.find(registry::build_label);
  return label != host.labels.end() ? label->second : std::string{};
}

} // namespace

void host_watch::look(time_point now, const registry::sessions& nodes, const host_trust& trust) {
  std::map<std::string, host_set> hosts_of;
  for (const auto& [id, host] : trust.hosts())
    if (!host.keeps_crashing)
      for (const auto& type : host.types)
        hosts_of[type].emplace(id, nodes.find(id)->drained);
  std::erase_if(types_, [&](const auto& type) { return !hosts_of.contains(type.first); });
  unrest_.clear();
  for (const auto& [type, hosts] : hosts_of)
    if (auto why = look_at_type(now, nodes, types_[type], hosts); !why.empty())
      unrest_.emplace(type, std::move(why));
}

std::string host_watch::look_at_type(time_point now, const registry::sessions& nodes,
                                     type_state& type, const host_set& hosts) const {
  if (hosts != type.hosts)
    on_change(now, nodes, type, hosts);
  std::string why = "its hosts or the leader have just changed";
  for (const auto& [id, is_drained] : hosts) {
    const auto& host = *nodes.find(id);
    // After the limit, a drain that never ends must not take the wait from later changes.
    if (is_drained && host.hosted.size() + host.outgoing.size() > 0 && now < type.unrest_limit) {
      type.calm_from = now + wait_;
      why = "the drain of node " + host.name + " has not finished";
    }
  }
  if (now >= type.deploy_limit)
    return {};
  if (now < type.deploy_ends)
    return "its hosts run different builds, as in a deploy";
  return now < std::min(type.calm_from, type.unrest_limit) ? why : "";
}

// A deploy brings a new build, or takes hosts away while a type has two builds. A canary that stays
// does neither, so hosts that join beside it wait only as long as usual.
void host_watch::on_change(time_point now, const registry::sessions& nodes, type_state& type,
                           const host_set& hosts) const {
  if (now >= std::max(type.calm_from, type.deploy_ends)) {
    type.unrest_limit = now + longest_unrest * wait_;
    type.deploy_limit = now + longest_deploy * wait_;
  }
  type.calm_from = now + wait_;
  std::set<std::string> builds;
  for (const auto& [id, is_drained] : hosts)
    if (!is_drained)
      builds.insert(build_of_host(*nodes.find(id)));
  if (builds.size() < 2) {
    // The last host of the deploy is still to come.
    if (now < std::exchange(type.deploy_ends, now))
      type.unrest_limit = now + longest_unrest * wait_;
  } else if (!std::ranges::includes(type.builds, builds)
             || !std::ranges::includes(hosts, type.hosts)) {
    type.deploy_ends = now + deploy_step * wait_;
  }
  type.builds = std::move(builds);
  type.hosts = hosts;
}

} // namespace paxtor::session
