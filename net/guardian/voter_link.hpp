#pragma once

/// \file
/// A guardian's link to one voter: connects, does TLS and the preamble, carries frames, and comes
/// back after a break. While it is linked it has no timer.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <poll.h>

#include "libpaxtor/base/random.hpp"
#include "net/guardian/orders.hpp"
#include "net/transport/channel.hpp"
#include "net/transport/handshake.hpp"
#include "net/transport/link.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::guardian {

using clock = std::chrono::steady_clock;

/// Until a voter takes the call, and until it answers.
inline constexpr std::chrono::milliseconds dial_timeout{1000};
/// Between attempts, with jitter: doubled each time.
inline constexpr std::chrono::milliseconds redial_min{50};
inline constexpr std::chrono::milliseconds redial_max{5000};

class voter_link {
public:
  /// `own_id`: the guardian's. `tls` may be null: plain TCP.
  voter_link(voter_address where, std::uint64_t own_id, std::shared_ptr<net::certificates> tls,
             generator random);

  [[nodiscard]] const voter_address& where() const { return where_; }
  /// Where it is called next. A link that it has goes on.
  void is_at(voter_address where) { where_ = std::move(where); }
  [[nodiscard]] bool linked() const { return socket_.fd() >= 0; }

  /// What to poll; fd -1 while it waits for its next attempt.
  [[nodiscard]] pollfd wants() const;
  /// When to call `look` at the latest; none while linked.
  [[nodiscard]] std::optional<clock::time_point> due() const;
  /// Does what can be done now. `ready`: the socket has something to say.
  void look(clock::time_point now, bool ready);

  /// Connects at once if it does not yet, and waits less between attempts for some seconds.
  void hurry(clock::time_point now);

  /// Since when every attempt ended with a refusal: a host is there, and no voter. None if the last
  /// one ended otherwise.
  [[nodiscard]] std::optional<clock::time_point> refused_since() const { return refused_since_; }

  /// Nothing if it is not linked, or what was said before has not left yet. A link that answers
  /// nothing for dial_timeout is made anew: its other end may be gone without a word.
  void say(const std::string& frame);

  /// A frame from the voter.
  [[nodiscard]] std::optional<std::string> hear();

  /// Whether an attempt or the link has ended since this was asked last. `why` stays empty if it
  /// ended as one before it.
  [[nodiscard]] bool take_failure(std::string& why);

private:
  void dial(clock::time_point now);
  void greet(clock::time_point now, bool ready);
  void listen(clock::time_point now);
  void flush(clock::time_point now);
  void fail(clock::time_point now, const std::string& why);
  void cannot_connect(clock::time_point now, int code, const std::string& why);

  voter_address where_;
  std::uint64_t own_id_;
  std::shared_ptr<net::certificates> tls_;
  generator random_;
  std::optional<net::handshake> greeting_;
  /// Of the link.
  net::channel socket_;
  std::string unsent_;
  net::frame_reader heard_;
  clock::time_point hurries_until_{};
  std::chrono::milliseconds backoff_{0};
  /// Of the next attempt. While it is linked: from when on the link has lasted.
  clock::time_point due_{};
  /// Since when an answer is missing.
  std::optional<clock::time_point> asked_at_;
  std::optional<clock::time_point> refused_since_;
  bool failed_ = false;
  std::string problem_;
  /// Since a link that lasted: a voter may be away for days.
  std::set<std::string> told_;
  /// Which address is called next.
  std::size_t turn_ = 0;
};

} // namespace paxtor::guardian
