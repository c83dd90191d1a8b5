#pragma once

/// \file
/// The registry's clock, and the queues of the singletons that have no host. Owned by `names`.

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/registry/singleton.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;

/// No clock in an image gets this far, and sums of such times do not overflow.
inline constexpr std::uint64_t max_clock_ms = std::uint64_t{1} << 62U;

/// A pause ends by the clock. A singleton that is `waiting` for a host is due once in each *round*:
/// a round begins whenever a host may have become available.
class singleton_timers {
public:
  [[nodiscard]] std::uint64_t now_ms() const { return now_ms_; }
  /// The ttl that the last `advance` brought. 0: there was none.
  [[nodiscard]] std::uint64_t ttl_ms() const { return ttl_ms_; }
  void advance(std::uint64_t elapsed_ms, std::uint64_t ttl_ms);
  void begin_round();
  /// The clock must run until this record's probation is over, and its deaths have expired.
  void note_failures(const failure_record& failures);
  [[nodiscard]] bool probation_may_run() const;

  /// The `lifecycle::unhosted::due` of a pause that begins now.
  [[nodiscard]] std::uint64_t due_after(unhosted_reason why, std::uint64_t duration_ms) const;
  /// REQUIRES: `entry` is in this state from `add` until `remove`.
  void add(name_it entry, const lifecycle::unhosted& state);
  void remove(name_it entry, const lifecycle::unhosted& state);

  /// A singleton whose time or round has come.
  [[nodiscard]] std::optional<name_it> next_due() const;
  /// The singletons that are quarantined for the silence of this node.
  [[nodiscard]] std::vector<name_it> quarantined_for(node_id silent_node) const;
  [[nodiscard]] std::size_t count(unhosted_reason why) const;
  /// The name of one singleton that has no host for this reason. Empty if there is none, or if it
  /// lies deep in the queue: the search is bounded.
  [[nodiscard]] std::string example_of(unhosted_reason why) const;
  [[nodiscard]] std::size_t size() const { return paused_.size() + waiting_.size(); }

  /// I68: whether the queues hold exactly the `unhosted` ones of these records.
  [[nodiscard]] bool agrees_with(const name_map& records) const;

  /// The clock and the round. `names` fills the queues from its records.
  void save(image_writer& out) const;
  void load(image_reader& in);

private:
  using queue = std::map<std::pair<std::uint64_t, term>, name_it>;

  /// The sum of all `advance`s. It starts so late that a singleton of level 0 is old.
  std::uint64_t now_ms_ = 86'400'000;
  std::uint64_t ttl_ms_ = 0;
  std::uint64_t last_probation_from_ms_ = 0;
  std::uint64_t round_ = 0;
  queue paused_;  ///< by the end of their pause
  queue waiting_; ///< by the round that tried them last
  std::array<std::size_t, static_cast<std::size_t>(unhosted_reason::held) + 1> counts_{};
};

} // namespace paxtor::registry
