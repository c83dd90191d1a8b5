#pragma once

/// \file
/// What our broker and the program's have in common. Each has its own connections and proxies.
///
/// A program may send a handle that came by one broker through the other, as when it delegates a
/// client's request to a singleton. The peer then takes this node for the way to that actor. So the
/// sending broker *borrows* the other's proxy, and passes on to it what comes back.

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>

#include <caf/actor.hpp>
#include <caf/actor_cast.hpp>
#include <caf/behavior.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/io/system_messages.hpp>
#include <caf/message_handler.hpp>

#include <paxtor/message_type.hpp>

#include "net/caf/remoting/wire_frames.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// To our broker, with one of its proxies: the program has given that handle to a peer.
using lent_atom = detail::atom<"pxLent">;

/// A client's message can overtake the notice that it has got the handle, and waits this long.
inline constexpr std::chrono::milliseconds lent_notice_timeout{2000};

/// To our broker: send it with `frame_flag::unverified`.
struct unverified_message {
  caf::strong_actor_ptr from;
  stages behind;
  caf::strong_actor_ptr to;
  caf::message_id id;
  caf::message content;
};

class bridged_broker : public caf::io::basp_broker {
public:
  using handle = caf::strong_actor_ptr;
  /// How `remote_lookup` and `remote_spawn` address their servers.
#if CAF_VERSION_MAJOR < 1
  using server_name = caf::atom_value;
#else
  using server_name = std::uint64_t;
#endif

  using basp_broker::basp_broker;

  /// REQUIRES: both are of this class, and neither runs yet.
  static void connect(const caf::actor& first, const caf::actor& second);

  void on_exit() override;

protected:
  /// The ends of a frame. `hop` is the peer that it came from.
  struct frame_ends {
    caf::node_id hop;
    caf::node_id origin;
    caf::node_id goal;
  };

  /// Reads the options of `middleman`. Call it once, before `behavior_with`.
  void make_caf_behavior();
  [[nodiscard]] caf::behavior behavior_with(const caf::message_handler& overrides);
  /// Lets CAF's own handler take the current message. Nothing is copied.
  void leave_to_caf();

  /// Passes the current message on to the other broker.
  void leave_to_other();
  [[nodiscard]] handle other() const {
    return caf::actor_cast<handle>(other_);
  }
  [[nodiscard]] handle proxy_of_other(const caf::node_id& node, caf::actor_id id) const;
  /// Null unless the other broker has a connection to that node.
  [[nodiscard]] handle make_proxy_of_other(const caf::node_id& node, caf::actor_id id) const;
  [[nodiscard]] bool other_knows(const caf::node_id& node) const;
  [[nodiscard]] bool other_is_connected_to(const caf::node_id& node) const;
  [[nodiscard]] bool other_serves_instance(caf::actor_id id) const;
  /// Whether this broker serves a singleton's instance with that id. Any thread.
  [[nodiscard]] virtual bool serves_instance(caf::actor_id /*id*/) const {
    return false;
  }
  /// While it is held, the other broker gets no proxy of this one.
  [[nodiscard]] std::mutex& bridge_mutex() const {
    return bridge_->mutex;
  }

  /// Whether it is a whole payload, and no header. REQUIRES: `set_context` was called.
  [[nodiscard]] bool is_payload(const caf::io::new_data_msg& data) const;
  /// Moves `source` behind the ends. nullopt: it is a handshake, or damaged.
  [[nodiscard]] std::optional<frame_ends> read_ends(caf::io::connection_handle connection,
                                                    const frame_header& header,
                                                    caf::binary_deserializer& source);
  void await_header(caf::io::connection_handle connection);

  /// For a request that has no way to `receiver`. It is not_delivered only if that is certain.
  [[nodiscard]] static caf::error undeliverable(caf::actor_id receiver);

  /// An exit reason at which CAF's own writer does not hang or throw.
  [[nodiscard]] caf::error writable(caf::error reason);

  [[nodiscard]] caf::binary_deserializer reader_of(std::string_view bytes);
  [[nodiscard]] caf::binary_deserializer reader_of(const byte_buffer& bytes) {
    return reader_of(text_view(bytes));
  }
  /// Empty if a value cannot be written.
  template <class... Values>
  [[nodiscard]] byte_buffer bytes_of(Values... values) {
    byte_buffer bytes;
    caf::binary_serializer sink{system(), bytes};
    return inspects(sink, values...) ? bytes : byte_buffer{};
  }
  /// Appends the part of a message's payload that precedes its content, and returns its header.
  [[nodiscard]] frame_header begin_message(byte_buffer& out, const handle& from,
                                           const stages& behind, const caf::node_id& goal,
                                           bool is_peer, caf::actor_id receiver,
                                           caf::message_id id);
  void write_frame(caf::io::connection_handle connection, frame_header header,
                   const byte_buffer& payload);

private:
  /// Both brokers use it, each on its own thread.
  struct bridge {
    std::mutex mutex;
    /// A broker that ends clears its proxies without CAF's mutex.
    bool is_closed = false;
  };

  caf::behavior caf_behavior_;
  caf::actor other_;
  std::shared_ptr<bridge> bridge_;
};

} // namespace paxtor::net

PAXTOR_MESSAGE_TYPE(paxtor::net::unverified_message)
