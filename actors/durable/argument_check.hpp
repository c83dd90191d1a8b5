#pragma once

/// \file
/// Finds what a conversion has changed in the argument of a call. nlohmann::json cuts a number that
/// does not fit, drops surplus elements, and reads an unknown name of an enum as the first one. The
/// handler would then act on something that nobody has sent. No CAF.

#include <cstdint>
#include <functional>
#include <optional>

#include <nlohmann/json_fwd.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::actors {

enum class unknown_fields : std::uint8_t { refuse, ignore };

/// Converts JSON to the handler's types, and back. It throws if it cannot.
using json_round_trip = std::function<nlohmann::json(const nlohmann::json& sent)>;

/// `taken` is what `convert` has made of `sent`. Returns the first change, with the name of its
/// field. These are no changes: a field with its default, another order in a set or a map, and a
/// value that the type's own `from_json` reads in several spellings.
[[nodiscard]] std::optional<problem> find_changed_value(const nlohmann::json& sent,
                                                        const nlohmann::json& taken,
                                                        const json_round_trip& convert,
                                                        unknown_fields unknown);

} // namespace paxtor::actors
