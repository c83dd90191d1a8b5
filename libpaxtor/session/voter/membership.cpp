#include "libpaxtor/session/voter/membership.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/paxos/bounds.hpp"

namespace paxtor::session {

namespace {

/// Alive times after which a voter or standby that reports nothing is forgotten.
constexpr int forget_after = 20;

/// D3: alive times for which saves wait for a follower's merge. Then its disk may hang.
constexpr int merge_patience = 6;

/// The end of a sentence about a standby. Empty if it copies nothing.
std::string copy_text(const std::optional<copy_status>& copy) {
  if (!copy)
    return {};
  return ", and " + std::to_string(copy->rows)
         + (copy->whole ? " of " + std::to_string(copy->total_rows) : std::string{})
         + " keys of saved state are copied";
}

void add_store(voter_status& status, const store_condition& store) {
  status.room = store.room;
  status.disk_free = store.free_bytes;
  if (store.copy)
    status.keys_copied = store.copy->rows;
  // Keys that change meanwhile are copied twice.
  if (store.copy && store.copy->whole)
    status.keys_to_copy = std::max(store.copy->rows, store.copy->total_rows);
}

/// Ordered by name: the same members make the same configuration.
void put(paxos::configuration& voters, paxos::member who) {
  auto& all = voters.members;
  const auto pos =
    std::find_if(all.begin(), all.end(), [&who](const auto& x) { return x.name > who.name; });
  all.insert(pos, std::move(who));
}

} // namespace

membership::membership(voter_id self, const paxos::timing& times, std::uint64_t own_level)
    : self_(self),
      report_every_(2 * times.heartbeat),
      alive_within_(3 * times.election_max),
      own_level_(own_level) {}

void membership::level_is(std::uint64_t level, bool current) {
  level_ = level;
  level_is_current_ = current;
  raising_ = raising_ && level_ < own_level_;
  if (!current || level >= registry::oldest_served_level)
    old_level_since_.reset();
  else if (!old_level_since_)
    old_level_since_ = now_;
}

voter_levels membership::levels() const {
  voter_levels result{own_level_};
  auto all = voters_.members;
  if (pending_)
    all.insert(all.end(), pending_->members.begin(), pending_->members.end());
  for (const auto& voter : all) {
    if (voter.id == self_)
      continue;
    if (const auto heard = known_.find(voter.id); heard != known_.end())
      result.lowest = std::min(result.lowest, heard->second.what.level);
    else
      result.all_reported = false;
  }
  return result;
}

// -- what the others say of this voter ------------------------------------------------------------

void membership::introduce(std::string name, std::string address) {
  name_ = std::move(name);
  address_ = std::move(address);
}

void membership::leadership_changed(time_point now, const paxos::leadership& state) {
  now_ = now;
  // Of another epoch: it may be decided, or never; the next leader recovers it or not.
  pending_.reset();
  raising_ = false;
  // Who lives is asked anew: it has not reported here before.
  wishes_.clear();
  if (state.leading && !state_.leading)
    leading_since_ = now;
  const bool follows_another = !state.leading && state.leader != state_.leader;
  state_ = state;
  // V1: the leader of a new cluster waits for this voter's level.
  if (follows_another && state.leader.valid() && level_ == 0)
    report();
}

void membership::voters_are(slot since, const paxos::configuration& voters) {
  since_ = since;
  voters_ = voters;
  if (pending_ && *pending_ == voters_)
    pending_.reset();
}

void membership::ask_of(std::vector<voter_id> voters) {
  ask_of_ = std::move(voters);
}

void membership::progress(slot decided_upto, slot stored_upto, bool settled) {
  decided_upto_ = decided_upto;
  stored_upto_ = stored_upto;
  settled_ = settled;
}

void membership::step(time_point now, const voter_report& what) {
  now_ = now;
  if (!what.voter.valid() || what.voter == self_ || what.name.empty() || what.name.size() > max_text
      || what.address.size() > max_text || what.store.room > disk_room::none) {
    ++dropped_;
    return;
  }
  if (known_.count(what.voter) == 0 && known_.size() >= max_known) {
    ++dropped_;
    return;
  }
  auto& who = known_[what.voter];
  who.heard = now;
  if (!what.store.merges_lag || what.stored_upto != who.what.stored_upto)
    who.merged_at = now;
  who.what = what;
}

void membership::report() {
  voter_report mine{self_, name_, address_, decided_upto_, stored_upto_, own_level_, store_};
  std::vector<voter_id> to;
  const bool voting = voters_.contains(self_);
  if (voting && state_.leader.valid()) {
    to.push_back(state_.leader);
  } else {
    // A standby: its log may be behind what others say, or ahead of it.
    if (!voting)
      to = ask_of_;
    for (const auto& who : voters_.members)
      if (std::find(to.begin(), to.end(), who.id) == to.end())
        to.push_back(who.id);
  }
  for (auto id : to)
    if (id != self_)
      out_.reports.push_back({id, mine});
}

void membership::ask_for_served_level() {
  // A leader of this release has raised the level by then. Nobody waits for the answer.
  if (old_level_since_ && now_ - *old_level_since_ > alive_within_ && voters_.contains(self_)
      && state_.leader.valid())
    out_.reports.push_back(
      {state_.leader, change_voters{0, voter_change::raise_level, {}, {}, {}}});
}

// -- what is known of the others ------------------------------------------------------------------

const paxos::member* membership::member(const std::string& name) const {
  for (const auto& who : voters_.members)
    if (who.name == name)
      return &who;
  return nullptr;
}

bool membership::alive(voter_id id) const {
  if (id == self_)
    return true;
  const auto who = known_.find(id);
  return who != known_.end() && now_ - who->second.heard <= alive_within_;
}

store_pressure membership::pressure() const {
  store_pressure result{store_.room};
  for (const auto& [id, who] : known_) {
    if (!voters_.contains(id) || !alive(id))
      continue;
    result.room = std::max(result.room, who.what.store.room);
    const bool hangs =
      now_ - who.merged_at > merge_patience * alive_within_ && !canary("SAVES_WAIT_FOR_EVER");
    result.follower_lags = result.follower_lags || (who.what.store.merges_lag && !hangs);
  }
  return result;
}

bool membership::heard_since(time_point since, voter_id id) const {
  const auto who = known_.find(id);
  return id == self_ || (who != known_.end() && who->second.heard >= since);
}

std::size_t membership::living(const paxos::configuration& voters) const {
  return static_cast<std::size_t>(
    std::count_if(voters.members.begin(), voters.members.end(),
                  [this](const auto& who) { return heard_since(fresh_since_, who.id); }));
}

std::string membership::says_address(voter_id id) const {
  const auto who = known_.find(id);
  return id == self_ ? address_ : who != known_.end() ? who->second.what.address : std::string{};
}

const membership::known* membership::standby(const std::string& name,
                                             const std::string& address) const {
  const auto rank = [&address](const known& who) {
    return std::pair{who.what.address == address, who.what.decided_upto};
  };
  const known* best = nullptr;
  for (const auto& [id, who] : known_) {
    if (who.what.name != name || voters_.contains(id) || !alive(id))
      continue;
    if (best == nullptr || rank(*best) < rank(who))
      best = &who;
  }
  return best;
}

std::uint64_t membership::behind(const known& who) const {
  return decided_upto_ > who.what.decided_upto ? decided_upto_.value - who.what.decided_upto.value
                                               : 0;
}

std::size_t membership::stored_by() const {
  return static_cast<std::size_t>(
    std::count_if(voters_.members.begin(), voters_.members.end(), [this](const auto& one) {
      if (one.id == self_)
        return stored_upto_ >= since_;
      const auto who = known_.find(one.id);
      return !since_.valid() || (who != known_.end() && who->second.what.stored_upto >= since_);
    }));
}

bool membership::complete() const {
  return stored_by() >= voters_.majority() || canary("DECIDED_IS_COMPLETE");
}

// -- rulings --------------------------------------------------------------------------------------

membership::ruling membership::in_force(std::string why) const {
  if (!complete())
    return {outcome::waiting,
            "the last change is being stored: " + std::to_string(stored_by()) + " of "
              + std::to_string(voters_.members.size()) + " voters have it, "
              + std::to_string(voters_.majority()) + " are needed",
            {}};
  return {outcome::done, std::move(why), {}};
}

membership::ruling membership::propose(paxos::configuration next) const {
  // L6: one change at a time, by a leader that knows what it changes.
  if (!settled_ || pending_)
    return {outcome::waiting,
            pending_ ? "a change to the voters " + paxos::names_of(*pending_) + " is being decided"
                     : std::string{"the new leader is still recovering the log"},
            {}};
  if (!complete())
    return in_force({});
  if (const auto count = living(next); count < next.majority()) {
    // Who lives says so several times within this.
    if (now_ - judging_since_ <= alive_within_)
      return {outcome::waiting,
              "checking whether a majority of " + paxos::names_of(next) + " is alive",
              {}};
    return {outcome::refused,
            "of the voters " + paxos::names_of(next) + " only " + std::to_string(count)
              + " would be alive, and " + std::to_string(next.majority())
              + " are needed: start the others first, or replace those that are lost",
            {}};
  }
  return {outcome::waiting,
          "the change to the voters " + paxos::names_of(next) + " is being decided",
          std::move(next)};
}

membership::ruling membership::admit(const std::string& name, const std::string& address,
                                     const std::string& leaves) const {
  const auto* comes = standby(name, address);
  if (comes == nullptr)
    return {outcome::waiting,
            "no standby named " + name + " has contacted the leader: start it (paxtor node --name "
              + shell_word(name)
              + " --standby, with the current --voters); if it runs, check that it has "
              + "--standby and no data directory of an earlier cluster",
            {}};
  const auto& where = comes->what.address;
  if (where.empty())
    return {outcome::refused,
            "the standby " + name + " has no listen address: a voter needs an address",
            {}};
  // What nobody answers at would be handed to all nodes, and the new voter never counted.
  if (!address.empty() && address != where)
    return {outcome::refused,
            "the standby " + name + " advertises " + where + ", not " + address
              + ": leave the address out, or start it with --advertise " + address,
            {}};
  // V1: it must be able to apply every entry, also a `set_level` that is on its way.
  if (comes->what.level < own_level_ && !canary("VOTER_BELOW_LEVEL")) {
    if (comes->what.level < level_)
      return {outcome::refused,
              "the standby " + name + " runs a version of Paxtor that is too old for feature level "
                + std::to_string(level_) + ": upgrade it",
              {}};
    if (raising_ || !level_is_current_)
      return {outcome::waiting, "the feature level is being decided", {}};
  }
  // It catches up before it votes.
  if (behind(*comes) > max_behind)
    return {outcome::waiting,
            name + " is catching up: " + std::to_string(behind(*comes)) + " of "
              + std::to_string(decided_upto_.value) + " slots are missing"
              + copy_text(comes->what.store.copy),
            {}};
  auto next = voters_;
  std::erase_if(next.members, [&](const auto& who) { return who.name == leaves; });
  // The new voter must find the others, whatever its --voters list says later.
  for (auto& who : next.members)
    if (who.address.empty())
      who.address = says_address(who.id);
  put(next, {comes->what.voter, name, where});
  if (next.members.size() > paxos::max_voters)
    return {outcome::refused,
            "there are " + std::to_string(paxos::max_voters)
              + " voters already, and more are not "
                "allowed: 3 or 5 are enough",
            {}};
  return propose(std::move(next));
}

membership::ruling membership::add(const change_voters& what) const {
  if (const auto* who = member(what.name)) {
    if (!what.address.empty() && !who->address.empty() && who->address != what.address)
      return {outcome::refused,
              what.name + " is a voter already, at " + who->address
                + "; if it has moved: paxtor members replace " + shell_word(what.name) + " "
                + what.address,
              {}};
    return in_force(what.name + " is a voter");
  }
  return admit(what.name, what.address, {});
}

membership::ruling membership::remove(const change_voters& what) const {
  if (member(what.name) == nullptr)
    return in_force(what.name + " is not a voter");
  if (voters_.members.size() == 1)
    return {outcome::refused,
            what.name + " is the last voter: a cluster needs one; add another one first",
            {}};
  auto next = voters_;
  std::erase_if(next.members, [&](const auto& who) { return who.name == what.name; });
  return propose(std::move(next));
}

membership::ruling membership::replace(const change_voters& what) const {
  const auto& comes = what.with.empty() ? what.name : what.with;
  const auto* leaves = member(what.name);
  if (comes != what.name) {
    const auto* there = member(comes);
    if (leaves == nullptr)
      return there != nullptr
               ? in_force(comes + " is a voter in the place of " + what.name)
               : ruling{outcome::refused,
                        what.name + " is not a voter; the voters are " + paxos::names_of(voters_),
                        {}};
    if (there != nullptr)
      return {outcome::refused,
              comes + " is a voter already: to remove " + what.name + ", run paxtor members remove "
                + shell_word(what.name),
              {}};
    return admit(comes, what.address, what.name);
  }
  if (leaves == nullptr)
    return {outcome::refused,
            what.name + " is not a voter; the voters are " + paxos::names_of(voters_),
            {}};
  // A new store under the old name; or the old one, which has moved.
  const auto* other = standby(what.name, what.address);
  if (!alive(leaves->id)) {
    if (other != nullptr)
      return admit(what.name, what.address, what.name);
    return {
      outcome::waiting,
      "neither the voter " + what.name
        + " nor a new node with its name has contacted the leader: start it (paxtor node --name "
        + shell_word(what.name) + ", with its current address in --voters)",
      {}};
  }
  const auto said = says_address(leaves->id);
  if (other != nullptr) {
    // The one that votes may be the new one already: only the address tells which one is meant.
    const auto& where = other->what.address;
    if (where == said || (what.address.empty() && !heard_since(judging_since_, leaves->id)))
      return {outcome::waiting,
              "checking whether the voter " + what.name + " at " + said + " is alive",
              {}};
    if (what.address.empty())
      return {outcome::refused,
              "two nodes named " + what.name + " are alive: the one at " + said
                + " votes, the one at " + where
                + " does not; to move the vote there, run paxtor members replace "
                + shell_word(what.name) + " " + where,
              {}};
    if (what.address != said)
      return admit(what.name, what.address, what.name);
  }
  if (what.address.empty() || leaves->address == what.address)
    return in_force(what.name + " is a voter");
  if (said != what.address)
    return {outcome::refused,
            "the voter " + what.name + " is alive at " + said + ", not at " + what.address
              + ": stop it, and start the new one there",
            {}};
  auto next = voters_;
  for (auto& who : next.members)
    if (who.name == what.name)
      who.address = what.address;
  return propose(std::move(next));
}

// V1: every voter and standby must have said since the operator asked that it applies the level.
membership::ruling membership::raise_level() const {
  const auto level = std::to_string(own_level_);
  if (!settled_ || !level_is_current_ || pending_)
    return {outcome::waiting, "the leader is new, or the voters are being changed", {}};
  if (raising_)
    return {outcome::waiting, "feature level " + level + " is being decided", {}};
  if (level_ >= own_level_)
    return {outcome::done, "the feature level is " + std::to_string(level_), {}};
  std::vector<std::string> older;
  std::vector<std::string> silent;
  for (const auto& [id, who] : known_)
    if (who.what.level < own_level_ && heard_since(judging_since_, id))
      older.push_back(who.what.name);
    else if (!voters_.contains(id) && alive(id) && !heard_since(judging_since_, id))
      silent.push_back(who.what.name);
  for (const auto& voter : voters_.members)
    if (!heard_since(judging_since_, voter.id))
      silent.push_back(voter.name);
  if (!older.empty() && !canary("LEVEL_IGNORED"))
    return {outcome::refused,
            "feature level " + level + " needs a newer version of Paxtor on "
              + join_text(older, ", ") + ": upgrade every voter and standby first",
            {}};
  if (!silent.empty())
    return {now_ - judging_since_ <= alive_within_ ? outcome::waiting : outcome::refused,
            "no answer from " + join_text(silent, ", ")
              + ": every voter must be up when the feature level is raised",
            {}};
  return {outcome::waiting, "feature level " + level + " is being decided", {}, true};
}

membership::ruling membership::move_leader(const std::string& name) const {
  const auto* successor = member(name);
  if (successor == nullptr)
    return {
      outcome::refused, name + " is not a voter; the voters are " + paxos::names_of(voters_), {}};
  if (successor->id == self_)
    return settled_ ? ruling{outcome::done, name + " is the leader", {}}
                    : ruling{outcome::waiting, "the new leader is still recovering the log", {}};
  if (now_ - judging_since_ <= alive_within_)
    return {outcome::waiting, name + " is taking over", {}, false, {successor->id}};
  return {outcome::refused,
          name
            + (heard_since(fresh_since_, successor->id)
                 ? " has not taken over, because it lags behind or its disk is slow"
                 : " does not answer")
            + ": " + name_ + " stays the leader; try again, or choose another voter",
          {}};
}

membership::ruling membership::hand_over_first(ruling verdict, wish& removal) const {
  if (!verdict.next || verdict.next->contains(self_))
    return verdict;
  std::vector<voter_id> successors;
  for (const auto& voter : verdict.next->members)
    if (voters_.contains(voter.id) && alive(voter.id))
      successors.push_back(voter.id);
  removal.offered = removal.offered.value_or(now_);
  if (successors.empty() || now_ - *removal.offered > alive_within_
      || canary("LEADER_REMOVES_ITSELF"))
    return verdict;
  return {outcome::waiting, name_ + " is handing over the leader's role", {}, false, successors};
}

membership::wish& membership::wish_for(const change_voters& what) {
  std::erase_if(wishes_, [this](const wish& x) {
    // A move has its patience again when somebody asks for it anew.
    const auto kept = x.what.kind == voter_change::move_leader ? 1 : forget_after;
    return now_ - x.asked > kept * alive_within_;
  });
  const auto same = [&what](const wish& x) {
    return x.what.kind == what.kind && x.what.name == what.name && x.what.address == what.address
           && x.what.with == what.with;
  };
  auto known = std::find_if(wishes_.begin(), wishes_.end(), same);
  if (known == wishes_.end()) {
    if (wishes_.size() >= max_wishes)
      wishes_.erase(wishes_.begin());
    known = wishes_.insert(wishes_.end(), {what, now_, now_});
  }
  known->asked = now_;
  return *known;
}

membership::ruling membership::judge(const change_voters& what) const {
  if (what.name.size() > max_text || what.address.size() > max_text || what.with.size() > max_text)
    return {outcome::refused, "a name or an address is too long", {}};
  switch (what.kind) {
    case voter_change::look:
      return {};
    case voter_change::add:
      return add(what);
    case voter_change::remove:
      return remove(what);
    case voter_change::replace:
      return replace(what);
    case voter_change::raise_level:
      return raise_level();
    case voter_change::move_leader:
      return move_leader(what.name);
  }
  return {
    outcome::refused, "the leader does not support this change: it runs an older version", {}};
}

void membership::put_forward(paxos::configuration next) {
  PAXTOR_CHECK("I45", state_.leading && settled_ && !pending_ && complete());
  PAXTOR_CHECK("I46", paxos::usable(next) && living(next) >= next.majority());
  pending_ = next;
  out_.proposal = std::move(next);
}

void membership::step(time_point now, node_id from, const change_voters& what,
                      const grant_terms& terms, const std::string& unheard_node) {
  now_ = now;
  if (!state_.leading) {
    const auto leader = state_.leader == self_ ? voter_id{} : state_.leader;
    out_.send.push_back({from, not_leading{leader, state_.at}});
    return;
  }
  // Only `ask_for_served_level` sends no id. It must not end the way back to the previous release.
  if (what.kind == voter_change::raise_level && what.id == 0)
    return;
  ruling verdict;
  if (what.kind == voter_change::look) {
    verdict = judge(what);
  } else if (what.kind == voter_change::move_leader && !unheard_node.empty() && what.name != name_
             && member(what.name) != nullptr) {
    // L7: each leader counts silence anew (S1), so moves in a row would keep a dead node's locks.
    verdict = {outcome::waiting,
               "the leader is new, and stays until node " + unheard_node
                 + " has renewed its lease or lost it",
               {}};
  } else {
    auto& wanted = wish_for(what);
    judging_since_ = wanted.since;
    fresh_since_ = std::max(judging_since_, now_ - alive_within_ / 2);
    verdict = hand_over_first(judge(what), wanted);
    if (what.kind == voter_change::move_leader && verdict.what == outcome::refused)
      std::erase_if(wishes_,
                    [](const wish& x) { return x.what.kind == voter_change::move_leader; });
  }
  if (!verdict.successors.empty())
    out_.successors = verdict.successors;
  if (verdict.next)
    put_forward(*verdict.next);
  if (verdict.raises) {
    raising_ = true;
    out_.level = own_level_;
  }
  auto answer = describe(std::move(verdict));
  answer.min_ttl = terms.min_ttl;
  answer.max_ttl = terms.max_ttl;
  answer.needs_token_floor_above = terms.needs_token_floor_above;
  out_.send.push_back({from, read_answer{what.id, registry::encode(std::move(answer))}});
}

// L5, L6: a store that was lost comes back as a new voter under its old node's name, by itself once
// a majority has agreed. The old one may live on somewhere: nothing rests on that it does not. So
// does a voter that was started at another address: who asks the log where it is must find it.
void membership::replace_lost_or_moved() {
  if (!state_.leading || !settled_ || pending_ || now_ - leading_since_ <= alive_within_)
    return;
  judging_since_ = leading_since_;
  fresh_since_ = now_ - 3 * report_every_;
  // force-new-cluster leaves a single voter without an address.
  const bool forced = voters_.members.size() == 1 && since_.valid();
  for (const auto& who : voters_.members) {
    ruling verdict;
    if (!alive(who.id) && standby(who.name, {}) != nullptr)
      verdict = admit(who.name, {}, who.name);
    else if (const auto said = says_address(who.id);
             alive(who.id) && !said.empty() && (!who.address.empty() || forced))
      verdict = replace({0, voter_change::replace, who.name, said, {}});
    if (!verdict.next)
      continue;
    put_forward(std::move(*verdict.next));
    return;
  }
}

void membership::tick(time_point now) {
  now_ = now;
  std::erase_if(known_, [this](const auto& one) {
    return now_ - one.second.heard > forget_after * alive_within_ && !voters_.contains(one.first);
  });
  replace_lost_or_moved();
  if (state_.leading || now < report_at_)
    return;
  report_at_ = now + report_every_;
  report();
  ask_for_served_level();
}

// -- answers --------------------------------------------------------------------------------------

voter_set membership::describe(ruling what) const {
  using std::chrono::duration_cast;
  using std::chrono::milliseconds;
  voter_set result;
  result.state = what.what;
  result.why = std::move(what.why);
  const auto status = [this](voter_id id, const std::string& node, const std::string& address) {
    voter_status one{node, address, id.value, id == self_, alive(id), {}, {}, {}};
    if (id == self_) {
      one.behind = 0;
      one.stored_upto = stored_upto_.value;
      add_store(one, store_);
    } else if (const auto who = known_.find(id); who != known_.end()) {
      one.silent = duration_cast<milliseconds>(now_ - who->second.heard);
      one.behind = behind(who->second);
      one.stored_upto = who->second.what.stored_upto.value;
      if (one.alive)
        add_store(one, who->second.what.store);
    }
    return one;
  };
  for (const auto& who : voters_.members)
    result.voters.push_back(
      status(who.id, who.name, who.address.empty() ? says_address(who.id) : who.address));
  for (const auto& [id, who] : known_)
    if (!voters_.contains(id) && alive(id))
      result.standbys.push_back(status(id, who.what.name, who.what.address));
  result.decided_upto = decided_upto_.value;
  result.since = since_.value;
  result.stored_by = stored_by();
  if (pending_)
    result.changing_to = paxos::names_of(*pending_);
  return result;
}

membership_output membership::take_output() {
  return std::exchange(out_, {});
}

} // namespace paxtor::session
