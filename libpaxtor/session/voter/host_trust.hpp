#pragma once

/// \file
/// R22: which hosts have earned their part in the automatic rebalance.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/voter/growing_pause.hpp"
#include "libpaxtor/session/wire/address_probe.hpp"

namespace paxtor::registry {

struct balance_view;

} // namespace paxtor::registry

namespace paxtor::session {

/// Owned by `balancer`. All its times count from its first look, so a new leader begins anew.
class host_trust {
public:
  /// A host that keeps crashing waits so many times as long as a new one.
  static constexpr int crash_wait_factor = 10;
  /// Each further crash doubles that wait, but only so often.
  static constexpr std::uint64_t max_doublings = 3;
  static constexpr std::chrono::seconds probe_every{30};
  static constexpr std::chrono::seconds repeat_failed_probe_after{2};
  /// So many probes must fail in a row for a warning. A host that just exits fails one.
  static constexpr unsigned failed_probes_to_warn = 3;

  /// A host that has a type whose singletons the leader may move.
  struct host {
    std::vector<std::string> types;
    /// It has run for long enough from then on.
    time_point proven_at;
    bool keeps_crashing = false;
    time_point next_probe;
    /// nullopt: no probe has ended yet.
    std::optional<std::string> probe_problem{};
    unsigned failed_probes = 0;
    growing_pause pause{};
    std::string failure{};
  };

  /// `wait`: the option `rebalance_after`.
  explicit host_trust(duration wait) : wait_(wait) {}

  /// Costs O(sessions).
  void look(time_point now, const registry::balance_view& view);
  /// The driver answers each with `on_probed`. One that it drops is repeated.
  [[nodiscard]] std::vector<address_probe> take_probes() { return std::exchange(probes_, {}); }
  void on_probed(time_point now, const probe_result& result);

  [[nodiscard]] const std::map<session_id, host>& hosts() const { return hosts_; }
  /// These neither give nor get singletons.
  [[nodiscard]] const std::set<session_id>& left_out() const { return left_out_; }
  /// For people: what is wrong with this host, and what to do. Empty: nothing, or it is only new.
  [[nodiscard]] std::string trouble(time_point now, const registry::balance_view& view,
                                    session_id node) const;

private:
  void note_setback(time_point now, const registry::balance_view& view);

  duration wait_;
  std::map<session_id, host> hosts_;
  std::set<session_id> left_out_;
  /// Sessions up to this one have been looked at.
  session_id newest_;
  std::optional<std::uint64_t> setbacks_;
  std::vector<address_probe> probes_;
};

} // namespace paxtor::session
