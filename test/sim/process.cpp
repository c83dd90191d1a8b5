#include "test/sim/process.hpp"

#include "libpaxtor/base/canary.hpp"
#include "test/sim/describe.hpp"
#include "test/sim/model_promise.hpp"
#include "test/sim/supervision_checker.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace paxtor::sim {

process::process(sim_context& all, process_number number, skewed_clock clock, generator random)
    : all_(all), number_(number), clock_(clock), random_(random) {}

void process::give_store(voter_id id, backup_ptr restored_from) {
  all_.where.voters[id] = number_;
  lost_store_ = false;
  old_copy_ = false;
  store_.emplace(id, [this](const paxos::write& what) { on_durable(what); });
  restored_from_ = std::move(restored_from);
  if (!restored_from_)
    return;
  auto seeded = store_->read();
  seeded.seed = restored_from_->seed;
  store_->replace(std::move(seeded), store_->openings());
}

void process::put_back(paxos::recovered state, paxos::openings_note openings) {
  all_.note(life_, name() + " gets an old copy of its store");
  crash("an operator replaces its data directory");
  cluster_of_store()->durability.lost(store_id());
  store_->replace(std::move(state), std::move(openings));
  old_copy_ = true;
}

void process::had_life(ended_life life) {
  all_.where.nodes[life.node] = number_;
  ended_lives_.push_back(std::move(life));
}

void process::had_stored(paxos::write what) {
  store_->append(std::move(what));
  store_->begin_sync(1);
  (void)store_->complete_sync();
}

cluster_record* process::cluster_of_store() const {
  if (!has_store())
    return nullptr;
  if (!all_.how.joins)
    return &all_.clusters.current();
  const auto& formation = store_->read().formation;
  return formation && formation->formed ? all_.clusters.find(formation->cluster) : nullptr;
}

void process::on_durable(const paxos::write& what) {
  for (const auto& op : what.ops)
    if (const auto* x = std::get_if<paxos::write_formation>(&op))
      all_.formation_stored(*this, *x);
  auto* cluster = cluster_of_store();
  if (cluster == nullptr)
    return;
  for (const auto& op : what.ops)
    if (const auto* x = std::get_if<paxos::write_accepted>(&op))
      all_.judge.hear(
        cluster->agreement.accepted(store_id(), x->where, x->value.at, x->value.value));
  all_.judge.hear(cluster->durability.wrote(store_id(), what));
  all_.judge.hear(cluster->log.follow());
  for (const auto& change : cluster->log.take_cell_changes()) {
    all_.judge.hear(all_.states.saved(cluster->id, change));
    all_.judge.hear(all_.rows.saved(cluster->id, change));
    if (all_.how.feed) {
      all_.feed.saved(cluster->id, change);
      all_.feed_costs.saved(cluster->id, change);
    }
  }
}

std::uint64_t process::wall_ms(bool jumps) const {
  constexpr std::uint64_t year_ms = std::uint64_t{365} * 24 * 3600 * 1000;
  const auto right = 1'800'000'000'000 + micros(all_.events.now()) / 1000 + number_ * 37 % 100
                     - (all_.site.clocks_behind ? year_ms : 0);
  return right + static_cast<std::uint64_t>(jumps && !all_.calm ? wall_jump_ms : 0);
}

duration process::write_time(generator& random) const {
  return std::min(draw(random, all_.how.write_min, all_.how.write_max) * disk_slowness,
                  all_.how.ttl * 4);
}

bool process::crash_if_disk_fails() {
  if (disk == disk_health::fine)
    return false;
  crash(disk == disk_health::full ? "its disk is full" : "its disk fails");
  return true;
}

duration process::choose_ttl(generator& random, bool anew) {
  // Runs that start formed have no hellos, which would keep a node with another ttl out.
  const auto& cluster = all_.clusters.current();
  if (std::exchange(keeps_usual_ttl, false) || !anew || cluster.lost
      || cluster.log.level() < registry::oldest_served_level)
    return all_.how.ttl;
  return draw(random, all_.how.ttl, all_.site.max_ttl);
}

