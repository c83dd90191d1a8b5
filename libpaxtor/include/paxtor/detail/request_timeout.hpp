#pragma once

/// \file
/// The timeout of a request to a singleton.

#include <algorithm>
#include <chrono>
#include <concepts>
#include <utility>

namespace paxtor::detail {

template <class T>
concept is_duration = requires(const T& value) {
  std::chrono::duration_cast<std::chrono::milliseconds>(value);
};

/// Converts from any duration, such as a `caf::timespan`. It is rounded up to whole milliseconds,
/// and lies between 1 ms and a year.
class request_timeout {
public:
  constexpr request_timeout() = default;

  template <class Rep, class Period>
  constexpr request_timeout(std::chrono::duration<Rep, Period> timeout) {
    // As an integer, a value such as hours::max() would overflow.
    using fraction = std::chrono::duration<double, std::milli>;
    if (const fraction wanted = timeout; wanted > value_)
      value_ = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<fraction>(wanted, std::chrono::years{1}));
  }

  /// For a wrapper, such as a std::atomic of milliseconds.
  template <std::convertible_to<std::chrono::milliseconds> Wrapper>
  constexpr request_timeout(Wrapper&& timeout) requires(!is_duration<Wrapper>)
      : request_timeout(unwrap(std::forward<Wrapper>(timeout))) {}

  [[nodiscard]] constexpr std::chrono::milliseconds value() const { return value_; }

private:
  static constexpr std::chrono::milliseconds unwrap(std::chrono::milliseconds timeout) {
    return timeout;
  }

  std::chrono::milliseconds value_{1};
};

} // namespace paxtor::detail
