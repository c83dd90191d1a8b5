#pragma once

/// \file
/// Catches the first crash of this process, and holds it back until it is reported (R9).

#include <functional>
#include <thread>

#include "net/caf/runtime/running_actor.hpp"

namespace paxtor::actors {

struct crash_site {
  std::thread::id thread;
  net::running_actor actor;
  /// "SIGSEGV" and the like, or "exit".
  const char* cause = "";
};

/// While a watch lives, the process handles the signals of faults and `abort`, and notices a call
/// of `exit`. If an actor has caused one, its thread waits until the callbacks of all watches have
/// returned, for 2 s at most. Then the signal goes to the action that it had before, with its
/// original context. So handlers of the program, sanitizers and core dumps see the real fault.
class crash_watch {
public:
  /// It runs on another thread, at most once in a process. The heap may be locked or corrupt by
  /// then, so it should first do what needs no allocation.
  using callback = std::function<void(const crash_site&)>;

  /// Throws std::runtime_error if no thread is left.
  explicit crash_watch(callback on_crash);
  ~crash_watch();
  crash_watch(const crash_watch&) = delete;
  crash_watch& operator=(const crash_watch&) = delete;
  crash_watch(crash_watch&&) = delete;
  crash_watch& operator=(crash_watch&&) = delete;

private:
  const callback on_crash_;
};

} // namespace paxtor::actors
