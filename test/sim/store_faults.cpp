#include "test/sim/store_faults.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <utility>
#include <vector>

namespace paxtor::sim {

using namespace std::chrono_literals;

void store_faults::start() {
  all_.events.after(draw_around(timing_, all_.how.store_fault_every), [this] {
    if (all_.calm)
      return;
    random_ = timing_.fork();
    if (all_.plan.next_fault()) {
      all_.note(all_.plan.faults(), "fault " + std::to_string(all_.plan.faults()));
      break_something();
    }
    start();
  });
}

void store_faults::store_pledged() {
  if (all_.how.wipe_weight == 0 || !random_.chance(10))
    return;
  all_.events.after(draw(random_, 0us, all_.how.delay_max * 2), [this] {
    if (!all_.calm && all_.plan.next_fault())
      wipe();
  });
}

void store_faults::break_something() {
  const auto& how = all_.how;
  const auto total =
    how.wipe_weight + how.old_copy_weight + how.refound_weight + how.restore_weight;
  if (total == 0)
    return;
  auto pick = random_.below(total);
  for (const auto& [weight, fault] : {std::pair{how.wipe_weight, &store_faults::wipe},
                                      {how.old_copy_weight, &store_faults::copy_or_put_back},
                                      {how.refound_weight, &store_faults::found_again},
                                      {how.restore_weight, &store_faults::restore}}) {
    if (pick < weight) {
      (this->*fault)();
      return;
    }
    pick -= weight;
  }
}

process* store_faults::victim() {
  std::vector<process*> candidates;
  for (auto& node : processes_)
    if (node->may_lose_store && node->has_store())
      candidates.push_back(node.get());
  return candidates.empty() ? nullptr : candidates[random_.below(candidates.size())];
}

void store_faults::wipe() {
  auto* node = victim();
  // A second cluster is left to its fate.
  if (node == nullptr || (node->cluster_of_store() != nullptr && node->cluster_of_store()->second))
    return;
  node->lose_disk();
  if (!all_.how.grows)
    return;
  // Whether it founds a second cluster depends on who can call it while it listens.
  const auto time = draw(random_, 0us, session::founding_guard::usual_wait * 4);
  for (const auto& peer : processes_) {
    if (peer.get() == node || random_.chance(35))
      continue;
    all_.net.cut(peer->number(), node->number());
    all_.events.after(time, [this, from = peer->number(), to = node->number()] {
      if (!all_.calm)
        all_.net.heal(from, to);
    });
  }
}

bool store_faults::is_known_to_be_old(const store_copy& copy) const {
  const auto later = [&copy](const paxos::known_opening& known) {
    return known.voter == copy.state.self && known.last.number > copy.openings.own.number;
  };
  return std::all_of(processes_.begin(), processes_.end(), [&later](const auto& node) {
    if (node->may_lose_store || !node->stands_by)
      return true;
    return node->has_store() && std::ranges::any_of(node->store().openings().known, later);
  });
}

void store_faults::copy_or_put_back() {
  auto* node = victim();
  if (!all_.how.durable || node == nullptr || node->has_old_copy()
      || node->cluster_of_store() != &all_.clusters.current()
      || !node->store().read().promised.valid())
    return;
  const auto copy = copies_.find(node->store_id());
  if (copy == copies_.end()) {
    node->crash("an operator copies its data directory");
    copies_[node->store_id()] = {node->store().read(), node->store().openings()};
  } else if (is_known_to_be_old(copy->second)) {
    ++all_.counts.old_copies;
    node->put_back(copy->second.state, copy->second.openings);
  }
}

void store_faults::lose_all_stores() {
  all_.note(0, "a disaster: all voters lose their stores");
  const auto voters = all_.clusters.current().agreement.newest_voters();
  for (auto& node : processes_) {
    const bool votes =
      node->number() < all_.how.voters || voters.contains(node_name(node->number()));
    if (node->has_store() && (votes || !all_.how.durable || random_.chance(50)))
      node->lose_disk();
    // No wait protects against a strict owner, so the operator stops all nodes where there are any.
    else if (all_.how.strict_percent != 0)
      node->crash("an operator stops it");
  }
  index last;
  for (auto& [id, cluster] : all_.clusters.all()) {
    cluster.lost = true;
    last = std::max(last, cluster.log.last());
  }
  if (all_.how.grows)
    processes_.front()->may_lose_store = false;
  // B2: where the new machines' clocks are behind, the operator gives a floor.
  all_.site.clocks_behind = all_.site.clocks_behind || random_.chance(20);
  all_.site.last_lost_token = last.value;
  if (all_.site.clocks_behind || all_.site.token_floor != 0)
    all_.site.token_floor = last.value + 1;
}

void store_faults::found_again() {
  if (!site_.has_cluster() || !all_.clusters.current().log.grants())
    return;
  lose_all_stores();
  all_.site.restoring = nullptr;
  all_.site.first_start = false;
}

void store_faults::forget_settings(const backup& file) {
  registry::machine state;
  if (!state.restore(file.seed.image))
    return;
  const auto known = state.standing();
  auto& site = all_.site;
  if (known.ttls.longest_ms >= session::logged_ms(site.max_ttl))
    site.max_ttl = all_.how.ttl;
  // The backup is of the last cluster, and of the time after its last floor.
  const auto granted_since =
    site.last_lost_token - std::min(site.last_lost_token, known.last.value);
  if (granted_since < 100'000 && all_.clusters.all().size() == 1)
    site.token_floor = 0;
}

void store_faults::restore() {
  const auto& cluster = all_.clusters.current();
  if (!all_.how.durable || !site_.has_cluster() || !cluster.log.grants())
    return;
  ++all_.counts.restores;
  const auto save = [this, &cluster] {
    return cluster.save(slot{random_.between(cluster.agreement.first_slot().value,
                                             cluster.agreement.chosen_upto().value)});
  };
  lose_all_stores();
  const auto wanted = all_.site.restoring = save();
  all_.note(wanted->seed.upto.value,
            "an operator restores the backup of slot " + to_string(wanted->seed.upto));
  if (all_.how.new_options_percent != 0)
    forget_settings(*wanted);
  // Now and then one voter gets another file, or none.
  const auto mistaken = all_.how.listed() > 1 && random_.chance(30)
                          ? random_.below(all_.how.listed())
                          : all_.how.listed();
  for (process_number i = 0; i < all_.how.listed(); ++i) {
    auto file = i != mistaken ? wanted : random_.chance(50) ? save() : nullptr;
    if (file && file->seed.upto == wanted->seed.upto)
      file = wanted;
    processes_[i]->give_store(random_.make_id<voter_id>(), file);
  }
}

} // namespace paxtor::sim
