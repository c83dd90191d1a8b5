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
         // libuv closes what it made with these unseen, by a bare system call.
         "race:interceptor_epoll_create1$\n"
         "race:interceptor_eventfd$\n"
         "race:interceptor_pipe2$\n";
}

} // extern "C"

#ifdef __SANITIZE_THREAD__

#include <array>

#include <sanitizer/common_interface_defs.h>

/// The first match of a suppression reads the program's debug information, and all threads stand
/// still meanwhile. That can outlast a short lease, so it is done before any node runs.
[[gnu::constructor]] static void read_symbols_early() {
  std::array<char, 256> name{};
  __sanitizer_symbolize_pc(reinterpret_cast<char*>(&read_symbols_early) + 1, "%f", name.data(),
                           name.size());
}

#endif
