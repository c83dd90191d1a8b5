#pragma once

/// \file
/// The content of a `detail::call`: what the public functions build, and the agent carries.

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include <caf/error.hpp>

#include <paxtor/cluster.hpp>
#include <paxtor/message_type.hpp>

#include "actors/common/locked_calls.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/session/node/durable/feed_followers.hpp"

namespace paxtor::detail {

/// F4: an operator's word that the holder of `key` has ended. The agent first asks who that is.
struct forced_release {
  term key;
  std::string by;
  std::string node;
};

/// R13: asks for the sender's next `holder_report`. The sender observes this one key until it ends.
struct next_holders {
  term key;
};

struct call_body {
  /// An error is the answer itself: the arguments are invalid. A `follow_request` asks for the
  /// sender's next `session::followed`, and the sender follows that one feed until it ends.
  using content =
    std::variant<caf::error, registry::command, registry::query, session::change_voters,
                 forced_release, next_holders, session::follow_request>;

  content request;
  std::optional<std::chrono::milliseconds> deadline{};
  /// Not null: the sender becomes the command's owner. A sender that is no actor of this process
  /// gets this text as its error.
  const char* needs_owner = nullptr;
  /// If set, this owner of a lock takes the sender's place. The request fails if it is stopped.
  std::optional<caf::actor_addr> on_behalf_of{};
  /// A `query_state` is answered with its value as a `document`, and a `query_states` with
  /// `stored_state::value` in place of the parts.
  bool wants_document = false;
  /// A `query_members` is answered with the tags among the types: see type_tags.hpp.
  bool wants_type_tags = false;
  /// The caller of with_lock. Its end makes the sender give up the lock that it waits for.
  caf::actor_addr waiter{};
  /// C17: the command erases this singleton, whose answers first go to their senders.
  std::optional<term> erases{};
  /// If set, such an erase goes on although a message may run again. Before the reply, this hears
  /// why.
  std::function<void(const std::string&)> on_risk{};
  /// Set for a request for locks.
  actors::lock_call_site site{};
};

[[nodiscard]] inline call make_call(call_body::content request,
                                    std::optional<std::chrono::milliseconds> deadline,
                                    const char* needs_owner = nullptr) {
  return {std::make_shared<const call_body>(call_body{std::move(request), deadline, needs_owner})};
}

/// For a command that erases the state of the singleton `name`.
[[nodiscard]] inline call erasing_call(term name, registry::command command,
                                       std::optional<std::chrono::milliseconds> deadline) {
  call_body body{std::move(command), deadline};
  body.erases = std::move(name);
  return {std::make_shared<const call_body>(std::move(body))};
}

/// The agent answers it with errc::invalid and this text.
[[nodiscard]] inline call invalid_call(std::string text) {
  return make_call(make_error(errc::invalid, std::move(text)), {});
}

/// Lets the program `paxtor` send calls that have no public function.
struct call_sender {
  /// Returns what CAF's `request` returns.
  template <class Self>
  static auto send(const cluster& node, Self&& self, call request) {
    return node.submit(std::forward<Self>(self), std::move(request));
  }

  [[nodiscard]] static caf::actor agent_of(const cluster& node, caf::actor_system& sys) {
    return node.agent(sys);
  }

  [[nodiscard]] static const std::shared_ptr<actors::node>& node_of(const cluster& node) {
    return node.impl_;
  }
};

} // namespace paxtor::detail

PAXTOR_MESSAGE_TYPE(paxtor::registry::backup_part)
PAXTOR_MESSAGE_TYPE(paxtor::session::followed)
