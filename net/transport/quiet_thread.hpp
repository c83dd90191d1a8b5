#pragma once

#include <csignal>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

namespace paxtor::net {

/// Runs `body` on a thread that handles no signal: those are the program's business. Throws
/// std::runtime_error if there is no thread left.
template <class Body>
[[nodiscard]] std::thread quiet_thread(Body body) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  std::thread result;
  try {
    result = std::thread{std::move(body)};
  } catch (const std::system_error& problem) {
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    // Not as it is: `spawn_own_thread` would take it for CAF's own.
    throw std::runtime_error{std::string{"cannot start a thread: "} + problem.what()};
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return result;
}

} // namespace paxtor::net
