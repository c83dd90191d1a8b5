#pragma once

/// \file
/// What is said on a node's port before anything else, and how frames stand on a link.
///
///   caller: preamble, 8 bytes id      other side: one byte
///                     (a ticket, for users' messages)
///   for users' messages: CAF's from here
///   else frames, both ways: length (u32, little-endian), mailbox (u8), that many bytes
///
/// A long frame may come in pieces, with whole frames between them. A piece has the same form, and
/// its `frame_part` is added to the mailbox.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "libpaxtor/base/codec.hpp"

namespace paxtor::net {

/// A port scanner or a browser says none of these; another version of the links has another number.
inline constexpr std::string_view any_preamble = "PAXTOR";
inline constexpr std::string_view node_preamble = "PAXTOR\x02\n";
inline constexpr std::string_view guardian_preamble = "PAXTOR\x02g";
inline constexpr std::string_view users_preamble = "PAXTOR\x02u";
static_assert(node_preamble.size() == guardian_preamble.size()
              && node_preamble.size() == users_preamble.size());
inline constexpr std::size_t words_bytes = node_preamble.size() + 8;

/// The ids of nodes are higher, so no guardian passes for a node.
inline constexpr std::uint64_t most_guardian_id = (std::uint64_t{1} << 40U) - 1;

/// The answer.
inline constexpr char welcome = '+';
inline constexpr char ourselves = '='; ///< the caller is this very node
inline constexpr char no_voter = '-';  ///< guardians are for voters
inline constexpr char unknown = '?';   ///< users' messages: with a ticket that was not announced
/// Without certificates: see account_gate.hpp.
inline constexpr char other_account = '!';
inline constexpr char unknown_account = '#';

/// Preamble and id, as the caller says them.
[[nodiscard]] std::string words_of(std::string_view preamble, std::uint64_t id);
/// The preamble that the first bytes of a caller are, or may still become. Empty: none.
[[nodiscard]] std::string_view preamble_in(std::string_view heard);
/// The id in such words. REQUIRES: words_bytes of them.
[[nodiscard]] std::uint64_t id_in(std::string_view words);

/// Whom a frame is for, on the other side. `none`: nobody; it says that its sender lives. `users`:
/// the ticket, 8 bytes, with which a connection for users' messages comes; nothing: the other side
/// is to make one, for it cannot be called.
enum class mailbox : std::uint8_t { none, hub, agent, acceptor, proposer, learner, users };

inline constexpr std::size_t mailbox_count = static_cast<std::size_t>(mailbox::users) + 1;

/// How long both sides may take for a handshake, from when they are connected: a voter may have a
/// thousand others to listen to first.
inline constexpr std::chrono::seconds handshake_timeout{3};

/// The most that one frame may have. A guardian's certificate is well below a KiB.
inline constexpr std::size_t max_node_frame = paxtor::max_frame_bytes;
inline constexpr std::size_t max_guardian_frame = std::size_t{64} << 10;

enum class frame_part : std::uint8_t { whole = 0, last_piece = 0x40, piece = 0x80 };

/// With its head before it.
[[nodiscard]] std::string framed(mailbox to, std::string_view frame);
void append_framed(std::string& out, mailbox to, std::string_view frame,
                   frame_part part = frame_part::whole);

/// Takes bytes as they come, gives whole frames, each for a mailbox that there is. Bounded: what is
/// longer than `most` is never kept.
class frame_reader {
public:
  enum class outcome : std::uint8_t { none, frame, too_long, for_nobody };

  explicit frame_reader(std::size_t most = max_guardian_frame) : most_(most) {}

  void add(std::string_view bytes);
  [[nodiscard]] outcome next(mailbox& to, std::string& frame);
  /// Bytes that were not taken yet.
  [[nodiscard]] std::size_t size() const { return held_.size() - taken_ + pieces_.size(); }

private:
  std::size_t most_;
  std::string held_;
  std::size_t taken_ = 0;
  /// Of the frame whose last piece has not come yet.
  std::string pieces_;
};

} // namespace paxtor::net
