// What is asked of the locks: it changes nothing.

#include <algorithm>
#include <map>

#include "libpaxtor/registry/locks/locks.hpp"

namespace paxtor::registry {

/// S5: who has ended has nothing, whatever is still to be reaped.
owner_map::const_iterator locks::find_alive(owner_id who) const {
  return has_ended(remains_, who) ? owners_.end() : owners_.find(who);
}

std::optional<token> locks::granted(owner_id who, seq of) const {
  auto me = find_alive(who);
  if (me == owners_.end())
    return std::nullopt;
  if (me->second.extra) {
    for (const auto& x : me->second.extra->mixed) {
      if (x.of == of)
        return x.grant;
    }
  }
  auto none = const_cast<lock_map&>(locks_).end();
  for (auto key = me->second.held; key != none; key = key->second.next) {
    if (key->second.of == of)
      return token{key->second.grant};
  }
  return std::nullopt;
}

bool locks::holds(owner_id who, token grant) const {
  auto me = find_alive(who);
  if (me == owners_.end())
    return false;
  auto none = const_cast<lock_map&>(locks_).end();
  auto key = me->second.held;
  while (key != none && key->second.grant != grant.value)
    key = key->second.next;
  return key != none;
}

std::vector<grant_note> locks::grants(session_id who, token above) const {
  std::vector<grant_note> result;
  auto none = const_cast<lock_map&>(locks_).end();
  auto me = owners_.lower_bound(owner_id{who, local_actor_id{0}});
  for (; me != owners_.end() && me->first.session == who; ++me) {
    if (has_ended(remains_, me->first))
      continue;
    std::map<seq, grant_note> mine;
    // The latest come first.
    for (auto key = me->second.held; key != none && key->second.grant > above.value;
         key = key->second.next) {
      const auto& x = key->second;
      auto& note =
        mine.try_emplace(x.of, grant_note{me->first, x.of, token{x.grant}, {}}).first->second;
      note.keys.push_back(term::from_canonical(seats_.key_of(key)->first));
    }
    if (me->second.extra) {
      for (const auto& x : me->second.extra->mixed) {
        if (x.grant > above)
          mine[x.of] = {me->first, x.of, x.grant, to_terms(x.keys)};
      }
    }
    for (auto& [of, note] : mine) {
      std::sort(note.keys.begin(), note.keys.end());
      result.push_back(std::move(note));
    }
  }
  return result;
}

const char* locks::no_room(session_id who, const std::vector<term>& keys) const {
  if (tally(who).held + keys.size() > max_keys_per_session)
    return "this node has reached its limit of locked keys";
  if (unlimited_)
    return nullptr;
  auto bytes = key_bytes_;
  for (std::size_t i = 0; i < keys.size(); ++i)
    if (found_[i] == locks_.end() || found_[i]->first != keys[i].text())
      bytes += keys[i].text().size();
  return bytes > max_key_bytes ? "the keys of all locks are too large together: use shorter ones"
                               : nullptr;
}

lock_tally locks::tally(session_id who) const {
  auto pos = tallies_.find(who);
  return pos != tallies_.end() ? pos->second : lock_tally{};
}

std::uint64_t locks::wanted_of(owner_id who) const {
  auto me = owners_.find(who);
  return me != owners_.end() ? me->second.contended + me->second.followed : 0;
}

std::uint64_t locks::held_by(owner_id who, std::uint64_t most) const {
  std::uint64_t result = 0;
  if (const auto me = owners_.find(who); me != owners_.end())
    for (auto key = me->second.held; key != locks_.end() && result < most; key = key->second.next)
      ++result;
  return result;
}

const lock* locks::find(const term& key) const {
  auto pos = record_of(key);
  return pos != locks_.end() ? &pos->second : nullptr;
}

bool locks::is_free(const lock& x) const {
  if (x.who == const_cast<owner_map&>(owners_).end())
    return true;
  const auto who = x.who->first;
  if (remains_.empty() || !has_ended(remains_, who))
    return false;
  const auto session = remains_.find({who.session, {}});
  return remains_.contains(who) || !session->second.keep_strict || x.strict == 0;
}

bool locks::counts_agree() const {
  return held_ <= locks_.size() && owners_.size() <= held_ + waiting_
         && locks_.empty() == (owners_.empty() && delays_.empty());
}

} // namespace paxtor::registry
