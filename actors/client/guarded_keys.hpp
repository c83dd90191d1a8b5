#pragma once

/// \file
/// The keys that the watchdog names when it ends the process.

#include <cstddef>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"

namespace paxtor::actors {

/// The keys of the bounded locks and singletons whose owners live on this node. The agent keeps it
/// up to date at all times, because after a freeze the watchdog acts before the agent does.
class guarded_keys {
public:
  /// `write` names at most so many.
  static constexpr std::size_t max_named = 10;

  void add_lock(local_actor_id owner, const term& key);
  void remove_locks(local_actor_id owner);
  void add_singleton(const term& key, token grant);
  void remove_singleton(const term& key, token grant);

  /// Writes a text such as `; keys: lock "a", singleton "b", and 3 more`, and returns its size. It
  /// writes nothing if there is no key, or if the agent is just changing them. It neither waits nor
  /// allocates.
  [[nodiscard]] std::size_t write(std::span<char> buffer) const noexcept;

private:
  mutable std::mutex mutex_;
  /// The keys are escaped for a terminal.
  std::set<std::pair<local_actor_id, std::string>> locks_;
  std::set<std::pair<token, std::string>> singletons_;
};

} // namespace paxtor::actors
