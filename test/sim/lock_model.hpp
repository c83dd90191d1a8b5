#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

/// Who holds and who waits for what, as the log says: naive, and written apart from the registry.
/// It judges what the registry answers: one owner per key, first come first served among those that
/// wait (R2), all keys of a request at once, a deadlock refused if and only if there is a cycle
/// (R3), nobody left waiting for what is free. A shared key has no more owners than any of them
/// accepts, each in a slot of its own (R12).
class lock_model {
public:
  struct holding {
    owner_id who;
    token grant;
    bool strict = false;
    /// The most holders that it accepts.
    std::uint32_t limit = 1;
    std::uint32_t slot = 0;
    std::uint64_t delay_ms = 0;
  };
  using slot_list = std::vector<std::uint32_t>;

  /// The registry answered an acquire of an open session, decided for the first time.
  [[nodiscard]] verdict acquired(index at, owner_id who, const registry::acquire& what,
                                 const registry::answer& reply);

  /// The registry ended a wait with a grant.
  [[nodiscard]] verdict granted(index at, owner_id who, const registry::lock_granted& what);

  /// True if this request waits, and may be granted now.
  [[nodiscard]] bool has_turn(owner_id who, seq of) const;

  [[nodiscard]] verdict withdrawn(owner_id who, seq of, registry::status code);

  /// B1: while paused, every request for a key that its owner does not hold has to wait.
  void pause(bool paused) { paused_ = paused; }
  [[nodiscard]] bool paused() const { return paused_; }

  /// R14: the owner was stopped, so its delays run. Call it before `end_owner`.
  void delay_slots_of(owner_id who);
  void end_owner(owner_id who);
  /// R25: the owner keeps its other keys.
  void release_keys(owner_id who, const std::vector<term>& keys);
  /// All owners of the session end; with `keep_strict` what is held strictly stays.
  void end_session(session_id who, bool keep_strict);
  /// R14: the log says that this much time has passed.
  void advance_clock(std::uint64_t elapsed_ms);

  /// After each command: does anybody wait for what it could have? Unless all is reaped (S5), what
  /// somebody had who has ended may be given later.
  [[nodiscard]] verdict settled(bool all_reaped = true);

  /// Who holds the key, the oldest first.
  [[nodiscard]] std::vector<holding> holders_of(const std::string& key) const;

  /// Does this owner hold all of `keys`, under this token or earlier ones?
  [[nodiscard]] bool holds(owner_id who, const std::vector<term>& keys, token grant,
                           const slot_list& slots = {}) const;
  [[nodiscard]] bool holds_any(session_id who) const;

  /// One line: who holds the key and who waits, in order. Equal to that of the answer to `why`.
  [[nodiscard]] std::string text(const std::string& key) const;

  /// Keys that are held, owners that hold or wait, requests that wait.
  struct sizes {
    std::uint64_t held = 0;
    std::uint64_t owners = 0;
    std::uint64_t waiting = 0;
    bool operator==(const sizes&) const = default;
  };
  [[nodiscard]] sizes count() const;

  /// The keys that changed since this was last asked.
  [[nodiscard]] std::set<std::string> take_touched() { return std::exchange(touched_, {}); }

private:
  struct key_state {
    std::vector<holding> held;
    /// One place per owner, in the order of the log.
    std::vector<owner_id> queue;
    /// The limit that each owner in the queue came with.
    std::map<owner_id, std::uint32_t> limits;
  };
  struct request {
    owner_id who;
    seq of;
    std::vector<std::string> keys;
    bool strict = false;
    std::uint64_t delay_ms = 0;
    /// Its owner, and those that it is nested in.
    std::set<owner_id> blocked{};
  };
  /// R14: a holder that has ended with its session. It must count until `earliest`, and may until
  /// `latest`, because the registry starts its timer only when the lock is reaped.
  struct dead_holder {
    std::string key;
    holding held;
    bool reaped = false;
    std::optional<std::uint64_t> earliest{};
    std::optional<std::uint64_t> latest{};
  };

  [[nodiscard]] const holding* mine(const std::string& key, owner_id who) const;
  /// The limit with which the owner holds the key or waits for it; otherwise `asked`.
  [[nodiscard]] std::uint32_t limit_of(const std::string& key, owner_id who,
                                       std::uint32_t asked) const;
  /// It has room, and nobody else comes first.
  [[nodiscard]] bool may_take(const std::string& key, owner_id who, std::uint32_t asked) const;
  [[nodiscard]] bool can_have(const std::vector<std::string>& keys, owner_id who,
                              std::uint32_t asked = 1) const;
  /// For whom `who` waits at the key: its holder and all that stand before it.
  void add_waited_for(const std::string& key, owner_id who, std::vector<owner_id>& out) const;
  /// The holders, and the dead ones that must still count.
  [[nodiscard]] std::vector<holding> occupants(const std::string& key) const;
  /// True if a dead holder of one of the keys may count or not.
  [[nodiscard]] bool may_be_delayed(const std::vector<std::string>& keys) const;
  [[nodiscard]] bool is_to_reap(const std::vector<std::string>& keys) const;
  [[nodiscard]] bool closes_cycle(const request& asked) const;
  /// Gives the owner those of the keys that it lacks.
  [[nodiscard]] verdict take(const std::vector<std::string>& keys, const holding& asked,
                             const slot_list& slots);
  void leave(owner_id who, const std::vector<std::string>& keys);
  void forget_if_free(const std::string& key);

  std::map<std::string, key_state> keys_;
  std::vector<request> waits_;
  std::vector<dead_holder> dead_;
  std::uint64_t clock_ms_ = 0;
  /// What those had, or waited for, who have ended since all was reaped.
  std::set<std::string> to_reap_;
  std::set<std::string> touched_;
  bool paused_ = false;
};

/// The same line, of the answer to a query_why.
[[nodiscard]] std::string text_of(const lock_report& what);
/// Its part that names the holders.
[[nodiscard]] std::string holders_text(const std::vector<lock_model::holding>& holders);
[[nodiscard]] std::string holders_text(const std::vector<lock_holder>& reported);

} // namespace paxtor::sim
