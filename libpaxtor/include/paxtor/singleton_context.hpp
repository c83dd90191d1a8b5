#pragma once

/// \file
/// What an instance of a singleton knows about itself.

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include <caf/actor_control_block.hpp>

#include <paxtor/options.hpp>

namespace paxtor {

namespace detail {

class instance_state;

} // namespace detail

/// Tells one instance of a singleton who it is, and lets it retire. Copies are cheap. Any thread
/// may use one, also after the instance has ended. All calls but `of` read only local memory.
class singleton_context {
public:
  /// The context of no singleton.
  singleton_context() = default;

  /// Returns the context of `self`, a pointer to an actor of any kind. It works from the actor's
  /// constructor to its `on_exit`. It takes a lock, so keep the result.
  /// A child gets the context of its singleton once `paxtor::adopt` has returned. It may start
  /// before that, so pass the context as an argument if it needs that at its start.
  template <class Self>
  [[nodiscard]] static singleton_context of(const Self& self) {
    return of_actor(self->ctrl());
  }

  /// False if Paxtor has not started the actor as a singleton, as in a unit test. Then the key is
  /// empty, the token is 0, `valid` is false, and `retire` does nothing.
  [[nodiscard]] explicit operator bool() const { return state_ != nullptr; }

  /// The singleton's key, as canonical JSON. `paxtor::key::from(context)` makes a key of it.
  [[nodiscard]] const std::string& key() const;

  /// The fencing token. It is larger than that of every earlier instance of this key, except that a
  /// restart after a failure (name_options::restart_on_failure) keeps the token.
  [[nodiscard]] std::uint64_t token() const;

  /// True while the host's lease is valid and the instance has not ended. It stays true during a
  /// move or a passivation, so that the instance can save its state.
  [[nodiscard]] bool valid() const;

  /// How long `valid` stays true without another renewal of the lease. Zero once it is false.
  [[nodiscard]] std::chrono::nanoseconds time_left() const;

  /// Why the instance is asked to end. It is set when a hand-over begins, which is before the exit
  /// message, and before a kill.
  [[nodiscard]] stop_reason reason() const;

  /// Asks the host to passivate this instance, and returns at once. The instance still gets the
  /// messages that are under way, and then an exit message. Later ones start the next instance.
  void retire() const;

private:
  [[nodiscard]] static singleton_context of_actor(caf::actor_control_block* actor);

  std::shared_ptr<detail::instance_state> state_;
};

/// Returns the enumerator's name, such as "lease_lost".
[[nodiscard]] std::string to_string(stop_reason reason);

} // namespace paxtor
