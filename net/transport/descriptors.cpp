#include "net/transport/descriptors.hpp"

#include <cerrno>

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

namespace paxtor::net {

unsigned fill_standard_descriptors() {
  unsigned closed = 0;
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd) {
    if (::fcntl(fd, F_GETFD) >= 0 || errno != EBADF)
      continue;
    closed |= 1U << static_cast<unsigned>(fd);
    // The lowest free number is this one: those below are open by now. Inherited by children, as
    // these descriptors are.
    (void)::open("/dev/null", fd == STDERR_FILENO ? O_RDWR : O_RDONLY);
  }
  return closed;
}

int above_standard(int fd) {
  if (fd < 0 || fd > STDERR_FILENO)
    return fd;
  const int moved = ::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  const int problem = errno;
  ::close(fd);
  errno = problem;
  return moved;
}

std::size_t descriptor_limit() {
  rlimit files{};
  return ::getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : 0;
}

std::size_t free_descriptors(int any, std::size_t enough) {
  // /proc/self/fd may be missing, and takes a descriptor and milliseconds to read.
  std::size_t found = 0;
  for (int from = STDERR_FILENO + 1; found < enough; ++found) {
    const int next = ::fcntl(any, F_DUPFD_CLOEXEC, from);
    if (next < 0)
      break;
    ::close(next);
    from = next + 1;
  }
  return found;
}

} // namespace paxtor::net
