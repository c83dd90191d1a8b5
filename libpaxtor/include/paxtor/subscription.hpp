#pragma once

/// \file
/// Subscriptions to a singleton that outlast its instances, and the connections to their hosts.

#include <chrono>
#include <cstddef>
#include <memory>
#include <set>
#include <utility>

#include <caf/actor.hpp>
#include <caf/actor_cast.hpp>
#include <caf/config.hpp>
#include <caf/message.hpp>

#ifndef CAF_VERSION_MAJOR
#include <caf/make_message.hpp>
#endif

namespace paxtor {

namespace detail {

caf::actor start_subscription(const caf::actor& reader, const caf::actor& singleton,
                              std::chrono::milliseconds renewal);

} // namespace detail

/// Subscribes `self` to `singleton`, a handle from `cluster::name`. The singleton gets the request
/// `(caf::subscribe_atom, caf::actor)`, and all that it sends to that actor reaches `self` without
/// a sender. The request is sent again when the instance or the connection has ended, after an
/// error, which is logged, and every `renewal`. After a move, it gets the events that the new
/// instance has published so far. A crash or a connection reset may lose events.
///
/// The subscription keeps `self` alive, and its singleton from being idle. It ends when `self`
/// quits, when this node leaves, or with an exit message to the returned actor. You need not keep
/// that handle.
///
/// ERRORS: throws std::invalid_argument unless `singleton` is a named handle, and `renewal` is
/// between 1 ms and 24 h.
template <class Self, class Handle>
caf::actor subscribe(const Self& self, const Handle& singleton,
                     std::chrono::milliseconds renewal = std::chrono::seconds{10}) {
  return detail::start_subscription(
    caf::actor_cast<caf::actor>(caf::strong_actor_ptr{self->ctrl()}),
    caf::actor_cast<caf::actor>(singleton), renewal);
}

/// The subscribers of one instance. It forgets those that have ended, or whose connection has.
/// The instance is not idle while it has any. Only one actor may use this object.
class subscribers {
public:
  subscribers();
  subscribers(const subscribers& other);
  subscribers(subscribers&& other) noexcept;
  subscribers& operator=(subscribers other) noexcept;
  ~subscribers();

  /// Adds `reader`, or renews its subscription. If `state` is given, the reader gets it as one
  /// message, ahead of later events. It makes up for the events that the reader has missed.
  template <class... Values>
  void add(const caf::actor& reader, Values&&... state) {
    add_reader(reader, caf::make_message(std::forward<Values>(state)...));
  }

  /// Sends one message to each subscriber.
  template <class... Values>
  void publish(Values&&... event) {
    send_to_all(caf::make_message(std::forward<Values>(event)...));
  }

  [[nodiscard]] std::size_t size() const;

private:
  void add_reader(const caf::actor& reader, const caf::message& state);
  void send_to_all(const caf::message& event);

  struct roster;
  /// Null until the first reader or event.
  std::unique_ptr<roster> roster_;
};

} // namespace paxtor
