#pragma once

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/session/client/agent_io.hpp"
#include "libpaxtor/session/client/session_cycle.hpp"
#include "libpaxtor/session/client/session_state.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// Passes on what voters say to the part of an agent that it concerns, if it is for this node's
/// session as it stands (I18). Owned by the agent.
class agent_inbox {
public:
  /// REQUIRES: all outlive this.
  agent_inbox(agent_io& io, session_state& session, session_cycle::parts all, session_cycle& cycle,
              node_id self);

  void take(voter_id from, const voter_message& what);
  /// Sends what shows who leads to the voter that is now to be tried.
  void probe();

private:
  void on_answers(voter_id from, const answers& what);
  void on_effects(voter_id from, const registry::effects_for& what);
  void on_not_leading(voter_id from, const not_leading& what);
  /// Takes note of a message that only leaders send. `by`: its ballot, if the message tells.
  /// True if this is another leader or epoch than before.
  bool heard_leader(voter_id from, ballot by = {});
  void answered(const registry::answer& what);
  void carry_out(const registry::effect& what);

  agent_io& io_;
  session_state& session_;
  session_cycle::parts all_;
  session_cycle& cycle_;
  node_id self_;
};

} // namespace paxtor::session
