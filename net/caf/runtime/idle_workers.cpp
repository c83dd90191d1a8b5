#include "net/caf/runtime/idle_workers.hpp"

#include <chrono>
#include <cstddef>

#include <caf/actor_system_config.hpp>
#include <caf/settings.hpp>

#include "net/caf/runtime/start_hook.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

namespace {

/// Each look is at one queue, chosen at random. Nobody wakes a worker for the work in another's
/// queue, so one that gives up too soon leaves a fan-out to a single thread. CAF's defaults make
/// about as many looks.
constexpr std::size_t looks_before_sleep = 100;

/// CAF 1.x waits until now plus the pause even if that is zero, which puts the thread to sleep for
/// the timer's slack. For a time before 1970, libc makes no system call.
constexpr caf::timespan no_pause = -std::chrono::years{200};

void set_idle_options(caf::actor_system_config& cfg) {
  const auto group = option_prefix + "work-stealing";
  if (caf::get_if(&cfg.content, group) != nullptr)
    return;
  // The aggressive phase has no option for its pause.
  cfg.set(group + ".aggressive-poll-attempts", std::size_t{0});
  cfg.set(group + ".moderate-poll-attempts", looks_before_sleep);
  cfg.set(group + ".moderate-steal-interval", std::size_t{1});
  cfg.set(group + ".moderate-sleep-duration", no_pause);
}

} // namespace

void let_idle_workers_sleep(caf::actor_system_config& cfg) {
  cfg.add_thread_hook<start_hook>(set_idle_options);
}

} // namespace paxtor::net
