#include "test/unit/failing_calls.hpp"

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <utility>

#include <dlfcn.h>
#include <sys/types.h>

namespace paxtor::test {

namespace {

std::atomic<const call_hook::function*> active_call_hook{nullptr};

bool call_fails(const char* name, const void* caller) {
  const auto* hook = active_call_hook.load();
  if (hook == nullptr)
    return false;
  Dl_info library{};
  const std::string_view file = ::dladdr(caller, &library) != 0 ? library.dli_fname : "";
  for (const auto* foreign : {"libsqlite3", "libstdc++", "libc++"})
    if (file.find(foreign) != std::string_view::npos)
      return false;
  return (*hook)(name);
}

/// Returns `failure`, or calls the C library's function.
template <class Result, class... Args>
Result call_or_fail(const char* name, const void* caller, Result failure, Args... args) {
  if (call_fails(name, caller)) {
    errno = EIO;
    return failure;
  }
  return reinterpret_cast<Result (*)(Args...)>(::dlsym(RTLD_NEXT, name))(args...);
}

} // namespace

// The labels make these take the place of the C library's functions, however its headers declare
// those.
int hooked_open(const char* path, int flags, mode_t mode) __asm__("open");
std::FILE* hooked_fopen(const char* path, const char* mode) __asm__("fopen");
std::FILE* hooked_fdopen(int fd, const char* mode) __asm__("fdopen");
int hooked_mkostemp(char* pattern, int flags) __asm__("mkostemp");
int hooked_fsync(int fd) __asm__("fsync");
int hooked_fdatasync(int fd) __asm__("fdatasync");
int hooked_rename(const char* from, const char* to) __asm__("rename");
int hooked_unlink(const char* path) __asm__("unlink");
int hooked_ftruncate(int fd, off_t size) __asm__("ftruncate");
int hooked_flock(int fd, int operation) __asm__("flock");
int hooked_fstatfs(int fd, void* out) __asm__("fstatfs");
int hooked_statx(int fd, const char* path, int flags, unsigned mask, void* out) __asm__("statx");

int hooked_open(const char* path, int flags, mode_t mode) {
  return call_or_fail("open", __builtin_return_address(0), -1, path, flags, mode);
}

std::FILE* hooked_fopen(const char* path, const char* mode) {
  return call_or_fail<std::FILE*>("fopen", __builtin_return_address(0), nullptr, path, mode);
}

std::FILE* hooked_fdopen(int fd, const char* mode) {
  return call_or_fail<std::FILE*>("fdopen", __builtin_return_address(0), nullptr, fd, mode);
}

int hooked_mkostemp(char* pattern, int flags) {
  return call_or_fail("mkostemp", __builtin_return_address(0), -1, pattern, flags);
}

int hooked_fsync(int fd) {
  return call_or_fail("fsync", __builtin_return_address(0), -1, fd);
}

int hooked_fdatasync(int fd) {
  return call_or_fail("fdatasync", __builtin_return_address(0), -1, fd);
}

int hooked_rename(const char* from, const char* to) {
  return call_or_fail("rename", __builtin_return_address(0), -1, from, to);
}

int hooked_unlink(const char* path) {
  return call_or_fail("unlink", __builtin_return_address(0), -1, path);
}

int hooked_ftruncate(int fd, off_t size) {
  return call_or_fail("ftruncate", __builtin_return_address(0), -1, fd, size);
}

int hooked_flock(int fd, int operation) {
  return call_or_fail("flock", __builtin_return_address(0), -1, fd, operation);
}

int hooked_fstatfs(int fd, void* out) {
  return call_or_fail("fstatfs", __builtin_return_address(0), -1, fd, out);
}

int hooked_statx(int fd, const char* path, int flags, unsigned mask, void* out) {
  return call_or_fail("statx", __builtin_return_address(0), -1, fd, path, flags, mask, out);
}

call_hook::call_hook(function before_call) : before_call_(std::move(before_call)) {
  active_call_hook = &before_call_;
}

call_hook::~call_hook() {
  active_call_hook = nullptr;
}

std::string with_failing_call(int calls_before, const std::function<void()>& action) {
  std::string failed;
  const call_hook hook{[&](std::string_view call) {
    if (calls_before-- != 0)
      return false;
    failed = call;
    return true;
  }};
  action();
  return failed;
}

file_size_limit::file_size_limit(std::uint64_t bytes)
    : handler_before_(std::signal(SIGXFSZ, SIG_IGN)) {
  ::getrlimit(RLIMIT_FSIZE, &limit_before_);
  const rlimit limit{bytes, limit_before_.rlim_max};
  ::setrlimit(RLIMIT_FSIZE, &limit);
}

file_size_limit::~file_size_limit() {
  ::setrlimit(RLIMIT_FSIZE, &limit_before_);
  (void)std::signal(SIGXFSZ, handler_before_);
}

} // namespace paxtor::test
