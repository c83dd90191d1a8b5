#pragma once

/// \file
/// R14: a dead owner's requests may still run in another service, so its slot stays taken for the
/// time that the owner has asked for. An exclusive lock counts as slot 0 of 1.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::registry {

struct delayed_slot {
  std::string_view key;
  std::uint32_t slot = 0;
  /// As in `seat`.
  std::uint32_t holders = 1;
  std::uint64_t left_ms = 0;
  /// False until the next step of the clock. That step may count time from before the owner's end.
  bool started = false;
  /// That of the dead owner, for reports.
  session_id session{};
};

/// The timers of delayed slots, on the registry's clock. Owned by `locks`, whose records keep the
/// texts of the keys alive.
class delay_timers {
public:
  [[nodiscard]] bool empty() const { return slots_.empty(); }
  /// REQUIRES: this slot has no timer.
  void add(const delayed_slot& delayed);
  void advance(std::uint64_t elapsed_ms);
  [[nodiscard]] bool has_due() const {
    return !by_time_.empty() && by_time_.begin()->first <= now_ms_;
  }
  /// REQUIRES: `has_due`.
  [[nodiscard]] delayed_slot take_due();
  /// The slots of one key, or of all, by key and slot.
  [[nodiscard]] std::vector<delayed_slot> list(std::optional<std::string_view> key = {}) const;

private:
  using slot_id = std::pair<std::string_view, std::uint32_t>;

  /// In here, `left_ms` of a started timer is the time at which it is due.
  std::map<slot_id, delayed_slot> slots_;
  std::vector<slot_id> to_start_;
  /// Timers that are due have the time 0. An image has no other order among them.
  std::set<std::pair<std::uint64_t, slot_id>> by_time_;
  std::uint64_t now_ms_ = 0;
};

} // namespace paxtor::registry
