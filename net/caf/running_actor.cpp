#include "net/caf/running_actor.hpp"

#include <csignal>
#include <cstddef>
#include <utility>

#include <sys/mman.h>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/config.hpp>
#include <caf/logger.hpp>
#include <caf/thread_hook.hpp>

namespace paxtor::net {

namespace {

/// The program's own handlers may run there too, and print a stack trace. Only the pages that they
/// touch take memory.
constexpr std::size_t signal_stack_bytes = std::size_t{1} << 20U;

constinit thread_local bool is_prepared_for_crash = false;
constinit thread_local void* own_signal_stack = nullptr;

void add_signal_stack() {
  stack_t stack{};
  // A sanitizer or another hook may have set one.
  if (::sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0)
    return;
  stack.ss_sp = ::mmap(nullptr, signal_stack_bytes, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (stack.ss_sp == MAP_FAILED)
    return;
  own_signal_stack = stack.ss_sp;
  stack.ss_flags = 0;
  stack.ss_size = signal_stack_bytes;
  ::sigaltstack(&stack, nullptr);
}

void remove_signal_stack() {
  if (own_signal_stack == nullptr)
    return;
  if (stack_t stack{}; ::sigaltstack(nullptr, &stack) == 0 && stack.ss_sp == own_signal_stack) {
    stack.ss_flags = SS_DISABLE;
    ::sigaltstack(&stack, nullptr);
  }
  ::munmap(std::exchange(own_signal_stack, nullptr), signal_stack_bytes);
}

class crash_thread_hook final : public caf::thread_hook {
public:
  void init(caf::actor_system& /*system*/) override {}

#if CAF_VERSION_MAJOR < 1
  void thread_started() override {
    prepare();
  }
#else
  void thread_started(caf::thread_owner /*owner*/) override {
    prepare();
  }
#endif

  void thread_terminates() override {
    is_prepared_for_crash = false;
    remove_signal_stack();
  }

private:
  static void prepare() {
    (void)caf::logger::current_logger(); // Its first call on a thread allocates.
    add_signal_stack();
    is_prepared_for_crash = true;
  }
};

} // namespace

bool running_actor::belongs_to(caf::actor_system& system) const {
  return logger == &system.logger();
}

void prepare_threads_for_crashes(caf::actor_system_config& config) {
  config.add_thread_hook<crash_thread_hook>();
}

running_actor actor_of_this_thread() {
  auto* logger = is_prepared_for_crash ? caf::logger::current_logger() : nullptr;
  return {logger, logger != nullptr ? logger->thread_local_aid() : 0};
}

} // namespace paxtor::net
