#pragma once

/// \file
/// Gives each run of a durable singleton's code its trace, and makes the spans.

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <paxtor/trace.hpp>

#include "actors/common/instance_state.hpp"

namespace paxtor::actors {

/// Finishes the spans of one singleton. Any thread may use it.
struct span_sink {
  using clock = std::chrono::steady_clock;

  /// The span of a run in `parent`, with a new id. None: the trace is not sampled.
  [[nodiscard]] static std::optional<trace_span> begin(const trace_context& parent, span_kind kind);
  /// `ended` has its four times, and ends now.
  void finish(trace_span ended) const;

  std::shared_ptr<const span_handler> handler;
  std::string type;
  std::string key;
  std::string node;
};

/// It belongs to a durable_core. A span ends when the changes of its turn are saved.
class turn_tracer {
public:
  using clock = span_sink::clock;

  /// While it lives, the user's code runs in a turn with this trace.
  class run {
  public:
    /// `queued`: since when it has been in the mailbox. None: that is not known.
    run(turn_tracer& tracer, const trace_context& parent, span_kind kind,
        std::optional<clock::time_point> queued = std::nullopt);
    ~run();
    run(const run&) = delete;
    run& operator=(const run&) = delete;
    run(run&&) = delete;
    run& operator=(run&&) = delete;

  private:
    turn_tracer* tracer_;
    std::optional<trace_scope> scope_;
  };

  turn_tracer(const durable_start& start, const std::string& key);

  /// Null: the program wants no spans.
  [[nodiscard]] const std::shared_ptr<const span_sink>& sink() const { return sink_; }

  /// The next turn begins, or the last message has ended.
  void end_turn() {
    of_turn_ = {};
    has_span_ = false;
  }
  /// These two are about the latest `run`, until `end_turn`. Null: it has no span.
  [[nodiscard]] const trace_context& of_turn() const { return of_turn_; }
  [[nodiscard]] trace_span* span_of_turn() { return has_span_ ? &open_.back().content : nullptr; }
  void drop_span_of_turn();

  [[nodiscard]] bool has_open_spans() const { return !open_.empty(); }
  /// The changes so far are in the save `awaited`, and `committed` is the last that is committed.
  void on_saves(std::uint64_t awaited, std::uint64_t committed);
  /// The instance ends before it has heard of its last save.
  void fail_all(const std::string& error);

private:
  struct open_span {
    trace_span content;
    /// When its handler has begun, and then when it has ended.
    clock::time_point since;
    std::optional<std::uint64_t> save{};
  };

  void finish(open_span& ended) const;

  std::shared_ptr<const span_sink> sink_;
  trace_context of_turn_;
  bool has_span_ = false;
  /// In the order of their saves.
  std::vector<open_span> open_;
};

} // namespace paxtor::actors
