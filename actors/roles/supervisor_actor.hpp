#pragma once

/// \file
/// The voter's supervisor: runs formation (L5) over the hub's events, and starts and stops the
/// roles.

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "actors/roles/role_messages.hpp"
#include "actors/roles/store_access.hpp"
#include "libpaxtor/paxos/formation.hpp"
#include "libpaxtor/paxos/openings.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/caf/own_actor.hpp"
#include "net/links/peer_table.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// Detached; ends with stop_atom, which it passes on to the roles.
class supervisor_actor final : public net::own_actor {
public:
  struct setup {
    std::string name;
    std::vector<std::string> initial_names;
    /// Where they are, by name.
    std::map<std::string, std::string> addresses;
    std::shared_ptr<net::peer_table> peers;
    std::shared_ptr<store_access> store;
    std::shared_ptr<const paxos::recovered> state;
    colleagues roles; ///< `supervisor` is filled in
    caf::actor listener;
    /// False: it founds no cluster before the hub allows it.
    bool may_found = true;
  };

  supervisor_actor(caf::actor_config& cfg, setup given);

  const char* name() const override { return "paxtor.voter"; }
  caf::behavior make_behavior() override;
  void on_exit() override;

private:
  void on_link(const std::string& bytes, bool up);
  /// L5: what a peer's hello says of stores: of its own, and of this one.
  void on_openings(const session::hello_frame& hello);
  /// L5: a peer has shown that this store was restored or rolled back.
  void on_condemned(const std::string& why);
  void on_report(const std::string& bytes);
  /// The own learner's voters.
  void on_log(const session::log_news& news);
  /// What other nodes say of them.
  void on_voters(const std::string& bytes);
  /// Writes, tells and starts what follows from the last input.
  void follow_up();
  void persist();
  void tell_all(bool if_changed);
  void tell(node_id node);
  void form();
  void stand_outside();
  void tell_hub();
  /// Those that vote by its store need not be in the list that this node was started with.
  void look_for_voters();
  void arm();
  void stop_roles();
  void answer_status();

  setup setup_;
  net::logger log_;
  paxos::formation formation_;
  paxos::openings_note openings_;
  paxos::opening_book book_of_openings_;
  paxos::vote_gate gate_;
  paxos::formation::phase last_phase_ = paxos::formation::phase::gathering;
  /// Linked initial voters, and what each said last.
  std::map<node_id, std::string> linked_;
  std::set<std::string> formed_names_;
  std::string last_report_;
  /// L5: the cluster that more than half of the given voters belong to, says the hub.
  cluster_id chosen_;
  /// As the own log tells.
  session::voters_now voters_;
  /// As other nodes say.
  known_voters known_voters_;
  bool started_ = false;
  bool outside_ = false;
  bool condemned_ = false;
  net::log_limiter dropped_;
  net::log_limiter seed_conflicts_{std::chrono::seconds{15}};
};

} // namespace paxtor::actors