void process::choose_options() {
  const auto& site = all_.site;
  // From a copy, so that runs with and without such changes draw the same otherwise.
  auto own = generator{random_}.fork().fork();
  const bool anew = own.chance(all_.how.new_options_percent);
  leases_ = all_.leases;
  if (all_.how.alone && all_.how.voters == 1 && number_ == 0)
    leases_.alone = std::make_shared<model_promise>();
  leases_.ttl = choose_ttl(own, anew);
  leases_.max_session_ttl = site.max_ttl;
  leases_.founding.first_start = site.first_start;
  leases_.founding.token_floor = site.token_floor;
  if (!anew)
    return;
  leases_.gather_for = own.chance(50) ? duration{0} : draw(own, duration{100}, duration{5000});
  // A restored cluster must wait whatever this option says, and a running one ignores it.
  if (const auto* cluster = cluster_of_store(); cluster != nullptr && cluster->origin)
    leases_.founding.first_start = own.chance(50);
  // An operator removes a floor that the cluster has passed.
  if (const auto* cluster = cluster_of_store();
      cluster != nullptr && cluster->log.grants() && own.chance(50))
    leases_.founding.token_floor = 0;
}

void process::start() {
  alive_ = true;
  paused_ = false;
  ++life_;
  choose_options();
  if (all_.how.state)
    schema_ = random_.chance(all_.how.new_schema_percent) ? 2 : 1;
  all_.note(life_, name() + " starts, life " + std::to_string(life_)
                     + (leases_.ttl == all_.how.ttl
                          ? ""
                          : ", ttl " + std::to_string(leases_.ttl.count()) + " us"));
  known_voters_ = {slot{}, all_.voters};
  // L5: a voter's id is made with its store and dies with it. So a blank store is a new voter's,
  // which no configuration counts before it is brought in (L6).
  if (stands_by && !has_store()) {
    auto id = random_.make_id<voter_id>();
    if (canary("BLANK_STORE_VOTES") && store_)
      id = store_id();
    give_store(id);
    all_.note(id.value, name() + " has a blank store, of voter " + to_string(id));
  }
  if (all_.how.joins) {
    if (has_store() && all_.how.durable)
      store_->open(random_.next());
    node_ = std::make_unique<node_side>(all_, *this, random_.fork());
    join_ =
      std::make_unique<join_side>(all_, *this, has_store() ? &*store_ : nullptr, random_.fork());
    join_->start();
    return;
  }
  cluster_ = &all_.clusters.current();
  if (has_store())
    make_voter(store_->read(), all_.voters);
  node_ = std::make_unique<node_side>(all_, *this, random_.fork());
  if (voter_)
    voter_->start();
  node_->start();
}

void process::enter(cluster_id cluster) {
  all_.note(cluster.value, name() + " is in cluster " + to_string(cluster));
  cluster_ = &all_.clusters.all().at(cluster);
  all_.exclusion.set_scope(number_, cluster_->second ? "cluster " + to_string(cluster) + ": " : "");
  node_->start();
}

void process::make_voter(const paxos::recovered& state, const paxos::configuration& founders) {
  all_.judge.hear(record().durability.starts(state.self, state));
  voter_ = std::make_unique<voter_side>(all_, *this, *store_, state, founders, random_.fork());
}

void process::start_voter(const paxos::recovered& state, const paxos::configuration& founders) {
  make_voter(state, founders);
  voter_->start();
}

void process::log_names(const session::voters_now& voters) {
  if (join_)
    join_->log_names(voters);
  else
    hear_voters(voters);
}

void process::end_life() {
  // Ownerships first: they end with the process, at this instant.
  node_->process_ended();
  ended_lives_.push_back({node_->id(), node_->secret()});
  ended_lives_.back().culprit_hash = culprit_hash_;
  if (std::exchange(culprit_hash_, 0) != 0)
    ended_lives_.back().how = crashed_by_singleton;
  all_.outcomes.process_ended(number_, life_);
  if (store_) {
    if (all_.how.durable)
      store_->crash(random_, all_.how.disk_any_order ? crash_order::any : crash_order::as_synced);
    else
      forget_store();
  }
  // The objects themselves go at the next event: one of them may be the caller.
  std::shared_ptr<voter_side> old_voter = std::move(voter_);
  std::shared_ptr<node_side> old_node = std::move(node_);
  std::shared_ptr<join_side> old_join = std::move(join_);
  all_.events.after(duration{0}, [old_voter, old_node, old_join] {});
  if (old_join)
    old_join->process_ended();
  cluster_ = nullptr;
  postponed_.clear();
  all_.post.process_ended(number_);
  alive_ = false;
  paused_ = false;
  all_.process_ended(number_);
}

