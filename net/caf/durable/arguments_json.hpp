#pragma once

/// \file
/// Shows the arguments of a saved message to operators. The program `paxtor` has none of a user's
/// types, and may be built with another version of CAF than the sender, so CAF cannot read them.

#include <string_view>

#include <nlohmann/json_fwd.hpp>

namespace paxtor::net {

/// Returns an array with one value for each argument: a number, a bool, a string, an atom's name,
/// or the object of a PAXTOR_MESSAGE. Any other type is null, and so are the arguments behind it,
/// because its length is unknown. Returns null if `bytes` are no message.
///
/// `bytes` are of `pack_arguments`, with either version of CAF, and `types` of `readable_types`.
/// Safe for any bytes.
[[nodiscard]] nlohmann::json arguments_as_json(std::string_view bytes, std::string_view types);

} // namespace paxtor::net
