#include "test/sim/site_operator.hpp"

#include <algorithm>

namespace paxtor::sim {

namespace {

/// Nobody: answers to it are dropped.
constexpr node_id site_operator_node{0x7373737373737373ULL};

} // namespace

void site_operator::start() {
  all_.events.after(draw(random_, all_.how.ttl / 8, all_.how.ttl / 2), [this] {
    look();
    start();
  });
}

bool site_operator::has_cluster() const {
  const auto& wanted = all_.clusters.current();
  return !wanted.lost && std::any_of(processes_.begin(), processes_.end(), [&](const auto& node) {
    return node->cluster_of_store() == &wanted;
  });
}

void site_operator::store_formed(const process& founder, const paxos::write_formation& formation) {
  auto* cluster = all_.clusters.find(formation.cluster);
  const auto name = "cluster " + to_string(formation.cluster);
  if (cluster == nullptr) {
    cluster = &all_.clusters.add(formation.cluster, formation.voters, founder.restored_from());
    cluster->second = has_cluster();
    ++(cluster->second ? all_.counts.second_clusters : all_.counts.clusters_founded);
    all_.note(formation.cluster.value,
              founder.name() + " founds " + name + (cluster->second ? ", a second one" : ""));
    // The promise excludes a founder whose list is out of date. join_side checks that no voter of
    // the older cluster has called it.
    if (cluster->second && !all_.how.grows)
      all_.judge.hear(wrong("one cluster", founder.name() + " founds " + name + " beside cluster "
                                             + to_string(all_.clusters.current().id)));
  }
  if (!cluster->lost && !cluster->second && !has_cluster())
    all_.clusters.make_current(*cluster);
  if (formation.voters.contains(founder.store_id()) && founder.restored_from() != cluster->origin)
    all_.judge.hear(wrong("one cluster", founder.name() + " starts " + name
                                           + " from another state than its first founder"));
}

void site_operator::look() {
  if (all_.how.grows && has_cluster() && !all_.calm)
    grow();
  if (all_.how.new_options_percent != 0 && has_cluster() && !all_.calm && random_.chance(10))
    give_generous_floor();
  // While faults last, the operator takes its time.
  for (auto& node : processes_)
    if (all_.calm || random_.chance(15)) {
      repair_store(*node);
      restart_if_needed(*node);
      correct_options(*node);
    }
}

void site_operator::give_generous_floor() {
  // Once: a backup cannot know of a floor that is given after it.
  if (all_.site.token_floor == 0 && all_.clusters.all().size() == 1 && all_.how.durable)
    all_.site.token_floor = 2 * processes_.front()->wall_ms(false) * 1000;
}

void site_operator::correct_options(process& node) {
  if (!node.alive())
    return;
  auto& site = all_.site;
  const auto* cluster = node.cluster_of_store();
  // Founders need the same ttl, and so do all nodes until a voter's store has noted its level.
  const bool own_ttls = has_cluster() && std::ranges::any_of(processes_, [this](const auto& voter) {
                          return voter->cluster_of_store() == &all_.clusters.current()
                                 && voter->store().leases().level >= registry::oldest_served_level;
                        });
  // A restore may have lowered the limit below a client's ttl.
  const bool too_long =
    all_.calm && !node.has_store() && node.leases().ttl > std::max(site.max_ttl, all_.how.ttl);
  if (too_long || (!own_ttls && node.leases().ttl != all_.how.ttl && node.has_store())) {
    node.keeps_usual_ttl = true;
    node.crash("an operator corrects its ttl");
  } else if (cluster != nullptr && node.votes()
             && node.voter().get().terms().needs_token_floor_above) {
    site.token_floor = std::max(site.last_lost_token, cluster->log.last().value) + 1'000'000;
    node.crash("an operator gives it a token floor");
  }
}

void site_operator::grow() {
  const auto& voters = all_.clusters.current().agreement.newest_voters();
  const auto size = static_cast<process_number>(voters.members.size());
  if (size < all_.how.voters) {
    const session::change_voters order{
      ++orders_, session::voter_change::add, node_name(size), {}, {}};
    all_.net.send(0, 0, session::node_frame{any_cluster, site_operator_node, voter_id{}, order});
    return;
  }
  // L6: the founder can be done without when the last change is complete.
  const auto complete = [this](const auto& node) {
    return node->number() >= all_.how.voters
           || (node->has_store()
               && session::stored_voters(node->store().read()).voters.members.size()
                    == all_.how.voters);
  };
  if (size >= 3 && std::all_of(processes_.begin(), processes_.end(), complete))
    processes_.front()->may_lose_store = true;
}

void site_operator::repair_store(process& node) {
  if (!node.has_store())
    return;
  if (const auto* cluster = node.cluster_of_store()) {
    // The founder of a second cluster has to stop by itself.
    if (cluster->lost || (cluster->second && !cluster->founders.contains(node.store_id())))
      node.lose_disk();
    return;
  }
  if (has_cluster() && all_.clusters.current().founders.contains(node.store_id()))
    return;
  const auto wanted =
    has_cluster() || node.number() >= all_.how.listed() ? nullptr : all_.site.restoring;
  if (node.restored_from() == wanted)
    return;
  all_.note(node.number(), "an operator corrects the restore of " + node.name());
  node.lose_disk();
  node.give_store(random_.make_id<voter_id>(), wanted);
}

void site_operator::restart_if_needed(process& node) {
  if (!node.alive())
    return;
  const auto& join = node.joining();
  if (node.has_store()) {
    // "To abandon that cluster, stop its voters and restart this node."
    if (all_.how.durable && !has_cluster() && !join.get().obstacle().empty())
      node.crash("an operator abandons the older cluster");
    return;
  }
  const auto* cluster = all_.clusters.find(node.cluster());
  // A node has to notice by itself that its voters belong to another cluster.
  if (cluster != nullptr && (cluster->lost || cluster->second)
      && (join.replaced() || !node.known_voters().known()))
    node.crash("its cluster was replaced");
}

std::string site_operator::missing() const {
  if (!has_cluster())
    return "no cluster has formed";
  const auto wanted = all_.clusters.current().id;
  for (const auto& node : processes_) {
    if (!node->alive())
      return node->name() + " is not up";
    const auto& join = node->joining();
    if (node->cluster() != wanted)
      return node->name() + " works in cluster " + to_string(node->cluster()) + " and not in "
             + to_string(wanted) + " " + join.get().obstacle();
    if (!join.reaches_all_voters())
      return node->name() + " has no link with some voter";
    if (node->votes() && node->voter().get().terms().needs_token_floor_above)
      return node->name() + " still needs a token floor";
  }
  return {};
}

} // namespace paxtor::sim