void process::abort(const term& culprit) {
  culprit_hash_ = alive_ ? registry::culprit_hash_of(culprit.text()) : 0;
  crash("a singleton aborts");
}

void process::crash(const std::string& why) {
  if (!alive_)
    return;
  all_.note(life_, name() + " ends: " + why);
  end_life();
}

void process::lose_disk() {
  all_.note(life_, name() + " loses its disk for good");
  ++all_.counts.disks_lost;
  // An old life's store is not touched again: it ends here, or has ended before.
  crash("its disk is gone");
  forget_store();
}

void process::forget_store() {
  if (auto* cluster = cluster_of_store())
    cluster->durability.lost(store_id());
  lost_store_ = true;
}

std::vector<voter_id> process::known_voter_ids() const {
  std::vector<voter_id> ids;
  for (const auto& m : known_voters_.voters.members)
    ids.push_back(m.id);
  return ids;
}

void process::hear_voters(const session::voters_now& news) {
  if (!alive_ || !news.newer_than(known_voters_))
    return;
  known_voters_ = news;
  if (voter_)
    voter_->ask_of(known_voter_ids());
  node_->voters_are(known_voters_);
}

void process::pause() {
  if (!alive_ || paused_)
    return;
  ++all_.counts.pauses;
  all_.note(life_, name() + " is paused");
  paused_ = true;
  all_.exclusion.paused(number_);
}

void process::thaw() {
  if (!alive_ || !paused_)
    return;
  all_.note(life_, name() + " is thawed");
  paused_ = false;
  all_.exclusion.thawed(all_.events.now(), number_);
  all_.events.after(thaw_grace,
                    [this] { all_.judge.hear(all_.exclusion.look(all_.events.now())); });
  // What came due in the meantime happens now, in any order.
  for (auto& late : std::exchange(postponed_, {}))
    all_.events.after(draw(random_, duration{0}, thaw_jitter),
                      [this, late = std::move(late)] { run(late.life, late.what); });
}

void process::leave() {
  if (!alive_)
    return;
  ++all_.counts.leaves;
  all_.note(life_, name() + " leaves");
  later(duration{0}, [this] { node_->leave(); });
}

void process::run(std::uint64_t life, const action& what) {
  if (!alive_ || life != life_)
    return;
  if (paused_)
    postponed_.push_back({life, what});
  else
    what();
}

void process::later(duration delay, action what) {
  all_.events.after(delay, [this, life = life_, what = std::move(what)] { run(life, what); });
}

void process::at(moment when, action what) {
  all_.events.at(when, [this, life = life_, what = std::move(what)] { run(life, what); });
}

bool process::mail_from(process_number from) {
  if (!alive_)
    return false;
  later(duration{0}, [this, from] {
    if (auto what = all_.post.take(number_, from))
      node_->receive(from, *what);
  });
  return true;
}

bool process::accepts(process_number from, cluster_id cluster) const {
  return cluster == any_cluster
         || (cluster_ != nullptr && cluster == cluster_->id
             && (from == number_ || join_->is_linked(from)));
}

void process::receive(process_number from, const packet& what) {
  if (!alive_)
    return;
  run(life_, [this, from, what] {
    all_.story.note(all_.events.now(), what->index(), [&] {
      // Large values would drown the story.
      return name() + " <- p" + std::to_string(from) + " " + describe(*what).substr(0, 4000);
    });
    if (const auto* x = std::get_if<session::paxos_frame>(what.get())) {
      if (voter_ && accepts(from, x->cluster))
        voter_->receive(*x);
    } else if (const auto* y = std::get_if<session::node_frame>(what.get())) {
      if (voter_ && accepts(from, y->cluster))
        voter_->receive(from, *y);
    } else if (const auto* z = std::get_if<session::voter_frame>(what.get())) {
      if (!accepts(from, z->cluster))
        return;
      if (z->to == node_->id())
        node_->receive(*z);
      else if (voter_)
        voter_->pass_on(*z);
    }
  });
}

} // namespace paxtor::sim
