#include "libpaxtor/paxos/learner.hpp"

#include <algorithm>
#include <bit>
#include <cstddef>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/paxos/loss_probe.hpp"
#include "libpaxtor/paxos/visit.hpp"

namespace paxtor::paxos {

namespace {

/// Ticks until an unanswered question is asked again, of another peer; on a slow link up to this
/// many election timeouts.
constexpr int patience_ticks = 4;
constexpr int answer_timeouts = 8;

/// The log may grow by so much between two snapshots, however small they are.
constexpr std::size_t least_snapshot_bytes = std::size_t{16} << 20;

/// Election timeouts for which what somebody fetches is kept: longer than an answer is awaited.
constexpr int catching_up_timeouts = 10;

/// Election timeouts until a snapshot covers slots that a peer has taught. A voter that keeps
/// falling behind makes no more snapshots than one in this time.
constexpr int gap_timeouts = 10;

} // namespace

learner::learner(voter_id self, const recovered& state, configuration voters, timing times,
                 limits bounds, time_point now)
    : self_(self),
      times_(times),
      bounds_(bounds),
      heard_at_(now),
      progress_at_(now),
      ask_again_at_(now) {
  auto begin = position_of(state, std::move(voters));
  decided_upto_ = begin.decided_upto;
  last_index_ = begin.last;
  voters_ = std::move(begin.voters);
  changed_at_ = begin.voters_since;
  log_first_ = decided_upto_.next();
  if (state.snapshot && state.snapshot_lost) {
    lost_upto_ = state.snapshot->upto;
  } else if (state.snapshot) {
    out_.install = state.snapshot;
    source_.publish(*state.snapshot);
  }
  for (const auto& [where, value] : state.accepted) {
    recovered_upto_ = std::max(recovered_upto_, where);
    if (where > decided_upto_ && where.value - decided_upto_.value <= max_slots_ahead)
      on_value(now, value.at, where, value.value);
  }
}

void learner::step(time_point now, voter_id from, const message& what) {
  auto drop = [this] { ++dropped_; };
  auto local = [&](auto&& handle) { from == self_ ? handle() : drop(); };
  auto remote = [&](auto&& handle) { from != self_&& from.valid() ? handle() : drop(); };
  if (!visit_mine<for_learner>(
        what,
        overloaded{
          [&](const accepted& x) { on_accepted(now, from, x); },
          [&](const proposed& x) {
            local([&] {
              heard_at_ = now;
              on_value(now, x.at, x.where, x.value);
            });
          },
          [&](const accepted_here& x) { local([&] { on_value(now, x.at, x.where, x.value); }); },
          [&](const already_decided& x) { local([&] { on_already_decided(now, x); }); },
          [&](const observed& x) { local([&] { on_observed(now, x); }); },
          [&](const learn& x) { remote([&] { on_learn(from, x); }); },
          [&](const learned_values& x) { remote([&] { on_learned(now, from, x); }); },
          [&](const snapshot_chunk& x) { remote([&] { on_chunk(now, from, x); }); },
          // These three are for whoever drives the learner.
          [&](const learn_state&) { drop(); },
          [&](const learned_state&) { drop(); },
          [&](const compare_state&) { drop(); },
          [&](const learn_snapshot& x) {
            remote([&] {
              const bool small = x.repeated && !canary("CHUNKS_REPEATED_BY_TIME");
              const auto most = small ? max_repeated_bytes : bounds_.chunk_bytes;
              if (auto part = source_.chunk(x, std::min(most, bounds_.chunk_bytes)))
                send(from, role::learner, std::move(*part));
            });
          },
        }))
    drop();
}

learner::pending* learner::find(time_point now, slot where) {
  if (where <= decided_upto_)
    return nullptr;
  const auto ahead = where.value - decided_upto_.value;
  if (ahead > max_slots_ahead) {
    ++dropped_;
    return nullptr;
  }
  if (window_.empty())
    progress_at_ = now;
  if (window_.size() < ahead)
    window_.resize(ahead);
  return &window_[ahead - 1];
}

void learner::on_value(time_point now, ballot at, slot where, const batch& value) {
  auto* here = find(now, where);
  // I8: what is decided stays; else the highest ballot's value is the one that counts.
  if (here == nullptr || here->decided || at < here->value_at)
    return;
  here->value_at = at;
  here->value = value;
  // A leader's word overtook its value.
  if (where <= heard_.decided_upto && at == heard_.at) {
    here->decided = here->told = true;
    told_by_ = std::max(told_by_, at);
  }
  advance(now);
}

void learner::on_accepted(time_point now, voter_id from, const accepted& told) {
  // Only the leader of the ballot counts, and only voters count (L2).
  if (told.at.voter != self_ || !told.at.valid()) {
    ++dropped_;
    return;
  }
  const auto member = std::find_if(voters_.members.begin(), voters_.members.end(),
                                   [from](const auto& x) { return x.id == from; });
  if (member == voters_.members.end()) {
    ++dropped_;
    return;
  }
  auto* here = find(now, told.where);
  if (here == nullptr || told.at < here->votes_at)
    return;
  if (told.at > here->votes_at) {
    here->votes_at = told.at;
    here->votes = 0;
  }
  // L2: distinct voters: the same one twice sets the same bit.
  const auto bit = std::uint64_t{1} << (member - voters_.members.begin());
  here->votes = canary("VOTERS_COUNT_TWICE") ? here->votes << 1 | 1 : here->votes | bit;
  advance(now);
}

void learner::on_already_decided(time_point now, const already_decided& found) {
  heard_at_ = now;
  for (const auto& [where, value] : found.values) {
    auto* here = find(now, where);
    if (here == nullptr)
      continue;
    // I8: votes counted here, and votes told by promises, are for one value.
    PAXTOR_CHECK("I8", !here->decided || here->told || here->value == value);
    if (here->decided)
      continue;
    here->value = value;
    // Counted by this voter: nothing of it was told by another's learner.
    here->decided = true;
  }
  advance(now);
}

void learner::on_observed(time_point now, const observed& told) {
  heard_at_ = now;
  if (told.decided_upto > behind_upto_)
    behind_upto_ = told.decided_upto;
  if (told.source.valid() && !canary("ASKS_ONLY_KNOWN_VOTERS"))
    ahead_ = told.source;
  // The leader of `told.at` says so only of slots that it counted, or had learned before it could
  // propose there (`advanced::told_upto`). So what it proposed in such a slot in this very ballot
  // is the decided value. What was accepted in another ballot may be something else: that is asked
  // for.
  for (std::size_t i = 0; i < window_.size(); ++i) {
    if (decided_upto_.value + 1 + i > told.decided_upto.value)
      break;
    auto& here = window_[i];
    if (!here.decided && here.value_at.valid() && here.value_at == told.at) {
      here.decided = here.told = true;
      told_by_ = std::max(told_by_, told.at);
    }
  }
  if (told.at >= heard_.at)
    heard_ = told;
  advance(now);
}

bool learner::settled(pending& front) const {
  if (front.decided)
    return true;
  // L2: a majority of the slot's configuration, in one ballot, whose value is known here. This is
  // asked only of the first slot that is open, so `voters_` follows from the whole log before it
  // (L6).
  auto needed = voters_.majority();
  if (canary("OLD_VOTERS_COUNT") && changed_at_.valid())
    needed = (voters_.members.size() - 1) / 2 + 1; // as if no voter had been added
  if (front.votes_at.valid() && front.votes_at == front.value_at
      && static_cast<std::size_t>(std::popcount(front.votes)) >= needed)
    front.decided = true;
  return front.decided;
}

void learner::advance(time_point now) {
  while (!window_.empty() && settled(window_.front())) {
    auto value = std::move(window_.front().value);
    if (window_.front().told)
      told_upto_ = decided_upto_.next();
    window_.pop_front();
    hand_out(std::move(value));
    fetch_next_from_ = {};
    progress_at_ = now;
  }
}

void learner::hand_out(batch value) {
  decided_upto_ = decided_upto_.next();
  std::vector<entry> entries;
  if (!entries_of(value, entries)) {
    // Decided garbage is empty on every replica alike.
    ++dropped_;
    entries.clear();
  }
  entries_since_ += entries.size();
  bytes_since_ += value.size();
  if (decided_upto_ > recovered_upto_)
    new_entries_ += entries.size();
  if (out_.decided.empty())
    out_.decided.reserve(entries.size());
  for (auto& what : entries) {
    if (auto voters = configuration_of(what)) {
      // L6: in force from the next slot on. Votes counted by the old numbering are void.
      voters_ = std::move(*voters);
      changed_at_ = decided_upto_;
      for (auto& open : window_)
        open.votes = 0;
    }
    last_index_ = index_after(last_index_, what);
    out_.decided.push_back(decided_entry{last_index_, decided_upto_, std::move(what)});
  }
  log_.push_back(std::move(value));
}

void learner::on_learn(voter_id from, const learn& asked) {
  if (!asked.from.valid()) {
    ++dropped_;
    return;
  }
  if (asked.from > decided_upto_)
    return;
  if (asked.from < log_first_) {
    if (canary("LAGGARDS_GET_NO_IMAGE"))
      return;
    // L4: behind our log: only a snapshot helps.
    const auto bytes = std::min(bounds_.chunk_bytes, max_repeated_bytes);
    if (auto part = source_.chunk({source_.upto(), 0}, bytes))
      send(from, role::learner, std::move(*part));
    return;
  }
  // Who is less behind finds what it needs in any case.
  if (decided_upto_.value - asked.from.value > slots_kept_)
    source_.serve_behind(slot{asked.from.value - 1});
  learned_values answer{asked.from, {}, decided_upto_, asked.probe};
  std::size_t bytes = 0;
  for (auto i = asked.from.value - log_first_.value; i < log_.size(); ++i) {
    if (bytes >= bounds_.chunk_bytes || answer.values.size() >= max_slots_learned)
      break;
    bytes += log_[i].size();
    answer.values.push_back(log_[i]);
  }
  if (asked.probe != 0 && bytes > max_repeated_bytes && !canary("SLOTS_REPEATED_BY_TIME"))
    answer.values.clear();
  send(from, role::learner, std::move(answer));
}

void learner::on_learned(time_point now, voter_id from, const learned_values& told) {
  if (!told.first.valid() || told.first.value > decided_upto_.value + max_slots_ahead) {
    ++dropped_;
    return;
  }
  if (told.values.empty()) {
    on_withheld(now, from, told);
    return;
  }
  const auto before = decided_upto_;
  auto where = told.first;
  for (const auto& value : told.values) {
    if (auto* here = find(now, where)) {
      if (!here->decided) {
        here->value = value;
        here->decided = here->told = true;
        taught_upto_ = std::max(taught_upto_, where);
      }
    }
    where = where.next();
  }
  advance(now);
  if (decided_upto_ > before) {
    learning_.answered(now);
    behind_upto_ = std::max(behind_upto_, told.decided_upto);
  }
  if (decided_upto_ > before && behind())
    ask(now, from, patience_ticks * times_.tick, told.probe == 0);
}

void learner::on_withheld(time_point now, voter_id from, const learned_values& told) {
  if (told.probe != probe_ || told.first != decided_upto_.next() || sink_
      || fetch_next_from_.valid())
    return;
  behind_upto_ = std::max(behind_upto_, told.decided_upto);
  // F8: this shows only that the slots are not on their way from this very peer. A follower gets
  // them from its leader, and a standby from the peer that it has asked.
  const bool follows =
    heard_.at.voter.valid() && heard_.at.voter != self_ && now - heard_at_ < times_.election_max;
  const auto sender = voters_.contains(self_) ? voter_id{} : fetching_from_;
  const auto expected = follows ? heard_.at.voter : sender;
  const auto waited = now - std::max(progress_at_, caught_up_at_);
  if (expected.valid() && from != expected && waited < answer_timeouts * times_.election_max)
    return;
  if (!follows) {
    ask(now, from, patience_ticks * times_.tick, true);
    return;
  }
  // The own acceptor may have the slot already. It tells that with the next heartbeat.
  fetch_next_from_ = from;
  ask_again_at_ = now + 2 * times_.heartbeat;
}

void learner::on_chunk(time_point now, voter_id from, const snapshot_chunk& part) {
  if (!snapshot_sink::acceptable(part)) {
    ++dropped_;
    return;
  }
  if (part.upto <= decided_upto_ || fetching_paused_)
    return;
  if (!sink_ || !sink_->matches(from, part)) {
    // One source at a time; it may have moved on to a newer snapshot.
    if (sink_ && (sink_->source() != from || part.upto <= sink_->upto()))
      return;
    if (part.offset != 0)
      return;
    // Only from who was asked: an image is believed, so a stranger's must not get in.
    if (std::find(asked_.begin(), asked_.end(), from) == asked_.end()) {
      ++dropped_;
      return;
    }
    learning_.answered(now);
    sink_.emplace(from, part);
  }
  if (!sink_->add(now, part))
    return;
  if (sink_->complete()) {
    auto image = sink_->take();
    sink_.reset();
    if (image.upto <= decided_upto_)
      return;
    if (image.last < last_index_) {
      ++dropped_;
      return;
    }
    fetching_paused_ = gate_ && !gate_(from, image);
    if (fetching_paused_)
      return;
    install(now, std::move(image));
    ask(now, from, patience_ticks * times_.tick, true);
    return;
  }
  ask_for_chunk(now);
}

void learner::resume_fetching(time_point now, voter_id peer) {
  fetching_paused_ = false;
  if (peer.valid())
    ask(now, peer, patience_ticks * times_.tick, true);
}

void learner::ask_for_chunk(time_point now) {
  send(sink_->source(), role::learner, sink_->ask(now));
  ask_again_at_ = now + patience(sink_->wait());
}

duration learner::patience(const answer_wait& wait) const {
  return wait.patience(patience_ticks * times_.tick, answer_timeouts * times_.election_max);
}

void learner::install(time_point now, write_snapshot image) {
  PAXTOR_CHECK("I9", image.upto > decided_upto_ && image.last >= last_index_);
  while (!window_.empty() && decided_upto_ < image.upto) {
    window_.pop_front();
    decided_upto_ = decided_upto_.next();
  }
  decided_upto_ = image.upto;
  told_upto_ = image.upto;
  taught_upto_ = std::max(taught_upto_, image.upto);
  last_index_ = image.last;
  voters_ = image.voters;
  changed_at_ = image.voters_since;
  for (auto& open : window_)
    open.votes = 0;
  log_.clear();
  log_first_ = decided_upto_.next();
  // The image holds what was decided in this turn and not yet handed out.
  out_.decided.clear();
  out_.install = image;
  // What is being made would be older than this.
  out_.want_snapshot.reset();
  making_.reset();
  entries_since_ = 0;
  bytes_since_ = 0;
  progress_at_ = now;
  last_write_ = last_write_.next();
  out_.writes.push_back(write{last_write_, {image}});
  writing_.emplace_back(last_write_, std::move(image));
  advance(now);
}

snapshot_task learner::begin_snapshot() {
  making_ = write_snapshot{decided_upto_, last_index_, voters_, {}, changed_at_};
  snapshot_task task{source_.newest(), {}, decided_upto_, last_index_};
  task.urgent = changed_at_ > source_.upto() || log_has_grown(200);
  entries_since_ = bytes_since_ = 0;
  const auto first = source_.upto().next();
  // I10: so all that is behind the snapshot before is still here.
  PAXTOR_CHECK("I10", log_first_ <= first && first <= decided_upto_.next());
  const auto skipped = static_cast<std::ptrdiff_t>(first.value - log_first_.value);
  task.since.assign(log_.begin() + skipped, log_.end());
  return task;
}

void learner::snapshot_made(slot upto, blob image) {
  if (!making_ || making_->upto != upto)
    return;
  auto made = *std::exchange(making_, std::nullopt);
  made.image = std::move(image);
  last_write_ = last_write_.next();
  out_.writes.push_back(write{last_write_, {made}});
  writing_.emplace_back(last_write_, std::move(made));
}

void learner::persisted(write_id id) {
  while (!writing_.empty() && writing_.front().first <= id) {
    auto image = std::move(writing_.front().second);
    writing_.pop_front();
    const auto upto = image.upto;
    source_.publish(std::move(image));
    // I10, L4: never before the snapshot is durable, and some slots are kept for those slightly
    // behind.
    slots_kept_ = slots_to_keep(upto);
    const slot unneeded{upto.value - std::min<std::uint64_t>(upto.value, slots_kept_)};
    if (std::exchange(lost_upto_, {}).valid() || unneeded.valid())
      send(self_, role::acceptor, truncate{unneeded});
    cut_log();
  }
}

std::size_t learner::slots_to_keep(slot upto) const {
  std::size_t bytes = 0;
  for (std::size_t kept = 0; kept < bounds_.slots_kept && kept < upto.value; ++kept) {
    const auto* value = value_of(slot{upto.value - kept});
    bytes += value != nullptr ? value->size() : 0;
    if (bytes > bounds_.bytes_kept)
      return kept;
  }
  return bounds_.slots_kept;
}

void learner::cut_log() {
  // What the acceptor is told to drop, except what somebody needs who is catching up.
  const auto kept = std::min<std::uint64_t>(source_.upto().value, slots_kept_);
  const auto upto = std::min(slot{source_.upto().value - kept}, source_.unneeded_upto());
  PAXTOR_CHECK("I10", upto <= source_.upto());
  while (log_first_ <= upto && !log_.empty()) {
    log_.pop_front();
    log_first_ = log_first_.next();
  }
}

// L4: only the acceptor stores slots, so those that it has missed are a gap in the store. If the
// other voters are lost, a new cluster would lose everything behind that gap.
void learner::close_gap_in_store(time_point now) {
  if (taught_upto_ <= source_.upto() || !voters_.contains(self_) || canary("GAPS_STAY_IN_STORE")) {
    gap_since_.reset();
  } else if (!gap_since_) {
    gap_since_ = now;
  } else if (now - *gap_since_ >= gap_timeouts * times_.election_max) {
    want_snapshot_of(last_index_);
    gap_since_.reset();
  }
}

void learner::tick(time_point now) {
  source_.tick(now, catching_up_timeouts * times_.election_max);
  cut_log();
  close_gap_in_store(now);
  if (!behind()) {
    learning_ = {};
    fetching_from_ = {};
    caught_up_at_ = now;
  }
  if (now < ask_again_at_)
    return;
  // Another peer's log may have brought us past the snapshot meanwhile.
  if (sink_ && sink_->upto() > decided_upto_ && !sink_->given_up()) {
    ask_for_chunk(now);
    return;
  }
  sink_.reset();
  if (fetch_next_from_.valid()) {
    ask(now, fetch_next_from_, patience_ticks * times_.tick, true);
    return;
  }
  // Votes that got lost, or slots that were decided without us: somebody else may know.
  const bool stuck = !window_.empty() && now - progress_at_ >= times_.election_min;
  const bool silent = now - heard_at_ >= times_.election_max;
  const bool standby = !voters_.contains(self_);
  if (!behind() && !stuck && !silent && !standby)
    return;
  ask(now, next_peer(), standby ? times_.heartbeat : times_.election_max, false);
}

voter_id learner::next_peer() {
  const auto turn = peer_turn_++;
  // The leader first, then the others by turns: one of them is reachable under a partial cut.
  if (turn % 2 == 0 && heard_.at.voter.valid() && heard_.at.voter != self_)
    return heard_.at.voter;
  // This log may be behind what others say of the voters, or ahead of it; a voter's, too: all those
  // that it names may be gone.
  auto all = known_voters_;
  for (const auto& member : voters_.members)
    if (std::find(all.begin(), all.end(), member.id) == all.end())
      all.push_back(member.id);
  if (behind() && ahead_.valid() && std::find(all.begin(), all.end(), ahead_) == all.end())
    all.push_back(ahead_);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto id = all[(turn / 2 + i) % all.size()];
    if (id != self_)
      return id;
  }
  return {};
}

