#pragma once

/// \file
/// R22: which singleton should move to which host, so that each host has its share.

#include <cstdint>
#include <set>
#include <vector>

#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

/// By how much one host must be fuller than another.
enum class imbalance : std::uint8_t {
  any,     ///< one move makes them more even
  notable, ///< by a tenth
  gross,   ///< by half, and by more than the hash would cause by chance
};

/// R22: from this level on, an operator's rebalance can leave plain singletons alone.
inline constexpr std::uint64_t spared_plain_level = 7;

/// An operator's rebalance sets at most `only_rebalanced_types`.
struct share_options {
  imbalance least = imbalance::any;
  /// Counts only `session::rebalanced_load`. Otherwise the few singletons that may move would all
  /// gather on a new host, to make up for the many that may not.
  bool only_rebalanced_types = false;
  /// A target must read the same schemas as the present host, so no saved state needs to be read.
  bool same_schema = false;
  /// These hosts neither give nor get.
  std::set<session_id> left_out{};
  /// These have nothing that may move, so their surplus does not raise the shares of the others.
  std::set<session_id> stuck{};
  /// If not empty, only this rebalanced type counts, and only its hosts.
  std::string only_type{};
};

/// The loads of the hosts, as they will be when all moves are over. It lives for one step of a
/// rebalance. A singleton's *peers* are the hosts that could run it, and they divide the sum of
/// their loads by their weights. All voters apply an operator's rebalance, so with its
/// options a released rule never changes.
class host_shares {
public:
  explicit host_shares(const sessions& among, share_options options = {});

  /// True if `target_for` finds nothing, whatever the singleton. Costs O(hosts).
  [[nodiscard]] bool is_even() const;
  /// Where a singleton of `from` should go. Null: it should stay, and so should all others of
  /// `from` with the same needs. Costs O(hosts).
  [[nodiscard]] const session* target_for(const term& name, const session& from,
                                          const host_needs& needs) const;
  /// Whether a move of one singleton would leave these two at least as even as they are.
  [[nodiscard]] bool can_spare(const session& from, const session& target) const;
  /// Whether `target` is a peer of `from` for this singleton, and has room.
  [[nodiscard]] bool suits(const session& target, const session& from,
                           const host_needs& needs) const;
  void count_move(const session& from, const session& target);
  [[nodiscard]] std::size_t size() const { return hosts_.size(); }

private:
  struct host {
    const session* node = nullptr;
    bool votes = false;
    std::uint64_t weight = 0;
    std::uint64_t load = 0;
    /// What counts for its capacity.
    std::uint64_t occupied = 0;
  };
  using host_list = std::vector<const host*>;

  /// Null if it takes no part.
  [[nodiscard]] const host* find(const session& node) const;
  [[nodiscard]] static bool is_emptier(const host* x, const host* y);
  [[nodiscard]] static bool is_fuller_by(imbalance least, const host& from, const host& target);
  [[nodiscard]] bool is_beyond_chance(const host& from, const host& target) const;
  [[nodiscard]] bool suits(const host& target, const host& from, const host_needs& needs) const;
  [[nodiscard]] const session* best_peer(const term& name, const host& from,
                                         const host_list& peers) const;

  share_options options_;
  host_weights weights_;
  std::vector<host> hosts_;
};

} // namespace paxtor::registry
