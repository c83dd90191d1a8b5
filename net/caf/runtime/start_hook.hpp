#pragma once

#include <functional>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/thread_hook.hpp>

namespace paxtor::net {

/// Add it with `cfg.add_thread_hook<start_hook>(step)`. Each actor system of that config calls
/// `step` before it makes a module or a thread. By then the program has made all its choices.
class start_hook final : public caf::thread_hook {
public:
  explicit start_hook(std::function<void(caf::actor_system_config&)> step)
      : step_(std::move(step)) {}

  /// The system was given the config to change.
  void init(caf::actor_system& sys) override {
    step_(const_cast<caf::actor_system_config&>(sys.config()));
  }

#if CAF_VERSION_MAJOR < 1
  void thread_started() override {}
#else
  void thread_started(caf::thread_owner /*owner*/) override {}
#endif

  void thread_terminates() override {}

private:
  std::function<void(caf::actor_system_config&)> step_;
};

} // namespace paxtor::net
