#pragma once

/// \file
/// The arguments of a singleton on their way to its host: CAF's binary form, opaque to everybody
/// else.

#include <cstdint>

#include <caf/actor_system.hpp>
#include <caf/error.hpp>
#include <caf/message.hpp>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"

namespace paxtor::net {

/// The most bytes that arguments may have. A singleton that needs more asks for it in a message.
inline constexpr std::size_t max_argument_bytes = std::size_t{64} << 10;

/// A singleton's back-off and idle timeout. They travel behind the arguments, so that a logged
/// command needs no field for them. Those that 0.1.0 has stored may have no `idle_ms`.
struct packed_times {
  std::uint64_t min_ms = 100;
  std::uint64_t max_ms = 30'000;
  std::uint64_t idle_ms = 0; ///< 0: none
  bool operator==(const packed_times&) const = default;
  void fields(auto& archive) { archive(min_ms, max_ms, unless_default{idle_ms}); }
};

inline constexpr const char* handle_argument_advice =
  "send it to the singleton in a message, or pass a handle from name()";

/// `has_spawned_actor`: a typed handle or a struct has an actor that only this process can read.
/// That is no error, because it works for a program that hosts its own singletons.
/// ERRORS: invalid: too large, a type that was not given to add_message_type, or a
/// floating-point value that CAF 1.x cannot send.
[[nodiscard]] caf::error pack_arguments(caf::actor_system& sys, const caf::message& args, blob& out,
                                        const packed_times& times = {},
                                        bool* has_spawned_actor = nullptr);

/// ERRORS: invalid or CAF's own: a type that this node does not know, or that has changed.
[[nodiscard]] caf::error unpack_arguments(caf::actor_system& sys, const blob& bytes,
                                          caf::message& out, packed_times* times = nullptr);

} // namespace paxtor::net
