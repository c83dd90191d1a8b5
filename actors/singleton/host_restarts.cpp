// The host starts singletons again that have failed: host_actor.hpp says why the log does not.

#include <algorithm>
#include <utility>

#include <caf/send.hpp>

#include <paxtor/error.hpp>

#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "net/caf/version.hpp"

namespace paxtor::actors {

bool host_actor::start_again(instance& one, const std::string& reason) {
  if (one.spec.restart != registry::restart_policy::on_failure || one.stopped || one.move.moves())
    return false;
  const std::chrono::milliseconds longest{one.pauses.max_ms};
  // One that has run for as long as the longest pause has recovered.
  if (one.actor && clock::now() - one.since >= longest)
    one.failures = 0;
  auto pause = std::min(std::chrono::milliseconds{one.pauses.min_ms}, longest);
  for (std::uint64_t i = 0; i < one.failures && pause < longest; ++i)
    pause = std::min(pause * 2, longest);
  ++one.failures;
  const net::guest last{std::exchange(one.actor, nullptr)};
  one.front = nullptr;
  one.paused = true;
  log_.warn("singleton failed and will be restarted", {{"name", one.name.text()},
                                                       {"token", one.grant.value},
                                                       {"failures", one.failures},
                                                       {"in_ms", pause.count()},
                                                       {"why", reason}});
  one.failed_with = reason;
  one.next_start = clock::now() + pause;
  delayed_send(this, pause, again_atom::value, one.id, one.failures);
  return true;
}

void host_actor::pause_over(caf::actor_id which, std::uint64_t failures) {
  const auto i = instances_.find(which);
  if (i == instances_.end() || !i->second.paused || i->second.failures != failures)
    return;
  auto& one = i->second;
  if (one.move.moves()) {
    // It moves: once all have let go, there is nobody here to be asked to end.
    if (one.move.may_end())
      forget(which, false, "it was moved while waiting for a restart");
    return;
  }
  one.paused = false;
  ordered_.insert({one.name, one.grant});
  employ({one.name, one.grant, one.spec});
}

void host_actor::revive(instance& one, const made_singleton& what) {
  if (what.problem) {
    const auto why = describe(what.problem);
    if (!start_again(one, why))
      forget(one.id, true, why);
    return;
  }
  one.actor = what.actor;
  one.interface = what.interface;
  one.since = clock::now();
  later_ids_.emplace(one.actor->id(), one.id);
  net::monitor_exit(address(), one.actor);
  log_.info("singleton restarted", {{"name", one.name.text()},
                                    {"actor", one.actor->id()},
                                    {"token", one.grant.value},
                                    {"failures", one.failures}});
  if (one.stopped) {
    kill(one);
    return;
  }
  for (const auto& who : std::exchange(one.asked, {}))
    give(one, who);
  if (one.move.may_end())
    ask_to_end(one);
}

caf::result<std::string> host_actor::failures_of(const term& name, token grant) {
  const auto* one = find(name, grant);
  if (one == nullptr)
    return make_error(errc::not_delivered, "it does not run here");
  const auto recovered =
    one->actor && clock::now() - one->since >= std::chrono::milliseconds{one->pauses.max_ms};
  const auto failures = recovered ? 0 : one->failures;
  const auto left =
    std::chrono::duration_cast<std::chrono::milliseconds>(one->next_start - clock::now());
  singleton_failures result{failures, {}, failures > 0 ? one->failed_with : std::string{}};
  if (one->paused)
    result.restart_in = std::max(left, std::chrono::milliseconds{0});
  return registry::encode(registry::report{std::move(result)});
}

} // namespace paxtor::actors
