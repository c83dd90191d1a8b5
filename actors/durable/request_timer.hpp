#pragma once

/// \file
/// Splits the time of a durable instance's requests into start, mailbox, handler and save.

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include <paxtor/trace.hpp>

#include "actors/common/type_meter.hpp"
#include "net/caf/durable/message_shape.hpp"

namespace paxtor::actors {

/// One for each instance. This class reads no clock.
class request_timer {
public:
  using moment = type_meter::clock::time_point;

  /// Callers wait for a start in their handles, where the host cannot see them. So the start counts
  /// for the first request, if that arrives within this time after it.
  static constexpr std::chrono::seconds start_counts_for{1};

  struct handled_request {
    net::message_shape shape{};
    /// Without the save, which begins at `handler_ended`.
    request_times times{};
    moment handler_ended{};
    /// Null: it has no trace.
    std::shared_ptr<const trace_context> trace{};
  };

  void on_started(moment began, moment now) {
    start_ = now - began;
    started_ = now;
  }

  /// `arrived` is known only for requests that have come through a handle.
  void begin(moment now, std::optional<moment> arrived, const net::message_shape& shape) {
    open_ = handled_request{shape};
    began_ = now;
    slowest_part_ = {};
    if (!arrived)
      return;
    open_->times.mailbox = now - std::max(*arrived, started_);
    if (const auto start = std::exchange(start_, {}); *arrived - started_ < start_counts_for)
      open_->times.start = start;
  }

  /// A JSON call wraps one message of the user's, and a delivery several. The slowest names it.
  void on_part(const net::message_shape& shape, std::chrono::nanoseconds time,
               const trace_context& trace = {}) {
    if (open_ && time >= slowest_part_) {
      slowest_part_ = time;
      open_->shape = shape;
      set_trace(trace);
    }
  }

  void set_trace(const trace_context& trace) {
    if (open_)
      open_->trace = trace ? std::make_shared<const trace_context>(trace) : nullptr;
  }

  /// When the open request has arrived, or the start that it has waited for has begun.
  [[nodiscard]] std::optional<moment> waits_since() const {
    return open_ ? std::optional{began_ - open_->times.mailbox - open_->times.start} : std::nullopt;
  }

  /// None if it has been called since `begin`.
  [[nodiscard]] std::optional<handled_request> end_handler(moment now) {
    if (open_) {
      open_->times.handler = now - began_;
      open_->handler_ended = now;
    }
    return std::exchange(open_, std::nullopt);
  }

private:
  std::chrono::nanoseconds start_{};
  moment started_{};
  std::optional<handled_request> open_;
  moment began_{};
  std::chrono::nanoseconds slowest_part_{};
};

} // namespace paxtor::actors
