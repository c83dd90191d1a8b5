/// `paxtor status`: the cluster at a glance.

#include <algorithm>
#include <iostream>
#include <iterator>
#include <map>

#include <CLI/CLI.hpp>

#include "actors/config/plan.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/registry/stuck_text.hpp"
#include "net/transport/tls.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

#include <unistd.h>

namespace paxtor::tools {

namespace {

using nlohmann::json;

/// The version of Paxtor on each node but this command's own, by the node's name.
std::map<std::string, std::string> versions_of(const member_list& nodes, const std::string& own) {
  std::map<std::string, std::string> result;
  for (const auto& node : nodes.members) {
    const auto label = node.labels.find(registry::version_label);
    if (node.open && node.node != own)
      result.emplace(node.node, label != node.labels.end() ? label->second : "0.1.0");
  }
  return result;
}

/// As "0.1.0 on c; 0.2.0 on a, b".
std::string show_versions(const std::map<std::string, std::string>& versions) {
  constexpr std::size_t most_named = 8;
  std::map<std::string, std::vector<std::string>> nodes;
  for (const auto& [node, version] : versions)
    nodes[version].push_back(node);
  std::vector<std::string> parts;
  for (const auto& [version, names] : nodes)
    parts.push_back(version + " on "
                    + (names.size() <= most_named ? join_text(names, ", ")
                                                  : std::to_string(names.size()) + " nodes"));
  return join_text(parts, "; ");
}

/// One line for each node whose settings put the cluster at risk.
std::vector<std::string> cluster_warnings(const member_list& list) {
  std::vector<std::string> result;
  for (const auto& member : list.members)
    if (member.open && member.labels.contains(actors::data_dir_label))
      result.push_back(actors::data_dir_warning(member.node));
  return result;
}

/// S6: the running voters that have `require_operator`, and those that do not.
std::pair<std::vector<std::string>, std::vector<std::string>>
split_by_rights(const member_list& list, const std::vector<std::string>& voters) {
  std::vector<std::string> with;
  std::vector<std::string> without;
  for (const auto& member : list.members)
    if (member.open && std::ranges::find(voters, member.node) != voters.end())
      (member.labels.contains(actors::require_operator_label) ? with : without)
        .push_back(member.node);
  return {with, without};
}

/// Clocks that differ by more than this are reported.
constexpr std::chrono::seconds far_clock{5};

/// One line for each of the first few nodes whose time of day is far from the leader's.
std::vector<std::string> clock_warnings(const member_list& list) {
  constexpr std::size_t most_named = 8;
  std::vector<std::string> result;
  std::size_t far = 0;
  for (const auto& member : list.members) {
    const auto offset = member.clock_offset.value_or(std::chrono::milliseconds{0});
    if (abs(offset) > far_clock && ++far <= most_named)
      result.push_back("the clock of node " + member.node + " is " + show_duration(abs(offset))
                       + (offset.count() > 0 ? " ahead of" : " behind")
                       + " the leader's: correct the one that is wrong");
  }
  if (far > most_named)
    result.push_back("the clocks of " + std::to_string(far - most_named)
                     + " more nodes are far from the leader's: see paxtor members --json");
  return result;
}

/// D5: one line for each voter whose disk holds back the saved state.
std::vector<std::string> disk_warnings(const voter_set& all) {
  std::vector<std::string> result;
  for (const auto& voter : all.voters)
    if (voter.room != disk_room::enough)
      result.push_back("the disk of voter " + voter.node + " has only "
                       + show_size(voter.disk_free.value_or(0)) + " free, so the saved state "
                       + (voter.room == disk_room::low ? "takes no new keys" : "may not grow")
                       + ": enlarge that disk, or erase state");
  return result;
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

/// B2: what to do about a restored cluster that cannot tell how high the old tokens are.
std::string token_floor_warning(std::uint64_t last_known) {
  // As many tokens as 100,000 entries a second use in about four months.
  constexpr std::uint64_t generous = 1'000'000'000'000;
  return "the leader's clock is behind the restored data, so fencing tokens could repeat: correct "
         "the clock if it is wrong, or else restart the voters with a floor above the old "
         "cluster's "
         "last token, such as --token-floor "
         + std::to_string(std::min(last_known + generous, session::max_token_base));
}

/// The singletons whose messages are stuck for one cause.
struct stuck_senders {
  std::size_t count = 0;
  std::string first;
};

/// One line for each cause, so that an outage does not hide a bug. The rarest come first.
std::vector<std::string> stuck_warnings(const std::map<std::string, stuck_senders>& by_cause) {
  constexpr std::size_t max_causes = 10;
  std::vector<std::pair<std::string, stuck_senders>> causes{by_cause.begin(), by_cause.end()};
  std::ranges::stable_sort(causes, {}, [](const auto& cause) { return cause.second.count; });
  std::vector<std::string> lines;
  for (std::size_t i = 0; i < causes.size(); ++i) {
    const auto& [cause, senders] = causes[i];
    // The commonest cause is never left out.
    if (i + 1 < max_causes || i + 1 == causes.size())
      lines.push_back(
        "stuck messages of " + shortened(senders.first)
        + (senders.count > 1 ? " and " + std::to_string(senders.count - 1) + " more" : "") + ": "
        + cause);
  }
  if (!causes.empty())
    lines.push_back((causes.size() > max_causes ? "stuck messages have more causes; " : "")
                    + std::string{"paxtor messages --summary shows what waits, and why"});
  return lines;
}

/// Names the first few keys that are near their limit, and the causes of stuck messages.
std::vector<std::string> key_warnings(client& node, const cluster_counts& counts,
                                      std::chrono::milliseconds patience) {
  constexpr std::size_t max_named = 5;
  constexpr std::size_t max_looked_at = 10'000;
  std::vector<std::string> lines;
  if (counts.states_near_limit + counts.stuck_outboxes == 0
      || counts.level < registry::extended_cells_level)
    return lines;
  std::map<std::string, stuck_senders> by_cause;
  const auto add = [&](const stored_state& state) {
    if (state.near_limit && lines.size() < max_named)
      lines.push_back(to_string(state.kind) + " " + shortened(state.key)
                      + ": it has more than 80 % of its size limit");
    for (const auto& cause : registry::causes_in(state.stuck))
      if (auto& senders = by_cause[cause]; senders.count++ == 0)
        senders.first = state.key;
  };
  bool is_complete = true;
  for (const auto kind : {state_kind::singleton, state_kind::lock}) {
    list_options which{.limit = registry::max_listed, .deadline = patience, .warnings = true};
    std::size_t looked_at = 0;
    do {
      const auto page = ask_cluster<state_list>(
        node, patience, [&](auto* self) { return node.api().list_states(self, kind, which); });
      std::ranges::for_each(page.states, add);
      looked_at += page.states.size();
      which.after = page.next;
    } while (!which.after.empty() && looked_at < max_looked_at);
    is_complete = is_complete && which.after.empty();
  }
  if (counts.states_near_limit > lines.size() || !is_complete)
    lines.emplace_back("more keys have such warnings: see paxtor state list --warnings");
  std::ranges::move(stuck_warnings(by_cause), std::back_inserter(lines));
  return lines;
}

int run_status(const query_args& args, std::chrono::milliseconds patience) {
  const auto node = join_for_command(args.given, "status");
  const auto& api = node->api();
  const auto counts =
    ask_cluster<cluster_counts>(*node, patience, [&](caf::event_based_actor* self) {
      return api.counts(self, {.deadline = patience});
    });
  const auto local = api.status();
  const auto cluster_id = std::to_string(local.cluster_id);
  const auto& cluster_name = node->options().cluster;
  const auto log = ask_cluster<voter_set>(
    *node, patience, [&](auto* self) { return api.voters(self, {.deadline = patience}); });
  // Those that vote now, which the settings may not know.
  std::vector<std::string> voter_names;
  auto voters = json::array();
  for (const auto& voter : log.voters) {
    voter_names.push_back(voter.node);
    voters.push_back({{"name", voter.node}, {"address", voter.address}});
  }
  const auto members = ask_cluster<member_list>(
    *node, patience, [&](auto* self) { return api.members(self, {.deadline = patience}); });
  const auto versions = versions_of(members, api.node_name());
  const auto nodes = counts.sessions - 1; // without this command
  auto warnings = cluster_warnings(members);
  for (const auto& voter : log.voters)
    if (!voter.alive)
      warnings.push_back("voter " + voter.node + " does not answer: see paxtor members");
  if (log.needs_token_floor_above)
    warnings.push_back(token_floor_warning(*log.needs_token_floor_above));
  std::ranges::move(clock_warnings(members), std::back_inserter(warnings));
  if (counts.level >= registry::stored_cells_level)
    std::ranges::move(disk_warnings(log), std::back_inserter(warnings));
  const auto [guarded, unguarded] = split_by_rights(members, voter_names);
  const bool require_operator = !guarded.empty() && unguarded.empty();
  if (!guarded.empty() && !unguarded.empty())
    warnings.push_back("require_operator is off on " + join_text(unguarded, ", ")
                       + ": while such a voter leads, anybody can make operators' calls");
  const auto links = link_warnings_of(*node);
  warnings.insert(warnings.end(), links.lines.begin(), links.lines.end());
  if (counts.quarantined > 0)
    warnings.push_back("singletons in quarantine: " + std::to_string(counts.quarantined)
                       + "; paxtor names lists them");
  if (counts.waiting_for_host > 0)
    warnings.push_back("singletons that should run, but run nowhere: "
                       + std::to_string(counts.waiting_for_host) + "; paxtor names lists them");
  if (counts.state_bytes > counts.state_quota / 5 * 4)
    warnings.push_back("the saved state is near or at its quota: " + show_state_usage(counts)
                       + "; see paxtor state list --largest 10, and paxtor state quota");
  if (counts.unreadable_states > 0)
    warnings.push_back("singletons whose saved schema no host reads: "
                       + std::to_string(counts.unreadable_states)
                       + "; deploy a release that does, and see paxtor state list --no-host");
  std::ranges::move(key_warnings(*node, counts, patience), std::back_inserter(warnings));
  if (is_overdue(counts.next_alarm))
    warnings.push_back("an alarm is overdue by " + show_age(counts.next_alarm)
                       + "; paxtor state list --overdue shows which");
  if (args.given.json) {
    print_json({{"cluster", cluster_name},
                {"cluster_id", cluster_id},
                {"leader", local.leader.empty() ? json(nullptr) : json(local.leader)},
                {"voters", voters},
                {"members", nodes},
                {"level", counts.level},
                {"min_ttl_ms", json(log)["min_ttl_ms"]},
                {"max_ttl_ms", json(log)["max_ttl_ms"]},
                {"needs_token_floor_above", json(log)["needs_token_floor_above"]},
                {"versions", versions},
                {"certificate_left_ms", json(local)["certificate_left_ms"]},
                {"require_operator", require_operator},
                {"catching_up", copies_of(log)},
                {"warnings", warnings},
                {"outdated_voter_lists", links.outdated},
                {"counts", counts}});
    return exit_ok;
  }
  const style look{STDOUT_FILENO};
  const auto row = [&](const char* label, const std::string& value) {
    std::cout << look.dim(pad(label, 11)) << printable(value) << '\n';
  };
  row("cluster", cluster_name + " (id " + cluster_id + ")");
  row("leader", local.leader.empty() ? "-" : local.leader);
  row("voters", join_text(voter_names, ", "));
  row("nodes", std::to_string(nodes) + " (and this command)");
  row("versions", show_versions(versions));
  row("level", std::to_string(counts.level)
                 + (counts.level < registry::newest_level
                      ? " (when all voters are upgraded: paxtor members raise-level)"
                      : ""));
  if (log.min_ttl && log.max_ttl)
    row("ttl", "nodes may choose " + duration_text(*log.min_ttl)
                 + (log.min_ttl == log.max_ttl ? "" : " to " + duration_text(*log.max_ttl)));
  if (log.needs_token_floor_above)
    row("grants", "none: this restored cluster needs a token floor");
  else if (!counts.granting)
    row("grants", "none yet: this new cluster waits until an earlier one's leases have ended");
  row("locks",
      std::to_string(counts.locks) + " held, " + std::to_string(counts.waiters) + " waiting");
  row("names", std::to_string(counts.names) + " singletons");
  row("entries", std::to_string(counts.entries));
  if (counts.level > 0)
    row("state", show_state_usage(counts) + ", alarms: " + std::to_string(counts.alarms));
  for (const auto& copy : copies_of(log))
    row("catch-up", copy);
  row("log", "at index " + std::to_string(counts.last_index) + ", epoch "
               + std::to_string(counts.round) + "." + std::to_string(counts.leader));
  if (local.certificate_left) {
    const auto days = std::chrono::floor<std::chrono::days>(*local.certificate_left).count();
    row("tls", node->options().tls_certificate + " expires in " + std::to_string(days) + " days"
                 + (days < net::warn_days ? ": renew it" : ""));
  }
  if (require_operator)
    row("rights", "operators' calls need an operator's certificate");
  for (const auto& warning : warnings)
    row("warning", warning);
  flush_output();
  return exit_ok;
}

} // namespace

void add_status_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "status",
              "Show the leader, the voters, and counts of locks and singletons", run_status);
  add_query_flags(*sub, *args);
  sub->footer(
    "Example:\n  PAXTOR_VOTERS=a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803 paxtor status");
}

} // namespace paxtor::tools
