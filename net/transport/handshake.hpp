#pragma once

/// \file
/// What is done on a connection before it carries anything: the call is taken, TLS, the preamble
/// and its answer (link.hpp).

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "net/transport/channel.hpp"
#include "net/transport/event_loop.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::net {

/// Of one connection, for either side. Lives on the loop's thread, and never blocks.
class handshake {
public:
  using clock = std::chrono::steady_clock;
  /// Makes the TLS session of a socket. An empty function: plain TCP.
  using securing = std::function<tls_session(int fd, bool accepted)>;
  /// The answer to a caller (link.hpp). `why`: what is to be said about one that is turned away.
  using judging =
    std::function<char(std::string_view preamble, std::uint64_t id, std::string& why)>;

  /// The loop calls it once. It may destroy the handshake.
  using finishing = std::function<void(handshake&, bool ok)>;

  /// `where`: the other side, as error texts name it. `call` or `answer` must follow at once.
  handshake(event_loop& loop, channel socket, std::string where, securing secure, finishing done);

  /// On a socket whose `connect` has begun. `due`: until the other side takes the call.
  void call(std::string_view preamble, std::uint64_t id, clock::time_point due);
  /// On a socket that was accepted.
  void answer(judging judge);

  /// Whether the next step could be taken now.
  [[nodiscard]] bool ready() const;
  /// Whether the other side has said anything.
  [[nodiscard]] bool begun() const { return progress_.begun; }
  /// When this side last did something: since then it waits for the other.
  [[nodiscard]] clock::time_point served_at() const { return progress_.served_at; }

  /// The other side has taken the call.
  [[nodiscard]] bool taken() const { return progress_.at != phase::connecting; }

  /// If it is over: why, as a line. Empty: that is nothing to be told.
  [[nodiscard]] const std::string& why() const { return why_; }
  /// The errno of a call that nobody took, or 0.
  [[nodiscard]] int not_taken() const { return not_taken_; }
  /// What a caller was answered; 0: nothing.
  [[nodiscard]] char verdict() const { return verdict_; }

  /// What the caller said.
  [[nodiscard]] std::string_view preamble() const { return preamble_; }
  [[nodiscard]] std::uint64_t id() const { return id_; }

  /// REQUIRES: it is done.
  [[nodiscard]] channel take() { return std::move(socket_); }

private:
  enum class phase : std::uint8_t { connecting, securing, asking, answered, listening, answering };

  enum class outcome : std::uint8_t { waits, done, over };

  void on_ready();
  void on_deadline();
  void finish(outcome how);
  [[nodiscard]] outcome take_steps();
  [[nodiscard]] outcome end(std::string why);
  [[nodiscard]] bool connected();
  /// Moves the rest of `words_`. Not done: it waits, or is over.
  [[nodiscard]] outcome move_words(bool out);
  [[nodiscard]] outcome hear_caller();
  [[nodiscard]] outcome hear_answer();
  void begin(phase next, std::string words);

  channel socket_;
  std::string where_;
  securing secure_;
  judging judge_;
  finishing done_;
  std::optional<watcher> watcher_;
  timer deadline_;
  struct {
    phase at = phase::connecting;
    bool begun = false;
    bool wants_to_write = false;
    clock::time_point served_at = clock::now();
  } progress_;
  std::string words_;
  std::size_t moved_ = 0;
  std::string_view preamble_;
  std::uint64_t id_ = 0;
  std::string why_;
  int not_taken_ = 0;
  char verdict_ = 0;
};

} // namespace paxtor::net
