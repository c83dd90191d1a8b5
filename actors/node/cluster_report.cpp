#include "actors/node/cluster_report.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include <caf/scoped_actor.hpp>
#include <nlohmann/json.hpp>

#include "actors/client/call.hpp"
#include "actors/common/report_text.hpp"
#include "actors/config/plan.hpp"
#include "actors/node/cluster_activity.hpp"
#include "actors/node/cluster_warnings.hpp"
#include "actors/node/node.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// Waits for the answer to `request`. Returns its error, if it is one.
template <class Answer, class Request>
caf::error receive_into(Answer& out, Request request) {
  caf::error failure;
  request.receive([&](const Answer& answer) { out = answer; },
                  [&](const caf::error& error) { failure = error; });
  return failure;
}

/// Empty if the hub does not answer. `cluster::counters` would also wait for the voter's disk.
net::hub_counters hub_counters_of(caf::scoped_actor& self, const cluster& asker) {
  constexpr std::chrono::seconds patience{1};
  net::hub_counters counters;
  const auto& own = detail::call_sender::node_of(asker);
  if (const auto hub = own ? own->hub() : caf::actor{})
    (void)receive_into(counters, self->request(hub, patience, net::status_atom::value));
  return counters;
}

member_list without_node(member_list nodes, const std::string& name) {
  std::erase_if(nodes.members, [&name](const node_report& member) { return member.node == name; });
  return nodes;
}

/// The version of Paxtor on each node, by the node's name. A node's own labels may leave no room
/// for it.
std::map<std::string, std::string> versions_of(const member_list& nodes) {
  std::map<std::string, std::string> result;
  for (const auto& node : nodes.members) {
    const auto label = node.labels.find(registry::version_label);
    if (node.open)
      result.emplace(node.node, label != node.labels.end() ? label->second : "unknown");
  }
  return result;
}

/// S6: the running voters that have `require_operator`, and those that do not.
std::pair<std::vector<std::string>, std::vector<std::string>>
split_by_rights(const member_list& list, const voter_set& all) {
  std::vector<std::string> with;
  std::vector<std::string> without;
  for (const auto& member : list.members)
    if (member.open && std::ranges::count(all.voters, member.node, &voter_status::node) > 0)
      (member.labels.contains(require_operator_label) ? with : without).push_back(member.node);
  return {with, without};
}

/// D4: one line for each voter or standby that copies saved state.
std::vector<std::string> copies_of(const voter_set& all) {
  std::vector<std::string> result;
  for (const auto* list : {&all.voters, &all.standbys})
    for (const auto& one : *list)
      if (one.keys_copied)
        result.push_back(one.node + " has copied " + std::to_string(*one.keys_copied)
                         + (one.keys_to_copy ? " of " + std::to_string(*one.keys_to_copy) + " keys"
                                             : " changed keys")
                         + " from another voter");
  return result;
}

/// A failed query costs only the names of the keys, and not the report.
std::vector<std::string> ask_key_warnings(caf::scoped_actor& self, const cluster& asker,
                                          const cluster_counts& counts,
                                          const report_options& options) {
  if (counts.states_near_limit + counts.stuck_outboxes == 0)
    return {};
  const auto max_keys = options.is_command ? max_warned_keys_of_command : max_warned_keys_of_route;
  key_warnings found;
  bool is_complete = true;
  for (const auto kind : {state_kind::singleton, state_kind::lock}) {
    list_options which{
      .limit = registry::max_listed, .deadline = options.patience, .warnings = true};
    std::size_t keys_read = 0;
    do {
      state_list page;
      if (receive_into(page, asker.list_states(self, kind, which)))
        return found.lines(counts, false);
      for (const auto& state : page.states)
        found.add(state);
      keys_read += page.states.size();
      which.after = page.next;
    } while (!which.after.empty() && keys_read < max_keys);
    is_complete = is_complete && which.after.empty();
  }
  return found.lines(counts, is_complete);
}

