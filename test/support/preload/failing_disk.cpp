// A disk whose syncs fail, hang or kill, and whose reads fail, on command: README.md.

// The fortified headers define read and pread themselves.
#undef _FORTIFY_SOURCE

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace {

using sync_function = int (*)(int);

bool has_fault(const char* variable, int fd, const char* file = "voter.db") {
  const char* switched_on = std::getenv(variable);
  if (switched_on == nullptr || access(switched_on, F_OK) != 0)
    return false;
  char link[64];
  char path[4096];
  std::snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  const auto size = readlink(link, path, sizeof path - 1);
  if (size <= 0)
    return false;
  path[size] = '\0';
  return std::strstr(path, file) != nullptr;
}

void kill_at_fatal_sync(int fd) {
  static std::atomic<long> syncs{0};
  const char* point = std::getenv("PAXTOR_TEST_FATAL_SYNC");
  if (point == nullptr)
    return;
  char* colon = nullptr;
  const auto fatal = std::strtol(point, &colon, 10);
  if (*colon == ':' && has_fault("PAXTOR_TEST_FATAL_DISK", fd, colon + 1) && ++syncs == fatal)
    std::raise(SIGKILL);
}

int pass_on(const char* name, int fd) {
  kill_at_fatal_sync(fd);
  while (has_fault("PAXTOR_TEST_HUNG_DISK", fd))
    usleep(10'000);
  if (has_fault("PAXTOR_TEST_BAD_DISK", fd)) {
    errno = EIO;
    return -1;
  }
  const auto real = reinterpret_cast<sync_function>(dlsym(RTLD_NEXT, name));
  return real(fd);
}

/// Compares inodes, because a file may have two names.
bool is_unreadable(int fd) {
  const char* link = std::getenv("PAXTOR_TEST_UNREADABLE");
  struct stat unreadable {};
  struct stat opened {};
  if (link == nullptr || stat(link, &unreadable) != 0 || fstat(fd, &opened) != 0
      || opened.st_dev != unreadable.st_dev || opened.st_ino != unreadable.st_ino)
    return false;
  char proof[4096];
  std::snprintf(proof, sizeof proof, "%s.failed", link);
  close(creat(proof, 0600));
  return true;
}

template <class... Args>
ssize_t read_or_fail(void* real, int fd, Args... args) {
  const int before = errno;
  const bool fails = is_unreadable(fd);
  errno = fails ? EIO : before;
  return fails ? -1 : reinterpret_cast<ssize_t (*)(int, Args...)>(real)(fd, args...);
}

} // namespace

extern "C" ssize_t read(int fd, void* buffer, size_t size) {
  static void* const real = dlsym(RTLD_NEXT, "read");
  return read_or_fail(real, fd, buffer, size);
}

extern "C" ssize_t pread(int fd, void* buffer, size_t size, off_t offset) {
  static void* const real = dlsym(RTLD_NEXT, "pread");
  return read_or_fail(real, fd, buffer, size, offset);
}

extern "C" ssize_t pread64(int fd, void* buffer, size_t size, off64_t offset) {
  static void* const real = dlsym(RTLD_NEXT, "pread64");
  return read_or_fail(real, fd, buffer, size, offset);
}

extern "C" int fsync(int fd) {
  return pass_on("fsync", fd);
}

extern "C" int fdatasync(int fd) {
  return pass_on("fdatasync", fd);
}
