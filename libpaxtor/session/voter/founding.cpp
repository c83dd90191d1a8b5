#include "libpaxtor/session/voter/founding.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::session {

using registry::cluster_phase;

founding::founding(const lease_options& leases, time_point now, std::uint64_t formed_level)
    : leases_(leases), options_(leases.founding), started_(now), formed_level_(formed_level) {}

void founding::applied(const registry::standing& standing) {
  if (standing.level != standing_.level || standing.phase != standing_.phase)
    proposed_ = false;
  // B2: a floor that the restored data has passed is left over from an earlier time. That is judged
  // once, because the entries of the wait may pass a good floor too.
  if (standing.phase == cluster_phase::restored && standing_.phase != cluster_phase::restored
      && options_.token_floor <= standing.last.value)
    options_.token_floor = 0;
  standing_ = standing;
}

bool founding::has_work() const {
  return !proposed_
         && (is_level_old() || standing_.phase != cluster_phase::serving
             || standing_.last.value < options_.token_floor);
}

bool founding::must_wait() const {
  return standing_.phase == cluster_phase::restored
         || (standing_.phase == cluster_phase::founded && !options_.first_start);
}

bool founding::admits_sessions() const {
  if (is_level_old() && !canary("SERVES_AT_OLD_LEVEL"))
    return false;
  // Nodes join while the cluster waits, so that they can ask why it does.
  return standing_.phase == cluster_phase::serving || must_wait();
}

std::optional<paxos::entry> founding::next(time_point now, std::uint64_t unix_ms, ballot epoch,
                                           const voter_levels& voters) {
  if (!has_work())
    return std::nullopt;
  auto entry = is_level_old() ? set_level(now, epoch, voters) : begin(now, unix_ms);
  proposed_ = entry.has_value();
  return entry;
}

std::optional<paxos::entry> founding::set_level(time_point now, ballot epoch,
                                                const voter_levels& voters) {
  const bool is_new = standing_.phase == cluster_phase::blank;
  // A founder may run another build by now. If it stays silent, what it told at formation counts.
  if (is_new && !voters.all_reported && now - started_ <= leases_.expire_after())
    return std::nullopt;
  const auto lowest = voters.all_reported ? voters.lowest : std::min(voters.lowest, formed_level_);
  // Only an operator takes an old cluster beyond the level that the previous release applies.
  const auto founders = canary("FOUNDED_ABOVE_A_VOTER") ? registry::newest_level : lowest;
  const auto level = std::max(registry::oldest_served_level, is_new ? founders : 0);
  const bool legacy = standing_.phase == cluster_phase::legacy;
  if (legacy)
    notice("migrating the data of an earlier Paxtor: entries and strict locks are kept, and the "
           "feature level is raised");
  else if (!is_new)
    notice("raising the feature level from " + std::to_string(standing_.level) + " to "
           + std::to_string(level) + ": every voter and standby now needs Paxtor 0.9.0 or later");
  // S8: `ttl_guard` has seen to it that no lease from below level 2 is longer than this ttl.
  const registry::command command =
    registry::set_level{level, epoch, legacy, logged_ms(leases_.ttl)};
  return paxos::entry{paxos::entry_kind::command, encode(command)};
}

std::optional<std::uint64_t> founding::base_by_clock(time_point now, std::uint64_t unix_ms) const {
  const auto as_token = [](std::uint64_t time_ms) {
    return std::min(time_ms, max_token_base / 1000) * 1000;
  };
  if (standing_.phase == cluster_phase::serving || canary("TOKENS_START_AT_ONE"))
    return 0;
  // No cluster decides a million entries a second, so its indexes never gain on the clock.
  if (standing_.phase != cluster_phase::restored || canary("TOKENS_FOLLOW_THE_CLOCK"))
    return as_token(unix_ms);
  // Tokens that were ahead of the clock at the backup are at most as far ahead now.
  const auto last = standing_.last.value;
  const auto then = standing_.restored_time_ms != 0 ? as_token(standing_.restored_time_ms) : last;
  const auto lead = last - std::min(last, then);
  // The time at this voter's start counts. A clock that passes the backup's last token while the
  // voter waits has not passed the tokens that were granted after the backup.
  const auto at_start = unix_ms - std::min(unix_ms, logged_ms(now - started_));
  if (as_token(at_start) + lead <= last || as_token(unix_ms) + lead > max_token_base)
    return std::nullopt;
  return as_token(unix_ms) + lead;
}

std::optional<std::uint64_t> founding::needs_floor_above() const {
  return needs_floor_ ? std::optional{standing_.last.value} : std::nullopt;
}

std::optional<paxos::entry> founding::begin(time_point now, std::uint64_t unix_ms) {
  const auto base = base_by_clock(now, unix_ms);
  needs_floor_ = !base && options_.token_floor == 0;
  if (needs_floor_) {
    notice("this restored cluster grants nothing, because this machine's clock is behind the "
           "restored data, and fencing tokens could repeat: correct the clock if it is wrong, or "
           "else restart the voters with --token-floor above the old cluster's last token ('paxtor "
           "status' suggests one)");
    return std::nullopt;
  }
  const auto old_ttl = logged_ttl(canary("RESTORE_FORGETS_TTL") ? 0 : standing_.ttls.longest_ms);
  const auto lease = leases_.expire_after(std::max(leases_.longest_ttl(), old_ttl));
  if (must_wait() && now - started_ <= lease) {
    notice("this cluster is new: it grants nothing for up to "
           + duration_text(std::chrono::duration_cast<std::chrono::milliseconds>(lease))
           + ", until the leases of an earlier cluster have ended"
           + (standing_.phase == cluster_phase::founded
                ? " (--first-start says that there was none)"
                : ""));
    return std::nullopt;
  }
  const index first{std::max(base.value_or(0), options_.token_floor)};
  return paxos::entry{paxos::entry_kind::begin, encode(first)};
}

void founding::notice(std::string text) {
  if (text != last_notice_)
    notices_.push_back(text);
  last_notice_ = std::move(text);
}

std::vector<std::string> founding::take_notices() {
  return std::exchange(notices_, {});
}

} // namespace paxtor::session
