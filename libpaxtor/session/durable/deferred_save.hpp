#pragma once

/// \file
/// The changes of rows that only tidy up, and so wait for a save that happens anyway (C19).

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>

namespace paxtor::session {

/// Its owner reads the clock, and saves such changes once `due_ms` is 0.
class deferred_save {
public:
  /// The present turn's change of this row needs no save before `until_ms`.
  void defer(const std::string& name, std::uint64_t until_ms) {
    if (is_closed_)
      return;
    names_.insert(name);
    due_ms_ = due_ms_ == 0 ? until_ms : std::min(due_ms_, until_ms);
  }
  /// Ask once for each row that the turn has changed. True: that change waits.
  [[nodiscard]] bool take(const std::string& name) { return names_.erase(name) != 0; }

  /// 0: no change waits any more.
  [[nodiscard]] std::uint64_t due_ms() const { return due_ms_; }
  /// No change waits for more than `longest_ms`, even if the clock was set back.
  void tick(std::uint64_t now_ms, std::uint64_t longest_ms) {
    due_ms_ = due_ms_ <= now_ms ? 0 : std::min(due_ms_, now_ms + longest_ms);
  }
  /// A save has taken the changes, or must do so now.
  void end() { due_ms_ = 0; }
  /// No change waits from now on.
  void close() {
    is_closed_ = true;
    end();
  }

private:
  std::set<std::string> names_;
  std::uint64_t due_ms_ = 0;
  bool is_closed_ = false;
};

} // namespace paxtor::session
