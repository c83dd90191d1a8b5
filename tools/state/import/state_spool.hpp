#pragma once

/// \file
/// Keeps the states of an import between their check and their save, because a pipe can be read
/// only once, and a file may change meanwhile.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <paxtor/reports.hpp>

#include "libpaxtor/storage/sqlite_db.hpp"
#include "tools/state/export/state_file.hpp"
#include "tools/state/import/message_risks.hpp"

namespace paxtor::tools {

struct spooled_state {
  /// Counts the states from 1.
  std::uint64_t id = 0;
  stored_state state;
  /// The version that its next save replaces; 0: there is no state yet.
  std::uint64_t replaces = 0;
};

/// Planned saves are made in this order. A state that grows finds the room that the others leave.
enum class save_order : std::uint8_t { shrinks, grows };

/// A temporary database. Beyond its cache it uses a file without a name, so a process that is
/// killed leaves nothing behind. Every function throws a `failure` if the disk refuses.
class state_spool {
public:
  using visitor = std::function<void(spooled_state)>;

  state_spool();

  /// If it has this key already, it adds nothing, and returns the line of that state.
  [[nodiscard]] std::optional<std::uint64_t> add(const stored_state& state, std::uint64_t line,
                                                 const state_origin& origin);
  /// None: it lacks this key.
  [[nodiscard]] std::optional<state_origin> origin_of(state_kind kind, const std::string& key_text);
  /// REQUIRES: it has this key.
  [[nodiscard]] stored_state singleton(const std::string& key_text);
  [[nodiscard]] std::uint64_t size() const { return size_; }
  /// In the order of `add`. `visit` may call `plan_save` and `note_hidden`.
  void for_each(const visitor& visit);
  /// Only the states that have a wake time.
  void for_each_waking(const visitor& visit);

  void plan_save(std::uint64_t id, std::uint64_t replaces, save_order order);
  [[nodiscard]] bool is_planned(state_kind kind, const std::string& key_text);
  /// `visit` may call `note_hidden`.
  void for_each_planned(const visitor& visit);

  /// The cluster has this state hidden, with this version.
  void note_hidden(std::uint64_t id, std::uint64_t version);
  /// In the order of `add`.
  void for_each_hidden(const visitor& visit);
  /// Removes the last of the hidden states from their list, and returns it.
  [[nodiscard]] std::optional<spooled_state> take_last_hidden();

private:
  storage::connection db_{storage::connection::in_memory, true};
  std::uint64_t size_ = 0;
};

} // namespace paxtor::tools
