#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/roles/disk_watch.hpp"
#include "actors/roles/role_actor.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/voter/applier.hpp"
#include "net/telemetry/log.hpp"
#include "net/telemetry/metrics.hpp"

namespace paxtor::actors {

/// What a leader's log says of sessions that ended: who, by which proof (F4), and what it freed.
/// A node that left is worth a debug line, one that died, fell silent or was released by force a
/// warning, and so is a certificate that was refused. Each is told once: by the leader in whose
/// epoch it stands in the log, and not by one that applies it again.
class ends_teller {
public:
  explicit ends_teller(std::string node_name) : log_(std::move(node_name)) {}

  /// The ballot that this voter leads; not valid(): it does not.
  void lead(ballot at);

  /// Counts them, too.
  void tell(const std::vector<registry::session_event>& events, net::metrics& to);

private:
  net::logger log_;
  ballot leads_;
  /// The own epoch's entry is applied.
  bool telling_ = false;
};

/// The mailbox of what follows the log (session::applier): decided commands are applied and
/// answered here. One per voter, detached; ends with stop_atom.
class learner_actor final : public role_actor {
public:
  learner_actor(caf::actor_config& cfg, role_setup setup, paxos::timing times,
                paxos::limits bounds);

  const char* name() const override { return "paxtor.learner"; }
  void on_exit() override;

protected:
  [[nodiscard]] paxos::role which() const override { return paxos::role::learner; }
  [[nodiscard]] bool is_little_work(const net::content& what) const override;
  void start(const role_start& begin) override;
  void step(voter_id from, const paxos::message& what) override;
  void persisted(write_id upto) override;
  using role_actor::on_news;
  void on_news(const session::leader_news& news) override;
  void on_news(const known_voters& news) override;
  void on_news(const snapshot_image& made) override;
  void on_news(const session::probe_result& result) override;
  void on_news(const cells_written& done) override;
  void tick() override;
  void flush() override;
  [[nodiscard]] duration tick_every() const override { return times_.tick; }
  [[nodiscard]] role_counters::of_role status() const override;

private:
  void carry_out(session::applier_output out);
  void count() const;
  /// Tells the log how a copy of another voter's cells goes on.
  void report_copy(time_point now);
  /// Here, because this actor has a tick and never waits for the disk.
  void watch_disk();

  paxos::timing times_;
  paxos::limits bounds_;
  std::optional<session::applier> applier_;
  ends_teller ends_;
  disk_watch disk_;
  std::uint64_t snapshots_ = 0;
  time_point count_at_{};
  /// Set while it copies cells: when the log hears of that next.
  std::optional<time_point> report_copy_at_;
  /// Of the last image that was ordered, and of all writes of cells.
  cancel_flag image_cancelled_ = std::make_shared<std::atomic<bool>>();
  cancel_flag writes_cancelled_ = std::make_shared<std::atomic<bool>>();
  /// It sits beside the leader, and no snapshot is near.
  std::atomic<bool> works_inline_ = false;
};

} // namespace paxtor::actors
