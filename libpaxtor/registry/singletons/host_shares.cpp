#include "libpaxtor/registry/singletons/host_shares.hpp"

#include <algorithm>
#include <utility>

namespace paxtor::registry {

namespace {

/// Costs O(moves to this host).
std::uint64_t load_of_type(const session& node, const std::string& type) {
  const auto hosted = node.rebalanced_by_type.find(type);
  return (hosted != node.rebalanced_by_type.end() ? hosted->second : 0)
         + static_cast<std::uint64_t>(std::ranges::count_if(
           node.incoming, [&](name_it entry) { return entry->second.spec.type == type; }));
}

} // namespace

host_shares::host_shares(const sessions& among, share_options options)
    : options_(std::move(options)), weights_(among) {
  for (const auto& [id, node] : among.all()) {
    if (node.types.empty() || node.drained || options_.left_out.contains(id))
      continue;
    const auto& type = options_.only_type;
    if (!type.empty() && !(node.hosts_type(type) && allows_rebalance(node, type)))
      continue;
    const auto load = !type.empty()                    ? load_of_type(node, type)
                      : options_.only_rebalanced_types ? node.rebalanced_load + node.incoming.size()
                                                       : node.load() - node.of_hosted.moving;
    hosts_.push_back({&node, votes(node), weights_.of(node), load, node.load()});
  }
}

bool host_shares::is_emptier(const host* x, const host* y) {
  return (2 * x->load + 1) * y->weight < (2 * y->load + 1) * x->weight;
}

// It compares the loads halfway through the move. So each move lowers the sum of load^2 / weight
// over all hosts, and no series of moves can go in a circle.
bool host_shares::is_fuller_by(imbalance least, const host& from, const host& target) {
  const std::uint64_t percent = least == imbalance::gross     ? 150
                                : least == imbalance::notable ? 110
                                                              : 100;
  return from.load > 0
         && 100 * (2 * from.load - 1) * target.weight
              > percent * (2 * target.load + 1) * from.weight;
}

// Three standard deviations, for two hosts of the smaller one's size.
bool host_shares::is_beyond_chance(const host& from, const host& target) const {
  const auto weight = std::min(from.weight, target.weight);
  const auto more = from.load * weight / from.weight;
  const auto fewer = std::min(more, target.load * weight / target.weight);
  return options_.least != imbalance::gross || (more - fewer) * (more - fewer) > 9 * (more + fewer);
}

bool host_shares::is_even() const {
  const host* emptiest = nullptr;
  for (const auto& one : hosts_)
    if (emptiest == nullptr
        || (one.votes == emptiest->votes ? is_emptier(&one, emptiest) : emptiest->votes))
      emptiest = &one;
  return std::ranges::none_of(hosts_, [&](const host& one) {
    return one.votes == emptiest->votes ? is_fuller_by(options_.least, one, *emptiest)
                                        : one.load > 0;
  });
}

bool host_shares::suits(const host& target, const host& from, const host_needs& needs) const {
  const auto& next = *target.node;
  const auto& present = *from.node;
  const auto& type = needs.spec.type;
  if (!can_host(next, needs) || (next.capacity != 0 && target.occupied >= next.capacity)
      || unhandled_messages(next, needs) > unhandled_messages(present, needs)
      || (options_.only_rebalanced_types && !allows_rebalance(next, type)))
    return false;
  if (!options_.same_schema)
    return true;
  const auto schema = highest_schema(present, type);
  return highest_schema(next, type) == schema
         && (schema == 0
             || next.hosts_type(extended_cells_tag) == present.hosts_type(extended_cells_tag));
}

const session* host_shares::target_for(const term& name, const session& from,
                                       const host_needs& needs) const {
  const auto* source = find(from);
  if (source == nullptr)
    return nullptr;
  host_list peers{source};
  host_list beside_no_voter;
  for (const auto& one : hosts_) {
    if (one.node == &from || !suits(one, *source, needs))
      continue;
    if (source->votes && !one.votes)
      beside_no_voter.push_back(&one);
    else if (source->votes == one.votes && !is_nearly_full(one.occupied, one.node->capacity)
             && (!options_.stuck.contains(one.node->id) || is_emptier(&one, source)))
      peers.push_back(&one);
  }
  if (beside_no_voter.empty())
    return best_peer(name, *source, peers);
  // R5: a voter's share is nothing.
  const auto* target = *std::ranges::min_element(beside_no_voter, is_emptier);
  return is_beyond_chance(*source, {.weight = source->weight}) ? target->node : nullptr;
}

const session* host_shares::best_peer(const term& name, const host& from,
                                      const host_list& peers) const {
  std::uint64_t loads = 0;
  std::uint64_t weights = 0;
  for (const auto* peer : peers) {
    loads += peer->load;
    weights += peer->weight;
  }
  const auto share_down = [&](const host& peer) { return loads * peer.weight / weights; };
  const auto share_up = [&](const host& peer) {
    return (loads * peer.weight + weights - 1) / weights;
  };
  std::uint64_t surplus = 0;
  std::uint64_t deficit = 0;
  for (const auto* peer : peers) {
    surplus += peer->load - std::min(peer->load, share_up(*peer));
    deficit += share_down(*peer) - std::min(peer->load, share_down(*peer));
  }
  // A host within one of its share takes part only if the others cannot settle it among themselves.
  // Otherwise it would give now, and get one back later.
  if (from.load <= (deficit > surplus ? share_down(from) : share_up(from)))
    return nullptr;
  const auto name_hash = hash_text(name.text());
  const session* best = nullptr;
  for (const auto* peer : peers)
    if (peer->load < (surplus > deficit ? share_up(*peer) : share_down(*peer))
        && is_fuller_by(options_.least, from, *peer) && is_beyond_chance(from, *peer)
        && (best == nullptr || weights_.ranks_higher(name_hash, *peer->node, *best)))
      best = peer->node;
  return best;
}

auto host_shares::find(const session& node) const -> const host* {
  const auto found = std::ranges::find(hosts_, &node, &host::node);
  return found != hosts_.end() ? &*found : nullptr;
}

bool host_shares::can_spare(const session& from, const session& target) const {
  const auto* giver = find(from);
  const auto* taker = find(target);
  return giver != nullptr && taker != nullptr && giver->load > 0
         && (2 * giver->load - 1) * taker->weight >= (2 * taker->load + 1) * giver->weight;
}

bool host_shares::suits(const session& target, const session& from, const host_needs& needs) const {
  const auto* giver = find(from);
  const auto* taker = find(target);
  return giver != nullptr && taker != nullptr && giver->votes == taker->votes
         && !is_nearly_full(taker->occupied, target.capacity) && suits(*taker, *giver, needs);
}

void host_shares::count_move(const session& from, const session& target) {
  --std::ranges::find(hosts_, &from, &host::node)->load;
  auto& next = *std::ranges::find(hosts_, &target, &host::node);
  ++next.load;
  ++next.occupied;
}

} // namespace paxtor::registry
