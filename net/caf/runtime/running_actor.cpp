#include "net/caf/runtime/running_actor.hpp"

#include <algorithm>
#include <array>
#include <csignal>
#include <cstddef>
#include <optional>
#include <utility>

#include <poll.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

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

struct signal_stack_place {
  char* start = nullptr;
  std::size_t size = 0;
  /// Not 0: it lies in the thread's own stack, and a guard of this size follows it.
  std::size_t guard_size = 0;
};

constinit thread_local signal_stack_place own_signal_stack;

/// A prepared thread has a value under this key. It is no `thread_local`, because in a library that
/// `dlopen` has loaded, a thread's first look at one allocates. Empty: the process has no key left.
const std::optional<pthread_key_t>& prepared_thread_key() {
  static const auto key = []() -> std::optional<pthread_key_t> {
    pthread_key_t made{};
    return ::pthread_key_create(&made, nullptr) == 0 ? std::optional{made} : std::nullopt;
  }();
  return key;
}

void mark_prepared(bool prepared) {
  if (const auto& key = prepared_thread_key())
    ::pthread_setspecific(*key, prepared ? &key : nullptr);
}

bool is_prepared_for_crash() {
  const auto& key = prepared_thread_key();
  return key && ::pthread_getspecific(*key) != nullptr;
}

#if CAF_VERSION_MAJOR < 1
/// Counted in pauses, so a stall of the whole process does not use up this time.
constexpr int actor_ids_patience_ms = 200;

caf::detail::shared_spinlock& actor_ids_lock(caf::logger& logger);

/// The lock is private, and only an explicit instantiation may name it.
template <auto Lock>
struct actor_ids_lock_access {
  friend caf::detail::shared_spinlock& actor_ids_lock(caf::logger& logger) { return logger.*Lock; }
};
template struct actor_ids_lock_access<&caf::logger::aids_lock_>;

/// CAF 0.17 keeps the ids in a map under a spinlock. A new thread holds it exclusively while it
/// allocates its entry. If that thread has crashed, or waits for the heap's lock that the crashed
/// thread holds, the spinlock is never free again.
caf::actor_id current_actor_id(caf::logger& logger) {
  auto& lock = actor_ids_lock(logger);
  for (int waited = 0; waited < actor_ids_patience_ms; ++waited) {
    if (lock.try_lock_shared()) {
      // It takes the lock again as a reader, and readers do not yield to a waiting writer.
      const auto id = logger.thread_local_aid();
      lock.unlock_shared();
      return id;
    }
    ::poll(nullptr, 0, 1);
  }
  return 0;
}
#else
caf::actor_id current_actor_id(caf::logger& /*logger*/) {
  return caf::logger::thread_local_aid(); // A plain thread-local variable.
}
#endif

bool are_mappings_limited() {
  return std::ranges::any_of(std::array{RLIMIT_AS, RLIMIT_DATA}, [](auto resource) {
    rlimit limit{};
    return ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
  });
}

signal_stack_place map_signal_stack() {
  auto* const start = ::mmap(nullptr, signal_stack_bytes, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (start == MAP_FAILED)
    return {};
  return {static_cast<char*>(start), signal_stack_bytes};
}

/// Takes the far end of this thread's stack, an eighth at most. The thread overflows at the guard.
signal_stack_place borrow_signal_stack() {
  pthread_attr_t attributes;
  if (::pthread_getattr_np(::pthread_self(), &attributes) != 0)
    return {};
  void* lowest = nullptr;
  std::size_t whole = 0;
  ::pthread_attr_getstack(&attributes, &lowest, &whole);
  ::pthread_attr_destroy(&attributes);
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  const auto size = std::min(signal_stack_bytes, whole / 8) / page * page;
  auto* const start = static_cast<char*>(lowest);
  if (std::cmp_less(size, SIGSTKSZ) || ::mprotect(start + size, page, PROT_NONE) != 0)
    return {};
  return {start, size, page};
}

void add_signal_stack() {
  stack_t stack{};
  // A sanitizer or another hook may have set one.
  if (::sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0)
    return;
  // Under any `ulimit -v` or `-d`, a new mapping could take what the heap or the guardian needs.
  own_signal_stack = are_mappings_limited() ? borrow_signal_stack() : map_signal_stack();
  if (own_signal_stack.start == nullptr)
    return;
  stack.ss_sp = own_signal_stack.start;
  stack.ss_flags = 0;
  stack.ss_size = own_signal_stack.size;
  ::sigaltstack(&stack, nullptr);
}

void remove_signal_stack() {
  const auto place = std::exchange(own_signal_stack, {});
  if (place.start == nullptr)
    return;
  if (stack_t stack{}; ::sigaltstack(nullptr, &stack) == 0 && stack.ss_sp == place.start) {
    stack.ss_flags = SS_DISABLE;
    ::sigaltstack(&stack, nullptr);
  }
  if (place.guard_size == 0)
    ::munmap(place.start, place.size);
  else // The C library gives this stack to a later thread.
    ::mprotect(place.start + place.size, place.guard_size, PROT_READ | PROT_WRITE);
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
    mark_prepared(false);
    remove_signal_stack();
  }

private:
  static void prepare() {
    (void)caf::logger::current_logger(); // Its first call on a thread allocates.
    add_signal_stack();
    mark_prepared(true);
  }
};

} // namespace

bool running_actor::belongs_to(caf::actor_system& system) const {
  return logger == &system.logger();
}

void prepare_threads_for_crashes(caf::actor_system_config& config) {
  (void)prepared_thread_key(); // A signal handler must not be its first caller.
  config.add_thread_hook<crash_thread_hook>();
}

bool is_thread_of_caf() {
  return is_prepared_for_crash();
}

running_actor actor_of_this_thread() {
  auto* logger = is_prepared_for_crash() ? caf::logger::current_logger() : nullptr;
  return {logger, logger != nullptr ? current_actor_id(*logger) : 0};
}

} // namespace paxtor::net
