#pragma once

/// \file
/// R3: the cycle of waits for which an acquire was refused.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::registry {

/// One owner on the cycle.
struct deadlock_wait {
  owner_id owner;
  /// The name of the owner's node. Not set if the registry has forgotten its session.
  std::optional<std::string> node{};
  /// The text of the key that the owner waits for. A long one is cut.
  std::string key{};
  /// The token under which it holds the key of the wait before. Not set if it only stands ahead in
  /// that key's queue.
  std::optional<token> holds{};
  /// R12: it holds that key together with others, or may.
  bool shares = false;

  bool operator==(const deadlock_wait&) const = default;
};

struct deadlock_cycle {
  /// The refused owner comes first. Each waits for the next, and the last one for the first.
  std::vector<deadlock_wait> waits;
  /// How many waits of a long cycle are left out before the last one.
  std::size_t omitted = 0;

  bool operator==(const deadlock_cycle&) const = default;
};

/// The cycle as `answer::detail` carries it. All releases send and store this JSON text, so it must
/// not change (docs/internals/registry.md).
[[nodiscard]] std::string encode_cycle(const deadlock_cycle& cycle);

/// Returns nullopt if `detail` is not such a text: a peer may say anything.
[[nodiscard]] std::optional<deadlock_cycle> decode_cycle(std::string_view detail);

} // namespace paxtor::registry
