#include "net/transport/connection.hpp"

#include <utility>

#include "net/transport/endpoint.hpp"

namespace paxtor::net {

namespace {

/// Read at once. Who sends more than `max_reads` times as much lets others go first.
constexpr std::size_t read_bytes = std::size_t{64} << 10;
constexpr int max_reads = 16;

} // namespace

connection::connection(channel socket, std::uint64_t peer, std::size_t most,
                       std::size_t most_unsent)
    : peer_(peer),
      certificate_(socket.tls ? std::optional{peer_certificate{socket.tls.get()}} : std::nullopt),
      names_(certificate_ ? std::optional{certificate_->names()} : std::nullopt),
      subject_(certificate_ ? certificate_->subject() : ""),
      most_unsent_(most_unsent),
      heard_at_(clock::now().time_since_epoch()),
      reader_(most),
      socket_(std::move(socket)) {}

std::string connection::local_end() {
  std::lock_guard guard{mutex_};
  return to_string(local_address(socket_.fd()));
}

std::string connection::remote_end() {
  std::lock_guard guard{mutex_};
  return to_string(remote_address(socket_.fd()));
}

void connection::prioritize(urgency_test is_urgent) {
  std::lock_guard guard{mutex_};
  is_urgent_ = is_urgent;
  in_pieces_ = true;
  // Nothing overtakes in the kernel's buffer, which would grow to megabytes.
  limit_unsent(socket_.fd(), 2 * piece_bytes);
}

bool connection::refill() {
  // Keeps the memory of what is small: there is a frame every few microseconds.
  if (out_.bytes.capacity() > read_bytes)
    std::string{}.swap(out_.bytes);
  out_.bytes.clear();
  out_.sent = 0;
  while (!out_.queue.empty() && out_.bytes.size() < piece_bytes)
    out_.queue.pop(in_pieces_, [this](const auto& frame, const auto& piece) {
      const auto ending = piece.offset == 0 ? frame_part::whole : frame_part::last_piece;
      append_framed(out_.bytes, frame.first,
                    std::string_view{frame.second}.substr(piece.offset, piece.size),
                    piece.is_last ? ending : frame_part::piece);
    });
  return !out_.bytes.empty();
}

bool connection::flush() {
  if (socket_.tls)
    block_sigpipe();
  while (out_.sent < out_.bytes.size() || refill()) {
    std::size_t moved = 0;
    switch (socket_.transmit(out_.bytes.data() + out_.sent, out_.bytes.size() - out_.sent, moved)) {
      case tls_io::moved:
        out_.sent += moved;
        break;
      case tls_io::again:
        out_.blocked = true;
        return true;
      case tls_io::closed:
        return false;
    }
  }
  out_.blocked = false;
  return true;
}

bool connection::send(mailbox to, std::string_view frame, leaves when) {
  std::lock_guard guard{mutex_};
  if (socket_.fd() < 0 || cut_)
    return false;
  sent_at_ = clock::now().time_since_epoch();
  if (!out_.blocked && out_.queue.empty() && frame.size() <= piece_bytes)
    append_framed(out_.bytes, to, frame);
  else // A ticket must arrive before the connection that it announces.
    out_.queue.push({to, std::string{frame}}, frame.size(),
                    to == mailbox::users || is_urgent_(frame));
  if (out_.unsent() > most_unsent_) {
    why_ = "it does not read the data sent to it";
    cut_ = true;
  } else if (out_.blocked || (when == leaves::with_next && out_.unsent() < piece_bytes)) {
    return true;
  } else if (!flush()) {
    cut_ = true;
  }
  if (cut_ || out_.blocked)
    wake_transport_();
  return !cut_;
}

bool connection::ping(clock::time_point silent_since) {
  return clock::time_point{sent_at_.load()} >= silent_since ? !cut_ : send(mailbox::none, {});
}

std::size_t connection::unsent() {
  std::lock_guard guard{mutex_};
  return out_.unsent();
}

void connection::cut(const std::string& why) {
  std::lock_guard guard{mutex_};
  if (cut_.exchange(true))
    return;
  why_ = why;
  wake_transport_();
}

void connection::admit(node_id who, voter_id voter) {
  std::lock_guard guard{mutex_};
  admitted_.voter = voter.value;
  admitted_.node = who.value;
  if (!paused_.exchange(false))
    return;
  wake_transport_();
}

auto connection::read(receiver& who) -> look {
  char buffer[read_bytes];
  auto empty = false;
  for (int reads = 0; reads < max_reads; ++reads) {
    auto to = mailbox::none;
    std::string frame;
    for (auto more = true; more && !paused_ && !cut_;) {
      switch (reader_.next(to, frame)) {
        case frame_reader::outcome::frame:
          if (to != mailbox::none)
            who.heard(shared_from_this(), to, std::move(frame));
          break;
        case frame_reader::outcome::none:
          more = false;
          break;
        case frame_reader::outcome::too_long:
          cut("it sent a frame that is too long");
          break;
        case frame_reader::outcome::for_nobody:
          cut("it sent a frame for an unknown mailbox");
          break;
      }
    }
    if (cut_)
      return look::over;
    if (paused_ || empty)
      return look::waits;
    std::size_t got = 0;
    auto outcome = tls_io::again;
    if (socket_.tls) {
      // OpenSSL's session is for one thread at a time.
      std::lock_guard guard{mutex_};
      outcome = socket_.receive(buffer, sizeof(buffer), got);
    } else {
      // Only this thread closes the socket.
      outcome = socket_.receive(buffer, sizeof(buffer), got);
      empty = got < sizeof(buffer);
    }
    if (outcome == tls_io::closed)
      return look::over;
    if (got == 0)
      return look::waits;
    heard_at_ = clock::now().time_since_epoch();
    reader_.add({buffer, got});
  }
  return look::goes_on;
}

bool connection::wants_to_write() {
  std::lock_guard guard{mutex_};
  if (!out_.bytes.empty() && !flush())
    cut_ = true;
  return !out_.bytes.empty();
}

void connection::close() {
  std::lock_guard guard{mutex_};
  cut_ = true;
  (void)flush();
  socket_ = channel{};
  out_ = {};
  wake_transport_ = [] {};
}

} // namespace paxtor::net
