#include "libpaxtor/base/digest.hpp"

#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

#include "libpaxtor/base/characters.hpp"

namespace paxtor {

static_assert(digest_bytes == SHA256_DIGEST_LENGTH);

namespace {

constexpr std::string_view hex_digits = "0123456789abcdef";

} // namespace

std::string sha256(std::string_view bytes) {
  unsigned char result[SHA256_DIGEST_LENGTH];
#ifndef OPENSSL_NO_DEPRECATED_3_0
  // SHA256() looks its algorithm up by name each time, which costs more than a row's digest does.
  SHA256_CTX state;
  SHA256_Init(&state);
  SHA256_Update(&state, bytes.data(), bytes.size());
  SHA256_Final(result, &state);
#else
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), result);
#endif
  return {reinterpret_cast<const char*>(result), sizeof(result)};
}

std::string to_hex(std::string_view bytes) {
  std::string result;
  for (const unsigned char byte : bytes)
    append_hex(result, byte, 2);
  return result;
}

std::optional<std::string> from_hex(std::string_view text) {
  if (text.size() % 2 != 0)
    return std::nullopt;
  std::string result;
  for (std::size_t i = 0; i < text.size(); i += 2) {
    const auto high = hex_digits.find(text[i]);
    const auto low = hex_digits.find(text[i + 1]);
    if (high == hex_digits.npos || low == hex_digits.npos)
      return std::nullopt;
    result += static_cast<char>(high * 16 + low);
  }
  return result;
}

} // namespace paxtor
