// In place of libpaxtor/session/wire/versions.cpp in a build that stands for the next release,
// for the test of a rolling upgrade. Its version 6 has four bytes behind each frame's struct, a sum
// over it, which version 5 refuses to read.

#include "libpaxtor/session/wire/versions.hpp"

namespace paxtor::session {

namespace {

constexpr std::size_t sum_bytes = 4;

std::string sum_of(std::string_view body) {
  std::uint32_t sum = 2166136261U;
  for (const auto byte : body)
    sum = (sum ^ static_cast<unsigned char>(byte)) * 16777619U;
  std::string result;
  for (std::size_t i = 0; i < sum_bytes; ++i)
    result += static_cast<char>(sum >> (8 * i) & 0xff);
  return result;
}

} // namespace

version_range own_versions() {
  return {5, 6};
}

void finish_frame(std::uint8_t version, std::size_t header_bytes, std::string& frame) {
  if (version >= 6)
    frame += sum_of(std::string_view{frame}.substr(header_bytes));
}

bool open_frame(std::uint8_t version, std::string_view& body) {
  if (version < 6)
    return true;
  if (body.size() < sum_bytes)
    return false;
  const auto sum = body.substr(body.size() - sum_bytes);
  body.remove_suffix(sum_bytes);
  return sum == sum_of(body);
}

} // namespace paxtor::session
