#pragma once

/// \file
/// What tests say differently to two versions of CAF.

#include <string>

#include <caf/actor_registry.hpp>
#include <caf/all.hpp>

#include <paxtor/message_type.hpp>

#include "net/caf/runtime/types.hpp"

namespace test {

/// A member in CAF 0.17, a function in 1.x.
template <class Self>
auto& state_of(Self* self) {
  if constexpr (requires { self->state(); })
    return self->state();
  else
    return self->state;
}

#if CAF_VERSION_MAJOR < 1
/// A message of a typed actor, and its answer.
template <class Answer, class... Message>
using answers = typename caf::replies_to<Message...>::template with<Answer>;
#else
template <class Answer, class... Message>
using answers = caf::result<Answer>(Message...);
#endif

/// Any atom, as a message may hold it.
#if CAF_VERSION_MAJOR < 1
using word = caf::atom_value;
template <class Atom>
word word_of(Atom) {
  return Atom::value;
}
#else
using word = caf::message;
template <class Atom>
word word_of(Atom what) {
  return caf::make_message(what);
}
#endif

/// What with_lock answers if its function throws.
#if CAF_VERSION_MAJOR < 1
inline constexpr auto was_thrown = caf::exit_reason::unhandled_exception;
#else
inline constexpr auto was_thrown = caf::sec::runtime_error;
#endif

/// A config file of CAF's with these lines in the group `paxtor`.
inline std::string config_file(const std::string& lines) {
#if CAF_VERSION_MAJOR < 1
  return "[paxtor]\n" + lines;
#else
  return "paxtor {\n" + lines + "\n}\n";
#endif
}

template <class T>
void send_as(const caf::actor& from, const caf::actor& to, const T& what) {
  caf::actor_cast<caf::strong_actor_ptr>(to)->enqueue(
    paxtor::net::make_element(caf::actor_cast<caf::strong_actor_ptr>(from), caf::make_message_id(),
                              caf::make_message(what)),
    nullptr);
}

/// CAF keeps each actor whose handle has gone to another node, and the system waits for it.
inline void end_sent_actors(caf::actor_system& sys) {
  for (caf::actor_id id = 1; id <= sys.latest_actor_id(); ++id)
    if (const auto actor = sys.registry().get<caf::actor>(id);
        actor && actor->getf(caf::abstract_actor::is_registered_flag))
      caf::anon_send_exit(actor, caf::exit_reason::kill);
}

} // namespace test
