#include "actors/node/cluster_warnings.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "actors/common/report_text.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/cells/stuck_text.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::actors {

namespace {

/// One line for each of the first few nodes whose time of day is far from the leader's.
std::vector<std::string> clock_warnings(const member_list& list) {
  constexpr std::chrono::seconds far_clock{5};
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

/// One line for each cause, so that an outage does not hide a bug. The rarest come first.
std::vector<std::string>
stuck_warnings(const std::map<std::string, key_warnings::stuck_senders>& by_cause) {
  constexpr std::size_t max_causes = 10;
  std::vector<std::pair<std::string, key_warnings::stuck_senders>> causes{by_cause.begin(),
                                                                          by_cause.end()};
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

/// The part of a restart of all voters that grows with what they hold in memory. Each cost is
/// twice the processor time measured for reading and restoring a snapshot with short keys: voters
/// may share cores, or load a second snapshot from a voter that was ahead.
std::chrono::milliseconds time_to_load(const cluster_counts& counts) {
  constexpr std::uint64_t us_per_lock = 3;
  constexpr std::uint64_t us_per_waiter = 12;
  constexpr std::uint64_t us_per_singleton = 7;
  constexpr std::uint64_t us_per_entry = 3;
  const auto us = counts.locks * us_per_lock + counts.waiters * us_per_waiter
                  + counts.names * us_per_singleton + counts.entries * us_per_entry;
  return std::chrono::milliseconds{us / 1000};
}

} // namespace

std::vector<std::string> restart_warnings(const cluster_counts& counts, const member_list& nodes) {
  // A lease bears an outage of 70 % of its ttl. The rest of that is for the election and the log.
  constexpr int ttls_per_load = 3;
  const auto load = time_to_load(counts);
  auto shortest = ttls_per_load * load;
  const std::string* node = nullptr;
  for (const auto& member : nodes.members)
    if (member.locks + member.singletons > 0 && member.ttl.value_or(shortest) < shortest) {
      shortest = member.ttl.value_or(shortest);
      node = &member.node;
    }
  if (node == nullptr)
    return {};
  const auto enough = std::chrono::ceil<std::chrono::seconds>(ttls_per_load * load);
  return {
    "if all voters restart at once, they need about " + show_duration(load)
    + " to load the locks, singletons and entries, so node " + *node + " with its ttl of "
    + duration_text(shortest) + " may lose its lease: "
    + (enough <= session::max_ttl ? "raise the ttl to " + duration_text(enough) + ", or " : "")
    + "spread the keys over several clusters"};
}

std::vector<std::string> node_warnings(const member_list& nodes, const voter_set& voters) {
  std::vector<std::string> warnings;
  for (const auto& voter : voters.voters)
    if (!voter.alive)
      warnings.push_back("voter " + voter.node + " does not answer: see paxtor members");
  if (voters.needs_token_floor_above)
    warnings.push_back(token_floor_warning(*voters.needs_token_floor_above));
  std::ranges::move(clock_warnings(nodes), std::back_inserter(warnings));
  std::ranges::move(disk_warnings(voters), std::back_inserter(warnings));
  return warnings;
}

std::vector<std::string> count_warnings(const cluster_counts& counts) {
  auto warnings = counts.host_warnings;
  if (counts.quarantined > 0)
    warnings.push_back("singletons in quarantine: " + std::to_string(counts.quarantined)
                       + "; paxtor names lists them");
  if (counts.waiting_for_host > 0)
    warnings.push_back("singletons that should run, but run nowhere: "
                       + std::to_string(counts.waiting_for_host) + "; paxtor names lists them");
  if (!counts.imbalance.empty())
    warnings.push_back(counts.imbalance);
  if (counts.state_bytes > counts.state_quota / 5 * 4)
    warnings.push_back("the saved state is near or at its quota: " + show_state_usage(counts)
                       + "; see paxtor state list --largest 10, and paxtor state quota");
  if (counts.unreadable_states > 0)
    warnings.push_back("singletons whose saved schema no host reads: "
                       + std::to_string(counts.unreadable_states)
                       + "; deploy a release that does, and see paxtor state list --no-host");
  if (counts.unfinished_imports > 0)
    warnings.push_back("singletons whose import has not finished: "
                       + std::to_string(counts.unfinished_imports)
                       + "; if no paxtor state import is running, run it again with the same file");
  if (is_overdue(counts.next_alarm))
    warnings.push_back("an alarm is overdue by " + show_age(counts.next_alarm)
                       + "; paxtor state list --overdue shows which");
  return warnings;
}

void key_warnings::add(const stored_state& state) {
  constexpr std::size_t max_named = 5;
  if (state.near_limit && near_limit_.size() < max_named)
    near_limit_.push_back(to_string(state.kind) + " " + shortened(state.key)
                          + ": it has more than 80 % of its size limit");
  for (const auto& cause : registry::causes_in(state.stuck))
    if (auto& senders = by_cause_[cause]; senders.count++ == 0)
      senders.first = state.key;
}

std::vector<std::string> key_warnings::lines(const cluster_counts& counts, bool is_complete) const {
  auto result = near_limit_;
  if (counts.states_near_limit > result.size() || !is_complete)
    result.emplace_back("more keys have such warnings: see paxtor state list --warnings");
  std::ranges::move(stuck_warnings(by_cause_), std::back_inserter(result));
  return result;
}

} // namespace paxtor::actors
