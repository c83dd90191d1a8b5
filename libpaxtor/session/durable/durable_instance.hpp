#pragma once

/// \file
/// What one instance of a durable singleton has in memory, and the saves that take it to its cell.

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <paxtor/errc.hpp>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/result.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/session/durable/collections.hpp"
#include "libpaxtor/session/durable/receipts.hpp"
#include "libpaxtor/session/durable/recent_refusals.hpp"
#include "libpaxtor/session/durable/reply_gate.hpp"

namespace paxtor::session {

/// The schema in which an instance saves, if its build reads `schema` and would like to write
/// `wanted`. A value that has left the lower schema may hold data that this one has no place for.
[[nodiscard]] std::uint64_t schema_to_write(std::uint64_t schema, std::uint64_t wanted,
                                            const registry::cell& stored);

/// A turn_runner owns it, and takes a save only between turns. So a turn is saved whole or not at
/// all. It knows the user's value only as the bytes of a save. Times in `_ms` are the host's time
/// of day, since 1970.
class durable_instance {
public:
  /// What happens to a request with an idempotency key.
  enum class key_status : std::uint8_t {
    fresh,    ///< run its handler
    repeated, ///< do not run it: reply with `reply_of`, through `admit_repeat`
    reused,   ///< a different request has had its key: refuse it
    no_room,  ///< refuse it as overloaded
    expired,  ///< refuse it: it may have run, and its receipt be gone
    invalid,  ///< the key is empty or too long
  };

  /// `refusal` is from the node's recent_refusals.
  durable_instance(term name, token grant, const registry::cell& stored,
                   const durable_settings& settings, const after_refusal& refusal = {});

  [[nodiscard]] const term& name() const { return name_; }
  [[nodiscard]] const durable_settings& settings() const { return settings_; }
  /// The value of the last save that was taken, and its schema. Empty: there is none.
  [[nodiscard]] const blob& value() const { return value_; }
  [[nodiscard]] std::uint64_t schema() const { return schema_; }

  // -- during a turn ------------------------------------------------------------------------------
  void on_edit();
  [[nodiscard]] collections& rows() { return rows_; }
  [[nodiscard]] const collections& rows() const { return rows_; }
  /// Keeps the changes of the turn. `admit`, `tick` and the calls that take a save do that too.
  void end_turn();
  /// Drops them, except those of the value, which the runner must undo. REQUIRES: no `record`.
  void undo_turn();

  // -- sizes (C7, C11) ----------------------------------------------------------------------------
  /// Why a save with this value would be refused. Empty: it fits.
  [[nodiscard]] static std::string check_size(const blob& encoded);
  /// So many saves are queued that it should take no more turns.
  [[nodiscard]] bool is_backlogged() const { return queued_bytes_ >= settings_.max_queued_bytes; }

  // -- requests that count once (C6) --------------------------------------------------------------
  /// C8: call it with each reading of the host's clock. A receipt is then kept until both clocks
  /// say that it has expired, so a host with a wrong clock lets no request count twice.
  /// `cluster_ms` is 0 if it is not known.
  void on_clocks_read(std::uint64_t now_ms, std::uint64_t cluster_ms);
  /// A request may say when it expires; 0: never. Its receipt is kept at least until then, so no
  /// copy can run again, however long it has waited somewhere.
  [[nodiscard]] key_status check_key(std::uint64_t now_ms, std::string_view key,
                                     std::uint64_t expires_ms = 0, request_hash request = {});
  /// True for a key of `request_once`, which is never on two requests, and so needs no hash.
  [[nodiscard]] bool is_drawn(std::string_view key) const { return is_drawn_for(name_, key); }
  /// Null: the key has none.
  [[nodiscard]] const receipt* receipt_of(std::string_view key) const {
    const auto* known = receipts_.find(key);
    return known != nullptr ? &known->content : nullptr;
  }
  /// The handler of a fresh key has run. `remember_ms` replaces the setting unless it is 0.
  void record(std::uint64_t now_ms, const std::string& key, std::uint64_t expires_ms,
              std::optional<blob> reply, request_hash request = {}, std::uint64_t remember_ms = 0);
  /// REQUIRES: the key is `repeated`. nullopt: the reply is not known.
  [[nodiscard]] const std::optional<blob>& reply_of(std::string_view key) const;
  /// Takes a hint of `drawn_keys`, or a key of which no copy exists. This causes no save.
  void forget(std::string_view hint);

