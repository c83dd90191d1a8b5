#pragma once

/// \file
/// Traces that follow a request through durable singletons. Paxtor links no tracing library.

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <caf/fwd.hpp>

namespace paxtor {

/// The value of W3C's header `traceparent`: a trace, a span in it, and whether it is sampled.
class trace_context {
public:
  /// No trace.
  trace_context() = default;
  /// An invalid text gives no trace, as the standard demands.
  explicit trace_context(std::string_view traceparent);

  explicit operator bool() const { return text_.front() != 0; }
  /// These three are empty without a trace. The ids have 32 and 16 hexadecimal digits.
  [[nodiscard]] std::string traceparent() const { return part(0, text_.size()); }
  [[nodiscard]] std::string trace_id() const { return part(3, 32); }
  [[nodiscard]] std::string span_id() const { return part(36, 16); }
  [[nodiscard]] bool is_sampled() const;

  bool operator==(const trace_context&) const = default;

private:
  [[nodiscard]] std::string part(std::size_t begin, std::size_t size) const {
    return *this ? std::string{std::string_view{text_.data(), text_.size()}.substr(begin, size)}
                 : std::string{};
  }

  std::array<char, 55> text_{};
};

/// The trace of the handler or job that this thread runs, or that of the innermost `trace_scope`.
[[nodiscard]] trace_context current_trace();

/// Sets this thread's `current_trace` until its end. `request_once`, `request_retrying`, durable
/// messages and jobs take that trace along. It must end on its thread, and before its handler does.
class trace_scope {
public:
  explicit trace_scope(const trace_context& trace);
  ~trace_scope();
  trace_scope(const trace_scope&) = delete;
  trace_scope& operator=(const trace_scope&) = delete;
  trace_scope(trace_scope&&) = delete;
  trace_scope& operator=(trace_scope&&) = delete;

private:
  trace_context trace_;
  const trace_context* outer_;
};

/// The cause of a span's run. A request also stands for a call with JSON.
enum class span_kind : std::uint8_t { request, durable_message, job, answer };

/// One run of a durable singleton's handler, or of a job, in a sampled trace.
struct trace_span {
  /// It has this span's own id.
  trace_context context{};
  std::string parent_span_id{};
  span_kind kind = span_kind::request;
  /// The name of the call, job or answer. Otherwise the types of the message: "(bid, int32_t)".
  std::string name{};
  /// The singleton's type, its key as JSON text, and the name of its host.
  std::string type{};
  std::string key{};
  std::string node{};
  /// By the host's clock. The four times below follow each other, and fill the span.
  std::chrono::system_clock::time_point start{};
  std::chrono::system_clock::time_point end{};
  /// Since the handler first said `not_yet`.
  std::chrono::nanoseconds waited{};
  /// For a job, this is its wait for a thread.
  std::chrono::nanoseconds mailbox{};
  std::chrono::nanoseconds handler{};
  std::chrono::nanoseconds save{};
  /// What the run has returned or thrown, or why it was not saved. Empty: it has succeeded.
  std::string error{};
  /// The handler has said `not_yet`. Only the first such run of a request has a span.
  bool is_not_yet = false;
};

/// Lets this program's durable singletons make spans. Call it before `join`. `handler` gets each
/// span when its changes are saved, on the thread of its actor or job. So it must be thread-safe,
/// and must not block. If it throws, that span is lost.
void on_span(caf::actor_system_config& cfg, std::function<void(const trace_span&)> handler);

} // namespace paxtor
