#include "net/caf/durable/field_outline.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/json_order.hpp"
#include "net/caf/durable/content_hash.hpp"

namespace paxtor::net {

namespace {

using shape_kind = detail::field_shape::kind;

std::uint64_t path_to_field(std::uint64_t parent, std::string_view name) {
  return lasting_digest((std::to_string(parent) + '.').append(name));
}

} // namespace

field_outline::field_outline(const detail::field_shape& shape) : shape_(shape) {
  add_type(shape, 0);
}

void field_outline::add_type(const detail::field_shape& shape, std::uint64_t path) {
  if (shape.is == shape_kind::unordered || shape.is == shape_kind::opaque) {
    has_fixed_order_ = false;
    // The receipts of 0.9.0 have a hash of the unsorted bytes, under a form without this path.
    paths_.insert(lasting_digest(std::to_string(path) + " sorted"));
  }
  const bool is_struct = shape.is == shape_kind::fields;
  // A type may contain itself. Only a struct makes the path longer.
  if (!seen_.emplace(&shape, is_struct ? 0 : path).second)
    return;
  if (!is_struct) {
    for (const auto& part : shape.parts)
      add_type(part.shape(), path);
  } else {
    // A struct counts at its first path, which must not depend on the order of the fields.
    auto fields = shape.parts;
    std::ranges::sort(fields, {}, &detail::field_shape::part::name);
    for (const auto& field : fields)
      add_type(field.shape(), *paths_.insert(path_to_field(path, field.name)).first);
  }
}

void field_outline::add_names(const nlohmann::json& value, std::uint64_t path) {
  if (!value.is_structured())
    return;
  for (auto part = value.begin(); part != value.end(); ++part)
    add_names(*part,
              value.is_object() ? *paths_.insert(path_to_field(path, part.key())).first : path);
}

void field_outline::sort(nlohmann::json& fields, const std::function<bool()>& keeps_order) {
  std::optional<bool> answer;
  sort_part(fields, shape_, 0, [&] { return answer ? *answer : answer.emplace(keeps_order()); });
}

void field_outline::sort_part(nlohmann::json& value, const detail::field_shape& shape,
                              std::uint64_t path, const std::function<bool()>& keeps_order) {
  if (!value.is_structured())
    return;
  switch (shape.is) {
    case shape_kind::plain:
      return;
    case shape_kind::fields:
      for (const auto& field : shape.parts)
        if (const auto found = value.find(std::string{field.name}); found != value.end())
          sort_part(*found, field.shape(), path_to_field(path, field.name), keeps_order);
      return;
    case shape_kind::tuple:
      for (std::size_t i = 0; value.is_array() && i < std::min(value.size(), shape.parts.size());
           ++i)
        sort_part(value[i], shape.parts[i].shape(), path, keeps_order);
      return;
    case shape_kind::map:
    case shape_kind::list:
    case shape_kind::unordered:
      for (auto& item : value)
        sort_part(item, shape.parts.front().shape(), path, keeps_order);
      if (shape.is == shape_kind::unordered && value.is_array())
        sort_items(value);
      return;
    case shape_kind::opaque:
      add_names(value, path);
      if (!keeps_order())
        sort_arrays(value);
      return;
  }
}

} // namespace paxtor::net
