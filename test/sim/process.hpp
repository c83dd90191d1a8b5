#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/random.hpp"
#include "test/sim/join_side.hpp"
#include "test/sim/model_store.hpp"
#include "test/sim/node_side.hpp"
#include "test/sim/sim_context.hpp"
#include "test/sim/voter_side.hpp"

namespace paxtor::sim {

/// `full`: writes fail. `broken`: nothing can be read either, so a voter cannot start.
enum class disk_health : std::uint8_t { fine, full, broken };

/// One operating system process on a host of its own: a node, and a voter if it was given a store.
/// It has its own clock, can crash, be started again (a new life), be paused and thawed. Everything
/// that runs in it goes through `later` or `at`, so that nothing of an old life runs in a new one,
/// and nothing runs while it is paused.
class process {
public:
  process(sim_context& all, process_number number, skewed_clock clock, generator random);

  process(const process&) = delete;
  process& operator=(const process&) = delete;

  /// Gives it a blank store, with a voter id of its own (L5), and perhaps the seed of a backup.
  /// REQUIRES: not alive.
  void give_store(voter_id id, backup_ptr restored_from = nullptr);

  /// Ends the process, and replaces its store by an earlier copy. REQUIRES: has_store().
  void put_back(paxos::recovered state, paxos::openings_note openings);

  /// This life belongs to this cluster from now on, and its actors start.
  void enter(cluster_id cluster);
  /// Starts the roles of its voter. REQUIRES: it has entered a cluster.
  void start_voter(const paxos::recovered& state, const paxos::configuration& founders);
  /// Its own log names other voters than before.
  void log_names(const session::voters_now& voters);

  /// How long its disk takes for the next write.
  [[nodiscard]] duration write_time(generator& random) const;
  /// Call it when a write ends. An error of the disk is final: then the process ends.
  [[nodiscard]] bool crash_if_disk_fails();

  /// Who votes, as far as this process knows: what its links' hellos tell it, and its own log.
  [[nodiscard]] const session::voters_now& known_voters() const { return known_voters_; }
  [[nodiscard]] std::vector<voter_id> known_voter_ids() const;
  void hear_voters(const session::voters_now& news);

  void start();

  /// The process ends at this instant, and everything in it.
  void crash(const std::string& why);
  /// As crash, by a fault of this singleton, which its guardian will name.
  void abort(const term& culprit);

  /// Its disk is gone for good, and its store with it (L5); the process ends. A later life has no
  /// store. REQUIRES: it has one.
  void lose_disk();

  /// False: its disk gives nothing back, so its voter cannot start.
  [[nodiscard]] bool can_start() const { return disk != disk_health::broken || !has_store(); }

  void pause();
  void thaw();

  /// Leaves the cluster in good order, then ends.
  void leave();

  void receive(process_number from, const packet& what);
  /// Mail has arrived. Returns false if the process is not there to take it.
  [[nodiscard]] bool mail_from(process_number from);

  /// Runs `what` in this life, unless it ends before; while the process is paused, after the thaw.
  void later(duration delay, action what);
  void at(moment when, action what);

  [[nodiscard]] time_point read_clock() const { return clock_.read(all_.events.now()); }
  /// The time of day in runs with saved state, in ms since 1970. `jumps`: as it is after faults.
  [[nodiscard]] std::uint64_t wall_ms(bool jumps = true) const;
  [[nodiscard]] const skewed_clock& clock() const { return clock_; }

