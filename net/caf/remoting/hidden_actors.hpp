#pragma once

/// \file
/// The actors that peers reach only by our wires: the protocol's actors, fronts and instances. CAF
/// serves all actors of its registry on the program's own ports, so these must stay out of it.

#include <memory>
#include <mutex>
#include <unordered_map>

#include <caf/actor_control_block.hpp>
#include <caf/message.hpp>

namespace paxtor::net {

/// Our broker owns it, and calls it on its own thread.
class hidden_actors {
public:
  explicit hidden_actors(caf::actor_system& sys) : sys_(&sys) {}

  /// Lets peers reach a local actor. A program's ordinary actor goes to CAF's registry, because a
  /// peer may pass its handle on by the program's own connections. `sent_actors` takes it out.
  void add(const caf::strong_actor_ptr& actor);

  /// Also finds the actors of CAF's registry.
  [[nodiscard]] caf::strong_actor_ptr find(caf::actor_id id) const;

  /// Any thread.
  [[nodiscard]] bool has_instance(caf::actor_id id) const;

  /// For a message of one of the protocol's actors. The result has the same bytes, but writing it
  /// leaves none of its handles in CAF's registry.
  [[nodiscard]] caf::message hide_handles_in(caf::message content);

  /// Call it for each handle in a message before that is read. A program that sends an instance's
  /// own handle uses it as an ordinary actor, and CAF looks for those in its registry.
  void reveal(const caf::strong_actor_ptr& actor) const;

  void clear();

private:
  /// An actor that ends removes itself, on its own thread.
  struct table {
    std::mutex mutex;
    std::unordered_map<caf::actor_id, caf::strong_actor_ptr> actors;
  };

  caf::actor_system* sys_;
  std::shared_ptr<table> table_ = std::make_shared<table>();
};

} // namespace paxtor::net
