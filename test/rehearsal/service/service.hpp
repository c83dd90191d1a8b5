#pragma once

/// \file
/// The two halves of the service: hosts run its singletons, and gateways call them.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include <caf/all.hpp>
#include <nlohmann/json.hpp>
#include <paxtor/paxtor.hpp>

namespace rehearsal {

/// Stands for compressed content: only its length travels, and decoding makes the text. So even a
/// slow machine can fill a host.
struct packed_text {
  std::size_t length = 0;
  std::string unpacked;
};

inline void to_json(nlohmann::json& json, const packed_text& text) {
  json = text.length;
}

inline void from_json(const nlohmann::json& json, packed_text& text) {
  text.length = json.get<std::size_t>();
  text.unpacked.assign(text.length, 'a');
}

/// A message of the flood.
struct article {
  packed_text body;
};

struct task_queue {
  /// The messages that have taken effect.
  std::int64_t count = 0;
  /// A task is the id of the request that has queued it.
  std::vector<std::string> tasks;
};

/// A request with this atom takes a task from the queue.
using take_atom = caf::delete_atom;
/// One with this atom waits until the queue's count has reached a goal.
using reach_atom = caf::join_atom;

/// The time that the indexer takes for an article.
inline constexpr std::chrono::milliseconds indexing_time{20};
/// After the flood, the indexer skips its work, so that the day can go on.
inline std::atomic<bool> indexes_slowly = false;

/// The jobs of a bad day run until the driver sets this.
inline std::atomic<bool> jobs_may_end = false;

/// Subscribes `self` to the bulletin, and returns its handlers. Before 0.7.0 it hears nothing.
caf::behavior watcher(caf::event_based_actor* self, const std::string& name);

/// Spawns the actors of a gateway that wait at the queue.
void spawn_waiters(caf::actor_system& system);

void add_singleton_types(caf::actor_system_config& config);

/// For a program that shares only the cluster with the service.
void add_unrelated_type(caf::actor_system_config& config);

/// Its messages are the driver's orders, as strings.
[[nodiscard]] caf::actor spawn_gateway(caf::actor_system& system);

} // namespace rehearsal

PAXTOR_MESSAGE(rehearsal::article, body)
PAXTOR_MESSAGE(rehearsal::task_queue, count, tasks)
