#include "test/sim/old_log.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "libpaxtor/paxos/formation.hpp"
#include "libpaxtor/session/voter/replay.hpp"
#include "test/sim/guardian.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

namespace {

/// Plays the leader and the nodes of the earlier release. Each entry has a slot of its own.
class old_cluster {
public:
  old_cluster(sim_context& all, const process_list& processes, ballot epoch, generator random)
      : all_(all), processes_(processes), epoch_(epoch), random_(random) {}

  [[nodiscard]] std::vector<paxos::batch> play() && {
    (void)add({paxos::entry_kind::epoch, encode(epoch_)});
    const bool founded_at_its_level = all_.how.old_level != 0 && random_.chance(50);
    if (founded_at_its_level) {
      set_level();
      (void)add({paxos::entry_kind::begin, encode(index{random_.below(1'000'000)})});
    }
    for (const auto& home : processes_)
      if (nodes_.empty() || random_.chance(60))
        open_session(*home);
    const auto raised_at = random_.below(all_.how.old_slots);
    for (unsigned i = 0; i < all_.how.old_slots; ++i) {
      if (i == raised_at && all_.how.old_level != 0 && !founded_at_its_level)
        set_level();
      work(nodes_[random_.below(nodes_.size())]);
    }
    return std::move(slots_);
  }

private:
  struct old_node {
    session_id session;
    std::uint64_t commands = 0;
    std::uint64_t actors = 0;

    [[nodiscard]] registry::origin next_origin() {
      ++commands;
      return {session, seq{commands}, seq{commands}};
    }
  };

  registry::outcome add(const paxos::entry& entry) {
    slots_.push_back(paxos::make_batch({entry}));
    last_ = paxos::index_after(last_, entry);
    registry::outcome out;
    (void)session::apply_entry(state_, {last_, slot{slots_.size()}, entry}, out);
    return out;
  }

  registry::outcome submit(const registry::command& command) {
    return add({paxos::entry_kind::command, encode(command)});
  }

  void set_level() {
    (void)submit(
      registry::set_level{all_.how.old_level, epoch_, false, session::logged_ms(all_.how.ttl)});
  }

  void open_session(process& home) {
    registry::open_session wish;
    wish.node = random_.make_id<node_id>();
    wish.name = node_name(home.number());
    wish.endpoint = address_of(home.number());
    wish.types = {"t0", "t1", "t2"};
    const auto secret = make_secret(random_);
    wish.seal = sha256(secret);
    home.had_life({wish.node, secret});
    (void)submit(wish);
    nodes_.push_back({session_id{last_.value}});
  }

  void work(old_node& node) {
    const auto kind = random_.below(100);
    if (kind < 45 || node.actors == 0)
      acquire(node);
    else if (kind < 65)
      put(node);
    else if (kind < 80)
      start_singleton(node);
    else if (kind < 98)
      (void)submit(registry::owner_exited{node.next_origin(), node.session,
                                          local_actor_id{random_.between(1, node.actors)}, "done"});
    else
      (void)submit(registry::expire_session{node.session, epoch_});
  }

  void acquire(old_node& node) {
    registry::acquire wish;
    wish.from = node.next_origin();
    wish.actor = local_actor_id{++node.actors};
    // Strict locks stay until somebody proves their end, so most have keys that no actor wants.
    const bool strict = random_.chance(30);
    wish.kind = strict ? ownership::strict : ownership::bounded;
    wish.keys = {lock_key(random_.below(std::uint64_t{all_.how.keys} * (strict ? 8 : 1)))};
    (void)submit(wish);
  }

  void put(old_node& node) {
    registry::put entry{node.next_origin(),
                        kept_bucket,
                        lock_key(random_.below(all_.how.keys)),
                        "\"old " + to_string(last_) + "\"",
                        {}};
    if (random_.chance(40)) {
      entry.bucket = owned_bucket;
      entry.owner = ++node.actors;
    } else {
      all_.clusters.current().puts.offered(entry.key.text(), entry.value);
    }
    (void)submit(entry);
  }

