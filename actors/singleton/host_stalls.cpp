// The host finds the instances that make no progress, and says why one may not answer.

#include <algorithm>
#include <functional>

#include <paxtor/error.hpp>

#include "actors/common/boot_clock.hpp"
#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/registry/instance_diagnosis.hpp"

namespace paxtor::actors {

namespace {

// A pass takes about a second. Unlike a clock, passes do not count a pause of the whole process.
/// By then, the probe has told a series of awaits from a single one.
constexpr std::uint32_t passes_until_why_tells = 4;
constexpr std::uint32_t passes_until_stalled = 11;

std::uint64_t whole_seconds_since(time_point start) {
  return static_cast<std::uint64_t>(
    std::chrono::floor<std::chrono::seconds>(boot_now() - start).count());
}

} // namespace

void host_actor::look_for_stall(instance& running) {
  auto& traffic = *running.traffic;
  const bool has_work = !net::waits_for_message(running.actor) || traffic.has_open_requests()
                        || (running.limit && running.limit->has_unhandled())
                        || (traffic.is_probing() && traffic.arrivals() > 0);
  if ((!has_work || !traffic.is_probing())
      && std::exchange(running.silent_passes, 0) >= passes_until_stalled)
    log_.info("a stalled singleton goes on", {{"name", running.state->key()}});
  if (!has_work)
    return;
  traffic.probe(running.actor);
  if (++running.silent_passes == 1)
    running.silent_since = boot_now();
  if (running.silent_passes < passes_until_stalled)
    return;
  auto& keys = stalled_[running.meter->type()];
  // If the scheduler has no free thread, all instances stall, and the oldest have caused it.
  if (running.silent_passes == passes_until_stalled && keys.size() < max_busy_keys)
    log_.warn("a singleton is stalled: see paxtor why",
              {{"name", running.state->key()}, {"why", describe_stall(running)}});
  const auto seconds = whole_seconds_since(running.silent_since);
  keys.insert(std::ranges::upper_bound(keys, seconds, std::greater{}, &stalled_key::seconds),
              {running.state->key(), seconds});
  keys.resize(std::min(keys.size(), max_busy_keys));
}

std::string host_actor::describe_stall(const instance& running) {
  const auto& traffic = *running.traffic;
  if (running.silent_passes < passes_until_why_tells || !traffic.is_probing())
    return {};
  const auto waiting = std::max(traffic.open_requests(), traffic.arrivals());
  return "it has made no progress for " + std::to_string(whole_seconds_since(running.silent_since))
         + " s, because "
         + (net::waits_for_message(running.actor)
              ? "it awaits a reply"
              : "a handler does not return, or no thread is free")
         + (waiting > 0 ? "; messages that wait: at least " + std::to_string(waiting) : "");
}

caf::result<std::string> host_actor::diagnose(const term& name, token grant) {
  const auto failures = host_.failures_of(boot_now(), name, grant);
  if (!failures)
    return make_error(errc::not_delivered, "it does not run here");
  registry::instance_diagnosis known{.found = {*failures, {}}};
  const auto running = instances_.find(host_.instance_of(name, grant));
  if (running == instances_.end())
    return registry::encode(known);
  known.found.handlers = running->second.state->failed_handlers();
  known.found.problem = describe_stall(running->second);
  if (const auto waits = describe_hand_over(running->second, name); !waits.empty())
    known.found.problem += (known.found.problem.empty() ? "" : "; ") + waits;
  auto answer = [known, promise = make_response_promise()](const std::string& locks) mutable {
    auto& problem = known.found.problem;
    if (!locks.empty())
      problem += (problem.empty() ? "it waits for the lock " : "; it waits for the lock ") + locks;
    promise.deliver(registry::encode(known));
  };
  request(agent_, std::chrono::seconds{1}, awaited_locks_atom::value, running->first.value)
    .then(answer, [answer](const caf::error&) mutable { answer({}); });
  return caf::delegated<std::string>{};
}

} // namespace paxtor::actors
