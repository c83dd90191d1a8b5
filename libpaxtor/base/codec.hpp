#pragma once

/// \file
/// Structs (fields.hpp), enums and variants to msgpack and back: a struct is an array of its
/// fields. Every decode is bounded and total: whatever the bytes, it returns false instead of
/// throwing, and allocates for at most `max_frame_elements` elements, and never for more than there
/// are bytes of input.

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <msgpack.hpp>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/value_reader.hpp"

namespace paxtor::detail {

/// Writes them as one array.
template <class Stream>
void pack_fields(msgpack::packer<Stream>& to, const auto&... all) {
  // Only fields at the end can be left out, because the position names a field.
  std::uint32_t position = 0;
  std::uint32_t count = 0;
  ((++position, count = is_left_out(all) ? count : position), ...);
  to.pack_array(count);
  (void)((count-- > 0 && (to.pack(field(all)), true)) && ...);
}

/// Reads one value of the type of `out`. Other files may add overloads to this namespace.
template <class T>
void read_value(value_reader& in, T& out) {
  if constexpr (has_fields<T>) {
    auto unread = in.enter_array();
    // Missing fields keep their defaults, and unknown ones are skipped.
    auto archive = [&](auto&&... all) {
      (void)((unread > 0 && (--unread, read_value(in, field(all)), true)) && ...);
    };
    out.fields(archive);
    in.leave(unread);
  } else if constexpr (requires { out.read_from(in); }) {
    out.read_from(in);
  } else if constexpr (std::is_same_v<T, std::string>) {
    out = in.read_bytes();
  } else if constexpr (std::is_same_v<T, bool>) {
    out = in.read_bool();
  } else if constexpr (std::is_enum_v<T>) {
    std::underlying_type_t<T> number{};
    read_value(in, number);
    out = static_cast<T>(number);
  } else if constexpr (std::is_unsigned_v<T>) {
    out = static_cast<T>(in.read_unsigned(std::numeric_limits<T>::max()));
  } else if constexpr (std::is_integral_v<T>) {
    out =
      static_cast<T>(in.read_signed(std::numeric_limits<T>::min(), std::numeric_limits<T>::max()));
  } else if (const auto bytes = in.skip(); in.ok()) {
    // Rare types go through msgpack's tree, after `skip` has checked the bounds. This may throw.
    msgpack::unpack(bytes.data(), bytes.size())->convert(out);
  }
}

inline void read_value(value_reader& in, std::chrono::milliseconds& out) {
  std::int64_t count = 0;
  read_value(in, count);
  out = std::chrono::milliseconds{count};
}

template <class T>
void read_value(value_reader& in, std::optional<T>& out) {
  if (in.take_nil())
    out.reset();
  else
    read_value(in, out.emplace(T{}));
}

/// msgpack writes a vector of bytes as a `bin`, so that is one of the rare types.
template <class T, std::enable_if_t<!std::is_integral_v<T> || (sizeof(T) > 1), int> = 0>
void read_value(value_reader& in, std::vector<T>& out) {
  out.resize(in.enter_array());
  for (auto element = out.begin(); element != out.end() && in.ok(); ++element)
    read_value(in, *element);
  in.leave();
}

template <class Key, class Value, class Compare>
void read_value(value_reader& in, std::map<Key, Value, Compare>& out) {
  out.clear();
  for (auto left = in.enter_map(); left > 0 && in.ok(); --left) {
    Key key{};
    read_value(in, key);
    read_value(in, out[std::move(key)]);
  }
  in.leave();
}

template <class Variant, std::size_t... Is>
void read_alternative(value_reader& in, Variant& out, std::index_sequence<Is...>) {
  const auto position = in.read_unsigned(sizeof...(Is) - 1);
  (void)((position == Is && (read_value(in, out.template emplace<Is>()), true)) || ...);
}

template <class... Ts>
void read_value(value_reader& in, std::variant<Ts...>& out) {
  if (in.enter_array() != 2)
    in.fail();
  read_alternative(in, out, std::index_sequence_for<Ts...>{});
  in.leave();
}

} // namespace paxtor::detail

