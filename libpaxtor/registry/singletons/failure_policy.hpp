#pragma once

/// \file
/// Decides where a singleton goes when it is wanted, cannot be started, ends, or loses its host:
/// failed starts (R5), quarantine (R9), always-on singletons (R10) and alarms (C5).
///
/// A policy is a function that changes nothing. `singleton_table` carries out its decision. All
/// voters must decide alike, so a released policy never changes: a new rule needs a feature level.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>

#include <paxtor/reports.hpp>

#include "libpaxtor/registry/singleton.hpp"
#include "libpaxtor/registry/singletons/host_end.hpp"

namespace paxtor::registry {

class sessions;

/// After so many deaths of its hosts in a row, a singleton is not started on yet another node.
inline constexpr std::uint64_t max_deaths = 2;
/// R10: an instance that has run this long is followed by the next without a pause. R9 at level 1:
/// a singleton is a suspect if its host dies within this time after its start.
inline constexpr std::uint64_t probation_ms = 10'000;
/// The first quarantine. It doubles with each further death, up to the longest.
inline constexpr std::uint64_t first_quarantine_ms = 30'000;
inline constexpr std::uint64_t longest_quarantine_ms = 1'800'000;
/// From level 2 on, a singleton's crashes are remembered this long after the last one.
inline constexpr std::uint64_t crash_memory_ms = 2 * longest_quarantine_ms;
/// A record with deaths is kept at least this long while its singleton does not run.
inline constexpr std::uint64_t dormant_ms = 600'000;
/// R10: the pause before an always-on singleton is tried again. It doubles, up to the longest.
inline constexpr std::uint64_t first_retry_ms = 1'000;
inline constexpr std::uint64_t longest_retry_ms = 30'000;
/// R5: how many hosts in a row are asked to start a singleton.
inline constexpr std::size_t max_hosts_tried = 16;

/// The events that a policy decides on.
namespace trigger {

/// A caller resolves a singleton that has no host and is not quarantined.
struct requested {
  /// As in `host_needs`. It does so only if no host has other room.
  bool takes_spare_room = false;
};
/// C5: a singleton that sleeps is due.
struct alarm_due {
  /// Hosts that have too many open start orders.
  std::span<const session_id> busy;
};
/// C5: a save has changed the wake time that had started it.
struct alarm_moved {};
/// B1: a new cluster begins to grant, and this singleton is `starting`.
struct granting_began {};
/// Its host has started it. It becomes `running` in any case, so the step must be `stay`.
struct started {};
struct start_failed {
  std::string_view error;
};
/// Its host reports that it has ended, for whatever reason.
struct exited {
  std::string_view reason;
};
/// R9: its host, or that host's guardian, says that its code has crashed. The step must be `stay`.
struct crash_reported {};
/// The session of its host ends in this entry. `host_reaped` follows, perhaps in a later one.
struct host_ended {
  host_end kind = host_end::harmless;
  /// The ttl that all nodes share at level 1. 0: unknown.
  std::uint64_t ttl_ms = 0;
};
/// S5: its host has ended, and it is this singleton's turn.
struct host_reaped {};
/// It is `unhosted`, and its time has come, a host may have come, or an operator restarts it.
struct pause_over {};
/// An operator ends its quarantine.
struct quarantine_lifted {};
/// It is quarantined for the silence of a node that is back.
struct silent_node_returned {};

using any = std::variant<requested, alarm_due, alarm_moved, granting_began, started, start_failed,
                         exited, crash_reported, host_ended, host_reaped, pause_over,
                         quarantine_lifted, silent_node_returned>;

} // namespace trigger

/// Tells the watchers of a singleton that it is gone. They watch it no more.
struct gone_notice {
  /// It could not be started. Otherwise a message that waits starts a new instance.
  bool failed = false;
  std::string reason;
};

/// What a policy may decide.
namespace next_step {

/// It keeps its state. Not allowed for a singleton that is `placing`, or that has left its host
/// (`start_failed`, `exited`, `host_reaped`).
struct stay {};
/// Answers only `host_ended`: it may have ended its host. `count_deaths` compares the suspects.
struct suspect {};
struct start {
  lifecycle::starting state;
  /// None: its watchers stay, and hear of the next instance.
  std::optional<gone_notice> notice{};
};
/// It becomes `unhosted`.
struct pause {
  unhosted_reason why = unhosted_reason::dormant;
  /// `waiting` ignores it.
  std::uint64_t duration_ms = 0;
  std::string problem{};
  gone_notice notice{};
};
/// Its record is erased (R6).
struct forget {
  gone_notice notice{};
};

using any = std::variant<stay, suspect, start, pause, forget>;

} // namespace next_step

struct policy_decision {
  struct history_event {
    event_kind kind;
    std::string detail;
  };

  next_step::any step;
  /// Replaces the record's.
  failure_record failures;
  std::optional<history_event> history{};
  /// If the singleton was on its way from another host, that move has failed with this error.
  std::optional<std::string> move_error{};
};

/// What a policy may know besides the record.
struct policy_context {
  const term& name;
  /// A singleton that has left its host no longer counts for any session's load.
  const sessions& hosts;
  /// Of its saved state.
  cell_format format{};
  /// The registry's clock.
  std::uint64_t now_ms = 0;
};

using failure_policy = policy_decision (*)(const singleton& record, const trigger::any& event,
                                           const policy_context& context);

/// The policy of a feature level. Levels 0 and 1 decide exactly as Paxtor 0.1.0 and 0.2.0 do.
[[nodiscard]] failure_policy policy_of_level(std::uint64_t level);

} // namespace paxtor::registry
