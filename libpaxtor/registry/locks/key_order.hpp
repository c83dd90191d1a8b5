#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

namespace paxtor::registry {

/// The positions of `keys`, in the order of their bytes; trailing zero bytes do not count.
/// It compares eight bytes at a time as numbers. Keys share long prefixes and lie far apart in an
/// image, so comparing them as strings takes several times as long.
[[nodiscard]] std::vector<std::size_t> key_order(std::span<const std::string_view> keys);

} // namespace paxtor::registry
