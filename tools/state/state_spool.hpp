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

namespace paxtor::tools {

struct spooled_state {
  std::uint64_t id = 0;
  stored_state state;
  /// The version that its planned save replaces; 0: there is no state yet.
  std::uint64_t replaces = 0;
};

/// A temporary database. Beyond its cache it uses a file without a name, so a process that is
/// killed leaves nothing behind. Every function throws a `failure` if the disk refuses.
class state_spool {
public:
  using visitor = std::function<void(spooled_state)>;

  state_spool();

  /// If it has this key already, it adds nothing, and returns the line of that state.
  [[nodiscard]] std::optional<std::uint64_t> add(const stored_state& state, std::uint64_t line);
  [[nodiscard]] std::uint64_t size() const { return size_; }
  /// In the order of `add`. `visit` may call `plan_save`.
  void for_each(const visitor& visit);

  void plan_save(std::uint64_t id, std::uint64_t replaces, bool grows);
  [[nodiscard]] bool is_planned(state_kind kind, const std::string& key_text);
  /// The states that grow come last, so that they find the room that the others leave.
  void for_each_planned(const visitor& visit);

private:
  storage::connection db_{storage::connection::in_memory, true};
  std::uint64_t size_ = 0;
};

} // namespace paxtor::tools