  void start_singleton(old_node& caller) {
    const auto number = random_.below(all_.how.names);
    const auto out =
      submit(registry::resolve{caller.next_origin(), singleton_name(number), spec_of(number)});
    for (const auto& told : out.effects) {
      auto& host = *std::ranges::find(nodes_, told.session, &old_node::session);
      for (const auto& effect : told.effects)
        if (const auto* order = std::get_if<registry::start_singleton>(&effect);
            order != nullptr && random_.chance(80))
          (void)submit(registry::started{host.next_origin(), order->name, order->grant,
                                         local_actor_id{++host.actors}});
    }
  }

  sim_context& all_;
  const process_list& processes_;
  ballot epoch_;
  generator random_;
  registry::machine state_;
  index last_;
  std::vector<old_node> nodes_;
  std::vector<paxos::batch> slots_;
};

paxos::write_snapshot old_snapshot(const std::vector<paxos::batch>& slots, slot upto,
                                   const paxos::configuration& voters) {
  session::replay log{std::nullopt};
  while (log.upto() < upto)
    log.apply(slots[log.upto().value]);
  return {upto, log.last(), voters, log.state().image()};
}

/// Runs that join have no stores at first.
void form_old_stores(sim_context& all, const process_list& processes, generator random) {
  paxos::write_formation formation{{}, {}, true};
  for (process_number i = 0; i < all.how.voters; ++i) {
    processes[i]->give_store(random.make_id<voter_id>());
    formation.voters.members.push_back({processes[i]->store_id(), node_name(i), address_of(i)});
  }
  formation.cluster = paxos::cluster_of(formation.voters);
  for (process_number i = 0; i < all.how.voters; ++i) {
    processes[i]->had_stored({{}, {formation}});
    // The first releases have noted no level.
    if (random.chance(70))
      processes[i]->remember_leases({session::logged_ms(all.how.ttl), all.how.old_level});
  }
}

} // namespace

void write_old_log(sim_context& all, const process_list& processes, generator random) {
  if (all.how.joins)
    form_old_stores(all, processes, random.fork());
  const auto voters = all.how.voters;
  const auto leader = random.below(voters);
  const ballot epoch{1, processes[leader]->store_id()};
  auto& cluster = all.clusters.current();
  cluster.log.old_log_has(epoch);
  const auto slots = old_cluster{all, processes, epoch, random.fork()}.play();

  // The leader has all slots. A majority lacks the last one at most, so that one may be undecided.
  std::vector<std::uint64_t> lengths;
  for (std::size_t i = 0; i < voters; ++i) {
    const auto missing = random.below(i < cluster.founders.majority() ? 2 : slots.size());
    lengths.push_back(slots.size() - (i == 0 ? 0 : missing));
    paxos::write accepted{{}, {paxos::write_promise{epoch}}};
    for (std::uint64_t at = 0; at < lengths.back(); ++at)
      accepted.ops.emplace_back(paxos::write_accepted{slot{at + 1}, {epoch, slots[at]}});
    processes[(leader + i) % voters]->had_stored(std::move(accepted));
  }
  for (std::size_t i = 0; i < voters; ++i) {
    if (random.chance(50))
      continue;
    const slot upto{random.between(1, std::min(lengths[i], cluster.agreement.chosen_upto().value))};
    const paxos::write_truncate cut{slot{random.between(1, upto.value)}};
    processes[(leader + i) % voters]->had_stored(
      {{}, {old_snapshot(slots, upto, cluster.founders), cut}});
  }

  // What the old cluster has decided, it has answered.
  cluster.log.reads().told(cluster.log.last());
  for (std::uint64_t number = 0; number < all.how.keys; ++number)
    if (const auto kept =
          cluster.log.state().ask(registry::query_get{kept_bucket, lock_key(number)}))
      all.judge.hear(cluster.puts.stored(lock_key(number).text(), kept->value));
  ++all.counts.old_logs;
}

} // namespace paxtor::sim
