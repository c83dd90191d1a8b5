#pragma once

/// \file
/// Makes the product's own calls to the file system fail. faulty_vfs.hpp does that for SQLite's.

#include <csignal>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <sys/resource.h>

namespace paxtor::test {

/// While it lives, `before_call` runs before each open, fopen, fdopen, mkostemp, fsync, fdatasync,
/// rename, unlink, ftruncate, flock, fstatfs and statx, except those of SQLite and the C++ library.
/// If it returns true, the call fails with EIO. Only one may live at a time, and no call may be
/// under way when it ends.
class call_hook {
public:
  using function = std::function<bool(std::string_view call)>;

  explicit call_hook(function before_call);
  ~call_hook();
  call_hook(const call_hook&) = delete;
  call_hook& operator=(const call_hook&) = delete;

private:
  function before_call_;
};

/// Runs `action`, and fails the call that has `calls_before` others before it. Returns the name of
/// that call, or "" if the action made fewer.
std::string with_failing_call(int calls_before, const std::function<void()>& action);

/// While it lives, no file grows beyond `bytes`: a write is cut short there, and the next one
/// fails.
class file_size_limit {
public:
  explicit file_size_limit(std::uint64_t bytes);
  ~file_size_limit();
  file_size_limit(const file_size_limit&) = delete;
  file_size_limit& operator=(const file_size_limit&) = delete;

private:
  rlimit limit_before_{};
  sighandler_t handler_before_;
};

} // namespace paxtor::test
