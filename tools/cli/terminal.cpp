#include "tools/cli/terminal.hpp"

#include <cerrno>
#include <csignal>

#include <fcntl.h>
#include <unistd.h>

namespace paxtor::tools {

terminal::terminal() : tty_(open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY)) {}

terminal::~terminal() {
  if (tty_ >= 0)
    close(tty_);
}

bool terminal::in_foreground() const {
  return tty_ >= 0 && tcgetpgrp(tty_) == getpgrp();
}

void terminal::give_to(pid_t group) const {
  tcsetpgrp(tty_, group);
}

void terminal::take_back() const {
  const auto owner = tty_ >= 0 ? tcgetpgrp(tty_) : -1;
  if (owner <= 0 || owner == getpgrp() || kill(-owner, 0) == 0 || errno != ESRCH)
    return;
  tcsetpgrp(tty_, getpgrp());
}

} // namespace paxtor::tools
