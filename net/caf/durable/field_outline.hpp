#pragma once

/// \file
/// What the hash of a PAXTOR_MESSAGE takes from its type: which names are fields, and which arrays
/// have no order.

#include <cstdint>
#include <functional>
#include <set>
#include <utility>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/detail/field_shape.hpp>

namespace paxtor::net {

/// Serves one message.
class field_outline {
public:
  explicit field_outline(const detail::field_shape& shape);

  /// True: equal values of the type have the same bytes, and need no `sort`.
  [[nodiscard]] bool has_fixed_order() const { return has_fixed_order_; }

  /// Sorts the unordered containers in the message's `fields`. The output of a program's own
  /// `to_json` has no known shape: all its names count as fields, and all its arrays are sorted
  /// unless `keeps_order` says that the message has no unordered container.
  void sort(nlohmann::json& fields, const std::function<bool()>& keeps_order);

  /// A hash of the path to each field, and to each place that `sort` may change.
  [[nodiscard]] const std::set<std::uint64_t>& paths() const { return paths_; }

private:
  void add_type(const detail::field_shape& shape, std::uint64_t path);
  void add_names(const nlohmann::json& value, std::uint64_t path);
  void sort_part(nlohmann::json& value, const detail::field_shape& shape, std::uint64_t path,
                 const std::function<bool()>& keeps_order);

  const detail::field_shape& shape_;
  std::set<std::pair<const detail::field_shape*, std::uint64_t>> seen_;
  std::set<std::uint64_t> paths_;
  bool has_fixed_order_ = true;
};

} // namespace paxtor::net
