#pragma once

/// \file
/// Many locks at once: what a cluster must bear, and what others must not notice.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "tools/cli/client.hpp"

namespace paxtor::tools {

/// The keys [PREFIX.., first] and so on.
struct lock_range {
  nlohmann::json prefix;
  std::uint64_t first = 0;
  std::uint64_t count = 0;
  /// So many actors own them; each takes its share one after the other. As many as keys: all are
  /// asked for at once.
  std::uint64_t owners = 1000;
};

/// Takes all keys of a range, and keeps them until it is destroyed.
class held_locks {
public:
  held_locks(client& node, const lock_range& keys);
  ~held_locks();
  held_locks(const held_locks&) = delete;
  held_locks& operator=(const held_locks&) = delete;

  [[nodiscard]] std::uint64_t granted() const;
  /// Owners that ended although nobody told them to.
  [[nodiscard]] std::uint64_t ended() const;
  /// Why the first of them did; empty: all live.
  [[nodiscard]] std::string error() const;

  struct shared;

private:
  std::shared_ptr<shared> shared_;
  /// What nobody can reach ends.
  std::vector<caf::actor> owners_;
};

} // namespace paxtor::tools
