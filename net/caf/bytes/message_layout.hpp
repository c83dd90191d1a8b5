#pragma once

/// \file
/// CAF writes a struct's fields one behind the other, so a reader with other fields would take the
/// wrong bytes. A message with a user's type therefore ends with a hash of its layout: the kinds of
/// all its values in their order, and with CAF 1.x also the names of fields and types. Saved
/// replies and arguments have it too, so the hash must never change.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include <caf/binary_deserializer.hpp>
#include <caf/config.hpp>
#include <caf/deserializer.hpp>
#include <caf/message.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

class layout_hash {
public:
  enum mark : std::uint32_t { raw = 0x100, sequence_begins, sequence_ends };

  void add(std::uint32_t kind) { value_ = (value_ ^ kind) * 16777619U; }

  void add_name(std::string_view name) {
    for (const char letter : name)
      add(static_cast<unsigned char>(letter));
  }

  /// The size of `long double` and the sign of `char` depend on the platform, and do not count.
  template <class T>
  void add_value(const T& /*value*/) {
    if constexpr (std::is_floating_point_v<T>)
      add(std::is_same_v<T, long double> ? 0x200 : 0x200 + sizeof(T));
    else if constexpr (std::is_class_v<T>)
      add(0x300 + sizeof(typename T::value_type));
    else
      add((std::is_signed_v<T> && sizeof(T) > 1 ? 0x400 : 0x500) + sizeof(T));
  }

  [[nodiscard]] std::uint32_t value() const { return value_; }

private:
  std::uint32_t value_ = 2166136261U;
};

/// False for CAF's own types and `once`, which no release changes.
[[nodiscard]] bool is_user_type(const content& message, std::size_t index);
/// Also looks into the messages and errors within `message`.
[[nodiscard]] bool has_user_type(const caf::message& message);

void append_layout(std::string& trailer, std::uint32_t layout);

/// Takes the layout off the end of `bytes`, if they have one.
std::optional<std::uint32_t> take_layout(std::string_view& bytes);

#if CAF_VERSION_MAJOR >= 1

class handle_spotter;

struct message_survey {
  /// The layout with which this program writes the message.
  std::uint32_t layout;
  /// Describes a value that CAF's binary form would change or lose. Null if there is none.
  const char* fault;
};

/// Visits each value once, and shows `spotter` the handles. Throws what an `inspect` throws.
[[nodiscard]] message_survey survey(caf::actor_system& sys, const caf::message& message,
                                    handle_spotter* spotter = nullptr);

/// Reads a message, and returns the layout that its types have asked for. Throws likewise.
[[nodiscard]] std::uint32_t read_layout(caf::binary_deserializer& source);

/// The reader behind `read_layout`, which here also shows each value to `spotter`.
[[nodiscard]] std::unique_ptr<caf::deserializer>
make_spotting_reader(caf::binary_deserializer& source, handle_spotter& spotter);

#endif

} // namespace paxtor::net
