#pragma once

/// \file
/// A guardian's link to one voter: dials it, and again after a break. While it is linked it has no
/// timer.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/base/random.hpp"
#include "net/guardian/orders.hpp"
#include "net/transport/dialer.hpp"
#include "net/transport/transport.hpp"

namespace paxtor::guardian {

using clock = std::chrono::steady_clock;

/// Until a voter takes the call, and until it answers.
inline constexpr std::chrono::milliseconds dial_timeout{1000};
/// Between attempts, with jitter: doubled each time.
inline constexpr std::chrono::milliseconds redial_min{50};
inline constexpr std::chrono::milliseconds redial_max{5000};

class voter_link;

/// What all links of a guardian share. Only the loop calls back, never a function of a link.
struct link_context {
  net::event_loop loop;
  net::transport transport{loop};
  std::uint64_t own_id = 0;
  /// Null: plain TCP.
  std::unique_ptr<net::certificates> tls;
  /// A link is up, or it or an attempt has ended. `problem` is empty unless it is a new one.
  std::function<void(const voter_link&, const std::string& problem)> changed;
  std::function<void(const std::string& frame)> heard;
};

/// Lives on the loop's thread.
class voter_link {
public:
  voter_link(link_context& context, voter_address where, generator random);
  ~voter_link();

  [[nodiscard]] const voter_address& where() const { return where_; }
  /// Where it is called next. A link that it has goes on.
  void is_at(voter_address where) { where_ = std::move(where); }
  [[nodiscard]] bool linked() const { return link_ != nullptr; }

  /// Connects at once if it does not yet, and waits less between attempts for some seconds.
  void hurry();

  /// Since when every attempt ended with a refusal: a host is there, and no voter. None if the last
  /// one ended otherwise.
  [[nodiscard]] std::optional<clock::time_point> refused_since() const;

  /// Nothing if it is not linked, or what was said before has not left yet. A link that answers
  /// nothing for dial_timeout is made anew: its other end may be gone without a word.
  void say(const std::string& frame);

private:
  void dial();
  void on_dialed(net::dial_result result);
  void on_frame(const std::string& frame);
  void on_closed(const std::string& why);
  void retry(const std::string& why);

  /// The transport's receiver. It passes on to this link for as long as that lives.
  struct relay;

  link_context& context_;
  voter_address where_;
  generator random_;
  std::shared_ptr<relay> relay_;
  net::timer redial_;
  std::optional<net::dialer> dialer_;
  net::connection_ptr link_;
  clock::time_point linked_at_{};
  clock::time_point hurries_until_{};
  std::chrono::milliseconds backoff_{0};
  /// Since when an answer is missing.
  std::optional<clock::time_point> asked_at_;
  std::optional<clock::time_point> refused_since_;
  /// Problems since a link that lasted: a voter may be away for days.
  std::set<std::string> told_;
};

} // namespace paxtor::guardian