/// A host that cannot be reached costs a second.
cluster_activity ask_busy_hosts(const cluster& asker, member_list nodes) {
  std::erase_if(nodes.members, [](const node_report& member) { return member.singletons == 0; });
  return gather_activity(asker, nodes);
}

std::vector<std::string> memory_warnings(const cluster_activity& activity) {
  constexpr std::size_t max_named = 10;
  std::vector<std::string> lines;
  std::size_t hosts = 0;
  for (const auto& [node, memory] : activity.memory)
    if (memory.is_short && ++hosts <= max_named)
      lines.push_back("memory is short on node " + node + " (" + show_size(memory.used) + " used, "
                      + show_size(memory.room)
                      + " free), so its longest queues refuse messages: add memory, or reduce the "
                        "load of the busiest keys in paxtor top");
  if (hosts > max_named)
    lines.push_back("more nodes whose memory is short: " + std::to_string(hosts - max_named));
  return lines;
}

std::vector<std::string> stall_warnings(const cluster_activity& activity) {
  constexpr std::size_t max_named = 10;
  std::vector<std::pair<std::string, stalled_key>> stalls;
  for (const auto& [name, type] : activity.types)
    stalls.insert(stalls.end(), type.stalled.begin(), type.stalled.end());
  std::ranges::stable_sort(stalls, &stalled_key::comes_before,
                           &std::pair<std::string, stalled_key>::second);
  std::vector<std::string> lines;
  for (const auto& [node, stall] : stalls)
    if (lines.size() < max_named)
      lines.push_back("singleton " + shortened(stall.key) + " on node " + node + " is stalled for "
                      + std::to_string(stall.seconds) + " s"
                      + (stall.in_handler ? " in a handler" : "")
                      + (stall.in_child ? " in a child" : "") + ": see paxtor why");
  return lines;
}

/// C20: the leader names a key that is held before any other that waits.
std::vector<std::string> ask_hold_warnings(caf::scoped_actor& self, const cluster& asker,
                                           const cluster_counts& counts,
                                           const report_options& options) {
  const auto name = term::parse(counts.waiting_key);
  lock_report found;
  if (!name || receive_into(found, asker.why(self, name->to_json(), {.deadline = options.patience}))
      || !found.singleton || found.singleton->problem != registry::held_problem)
    return {};
  return {"singleton " + shortened(found.key) + ": " + found.singleton->problem};
}

/// One line about the one-way durable messages that their receivers have refused lately.
std::vector<std::string> ask_refusal_warnings(caf::scoped_actor& self, const cluster& asker,
                                              const report_options& options) {
  using registry::record_order;
  constexpr std::chrono::minutes shown_for{15};
  const auto since =
    std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now()) - shown_for;
  const key refusals = nlohmann::json::parse(record_order::refusals_key);
  key_history found;
  if (receive_into(found,
                   asker.history(self, refusals, {.since = since, .deadline = options.patience})))
    return {};
  std::erase_if(found.orders, [](const event& order) {
    return !order.detail.starts_with(record_order::report_prefix);
  });
  if (found.orders.empty())
    return {};
  return {"durable messages that were refused in the last 15 minutes: at least "
          + std::to_string(found.orders.size())
          + "; see paxtor history paxtor.refusals. The latest: "
          + found.orders.front().detail.substr(record_order::report_prefix.size())};
}

} // namespace

caf::expected<members_report> ask_members(caf::actor_system& sys, const cluster& asker,
                                          const report_options& options) {
  // Hidden: an actor system that ends does not wait for it.
  caf::scoped_actor self{sys, true};
  const ask_options wait{.deadline = options.patience};
  members_report report;
  if (auto failure = receive_into(report.voters, asker.voters(self, wait)))
    return failure;
  if (auto failure = receive_into(report.nodes, asker.members(self, wait)))
    return failure;
  if (options.is_command)
    report.nodes = without_node(std::move(report.nodes), asker.node_name());
  auto links = hub_counters_of(self, asker);
  report.warnings = std::move(links.warnings);
  report.outdated_voter_lists = std::move(links.outdated_lists);
  return report;
}

