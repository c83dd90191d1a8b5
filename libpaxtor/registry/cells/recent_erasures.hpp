#pragma once

/// \file
/// D9: the row of an erased cell does not tell its type, and a key may come back with another one.
/// So a feed of one type would have to report an erasure for every change of any other type. This
/// class lets it leave out nearly all of those.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string_view>
#include <utility>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::registry {

/// Remembers which keys have lately lost a cell of which type. It is in no image, and no rule of
/// the registry depends on it.
class recent_erasures {
public:
  static constexpr std::size_t max_remembered_erasures = 16384;

  /// It knows nothing about the entries up to `known_after`.
  explicit recent_erasures(index known_after = {}) : known_after_(known_after) {}

  void add(index entry, std::string_view key, std::string_view type);
  /// Whether it remembers all erasures after this entry.
  [[nodiscard]] bool knows_all_after(index since) const { return since >= known_after_; }
  /// False only if no entry after `since` has taken a cell of this type from this key.
  [[nodiscard]] bool may_have(std::string_view key, std::string_view type, index since) const;

private:
  index known_after_;
  /// The last such entry, by a hash of the key and the type.
  std::map<std::uint64_t, index> latest_;
  std::deque<std::pair<std::uint64_t, index>> in_order_;
};

} // namespace paxtor::registry
