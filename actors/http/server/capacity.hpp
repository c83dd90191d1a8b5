#pragma once

/// \file
/// How many connections and bytes a server may hold. Pure.

#include <algorithm>
#include <cstddef>

namespace paxtor::http {

/// Connections that stay open between calls.
inline constexpr std::size_t max_kept_connections = 10'000;
/// So many more are served, each for one request. As many again are accepted for health checks, and
/// to tell all others 503.
inline constexpr std::size_t spare_connections = 256;
/// The bodies that have partly arrived. A small one is always taken.
inline constexpr std::size_t max_incoming_bytes = std::size_t{64} << 20;
inline constexpr std::size_t small_body_bytes = std::size_t{16} << 10;
/// The answers that wait for their clients. Streams are bounded by their number instead.
inline constexpr std::size_t max_unread_answer_bytes = std::size_t{128} << 20;
/// While the process has fewer descriptors left, connections are closed after their response, and
/// idle ones give way. With a limit below 1,024, it is a sixteenth of the limit.
inline constexpr std::size_t descriptor_reserve = 64;
/// A server may have so many connections even then, so that probes get their answers.
inline constexpr std::size_t least_connections = 8;

/// What one connection holds, or all of them.
struct usage {
  std::size_t served = 0;
  std::size_t kept = 0;
  /// Kept, and between two requests.
  std::size_t idle = 0;
  std::size_t incoming_bytes = 0;
  std::size_t unread_bytes = 0;
};

class capacity {
public:
  explicit capacity(std::size_t sockets)
      : sockets_(sockets), spare_(std::min(spare_connections, sockets / 6)) {}

  /// `descriptors`: as actors::descriptors_beside_links.
  [[nodiscard]] static capacity for_descriptors(std::size_t descriptors) {
    // For the handshakes of other nodes, the store, the port for probes, and the program's files.
    constexpr std::size_t reserve = 1024;
    // The usual limit of 1,024 cannot spare that, and must still allow all streams and queries.
    constexpr std::size_t within_usual_limit = 432;
    constexpr std::size_t of_any_node = 32;
    const auto beside = [=](std::size_t used) { return descriptors - std::min(descriptors, used); };
    const auto least = std::clamp<std::size_t>(beside(of_any_node) / 4 * 3, 8, within_usual_limit);
    return capacity{
      std::clamp(beside(reserve), least, max_kept_connections + 2 * spare_connections)};
  }

  [[nodiscard]] std::size_t max_sockets() const { return sockets_; }
  [[nodiscard]] std::size_t max_served() const { return sockets_ - spare_; }
  [[nodiscard]] std::size_t max_kept() const { return sockets_ - 2 * spare_; }

  /// A connection that held `before` holds `now`.
  void update(const usage& before, const usage& now) {
    for (const auto field :
         {&usage::served, &usage::kept, &usage::idle, &usage::incoming_bytes, &usage::unread_bytes})
      used_.*field = used_.*field - before.*field + now.*field;
  }

  [[nodiscard]] bool keeps_any() const { return used_.kept > 0; }
  [[nodiscard]] bool may_keep_another() const { return used_.kept < max_kept(); }
  [[nodiscard]] bool may_serve_another() const { return used_.served < max_served(); }
  /// A connection that was in use a moment ago must stay open, because a close would race with its
  /// next request. Until it can give way, a new client takes one of the spare sockets in its place.
  [[nodiscard]] bool may_serve_beside_idle() const {
    return used_.served - used_.idle < max_served() && used_.served < max_served() + spare_ / 2;
  }
  [[nodiscard]] bool may_answer() const { return used_.unread_bytes < max_unread_answer_bytes; }
  [[nodiscard]] bool may_await_rest_of(std::size_t body_bytes) const {
    return body_bytes <= small_body_bytes || used_.incoming_bytes < max_incoming_bytes;
  }
  /// Some clients are turned away.
  [[nodiscard]] bool is_crowded() const { return !may_serve_another() || !may_answer(); }

private:
  std::size_t sockets_;
  std::size_t spare_;
  usage used_;
};

/// Keeps some descriptors free for the node's links, its store and the program. `capacity` cannot,
/// because it does not know how many files the program opens.
class descriptor_room {
public:
  /// `limit`: of the process's open files.
  explicit descriptor_room(std::size_t limit)
      : reserve_(std::min(descriptor_reserve, limit / 16)) {}

  /// More than so many free descriptors need not be counted.
  [[nodiscard]] std::size_t enough() const { return 2 * reserve_; }
  /// The estimate is low, or there is none yet.
  [[nodiscard]] bool needs_count() const { return free_ <= reserve_; }
  void on_counted(std::size_t free) { free_ = free; }
  void on_opened() {
    ++sockets_;
    free_ -= std::min<std::size_t>(free_, 1);
  }
  void on_closed() {
    --sockets_;
    ++free_;
  }

  [[nodiscard]] bool is_short() const { return sockets_ > least_connections && free_ < reserve_; }
  /// Clients that have a request may take three quarters of the reserve.
  [[nodiscard]] bool may_open() const {
    return sockets_ < least_connections || free_ > reserve_ / 4;
  }

private:
  std::size_t reserve_;
  std::size_t free_ = 0;
  std::size_t sockets_ = 0;
};

} // namespace paxtor::http
