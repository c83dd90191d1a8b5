#include "net/transport/descriptors.hpp"

#include <cerrno>

#include <fcntl.h>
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

} // namespace paxtor::net
