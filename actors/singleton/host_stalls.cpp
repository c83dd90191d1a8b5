// The host finds the instances that make no progress, and says why one may not answer.

#include <algorithm>
#include <functional>

#include <paxtor/error.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/common/boot_clock.hpp"
#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/instance_diagnosis.hpp"
#include "net/caf/runtime/mailbox.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

namespace {

// A pass takes about a second. Unlike a clock, passes do not count a pause of the whole process.
/// By then, the probe has told a series of awaits from a single one.
constexpr std::uint32_t passes_until_why_tells = 4;
constexpr std::uint32_t passes_until_stalled = 11;

constexpr std::size_t max_blocking_keys = 3;

std::uint64_t whole_seconds_since(time_point start) {
  return static_cast<std::uint64_t>(
    std::chrono::floor<std::chrono::seconds>(boot_now() - start).count());
}

/// For instance_traffic::probe. A plain actor's messages are not timed, so this records how long a
/// request would have waited that came with the probe.
std::function<void(bool)> sample_recorder(std::shared_ptr<type_meter> meter, std::string key,
                                          const char* subject, bool in_handler) {
  return
    [meter = std::move(meter), key = std::move(key), subject, in_handler,
     began = net::deadline_now(), handler = std::make_shared<duration>()](bool is_behind_backlog) {
      const auto waited = net::deadline_now() - began;
      // The first mark to be reached follows the handler that was running.
      if (in_handler && *handler == duration::zero())
        *handler = waited;
      if (is_behind_backlog)
        meter->record_slow(key, subject, {.mailbox = waited - *handler, .handler = *handler});
    };
}

} // namespace

void host_actor::probe_member(const instance& running, const caf::strong_actor_ptr& member,
                              net::instance_traffic& traffic, silence& silent) const {
  const bool is_child = member != running.actor;
  if (!traffic.is_probing())
    silent = {};
  if (++silent.passes == 1)
    silent.since = boot_now();
  silent.awaits = net::waits_for_message(member);
  silent.in_handler = !silent.awaits
                      && (net::runs_handler(*member->get())
                          || (!is_child && running.limit && running.limit->is_in_turn()));
  if (traffic.is_probing() || (running.durable && !is_child))
    return traffic.probe(member);
  traffic.probe(
    member, sample_recorder(durable_start_.meters->at(running.meter->type()), running.state->key(),
                            is_child ? "a sample of a child" : "a sample", silent.in_handler));
}

bool host_actor::look_at_children(int most) {
  auto page = children_of_instances(system(), next_child_, most);
  for (auto& [root, child] : page.children) {
    const auto running = instances_.find(root);
    // A child that is blocked is idle, or holds up a survey with an `.await`.
    if (running != instances_.end() && !net::has_ended(child.get())
        && (!net::waits_for_message(child)
            || (host_.is_surveyed(root) && running->second.waits_for_children()))) {
      auto& busy = running->second.busy_children[child->id()];
      busy.is_seen = true;
      probe_member(running->second, child, *busy.traffic, busy.silent);
    }
    const net::guest last{std::move(child)};
  }
  next_child_ = page.next;
  return !next_child_.valid();
}

std::optional<stalled_key> host_actor::stall_of(const instance& running, std::uint32_t passes) {
  std::optional<stalled_key> first;
  const auto consider = [&](const net::instance_traffic& traffic, const silence& silent,
                            bool is_child) {
    if (silent.passes < passes || !traffic.is_probing())
      return;
    stalled_key stall{running.state->key(), whole_seconds_since(silent.since), silent.in_handler,
                      is_child};
    if (!first || stall.comes_before(*first))
      first = std::move(stall);
  };
  consider(*running.traffic, running.silent, false);
  for (const auto& [id, child] : running.busy_children)
    consider(*child.traffic, child.silent, true);
  return first;
}

