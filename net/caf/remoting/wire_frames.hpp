#pragma once

/// \file
/// Our additions to the frames of CAF's protocol. CAF ignores the flags that it does not know, and
/// the bytes behind a message.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <caf/io/basp/header.hpp>
#include <caf/node_id.hpp>

#include "libpaxtor/session/wire/route_table.hpp"
#include "net/caf/bytes/handle_bytes.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

using frame_header = caf::io::basp::header;
using frame_kind = caf::io::basp::message_type;

namespace frame_flag {
/// The appendix has offers.
inline constexpr std::uint8_t offers = 0x80;
/// No relay may pass the message on by a connection of its program.
inline constexpr std::uint8_t stays_inside = 0x40;
/// From a client, through another gateway than the one that has given it the receiver's handle.
inline constexpr std::uint8_t unverified = 0x20;
/// On a program's connection: the appendix has the message's trailer (sealed_trailer.hpp).
inline constexpr std::uint8_t sealed = 0x10;
/// The appendix has several lists of offers, each as an appendix.
inline constexpr std::uint8_t offer_lists = 0x08;
/// In each handshake. Release 0.9.0 sends no offers to a peer without them.
inline constexpr std::uint8_t of_handshake = offers | offer_lists;
} // namespace frame_flag

/// A batch of calls is a direct message to this actor id, which no actor has.
inline constexpr caf::actor_id batch_receiver = ~caf::actor_id{0};
/// A `route_notice` is a routed message to this one.
inline constexpr caf::actor_id notice_receiver = batch_receiver - 1;
/// A probe asks to monitor the actor whose id is its mark with this bit. There is no such actor, so
/// the peer answers at once with the report of its end.
inline constexpr caf::actor_id probe_id_mark = caf::actor_id{1} << 62U;

/// From one broker to another.
struct route_notice {
  /// These numbers are on the wire. A reader skips a kind that it does not know.
  enum class kind : std::uint8_t {
    release = 1,     ///< The sender gives `offers` back.
    invitation = 2,  ///< It asks for a wire to `node` at `endpoint`. Empty: it does not listen.
    barrier = 3,     ///< It has a direct wire now, and this is its last message through a relay.
    barrier_ack = 4, ///< The barrier has arrived. Both have its serial in `offers`.
    lent = 5,        ///< Its program has given the actors in `offers` to a client.
  };

  kind type = kind::release;
  std::vector<session::route_offer> offers{};
  std::uint64_t node = 0;
  std::string endpoint{};

  void fields(auto& archive) { archive(type, offers, node, endpoint); }
};

/// Reads or writes values with one of CAF's binary inspectors. False: it has failed.
template <class Inspector, class... Values>
bool inspects(Inspector& inspector, Values&... values) {
#if CAF_VERSION_MAJOR < 1
  return !inspector(values...);
#else
  return (inspector.apply(values) && ...);
#endif
}

/// All zeros for an invalid id or a URI, which no node of CAF's I/O module has.
[[nodiscard]] session::node_key route_key(const caf::node_id& node);
[[nodiscard]] session::actor_key route_key(const caf::actor_control_block& actor);
[[nodiscard]] caf::node_id caf_node(const session::node_key& key);

/// The last bytes of the host id in our CAF node ids. The others are random.
inline constexpr std::string_view node_id_mark = "\xb7\x1d\xe4\x92\x6c\xf3\x58\xa1";
/// Whether the node has that mark. It need not be in this cluster.
[[nodiscard]] bool has_paxtor(const session::node_key& node);

/// Sets the flags of a handshake that is about to leave on a wire, and puts the *alias* of its node
/// id in. That differs in one byte, and release 0.9.0 expects it there.
void finish_handshake(byte_buffer& frame);
/// Puts the peer's real node id in. False: it is of a release that is too old.
[[nodiscard]] bool accept_handshake(const frame_header& header, byte_buffer& payload);

void append_text(byte_buffer& out, std::string_view bytes);
/// An appendix ends a payload, and is followed by its size.
void add_appendix(byte_buffer& out, std::string_view appendix);
/// Shortens `payload` by its appendix. Empty: it is damaged.
[[nodiscard]] std::string_view take_appendix(std::string_view& payload);

/// `decode` reads no longer list.
inline constexpr std::size_t max_offers_per_list = 100'000;
/// Returns the appendix, and sets the flags for it.
[[nodiscard]] byte_buffer write_offers(const std::vector<session::route_offer>& offers,
                                       frame_header& header);
/// Takes them off the payload, and clears their flags. ERRORS: throws if they are malformed.
[[nodiscard]] std::vector<session::route_offer> read_offers(frame_header& header,
                                                            byte_buffer& payload);

} // namespace paxtor::net
