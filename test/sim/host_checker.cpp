#include "test/sim/host_checker.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <variant>

#include "test/sim/cases.hpp"

namespace paxtor::sim {

namespace {

verdict wrong_if(bool broken, const term& name, const char* text) {
  return broken ? verdict{wrong("a singleton's life", name.text() + text)} : verdict{};
}

} // namespace

void host_checker::spawned(time_point now, const term& name, token grant, local_actor_id id,
                           const session::singleton_times& times) {
  auto& hosted = all_[{name, grant}];
  if (!hosted.first_instance.valid())
    hosted.first_instance = id;
  hosted.times = times;
  hosted.spawned_at = hosted.received_at = now;
  hosted.open_requests = 0;
  instances_.emplace(id, singleton_key{name, grant});
}

void host_checker::spawn_failed(time_point now, const term& name, token grant) {
  if (const auto known = all_.find({name, grant}); known != all_.end()) {
    ++known->second.failures;
    known->second.failed_at = now;
  }
}

void host_checker::received(time_point now, local_actor_id id) {
  of(id).received_at = now;
  ++of(id).open_requests;
}

void host_checker::answered(local_actor_id id) {
  --of(id).open_requests;
}

void host_checker::alarm_read(local_actor_id id, const session::alarm_reading& alarm) {
  const std::chrono::milliseconds left{static_cast<std::int64_t>(alarm.due_ms - alarm.now_ms)};
  of(id).alarm_in = alarm.due_ms == 0 ? std::nullopt : std::optional<duration>{left};
}

void host_checker::exited(time_point now, local_actor_id id) {
  auto& hosted = of(id);
  hosted.failures = now - hosted.spawned_at >= hosted.times.max_backoff ? 1 : hosted.failures + 1;
  hosted.failed_at = now;
  instances_.erase(id);
}

void host_checker::stopped(local_actor_id first_instance) {
  for (auto& [key, hosted] : all_)
    hosted.stopped = hosted.stopped || hosted.first_instance == first_instance;
}

verdict host_checker::judge_restart(time_point now, const singleton_key& key) const {
  const auto known = all_.find(key);
  if (known == all_.end())
    return {};
  const auto& hosted = known->second;
  if (hosted.stopped || hosted.handing_over_since)
    return wrong_if(true, key.first, " is restarted after it was told to end");
  const auto doubled = hosted.times.min_backoff * (1 << std::min(hosted.failures - 1, 20U));
  return wrong_if(now - hosted.failed_at < std::min(doubled, hosted.times.max_backoff), key.first,
                  " is restarted before its back-off is over");
}

verdict host_checker::judge(time_point now, const session::host_output::any& output) {
  namespace out = session::host_output;
  return std::visit(
    cases{
      [&](const out::load_state& x) {
        if (const auto known = all_.find({x.name, x.grant}); known != all_.end())
          known->second.loads = true;
        return judge_restart(now, {x.name, x.grant});
      },
      [&](const out::spawn& x) {
        const auto known = all_.find({x.order.name, x.order.grant});
        if (known != all_.end() && std::exchange(known->second.loads, false))
          return wrong_if(known->second.stopped, x.order.name, " is restarted after its stop");
        return judge_restart(now, {x.order.name, x.order.grant});
      },
      [&](const out::handing_over& x) {
        auto& hosted = all_.at({x.name, x.grant});
        hosted.handing_over_since = hosted.handing_over_since.value_or(now);
        hosted.is_offered = x.is_offered;
        hosted.is_passivated = x.reason == stop_reason::idle || x.reason == stop_reason::retire;
        const auto idle = limits_.capacity == 0
                            ? hosted.times.idle_timeout
                            : std::min({hosted.times.idle_timeout, limits_.idle_when_full,
                                        limits_.idle_in_spare_room});
        if (x.reason == stop_reason::idle && hosted.alarm_in && *hosted.alarm_in <= idle)
          return wrong_if(true, x.name, " is passivated, but its alarm is near");
        return wrong_if(x.reason == stop_reason::idle
                          && (idle == duration::zero() || now - hosted.received_at < idle
                              || hosted.open_requests > 0),
                        x.name, " is passivated, but is not idle");
      },
      [&](const out::declined& x) {
        if (const auto known = all_.find({x.name, x.grant});
            known != all_.end() && x.offer.valid()
            && std::exchange(known->second.is_offered, false))
          known->second.handing_over_since.reset();
        lossless_.erase(x.instance);
        return verdict{};
      },
      [&](const out::peer_timed_out& x) {
        auto& hosted = all_.at({x.name, x.grant});
        if (hosted.is_offered)
          return wrong_if(true, x.name, " is moved by an offer before a node has let go");
        hosted.peer_timed_out = true;
        if (hosted.is_passivated)
          return wrong_if(now < hurries_from_, x.name, " is passivated before a node has let go");
        return wrong_if(now < hurries_from_
                          && now - hosted.handing_over_since.value_or(now) < limits_.peer_timeout,
                        x.name, " is taken from a node before its time is up");
      },
      [&](const out::ask_to_exit& x) {
        const auto& hosted = of(x.instance);
        if (hosted.is_offered && x.requests_open)
          return wrong_if(true, x.name, " is moved by an offer with work left");
        if (!hosted.peer_timed_out)
          lossless_.insert(x.instance);
        return wrong_if(hosted.open_requests > 0 && now < hurries_from_
                          && now - hosted.handing_over_since.value_or(now) < limits_.move_timeout,
                        x.name, " is asked to exit with requests open");
      },
      [&](const out::kill& x) {
        const auto& hosted = of(x.instance);
        if (hosted.is_offered && !hosted.stopped)
          return wrong_if(true, x.name, " is killed by an offer");
        return wrong_if(!hosted.stopped
                          && now - hosted.handing_over_since.value_or(now) < limits_.move_timeout,
                        x.name, " is killed before its time is up");
      },
      [&](const out::ended& x) {
        all_.erase({x.name, x.grant});
        return verdict{};
      },
      [](const auto&) { return verdict{}; },
    },
    output);
}

} // namespace paxtor::sim
