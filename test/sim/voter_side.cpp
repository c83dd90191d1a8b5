#include "test/sim/voter_side.hpp"

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "test/sim/process.hpp"
#include "test/sim/state_faults.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

voter_side::voter_side(sim_context& all, process& home, model_store& store,
                       const paxos::recovered& state, const paxos::configuration& founders,
                       generator random)
    : all_(all),
      home_(home),
      cluster_(home.record()),
      store_(store),
      random_(random),
      id_(state.self) {
  auto leases = home_.leases();
  leases.require_operator = all_.how.require_operator;
  // The operator may have corrected these options while the node was joining.
  leases.founding.first_start =
    leases.founding.first_start && (all_.site.first_start || cluster_.origin);
  if (!cluster_.log.grants() || leases.founding.token_floor != 0)
    leases.founding.token_floor = all_.site.token_floor;
  const auto& how = all_.how;
  registry::cell_storage cells;
  if (how.state)
    cells = {store_.cells(),
             {how.cell_cache_bytes, how.unmerged_bytes, how.batch_rows,
              registry::cell_limits{}.batch_bytes, how.erased_rows, simulated_disk_reserve, 50ms,
              200ms, 500ms}};
  auto stored = state;
  // Runs that start formed have stored no formation.
  if (!how.joins)
    stored.formation = {
      .cluster = {}, .voters = founders, .formed = true, .level = registry::newest_level};
  stored.snapshot_lost = cells.store && session::has_lost_snapshot(state, *cells.store);
  if (const auto why = session::check_cell_store(state, cells);
      !why.empty() && !stored.snapshot_lost)
    all_.judge.hear(wrong("stored cells", home_.name() + " cannot start: " + why));
  voter_ = std::make_unique<ground::voter>(
    stored, founders, all_.times, all_.bounds, leases, random_.fork(), home_.read_clock(),
    all_.how.effect_bytes, ground::turns{random_.fork(), all_.how.late_turn_percent}, cells);
  voter_->introduce(node_name(home_.number()), address_of(home_.number()));
  voter_->ask_of(home_.known_voter_ids());
}

void voter_side::retire(action done) {
  all_.note(home_.life(), home_.name() + " retires its voter");
  retired_ = std::move(done);
  voter_->retire(home_.read_clock());
  drain();
}

void voter_side::unseal() {
  sealed_ = false;
  voter_->set_seal({});
}

void voter_side::watch_ended_leader() {
  const auto ended = voter_->get_proposer().ended_leader();
  if (std::exchange(ended_leader_, ended) == ended)
    return;
  auto& leader = *all_.where.processes.at(all_.where.voters.at(ended.voter));
  all_.note(leader.number(), home_.name() + " knows that the leader " + leader.name() + " is dead");
  if (leader.alive() && leader.votes() && leader.voter().sealed_ && leader.voter().leads()
      && leader.voter().get().state().at == ended)
    all_.judge.hear(wrong("living leader", home_.name() + " takes a certificate for the end of "
                                             + leader.name() + ", which lives and leads"));
}

void voter_side::start() {
  voter_->set_seal({home_.node().id(), sha256(home_.node().secret())});
  // A simulated voter may start after its node has left and has given its secret away.
  if (!sealed_ || home_.node().ended())
    unseal();
  home_.later(draw(random_, duration{0}, all_.times.tick), [this] { tick(); });
  drain();
}

void voter_side::tick() {
  voter_->tick(home_.read_clock(), time_of_day());
  drain();
  home_.later(all_.times.tick, [this] { tick(); });
}

