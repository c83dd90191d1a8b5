#pragma once

/// \file
/// The records of slow requests that a host keeps for one singleton type.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace paxtor::actors {

/// Begins the `message` of a job's record. Its wait for a thread counts as `mailbox_ms`, and its
/// run as `handler_ms`.
inline constexpr const char* slow_job_prefix = "the job ";

/// It has no content of a message, so everybody who may see keys may see it.
struct slow_request {
  std::string key; ///< canonical
  /// For people: the types of the message, as "(bid, int32_t)", or words such as "an alarm".
  std::string message{};
  std::uint64_t start_ms = 0;
  std::uint64_t mailbox_ms = 0;
  std::uint64_t handler_ms = 0;
  std::uint64_t save_ms = 0;
  /// The host's time of day at its end.
  std::uint64_t at_ms = 0;
  /// The slow requests of this key in the same period that it stands for, itself included.
  std::uint64_t count = 1;
  /// Its traceparent. Empty: it has none.
  std::string trace{};

  [[nodiscard]] std::uint64_t total_ms() const {
    return start_ms + mailbox_ms + handler_ms + save_ms;
  }
  /// True if it has spent most of its time in its singleton's own code, and not in waiting.
  /// A job holds up no request, so jobs that are always slow do not push out a slow handler.
  [[nodiscard]] bool is_cause() const {
    return start_ms + handler_ms >= mailbox_ms + save_ms && !message.starts_with(slow_job_prefix);
  }

  /// Its numbers, under the names that they have in the log and in JSON.
  [[nodiscard]] auto figures() const {
    return std::to_array<std::pair<const char*, std::uint64_t>>({{"total_ms", total_ms()},
                                                                 {"start_ms", start_ms},
                                                                 {"mailbox_ms", mailbox_ms},
                                                                 {"handler_ms", handler_ms},
                                                                 {"save_ms", save_ms},
                                                                 {"count", count}});
  }

  void fields(auto& archive) {
    archive(key, message, start_ms, mailbox_ms, handler_ms, save_ms, at_ms, count, trace);
  }
};

/// Bounds the records in rate and number. One slow handler makes all requests behind it slow, so
/// wherever records must go, those of causes stay longest. This class reads no clock.
class slow_log {
public:
  /// A period has one record for each key.
  static constexpr std::size_t max_per_period = 5;
  /// A key that is always slow must not push out all others.
  static constexpr std::size_t max_per_key = 5;
  static constexpr std::size_t max_kept = 100;
  static constexpr std::uint64_t kept_for_ms = 86'400'000;

  struct period {
    std::vector<slow_request> records{};
    /// Slow requests that no record stands for.
    std::uint64_t left_out = 0;
  };

  void add(slow_request record);
  /// Keeps the records since the last call, and returns them. `now_ms` is the time of day.
  period end_period(std::uint64_t now_ms);
  /// The oldest comes first.
  [[nodiscard]] const std::vector<slow_request>& kept() const { return kept_; }

private:
  void make_room_for(const std::string& key);

  period open_;
  std::vector<slow_request> kept_;
};

} // namespace paxtor::actors
