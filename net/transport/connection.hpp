#pragma once

/// \file
/// A connection that carries frames, both ways, below CAF: to a node, or to a guardian.

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/send_queue.hpp"
#include "net/transport/channel.hpp"
#include "net/transport/link.hpp"

namespace paxtor::net {

/// Bytes that wait for one slow peer. More: the connection is cut, for loss is what the protocol
/// expects, and memory is not.
inline constexpr std::size_t max_unsent_bytes = std::size_t{64} << 20;

/// A small frame that leaves `with_next` waits for the next one on its connection, which the sender
/// must send at once. Both then cost one system call, and one wake-up of the other side.
enum class leaves : std::uint8_t { now, with_next };

class connection;
using connection_ptr = std::shared_ptr<connection>;

/// Gets what connections bring. Called on the transport's thread; must not block.
class receiver {
public:
  virtual ~receiver() = default;
  virtual void heard(const connection_ptr& from, mailbox to, std::string frame) = 0;
  /// Once, last. `why`: what this side had against it; empty: the other side has ended it.
  virtual void closed(const connection_ptr& from, const std::string& why) = 0;
};

/// Thread-safe. What is sent leaves on the thread that sends it, if the socket takes it; the rest
/// leaves on the transport's.
class connection : public std::enable_shared_from_this<connection> {
public:
  using clock = std::chrono::steady_clock;

  /// `socket`: its handshake is done. `peer`: the id that the other side said in its preamble; 0:
  /// this side has called. `most`: the longest frame that it may send, and `most_unsent`: see
  /// max_unsent_bytes.
  connection(channel socket, std::uint64_t peer, std::size_t most = max_node_frame,
             std::size_t most_unsent = max_unsent_bytes);

  [[nodiscard]] std::uint64_t peer() const { return peer_; }
  /// The names in the other side's certificate; none: this is plain TCP.
  [[nodiscard]] const std::optional<std::vector<std::string>>& names() const { return names_; }
  /// As peer_certificate::subject; empty: this is plain TCP.
  [[nodiscard]] const std::string& subject() const { return subject_; }
  /// As peer_certificate::recheck. Always call it from the same thread.
  [[nodiscard]] std::string recheck(const tls_context& current) {
    return certificate_ ? certificate_->recheck(current) : std::string{};
  }
  /// As peer_certificate::expires; never, if this is plain TCP.
  [[nodiscard]] std::chrono::sys_seconds expires() const {
    return certificate_ ? certificate_->expires() : std::chrono::sys_seconds::max();
  }

  /// This side's and the other side's IP address and port. Empty: the connection is closed.
  [[nodiscard]] std::string local_end();
  [[nodiscard]] std::string remote_end();

  /// Calls `ask` with the socket's descriptor, which stays open meanwhile, or is -1.
  [[nodiscard]] auto with_descriptor(const auto& ask) {
    const std::lock_guard guard{mutex_};
    return ask(socket_.fd());
  }

  using urgency_test = bool (*)(std::string_view frame);
  /// F7: from now on, urgent frames overtake those that wait, and a long frame that has begun to
  /// leave. REQUIRES: the other side reads pieces, as a node does.
  void prioritize(urgency_test is_urgent);

  /// False: it is closed, or too much waits: then it is cut.
  bool send(mailbox to, std::string_view frame, leaves when = leaves::now);
  /// Says that this side lives, if it has sent nothing since then.
  bool ping(clock::time_point silent_since = clock::time_point::max());

  /// Bytes that the other side has not taken yet.
  [[nodiscard]] std::size_t unsent();

  /// When the last bytes came.
  [[nodiscard]] clock::time_point last_heard() const { return clock::time_point{heard_at_.load()}; }

  /// Nothing more is read until `admit`: called by a receiver.
  void pause() { paused_ = true; }
  /// The other side is this node, and this voter if it is one.
  void admit(node_id who, voter_id voter);
  /// Not valid(): it has not been admitted.
  [[nodiscard]] node_id admitted() const { return node_id{admitted_.node}; }
  /// Not valid(): it does not vote.
  [[nodiscard]] voter_id voter() const { return voter_id{admitted_.voter}; }

  /// Ends it, after what was sent has left if the socket takes that now.
  void cut(const std::string& why);

private:
  friend class transport;

  enum class look : std::uint8_t { waits, goes_on, over };

  /// The transport's thread. `waits`: the socket has nothing more.
  [[nodiscard]] look read(receiver& who);
  /// Sends what waits. REQUIRES: mutex_ is locked.
  [[nodiscard]] bool flush();
  /// Moves about one piece from the queue to the bytes, all of which have left. False: none waits.
  /// REQUIRES: mutex_ is locked.
  [[nodiscard]] bool refill();
  [[nodiscard]] bool wants_to_write();
  void close();

  const std::uint64_t peer_;
  std::optional<peer_certificate> certificate_;
  const std::optional<std::vector<std::string>> names_;
  const std::string subject_;
  const std::size_t most_unsent_;
  std::atomic<clock::duration> heard_at_;
  std::atomic<bool> paused_ = false;
  struct {
    std::atomic<std::uint64_t> node = 0;
    std::atomic<std::uint64_t> voter = 0;
  } admitted_;
  std::atomic<bool> cut_ = false;
  std::atomic<clock::duration> sent_at_{clock::duration::zero()};
  frame_reader reader_;

  std::mutex mutex_;
  channel socket_;
  urgency_test is_urgent_ = [](std::string_view) { return false; };
  bool in_pieces_ = false;
  struct {
    send_queue<std::pair<mailbox, std::string>> queue;
    /// These leave before the queue, and nothing overtakes them.
    std::string bytes;
    std::size_t sent = 0;
    /// The socket took no more: the transport waits until it does.
    bool blocked = false;

    [[nodiscard]] std::size_t unsent() const { return bytes.size() - sent + queue.bytes(); }
  } out_;
  std::string why_;
  /// Has the transport serve this connection soon. Only the transport's thread changes it.
  std::function<void()> wake_transport_ = [] {};
};

} // namespace paxtor::net
