#pragma once

/// \file
/// What our broker and the program's have in common. Each has its own connections and routes.
///
/// A program may send a handle that came by one broker through the other, as when it delegates a
/// client's request to a singleton. The peer then takes this node for the way to that actor. So the
/// sending broker *borrows* the other's proxy, and passes on to it what comes back. No other
/// message crosses from one broker to the other.

#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include <caf/actor.hpp>
#include <caf/behavior.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/io/system_messages.hpp>
#include <caf/message_handler.hpp>

#include "net/caf/runtime/types.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

/// Reads or writes values with one of CAF's binary inspectors. False: it has failed.
template <class Inspector, class... Values>
bool inspects(Inspector& inspector, Values&... values) {
#if CAF_VERSION_MAJOR < 1
  return !inspector(values...);
#else
  return (inspector.apply(values) && ...);
#endif
}

class bridged_broker : public caf::io::basp_broker {
public:
  using handle = caf::strong_actor_ptr;

  using basp_broker::basp_broker;

  /// REQUIRES: both are of this class, and neither runs yet.
  static void connect(const caf::actor& first, const caf::actor& second);

  void on_exit() override;

protected:
  /// A message for an actor of a third node, whose proxy this broker has borrowed.
  struct transit {
    caf::io::basp::header header;
    caf::node_id hop;
    caf::node_id origin;
    handle receiver;
  };

  /// `source` has the rest of the message.
  virtual void deliver_transit(const transit& message, caf::binary_deserializer& source) = 0;
  /// The borrowed proxy that takes a peer's messages for this actor, or null.
  [[nodiscard]] virtual handle transit_receiver(const caf::node_id& node, caf::actor_id id) = 0;

  /// Reads the options of `middleman`. Call it once, before `behavior_with`.
  void make_caf_behavior();
  [[nodiscard]] caf::behavior behavior_with(const caf::message_handler& overrides);
  /// Lets CAF's own handler take the current message. Nothing is copied.
  void leave_to_caf();

  /// Passes the current message on to the other broker.
  void leave_to_other();
  [[nodiscard]] handle proxy_of_other(const caf::node_id& node, caf::actor_id id) const;
  [[nodiscard]] bool other_knows(const caf::node_id& node) const;

  /// Does nothing unless `actor` is a proxy of the other broker.
  void borrow(const handle& actor);
  [[nodiscard]] handle borrowed(const caf::node_id& node, caf::actor_id id) const;
  /// As `borrowed`, but null if this broker has a connection to that node itself.
  [[nodiscard]] handle detour(const caf::node_id& node, caf::actor_id id);

  /// Handles a payload for a third node that CAF cannot route. False: `data` is something else.
  /// REQUIRES: `set_context` was called. Throws what `deliver_transit` throws.
  [[nodiscard]] bool take_transit(const caf::io::new_data_msg& data);
  void await_header(caf::io::connection_handle connection);

  [[nodiscard]] caf::binary_deserializer reader_of(const byte_buffer& bytes);
  /// Empty if a value cannot be written.
  template <class... Values>
  [[nodiscard]] byte_buffer bytes_of(Values... values) {
    byte_buffer bytes;
    caf::binary_serializer sink{system(), bytes};
    return inspects(sink, values...) ? bytes : byte_buffer{};
  }
  void write_frame(caf::io::connection_handle connection, caf::io::basp::header header,
                   const byte_buffer& payload);

private:
  using remote_actor = std::pair<caf::node_id, caf::actor_id>;
  struct loan {
    handle proxy;
    /// The peers that monitor the actor.
    std::set<caf::node_id> observers{};
  };

  /// Both brokers use it, each on its own thread.
  struct bridge {
    std::mutex mutex;
    /// Only one broker may borrow an actor, or they would pass its messages back and forth.
    std::set<remote_actor> on_loan;
    /// A broker that ends clears its proxies without CAF's mutex.
    bool is_closed = false;
  };

  void on_loan_ended(const remote_actor& actor, const caf::error& reason);
  void report_down(const caf::node_id& observer, const remote_actor& actor,
                   const caf::error& reason);

  caf::behavior caf_behavior_;
  caf::actor other_;
  std::shared_ptr<bridge> bridge_;
  std::map<remote_actor, loan> loans_;
  log_limiter dead_ends_;
};

} // namespace paxtor::net
