#pragma once

/// \file
/// The types that are declared with PAXTOR_MESSAGE, and their names on other nodes. A test
/// has two releases in two namespaces. Each node then leaves its own namespace out of the names.

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

#include <caf/config.hpp>
#include <caf/fwd.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::detail {
struct field_shape;
} // namespace paxtor::detail

namespace paxtor::net {

/// Null unless the element is a PAXTOR_MESSAGE.
[[nodiscard]] const detail::field_shape* shape_of_element(const content& message,
                                                          std::size_t index);

/// ERRORS: invalid, if a PAXTOR_MESSAGE leaves out a member that the compiler could not count.
[[nodiscard]] caf::error check_named_types();

void set_release(caf::actor_system_config& cfg, const std::string& name_space);

/// The node's namespace with "::". Empty outside of tests.
[[nodiscard]] std::string_view release_prefix(const caf::actor_system_config& cfg);

#if CAF_VERSION_MAJOR < 1

/// As `add_message_type` for each of them. REQUIRES: no actor runs yet.
void add_named_types(caf::actor_system_config& cfg);

#else

enum class type_numbers { local, portable };

/// Rewrites the type ids of the message that begins at `start`. Safe for any bytes.
void convert_type_ids(std::string_view prefix, byte_buffer& bytes, std::size_t start,
                      type_numbers to);

#endif

/// The name of a type, or a signature, as other nodes know it.
[[nodiscard]] std::string portable_text(const caf::actor_system& sys, std::string text);
[[nodiscard]] std::set<std::string> portable_interface(const caf::actor_system& sys,
                                                       const std::set<std::string>& signatures);

} // namespace paxtor::net
