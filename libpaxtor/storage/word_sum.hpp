#pragma once

/// \file
/// The fast checksum of the rows and pages of `state.db`. It finds damage, and not forgery.

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace paxtor::storage {

/// Each step is a bijection, so damage within one word always changes the sum.
constexpr std::uint64_t add_word_to_sum(std::uint64_t sum, std::uint64_t word) {
  sum = (sum ^ word) * 0x9e3779b97f4a7c15ULL;
  return sum ^ (sum >> 29U);
}

/// Files store these sums, so this function must not change within a format.
inline std::uint64_t add_bytes_to_sum(std::uint64_t sum, std::string_view bytes) {
  const auto add = [&sum](const char* data, std::size_t size) {
    std::uint64_t word = 0;
    std::memcpy(&word, data, size);
    if constexpr (std::endian::native == std::endian::big)
      word = __builtin_bswap64(word);
    sum = add_word_to_sum(sum, word);
  };
  // The complement keeps a row of zeros from having the sum zero.
  sum = add_word_to_sum(sum, ~std::uint64_t{bytes.size()});
  for (; bytes.size() >= sizeof sum; bytes.remove_prefix(sizeof sum))
    add(bytes.data(), sizeof sum);
  if (!bytes.empty())
    add(bytes.data(), bytes.size());
  return sum;
}

} // namespace paxtor::storage
