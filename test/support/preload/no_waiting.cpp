// An I/O thread must not wait for a disk, a name or a clock: README.md.

#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <string_view>

#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <netdb.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

namespace {

/// The transport's, or CAF's.
thread_local bool is_io_thread = false;

template <class Function>
Function* next(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

void must_not(const char* call, const char* of = "") {
  if (!is_io_thread)
    return;
  // What follows may do all that.
  is_io_thread = false;
  dprintf(STDERR_FILENO, "an I/O thread must not wait: it called %s %s\n", call, of);
  void* frames[64];
  backtrace_symbols_fd(frames, backtrace(frames, 64), STDERR_FILENO);
  abort();
}

/// A file of a disk: no socket, pipe or device, and nothing of /proc.
bool is_file(int fd) {
  struct stat what {};
  struct statfs where {};
  return is_io_thread && fstat(fd, &what) == 0 && S_ISREG(what.st_mode) && fstatfs(fd, &where) == 0
         && where.f_type != PROC_SUPER_MAGIC && where.f_type != SYSFS_MAGIC;
}

int opened(int fd, const char* path) {
  if (fd >= 0 && is_file(fd))
    must_not("open", path);
  return fd;
}

FILE* opened(FILE* file, const char* path) {
  if (file != nullptr)
    opened(fileno(file), path);
  return file;
}

mode_t mode_in(int flags, va_list rest) {
  return (flags & (O_CREAT | O_TMPFILE)) != 0 ? va_arg(rest, mode_t) : mode_t{0};
}

} // namespace

extern "C" int epoll_wait(int fd, epoll_event* events, int most, int timeout) {
  static const auto real = next<decltype(epoll_wait)>("epoll_wait");
  // These loops carry no frames of a node. They read certificates.
  char name[16] = "";
  pthread_getname_np(pthread_self(), name, sizeof(name));
  const std::string_view own{name};
  is_io_thread = own != "paxtor.connect" && own != "paxtor.http" && own != "paxtor-guardian";
  // As the program and its libraries find it: for the test of this file.
  if (std::getenv("PAXTOR_TEST_WAITS") != nullptr)
    reinterpret_cast<decltype(&fsync)>(dlsym(RTLD_DEFAULT, "fsync"))(STDERR_FILENO);
  return real(fd, events, most, timeout);
}

#define PAXTOR_OPENS(name)                                                                         \
  extern "C" int name(const char* path, int flags, ...) {                                          \
    static const auto real = next<int(const char*, int, mode_t)>(#name);                           \
    va_list rest;                                                                                  \
    va_start(rest, flags);                                                                         \
    const auto mode = mode_in(flags, rest);                                                        \
    va_end(rest);                                                                                  \
    return opened(real(path, flags, mode), path);                                                  \
  }
PAXTOR_OPENS(open)
PAXTOR_OPENS(open64)

extern "C" FILE* fopen(const char* path, const char* how) {
  static const auto real = next<decltype(fopen)>("fopen");
  return opened(real(path, how), path);
}

extern "C" FILE* fopen64(const char* path, const char* how) {
  static const auto real = next<decltype(fopen64)>("fopen64");
  return opened(real(path, how), path);
}

extern "C" int fsync(int fd) {
  static const auto real = next<decltype(fsync)>("fsync");
  must_not("fsync");
  return real(fd);
}

extern "C" int fdatasync(int fd) {
  static const auto real = next<decltype(fdatasync)>("fdatasync");
  must_not("fdatasync");
  return real(fd);
}

extern "C" ssize_t write(int fd, const void* bytes, size_t size) {
  static const auto real = next<decltype(write)>("write");
  // What the standard ones are is the user's choice.
  if (fd > STDERR_FILENO && is_file(fd))
    must_not("write");
  return real(fd, bytes, size);
}

extern "C" ssize_t pwrite64(int fd, const void* bytes, size_t size, off64_t at) {
  static const auto real = next<decltype(pwrite64)>("pwrite64");
  must_not("pwrite64");
  return real(fd, bytes, size, at);
}

extern "C" int getaddrinfo(const char* node, const char* service, const addrinfo* hints,
                           addrinfo** result) {
  static const auto real = next<decltype(getaddrinfo)>("getaddrinfo");
  must_not("getaddrinfo", node);
  return real(node, service, hints, result);
}

extern "C" int nanosleep(const timespec* how_long, timespec* left) {
  static const auto real = next<decltype(nanosleep)>("nanosleep");
  must_not("nanosleep");
  return real(how_long, left);
}

extern "C" int clock_nanosleep(clockid_t clock, int flags, const timespec* until, timespec* left) {
  static const auto real = next<decltype(clock_nanosleep)>("clock_nanosleep");
  must_not("clock_nanosleep");
  return real(clock, flags, until, left);
}

extern "C" int pthread_join(pthread_t thread, void** result) {
  static const auto real = next<decltype(pthread_join)>("pthread_join");
  must_not("pthread_join");
  return real(thread, result);
}