  // -- replies (C4) -------------------------------------------------------------------------------
  /// As reply_gate::admit.
  [[nodiscard]] bool admit(reply_id reply, bool lease_valid);
  /// A repeat waits only for its receipt, so the refusal of a later save does not concern it.
  [[nodiscard]] bool admit_repeat(reply_id reply, std::string_view key);

  // -- time (C5) ----------------------------------------------------------------------------------
  /// As collections::on_started.
  void on_started(std::uint64_t now_ms, bool has_alarm_handler);
  /// 0: never.
  [[nodiscard]] std::uint64_t next_wake_ms() const;
  /// The earliest time for which the cluster would start the singleton. 0: none.
  [[nodiscard]] std::uint64_t first_alarm_ms() const {
    return registry::wake_time(rows_.alarm_ms(), rows_.extension().wake_ms);
  }
  void tick(std::uint64_t now_ms);

  // -- saves (C3) ---------------------------------------------------------------------------------
  [[nodiscard]] bool wants_save() const { return gate_.wants_save(); }
  /// No change needs a save, so no reply waits.
  [[nodiscard]] bool is_saved() const { return gate_.settled(); }
  [[nodiscard]] save_progress progress() const {
    return {gate_.next_save(), gate_.last_saved(), version_};
  }
  /// The number of the save that has all changes so far. REQUIRES: the last turn has ended.
  [[nodiscard]] std::uint64_t awaited_save() const { return gate_.awaited_save(); }
  /// The value in memory may differ from `value()`.
  [[nodiscard]] bool edited() const { return edited_; }
  /// `encoded` is the value now, or empty to erase it. It is ignored unless `edited()`.
  /// REQUIRES: wants_save(). ERRORS: the cell would be too large; treat that as a refusal.
  [[nodiscard]] result<registry::save> take_save(std::uint64_t now_ms, const blob& encoded);
  /// Call it before `take_save`, with the same value. If that save would change nothing, this takes
  /// its place, and returns the replies that leave now. They rest on the lease, like a read's.
  [[nodiscard]] std::optional<std::vector<reply_id>> skip_save(const blob& encoded);
  /// Another turn might not fit into the next save.
  [[nodiscard]] bool is_save_full() const;
  /// As `take_save`, also while a save is open. If the cell would be too large, it does nothing:
  /// a refusal now would also reach the callers of the open save.
  void queue_save(std::uint64_t now_ms, const blob& encoded);
  /// The oldest queued save, unless one is open.
  [[nodiscard]] std::optional<registry::save> take_queued();
  /// Returns the replies that leave now.
  [[nodiscard]] std::vector<reply_id> on_saved(index version);
  /// A save has failed with `code`. Returns what the next instance begins with.
  [[nodiscard]] after_refusal pause_after_refusal(std::uint64_t now_ms, errc code) const;
  /// The code of the error that the waiting callers get then.
  [[nodiscard]] static errc code_for_callers(errc code);

  // -- the end ------------------------------------------------------------------------------------
  /// It tidies up its messages and its cleared rows now, and wants no other wake-up or save for the
  /// upkeep of its rows.
  void close();
  [[nodiscard]] bool closing() const { return closing_; }

private:
  [[nodiscard]] std::optional<registry::cell_extension> extension() const;
  void tell_progress();
  [[nodiscard]] std::size_t bytes_beside_receipts(const blob& encoded) const;
  [[nodiscard]] bool changes_value(const blob& encoded) const;

  term name_;
  token grant_;
  durable_settings settings_;
  reply_gate gate_;
  receipts receipts_;
  collections rows_;
  std::list<registry::save> queued_;
  std::size_t queued_bytes_ = 0;
  bool has_open_save_ = false;
  index version_;
  blob value_;
  std::uint64_t schema_;
  /// Parts that this build does not know. They stay as they are.
  std::size_t foreign_bytes_ = 0;
  bool edited_ = false;
  bool edited_before_turn_ = false;
  bool closing_ = false;
  /// As in the last save that was taken.
  std::uint64_t saved_alarm_ms_;
  std::uint64_t tidy_ms_;
  std::optional<registry::cell_extension> saved_extension_;
  /// That time has passed, and the next save must move it.
  bool tidy_is_due_ = false;
  /// How far the host's clock is ahead of the cluster's time, or behind it. One of them is 0.
  std::uint64_t ahead_ms_ = 0;
  std::uint64_t behind_ms_ = 0;
};

} // namespace paxtor::session
