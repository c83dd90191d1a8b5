#include "net/transport/transport.hpp"

#include <mutex>
#include <utility>

namespace paxtor::net {

namespace {

thread_local bool brings_frames = false;

} // namespace

transport::transport() : loop_(own_loop_.emplace()) {
  loop_.post([] { brings_frames = true; });
  loop_.start("paxtor.links");
}

void transport::adopt(connection_ptr link, std::shared_ptr<receiver> to) {
  loop_.post([this, link = std::move(link), to = std::move(to)] {
    auto& one = carried_[link.get()];
    one.link = link;
    one.to = to;
    if (!one.socket.emplace(loop_, link->socket_.fd(), [this, &one] { serve(one); }).valid())
      link->cut("its socket cannot be polled");
    {
      std::lock_guard guard{link->mutex_};
      link->wake_transport_ = [this, key = link.get()] {
        loop_.post([this, key] {
          if (const auto known = carried_.find(key); known != carried_.end())
            serve(known->second);
        });
      };
    }
    serve(one);
  });
}

void transport::serve(carried& one) {
  auto& link = *one.link;
  const auto outcome = link.read(*one.to);
  const auto writes = link.wants_to_write();
  if (outcome == connection::look::over || link.cut_)
    return close(one);
  if (outcome == connection::look::goes_on)
    link.wake_transport_();
  one.socket->wait_for({.read = !link.paused_, .write = writes});
}

void transport::close(carried& one) {
  const auto link = std::move(one.link);
  const auto to = std::move(one.to);
  carried_.erase(link.get());
  link->close();
  to->closed(link, link->why_);
}

void transport::stop() {
  const auto close_all = [this] {
    while (!carried_.empty())
      close(carried_.begin()->second);
  };
  own_loop_ ? loop_.stop(close_all) : close_all();
}

bool transport::is_here() {
  return brings_frames;
}

} // namespace paxtor::net
