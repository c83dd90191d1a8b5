#pragma once

/// \file
/// What another release has saved in a value, and this release's struct has no place for (C9).

#include <functional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::session {

/// Carries such data from the value that an instance has loaded into the values that it saves.
///
/// A field is found again by the names of the objects around it. An element of a list has no name,
/// and handlers would take an unknown enum value, or an integer that does not fit, for another one.
/// So a value that has any of these must not run in this release at all.
class unknown_data {
public:
  /// Converts a value to the user's struct, and back. It may throw.
  using round_trip = std::function<nlohmann::json(const nlohmann::json&)>;

  /// `known` is `saved` after a round trip. Without `convert`, only top-level fields are looked
  /// for. ERRORS: names the first data that cannot be carried.
  [[nodiscard]] static result<unknown_data>
  find(const nlohmann::json& saved, const nlohmann::json& known, const round_trip& convert);

  /// Puts the fields back. It forgets those whose object is gone, or now has a field of that name.
  void add_to(nlohmann::json& value);
  [[nodiscard]] bool empty() const { return fields_.empty(); }

private:
  struct field {
    /// The names of the objects around it, and last its own.
    std::vector<std::string> path;
    nlohmann::json content;
  };

  std::vector<field> fields_;
};

} // namespace paxtor::session
