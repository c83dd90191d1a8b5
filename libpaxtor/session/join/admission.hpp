#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/formation.hpp"
#include "libpaxtor/paxos/openings.hpp"
#include "libpaxtor/session/join/join_messages.hpp"

namespace paxtor::session {

/// L5: decides whether and when a store's roles start. The store must have formed its cluster or
/// taken it over, and the other voters must have seen this opening of it. Pure; the part of
/// `joining` that only voters and standbys have.
class admission {
public:
  /// Reports are repeated this often until all initial voters are known to be formed.
  static constexpr std::chrono::milliseconds report_every{200};
  /// How long voters that are not linked yet may take to object to this opening of the store. They
  /// call each other at least once a second.
  static constexpr std::chrono::milliseconds objection_wait{1000};

  admission(const std::string& name, voter_start start, bool may_found, time_point now);

  /// A link is up, or the peer's hello has changed.
  void linked(const hello_frame& hello);
  void unlinked(node_id node);
  void step(const paxos::formation_report& report);

  void allow_founding(bool allowed) { formation_.allow_founding(allowed); }
  /// The node has chosen this cluster by its list or its callers.
  void join(cluster_id cluster);
  /// The newest voter set that the node knows of.
  void voters_are(const paxos::configuration& voters);
  /// The voter set in this store's own log.
  void log_names(const paxos::configuration& voters) { log_voters_ = voters; }
  void persisted(write_id upto) { formation_.persisted(upto); }
  /// The store must never vote again. Only the first call counts.
  void reject(reject_store order);

  void tick(time_point now);
  /// When `tick` has work; nullopt if it has none any more.
  [[nodiscard]] std::optional<time_point> next_wake() const;

  /// Returns what follows from the inputs since the last call.
  [[nodiscard]] std::vector<join_effect> take_output(time_point now);

  [[nodiscard]] const paxos::formation& formation() const { return formation_; }

private:
  /// Returns whether formation may see the report.
  [[nodiscard]] bool accepts(const paxos::formation_report& report);
  void start_if_allowed(time_point now);
  void retire();
  void report_to(node_id node);
  void report_to_all();

  voter_id self_;
  std::size_t initial_voters_;
  paxos::formation formation_;
  paxos::opening_book book_;
  paxos::vote_gate gate_;
  /// Null once the roles have it, because an image is large.
  std::shared_ptr<const paxos::recovered> state_;
  /// The names of the linked voters and standbys.
  std::map<node_id, std::string> linked_;
  std::set<std::string> formed_names_;
  /// The last report that all of them were sent, encoded.
  std::string last_report_;
  admission_status last_status_;
  time_point next_report_;
  cluster_id chosen_;
  paxos::configuration log_voters_;
  std::uint64_t dropped_ = 0;
  bool started_ = false;
  bool retired_ = false;
  bool rejected_ = false;
  std::vector<join_effect> out_;
};

} // namespace paxtor::session