// An enum is its number. A variant is [number of the alternative, the alternative], also as a
// field. Alternatives are only ever added at the end; one that this version does not know fails to
// decode.
namespace msgpack {
MSGPACK_API_VERSION_NAMESPACE(MSGPACK_DEFAULT_API_NS) {
  namespace adaptor {

  template <>
  struct pack<std::chrono::milliseconds> {
    template <class Stream>
    msgpack::packer<Stream>& operator()(msgpack::packer<Stream>& pk,
                                        std::chrono::milliseconds x) const {
      return pk.pack(std::int64_t{x.count()});
    }
  };

  template <paxtor::has_fields T>
  struct pack<T> {
    template <class Stream>
    msgpack::packer<Stream>& operator()(msgpack::packer<Stream>& to, const T& x) const {
      // Only read: one list of the fields serves both ways.
      auto archive = [&to](auto&&... all) { paxtor::detail::pack_fields(to, all...); };
      const_cast<T&>(x).fields(archive);
      return to;
    }
  };

  template <class T>
  requires std::is_enum_v<T>
  struct pack<T> {
    template <class Stream>
    msgpack::packer<Stream>& operator()(msgpack::packer<Stream>& to, T x) const {
      return to.pack(static_cast<std::underlying_type_t<T>>(x));
    }
  };

  template <class... Ts>
  struct pack<std::variant<Ts...>> {
    template <class Stream>
    msgpack::packer<Stream>& operator()(msgpack::packer<Stream>& pk,
                                        const std::variant<Ts...>& value) const {
      pk.pack_array(2);
      pk.pack(static_cast<std::uint64_t>(value.index()));
      std::visit([&pk](const auto& alternative) { pk.pack(alternative); }, value);
      return pk;
    }
  };

  } // namespace adaptor
}
} // namespace msgpack

namespace paxtor {

/// The largest encoded value that is ever decoded: one frame. Snapshots travel in chunks below it.
inline constexpr std::size_t max_frame_bytes = std::size_t{8} << 20;

namespace detail {

/// A stream for msgpack, which writes a few bytes at a time: a call of `string::append` for each
/// would cost more than all the rest.
class buffered_text {
public:
  void write(const char* data, std::size_t size) {
    if (size > buffer_.size() - used_) {
      // With room for the next fields, or they would move a large value once more.
      if (const auto needed = bytes_.size() + used_ + size; needed > bytes_.capacity())
        bytes_.reserve(needed + buffer_.size());
      bytes_.append(buffer_.data(), std::exchange(used_, 0)).append(data, size);
      return;
    }
    std::copy_n(data, size, buffer_.data() + used_);
    used_ += size;
  }

  [[nodiscard]] std::string take() { return std::move(bytes_.append(buffer_.data(), used_)); }
  [[nodiscard]] blob take_blob() {
    return bytes_.empty() ? blob::copy_of({buffer_.data(), used_}) : blob{take()};
  }

private:
  std::string bytes_;
  std::array<char, 256> buffer_;
  std::size_t used_ = 0;
};

} // namespace detail

/// The bytes of one struct, behind `head`.
template <class T>
[[nodiscard]] std::string encode_behind(std::string_view head, const T& value) {
  detail::buffered_text out;
  out.write(head.data(), head.size());
  msgpack::pack(out, value);
  return out.take();
}

/// The bytes of one struct.
template <class T>
[[nodiscard]] std::string encode(const T& value) {
  return encode_behind({}, value);
}

/// The same bytes as a blob. A small struct takes one allocation.
template <class T>
[[nodiscard]] blob encode_blob(const T& value) {
  detail::buffered_text out;
  msgpack::pack(out, value);
  return out.take_blob();
}

/// Reads one struct. Returns false, with `out` unspecified, unless `bytes` is exactly one value of
/// that shape.
template <class T>
[[nodiscard]] bool decode(std::string_view bytes, T& out) {
  if (bytes.empty() || bytes.size() > max_frame_bytes)
    return false;
  try {
    detail::value_reader in{bytes};
    read_value(in, out);
    return in.done();
  } catch (const std::exception&) {
    return false;
  }
}

} // namespace paxtor
