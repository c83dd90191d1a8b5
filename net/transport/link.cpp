#include "net/transport/link.hpp"

#include <utility>

namespace paxtor::net {

namespace {

constexpr std::size_t head_bytes = 5;
/// Of the head's last byte. The others are the frame_part.
constexpr unsigned mailbox_bits = 0x3f;

std::string little_endian(std::uint64_t value, int bytes) {
  std::string result;
  for (int i = 0; i < bytes; ++i)
    result += static_cast<char>((value >> (8 * i)) & 0xff);
  return result;
}

std::uint64_t from_little_endian(std::string_view bytes) {
  std::uint64_t result = 0;
  for (std::size_t i = bytes.size(); i-- > 0;)
    result = (result << 8) | static_cast<unsigned char>(bytes[i]);
  return result;
}

} // namespace

std::string words_of(std::string_view preamble, std::uint64_t id) {
  return std::string{preamble} + little_endian(id, 8);
}

std::string_view preamble_in(std::string_view heard) {
  for (const auto known : {node_preamble, guardian_preamble, users_preamble})
    if (known.starts_with(heard.substr(0, known.size())))
      return known;
  return {};
}

std::uint64_t id_in(std::string_view words) {
  return from_little_endian(words.substr(words.size() - 8));
}

std::string framed(mailbox to, std::string_view frame) {
  std::string result;
  append_framed(result, to, frame);
  return result;
}

void append_framed(std::string& out, mailbox to, std::string_view frame, frame_part part) {
  out += little_endian(frame.size(), 4);
  out += static_cast<char>(static_cast<unsigned>(to) | static_cast<unsigned>(part));
  out += frame;
}

void frame_reader::add(std::string_view bytes) {
  held_.erase(0, std::exchange(taken_, 0));
  // A long frame's memory is not kept for the short ones that follow.
  if (held_.empty() && held_.capacity() > max_guardian_frame)
    std::string{}.swap(held_);
  held_.append(bytes);
}

auto frame_reader::next(mailbox& to, std::string& frame) -> outcome {
  for (;;) {
    const auto left = std::string_view{held_}.substr(taken_);
    if (left.size() < head_bytes)
      return outcome::none;
    const auto size = from_little_endian(left.substr(0, head_bytes - 1));
    const unsigned kind = static_cast<unsigned char>(left[head_bytes - 1]);
    const auto part = static_cast<frame_part>(kind & ~mailbox_bits);
    if (size + (part == frame_part::whole ? 0 : pieces_.size()) > most_)
      return outcome::too_long;
    if (left.size() < head_bytes + size)
      return outcome::none;
    if ((kind & mailbox_bits) >= mailbox_count || part > frame_part::piece)
      return outcome::for_nobody;
    to = static_cast<mailbox>(kind & mailbox_bits);
    taken_ += head_bytes + size;
    if (part == frame_part::whole) {
      frame = left.substr(head_bytes, size);
      return outcome::frame;
    }
    pieces_ += left.substr(head_bytes, size);
    if (part == frame_part::last_piece) {
      frame = std::exchange(pieces_, {});
      return outcome::frame;
    }
  }
}

} // namespace paxtor::net
