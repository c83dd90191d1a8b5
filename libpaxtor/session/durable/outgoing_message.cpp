#include "libpaxtor/session/durable/outgoing_message.hpp"

#include "libpaxtor/base/codec.hpp"

namespace paxtor::session {

std::string sixteen_hex_digits(std::uint64_t number) {
  std::string digits;
  for (unsigned shift = 64; shift > 0; shift -= 4)
    digits += "0123456789abcdef"[(number >> (shift - 4)) & 15U];
  return digits;
}

std::string name_of_message(std::uint64_t number) {
  return std::string{outbox_prefix} + sixteen_hex_digits(number);
}

blob content_of_message(const outgoing_message& message) {
  return blob{paxtor::encode(message)};
}

std::optional<outgoing_message> read_message(const row_table& rows, const std::string& name) {
  const auto* row = name.starts_with(outbox_prefix) ? rows.find(name) : nullptr;
  outgoing_message message;
  if (row == nullptr || !paxtor::decode(row->content.view(), message))
    return std::nullopt;
  return message;
}

} // namespace paxtor::session
