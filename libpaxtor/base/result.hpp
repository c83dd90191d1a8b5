#pragma once

#include <optional>
#include <string>
#include <utility>

namespace paxtor {

/// Why there is no value: one line that says what to do.
struct problem {
  std::string text;
};

/// A value, or why there is none. For what people and peers may get wrong, where the caller tells
/// them.
template <class T>
class [[nodiscard]] result {
public:
  result(T value) : value_(std::move(value)) {}
  result(problem why) : why_(std::move(why.text)) {}

  explicit operator bool() const { return value_.has_value(); }
  // REQUIRES, for these three: there is a value.
  const T& operator*() const { return *value_; }
  const T* operator->() const { return &*value_; }
  [[nodiscard]] T take() { return std::move(*value_); }
  /// Empty if there is a value.
  [[nodiscard]] const std::string& why() const { return why_; }

private:
  std::optional<T> value_;
  std::string why_;
};

} // namespace paxtor
