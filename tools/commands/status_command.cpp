/// `paxtor status`: the cluster at a glance.

#include <cstring>
#include <iostream>
#include <map>

#include <CLI/CLI.hpp>

#include "actors/node/cluster_report.hpp"
#include "libpaxtor/registry/level.hpp"
#include "net/transport/tls.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

#include <unistd.h>

namespace paxtor::tools {

namespace {

/// As "0.9.0 on c; 0.10.0 on a, b".
std::string show_versions(const std::map<std::string, std::string>& versions) {
  constexpr std::size_t most_named = 8;
  const auto is_earlier = [](const std::string& left, const std::string& right) {
    return ::strverscmp(left.c_str(), right.c_str()) < 0;
  };
  std::map<std::string, std::vector<std::string>, decltype(is_earlier)> nodes;
  for (const auto& [node, version] : versions)
    nodes[version].push_back(node);
  std::vector<std::string> parts;
  for (const auto& [version, names] : nodes)
    parts.push_back(version + " on "
                    + (names.size() <= most_named ? join_text(names, ", ")
                                                  : std::to_string(names.size()) + " nodes"));
  return join_text(parts, "; ");
}

int run_status(const query_args& args, std::chrono::milliseconds patience) {
  const auto node = join_for_command(args.given, "status");
  const auto report = actors::ask_status(node->system(), node->api(), node->options().cluster,
                                         {.patience = patience, .is_command = true});
  if (!report)
    throw failure{report.error()};
  if (args.given.json) {
    print_json(*report);
    return exit_ok;
  }
  const auto& local = report->asker;
  const auto& counts = report->counts;
  const auto& log = report->voters;
  std::vector<std::string> voter_names;
  for (const auto& voter : log.voters)
    voter_names.push_back(voter.node);
  const style look{STDOUT_FILENO};
  const auto row = [&](const char* label, const std::string& value) {
    std::cout << look.dim(pad(label, 11)) << printable(value) << '\n';
  };
  row("cluster", report->cluster + " (id " + std::to_string(local.cluster_id) + ")");
  row("leader", show(report->leader));
  row("voters", join_text(voter_names, ", "));
  row("nodes", std::to_string(report->nodes) + " (and this command)");
  row("versions", show_versions(report->versions));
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
  if (!counts.rebalance.empty())
    row("rebalance", counts.rebalance);
  row("entries", std::to_string(counts.entries));
  row("state", show_state_usage(counts) + ", alarms: " + std::to_string(counts.alarms));
  for (const auto& copy : report->catching_up)
    row("catch-up", copy);
  row("log", "at index " + std::to_string(counts.last_index) + ", epoch "
               + std::to_string(counts.round) + "." + std::to_string(counts.leader));
  if (local.certificate_left) {
    const auto days = std::chrono::floor<std::chrono::days>(*local.certificate_left).count();
    row("tls", node->options().tls_certificate + " expires in " + std::to_string(days) + " days"
                 + (days < net::warn_days ? ": renew it" : ""));
  }
  if (report->require_operator)
    row("rights", "operators' calls need an operator's certificate");
  for (const auto& warning : report->warnings)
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
