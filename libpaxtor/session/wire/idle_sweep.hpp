#pragma once

/// \file
/// Finds the handles that nobody uses any more (R19). CAF's tables hold strong references, so no
/// destructor tells when only they are left.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <set>
#include <utility>
#include <vector>

namespace paxtor::session {

inline constexpr std::chrono::milliseconds sweep_interval{200};

enum class handle_use { gone, busy, idle };

/// A sweep looks at all new keys, and at a bounded share of the others in turn.
template <class Key>
class idle_sweep {
public:
  /// So 100,000 handles that stay in use are checked every 10 s.
  static constexpr std::size_t old_keys_per_sweep = 2000;

  /// Also call it when a key has been used. The next sweep looks at it.
  void add(const Key& key) {
    was_idle_[key] = false;
    due_.insert(key);
  }

  void erase(const Key& key) {
    was_idle_.erase(key);
    due_.erase(key);
  }

  [[nodiscard]] bool contains(const Key& key) const { return was_idle_.contains(key); }
  [[nodiscard]] bool empty() const { return was_idle_.empty(); }

  /// Removes and returns the keys that were idle in this sweep and the last. So a steady caller
  /// keeps its proxy between two requests. `use_of` must not call this object.
  [[nodiscard]] std::vector<Key> sweep(const auto& use_of) {
    auto keys = std::exchange(due_, {});
    auto next = was_idle_.upper_bound(last_);
    for (auto left = std::min(was_idle_.size(), old_keys_per_sweep + keys.size()); left > 0;
         --left) {
      if (next == was_idle_.end())
        next = was_idle_.begin();
      last_ = next++->first;
      keys.insert(last_);
    }
    std::vector<Key> unused;
    for (const auto& key : keys) {
      const handle_use use = use_of(key);
      const bool was_idle = std::exchange(was_idle_.at(key), use == handle_use::idle);
      if (use == handle_use::gone) {
        was_idle_.erase(key);
      } else if (use == handle_use::idle && was_idle) {
        was_idle_.erase(key);
        unused.push_back(key);
      } else if (use == handle_use::idle) {
        due_.insert(key);
      }
    }
    return unused;
  }

private:
  std::map<Key, bool> was_idle_;
  std::set<Key> due_;
  Key last_{};
};

} // namespace paxtor::session
