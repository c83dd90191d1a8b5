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

founding::founding(const lease_options& leases, time_point now)
    : leases_(leases), options_(leases.founding), started_(now) {}

void founding::applied(const registry::standing& standing) {
  standing_ = standing;
  if (proposed_ != standing.phase)
    proposed_.reset();
}

bool founding::has_work() const {
  if (options_.level == 0 || proposed_)
    return false;
  if (standing_.phase == cluster_phase::serving)
    return standing_.level > 0 && standing_.last.value < options_.token_floor;
  return true;
}

bool founding::must_wait() const {
  return standing_.phase == cluster_phase::restored
         || (standing_.phase == cluster_phase::founded && !options_.first_start);
}

bool founding::admits_sessions() const {
  // Nodes join while the cluster waits, so that they can ask why it does.
  return options_.level == 0 || standing_.phase == cluster_phase::serving || must_wait()
         || (standing_.phase == cluster_phase::blank && stays_at_level_0_);
}

std::optional<paxos::entry> founding::next(time_point now, std::uint64_t unix_ms, ballot epoch,
                                           const voter_levels& voters) {
  if (!has_work())
    return std::nullopt;
  auto entry = standing_.level == 0 ? set_level(now, epoch, voters) : begin(now, unix_ms);
  if (entry)
    proposed_ = standing_.phase;
  return entry;
}

std::optional<paxos::entry> founding::set_level(time_point now, ballot epoch,
                                                const voter_levels& voters) {
  const bool legacy = standing_.phase == cluster_phase::legacy;
  if (stays_at_level_0_)
    return std::nullopt;
  const auto level = canary("FOUNDED_ABOVE_A_VOTER") ? options_.level : voters.lowest;
  if (level == 0) {
    stays_at_level_0_ = !legacy;
    notice(legacy ? "the data of this cluster needs a migration, but a voter runs Paxtor 0.1.0: "
                    "upgrade all voters"
                  : "a voter runs Paxtor 0.1.0, so this new cluster grants at once and starts its "
                    "fencing tokens at 1");
    return std::nullopt;
  }
  // All founders were up a moment ago. A voter of a legacy cluster may have been down for long,
  // and its build cannot link with this one.
  if (!legacy && !voters.unheard.empty()) {
    if (now - started_ > leases_.expire_after())
      notice("this new cluster has to hear from each of its voters once more: start "
             + join_text(voters.unheard, ", "));
    return std::nullopt;
  }
  if (legacy)
    notice("migrating the data of an earlier Paxtor: entries and strict locks are kept, and the "
           "feature level is raised");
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
  needs_floor_ = !base && options_.token_floor <= standing_.last.value;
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
