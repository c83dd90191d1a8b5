#include "libpaxtor/session/join/admission.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/level.hpp"

namespace paxtor::session {

namespace {

/// The opening that the other voters must see first. A store that has never voted needs none.
paxos::opening opening_to_confirm(const voter_start& start) {
  const auto& state = *start.state;
  const bool voted = state.promised.valid() || !state.accepted.empty() || state.snapshot;
  return voted ? start.openings.own.last() : paxos::opening{};
}

} // namespace

admission::admission(const std::string& name, voter_start start, bool may_found, time_point now)
    : self_(start.state->self),
      initial_voters_(start.initial_names.size()),
      formation_(name, std::move(start.initial_names), *start.state, std::move(start.addresses),
                 may_found, registry::newest_level),
      book_(start.openings.known),
      gate_(self_, opening_to_confirm(start), objection_wait),
      state_(std::move(start.state)),
      next_report_(now + report_every) {
  if (!formation_.voters().members.empty())
    gate_.voters_are(paxos::position_of(*state_, formation_.voters()).voters);
}

void admission::linked(const hello_frame& hello) {
  // Standbys count too: they wait for somebody to tell them of the cluster.
  if (!hello.voter.valid()) {
    unlinked(hello.node);
    return;
  }
  if (book_.hear(hello.voter, hello.openings.own, log_voters_))
    out_.emplace_back(voter_order{store_openings{book_.known()}});
  gate_.heard(hello.voter, hello.openings);
  linked_[hello.node] = hello.node_name;
  report_to(hello.node);
}

void admission::unlinked(node_id node) {
  linked_.erase(node);
}

bool admission::accepts(const paxos::formation_report& report) {
  // A new store takes no cluster from one voter alone, unless it has helped to form that cluster.
  // The voter reports again after this node has chosen.
  if (report.formed && report.pledged != chosen_ && report.pledged != formation_.cluster()
      && !report.voters.contains(self_))
    return false;
  // Each name stands for one store. With two, some voters could form one cluster and some another.
  const auto namesakes = std::count_if(
    linked_.begin(), linked_.end(), [&](const auto& link) { return link.second == report.name; });
  if (namesakes <= 1 || (report.formed && report.pledged == chosen_))
    return true;
  ++dropped_;
  out_.emplace_back(duplicate_name{report.name});
  return false;
}

void admission::step(const paxos::formation_report& report) {
  if (auto why = formation_.seed_conflict(report); !why.empty())
    out_.emplace_back(backups_differ{std::move(why)});
  if (!accepts(report))
    return;
  if (report.formed)
    formed_names_.insert(report.name);
  formation_.step(report);
  // This voter may have stopped repeating its report, and the sender still needs it.
  if (started_ && !report.formed)
    for (const auto& [node, name] : linked_)
      if (name == report.name)
        report_to(node);
}

void admission::join(cluster_id cluster) {
  chosen_ = cluster;
  formation_.join(cluster);
  report_to_all();
}

void admission::voters_are(const paxos::configuration& voters) {
  formation_.heard_voters(voters);
  gate_.voters_are(voters);
}

void admission::reject(reject_store order) {
  if (!std::exchange(rejected_, true))
    out_.emplace_back(voter_order{std::move(order)});
}

std::optional<time_point> admission::next_wake() const {
  if (retired_ || (started_ && formed_names_.size() + 1 >= initial_voters_))
    return std::nullopt;
  return next_report_;
}

void admission::tick(time_point now) {
  if (const auto due = next_wake(); !due || now < *due)
    return;
  next_report_ = now + report_every;
  report_to_all();
  if (started_ || formation_.state() != paxos::formation::phase::formed)
    return;
  // The voters that have to see this opening need not be in the node's list.
  for (const auto& member : paxos::position_of(*state_, formation_.voters()).voters.members)
    if (member.id != self_ && !member.address.empty())
      out_.emplace_back(call_address{member.address});
}

std::vector<join_effect> admission::take_output(time_point now) {
  if (auto writes = formation_.take_writes(); !writes.empty())
    out_.emplace_back(voter_order{store_formation{std::move(writes)}});
  const admission_status status{formation_.state(), formation_.cluster(), formation_.waiting_for(),
                                formation_.dropped() + dropped_};
  if (std::exchange(last_status_, status) != status)
    out_.emplace_back(voter_order{status});
  if (status.phase == paxos::formation::phase::formed)
    start_if_allowed(now);
  else if (status.phase == paxos::formation::phase::outsider)
    retire();
  if (auto report = encode(formation_.report()); report != last_report_) {
    last_report_ = std::move(report);
    report_to_all();
  }
  return std::exchange(out_, {});
}

void admission::start_if_allowed(time_point now) {
  if (started_ || rejected_ || (!gate_.open(now) && !canary("RESTARTED_STORES_VOTE_AT_ONCE")))
    return;
  started_ = true;
  auto state = std::exchange(state_, nullptr);
  if (state->seed || !state->formation || !state->formation->formed)
    state = std::make_shared<const paxos::recovered>(formation_.start_state(*state));
  out_.emplace_back(voter_order{
    start_roles{formation_.cluster(), std::move(state), formation_.voters(), formation_.legacy()}});
}

void admission::retire() {
  if (std::exchange(retired_, true))
    return;
  out_.emplace_back(voter_order{retire_roles{
    "the cluster (voters " + names_of(formation_.voters())
    + ") counts on this store, but the store is blank. It has lost its earlier votes, so it "
      "never votes again, and the node continues as a client node. Restart it with an empty data "
      "directory: it then rejoins as a new voter"}});
}

void admission::report_to(node_id node) {
  if (formation_.state() != paxos::formation::phase::outsider)
    out_.emplace_back(send_report{node, formation_.report()});
}

void admission::report_to_all() {
  for (const auto& [node, name] : linked_)
    report_to(node);
}

} // namespace paxtor::session
