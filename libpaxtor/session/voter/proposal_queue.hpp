#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/voter/service_io.hpp"

namespace paxtor::session {

/// Puts all of the leader's commands into one order, and delays those that nobody waits for.
///
/// A command alone in the log costs a write and a round of messages. The next command would wait
/// for those, and it is often the next lock of the key that was released, or the release of the key
/// that was asked for. So such a command goes along with the next one, or with the next tick.
///
/// I62 A release is delayed only while this voter leads and nobody is known to wait for a lock. An
///     acquire is delayed only while one of its keys has another owner for sure. No later command
///     leaves before a delayed one.
class proposal_queue {
public:
  /// With one more delayed command, all are proposed.
  static constexpr std::size_t max_delayed = 256;
  /// Contended keys that are known here at a time. Acquires of other keys are not delayed.
  static constexpr std::size_t max_contended = 1024;

  explicit proposal_queue(service_io& io) : io_(io) {}

  /// Proposes the delayed commands, and then a command of the leader's own.
  void propose(const registry::command& command);

  /// Proposes or delays a node's command. `bytes` is its encoding. `deferrable`: the node allows
  /// that this command waits for a tick.
  void submit(node_id from, registry::command command, std::string bytes, bool deferrable = false);

  /// Proposes the delayed commands.
  void flush();

  void begin_epoch();
  void on_lock_wanted(const registry::lock_wanted& event);
  /// `waiting`: the acquires that wait for a lock, as far as the log is applied.
  void on_applied(std::uint64_t waiting);
  /// The proposer did not take this command.
  void on_refused(const registry::command& command);

  /// True if all that was proposed in this epoch is decided.
  void log_is_idle(bool idle) { log_idle_ = idle; }

  /// Checks I62.
  void check() const;

private:
  enum class delay : std::uint8_t {
    none,
    release, ///< a lock's owner has ended
    waiter,  ///< an acquire that can only be queued
    start    ///< R18: the report of a start whose caller has asked the host
  };

  /// A contended key, and how many ends there must have been before it can be free.
  struct contended_key {
    std::uint64_t key = 0;
    std::uint64_t free_at = 0;
  };

  [[nodiscard]] delay possible_delay(const registry::command& command, bool deferrable) const;
  /// True if another actor owns one of its keys, wherever in the log it will stand.
  [[nodiscard]] bool can_only_queue(const registry::acquire& request) const;
  [[nodiscard]] bool may_delay(delay kind) const;
  void append(service_output::proposal next);

  service_io& io_;
  /// All are of one kind.
  std::vector<service_output::proposal> delayed_;
  delay delayed_kind_ = delay::release;
  std::uint64_t lock_waits_ = 0;
  /// Ends of owners that were proposed in this epoch (registry::most_ended).
  std::uint64_t ends_ = 0;
  std::vector<contended_key> contended_{max_contended};
  bool log_idle_ = false;
};

} // namespace paxtor::session
