// The trace of each thread. It lies on this floor because log lines have its id.

#include <paxtor/trace.hpp>

#include <algorithm>
#include <utility>

namespace paxtor {

namespace {

constinit thread_local const trace_context* trace_of_thread = nullptr;

/// The standard allows no capital letters.
bool is_trace_hex(std::string_view text) {
  return text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

bool is_trace_id(std::string_view text) {
  return is_trace_hex(text) && text.find_first_not_of('0') != std::string_view::npos;
}

} // namespace

// W3C Trace Context, 3.2: VERSION-TRACE-PARENT-FLAGS. A later version may have more behind a dash.
trace_context::trace_context(std::string_view traceparent) {
  if (traceparent.size() < text_.size())
    return;
  const auto version = traceparent.substr(0, 2);
  const auto flags = traceparent.substr(53, 2);
  const auto rest = traceparent.substr(text_.size());
  if (!is_trace_hex(version) || version == "ff" || !is_trace_id(traceparent.substr(3, 32))
      || !is_trace_id(traceparent.substr(36, 16)) || !is_trace_hex(flags) || traceparent[2] != '-'
      || traceparent[35] != '-' || traceparent[52] != '-'
      || !(rest.empty() || (version != "00" && rest.starts_with('-'))))
    return;
  std::ranges::copy(traceparent.substr(0, text_.size()), text_.begin());
  // We pass on version 00, and only the flags that we know: sampled, and a random trace id.
  const int low_flags = flags[1] <= '9' ? flags[1] - '0' : flags[1] - 'a' + 10;
  text_[0] = text_[1] = text_[53] = '0';
  text_[54] = static_cast<char>('0' + (low_flags % 4));
}

bool trace_context::is_sampled() const {
  return text_.back() == '1' || text_.back() == '3';
}

trace_context current_trace() {
  return trace_of_thread != nullptr ? *trace_of_thread : trace_context{};
}

trace_scope::trace_scope(const trace_context& trace)
    : trace_(trace), outer_(std::exchange(trace_of_thread, &trace_)) {}

trace_scope::~trace_scope() {
  trace_of_thread = outer_;
}

} // namespace paxtor
