#include "tools/cli/stay.hpp"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdint>
#include <cstring>
#include <string>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

int stay_until_signal(const settings& given, const char* tool,
                      const std::function<int(client&, signals&)>& work) {
  // Before any thread is started.
  signals stop;
  std::unique_ptr<client> node;
  {
    impatience quit{stop};
    node = join_for_command(given, tool);
  }
  int number = 0;
  int status = exit_ok;
  try {
    number = work(*node, stop);
  } catch (const failure& why) {
    status = complain(why.what(), why.status);
  }
  {
    impatience quit{stop};
    node.reset();
  }
  if (number > 0)
    die_of(number);
  return status;
}

namespace {

/// Takes the next signal. Its number if it ends a program, else 0.
int next_end(signals& stop) {
  const auto number = stop.take();
  return number == SIGCONT || number == SIGUSR1 || number == SIGUSR2 ? 0 : number;
}

} // namespace

int write_out(signals& stop, std::string_view text) {
  // A pipe that can be written to takes that much at once, so no write waits. A terminal may take
  // less: it is opened once more, for writes that never wait.
  constexpr std::size_t at_once = PIPE_BUF;
  static const int terminal =
    ::isatty(STDOUT_FILENO) != 0
      ? ::open("/proc/self/fd/1", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
      : -1;
  const int out = terminal >= 0 ? terminal : STDOUT_FILENO;
  for (pollfd ends[] = {{out, POLLOUT, 0}, {stop.fd(), POLLIN, 0}};;) {
    (void)::poll(ends, 2, text.empty() ? 0 : -1);
    if ((ends[0].revents & POLLERR) != 0)
      return SIGPIPE;
    if (text.empty())
      return 0;
    if ((ends[0].revents & POLLOUT) == 0 && ends[1].revents != 0) {
      if (const auto number = next_end(stop); number != 0)
        return number;
      continue;
    }
    const auto done = ::write(out, text.data(), std::min(text.size(), at_once));
    if (done >= 0)
      text.remove_prefix(static_cast<std::size_t>(done));
    else if (errno == EAGAIN)
      (void)::poll(&ends[1], 1, 10); // There is room, but too little.
    else if (errno != EINTR)
      throw failure{std::string{"cannot write to stdout: "} + std::strerror(errno), exit_failure};
  }
}

int wait_for_end(signals& stop, std::chrono::milliseconds time) {
  using clock = std::chrono::steady_clock;
  const auto end = clock::now() + time;
  for (;;) {
    const auto left = std::max<std::int64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(end - clock::now()).count(), 0);
    pollfd wanted{stop.fd(), POLLIN, 0};
    if (::poll(&wanted, 1, static_cast<int>(left)) == 0)
      return 0;
    if (const auto number = next_end(stop); number != 0)
      return number;
  }
}

} // namespace paxtor::tools
