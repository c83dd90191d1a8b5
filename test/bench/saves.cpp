/// What a durable singleton costs: requests that change its state, and requests that read it.

#include <algorithm>
#include <future>
#include <vector>

#include "test/bench/bench.hpp"
#include "test/bench/timed_load.hpp"
#include "test/support/processes/durable_counter.hpp"

namespace paxtor::tools {

namespace {

/// `count` callers share the counters evenly.
template <class Atom>
nlohmann::json run_callers(client& node, const std::vector<caf::actor>& counters, int count,
                           milliseconds time, request_kind kind = request_kind::plain) {
  const auto ask = [api = node.api(), counters, kind](caf::event_based_actor* self,
                                                      std::uint64_t caller, std::uint64_t,
                                                      const closed_loop::on_answer& done) {
    const auto& counter = counters[caller % counters.size()];
    const auto on_count = [done](std::int64_t, const std::string&) { done({}); };
    const auto on_error = [done](const caf::error& why) { done(why); };
    if (kind == request_kind::once)
      api.request_once(self, counter, save_patience, Atom::value).then(on_count, on_error);
    else
      self->request(counter, caf::infinite, Atom::value).then(on_count, on_error);
  };
  return run_timed_load(node, count, time, ask);
}

/// Starts the counter if need be.
caf::expected<std::int64_t> count_of(client& node, const caf::actor& counter) {
  std::promise<caf::expected<std::int64_t>> count;
  auto result = count.get_future();
  node.system().spawn([&](caf::event_based_actor* self) {
    self->request(counter, save_patience, get_atom::value)
      .then([&](std::int64_t value, const std::string&) { count.set_value(value); },
            [&](const caf::error& error) { count.set_value(error); });
  });
  return result.get();
}

caf::actor counter_named(client& node, const std::string& type, int row, int number) {
  return node.api().name(nlohmann::json{"bench", node.options().name, type, row, number}, type);
}

template <class Atom>
auto order_counter(client& node, const caf::actor& counter) {
  return await<bool>(node.system(), save_patience, [&](caf::event_based_actor* self) {
    return self->request(counter, save_patience, Atom::value);
  });
}

struct compared_side {
  const char* field;
  caf::actor counter;
};

/// The median times of two kinds of requests and of their ratio, from blocks that alternate.
template <class FirstAtom, class SecondAtom>
nlohmann::json compare_in_turn(client& node, const compared_side& first,
                               const compared_side& second, milliseconds time) {
  constexpr int blocks = 10;
  samples of_first;
  samples of_second;
  samples ratio;
  for (int i = 0; i < blocks; ++i) {
    const double first_us =
      run_callers<FirstAtom>(node, {first.counter}, 1, time / blocks / 2)["p50_us"];
    const double second_us =
      run_callers<SecondAtom>(node, {second.counter}, 1, time / blocks / 2)["p50_us"];
    if (std::min(first_us, second_us) <= 0)
      continue; // The machine stood still.
    of_first.add(first_us);
    of_second.add(second_us);
    ratio.add(second_us / first_us);
  }
  return {{first.field, of_first.percentile(0.5)},
          {second.field, of_second.percentile(0.5)},
          {"ratio", ratio.percentile(0.5)}};
}

} // namespace

nlohmann::json bench_saves(client& node, const std::string& type, int singletons, int callers,
                           milliseconds time, request_kind kind,
                           const std::vector<pid_t>& processes) {
  std::vector<caf::actor> counters;
  for (int i = 0; i < singletons; ++i) {
    counters.push_back(
      counter_named(node, type, singletons + callers + (kind == request_kind::once ? 1000 : 0), i));
    if (const auto started = count_of(node, counters.back()); !started)
      return {{"skipped", describe(started.error())}};
  }
  const cost_meter cost{node, processes};
  auto row = run_callers<inc_atom>(node, counters, callers, time, kind);
  cost.add_to(row);
  std::int64_t counted = 0;
  for (const auto& counter : counters) {
    const auto count = count_of(node, counter);
    counted += count ? *count : 0;
    // The cluster may be one that goes on.
    std::ignore = order_counter<passivate_atom>(node, counter);
  }
  if (counted != row["answered"] && !row.contains("error"))
    row["error"] = "the counts are not the number of requests that were answered";
  return row;
}

nlohmann::json bench_reads(client& node, const std::string& durable_type,
                           const std::string& plain_type, milliseconds time) {
  const auto durable = counter_named(node, durable_type, 0, 0);
  const auto plain = counter_named(node, plain_type, 0, 0);
  for (const auto& counter : {durable, plain})
    if (const auto started = count_of(node, counter); !started)
      return {{"skipped", describe(started.error())}};
  return compare_in_turn<get_atom, get_atom>(node, {"plain_us", plain}, {"durable_us", durable},
                                             time);
}

nlohmann::json bench_structs(client& node, const std::string& type, milliseconds time,
                             const std::vector<pid_t>& processes) {
  const auto large = counter_named(node, type, 1, 2);
  if (const auto added = order_counter<add_structs_atom>(node, large); !added)
    return {{"skipped", describe(added.error())}};
  const cost_meter cost{node, processes};
  auto row = run_callers<inc_atom>(node, {large}, 1, time);
  cost.add_to(row);
  std::ignore = order_counter<passivate_atom>(node, large);
  return row;
}

nlohmann::json bench_rows(client& node, const std::string& type, milliseconds time) {
  const auto small = counter_named(node, type, 1, 0);
  const auto large = counter_named(node, type, 1, 1);
  for (int mib = 0; mib < 10; ++mib)
    if (const auto added = order_counter<add_rows_atom>(node, large); !added)
      return {{"skipped", describe(added.error())}};
  auto row =
    compare_in_turn<inc_atom, change_row_atom>(node, {"struct_us", small}, {"row_us", large}, time);
  for (const auto& counter : {small, large})
    std::ignore = order_counter<passivate_atom>(node, counter);
  return row;
}

} // namespace paxtor::tools
