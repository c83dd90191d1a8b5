// A disk whose syncs fail, hang or kill on command: README.md.

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include <dlfcn.h>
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

} // namespace

extern "C" int fsync(int fd) {
  return pass_on("fsync", fd);
}

extern "C" int fdatasync(int fd) {
  return pass_on("fdatasync", fd);
}