void learner::ask(time_point now, voter_id peer, duration patience, bool in_full) {
  if (behind()) {
    learning_.asked(now);
    patience = this->patience(learning_);
  }
  ask_again_at_ = now + patience;
  if (!peer.valid())
    return;
  if (std::find(asked_.begin(), asked_.end(), peer) == asked_.end()) {
    if (asked_.size() >= max_asked)
      asked_.erase(asked_.begin());
    asked_.push_back(peer);
  }
  if (in_full) {
    ++probe_;
    fetching_from_ = peer;
    fetch_next_from_ = {};
  }
  send(peer, role::learner, learn{decided_upto_.next(), in_full ? 0 : probe_});
}

void learner::send(voter_id to, role to_role, message what) {
  out_.send.push_back(outgoing{{to}, to_role, std::move(what)});
}

bool learner::log_has_grown(std::uint64_t percent) const {
  // Beside a small image, a log of large saves would be most of a voter's memory and restart time.
  const auto image_bytes = source_.newest() ? source_.newest()->image.size() : 0;
  const auto most_bytes =
    std::min(bounds_.snapshot_bytes, std::max(least_snapshot_bytes, image_bytes / 4));
  return entries_since_ >= bounds_.snapshot_entries * percent / 100
         || bytes_since_ >= most_bytes * percent / 100;
}