void host_actor::report_stall(const instance& running) {
  const auto report = [&](const net::instance_traffic& traffic, const silence& silent,
                          session::stall_cause cause) {
    if (silent.passes < passes_until_why_tells || !traffic.is_probing())
      return;
    host_.on_stalled(boot_now(), local_actor_id{running.actor->id()}, silent.since, cause);
  };
  // An instance that only waits for a thread will go on.
  if (running.silent.awaits)
    report(*running.traffic, running.silent, session::stall_cause::await);
  else if (running.silent.in_handler)
    report(*running.traffic, running.silent, session::stall_cause::handler);
  // Until then the instance has a backlog, which a stalled child must not cut short.
  if (running.waits_for_children())
    for (const auto& [id, child] : running.busy_children)
      report(*child.traffic, child.silent, session::stall_cause::child);
}

void host_actor::look_for_stall(instance& running) {
  auto& traffic = *running.traffic;
  if (running.limit && running.state->group() != 0)
    running.limit->count_children();
  // Before the probe, which wakes the actor.
  const bool is_blocked = net::waits_for_message(running.actor);
  const bool has_work = !is_blocked || traffic.has_open_requests()
                        || host_.is_surveyed(local_actor_id{running.actor->id()})
                        || (running.limit && running.limit->has_unhandled())
                        || (traffic.is_probing() && traffic.arrivals() > 0);
  if (has_work)
    probe_member(running, running.actor, traffic, running.silent);
  else
    running.silent = {};
  std::erase_if(running.busy_children, [](const auto& child) { return !child.second.is_seen; });
  for (auto& [id, child] : running.busy_children)
    child.is_seen = false;
  report_stall(running);
  const auto stall = stall_of(running, passes_until_stalled);
  const bool was_stalled = std::exchange(running.is_stalled, stall.has_value());
  if (was_stalled && !stall)
    log_.info("a stalled singleton goes on", {{"name", running.state->key()}});
  if (!stall)
    return;
  if (!was_stalled)
    new_stalls_.insert(new_stalls_.end(), local_actor_id{running.actor->id()});
  auto& keys = stalled_[running.meter->type()];
  keys.insert(std::ranges::upper_bound(keys, *stall, &stalled_key::comes_before), *stall);
  keys.resize(std::min(keys.size(), max_busy_keys));
}

void host_actor::publish_stalls() {
  blocking_keys_.clear();
  for (const auto& [type, keys] : stalled_)
    for (const auto& stall : keys)
      if (stall.in_handler && blocking_keys_.size() < max_blocking_keys)
        blocking_keys_.push_back(shortened(stall.key));
  // If the scheduler has no free thread, all instances stall. The log names only the listed ones.
  for (const auto id : std::exchange(new_stalls_, {})) {
    const auto known = instances_.find(id);
    if (known == instances_.end())
      continue;
    const auto& running = known->second;
    const auto& key = running.state->key();
    if (std::ranges::count(stalled_[running.meter->type()], key, &stalled_key::key) > 0)
      log_.warn("a singleton is stalled: see paxtor why",
                {{"name", key}, {"why", describe_stall(running)}});
  }
  for (const auto& [type, meter] : *durable_start_.meters)
    meter->set_stalled(std::exchange(stalled_[type], {}));
}

std::string host_actor::describe_stall(const instance& running) const {
  const auto stall = stall_of(running, passes_until_why_tells);
  if (!stall)
    return {};
  auto text = std::string{stall->in_child ? "a child that it has adopted" : "it"}
              + " has made no progress for " + std::to_string(stall->seconds) + " s, because ";
  if (stall->in_handler)
    text += "a handler does not return";
  else if (!stall->in_child && net::waits_for_message(running.actor))
    text += "it awaits a reply";
  else if (blocking_keys_.empty())
    text += "a handler does not return, or no thread is free";
  else
    text += "no thread is free, or a handler does not return; keys whose handlers block a thread: "
            + join_text(blocking_keys_, ", ");
  const auto& traffic = *running.traffic;
  if (const auto waiting = std::max(traffic.open_requests(), traffic.arrivals());
      waiting > 0 && !stall->in_child)
    text += "; messages that wait: at least " + std::to_string(waiting);
  return text;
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
  if (const auto waits = host_.describe_hand_over(running->first, reading_of(running->second));
      !waits.empty())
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
