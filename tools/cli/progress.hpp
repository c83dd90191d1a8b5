#pragma once

/// \file
/// Progress reports for commands that may run for a long time.

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>

namespace paxtor::tools {

/// While it lives, prints the current step on stderr at every interval. A command that ends within
/// the first interval prints nothing. It has a thread of its own, so it also reports during a step
/// that is one long call.
class progress_reporter {
public:
  explicit progress_reporter(std::chrono::milliseconds interval = std::chrono::seconds{2});
  ~progress_reporter();
  progress_reporter(const progress_reporter&) = delete;
  progress_reporter& operator=(const progress_reporter&) = delete;

  /// Sets the current step. With a `total`, the report shows a percentage. Without one, it
  /// shows `done` as a number of bytes.
  /// REQUIRES: `name` is a string literal.
  void step(const char* name, std::uint64_t done = 0, std::uint64_t total = 0);

private:
  void run(std::chrono::milliseconds interval);

  std::mutex mutex_;
  std::condition_variable stop_requested_;
  bool stopping_ = false;
  const char* name_ = nullptr;
  std::uint64_t done_ = 0;
  std::uint64_t total_ = 0;
  std::thread thread_;
};

} // namespace paxtor::tools
