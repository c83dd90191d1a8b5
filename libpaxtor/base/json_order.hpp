#pragma once

/// \file
/// An unordered container becomes a JSON array whose order depends on how it was filled.

#include <nlohmann/json_fwd.hpp>

namespace paxtor {

/// Gives the items of `array` an order that depends only on their values. NaN has a place too.
void sort_items(nlohmann::json& array);
/// The same for each array within `value`.
void sort_arrays(nlohmann::json& value);

} // namespace paxtor
