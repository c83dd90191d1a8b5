#pragma once

/// \file
/// A user's message in CAF's binary form. A floating-point value is read as it was written, or the
/// message is refused. CAF alone does not keep that: 0.17 never returns from writing an infinity,
/// and changes NaN and -0. Both versions change subnormal numbers.
///
/// With 0.17, every value travels. A message without such values has CAF's own bytes. For the
/// others there are two additions, which saved replies and arguments have too:
/// - -0 is written as 0, and a trailer lists the signs.
/// - A message with an infinity, a NaN or a subnormal number has the bits of IEEE 754, behind a
///   prefix that looks like an unknown type.
///
/// CAF 1.x lets nobody replace its binary form. There a message is checked before it is written.
///
/// With both versions, the trailer begins with the named handles (handle_bytes.hpp), and ends with
/// the layout of a user's types (message_layout.hpp).

#include <cstddef>
#include <string>
#include <string_view>

#include <caf/actor_system.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/config.hpp>
#include <caf/error.hpp>
#include <caf/message.hpp>

#include "net/caf/bytes/handle_bytes.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

class handle_spotter;

[[nodiscard]] inline std::string_view unread_bytes(const caf::binary_deserializer& source) {
  const auto rest = source.remainder();
  return {reinterpret_cast<const char*>(rest.data()), rest.size()};
}

/// Appends `message` to `out`. Unless `trailer` is empty afterwards, the caller must put it at the
/// very end of what `read_message` will get. Throws what an `inspect` throws.
/// `handles` gets those of the message. Their offsets are valid only if one is a named handle.
[[nodiscard]] caf::error write_message(caf::actor_system& sys, const caf::message& message,
                                       byte_buffer& out, std::string& trailer,
                                       written_handles* handles = nullptr);

/// A message for a connection of the program, whose peer may have no Paxtor.
struct plain_message {
  written_handles handles;
  /// Any CAF can read these. They are empty if CAF's own writer does as well.
  byte_buffer bytes;
  /// `read_message` gets all values back if these two surround the bytes.
  std::string prefix;
  std::string trailer;
};

/// The local actors in it stay registered until they end, as they do with CAF's own writer.
[[nodiscard]] plain_message write_plain_message(caf::actor_system& sys,
                                                const caf::message& message);

/// Reads one part as far as it can, and drops it. Throws what an `inspect` throws.
void skip_part(caf::binary_deserializer& source, payload_part part, handle_spotter& spotter);

inline constexpr std::string_view changed_type_text =
  "a type has other fields here than in the program that wrote it: add a struct with a new name, "
  "and declare it with PAXTOR_MESSAGE, which lets fields change";

/// Whether these bytes may follow a message.
using tail_check = bool (*)(std::string_view);

/// Leaves `source` behind the message. Throws what an `inspect` throws.
/// ERRORS: invalid: a type has changed, so `out` must not be used; CAF's own.
[[nodiscard]] caf::error read_message(caf::binary_deserializer& source, caf::message& out,
                                      tail_check is_tail = nullptr);

#if CAF_VERSION_MAJOR < 1

/// Moves `source` behind the prefix, if the message has one. True: it has.
bool skip_float_prefix(caf::binary_deserializer& source);

/// Whether CAF's own serializer can write `message`, at most at the cost of a zero's sign.
[[nodiscard]] bool is_safe_for_caf(caf::actor_system& sys, const caf::message& message);

/// Appends one element of `message` to `out`, up to its first actor handle.
/// Returns true if it has written all of the element.
bool write_element(const content& message, std::size_t index, byte_buffer& out);

/// Reads what `write_element` has written into a new value, and appends that value to `out`.
/// False: the type is not registered, or its `inspect` fails.
bool rewrite_element(caf::actor_system& sys, const content& message, std::size_t index,
                     std::string_view bytes, byte_buffer& out);

#endif

} // namespace paxtor::net
