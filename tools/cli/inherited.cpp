#include "tools/cli/inherited.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include "net/transport/descriptors.hpp"

namespace paxtor::tools {

inherited::inherited() : closed_(net::fill_standard_descriptors()) {
  nice_ = getpriority(PRIO_PROCESS, 0);
  sigemptyset(&ignored_);
  for (int number = 1; number < NSIG; ++number) {
    struct sigaction now {};
    // libc keeps some numbers to itself, and says EINVAL.
    if (sigaction(number, nullptr, &now) == 0 && now.sa_handler == SIG_IGN)
      sigaddset(&ignored_, number);
  }
  sigprocmask(SIG_SETMASK, nullptr, &mask_);
  std::signal(SIGCHLD, SIG_DFL);
  std::signal(SIGXFSZ, SIG_IGN);
}

const inherited& inherited::at_start() {
  static const inherited once;
  return once;
}

void inherited::restore() const {
  for (int number = 1; number < NSIG; ++number)
    std::signal(number, ignored(number) ? SIG_IGN : SIG_DFL);
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd) {
    if ((closed_ & 1U << static_cast<unsigned>(fd)) != 0)
      close(fd);
  }
  sigprocmask(SIG_SETMASK, &mask_, nullptr);
  setpriority(PRIO_PROCESS, 0, nice_);
}

} // namespace paxtor::tools
