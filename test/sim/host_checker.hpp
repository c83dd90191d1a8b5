#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "libpaxtor/session/singleton/host.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

/// Judges the outputs of one node's session::host by what the manual promises, and by that node's
/// clock. It shares no code with the host.
/// - A stopped singleton is not restarted, and no restart comes before its back-off is over.
/// - An instance is passivated only after its idle timeout without a message, and not if its alarm
///   is due within that time.
/// - An instance with open requests is asked to exit only after the move timeout, and none is
///   killed for a move before that.
/// - A peer has its full time to let go.
/// - In the last quarter of a grace period, neither requests nor peers are waited for.
class host_checker {
public:
  explicit host_checker(const session::host_limits& limits) : limits_(limits) {}

  // -- what happens to instances ------------------------------------------------------------------
  void spawned(time_point now, const term& name, token grant, local_actor_id id,
               const session::singleton_times& times);
  void spawn_failed(time_point now, const term& name, token grant);
  void received(time_point now, local_actor_id id);
  void answered(local_actor_id id);
  void alarm_read(local_actor_id id, const session::alarm_reading& alarm);
  void exited(time_point now, local_actor_id id);
  void stopped(local_actor_id first_instance);
  void hurries_from(time_point last_quarter) {
    hurries_from_ = std::min(hurries_from_, last_quarter);
  }

  [[nodiscard]] verdict judge(time_point now, const session::host_output::any& output);

  /// The instance was asked to exit, and no peer had timed out. So no message may follow.
  [[nodiscard]] bool promised_no_loss(local_actor_id id) const { return lossless_.contains(id); }

private:
  struct singleton {
    session::singleton_times times;
    local_actor_id first_instance;
    time_point spawned_at;
    time_point received_at;
    std::size_t open_requests = 0;
    /// As of the last idle check. Negative if the alarm is overdue.
    std::optional<duration> alarm_in;
    unsigned failures = 0;
    time_point failed_at;
    std::optional<time_point> handing_over_since;
    bool is_passivated = false;
    bool is_offered = false;
    bool peer_timed_out = false;
    bool stopped = false;
    /// Its restart began with a load, so a hand-over since then does not prevent the spawn.
    bool loads = false;
  };
  using singleton_key = std::pair<term, token>;

  [[nodiscard]] singleton& of(local_actor_id id) { return all_.at(instances_.at(id)); }
  [[nodiscard]] verdict judge_restart(time_point now, const singleton_key& key) const;

  session::host_limits limits_;
  time_point hurries_from_ = time_point::max();
  std::map<singleton_key, singleton> all_;
  std::map<local_actor_id, singleton_key> instances_;
  std::set<local_actor_id> lossless_;
};

} // namespace paxtor::sim
