#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/voter/durable/cell_gate.hpp"
#include "libpaxtor/session/voter/lessor.hpp"
#include "libpaxtor/session/voter/proposal_queue.hpp"
#include "libpaxtor/session/voter/rights.hpp"
#include "libpaxtor/session/voter/service_io.hpp"

namespace paxtor::session {

/// Decides which commands of nodes the leader proposes. A command must be valid, belong to an open
/// session of its sender, and fit the feature level (V1). An operator's call needs an operator
/// (S6), and a new session needs a ttl within the voters' bounds (S8).
class intake {
public:
  /// Certificates that are in the log and not applied yet; one more is answered `overloaded`.
  static constexpr std::size_t max_certifying = 4096;
  /// Nodes whose request for a session waits until the cluster is founded.
  static constexpr std::size_t max_joining = 4096;
  /// Askers of one certificate: a guardian and its successor, seldom more.
  static constexpr std::size_t max_askers = 16;

  intake(service_io& io, proposal_queue& proposals, const lessor& leases, cell_gate& gate)
      : io_(io), proposals_(proposals), lessor_(leases), gate_(gate) {}

  /// S6: false if this voter leads and `message` is an operator's call that `from` may not make.
  /// The message is then answered or dropped.
  [[nodiscard]] bool permits(time_point now, const caller& from, const node_message& message);

  /// Both REQUIRE that this voter leads.
  void on_submit(time_point now, const caller& from, submit&& request);
  void on_certify(node_id from, certify&& request);

  /// S6: proposes or refuses a host's save, which the registrar has compared with its cell.
  void on_judged(time_point now, const host_save& save);
  void on_end_certified(const registry::end_certified& event);
  /// The proposer did not take this node's command.
  void on_refused(const service_output::proposal& proposal);
  /// S6: the proposer did not take the record of a call, so the caller's repeat is recorded.
  void on_record_refused() { rights_ = {}; }
  /// Sends all nodes that wait here to the next leader.
  void end_epoch();

  /// Proposes the openings of sessions that have waited for `service_io::admits_sessions`.
  void admit_joining();

private:
  /// A command and its encoding.
  struct submission {
    registry::command command;
    std::string bytes;
  };

  /// True if the command may be proposed now. Otherwise it is answered, counted as dropped, or
  /// comes back in `on_judged`.
  [[nodiscard]] bool admit(time_point now, const caller& from, const registry::command& command);
  /// V3, S8: also adds the leader's longest ttl to `opening`.
  [[nodiscard]] bool admit_opening(const caller& from, submission& opening);
  /// S6: as `permits`. REQUIRES: the command is valid, and of an open session of `from`.
  [[nodiscard]] bool permits_command(time_point now, const caller& from,
                                     const registry::command& command);
  /// The same for a command that needs an operator.
  [[nodiscard]] bool permits_call(time_point now, const caller& from,
                                  const registry::command& command, const std::string& summary);
  /// S6: asks `rights_`, and records the call.
  [[nodiscard]] rights::verdict judge_call(time_point now, const caller& from,
                                           const std::string& summary, seq number);
  void refuse(node_id node, session_id session, seq number, registry::status code,
              std::string detail);

  service_io& io_;
  proposal_queue& proposals_;
  const lessor& lessor_;
  cell_gate& gate_;
  rights rights_;
  /// F4: certificates that are proposed and not applied yet, by their encoding, and who asked.
  std::map<std::string, std::set<node_id>> certifying_;
  /// `open_session` commands that wait for `admit_joining`.
  std::map<node_id, submission> joining_;
};

} // namespace paxtor::session
