#include "net/caf/remoting/io_watch.hpp"

#include "net/caf/remoting/broker.hpp"

namespace paxtor::net {

bool io_watch::check() {
  const auto was_stalled = stalled();
  const auto progress = progress_of(broker_);
  if (std::exchange(progress_, progress) == progress) {
    waited_ += interval;
  } else {
    waited_ = {};
    // An idle broker needs something to do until the next check.
    ping(broker_);
  }
  return stalled() != was_stalled;
}

} // namespace paxtor::net
