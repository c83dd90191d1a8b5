#include "actors/api/event_replay.hpp"

#include <atomic>
#include <chrono>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>

#include "actors/common/boot_clock.hpp"
#include "net/caf/bytes/content_bytes.hpp"
#include "net/caf/runtime/backlog.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::actors {

namespace {

std::atomic<std::uint64_t>& replay_bytes_of_process() {
  static std::atomic<std::uint64_t> bytes = 0;
  return bytes;
}

} // namespace

std::shared_ptr<event_replay> event_replay::for_this_thread() {
  auto topic = instance_of_this_thread();
  if (!topic.state || !topic.state->keeps_events(boot_now()))
    return nullptr;
  return std::make_shared<event_replay>(std::move(topic));
}

bool event_replay::keep(const caf::message& event) {
  if (!close_if_over())
    return false;
  // Not under the mutex: this runs the user's `inspect`.
  const auto bytes =
    net::waiting_message_bytes
    + net::content_bytes(*net::make_element(nullptr, caf::make_message_id(), event));
  std::unique_lock guard{mutex_};
  if (!events_.is_open())
    return false;
  events_.keep(event);
  const bool is_first = std::exchange(bytes_, bytes_ + bytes) == 0;
  const bool has_room = (replay_bytes_of_process() += bytes) <= max_replay_bytes;
  guard.unlock();
  if (!has_room)
    close();
  else if (is_first)
    start_timer();
  return has_room;
}

std::vector<caf::message> event_replay::on_added(const caf::actor& reader) {
  const detail::instance_state::reader_id id{reader.node(), reader.id()};
  (void)close_if_over();
  const bool returns = topic_.state->is_returning_reader(id);
  const std::lock_guard guard{mutex_};
  return events_.on_added(id, returns);
}

// A topic that falls silent would keep its events, and the actors whose handles they have.
void event_replay::start_timer() {
  topic_.system->spawn<caf::hidden>([weak = weak_from_this()](caf::event_based_actor* self) {
    const auto check = [self, weak](caf::tick_atom) {
      if (const auto replay = weak.lock(); replay && replay->close_if_over())
        self->delayed_send(self, std::chrono::seconds{1}, caf::tick_atom_v);
      else
        self->quit();
    };
    self->send(self, caf::tick_atom_v);
    return caf::behavior{check};
  });
}

bool event_replay::close_if_over() {
  if (!topic_.state->keeps_events(boot_now()))
    close();
  const std::lock_guard guard{mutex_};
  return events_.is_open();
}

void event_replay::close() {
  std::vector<caf::message> dropped; // Their destructors are the user's code.
  const std::lock_guard guard{mutex_};
  dropped = events_.close();
  replay_bytes_of_process() -= std::exchange(bytes_, 0);
}

} // namespace paxtor::actors
