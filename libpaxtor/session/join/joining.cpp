#include "libpaxtor/session/join/joining.hpp"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/session/join/old_releases.hpp"
#include "libpaxtor/session/join/ttl_guard.hpp"

namespace paxtor::session {

joining::joining(join_setup setup, time_point now)
    : self_(std::move(setup.self)),
      listed_{std::move(setup.listed)},
      founding_wait_(setup.founding_wait),
      ping_every_(setup.ping_every),
      dial_timeout_(setup.dial_timeout),
      lists_(setup.same_address) {
  const auto& initial = self_.initial_voters;
  if (std::find(initial.begin(), initial.end(), self_.node_name) != initial.end())
    listed_.members.push_back({{}, self_.node_name});
  if (!setup.voter)
    return;
  const auto& state = *setup.voter->state;
  self_.voter = state.self;
  self_.predecessor = state.predecessor;
  self_.openings = setup.voter->openings;
  self_.stored = stored_voters(state);
  leases_ = setup.voter->leases;
  self_.level = leases_.level;
  // The store decides from the first hello on, so no caller can lead the node to another cluster.
  if (state.formation && state.formation->formed)
    self_.cluster = state.formation->cluster;
  else
    guard_.emplace(self_, founding_wait_, setup.voter->replaces_damaged);
  undecided_ = self_.cluster.valid(); // Its note may tell the level already.
  admission_.emplace(self_.node_name, std::move(*setup.voter),
                     guard_ ? guard_->may_found_at_once() : founding_wait_ == duration::zero(),
                     now);
}

// -- hellos and links -----------------------------------------------------------------------------

void joining::listening(time_point now, const std::string& endpoint) {
  if (guard_ && founding_wait_ != duration::zero()) {
    guard_->listening(now);
    founding_due_ = now + founding_wait_;
    out_.emplace_back(awaits_callers{founding_wait_});
  }
  if (std::exchange(self_.endpoint, endpoint) != endpoint)
    out_.emplace_back(hello_changed{});
}

void joining::revocations_are(std::uint64_t count, std::uint64_t digest) {
  self_.revoked_count = count;
  if (std::exchange(self_.revoked_digest, digest) != digest)
    out_.emplace_back(hello_changed{.greet = self_.voter.valid()});
}

bool joining::is_impostor(const hello_frame& hello) const {
  if (!hello.voter.valid())
    return false;
  return hello.voter == self_.voter
         || std::any_of(linked_.begin(), linked_.end(), [&hello](const auto& link) {
              return link.first != hello.node && link.second.voter == hello.voter;
            });
}

bool joining::replaces_link(const second_connection& second) const {
  if (second.link_silence > 2 * ping_every_)
    return true;
  // Both nodes must keep the same one of two crossed calls, or each closes the other's choice.
  const bool crossed =
    second.is_own_call != second.link_is_own_call && second.link_age < dial_timeout_;
  const bool own_call_stays = self_.node < second.peer || canary("EACH_KEEPS_ITS_OWN_CALL");
  return crossed && second.is_own_call == own_call_stays;
}

bool joining::needs_greeting(connection_use use) {
  // A hello that changed after a call was overtaken went only to the connection that closes now.
  // It may have confirmed the peer's opening, without which a restarted voter never votes.
  return use == connection_use::peers_call
         || (use == connection_use::overtaken_call && !canary("CROSSED_CALL_LOSES_HELLO"));
}

void joining::heard(const hello_frame& hello) {
  if (!guard_ || hello.cluster_name != self_.cluster_name)
    return;
  guard_->heard(hello);
  undecided_ = true;
}

hello_ruling joining::judge(time_point now, const hello_frame& hello, hello_origin origin) {
  heard(hello);
  std::string why;
  if (const auto verdict = judge_hello(self_, hello, why); verdict != hello_verdict::refuse)
    return {verdict};
  const bool called = origin == hello_origin::caller;
  if (origin != hello_origin::unexpected)
    rivals_.heard(now, self_, hello,
                  called ? rival_watch::contact::called : rival_watch::contact::answered);
  // A node's own store outweighs its list, so only a node that chose by the list has a conflict.
  if (chosen_.valid() && (called ? has_listed_address(hello) : origin == hello_origin::callee)) {
    auto given = ask_all_listed();
    for (auto& entry : given)
      if (entry.name == hello.node_name && hello.voter.valid())
        entry.cluster = hello.cluster;
    report_conflict(choose_cluster(given).conflict);
  }
  check_rivals(now);
  return {hello_verdict::refuse, refuse(hello, std::move(why), called)};
}

link_refusal joining::refuse(const hello_frame& peer, std::string why, bool peer_called) {
  if (admission_ && paxos::lacks_opening(self_.voter, self_.openings, peer.openings))
    admission_->reject({why});
  // Our hello shows a caller which cluster this node is in, and an old store what it has lost.
  const bool rival = self_.voter.valid() && peer_called && self_.cluster.valid()
                     && peer.cluster.valid() && self_.cluster != peer.cluster;
  const bool is_logged = is_old_release(peer) || !ttl_conflict(self_, peer, {}).empty();
  if (rival || paxos::lacks_opening(peer.voter, peer.openings, self_.openings))
    return {std::move(why), greeting(), is_logged};
  if (std::string theirs; judge_hello(peer, self_, theirs) == hello_verdict::refuse)
    return {std::move(why), refuse_frame{std::move(theirs)}, is_logged};
  return {std::move(why), std::nullopt};
}

bool joining::has_listed_address(const hello_frame& hello) const {
  return std::any_of(listed_.members.begin(), listed_.members.end(), [&hello](const auto& entry) {
    return entry.name == hello.node_name && !entry.address.empty()
           && entry.address == hello.endpoint;
  });
}

bool joining::stands_for_its_name(const hello_frame& hello) const {
  return !hello.cluster.valid() || hello.cluster == home() || has_listed_address(hello);
}

void joining::linked(time_point now, const hello_frame& hello) {
  linked_[hello.node] = hello;
  undecided_ = true;
  if (stands_for_its_name(hello))
    rivals_.linked(hello.node_name);
  lists_.check(hello, self_.voters.voters);
  if (admission_)
    admission_->linked(hello);
  if (!hello.cluster.valid() || hello.cluster != home())
    return;
  take_voters(now, hello.voters);
  // A voter that was added after the recovery may be the only one that the old voters reach.
  if (self_.voter.valid() && hello.predecessor.valid() && !self_.predecessor.valid()) {
    self_.predecessor = hello.predecessor;
    out_.emplace_back(hello_changed{});
  }
}

void joining::unlinked(node_id node) {
  const auto gone = linked_.extract(node);
  if (gone.empty())
    return;
  undecided_ = undecided_ || gone.mapped().voter.valid();
  lists_.forget(node);
  if (admission_)
    admission_->unlinked(node);
}

void joining::calls_are(std::map<std::string, call_state> calls) {
  if (calls == calls_)
    return;
  calls_ = std::move(calls);
  undecided_ = true;
}

// -- the store ------------------------------------------------------------------------------------

void joining::step(time_point now, const paxos::formation_report& report) {
  if (!admission_)
    return;
  // The hello before this report may forbid founding.
  settle(now);
  admission_->step(report);
}

void joining::step(const formation_stored& done) {
  if (admission_)
    admission_->persisted(done.upto);
}

void joining::step(const openings_stored& done) {
  if (std::exchange(self_.openings.known, done.known) != done.known)
    out_.emplace_back(hello_changed{});
}

void joining::step(const level_applied& news) {
  // After a restart the log is applied anew from its snapshot.
  if (news.level <= self_.level)
    return;
  // It cannot be undone, and a leader of 0.9.0 that has done it at our request logs nothing.
  if (self_.level > 0U && self_.level < registry::oldest_served_level
      && news.level >= registry::oldest_served_level)
    out_.emplace_back(join_warning{"the feature level is " + std::to_string(news.level)
                                   + " now, so no voter can go back to a release before 0.9.0"});
  self_.level = news.level;
  undecided_ = true;
  remember_leases({leases_.ttl_ms, news.level});
  out_.emplace_back(hello_changed{});
}

void joining::remember_leases(const lease_memory& memory) {
  if (std::exchange(leases_, memory) != memory)
    out_.emplace_back(voter_order{store_leases{memory}});
}

void joining::log_names(time_point now, const voters_now& voters) {
  if (admission_)
    admission_->log_names(voters.voters);
  take_voters(now, voters);
}

void joining::follow_admission(time_point now) {
  if (!admission_)
    return;
  const auto& formation = admission_->formation();
  if (formation.state() == paxos::formation::phase::formed && !std::exchange(formed_, true)) {
    auto& names = self_.initial_voters;
    for (const auto& founder : formation.voters().members)
      if (std::find(names.begin(), names.end(), founder.name) == names.end())
        names.push_back(founder.name);
    set_cluster(now, formation.cluster());
  }
  if (formation.state() == paxos::formation::phase::outsider && self_.voter.valid()) {
    self_.voter = {};
    out_.emplace_back(became_client{});
    out_.emplace_back(hello_changed{});
    if (chosen_.valid())
      choose(now, chosen_);
    undecided_ = true;
  }
  for (auto& effect : admission_->take_output(now)) {
    // S8: not earlier, so that a ttl with which no other voter links can be taken back.
    if (const auto* order = std::get_if<voter_order>(&effect);
        order != nullptr && std::holds_alternative<start_roles>(order->action))
      remember_leases(memory_for_voting(leases_, duration{self_.ttl_us}));
    out_.push_back(std::move(effect));
  }
}

// -- which cluster --------------------------------------------------------------------------------

given_voter joining::ask_listed(const std::string& name) const {
  given_voter result{name};
  if (name == self_.node_name) {
    result.asked = true;
    result.voter = self_.voter;
    return result;
  }
  const auto call = calls_.find(name);
  result.asked = call != calls_.end() && (call->second.failed || call->second.linked.valid());
  if (!result.asked)
    return result;
  // A caller of this name may belong to another cluster. It counts only if nobody answers at the
  // listed address, as after a move.
  const auto answers = call->second.linked;
  for (const auto& [node, hello] : linked_) {
    // A client node does not speak for a voter: it may have outlived its cluster.
    if (hello.node_name != name || !hello.voter.valid() || (answers.valid() && node != answers))
      continue;
    result.cluster = hello.cluster;
    result.list = hello.initial_voters;
    result.voters = hello.latest_voters();
    result.node = node;
    result.voter = hello.voter;
  }
  return result;
}

std::vector<given_voter> joining::ask_all_listed() const {
  std::vector<given_voter> result;
  result.reserve(listed_.members.size());
  for (const auto& entry : listed_.members)
    result.push_back(ask_listed(entry.name));
  return result;
}

void joining::decide(time_point now) {
  if (home().valid()) {
    // A store that has not taken over the chosen cluster may found one after that has gone.
    if (guard_)
      guard_founding(now, ask_all_listed());
    check_quorum(now);
    return;
  }
  const auto given = ask_all_listed();
  auto found = choose_cluster(given);
  auto founding = guard_founding(now, given);
  set_obstacle(now, std::move(found.waiting.empty() ? founding.why : found.waiting));
  if (const auto cluster = found.taken.valid() ? found.taken : founding.rejoin; cluster.valid())
    choose(now, cluster);
  report_conflict(std::move(found.conflict));
}

founding_guard::ruling joining::guard_founding(time_point now,
                                               const std::vector<given_voter>& given) {
  if (!guard_ || !admission_)
    return {};
  std::vector<const hello_frame*> hellos;
  hellos.reserve(linked_.size());
  for (const auto& [node, hello] : linked_)
    hellos.push_back(&hello);
  auto ruling = guard_->decide(now, given, hellos);
  admission_->allow_founding(ruling.may_found);
  return ruling;
}

void joining::check_quorum(time_point now) {
  const auto* latest = &self_.latest_voters();
  std::map<std::string, voter_id> stores{{self_.node_name, self_.voter}};
  for (const auto& [node, hello] : linked_) {
    if (!hello.voter.valid() || (hello.cluster.valid() && hello.cluster != home()))
      continue;
    stores.emplace(hello.node_name, hello.voter);
    if (hello.cluster.valid() && hello.latest_voters().newer_than(*latest))
      latest = &hello.latest_voters();
  }
  auto why = lost_majority(*latest, stores);
  const auto old_level = follow_level();
  const auto has_store = [&stores](const auto& voter) { return stores.contains(voter.name); };
  // With fewer voters, the missing ones are the cause.
  const auto linked = std::ranges::count_if(latest->voters.members, has_store);
  if (why.empty() && old_level && static_cast<std::size_t>(linked) >= latest->voters.majority())
    why = describe_old_level(*old_level);
  set_obstacle(now, std::move(why));
}

std::optional<std::uint64_t> joining::follow_level() {
  if (is_level_served_)
    return std::nullopt;
  auto level = self_.cluster.valid() && self_.voter.valid() ? self_.level : std::nullopt;
  for (const auto& [node, hello] : linked_)
    if (hello.voter.valid() && hello.cluster == home())
      level = std::max(level, hello.level);
  if (!level || *level < registry::oldest_served_level)
    return level;
  is_level_served_ = true;
  out_.emplace_back(level_served{*level});
  return std::nullopt;
}

void joining::report_conflict(std::string conflict) {
  if (conflict.empty() || conflict == conflict_)
    return;
  conflict_ = std::move(conflict);
  out_.emplace_back(lists_two_clusters{conflict_});
}

void joining::set_obstacle(time_point now, std::string why) {
  if (why == obstacle_)
    return;
  obstacle_ = std::move(why);
  log_obstacle_at_ = now + blocked_for;
  out_.emplace_back(join_blocked{obstacle_});
}

void joining::choose(time_point now, cluster_id cluster) {
  chosen_ = cluster;
  // A store that is new to the cluster has to take over its formation first.
  if (admission_ && self_.voter.valid())
    admission_->join(cluster);
  else
    set_cluster(now, cluster);
  take_home_voters(now);
}

void joining::set_cluster(time_point now, cluster_id cluster) {
  if (self_.cluster == cluster)
    return;
  PAXTOR_CHECK("I131", !self_.cluster.valid());
  self_.cluster = cluster;
  guard_.reset();
  set_obstacle(now, {});
  out_.emplace_back(hello_changed{});
  std::vector<node_id> refused;
  for (const auto& [node, hello] : linked_)
    if (std::string why; judge_hello(self_, hello, why) == hello_verdict::refuse) {
      out_.emplace_back(refuse_link{node, refuse(hello, std::move(why), false)});
      refused.push_back(node);
    }
  for (const auto node : refused)
    unlinked(node);
  out_.emplace_back(cluster_known{cluster, !formed_});
  take_home_voters(now);
  undecided_ = true;
}

void joining::take_home_voters(time_point now) {
  for (const auto& [node, hello] : linked_)
    if (hello.cluster == home())
      take_voters(now, hello.voters);
}

void joining::take_voters(time_point now, const voters_now& voters) {
  // A new store reports the founders until it has caught up. A restarted voter must not wait for
  // them to confirm its opening if its own store knows better.
  if (!voters.newer_than(self_.voters) || self_.stored.newer_than(voters))
    return;
  self_.voters = voters;
  for (const auto& [node, hello] : linked_)
    lists_.check(hello, voters.voters);
  lists_.check_own(now, self_);
  // Only a voter's word counts, so a client node need not pass it on.
  out_.emplace_back(hello_changed{self_.voter.valid()});
  out_.emplace_back(voters_changed{voters});
  if (admission_)
    admission_->voters_are(voters.voters);
  undecided_ = true;
}

// -- rivals ---------------------------------------------------------------------------------------

void joining::check_rivals(time_point now) {
  auto ruling = rivals_.decide(now, self_, admission_ && admission_->formation().founder());
  if (ruling.replaced != replaced_) {
    replaced_ = std::move(ruling.replaced);
    out_.emplace_back(cluster_replaced{replaced_});
  }
  if (ruling.warnings != rival_warnings_ || now >= next_rival_reminder_) {
    rival_warnings_ = std::move(ruling.warnings);
    next_rival_reminder_ = now + rival_reminder;
    for (const auto& warning : rival_warnings_)
      out_.emplace_back(join_warning{warning, true});
  }
  if (admission_ && !ruling.superseded.empty())
    admission_->reject({std::move(ruling.superseded), true});
}

// -- time and output ------------------------------------------------------------------------------

void joining::tick(time_point now) {
  if (founding_due_ && now >= *founding_due_) {
    founding_due_.reset();
    undecided_ = true;
  }
  settle(now);
  if (admission_)
    admission_->tick(now);
  check_rivals(now);
  if (lists_.take_warning(now))
    out_.emplace_back(
      join_warning{outdated_warning("this node", self_.voters.voters, self_.listed)});
  if (log_obstacle_at_ && now > *log_obstacle_at_) {
    log_obstacle_at_.reset();
    if (!obstacle_.empty())
      out_.emplace_back(join_warning{obstacle_});
  }
}

std::optional<time_point> joining::next_wake(time_point now) const {
  if (undecided_)
    return now;
  auto due = admission_ ? admission_->next_wake() : std::nullopt;
  if (founding_due_ && (!due || *founding_due_ < *due))
    due = founding_due_;
  return due ? std::optional{std::max(*due, now)} : std::nullopt;
}

void joining::settle(time_point now) {
  do {
    if (std::exchange(undecided_, false))
      decide(now);
    follow_admission(now);
  } while (undecided_);
}

std::vector<join_effect> joining::take_output(time_point now) {
  settle(now);
  return std::exchange(out_, {});
}

// -- state ----------------------------------------------------------------------------------------

hello_frame joining::greeting() const {
  auto hello = self_;
  if (hello.voter.valid()) {
    hello.warnings = rival_warnings_;
    hello.outdated = lists_.names(list_watch::max_told);
  }
  return hello;
}

bool joining::is_voter(const std::string& name) const {
  return self_.voters.known() ? self_.voters.voters.contains(name) : is_listed(name);
}

join_warnings joining::warnings() const {
  join_warnings result{rival_warnings_, lists_.names(std::numeric_limits<std::size_t>::max())};
  auto& names = result.outdated_lists;
  std::set<std::string> outdated{names.begin(), names.end()};
  for (const auto& [node, hello] : linked_) {
    outdated.insert(hello.outdated.begin(), hello.outdated.end());
    for (const auto& warning : hello.warnings)
      result.lines.push_back("node '" + hello.node_name + "' reports: " + warning);
  }
  outdated.erase(self_.node_name);
  names.assign(outdated.begin(), outdated.end());
  const auto& voters = self_.voters.voters;
  if (!names.empty())
    result.lines.push_back(outdated_warning(
      (names.size() == 1 ? "node " : "nodes ") + quoted_names(names), voters, self_.listed));
  if (lists_.contains(self_.node))
    result.lines.push_back(outdated_warning("this process", voters, self_.listed));
  return result;
}

} // namespace paxtor::session
