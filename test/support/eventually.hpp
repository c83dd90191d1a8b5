#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace paxtor::test {

/// Waits until `done` is true, and returns false if it is not within `most`.
inline bool eventually(std::chrono::milliseconds most, const std::function<bool()>& done) {
  const auto end = std::chrono::steady_clock::now() + most;
  while (!done()) {
    if (std::chrono::steady_clock::now() >= end)
      return false;
    std::this_thread::sleep_for(std::chrono::milliseconds{3});
  }
  return true;
}

/// The same, with time enough for a busy machine.
inline bool eventually(const std::function<bool()>& done,
                       std::chrono::milliseconds most = std::chrono::minutes{1}) {
  return eventually(most, done);
}

} // namespace paxtor::test
