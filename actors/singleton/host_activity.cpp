// The host counts what its singletons do.

#include <chrono>
#include <tuple>
#include <utility>

#include "actors/common/boot_clock.hpp"
#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/base/codec.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/telemetry/memory_gauge.hpp"
#include "net/telemetry/process_limits.hpp"

namespace paxtor::actors {

namespace {

constexpr std::chrono::seconds pause_between_passes{1};

/// A pass is cut into slices, so that a million actors do not hold up an order to stop (F1).
constexpr int actors_per_slice = 4096;
constexpr std::chrono::milliseconds pause_between_slices{25};

void log_slow_request(const net::logger& log, const std::string& type, const slow_request& slow) {
  const trace_scope traced{trace_context{slow.trace}};
  const auto warn = [&](const auto&... figure) {
    log.warn("a request was slow", {{"name", slow.key},
                                    {"type", type},
                                    {"request", slow.message},
                                    net::fact{figure.first, figure.second}...});
  };
  std::apply(warn, slow.figures());
}

} // namespace

type_meters make_type_meters(const caf::actor_system& sys, std::chrono::milliseconds slow_after) {
  const auto durable = durable_types(sys);
  type_meters meters;
  for (const auto& type : net::actor_types(sys))
    meters[type] = std::make_shared<type_meter>(type, durable.contains(type), slow_after);
  return meters;
}

void host_actor::count_start_step(const term& name, token grant) {
  starts_began_.try_emplace({name.text(), grant.value}, net::deadline_now());
}

void host_actor::count_initialized(const instance& started) {
  started.meter->record_slow(started.state->key(), "its start",
                             {.start = net::deadline_now() - started.state->start_began()});
}

void host_actor::log_slow_requests() {
  for (const auto& [type, meter] : *durable_start_.meters) {
    const auto period = meter->end_slow_period();
    for (const auto& slow : period.records)
      log_slow_request(log_, type, slow);
    if (period.left_out > 0)
      log_.warn("more requests were slow, and have no record",
                {{"type", type}, {"count", period.left_out}});
  }
}

void host_actor::count_start(instance& started, const std::string& type) {
  started.meter = durable_start_.meters->at(type).get();
  started.meter->count_start();
  const auto began = starts_began_.extract({started.state->key(), started.state->token()});
  started.state->set_start_began(began ? began.mapped() : net::deadline_now());
  if (activity_)
    return;
  activity_.emplace(boot_now());
  delayed_send(this, pause_between_passes, count_atom::value, std::uint64_t{0});
}

void host_actor::count_end(instance& ended, bool passivated) {
  collect_requests(ended);
  ended.meter->count_end(passivated);
}

std::uint64_t host_actor::collect_requests(instance& running) {
  if (running.durable)
    return running.state->handled();
  const auto requests = running.traffic->requests();
  running.meter->count_plain_requests(requests - std::exchange(running.collected, requests));
  return requests;
}

void host_actor::count_slice(local_actor_id first) {
  if (!first.valid() && !look_at_children(actors_per_slice)) {
    delayed_send(this, pause_between_slices, count_atom::value, std::uint64_t{0});
    return;
  }
  auto next = instances_.lower_bound(first);
  for (int done = 0; next != instances_.end() && done < actors_per_slice; ++next, ++done) {
    auto& running = next->second;
    look_for_stall(running);
    activity_->visit(running.meter->type(), running.state->key(), collect_requests(running),
                     running.marks);
  }
  if (next != instances_.end()) {
    delayed_send(this, pause_between_slices, count_atom::value, std::uint64_t{next->first.value});
    return;
  }
  publish_stalls();
  log_slow_requests();
  std::vector<type_activity> totals;
  for (const auto& [type, meter] : *durable_start_.meters)
    if (meter->has_started())
      totals.push_back({.type = type,
                        .durable = meter->durable(),
                        .running = meter->running(),
                        .counts = meter->read(),
                        .stalled = meter->stalled(),
                        .slow = meter->slow_requests()});
  activity_->end_pass(boot_now(), std::move(totals));
  delayed_send(this, pause_between_passes, count_atom::value, std::uint64_t{0});
}

std::string host_actor::encoded_activity() const {
  auto answer = activity_ ? activity_->latest() : host_activity{};
  const auto memory = net::read_memory().value_or(session::memory_reading{});
  answer.memory = {memory.used, memory.room, net::memory_gauge::allowance().is_short()};
  return paxtor::encode(answer);
}

} // namespace paxtor::actors
