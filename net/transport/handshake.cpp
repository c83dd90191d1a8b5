#include "net/transport/handshake.hpp"

#include <cerrno>
#include <tuple>
#include <utility>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include "net/transport/link.hpp"

namespace paxtor::net {

namespace {

/// The first bytes of a TLS handshake: the record's type, and the major version.
constexpr std::string_view tls_hello_start = "\x16\x03";

/// By the kernel, so with the time in the listener's queue.
std::chrono::milliseconds since_last_bytes(const channel& socket) {
  tcp_info info{};
  socklen_t size = sizeof(info);
  ::getsockopt(socket.fd(), IPPROTO_TCP, TCP_INFO, &info, &size);
  return std::chrono::milliseconds{info.tcpi_last_data_recv};
}

} // namespace

handshake::handshake(event_loop& loop, channel socket, std::string where, securing secure,
                     finishing done)
    : socket_(std::move(socket)),
      where_(std::move(where)),
      secure_(std::move(secure)),
      done_(std::move(done)),
      watcher_(std::in_place, loop, socket_.fd(), [this] { on_ready(); }),
      deadline_(loop, [this] { on_deadline(); }) {}

void handshake::call(std::string_view preamble, std::uint64_t id, clock::time_point due) {
  preamble_ = preamble;
  id_ = id;
  progress_.wants_to_write = true;
  watcher_->wait_for({.write = true});
  deadline_.set(due);
}

void handshake::answer(judging judge) {
  judge_ = std::move(judge);
  progress_.at = phase::securing;
  deadline_.set(clock::now() + handshake_timeout);
}

bool handshake::ready() const {
  return socket_.has(progress_.wants_to_write ? POLLOUT : POLLIN);
}

auto handshake::end(std::string why) -> outcome {
  why_ = std::move(why);
  return outcome::over;
}

void handshake::begin(phase next, std::string words) {
  progress_.at = next;
  words_ = std::move(words);
  moved_ = 0;
}

void handshake::on_ready() {
  // TLS costs time that other callers need. One that has gone, or is about to give up, calls again.
  if (judge_ && secure_ && !progress_.begun
      && (socket_.has(POLLRDHUP) || since_last_bytes(socket_) > handshake_timeout / 2.0))
    return finish(end(where_ + " disconnected, or waited too long to be accepted"));
  if (const auto step = take_steps(); step != outcome::waits)
    return finish(step);
  progress_.begun = true;
  progress_.served_at = clock::now();
  watcher_->wait_for({.read = !progress_.wants_to_write, .write = progress_.wants_to_write});
}

void handshake::on_deadline() {
  // This process may have stood still while the other side answered.
  if (!taken())
    return ready() ? on_ready()
                   : finish(end("no answer from " + where_
                                + ": is the host up, and is the port reachable from here?"));
  const auto step = progress_.begun || !secure_ ? take_steps() : outcome::waits;
  finish(step == outcome::waits ? end(where_ + " did not finish its handshake in time") : step);
}

void handshake::finish(outcome how) {
  watcher_.reset();
  deadline_.cancel();
  std::exchange(done_, nullptr)(*this, how == outcome::done);
}

auto handshake::take_steps() -> outcome {
  for (;;) {
    auto step = outcome::done;
    switch (progress_.at) {
      case phase::connecting:
        if (!connected())
          return outcome::over;
        // Its kernel took it. If a thousand others call as well, its turn comes later.
        deadline_.set(clock::now() + handshake_timeout);
        progress_.at = phase::securing;
        break;
      case phase::securing: {
        const auto accepted = judge_ != nullptr;
        if (secure_ && !socket_.tls)
          socket_.tls = secure_(socket_.fd(), accepted);
        std::string why;
        const auto tls = !secure_       ? tls_step::done
                         : !socket_.tls ? tls_step::failed
                                        : tls_handshake(socket_.tls.get(), why);
        if (tls == tls_step::failed)
          return end("no TLS with " + where_ + ": "
                     + (why.empty() ? "OpenSSL cannot create a session" : why));
        if (tls != tls_step::done) {
          progress_.wants_to_write = tls == tls_step::want_write;
          return outcome::waits;
        }
        if (accepted)
          begin(phase::listening, std::string(words_bytes, '\0'));
        else
          begin(phase::asking, words_of(preamble_, id_));
        break;
      }
      case phase::asking:
        step = move_words(true);
        if (step == outcome::done)
          begin(phase::answered, std::string(1, '\0'));
        break;
      case phase::answered:
        return hear_answer();
      case phase::listening:
        step = hear_caller();
        break;
      case phase::answering:
        step = move_words(true);
        return step == outcome::done && verdict_ != welcome ? outcome::over : step;
    }
    if (step != outcome::done)
      return step;
  }
}

bool handshake::connected() {
  socklen_t size = sizeof(not_taken_);
  ::getsockopt(socket_.fd(), SOL_SOCKET, SO_ERROR, &not_taken_, &size);
  // The kernel may have joined this socket with itself: both ports were the same.
  if (not_taken_ == 0 && is_joined_with_itself(socket_.fd()))
    not_taken_ = ECONNREFUSED;
  if (not_taken_ != 0)
    why_ = "cannot connect to " + where_ + ": " + errno_text(not_taken_)
           + (not_taken_ == ECONNREFUSED ? ": is the node running there?" : "");
  return not_taken_ == 0;
}

auto handshake::move_words(bool out) -> outcome {
  progress_.wants_to_write = out;
  auto* const at = words_.data() + moved_;
  const auto left = words_.size() - moved_;
  std::size_t moved = 0;
  std::string why;
  const auto io = out ? socket_.transmit(at, left, moved) : socket_.receive(at, left, moved, &why);
  moved_ += moved;
  // In TLS 1.3 a caller is done before its certificate is judged. If the refusal has closed the
  // connection before this write, its reason still waits to be read.
  if (char unused{}; out && io == tls_io::closed && socket_.tls)
    std::ignore = socket_.receive(&unused, 1, moved, &why);
  if (io == tls_io::closed)
    return end("no link with " + where_ + ": "
               + (!why.empty() ? why
                               : "it closed the connection: does it require TLS certificates or "
                                 "run another version, or is it down behind a proxy?"));
  return moved_ == words_.size() ? outcome::done : outcome::waits;
}

auto handshake::hear_caller() -> outcome {
  const auto step = move_words(false);
  if (step == outcome::over)
    return step;
  const auto heard = std::string_view{words_}.substr(0, moved_);
  preamble_ = preamble_in(heard);
  // Wrong already in the first bytes: nobody waits for the rest.
  if (heard.starts_with(tls_hello_start))
    return end(where_
               + " uses TLS, but this node has no certificate: use TLS on all nodes or none");
  if (preamble_.empty())
    return end(heard.starts_with(any_preamble)
                 ? where_
                     + " runs another version of Paxtor with an incompatible protocol: run the "
                       "same release on all nodes"
                 : where_ + " does not speak Paxtor's protocol");
  if (step != outcome::done)
    return step;
  id_ = id_in(words_);
  verdict_ = judge_(preamble_, id_, why_);
  begin(phase::answering, std::string(1, verdict_));
  return outcome::done;
}

auto handshake::hear_answer() -> outcome {
  const auto step = move_words(false);
  if (step != outcome::done)
    return step;
  verdict_ = words_.front();
  switch (verdict_) {
    case welcome:
      return outcome::done;
    case ourselves:
      return end(where_ + " is this node itself");
    case no_voter:
      return end(where_ + " is not a voter now");
    case unknown:
      return end(where_ + " has no link with this node");
    case other_account:
      return end(where_
                 + " admits only its own account, the members of its group, and root: run this as "
                   "one of these, join that group, or use certificates");
    case unknown_account:
      return end(where_
                 + " cannot tell which account calls it: use certificates, or set the option "
                   "insecure there to admit every account");
    default:
      return end(where_ + " does not speak Paxtor's protocol");
  }
}

} // namespace paxtor::net
