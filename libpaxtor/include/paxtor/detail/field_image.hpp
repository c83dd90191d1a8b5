#pragma once

/// \file
/// C++ does not tell of a write through a kept reference, or to a `mutable` member. So a durable
/// singleton keeps a flat copy of its struct's members, and compares them after each handler.

#include <cstddef>
#include <cstring>
#include <deque>
#include <list>
#include <map>
#include <set>
#include <string>
#include <type_traits>
#include <unordered_map>
#include <unordered_set>
#include <variant>
#include <vector>

#include <nlohmann/json.hpp>

#include <paxtor/detail/field_enums.hpp>
#include <paxtor/detail/json_abi.hpp>

namespace paxtor::detail {

/// One pass over a value. It copies the value's bytes into an image, or compares them with one.
class image_pass {
public:
  enum class mode : bool { compare, copy };

  /// A copy makes `image` longer if it must, and leaves what lies behind `size()`.
  image_pass(std::string& image, mode action) : image_(&image), mode_(action) {}

  void add(const void* bytes, std::size_t count) {
    if (count == 0 || (count > image_->size() - size_ && !make_room(count)))
      return;
    auto* const place = image_->data() + size_;
    if (mode_ == mode::copy)
      std::memcpy(place, bytes, count);
    else if (std::memcmp(place, bytes, count) != 0)
      give_up();
    size_ += count;
  }
  template <class Number>
  void add(Number number) {
    add(&number, sizeof number);
  }
  PAXTOR_JSON_ABI void add_tree(const nlohmann::json& tree, std::size_t depth = 0);

  void give_up() { ok_ = false; }
  /// False: the value differs from the image, or has a part that only its `to_json` can see.
  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] std::size_t size() const { return size_; }

private:
  [[nodiscard]] bool make_room(std::size_t count);

  std::string* image_;
  std::size_t size_ = 0;
  mode mode_;
  bool ok_ = true;
};

using image_walker = void (*)(image_pass& pass, const void* value);

template <template <class...> class Template, class T>
inline constexpr bool is_of_template = false;
template <template <class...> class Template, class... Parts>
inline constexpr bool is_of_template<Template, Template<Parts...>> = true;

template <class T, template <class...> class... Templates>
inline constexpr bool is_of_any_template = (is_of_template<Templates, T> || ...);

/// Any other container may have more state than its items.
template <class T>
inline constexpr bool is_standard_container =
  is_of_any_template<T, std::basic_string, std::vector, std::deque, std::list, std::set,
                     std::multiset, std::map, std::multimap, std::unordered_set,
                     std::unordered_map>;

template <class T>
concept has_flat_numbers = requires(const T& items) {
  requires std::is_arithmetic_v<typename T::value_type>;
  items.data();
};

template <class T>
void add_to_image(image_pass& pass, const T& value);

struct image_adder {
  image_pass* pass;
  template <class... Parts>
  void operator()(const Parts&... parts) const {
    (detail::add_to_image(*pass, parts), ...);
  }
};

template <class T>
void add_to_image(image_pass& pass, [[maybe_unused]] const T& value) {
  if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    pass.add(value);
  } else if constexpr (is_time_field<T>) {
    pass.add(detail::ticks_of(value));
  } else if constexpr (std::is_same_v<T, nlohmann::json>) {
    pass.add_tree(value);
  } else if constexpr (named_message<T>) {
    named_fields<T>::each(value, [&pass](const char* /*name*/, const auto& field) {
      detail::add_to_image(pass, field);
    });
  } else if constexpr (is_optional_field<T>) {
    pass.add(value.has_value());
    if (value.has_value())
      detail::add_to_image(pass, *value);
  } else if constexpr (std::is_array_v<T> || is_std_array<T> || is_standard_container<T>) {
    pass.add(std::size(value));
    if constexpr (has_flat_numbers<T>)
      pass.add(value.data(), value.size() * sizeof(typename T::value_type));
    else
      for (auto item = std::begin(value); item != std::end(value) && pass.ok(); ++item)
        detail::add_to_image(pass, *item);
  } else if constexpr (is_variant<T>) {
    pass.add(value.index());
    if (!value.valueless_by_exception())
      std::visit(image_adder{&pass}, value);
  } else if constexpr (requires {
                         requires is_of_any_template<T, std::pair,
                                                     std::tuple> || has_visitable_members<T>();
                         detail::visit_parts(value, part_lister{});
                       }) {
    detail::visit_parts(value, image_adder{&pass});
  } else if constexpr (!std::is_empty_v<T>) {
    pass.give_up();
  }
}

template <class T>
void walk_image(image_pass& pass, const void* value) {
  detail::add_to_image(pass, *static_cast<const T*>(value));
}

} // namespace paxtor::detail
