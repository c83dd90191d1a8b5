#include "net/caf/runtime/own_actor.hpp"

#include <algorithm>
#include <string>
#include <system_error>
#include <typeinfo>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/detail/sync_request_bouncer.hpp>
#include <caf/exit_reason.hpp>
#include <caf/sec.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "net/caf/runtime/atoms.hpp"

#if CAF_VERSION_MAJOR < 1
#include <caf/detail/dynamic_message_data.hpp>
#endif

namespace paxtor::net {

namespace {

/// Who gets what this thread has read from a wire.
thread_local const caf::actor_control_block* reached = nullptr;

bool was_read_from_a_wire([[maybe_unused]] const caf::actor_control_block* by,
                          [[maybe_unused]] const caf::mailbox_element& what) {
#if CAF_VERSION_MAJOR < 1
  const auto& content = what.content();
  return typeid(content) == typeid(caf::detail::dynamic_message_data);
#else
  return reached == by;
#endif
}

} // namespace

from_afar::from_afar(const caf::strong_actor_ptr& whom) {
  reached = whom.get();
}

from_afar::~from_afar() {
  reached = nullptr;
}

own_actor::own_actor(caf::actor_config& cfg) : caf::event_based_actor(cfg) {}

own_actor::~own_actor() = default;

void own_actor::launch(executor* unit, bool lazy, bool hide) {
  try {
    caf::event_based_actor::launch(unit, lazy, hide);
  } catch (const std::system_error&) {
    on_exit();
    throw;
  }
}

bool own_actor::takes_from_afar(const caf::mailbox_element&) const {
  return false;
}

bool own_actor::is_urgent(const caf::mailbox_element&) const {
  return false;
}

bool own_actor::admit(caf::mailbox_element& what) {
  const auto& content = what.content();
  auto ok = true;
  if (was_read_from_a_wire(ctrl(), what))
    ok = takes_from_afar(what);
  else if (content.match_elements<caf::exit_msg>())
    ok = content.get_as<caf::exit_msg>(0).source == address();
  if (ok) {
    // CAF 0.17 sends the actor that has ended along. Its destructor is a user's code, and would run
    // on this actor's thread.
    if (what.sender && content.match_elements<caf::down_msg>())
      what.sender = nullptr;
    if (is_urgent(what))
      what.mid = what.mid.with_high_priority();
    return true;
  }
  ++strangers_;
  std::lock_guard guard{mutex_};
  dropped_.log(level::warn,
               std::string{name()} + " dropped a message that other nodes may not send to it");
  return false;
}

void own_actor::post(caf::mailbox_element_ptr what, executor* unit) {
  if (admit(*what))
    caf::event_based_actor::enqueue(std::move(what), unit);
  else
    refuse(*what);
}

void own_actor::refuse(const caf::mailbox_element& what) {
  if (what.mid.is_request())
    caf::detail::sync_request_bouncer{caf::sec::unexpected_message}(what.sender, what.mid);
}

bool own_actor::add_backlink(caf::abstract_actor*) {
  return false;
}

void own_actor::end() {
  bidden_ = true;
  quit();
}

#if CAF_VERSION_MAJOR < 1
bool own_actor::cleanup(caf::error&& reason, executor* host) {
  // `unreachable`: nobody has a handle any more, so nobody misses it.
  if (!bidden_ && reason != caf::exit_reason::unreachable)
    die(name(), "it exited unexpectedly: " + describe(reason));
  return caf::event_based_actor::cleanup(std::move(reason), host);
}
#else
void own_actor::on_cleanup(const caf::error& reason) {
  if (!bidden_ && reason != caf::exit_reason::unreachable)
    die(name(), "it exited unexpectedly: " + to_string(reason));
  caf::event_based_actor::on_cleanup(reason);
}
#endif

} // namespace paxtor::net
