#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/learner.hpp"
#include "libpaxtor/session/voter/registrar.hpp"
#include "libpaxtor/session/voter/voter_news.hpp"

namespace paxtor::session {

struct applier_output {
  /// First: whoever hears of a decision finds the proposer told.
  std::vector<paxos::outgoing> send;
  std::vector<paxos::write> writes;
  /// For the own leader side, before `to_nodes`: a node that hears of its session finds it known.
  std::vector<applied_note> notes;
  std::vector<to_node> to_nodes;
  std::optional<log_news> news;
  past_news past;
  /// L4: to be made beside this voter's work, for `snapshot_made`.
  std::optional<paxos::snapshot_task> want_snapshot;
  /// Something decided is not applied yet: it costs more than was allowed.
  bool more = false;

  [[nodiscard]] bool empty() const {
    return send.empty() && writes.empty() && notes.empty() && to_nodes.empty() && !news
           && past.empty() && !want_snapshot;
  }
};

/// What a voter or standby does to follow the log: learner and registrar. The learner's actor owns
/// it in production, and test/support/ground/voter.hpp in the simulator.
class applier {
public:
  static constexpr std::uint64_t no_limit = std::numeric_limits<std::uint64_t>::max();
  static constexpr std::size_t small_image_bytes = std::size_t{256} << 10;

  /// `initial`: the voters that the cluster was formed with. `effect_bytes`: see registrar.
  applier(const paxos::recovered& state, paxos::configuration initial, const paxos::timing& times,
          const paxos::limits& bounds, time_point now,
          std::size_t effect_bytes = registrar::max_effect_bytes);

  /// V2: the cluster's log begins with entries of the build 19d7842. Call it before anything else.
  void expect_legacy_log();

  /// A message of another voter, or of the own acceptor and proposer.
  void step(time_point now, voter_id from, const paxos::message& message);
  void persisted(write_id upto) { learner_.persisted(upto); }
  /// From the own leader side.
  void hear(const leader_news& news);
  void snapshot_made(slot upto, blob image) { learner_.snapshot_made(upto, std::move(image)); }
  /// L4: the image for `task`, taken from the own registry. That spares applying the log a second
  /// time (`make_image`), and gives the same bytes (I50). nullopt: the registry is not at the
  /// task's last entry, or it is so large that requests would wait for more than a millisecond.
  [[nodiscard]] std::optional<blob> small_image(const paxos::snapshot_task& task) const;
  /// For a standby, whose part of the log may not tell yet who votes now: these do.
  void ask_of(std::vector<voter_id> voters) { learner_.ask_of(std::move(voters)); }
  void tick(time_point now) {
    learner_.tick(now);
    registrar_.tick();
  }

  /// Applies what is decided, unless that costs more than `most_effort` (registrar::effort); then
  /// `more` is set, and a later call does it. Call it again until it is empty().
  [[nodiscard]] applier_output take_output(std::uint64_t most_effort = no_limit);

  /// REQUIRES: checked before anything of take_output() leaves. See registrar::unreadable.
  [[nodiscard]] std::optional<index> unreadable() const { return registrar_.unreadable(); }

  /// This voter leads.
  [[nodiscard]] bool leads() const { return leads_; }
  [[nodiscard]] const paxos::learner& get_learner() const { return learner_; }
  /// The last entry that is applied; the learner may have handed out more.
  [[nodiscard]] index applied() const { return registrar_.last(); }
  [[nodiscard]] const registry::machine& machine() const { return registrar_.machine(); }
  [[nodiscard]] std::uint64_t dropped() const { return learner_.dropped() + registrar_.dropped(); }

private:
  void apply(std::uint64_t most_effort);
  /// Who votes and what is stored, if one of them has changed.
  [[nodiscard]] std::optional<log_news> changes();

  paxos::learner learner_;
  registrar registrar_;
  /// Handed out by the learner, and not applied yet.
  std::vector<paxos::decided_entry> decided_;
  log_news told_;
  /// What the first snapshot is made from, if not from an empty registry.
  std::optional<paxos::write_snapshot> origin_;
  bool leads_ = false;
};

} // namespace paxtor::session
