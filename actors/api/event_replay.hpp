#pragma once

/// \file
/// R26: drives session::early_events for one `subscribers` object.

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include <caf/actor.hpp>
#include <caf/message.hpp>

#include "actors/common/instance_state.hpp"
#include "libpaxtor/session/singleton/early_events.hpp"

namespace paxtor::actors {

/// The events of all instances in a process may take this much.
inline constexpr std::uint64_t max_replay_bytes = std::uint64_t{64} << 20U;

/// Thread-safe, because a timer drops the events when their time is over.
class event_replay : public std::enable_shared_from_this<event_replay> {
public:
  /// Null unless this thread runs a young instance, or an actor that it has adopted.
  [[nodiscard]] static std::shared_ptr<event_replay> for_this_thread();

  explicit event_replay(running_instance topic) : topic_(std::move(topic)) {}
  ~event_replay() { close(); }
  event_replay(const event_replay&) = delete;
  event_replay& operator=(const event_replay&) = delete;

  /// False: it keeps nothing any more, and its owner can drop it.
  [[nodiscard]] bool keep(const caf::message& event);
  /// As early_events::on_added.
  [[nodiscard]] std::vector<caf::message> on_added(const caf::actor& reader);

private:
  void start_timer();
  /// True if it is still open afterwards.
  [[nodiscard]] bool close_if_over();
  void close();

  const running_instance topic_;
  std::mutex mutex_;
  session::early_events<detail::instance_state::reader_id, caf::message> events_;
  /// Its part of `max_replay_bytes`.
  std::uint64_t bytes_ = 0;
};

} // namespace paxtor::actors
