#include <paxtor/adopt.hpp>

#include <stdexcept>

#include <caf/local_actor.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/common/instance_state.hpp"

void paxtor::detail::adopt_actor(caf::actor_control_block& parent,
                                 const caf::strong_actor_ptr& child) {
  if (!child || child->home_system != parent.home_system
      || dynamic_cast<caf::local_actor*>(child->get()) == nullptr
      || actors::find_instance(child.get()))
    throw std::invalid_argument{"paxtor::adopt: the child is null, remote or a singleton: adopt "
                                "only actors that this actor system has spawned"};
  using refusal = session::owner_groups::refusal;
  switch (actors::add_child(parent, child, actors::find_instance(&parent))) {
    case refusal::none:
      return;
    case refusal::has_parent:
      throw std::invalid_argument{"paxtor::adopt: another actor has adopted this child: spawn a "
                                  "child for each parent"};
    case refusal::cycle:
      throw std::invalid_argument{"paxtor::adopt: an actor cannot adopt itself or its ancestor: "
                                  "call adopt in the parent, with the child's handle"};
  }
}
