#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>

#include <sys/mman.h>
#include <unistd.h>

#include <doctest/doctest.h>

#include "net/telemetry/log.hpp"

namespace test {

/// What this process writes to its log while `action` runs.
inline std::string logged_by(const std::function<void()>& action) {
  struct redirection {
    redirection() { ::dup2(file, STDERR_FILENO); }
    ~redirection() {
      ::dup2(before, STDERR_FILENO);
      ::close(before);
      ::close(file);
    }
    int before = ::dup(STDERR_FILENO);
    int file = ::memfd_create("log", MFD_CLOEXEC);
  } const log;
  paxtor::net::set_level(paxtor::net::level::warn);
  action();
  REQUIRE(paxtor::net::flush_log(std::chrono::seconds{40}));
  std::string text(static_cast<std::size_t>(::lseek(log.file, 0, SEEK_CUR)), '\0');
  REQUIRE(::pread(log.file, text.data(), text.size(), 0) == std::ssize(text));
  return text;
}

} // namespace test
