#include "test/sim/load_trial.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace paxtor::sim {

namespace {

constexpr const char* load_bucket = "load";
constexpr std::size_t load_values = 10;
constexpr std::size_t load_value_bytes = 60'000;

} // namespace

void load_trial::run(moment since) {
  const auto& how = all_.how;
  if (how.shape == delay_shape::long_tail || 4 * how.delay_max > all_.times.heartbeat)
    return;
  // Late messages arrive, and each lease is renewed.
  run_until(std::max(all_.events.now(), since + how.delay_slow) + how.ttl / 2);
  if (all_.judge.closed() || !note_state())
    return;
  ++all_.counts.load_trials;
  auto& writer = *processes_[random_.below(processes_.size())];
  writer_ = &writer;
  silent_since_ = all_.events.now();
  all_.note(writer.number(), writer.name() + " writes and reads much over narrow links");
  throttle(all_.times.heartbeat);
  if (random_.chance(30))
    for (const auto& node : processes_)
      node->disk_slowness = static_cast<unsigned>(how.ttl / how.write_max / 2) + 1;
  // One key, so that the registry's images stay small.
  const auto key = term::from_canonical("0");
  const registry::put command{
    {}, load_bucket, key, '"' + std::string(load_value_bytes, 'v') + '"', {}};
  for (std::size_t i = 0; i < load_values; ++i)
    (void)writer.node().request("a large put", [&](session::node_core& node, time_point now) {
      return node.submit(now, command, {});
    });
  await_answers();
  // F8: no probe can tell whether a relay is slow or has lost the commands.
  const auto repeats = has_used_relay() ? silences_ : 0;
  if (repeats != 0)
    all_.note(repeats, writer.name() + " has waited two ttls for a relay, and may send again");
  for (std::size_t i = 0; i < load_values && !all_.judge.closed(); ++i)
    (void)writer.node().request("a large get", [&](session::node_core& node, time_point now) {
      return node.get_agent().ask(now, registry::query_get{load_bucket, key}, {});
    });
  await_answers();
  check_bytes(repeats);
  throttle({});
  for (const auto& node : processes_)
    node->disk_slowness = 1;
}

bool load_trial::note_state() {
  for (const auto& node : processes_) {
    if (!node->alive() || node->node().leaving() || !node->node().session().valid()
        || (node->votes() && !node->voter().disk_idle())
        || (all_.how.joins && node->joining().has_broken_connection()))
      return false;
    sessions_.push_back(node->node().session());
    if (node->votes() && node->voter().leads())
      leader_ = node.get();
  }
  if (leader_ == nullptr)
    return false;
  epoch_ = leader_->voter().get().state().at;
  return true;
}

void load_trial::throttle(duration per_piece) {
  // Links differ, so that some followers hear of a decision long before they have the value.
  for (const auto& from : processes_)
    for (const auto& to : processes_)
      if (from != to)
        all_.net.throttle(from->number(), to->number(), per_piece / (random_.chance(50) ? 1 : 3));
}

void load_trial::await_answers() {
  const auto end = all_.events.now() + 100 * all_.how.ttl;
  const auto run_while = [&](const auto& waits) {
    while (!all_.judge.closed() && waits()) {
      if (all_.events.now() >= end)
        return fail("the requests were not answered and applied everywhere within 100 ttls");
      run_until(all_.events.now() + all_.times.heartbeat);
      check_state();
    }
  };
  run_while([this] {
    watch_silence();
    return !all_.outcomes.all_answered();
  });
  if (all_.judge.closed())
    return;
  run_while([this, last = leader_->voter().last_index()] {
    return std::ranges::any_of(processes_, [last](const auto& node) {
      return node->votes() && node->voter().last_index() < last;
    });
  });
}

void load_trial::check_state() {
  for (const auto& node : processes_)
    if (!node->alive() || node->node().session() != sessions_[node->number()])
      return fail(node->name() + " has lost its session");
  if (!leader_->voter().leads() || leader_->voter().get().state().at != epoch_)
    fail(leader_->name() + " has lost the leader's role");
}

void load_trial::watch_silence() {
  const auto now = all_.events.now();
  // This looks once a heartbeat, so it sees the last answer late.
  const bool too_long = now - silent_since_ >= 2 * writer_->leases().ttl - all_.times.heartbeat;
  const auto before = std::exchange(answers_, all_.outcomes.completed_count());
  silences_ += too_long ? 1 : 0;
  if (too_long || answers_ != before)
    silent_since_ = now;
}

bool load_trial::has_used_relay() const {
  return writer_ != leader_ && std::ranges::any_of(processes_, [this](const auto& node) {
           return node.get() != leader_
                  && all_.net.bulk_bytes(writer_->number(), node->number()) != 0;
         });
}

void load_trial::check_bytes(std::size_t repeats) {
  if (all_.judge.closed())
    return;
  // A copy that comes after its command was applied is proposed and answered again.
  const auto puts = (1 + repeats) * load_values;
  const auto& voters = leader_->voter().voters();
  for (const auto& node : processes_) {
    // The answer to a put has the value too.
    auto needed = node.get() == writer_ ? puts + load_values : 0;
    if (node->votes() && !voters.contains(node->voter().id()))
      needed += puts;
    // This network also carries the accepts for a voter whose store is lost.
    for (const auto& member : voters.members)
      needed += all_.where.voters.at(member.id) == node->number() ? puts : 0;
    // A relay needs the values that it passes on. Copies among them count against the leader.
    if (node.get() != writer_)
      needed += all_.net.bulk_bytes(node->number(), leader_->number()) / load_value_bytes;
    const auto got = all_.net.bulk_bytes_to(node->number()) / load_value_bytes;
    // A snapshot may bring a value again. If the log is shorter than the load, a voter on a narrow
    // link may need several, and the slots behind each, while its accepts are still on their way.
    const auto again = all_.how.slots_kept < load_values ? load_values - 1 : load_values / 2;
    if (got > needed + again)
      fail(node->name() + " was sent " + std::to_string(got) + " large values, and needed "
           + std::to_string(needed));
  }
}

void load_trial::run_until(moment end) {
  while (!all_.judge.closed() && all_.events.now() < end)
    all_.events.run_next();
}

void load_trial::fail(const std::string& problem) {
  all_.judge.hear(finding{finding_kind::stuck, "load", problem});
}

} // namespace paxtor::sim