caf::expected<status_report> ask_status(caf::actor_system& sys, const cluster& asker,
                                        const std::string& cluster_name,
                                        const report_options& options) {
  caf::scoped_actor self{sys, true};
  status_report report;
  const ask_options wait{.deadline = options.patience};
  if (auto failure = receive_into(report.counts, asker.counts(self, wait)))
    return failure;
  // With the command itself: in a cluster of one, only its clock shows that the leader's is wrong.
  const auto members = ask_members(sys, asker, {options.patience});
  if (!members)
    return members.error();
  report.cluster = cluster_name;
  report.asker = asker.status();
  report.voters = members->voters;
  const auto& voters = report.voters.voters;
  const auto leader = std::ranges::find_if(voters, &voter_status::leads);
  report.leader = leader != voters.end() ? leader->node : report.asker.leader;
  report.nodes = report.counts.sessions - (options.is_command ? 1 : 0);
  report.versions = versions_of(options.is_command ? without_node(members->nodes, asker.node_name())
                                                   : members->nodes);
  report.catching_up = copies_of(report.voters);
  report.outdated_voter_lists = members->outdated_voter_lists;

  const auto warn = [&report](const std::vector<std::string>& lines) {
    std::ranges::copy(lines, std::back_inserter(report.warnings));
  };
  warn(node_warnings(members->nodes, report.voters));
  const auto [guarded, unguarded] = split_by_rights(members->nodes, report.voters);
  report.require_operator = !guarded.empty() && unguarded.empty();
  if (!guarded.empty() && !unguarded.empty())
    warn({"require_operator is off on " + join_text(unguarded, ", ")
          + ": while such a voter leads, anybody can make operators' calls"});
  warn(members->warnings);
  // A route must not wait for a dead host. The dashboard has these keys from /api/v1/types.
  if (options.is_command) {
    const auto activity = ask_busy_hosts(asker, members->nodes);
    warn(memory_warnings(activity));
    warn(stall_warnings(activity));
  }
  warn(count_warnings(report.counts));
  warn(ask_hold_warnings(self, asker, report.counts, options));
  warn(restart_warnings(report.counts, members->nodes));
  warn(ask_key_warnings(self, asker, report.counts, options));
  warn(ask_refusal_warnings(self, asker, options));
  return report;
}

void to_json(nlohmann::json& out, const members_report& report) {
  out = report.nodes;
  const nlohmann::json voters = report.voters;
  for (const auto* field : {"voters", "standbys", "needs_token_floor_above"})
    out[field] = voters.at(field);
  out["warnings"] = report.warnings;
  out["outdated_voter_lists"] = report.outdated_voter_lists;
}

void to_json(nlohmann::json& out, const status_report& report) {
  using nlohmann::json;
  out = {{"cluster", report.cluster},
         {"leader", report.leader.empty() ? json(nullptr) : json(report.leader)},
         {"voters", json::array()},
         {"members", report.nodes},
         {"level", report.counts.level},
         {"versions", report.versions},
         {"require_operator", report.require_operator},
         {"catching_up", report.catching_up},
         {"warnings", report.warnings},
         {"outdated_voter_lists", report.outdated_voter_lists},
         {"counts", report.counts}};
  for (const auto& voter : report.voters.voters)
    out["voters"].push_back({{"name", voter.node}, {"address", voter.address}});
  const json voters = report.voters;
  for (const auto* field : {"min_ttl_ms", "max_ttl_ms", "needs_token_floor_above"})
    out[field] = voters.at(field);
  const json asker = report.asker;
  for (const auto* field : {"node", "cluster_id", "slow_starts", "certificate_left_ms"})
    out[field] = asker.at(field);
}

} // namespace paxtor::actors