  [[nodiscard]] process_number number() const { return number_; }
  [[nodiscard]] std::uint64_t life() const { return life_; }
  [[nodiscard]] bool alive() const { return alive_; }
  [[nodiscard]] bool paused() const { return paused_; }
  /// True if this life of the process runs a voter.
  [[nodiscard]] bool votes() const { return voter_ != nullptr; }
  [[nodiscard]] bool ever_voted() const { return store_.has_value(); }
  [[nodiscard]] bool has_store() const { return store_ && !lost_store_; }
  [[nodiscard]] voter_side& voter() { return *voter_; }
  /// REQUIRES: has_store().
  [[nodiscard]] voter_id store_id() const { return store_->read().self; }
  /// REQUIRES: has_store().
  [[nodiscard]] const model_store& store() const { return *store_; }
  [[nodiscard]] const backup_ptr& restored_from() const { return restored_from_; }
  [[nodiscard]] bool has_old_copy() const { return has_store() && old_copy_; }
  /// Null if it has no store, or one that has not formed.
  [[nodiscard]] cluster_record* cluster_of_store() const;
  /// The cluster of this life; not valid() while it joins.
  [[nodiscard]] cluster_id cluster() const {
    return cluster_ != nullptr ? cluster_->id : cluster_id{};
  }
  /// The checkers of that cluster. REQUIRES: it has entered one.
  [[nodiscard]] cluster_record& record() const { return *cluster_; }
  /// REQUIRES: alive(), in a run that joins.
  [[nodiscard]] join_side& joining() { return *join_; }
  [[nodiscard]] node_side& node() { return *node_; }
  [[nodiscard]] std::string name() const { return "p" + std::to_string(number_); }

  /// Earlier lives, which their guardian may certify as ended (F4).
  struct ended_life {
    node_id node;
    std::string secret;
    /// What its guardian says of its end.
    std::string how = "signal 9";
    std::uint64_t culprit_hash = 0;
  };
  [[nodiscard]] const std::vector<ended_life>& ended_lives() const { return ended_lives_; }

  /// Before the run, it had this life, and made this write durable. Both REQUIRE: it has not
  /// started yet.
  void had_life(ended_life life);
  void had_stored(paxos::write what);

  /// Its store may be lost, by a disk or (memory) by the end of the process, with the voter.
  bool may_lose_store = true;
  /// Neither its store is ever lost, nor is it ever removed from the voters, where others may lose
  /// theirs: a majority of every configuration keeps what it has.
  bool core = false;
  /// False: nothing may end this process; its store is in memory and must not be lost.
  [[nodiscard]] bool mortal() const { return all_.how.durable || may_lose_store || !has_store(); }
  /// In runs that change the voters or join: whenever it has no store it is given a new one at its
  /// next start, and is a standby of the cluster until it is made a voter (L6).
  bool stands_by = false;

  /// The options of this life.
  [[nodiscard]] const session::lease_options& leases() const { return leases_; }
  /// Its next life starts with the ttl of the knobs.
  bool keeps_usual_ttl = false;
  /// Makes this durable in its store at once. REQUIRES: has_store().
  void remember_leases(const lease_memory& memory) { store_->remember(memory); }

  /// The highest schema of durable singletons that this build reads. 0: it has none.
  [[nodiscard]] std::uint64_t schema() const { return schema_; }
  /// How far its wall clock is off, until the calm.
  std::int64_t wall_jump_ms = 0;

  /// How many times slower its disk is at the moment.
  unsigned disk_slowness = 1;
  disk_health disk = disk_health::fine;

private:
  struct postponed {
    std::uint64_t life;
    action what;
  };

  void run(std::uint64_t life, const action& what);
  void end_life();
  void forget_store();
  void choose_options();
  [[nodiscard]] duration choose_ttl(generator& random, bool anew);
  void make_voter(const paxos::recovered& state, const paxos::configuration& founders);
  void on_durable(const paxos::write& what);
  /// In runs that join, a frame counts only on a link, and within one cluster.
  [[nodiscard]] bool accepts(process_number from, cluster_id cluster) const;

  sim_context& all_;
  process_number number_;
  skewed_clock clock_;
  generator random_;
  bool alive_ = false;
  bool paused_ = false;
  std::uint64_t culprit_hash_ = 0;
  bool lost_store_ = false;
  session::voters_now known_voters_;
  std::uint64_t life_ = 0;
  std::uint64_t schema_ = 0;
  session::lease_options leases_;
  std::optional<model_store> store_;
  backup_ptr restored_from_;
  bool old_copy_ = false;
  cluster_record* cluster_ = nullptr;
  std::unique_ptr<join_side> join_;
  std::unique_ptr<voter_side> voter_;
  std::unique_ptr<node_side> node_;
  std::vector<postponed> postponed_;
  std::vector<ended_life> ended_lives_;
};

} // namespace paxtor::sim
