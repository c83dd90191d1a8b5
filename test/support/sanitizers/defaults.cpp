/// \file
/// What the sanitizers are told, in every program of a sanitized build: also those that a test
/// starts, whatever their environment. README.md says why each suppression is there.

#define PAXTOR_NOT_SANITIZED __attribute__((no_sanitize("address", "thread", "undefined")))

extern "C" {

PAXTOR_NOT_SANITIZED const char* __asan_default_options() {
  return "detect_stack_use_after_return=1:strict_string_checks=1:check_initialization_order=1:"
         "abort_on_error=0";
}

PAXTOR_NOT_SANITIZED const char* __ubsan_default_options() {
  return "print_stacktrace=1:halt_on_error=1";
}

PAXTOR_NOT_SANITIZED const char* __tsan_default_options() {
  // atexit_sleep_ms: by default a process waits a second before its end for more reports; the tests
  // of the watchdog measure when it ends. report_thread_leaks: the watchdog ends a process whatever
  // its threads are doing; one that has just ended and is about to be joined is no fault.
  return "halt_on_error=1:second_deadlock_stack=1:history_size=5:atexit_sleep_ms=0:"
         "report_thread_leaks=0";
}

PAXTOR_NOT_SANITIZED const char* __lsan_default_suppressions() {
  return "";
}

PAXTOR_NOT_SANITIZED const char* __tsan_default_suppressions() {
  // Only where libcaf itself calls new or delete: what our own code does under libcaf has no such
  // frame on its stack. And opendir takes a number that another thread's socket had, unseen.
  return "race:^caf::scheduler::worker<\n"
         "race:^caf::scheduler::coordinator<\n"
         "race:^caf::detail::double_ended_queue<caf::resumable>::\n"
         "race:closedir$\n"
         "race:write_unordered\n";
}

} // extern "C"

#ifdef __SANITIZE_THREAD__

#include <atomic>
#include <thread>

#include <dlfcn.h>
#include <sys/syscall.h>

extern "C" void __sanitizer_syscall_pre_impl_close(long fd);

/// Stands in for `syscall`, by which libuv closes descriptors, and shows that to ThreadSanitizer.
long seen_syscall(long number, long a, long b, long c, long d, long e, long f) __asm__("syscall");
long seen_syscall(long number, long a, long b, long c, long d, long e, long f) {
  static auto* const go_on = reinterpret_cast<long (*)(long, ...)>(::dlsym(RTLD_NEXT, "syscall"));
  if (number == SYS_close)
    __sanitizer_syscall_pre_impl_close(a);
  return go_on(number, a, b, c, d, e, f);
}

[[gnu::noinline]] static void write_unordered(volatile int& value) {
  value = 1;
}

/// The first match of a suppression reads the program's debug information, and all threads stand
/// still meanwhile. That can outlast a short lease, so this race causes it before any node runs.
[[gnu::constructor]] static void read_symbols_early() {
  // The symbolizer calls the tests' own `open`, whose dlsym must find no earlier error to free.
  (void)::dlsym(RTLD_DEFAULT, "open");
  static volatile int value = 0;
  std::atomic<bool> is_written{false};
  std::thread other{[&is_written] {
    write_unordered(value);
    is_written.store(true, std::memory_order_relaxed);
  }};
  while (!is_written.load(std::memory_order_relaxed))
    std::this_thread::yield();
  write_unordered(value);
  other.join();
}

#endif
