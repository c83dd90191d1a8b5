#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "test/sim/finding.hpp"
#include "test/sim/session_model.hpp"

namespace paxtor::sim {

/// What a guardian says of a process that a singleton has crashed.
inline constexpr const char* crashed_by_singleton = "killed by signal 6 (SIGABRT)";

/// Judges the supervision of singletons from the log's commands and orders alone:
/// - R5: a failed start is tried on another host, and a drain halts when a move fails.
/// - R9: a singleton that has crashed two hosts in a row is not started for 30 s. A crash is what
///   a report says, and no singleton is quarantined without one. A stop or an erase does not end a
///   quarantine.
/// - R10: an always-on singleton is never forgotten, and waits only while no node can host it.
///
/// Where the log does not show enough, it demands nothing.
class supervision_checker {
public:
  /// REQUIRES: every command behind an old log, in order. `sessions` has seen this one.
  /// `was_reaped`: before it, the registry had finished the end of every session (S5).
  [[nodiscard]] verdict applied(const registry::command& command, const registry::outcome& out,
                                const session_model& sessions, bool was_reaped = true);
  /// B1: a `begin` entry gives the orders that were held back. A stop before it still holds.
  [[nodiscard]] verdict began(const registry::outcome& out) { return ordered(out, true); }
  [[nodiscard]] verdict looks(const registry::machine& state, const session_model& sessions) const;

private:
  struct record {
    registry::singleton_spec spec;
    std::uint64_t schema = 0; ///< of its saved state
    session_id host;          ///< not valid(): it has none
    token grant;
    bool stopping = false;
    std::set<session_id> failed_on;
    /// The drained node that it is leaving.
    session_id leaves;
    /// A report says that it has crashed its present host.
    bool reported = false;
    /// The end of its last host may count against it.
    bool blamable = false;
    unsigned crashes = 0;
    std::uint64_t crashed_ms = 0;
  };

  /// The record that a host's report is about, or null if the report is old.
  [[nodiscard]] record* find(const registry::origin& from, const term& name, token grant);
  [[nodiscard]] verdict ordered(const registry::outcome& out, bool begins);
  void on_command(const registry::command& command, bool stop_keeps_quarantine);
  void on_session_end(const registry::session_closed& end, std::uint64_t culprit_hash);
  [[nodiscard]] verdict on_start_order(session_id host, const registry::start_singleton& order,
                                       bool begins);
  [[nodiscard]] verdict on_hand_over(session_id host, const registry::hand_over& order);
  [[nodiscard]] verdict after_failed_start(const term& name, const record& failed,
                                           const session_model& sessions);

  std::map<term, record> records_;
  std::map<term, registry::singleton_spec> always_on_;
  /// Sessions whose drain has halted, with the names of their nodes.
  std::map<session_id, std::string> halted_;
  std::uint64_t clock_ms_ = 0;
};

} // namespace paxtor::sim
