#pragma once

/// \file
/// What is done on a connection before it carries anything: the call is taken, TLS, the preamble
/// and its answer (link.hpp).

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <poll.h>

#include "net/transport/channel.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::net {

/// Of one connection, for either side. Never blocks; the owner polls, and looks at `due`.
class handshake {
public:
  using clock = std::chrono::steady_clock;
  /// Makes the TLS session of a socket. An empty function: plain TCP.
  using securing = std::function<tls_session(int fd, bool accepted)>;
  /// The answer to a caller (link.hpp). `why`: what is to be said about one that is turned away.
  using judging =
    std::function<char(std::string_view preamble, std::uint64_t id, std::string& why)>;

  /// Of a call to `where` that `connect` has begun. `due`: until the other side takes it.
  handshake(channel socket, std::string where, securing secure, std::string_view preamble,
            std::uint64_t id, clock::time_point due);
  /// Of one that was accepted.
  handshake(channel socket, std::string where, securing secure, judging judge);

  enum class outcome : std::uint8_t { waits, done, over };

  /// Does what can be done now. `ready`: the socket has something to say. That is heard also by who
  /// comes too late to look.
  [[nodiscard]] outcome go_on(clock::time_point now, bool ready);

  [[nodiscard]] pollfd wants() const;
  [[nodiscard]] clock::time_point due() const { return due_; }

  /// The other side has taken the call.
  [[nodiscard]] bool taken() const { return at_ != phase::connecting; }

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

  [[nodiscard]] outcome take_steps(clock::time_point now);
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
  phase at_;
  clock::time_point due_;
  bool wants_to_write_ = false;
  std::string words_;
  std::size_t moved_ = 0;
  std::string_view preamble_;
  std::uint64_t id_ = 0;
  std::string why_;
  int not_taken_ = 0;
  char verdict_ = 0;
};

} // namespace paxtor::net
