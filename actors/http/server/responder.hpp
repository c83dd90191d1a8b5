#pragma once

/// \file
/// How a route answers without holding a thread.

#include <cstdint>
#include <functional>
#include <memory>

#include "actors/http/server/exchange.hpp"
#include "net/transport/event_loop.hpp"

namespace paxtor::http {

class server;

/// Takes the one reply to a request, or the pieces of its stream. It drops them if the client has
/// gone. Only `post` may be used outside the server's loop, or after the server has ended.
class responder {
public:
  responder(server& owner, std::uint64_t connection_id);

  void send(reply answer) const;
  /// Sends it in a later turn of the loop.
  void post(reply answer) const;
  /// Runs `query`, which may block, on a thread of its own. Answers 503 if `max_answers` run.
  void send_result_of(std::function<reply()> query) const;
  /// Runs `action` once, perhaps at once, if the client closes its side before it has the reply.
  void on_hang_up(net::task action) const;
  /// The same, but only if the client can no longer read the reply, which must not be a stream.
  void on_gone(net::task action) const;

  [[nodiscard]] net::event_loop& loop() const;

private:
  friend class connection;

  /// As those of `server`.
  [[nodiscard]] bool close_longest_idle() const;
  void count_refusal(const request& asked, const reply& answer) const;

  server* server_;
  std::uint64_t connection_id_;
  std::shared_ptr<net::task_queue> tasks_;
};

/// Runs on the server's loop, so it must not block. What it throws is an answer of status 500.
using handler = std::function<void(request, const responder&)>;

} // namespace paxtor::http