bool learner::snapshot_due() const {
  if (lost_upto_.valid())
    return decided_upto_ >= lost_upto_;
  if (log_has_grown(100) || wanted_ > (source_.newest() ? source_.newest()->last : index{}))
    return true;
  // L6: a change of the voters is complete once a majority of them has stored an image that covers
  // it: what only those before them had accepted is not needed from then on.
  const auto newest = writing_.empty() ? source_.upto() : writing_.back().second.upto;
  return changed_at_ > newest;
}

learner_output learner::take_output() {
  PAXTOR_CHECK("I9", out_.decided.empty() || out_.decided.back().at == last_index_);
  PAXTOR_CHECK("I9", out_.install || out_.decided.empty()
                       || out_.decided.front().at
                            == index_after(handed_index_, out_.decided.front().what));
  if (advanced_upto_ < decided_upto_) {
    advanced_upto_ = decided_upto_;
    // First of all, so that no decision is seen before the own proposer can know of it.
    advanced news{decided_upto_, voters_, told_upto_, told_by_, taught_upto_};
    out_.send.insert(out_.send.begin(), outgoing{{self_}, role::proposer, std::move(news)});
  }
  handed_index_ = last_index_;
  // One at a time: the next one is made of the one before, and of the log that it lets us cut.
  if (snapshots_idle() && snapshot_due()) {
    out_.want_snapshot = begin_snapshot();
    if (canary("TRUNCATE_BEFORE_SNAPSHOT") && decided_upto_.value > bounds_.slots_kept)
      send(self_, role::acceptor, truncate{slot{decided_upto_.value - bounds_.slots_kept}});
  }
  return std::exchange(out_, {});
}

} // namespace paxtor::paxos
