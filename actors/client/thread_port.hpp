#pragma once

/// \file
/// How the agent serves lock owners that are no actors: the threads and tasks of the C interface.

#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include <paxtor/message_type.hpp>

#include "libpaxtor/session/client/agent.hpp"

namespace paxtor::actors {

struct thread_request {
  /// Its owner is a number from the actor system's `next_actor_id`.
  registry::acquire command;
  std::optional<std::chrono::milliseconds> deadline;
};

/// Each request is followed by one, whatever its outcome.
struct thread_release {
  local_actor_id owner;
  /// R24: set if the program has held the lock. `thread_news::releases` then names the owner.
  std::optional<registry::ownership> held_as;
};

struct thread_key_release {
  session::unused_keys unused;
  /// As in `thread_release`.
  std::optional<registry::ownership> held_as;
};

using thread_order = std::variant<thread_request, thread_release, thread_key_release>;

struct thread_news {
  std::vector<std::pair<session::granted, session_id>> grants;
  std::vector<std::pair<local_actor_id, session::failed>> failures;
  session::release_news releases;
  /// As `agent::awaits_releases`.
  bool awaits_releases = true;
  /// F1: the node has lost its lease, or leaves.
  bool is_lease_lost = false;
  /// No further news will come.
  bool has_agent_ended = false;
};

/// The agent calls it, on any of its threads. Neither function may block or run a program's code.
class thread_port {
public:
  virtual ~thread_port() = default;

  /// Swaps the waiting orders with this empty vector.
  virtual void take_orders(std::vector<thread_order>& orders) = 0;
  virtual void on_news(thread_news& news) = 0;
};

/// To the agent, once, before the first order.
struct attach_thread_port {
  std::shared_ptr<thread_port> port;
};

/// To the agent: the port has orders again.
using thread_orders_atom = detail::atom<"pxThreads">;

} // namespace paxtor::actors

PAXTOR_MESSAGE_TYPE(paxtor::actors::attach_thread_port)
