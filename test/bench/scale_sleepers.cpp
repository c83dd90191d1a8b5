/// Saved state by the million: whether a voter's memory, a lock, a restart or a singleton's first
/// answer depends on how much of it there is.

#include <algorithm>
#include <atomic>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>

#include <paxtor/admin.hpp>

#include "libpaxtor/base/random.hpp"
#include "test/bench/scale.hpp"
#include "test/support/processes/durable_counter.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

/// So much is imported at a time, by so many actors at most.
constexpr std::int64_t import_window_bytes = std::int64_t{4} << 20U;
constexpr std::int64_t max_importers = 1000;
constexpr std::uint64_t sleepers_woken = 300;
constexpr std::chrono::seconds sleeper_patience{60};
constexpr milliseconds lock_block{250};
constexpr milliseconds save_block{400};
constexpr int saving_singletons = 64;

/// Keys are ordered by their text, so sorted ones all have 16 digits, as most random ones do.
json sleeper_key(std::uint64_t number, bool sorted) {
  constexpr std::uint64_t first_sorted = 1'000'000'000'000'000;
  return json{"sleeper", sorted ? first_sorted + number : generator{number}.next() >> 12U};
}

struct sleeper_import {
  cluster api;
  std::uint64_t count = 0;
  bool sorted = false;
  /// All but its key.
  stored_state state{};
  std::atomic<std::uint64_t> next{0};
  std::atomic<std::uint64_t> done{0};
  std::atomic<errc> error{errc::none};
};

void import_sleepers(caf::event_based_actor* self, const std::shared_ptr<sleeper_import>& all) {
  const auto number = all->next++;
  if (number >= all->count || all->error != errc::none)
    return;
  auto state = all->state;
  state.key = sleeper_key(number, all->sorted).dump();
  admin{all->api}
    .import_state(self, state, {.deadline = sleeper_patience})
    .then(
      [self, all](const save_report&) {
        ++all->done;
        import_sleepers(self, all);
      },
      [all](const caf::error& error) { all->error = code_of(error); });
}

void fill_with_sleepers(scale_run& run) {
  const auto bytes = run.options().state_bytes;
  const auto value =
    json::to_cbor({{"count", 1}, {"padding", std::string(static_cast<std::size_t>(bytes), 'x')}});
  // NOLINTNEXTLINE(modernize-make-shared): an aggregate that cannot be moved.
  const std::shared_ptr<sleeper_import> all{new sleeper_import{run.here().api(), run.size()}};
  all->sorted = run.options().sorted;
  all->state.type = "durable-counter";
  all->state.schema = 1;
  all->state.parts["value"].assign(value.begin(), value.end());
  const auto begin = [&] {
    const auto importers = std::min(import_window_bytes / (bytes + 1), max_importers);
    for (std::int64_t i = 0; i < importers; ++i)
      run.here().system().spawn(import_sleepers, all);
  };
  run.step("imported", 0, begin, [&] {
    if (all->error != errc::none)
      throw std::runtime_error("an import has failed: " + to_string(all->error.load()));
    return all->done.load();
  });
}

/// The time until a counter answers with this count.
template <class Atom>
double time_answer(client& here, const caf::actor& counter, std::int64_t expected) {
  const auto asked = clock::now();
  std::int64_t count = 0;
  caf::scoped_actor self{here.system()};
  self->request(counter, sleeper_patience, Atom::value)
    .receive([&count](std::int64_t value, const std::string&) { count = value; },
             [](const caf::error&) {});
  if (count != expected)
    throw std::runtime_error("a durable counter does not answer with its count");
  return micros(clock::now() - asked);
}

/// Wakes the sleepers of every other number from `first` on.
void wake_sleepers(scale_run& run, std::uint64_t first, const std::string& when) {
  samples woken;
  samples saved;
  const auto step = 2 * std::max<std::uint64_t>(1, run.size() / sleepers_woken / 2);
  for (auto number = first; number < run.size(); number += step) {
    const auto counter =
      run.here().api().name(sleeper_key(number, run.options().sorted), "durable-counter", {},
                            {.labels = {{"scale", "host"}}, .idle_timeout = milliseconds{100}});
    woken.add(time_answer<get_atom>(run.here(), counter, 1));
    saved.add(time_answer<inc_atom>(run.here(), counter, 2));
  }
  run.add_waits("first answer" + when, woken);
  run.add_waits("saved request" + when, saved);
}

struct cluster_speed {
  samples locks;
  /// For each round, the inverse of the rate of saves.
  samples time_per_save;
};

void measure_round(test_cluster& nodes, const std::string& ttl, cluster_speed& speed) {
  const std::string type = "local-durable-counter";
  const auto node = join_test_cluster(
    nodes, ttl, [&type](auto& config) { add_durable_counter(config, type, "bench"); });
  {
    lock_probe chain{*node, json{"scale", "compared"}};
    std::this_thread::sleep_for(lock_block);
    speed.locks.add(chain.take());
  }
  const auto saves = bench_saves(*node, type, saving_singletons, saving_singletons, save_block);
  if (saves.contains("error") || saves.contains("skipped"))
    throw std::runtime_error("the saves have failed: " + saves.dump());
  speed.time_per_save.add(1e6 / std::max(1.0, saves["per_s"].get<double>()));
}

/// The clusters take turns, because a machine's speed drifts by more than they differ.
void compare_with_empty_cluster(scale_run& run) {
  auto& empty_nodes = run.empty_cluster();
  cluster_speed filled;
  cluster_speed empty;
  for (int round = 0; round < run.options().rounds; ++round) {
    measure_round(run.nodes(), run.options().ttl, filled);
    measure_round(empty_nodes, run.options().ttl, empty);
  }
  run.add_waits("one lock", filled.locks);
  run.add_waits("one lock, no state", empty.locks);
  run.add_waits("time per save", filled.time_per_save);
  run.add_waits("time per save, no state", empty.time_per_save);
}

} // namespace

void scale_sleepers(scale_run& run) {
  const bool has_disks = !run.options().store_under.empty();
  if (has_disks)
    run.kill_voters("voters killed, no state");
  fill_with_sleepers(run);
  run.nodes().add_client("host", {"--listen", "127.0.0.1:0", "--labels", "scale=host"});
  wake_sleepers(run, 0, "");
  if (has_disks) {
    run.kill_voters("voters killed");
    wake_sleepers(run, 1, " after that");
  }
  compare_with_empty_cluster(run);
  kill_busy_host(run, "host", run.options().running);
}

} // namespace paxtor::tools
