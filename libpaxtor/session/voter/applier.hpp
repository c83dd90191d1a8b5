#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/learner.hpp"
#include "libpaxtor/registry/cells/cell_merge.hpp"
#include "libpaxtor/session/voter/durable/catch_up.hpp"
#include "libpaxtor/session/voter/durable/cell_jobs.hpp"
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
  /// For the `cell_writer`, on the thread that makes the snapshots and in one order with them.
  /// `cells_written` must follow.
  std::optional<cell_write> write_cells{};
  /// For `read_cells`, on another thread.
  std::vector<cell_read> read_cells{};
  /// Something decided is not applied yet: it costs more than was allowed.
  bool more = false;
  /// R22: `on_probed` should follow each.
  std::vector<address_probe> probes{};

  [[nodiscard]] bool empty() const {
    return send.empty() && writes.empty() && notes.empty() && to_nodes.empty() && !news
           && past.empty() && !want_snapshot && !write_cells && read_cells.empty()
           && probes.empty();
  }
};

/// What a voter or standby does to follow the log: learner and registrar. The learner's actor owns
/// it in production, and test/support/ground/voter.hpp in the simulator.
///
/// I181 the cell store merges a snapshot only when that is durable and applied here, and the next
///      snapshot is made only after that (D2).
class applier {
public:
  static constexpr std::uint64_t no_limit = std::numeric_limits<std::uint64_t>::max();
  /// Requests wait while the leader encodes its registry: about a millisecond for this size.
  static constexpr std::size_t small_image_bytes = std::size_t{256} << 10;
  /// Nobody waits for a follower's learner, unless that voter has to take over.
  static constexpr std::size_t small_follower_image_bytes = std::size_t{8} << 20;

  /// `initial`: the voters that the cluster was formed with. `effect_bytes`: see registrar.
  /// REQUIRES: `check_cell_store` finds nothing, or the snapshot is lost.
  applier(const paxos::recovered& state, paxos::configuration initial, const paxos::timing& times,
          const paxos::limits& bounds, time_point now,
          std::size_t effect_bytes = registrar::max_effect_bytes,
          registry::cell_storage cells = {});

  /// The learner calls back.
  applier(const applier&) = delete;
  applier& operator=(const applier&) = delete;
  ~applier() = default;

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
  /// task's last entry, or it is too large.
  [[nodiscard]] std::optional<blob> small_image(const paxos::snapshot_task& task) const;
  /// For a standby, whose part of the log may not tell yet who votes now: these do.
  void ask_of(std::vector<voter_id> voters) { learner_.ask_of(std::move(voters)); }
  /// The last `write_cells` is done.
  void cells_written(time_point now);
  /// `unix_ms`: the time of day, by which the leader reads ahead of alarms. 0: it is not known.
  /// Throws registry::cell_damage if the other voters have another state (D6).
  void tick(time_point now, std::uint64_t unix_ms = 0);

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
  [[nodiscard]] const std::string& imbalance() const { return registrar_.imbalance(); }
  [[nodiscard]] const auto& host_warnings() const { return registrar_.host_warnings(); }
  void on_probed(time_point now, const probe_result& result) { registrar_.on_probed(now, result); }
  [[nodiscard]] std::uint64_t dropped() const {
    return learner_.dropped() + registrar_.dropped() + catch_up_.dropped() + dropped_;
  }
  /// D4: set while it copies another voter's cells.
  [[nodiscard]] std::optional<copy_status> copying() const { return catch_up_.status(); }
  /// D4: the cell store takes over a copy. Until it is done, `machine` must not be asked.
  [[nodiscard]] bool awaits_cells() const { return awaited_.has_value(); }

private:
  void apply(std::uint64_t most_effort);
  /// The learner's gate. It starts a copy if the cell store lacks what the snapshot needs.
  [[nodiscard]] bool may_install(voter_id from, const paxos::write_snapshot& fetched);
  [[nodiscard]] registry::store_fit fit_of(const paxos::write_snapshot& snapshot) const;
  void install(paxos::write_snapshot snapshot);
  void serve_page(const registry::cell_request& request, page_receiver to);
  void serve_backup_part(const ready_read& request, std::vector<to_node>& send);
  /// The stored snapshot, if the cell store has yet to merge it.
  [[nodiscard]] const paxos::write_snapshot* unmerged_snapshot() const;
  /// Hands out the next job for the thread that makes snapshots and writes cells.
  void schedule(applier_output& out);
  void read_ahead(std::uint64_t unix_ms);
  [[nodiscard]] bool scrub_due() const;
  void compare_with_others();
  [[nodiscard]] std::vector<voter_id> other_voters() const;
  [[nodiscard]] store_condition store_now() const;
  /// Who votes and what is stored, if one of them has changed.
  [[nodiscard]] std::optional<log_news> changes();

  registry::cell_storage cells_;
  time_point now_;
  paxos::learner learner_;
  registrar registrar_;
  catch_up catch_up_;
  /// The learner has installed it, and the registrar waits for the cell store.
  std::optional<paxos::write_snapshot> awaited_;
  /// The snapshots that the registrar has installed, and that the store has merged, last.
  slot installed_upto_;
  slot merged_upto_;
  /// What the cell writer works on.
  std::optional<cell_write> writing_;
  /// The cell writer uses it while it has a job, and this class only in between.
  std::shared_ptr<registry::cell_scrub> scrub_ = std::make_shared<registry::cell_scrub>();
  time_point scrub_at_ = now_;
  time_point compare_at_ = now_;
  std::optional<paxos::outgoing> checksums_;
  /// As of the last tick.
  store_condition condition_;
  std::optional<paxos::snapshot_task> next_task_;
  std::vector<cell_read> reads_;
  /// The rows that were last read ahead.
  std::vector<std::string> read_ahead_;
  /// Handed out by the learner, and not applied yet.
  std::vector<paxos::decided_entry> decided_;
  log_news told_;
  /// What the first snapshot is made from, if not from an empty registry.
  std::optional<paxos::write_snapshot> origin_;
  bool leads_ = false;
  std::uint64_t dropped_ = 0;
};

} // namespace paxtor::session
