#include "net/transport/dialer.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "net/transport/link.hpp"

namespace paxtor::net {

dialer::dialer(event_loop& loop, dial_options options, std::function<void(dial_result)> done)
    : loop_(loop),
      options_(std::move(options)),
      done_(std::move(done)),
      next_(loop, [this] { try_next(); }) {}

void dialer::start(addresses found) {
  addresses_ = std::move(found.all);
  if (addresses_.empty())
    note_failure(0, std::move(found.why));
  try_next();
}

bool dialer::taken() const {
  return std::ranges::any_of(attempts_, &handshake::taken);
}

void dialer::try_next() {
  while (tried_ < addresses_.size()) {
    const auto& to = addresses_[tried_++];
    channel socket{open_socket(to.bytes.ss_family)};
    if (socket.fd() < 0) {
      note_failure(0, "cannot open a socket: " + errno_text(errno));
      continue;
    }
    prepare(socket.fd());
    if (::connect(socket.fd(), to.get(), to.size) != 0 && errno != EINPROGRESS) {
      const auto code = errno;
      note_failure(code, "cannot connect to " + options_.where + ": " + errno_text(code));
      continue;
    }
    const auto now = timer::clock::now();
    attempts_
      .emplace_back(loop_, std::move(socket), options_.where, options_.secure,
                    [this](handshake& which, bool ok) { on_handshake(which, ok); })
      .call(options_.preamble, options_.caller, now + options_.timeout);
    next_.set(now + next_address_after);
    return;
  }
  if (attempts_.empty())
    finish();
}

void dialer::on_handshake(handshake& which, bool ok) {
  if (ok) {
    result_ = {which.take(), {}, false, false};
    return finish();
  }
  result_.reached_self = result_.reached_self || which.verdict() == ourselves;
  note_failure(which.not_taken(), which.why());
  if (which.verdict() == other_account || which.verdict() == unknown_account)
    result_.is_denied = true;
  attempts_.remove_if([&which](const auto& one) { return &one == &which; });
  try_next();
}

void dialer::note_failure(int code, std::string why) {
  result_.refused = result_.refused && code == ECONNREFUSED;
  // That a node is running says more than that none is at the name's other addresses.
  if (!result_.is_denied)
    result_.why = std::move(why);
}

void dialer::finish() {
  attempts_.clear();
  next_.cancel();
  std::exchange(done_, nullptr)(std::move(result_));
}

} // namespace paxtor::net
