#pragma once

/// \file
/// What clients can do to a node over HTTP ends here: one thread accepts connections and reads
/// requests, so that none of them costs more than a descriptor and some memory.

#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/http/access.hpp"
#include "actors/http/exchange.hpp"
#include "actors/http/request_body.hpp"
#include "actors/http/request_head.hpp"
#include "net/transport/channel.hpp"
#include "net/transport/event_loop.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::http {

/// Connections whose request has not come yet. When there are more, whoever has been here longest
/// goes: a flood keeps nobody out who says at once what they want.
inline constexpr std::size_t max_clients = 64;
/// From the first byte of TLS to the last of the request.
inline constexpr std::chrono::seconds head_patience{5};
/// How long the rest of a refused request is read and thrown away. Many clients send all before
/// they read, and would lose the answer if the connection were closed.
inline constexpr std::chrono::seconds discard_patience{30};

/// A request that may be answered, and the connection that it came by.
struct arrival {
  net::channel by;
  request asked;
};

struct intake_options {
  net::channel listener;
  /// Where it listens, as it was told: one of the names that clients may use.
  std::string host;
  /// More such names, in any case: those that a proxy passes on.
  std::vector<std::string> other_hosts;
  /// For a server that tells nothing which a foreign page must not read.
  bool any_host = false;
  /// Null: plain HTTP. Else clients need a certificate of the same CA.
  std::shared_ptr<net::certificates> tls;
  access_rules access;
  /// On the intake's thread: must not block. False: there is no room, and `what` is as it was.
  std::function<bool(arrival& what)> take;
};

/// Refuses by itself what nobody can answer: request_head.hpp, access.hpp, and a host that this
/// node is not (DNS rebinding: a page of another site that calls itself ours). It does so before it
/// reads a body. Then it refuses a bad body (request_body.hpp), and a request that is late.
class intake {
public:
  /// ERRORS: throws std::runtime_error if there is no thread to be had.
  explicit intake(intake_options options);
  ~intake();
  intake(const intake&) = delete;
  intake& operator=(const intake&) = delete;

private:
  using clock = std::chrono::steady_clock;

  /// A connection before its request, or after it was refused.
  struct client {
    net::channel by;
    std::optional<net::watcher> socket;
    std::optional<net::timer> deadline;
    bool greets = false;      ///< TLS is not agreed yet
    bool wants_write = false; ///< while it greets
    bool leaves = false;      ///< answered: what it still sends is thrown away
    std::string text{};
    /// Set once it is accepted.
    std::optional<request_head> head{};
    body_reader body{};
  };

  void accept_some();
  void serve(std::list<client>::iterator one);
  /// True: it is over, or somebody else's.
  [[nodiscard]] bool advance(client& one);
  void on_deadline(std::list<client>::iterator late);
  /// Sets the client's `head`, or refuses it.
  void judge(client& one);
  /// True: the connection is somebody else's. Otherwise it is refused.
  [[nodiscard]] bool hand_over(client& one);
  [[nodiscard]] bool is_ours(const client& one, const std::string& host) const;
  /// Answers by itself, a little.
  void say(client& one, const request& asked, const reply& what);

  intake_options options_;
  net::event_loop loop_;
  std::optional<net::watcher> incoming_;
  /// Runs while the process has no descriptors left.
  std::optional<net::timer> pause_;
  /// In the order in which they came.
  std::list<client> clients_;
};

} // namespace paxtor::http
