#include <paxtor/singleton_context.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/common/instance_state.hpp"

namespace paxtor {

singleton_context singleton_context::of_actor(caf::actor_control_block* actor) {
  singleton_context result;
  result.state_ = actors::find_instance(actor);
  if (!result.state_ && actor != nullptr)
    result.state_ = actors::instance_above(*actor->home_system, actor->id());
  return result;
}

const std::string& singleton_context::key() const {
  static const std::string none;
  return state_ ? state_->key() : none;
}

std::uint64_t singleton_context::token() const {
  return state_ ? state_->token() : 0;
}

bool singleton_context::valid() const {
  return state_ && state_->valid();
}

std::chrono::nanoseconds singleton_context::time_left() const {
  return state_ ? state_->time_left() : std::chrono::nanoseconds::zero();
}

stop_reason singleton_context::reason() const {
  return state_ ? state_->reason() : stop_reason::none;
}

void singleton_context::retire() const {
  if (state_)
    state_->retire();
}

std::string to_string(stop_reason reason) {
  switch (reason) {
    case stop_reason::none:
      return "none";
    case stop_reason::drain:
      return "drain";
    case stop_reason::move:
      return "move";
    case stop_reason::restart:
      return "restart";
    case stop_reason::stop:
      return "stop";
    case stop_reason::idle:
      return "idle";
    case stop_reason::retire:
      return "retire";
    case stop_reason::lease_lost:
      return "lease_lost";
    case stop_reason::leave:
      return "leave";
  }
  return "unknown"; // A later release has sent it.
}

} // namespace paxtor