/// Clocks of different machines differ, now and then by a year; one in sixteen tells none.
/// In runs that join they are right to within 100 ms, as B2 needs.
std::uint64_t voter_side::time_of_day() const {
  if (all_.how.state)
    return home_.wall_ms(!all_.how.joins); // B2 needs clocks that are right.
  constexpr std::uint64_t begin = 1'800'000'000'000;
  constexpr std::uint64_t year = std::uint64_t{365} * 24 * 3600 * 1000;
  digest drawn;
  drawn.mix(home_.number());
  drawn.mix(id_.value);
  const auto draw = drawn.value();
  const auto passed =
    std::chrono::duration_cast<std::chrono::milliseconds>(all_.events.now().time_since_epoch());
  if (all_.how.joins)
    return begin + static_cast<std::uint64_t>(passed.count()) + draw % 100
           - (all_.site.clocks_behind ? year : 0);
  if (draw % 16 == 0)
    return 0;
  return begin + static_cast<std::uint64_t>(passed.count())
         + (draw % 16 == 1 ? year : (draw >> 8) % 200'000);
}

void voter_side::receive(const session::paxos_frame& what) {
  // A frame for an earlier voter of this process: the production link refuses it by its id as well.
  if (what.to != id_)
    return;
  voter_->step(home_.read_clock(), paxos::envelope{what.from, what.to, what.to_role, what.what});
  drain();
}

void voter_side::receive(process_number from, const session::node_frame& what) {
  routes_[what.from] = from;
  // Production answers a linked node directly. Here answers take the relay, which reorders more,
  // unless it is calm: the trials then count time and bandwidth.
  if (what.relayed_by.valid() && all_.calm) {
    const auto node = all_.where.nodes.find(what.from);
    if (node != all_.where.nodes.end()
        && (!all_.how.joins || node->second == home_.number()
            || home_.joining().is_linked(node->second)))
      routes_[what.from] = node->second;
  }
  if (!all_.how.require_operator || what.relayed_by.valid()) {
    voter_->step(home_.read_clock(), what);
  } else if (from % 2 == 0 || !all_.where.nodes.contains(what.from)) {
    // The operators' own tools are no nodes of the run.
    voter_->step(home_.read_clock(), what, {"admin", node_name(from)});
  } else {
    auto forged = what;
    forged.operator_name = "admin";
    cluster_.log.is_no_operator(what.from);
    voter_->step(home_.read_clock(), forged, {{}, node_name(from)});
  }
  drain();
}

void voter_side::pass_on(const session::voter_frame& what) {
  auto node = all_.where.nodes.find(what.to);
  if (node != all_.where.nodes.end() && node->second != home_.number())
    all_.net.send(home_.number(), node->second, what);
}

void voter_side::watch_log() {
  const auto& learner = voter_->get_learner();
  for (; judged_upto_ < learner.decided_upto(); judged_upto_ = judged_upto_.next()) {
    const auto where = judged_upto_.next();
    // What came as a snapshot is judged by its image.
    if (const auto* value = learner.value_of(where))
      all_.judge.hear(cluster_.agreement.decided(id_, where, *value));
  }
  if (const auto standing = voter_->machine().standing();
      all_.how.joins && standing.phase != registry::cluster_phase::blank
      && std::exchange(told_level_, standing.level) != standing.level)
    home_.joining().level_applied(standing.level);
  if (told_.known() && learner.voters_since() == told_.since)
    return;
  told_ = {learner.voters_since(), learner.voters()};
  const bool news = told_.since > home_.known_voters().since;
  home_.log_names(told_);
  if (news && leads())
    all_.voters_changed();
}

void voter_side::drain() {
  auto out = voter_->take_output();
  watch_log();
  all_.judge.hear(cluster_.log.judged().told().told_by(id_, out.events));
  for (auto& sent : out.send) {
    if (const auto* taught = std::get_if<paxos::learned_values>(&sent.what)) {
      auto where = taught->first;
      for (const auto& value : taught->values) {
        all_.judge.hear(cluster_.agreement.decided(id_, where, value));
        where = where.next();
      }
    }
    for (auto to : sent.to) {
      auto place = all_.where.voters.find(to);
      if (place != all_.where.voters.end())
        all_.net.send(home_.number(), place->second,
                      session::paxos_frame{cluster_.id, id_, to, sent.to_role, sent.what});
    }
  }
  if (leads() && !out.to_nodes.empty())
    cluster_.log.reads().told(last_index());
  for (auto& sent : out.to_nodes) {
    auto route = routes_.find(sent.node);
    if (route == routes_.end()) {
      // A new leader announces itself (S7) to nodes that have never asked it anything.
      const auto* renewal = std::get_if<session::renewed>(&sent.what);
      route = all_.where.nodes.find(sent.node);
      if (renewal == nullptr || route == all_.where.nodes.end())
        continue;
    }
    all_.net.send(home_.number(), route->second,
                  session::voter_frame{cluster_.id, id_, sent.node, std::move(sent.what)});
  }
  for (auto& sent : out.to_voters) {
    auto place = all_.where.voters.find(sent.voter);
    if (place != all_.where.voters.end())
      all_.net.send(
        home_.number(), place->second,
        session::node_frame{cluster_.id, home_.node().id(), voter_id{}, std::move(sent.what)});
  }
  for (auto& request : out.relays) {
    auto leader = all_.where.voters.find(request.leader);
    if (leader != all_.where.voters.end())
      all_.net.send(home_.number(), leader->second, std::move(request.frame));
  }
  for (auto& write : out.writes)
    store_.append(std::move(write));
  write_next();
  work_on_cells();
  watch_registry();
  watch_ended_leader();
  if (retired_ && !voter_->get_proposer().hands_over())
    home_.later(duration{0}, std::exchange(retired_, nullptr));
  if (voter_->busy() && !std::exchange(late_, true))
    home_.later(draw(random_, 0us, 1ms), [this] {
      late_ = false;
      drain();
    });
}

void voter_side::write_next() {
  if (writing_ || store_.idle())
    return;
  writing_ = true;
  store_.begin_sync(all_.how.group_commit ? std::numeric_limits<std::size_t>::max() : 1);
  home_.later(home_.write_time(random_), [this] {
    writing_ = false;
    if (home_.crash_if_disk_fails())
      return;
    // L1: durability is told after the fact, here and nowhere else.
    voter_->persisted(home_.read_clock(), store_.complete_sync());
    drain();
  });
}

void voter_side::work_on_cells() {
  const bool copies = voter_->get_applier().copying().has_value();
  if (std::exchange(was_copying_, copies) != copies && copies) {
    ++all_.counts.cell_copies;
    all_.note(home_.life(), home_.name() + " copies stored cells");
  }
  if (voter_->writes_cells() && !std::exchange(writing_cells_, true))
    home_.later(draw(random_, 0us, all_.how.cell_io_max), [this] {
      writing_cells_ = false;
      if (home_.crash_if_disk_fails())
        return;
      voter_->write_cells(home_.read_clock());
      all_.counts.cell_writes += voter_->writes_cells() ? 0 : 1;
      drain();
    });
  if (voter_->reads_cells() && !std::exchange(reading_cells_, true))
    home_.later(draw(random_, 0us, all_.how.cell_io_max / 4), [this] {
      reading_cells_ = false;
      voter_->read_cells(home_.read_clock());
      drain();
    });
}

void voter_side::watch_registry() {
  auto last = last_index();
  if (last == watched_ || voter_->get_applier().awaits_cells())
    return;
  watched_ = last;
  // Stored cells are read for it, so this compares the store too.
  if (picked_for_images(last))
    all_.judge.hear(
      cluster_.agreement.image(id_, last, digest_of(voter_->machine().image().view())));
}

} // namespace paxtor::sim
