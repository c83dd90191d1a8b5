#include "actors/node/locked_work.hpp"

#include <thread>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>

#include <paxtor/error.hpp>

#include "actors/common/boot_clock.hpp"
#include "actors/common/locked_calls.hpp"

namespace paxtor::actors {

namespace {

/// Each look is local.
constexpr std::chrono::milliseconds locked_work_interval{2};

void withdraw_locked_calls(const node& leaver) {
  if (const auto agent = leaver.agent())
    caf::anon_send(agent, withdraw_calls_atom::value);
}

} // namespace

void begin_locked_stop(node& leaver, std::chrono::steady_clock::time_point end) {
  auto& calls = leaver.lease().calls();
  const auto now = boot_now();
  calls.excuse(current_lock_call_site().enclosing);
  calls.begin_stop(now, now + std::chrono::ceil<duration>(end - std::chrono::steady_clock::now()));
  withdraw_locked_calls(leaver);
}

void await_running_functions(node& leaver) {
  while (!leaver.leaving() && leaver.lease().calls().has_early_function(boot_now()))
    std::this_thread::sleep_for(locked_work_interval);
}

caf::error finish_locked_work(node& leaver, std::chrono::steady_clock::time_point end, bool exits) {
  if (leaver.leaving())
    return {};
  const auto has_time = [&] { return !leaver.leaving() && std::chrono::steady_clock::now() < end; };
  auto& calls = leaver.lease().calls();
  calls.close();
  withdraw_locked_calls(leaver);
  while (calls.has_open_calls() && has_time())
    std::this_thread::sleep_for(locked_work_interval);
  const bool is_late = calls.has_open_calls();
  const auto unfinished = calls.unfinished_keys();
  // An answer names the worker as its sender, and is the last reference to it. So the worker is
  // destroyed when the caller's handler has returned, or the caller has ended.
  for (const auto& worker : calls.take_ended())
    while (exits && caf::actor_cast<caf::strong_actor_ptr>(worker) && has_time())
      std::this_thread::sleep_for(locked_work_interval);
  if (unfinished.empty())
    return {};
  return make_error(is_late ? errc::timed_out : errc::ownership_lost,
                    std::to_string(unfinished.size()) + " with_lock function(s) had not returned "
                      + (is_late ? "within the grace period: " : "when the node lost its lease: ")
                      + first_lock_keys(unfinished));
}

} // namespace paxtor::actors
