#pragma once

/// \file
/// The voter's supervisor: carries out the orders of session::joining that concern the store and
/// the roles. The hub sends them here, because it must never wait for a disk.

#include <cstdint>
#include <memory>
#include <string>

#include "actors/roles/role_messages.hpp"
#include "actors/roles/store_access.hpp"
#include "libpaxtor/session/join/join_messages.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/links/peer_table.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// Detached; ends with stop_atom, which it passes on to the roles.
class supervisor_actor final : public net::own_actor {
public:
  struct setup {
    std::string name;
    voter_id self;
    /// As the store has it; not valid() if it has none.
    cluster_id cluster;
    /// The number of this opening of the store.
    std::uint64_t opening = 0;
    std::shared_ptr<net::peer_table> peers;
    std::shared_ptr<store_access> store;
    colleagues roles; ///< `supervisor` is filled in
    caf::actor listener;
  };

  supervisor_actor(caf::actor_config& cfg, setup given);

  const char* name() const override { return "paxtor.voter"; }
  caf::behavior make_behavior() override;
  void on_exit() override;

private:
  void carry_out(const session::store_formation& order);
  void carry_out(const session::store_openings& order);
  void carry_out(const session::store_leases& order);
  void carry_out(const session::start_roles& order);
  void carry_out(const session::retire_roles& order);
  void carry_out(const session::reject_store& order);
  void carry_out(const session::admission_status& status);
  /// The own learner's voters.
  void on_log(const session::log_news& news);
  /// What other nodes say of them.
  void on_voters(const session::voters_now& news);
  void tell_hub(const caf::message& event);
  void stop_roles();
  void answer_status();

  setup setup_;
  net::logger log_;
  session::admission_status status_;
  paxos::formation::phase logged_phase_ = paxos::formation::phase::gathering;
  /// As the own log tells.
  session::voters_now voters_;
  /// As other nodes say.
  known_voters known_voters_;
  bool started_ = false;
};

} // namespace paxtor::actors
