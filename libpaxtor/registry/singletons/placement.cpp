#include "libpaxtor/registry/singletons/placement.hpp"

#include <algorithm>
#include <bit>
#include <charconv>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/sessions.hpp"

namespace paxtor::registry {

namespace {

/// -log2(score / 2^64), with 24 binary places. Floating point could differ between voters.
std::uint64_t negative_log2(std::uint64_t score) {
  constexpr unsigned places = 24;
  const auto zeros = static_cast<unsigned>(std::countl_zero(score | 1U));
  auto mantissa = ((score | 1U) << zeros) >> 32U; // From 1 to 2, with 31 binary places.
  std::uint64_t fraction = 0;
  for (unsigned place = 0; place < places; ++place) {
    mantissa = (mantissa * mantissa) >> 31U;
    const auto digit = mantissa >> 32U;
    mantissa >>= digit;
    fraction = 2 * fraction + digit;
  }
  return (std::uint64_t{zeros + 1} << places) - fraction;
}

} // namespace

host_weights::host_weights(const sessions& among) {
  if (among.level() >= balance_level)
    for (const auto& [id, host] : among.all())
      if (!host.types.empty())
        largest_ = std::clamp(host.capacity, largest_, max_weight);
}

std::uint64_t host_weights::of(const session& host) const {
  return host.capacity == 0 ? largest_ : std::min(host.capacity, largest_);
}

bool host_weights::ranks_higher(std::uint64_t name_hash, const session& host,
                                const session& other) const {
  const auto score = rendezvous_score(name_hash, host.name_hash);
  const auto other_score = rendezvous_score(name_hash, other.name_hash);
  if (of(host) == of(other))
    return score > other_score;
  return negative_log2(score) * of(other) < negative_log2(other_score) * of(host);
}

/// A machine that stands still costs the node that hosts there: with a voter the cluster would lose
/// a part of its majority.
bool votes(const session& who) {
  const auto pos = who.labels.find(votes_label);
  return pos != who.labels.end() && pos->second == "yes" && !canary("VOTERS_HOST_TOO");
}

std::uint64_t rendezvous_score(std::uint64_t name_hash, std::uint64_t node_hash) {
  // splitmix64's finalizer: FNV alone leaves similar texts with similar hashes.
  std::uint64_t z = name_hash ^ (node_hash * 0x9e3779b97f4a7c15ULL);
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ULL;
  z = (z ^ (z >> 27)) * 0x94d049bb133111ebULL;
  return z ^ (z >> 31);
}

bool reads_schema(const session& who, const host_needs& needs) {
  if (needs.format.extended && !who.hosts_type(extended_cells_tag) && !canary("OLD_HOSTS_GET_MAPS"))
    return false;
  return needs.format.schema == 0 || canary("ANY_SCHEMA_HOSTS")
         || highest_schema(who, needs.spec.type) >= needs.format.schema;
}

std::uint64_t highest_schema(const session& host, const std::string& type) {
  const auto head = type + "@";
  std::uint64_t highest = 0;
  for (auto tag = std::ranges::lower_bound(host.types, head);
       tag != host.types.end() && tag->starts_with(head); ++tag) {
    std::uint64_t schema = 0;
    const auto* end = tag->data() + tag->size();
    if (std::from_chars(tag->data() + head.size(), end, schema).ptr == end)
      highest = std::max(highest, schema);
  }
  return highest;
}

bool allows_rebalance(const session& host, const std::string& type) {
  return highest_schema(host, type) != 0
         || host.hosts_type(std::string{type}.append(rebalance_tag_suffix))
         || canary("BALANCER_MOVES_PLAIN");
}

bool can_host(const session& who, const host_needs& needs) {
  const auto& spec = needs.spec;
  if (canary("ANY_NODE_HOSTS") && who.open)
    return true;
  if (!who.open || !who.hosts_type(spec.type) || !reads_schema(who, needs))
    return false;
  if (who.capacity != 0 && who.load() >= who.capacity
      && (!needs.takes_spare_room || who.load() - who.capacity >= spare_room(who.capacity)))
    return false;
  for (const auto& [key, value] : spec.labels) {
    auto pos = who.labels.find(key);
    if (pos == who.labels.end() || pos->second != value)
      return false;
  }
  return true;
}

std::size_t unhandled_messages(const session& host, const host_needs& needs) {
  if (needs.spec.interface.empty() || canary("ANY_INTERFACE_HOSTS"))
    return 0;
  return missing_messages(offered_interface(host.types, needs.spec.type), needs.spec.interface);
}

const session* choose_host(const sessions& among, const term& name, const host_needs& needs,
                           const host_filter& filter) {
  auto name_hash = hash_text(name.text());
  // Each voter has its registry at a place of its own.
  if (canary("VOTERS_PLACE_APART"))
    name_hash = rendezvous_score(name_hash, reinterpret_cast<std::uintptr_t>(&among));
  const host_weights weights{among};
  const auto fills = [&among](const session& host) {
    return among.level() >= balance_level && is_nearly_full(host.load(), host.capacity);
  };
  const session* best = nullptr;
  bool best_votes = false;
  std::ptrdiff_t best_rank = 0;
  std::size_t best_unhandled = 0;
  for (const auto& [id, who] : among.all()) {
    if ((filter.wants_last_resort ? !who.is_last_resort : who.drained) || !can_host(who, needs)
        || std::ranges::find(filter.excluded, id) != filter.excluded.end())
      continue;
    bool better = best == nullptr || weights.ranks_higher(name_hash, who, *best);
    if (best != nullptr && needs.spec.where == placement::fewest && who.load() != best->load())
      better = who.load() < best->load();
    if (best != nullptr && fills(who) != fills(*best))
      better = fills(*best);
    const auto unhandled = unhandled_messages(who, needs);
    if (best != nullptr && unhandled != best_unhandled)
      better = unhandled < best_unhandled;
    const auto rank = std::ranges::find(filter.avoided, id) - filter.avoided.begin();
    if (best != nullptr && rank != best_rank)
      better = rank > best_rank;
    const bool who_votes = votes(who);
    if (best != nullptr && who_votes != best_votes)
      better = best_votes;
    if (better) {
      best = &who;
      best_votes = who_votes;
      best_rank = rank;
      best_unhandled = unhandled;
    }
  }
  return best;
}

std::string describe_no_host(const sessions& among, const host_needs& needs) {
  const auto& spec = needs.spec;
  if (needs.format.schema == unfinished_import_schema)
    return "the import of its state has not finished; wait, or run it again";
  const auto too_old = [&](const auto& entry) {
    return !entry.second.drained && can_host(entry.second, {spec})
           && !can_host(entry.second, needs);
  };
  if (std::ranges::any_of(among.all(), too_old))
    return "its saved state has the schema " + std::to_string(needs.format.schema)
           + ", and no node that can host the type " + spec.type
           + " reads that; start a build whose add_durable_type has this schema or a later one";
  auto result = "no node in the cluster hosts the type " + spec.type
                + (spec.labels.empty() ? "" : " with the required labels")
                + " and has free capacity";
  for (auto id : among.drained()) {
    const auto* who = among.find_open(id);
    if (who != nullptr && can_host(*who, needs))
      return result + " but " + who->name
             + ", which is drained; start another, or run paxtor drain " + shell_word(who->name)
             + " --undo";
  }
  return result + "; start one that does, or check the type's name and its add_actor_type";
}

} // namespace paxtor::registry
