#include "libpaxtor/session/join/address_hints.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

/// Until the voters are known, the list decides.
bool is_other_voter(const hello_frame& self, const std::string& name) {
  const auto& latest = self.latest_voters();
  return name != self.node_name && (latest.known() ? latest.voters : self.listed).contains(name);
}

bool advertises_listed_address(const hello_frame& self, const hello_frame& peer) {
  return std::ranges::any_of(self.listed.members, [&peer](const paxos::member& entry) {
    return entry.name == peer.node_name && entry.address == peer.endpoint;
  });
}

} // namespace

bool address_hints::needs_hints(const hello_frame& node) const {
  return node.voter.valid() && kind_of_(node.endpoint) == address_kind::name;
}

bool address_hints::is_misled(const hello_frame& self, const hello_frame& hello) {
  return hello.meant_for.valid() && hello.meant_for != self.voter;
}

bool address_hints::is_usable(const std::string& address, const std::string& seen_at) const {
  const auto kind = kind_of_(address);
  // Another machine's loopback address would lead to a stranger on this one.
  return kind == address_kind::remote
         || (kind == address_kind::loopback && kind_of_(seen_at) == address_kind::loopback);
}

bool address_hints::linked(time_point now, const hello_frame& self, const hello_frame& peer,
                           const std::string& seen_at, const std::vector<address_hint>& hints) {
  if (!peer.voter.valid() || !peer.cluster.valid()
      || (self.cluster.valid() && peer.cluster != self.cluster)) {
    unlinked(now, peer.node);
    return false;
  }
  linked_voter seen{peer.node_name, peer.cluster, {}};
  const auto add_seen = [&](const std::string& address) {
    if (is_usable(address, seen_at) && (seen.hints.empty() || seen.hints[0].address != address))
      seen.hints.push_back({peer.node_name, peer.voter, address});
  };
  if (needs_hints(peer)) {
    add_seen(seen_at);
    if (const auto own = std::ranges::find(hints, peer.node_name, &address_hint::name);
        own != hints.end())
      add_seen(own->address);
  }
  const auto before = std::exchange(linked_[peer.node], seen);
  // A standby is told of once it votes. That changes this node's hello anyway.
  if (!is_other_voter(self, peer.node_name) && !canary("STANDBY_HINTS_COUNT"))
    return false;
  if (before != seen) {
    kept_.erase(peer.node_name);
    for (const auto& hint : seen.hints)
      keep(now, hint, peer.cluster);
  }
  std::map<std::string, std::size_t> told;
  for (const auto& hint : hints)
    if (hint.voter.valid() && hint.name != peer.node_name && is_other_voter(self, hint.name)
        && ++told[hint.name] <= max_told && is_usable(hint.address, seen_at))
      keep(now, hint, peer.cluster);
  return self.voter.valid() && before.hints != seen.hints;
}

void address_hints::keep(time_point now, const address_hint& hint, cluster_id cluster) {
  auto& all = kept_[hint.name];
  candidate fresh{hint, cluster, now + head_start, now + lifetime};
  const auto same = std::ranges::find_if(
    all, [&hint](const candidate& kept) { return kept.hint.address == hint.address; });
  if (same != all.end()) {
    fresh.next_try = same->next_try;
    all.erase(same);
  } else if (all.size() == max_kept) {
    all.erase(all.begin());
  }
  all.push_back(std::move(fresh));
}

void address_hints::unlinked(time_point now, node_id node) {
  const auto gone = linked_.extract(node);
  if (gone.empty())
    return;
  if (const auto all = kept_.find(gone.mapped().name); all != kept_.end())
    for (auto& kept : all->second) {
      kept.next_try = now + head_start;
      kept.forget_at = now + lifetime;
    }
}

void address_hints::resolved(const std::string& name, std::set<std::string> addresses) {
  resolved_[name] = std::move(addresses);
}

std::vector<address_hint> address_hints::to_tell(const hello_frame& self,
                                                 const std::string& own_address) const {
  std::vector<address_hint> result;
  if (!self.voter.valid())
    return result;
  if (needs_hints(self) && !own_address.empty())
    result.push_back({self.node_name, self.voter, own_address});
  for (const auto& [node, seen] : linked_)
    if (seen.cluster == self.cluster && is_other_voter(self, seen.name))
      result.insert(result.end(), seen.hints.begin(), seen.hints.end());
  return result;
}

bool address_hints::is_linked(const std::string& name) const {
  const auto call = calls_.find(name);
  return call != calls_.end() && call->second.linked.valid();
}

bool address_hints::may_call(const hello_frame& self, const candidate& kept) const {
  const auto& [name, voter, address] = kept.hint;
  const auto call = calls_.find(name);
  if (call == calls_.end() || call->second.linked.valid())
    return false;
  // L5: the list chooses the cluster, so a hint must not overtake a name that answers.
  if (self.cluster.valid() ? kept.cluster != self.cluster : !call->second.failed)
    return false;
  if (const auto found = resolved_.find(name);
      found != resolved_.end() && found->second.contains(address))
    return false;
  std::size_t open_calls = 0;
  for (const auto& [id, open] : open_) {
    if (open.hint.name != name)
      continue;
    if (open.hint.address == address || ++open_calls == max_kept)
      return false;
  }
  return true;
}

std::vector<hint_call> address_hints::take_calls(time_point now, const hello_frame& self) {
  std::erase_if(resolved_, [this](const auto& entry) { return !calls_.contains(entry.first); });
  std::erase_if(kept_, [&self](const auto& entry) { return !is_other_voter(self, entry.first); });
  std::vector<hint_call> result;
  for (auto& [name, all] : kept_) {
    if (!is_linked(name))
      std::erase_if(all, [now](const candidate& kept) { return now >= kept.forget_at; });
    for (const auto& kept : all)
      if (now >= kept.next_try && may_call(self, kept)) {
        open_.emplace(++last_call_, kept);
        result.push_back({last_call_, kept.hint.address});
      }
  }
  return result;
}

std::optional<time_point> address_hints::next_wake(const hello_frame& self) const {
  std::optional<time_point> first;
  for (const auto& [name, all] : kept_)
    for (const auto& kept : all)
      if ((!first || kept.next_try < *first) && may_call(self, kept))
        first = kept.next_try;
  return first;
}

voter_id address_hints::wanted_by(std::uint64_t call) const {
  const auto open = open_.find(call);
  return open == open_.end() || is_linked(open->second.hint.name) ? voter_id{}
                                                                  : open->second.hint.voter;
}

bool address_hints::is_wanted(std::uint64_t call, const hello_frame& self,
                              const hello_frame& answer) const {
  const auto open = open_.find(call);
  if (open == open_.end())
    return false;
  const auto& wanted = open->second;
  // L5: else one voter of another cluster with the same names could supply a whole majority.
  const bool belongs_here =
    self.cluster.valid() ? answer.cluster == self.cluster : advertises_listed_address(self, answer);
  return belongs_here && answer.cluster == wanted.cluster && answer.voter == wanted.hint.voter
         && answer.node_name == wanted.hint.name;
}

void address_hints::call_ended(time_point now, std::uint64_t call, hint_outcome outcome) {
  const auto ended = open_.extract(call);
  if (ended.empty())
    return;
  const auto& hint = ended.mapped().hint;
  const auto all = kept_.find(hint.name);
  if (all == kept_.end())
    return;
  const auto kept = std::ranges::find(all->second, hint, &candidate::hint);
  if (kept == all->second.end())
    return;
  if (outcome == hint_outcome::wrong_node)
    all->second.erase(kept);
  else
    kept->next_try = now + retry_after;
}

} // namespace paxtor::session
