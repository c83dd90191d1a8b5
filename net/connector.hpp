#pragma once

/// \file
/// One thread that listens, connects, and does what has to be done on a socket before anybody else
/// may see it: the TLS handshake, and our preamble, which says what the connection is
/// for (transport/link.hpp). Everything has a deadline. CAF's own calls connect blockingly, one
/// after the other, so that one host that drops packets would stop the links to all others for two
/// minutes; and a stranger's bytes can crash its parser.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "net/transport/connection.hpp"
#include "net/transport/endpoint.hpp"
#include "net/transport/handshake.hpp"
#include "net/transport/link.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::net {

/// Strangers in a handshake at once. More wait in the kernel's queue, and for nobody who is silent:
/// see `silent_for`.
inline constexpr std::size_t max_in_handshake = 256;

/// A stranger who has said nothing for so long goes when others wait, and one who has begun after a
/// second of silence: of the address that has most of them. Whoever speaks stays, or none of a
/// thousand nodes that come back at once would get to the end of its handshake.
inline constexpr std::chrono::milliseconds silent_for{200};
inline constexpr std::chrono::milliseconds silent_since_begun{1000};

/// How long one address of a host is tried alone, before the next is tried beside it (RFC 8305).
inline constexpr std::chrono::milliseconds next_address_after{250};

class connector {
public:
  /// Called on the connector's thread; must not block. `what`: the preamble, so what it is for.
  struct events {
    /// The dial reached this node itself.
    std::function<void(std::uint64_t id, std::string_view what)> reached_self;
    std::function<void(std::uint64_t id, std::string_view what, channel)> dialed;
    std::function<void(std::uint64_t id, std::string_view what, std::string why)> dial_failed;
    /// `caller`: the id that its preamble says.
    std::function<void(channel, std::string_view what, std::uint64_t caller)> accepted;
    /// Whether users' messages may come with this ticket.
    std::function<bool(std::uint64_t ticket)> is_expected;
    std::function<void(std::string why)> turned_away;
  };

  /// `tls` may be null: plain TCP. `self` is this node's id: what the preamble carries.
  connector(std::uint64_t self, std::unique_ptr<certificates> tls, events callbacks);

  /// Stops the thread and closes everything.
  ~connector();

  connector(const connector&) = delete;
  connector& operator=(const connector&) = delete;

  /// Binds and listens, now. False with `why`. `port` is set before anybody is accepted.
  [[nodiscard]] bool listen(const endpoint& where, std::atomic<std::uint16_t>& port,
                            std::string& why);

  /// Starts to connect; ends in `dialed` or `dial_failed` with this id, once. Nothing else waits
  /// for the look-up of a host's name. `what`: the preamble; `caller`: the id that it says.
  /// `timeout`: until the other side takes the call; then see handshake_timeout.
  void dial(std::uint64_t id, std::string_view what, std::uint64_t caller, endpoint where,
            std::chrono::milliseconds timeout);

  /// Whether guardians are let in from now on: they are for voters. At first they are not.
  void admit_guardians(bool yes) { guardians_ = yes; }

  /// No more events. Idempotent.
  void stop();

private:
  using clock = std::chrono::steady_clock;
  /// A preamble, and an id that is counted for its purpose alone.
  using call_key = std::pair<std::string_view, std::uint64_t>;

  struct greeting {
    handshake steps;
    /// Of a call; the id is 0 if it was accepted.
    call_key key{};
    std::string host{}; ///< of a stranger, without its port
    bool begun = false;
    /// When this side last did something with it: since then the other one is silent.
    clock::time_point since = clock::now();

    [[nodiscard]] bool is_stranger() const { return key.second == 0; }
    /// From when on it may go for others.
    [[nodiscard]] clock::time_point silent_at() const {
      return since + (begun ? silent_since_begun : silent_for);
    }
  };

  /// A call, which may try several addresses.
  struct call {
    addresses found;
    const addrinfo* next = nullptr;
    clock::time_point next_at;
    std::size_t open = 0;
    /// Why the last address did not do; and whether one is this very node's.
    std::string problem;
    bool ourselves = false;
  };

  struct order {
    std::uint64_t id = 0;
    std::string_view what;
    std::uint64_t caller = 0;
    endpoint where;
    std::chrono::milliseconds timeout{0};
  };

  void run();
  void take_orders();
  void begin(const order& what, addresses found);
  /// Calls the next address that takes a call.
  void try_next(const order& what, call& one);
  /// One address did not do, or was not needed.
  void give_up(const call_key& which, const std::string& why);
  void try_more(clock::time_point now);
  /// `now`: when it was seen who is silent.
  void accept_some(clock::time_point now);
  /// No descriptors are left: whoever waits in the kernel's queue is closed, else poll would wake
  /// this thread again and again.
  void turn_away_for_want_of_descriptors();
  /// Who goes when one more comes; `end` of open_: nobody.
  [[nodiscard]] std::vector<greeting>::iterator whoever_is_silent(clock::time_point now);
  /// What the socket says (poll's events) is handled, and the time. True if the handshake is over,
  /// one way or the other.
  bool attend(greeting& one, short events, clock::time_point now);
  /// REQUIRES: there is TLS. Says what is to be said of the certificate.
  [[nodiscard]] SSL_CTX* context();
  [[nodiscard]] handshake::securing securing();
  /// The answer to a preamble. `why`: it is turned away.
  [[nodiscard]] char judge(std::string_view what, std::uint64_t caller, std::string& why) const;
  static void ring(const channel& bell);
  void wake() { ring(bell_); }
  [[nodiscard]] int wait_ms(clock::time_point now) const;

  std::uint64_t self_;
  std::unique_ptr<certificates> tls_;
  events events_;
  channel listener_;
  channel bell_;
  /// Held for the day when no other is left.
  channel reserve_;
  std::vector<greeting> open_;
  /// Begun while `open_` was walked through.
  std::vector<greeting> begun_;
  std::size_t strangers_ = 0;
  std::map<call_key, std::pair<order, call>> calls_;

  /// Where look-ups lay their answers; shared with those that have not come back.
  struct inbox {
    std::mutex mutex;
    bool open = true;
    channel bell;
    std::vector<std::pair<order, addresses>> all;
  };
  const std::shared_ptr<inbox> found_ = std::make_shared<inbox>();

  std::mutex mutex_;
  std::vector<order> orders_;
  bool listening_ = false;
  std::atomic<bool> stopping_ = false;
  std::atomic<bool> guardians_ = false;
  std::thread thread_;
};

} // namespace paxtor::net
