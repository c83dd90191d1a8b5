#pragma once

/// \file
/// One client's connection: its handshake, and then its requests and their answers, one by one.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/http/server/access.hpp"
#include "actors/http/server/capacity.hpp"
#include "actors/http/server/request_reader.hpp"
#include "actors/http/server/responder.hpp"
#include "net/transport/account_gate.hpp"
#include "net/transport/channel.hpp"
#include "net/transport/descriptors.hpp"
#include "net/transport/event_loop.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::http {

/// A client that opens thousands of connections at once needs long for its side of them.
inline constexpr std::chrono::seconds tls_patience{30};
/// From the first byte of a request to its last.
inline constexpr std::chrono::seconds head_patience{5};
/// Between two calls. A close would race with the client's next POST, so this is longer than pools
/// and proxies keep a connection, and longer than `announced_idle_time`.
inline constexpr std::chrono::seconds idle_patience{620};
/// How long the rest of a refused request is read and thrown away. Many clients send all before
/// they read, and would lose the answer if the connection were closed.
inline constexpr std::chrono::seconds discard_patience{30};
/// How long an answer, or a piece of a stream, may wait for a client that does not take it; and how
/// long while others are turned away for want of room.
inline constexpr std::chrono::seconds write_patience{20};
inline constexpr std::chrono::seconds crowded_patience{1};
/// A connection that has been idle for so long gives way if its place or its descriptor is needed.
inline constexpr std::chrono::seconds idle_gives_way_after{1};

/// What all connections of a server share. Only the server changes it.
struct service {
  handler answer{};
  /// Where it listens, as it was told: one of the names that clients may use.
  std::string host{};
  /// More such names, in any case: those that a proxy passes on.
  std::vector<std::string> other_hosts{};
  /// For a server that tells nothing which a foreign page must not read.
  bool any_host = false;
  /// Null: plain HTTP. Else clients need a certificate of the same CA.
  std::shared_ptr<net::certificates> tls{};
  /// If set, only the accounts that it admits get more than probes and metrics.
  std::shared_ptr<net::account_gate> accounts{};
  access_rules access{};
  /// The default is enough for a port that serves only probes.
  capacity room{96};
  descriptor_room descriptors{net::descriptor_limit()};
  /// False: each connection ends with its first response.
  bool keeps_alive = false;
  /// The node stops, so each response ends its connection.
  bool announces_close = false;
};

/// Logs the exception that is being handled, and makes the answer for it.
[[nodiscard]] reply report_exception();

/// It refuses by itself what nobody can answer: request_reader.hpp, access.hpp, capacity.hpp, late
/// requests, and a host that this node is not (DNS rebinding). Only the server's loop uses it.
class connection {
public:
  using clock = std::chrono::steady_clock;

  enum class phase : std::uint8_t {
    /// The TLS handshake waits for the client.
    handshake,
    /// It waits for the server to call `shake_hands`.
    handshake_due,
    /// No request has begun.
    idle,
    reading,
    /// The handler has the request. Pipelined requests stay unread.
    waiting,
    /// The whole answer, or the last piece of a stream, is being written.
    answering,
    writing_piece,
    awaiting_piece,
    /// The last answer is sent, and the client has not closed yet.
    discarding,
    closed,
  };

  /// `on_socket` must call `on_ready`.
  connection(const service& shared, net::channel socket, responder replies, net::task on_socket);
  /// Sends TLS's closure alert, unless an answer is cut off.
  ~connection();
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  /// Reads and writes as far as the socket allows. A call without a cause does no harm.
  void on_ready();
  /// REQUIRES: the phase is `handshake_due`.
  void shake_hands();
  /// The handler may call it before it returns.
  void on_reply(reply answer);
  /// As responder::on_hang_up. It also runs if the server closes the connection.
  void watch_hang_up(net::task action);
  /// As responder::on_gone. It runs when the connection ends without a reply.
  void watch_gone(net::task action);
  /// Ends what `is_late`.
  void on_deadline();
  /// Closes it to make room. A client that still waits for an answer gets a 503, if it can.
  void evict();
  /// The same for one that was kept open, unless a request has begun. A client whose request
  /// crosses the close reads a 408, and so knows that it may send it again. False: it stays.
  bool give_way();
  /// Closes it if it has a stream, and is between two pieces.
  void end_stream();
  /// Closes it unless a request has begun.
  void close_if_idle();
  void close() { phase_ = phase::closed; }

  [[nodiscard]] phase current() const { return phase_; }
  /// When the phase began, unless that is `waiting`.
  [[nodiscard]] clock::time_point since() const { return since_; }
  [[nodiscard]] usage used() const;
  [[nodiscard]] bool is_late(clock::time_point now) const;
  /// Why the client's certificate or account is no longer good; empty: it is, or none is needed.
  [[nodiscard]] std::string why_distrusted();
  /// It has made no request yet, or has had its last answer.
  [[nodiscard]] bool is_evictable() const { return !is_served_ && phase_ != phase::handshake_due; }
  /// It has a call that is not answered yet, or was kept open for the next one.
  [[nodiscard]] bool is_caller() const { return is_served_ && (is_kept_ || asked_.is_call); }
  /// Its next request has not fully arrived.
  [[nodiscard]] bool awaits_request() const { return phase_ <= phase::reading; }

private:
  void enter(phase next);
  /// Closes it if the client, which has closed its sending side, does not read either.
  void probe_client();
  /// Goes on until it must wait. It reads the socket once at most, so that others get their turn.
  void advance(bool may_read);
  /// False: bytes are left.
  [[nodiscard]] bool flush();
  /// False: nothing has come.
  [[nodiscard]] bool receive();
  /// Keeps the bytes behind the end of a request in `pipelined_`.
  void parse(std::string_view bytes);
  void on_head();
  void on_request();
  [[nodiscard]] bool find_place();
  void refuse(int status, const std::string& problem,
              refusal_reason reason = refusal_reason::unavailable);
  void queue_refusal(const request& asked, int status, const std::string& problem,
                     refusal_reason reason);
  /// False: the socket has no room for it now.
  bool send_closure_alert();
  void queue(std::string bytes);
  /// False: it must wait until the socket is writable.
  [[nodiscard]] bool end_exchange();
  [[nodiscard]] bool is_ours(const std::string& host) const;
  [[nodiscard]] bool may_stay_open() const;

  const service& shared_;
  const responder replies_;
  net::channel socket_;
  net::watcher watcher_;
  phase phase_;
  clock::time_point since_ = clock::now();

  net::socket_owner owner_;
  /// Its latest request was admitted for its account.
  bool relies_on_account_ = false;
  std::optional<net::peer_certificate> certificate_;
  std::optional<std::vector<std::string>> certified_names_;
  std::chrono::sys_seconds expires_ = std::chrono::sys_seconds::max();
  /// The last host that has passed `is_ours`, which costs a system call.
  std::string checked_host_;

  request_reader reader_;
  std::string pipelined_;
  /// What the response depends on: the request without its query and body.
  request asked_;
  bool client_keeps_alive_ = false;
  std::unique_ptr<reply_stream> stream_;
  net::task on_hang_up_;
  net::task on_gone_;
  std::string output_;
  std::size_t written_ = 0;

  /// As in `usage`.
  bool is_served_ = false;
  bool is_kept_ = false;
  bool is_advancing_ = false;
  /// `probe_client` has queued the first byte of the response.
  bool has_probed_ = false;
};

} // namespace paxtor::http
