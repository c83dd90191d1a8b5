#pragma once

/// \file
/// What the singletons of one host have done in the last seconds.

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "actors/common/type_meter.hpp"
#include "libpaxtor/base/time.hpp"

namespace paxtor::actors {

/// For each type.
inline constexpr std::size_t max_busy_keys = 10;

struct key_activity {
  std::string key; ///< canonical
  std::uint64_t requests = 0;

  void fields(auto& archive) { archive(key, requests); }
};

struct type_activity {
  std::string type;
  bool durable = false;
  std::uint64_t running = 0;
  type_counts counts{};
  /// Among the instances that run. The busiest comes first.
  std::vector<key_activity> busiest{};

  /// As many at most. In the order of stalled_key::comes_before.
  std::vector<stalled_key> stalled{};
  /// All that the host keeps, also from before the window.
  std::vector<slow_request> slow{};
  void fields(auto& archive) { archive(type, durable, running, counts, busiest, stalled, slow); }
};

/// The memory of a host's process, at the moment of its answer.
struct host_memory {
  /// As in session::memory_reading. Both are 0 if the host does not tell them.
  std::uint64_t used = 0;
  std::uint64_t room = 0;
  /// R21: its longest queues refuse messages.
  bool is_short = false;

  void fields(auto& archive) { archive(used, room, is_short); }
};

/// A host's answer to activity_atom. All its counts are those of the window.
struct host_activity {
  std::uint64_t window_ms = 0;
  std::vector<type_activity> types{};
  host_memory memory{};

  void fields(auto& archive) { archive(window_ms, types, memory); }
};

/// Turns totals into the counts of a sliding window. The host makes passes over its instances: it
/// calls `visit` for each, and then `end_pass`. The window ends with the latest pass, and begins
/// with one about `length` before it. This class reads no clock.
class activity_window {
public:
  static constexpr std::chrono::seconds length{10};
  static constexpr std::size_t max_passes = 10;

  /// An instance's requests, as the latest passes have found them. Zeros for a new instance.
  using marks = std::array<std::uint32_t, max_passes + 1>;

  /// REQUIRES: all totals are 0 at `start`.
  explicit activity_window(time_point start) : passes_{pass{start, {}}} {}

  /// `requests`: since the instance has started.
  void visit(const std::string& type, const std::string& key, std::uint64_t requests, marks& seen);
  /// `totals`: with the counts since `start`, and no keys.
  void end_pass(time_point now, std::vector<type_activity> totals);

  [[nodiscard]] const host_activity& latest() const { return latest_; }

private:
  struct pass {
    time_point end;
    std::map<std::string, type_counts> totals;
  };

  /// The latest ones. The next window begins with the first of them.
  std::deque<pass> passes_;
  /// The number of the pass under way.
  std::uint64_t number_ = 1;
  std::map<std::string, std::vector<key_activity>> busiest_;
  host_activity latest_;
};

} // namespace paxtor::actors
