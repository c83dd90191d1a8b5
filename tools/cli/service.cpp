#include "tools/cli/service.hpp"

#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdlib>

#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libpaxtor/base/text.hpp"
#include "net/transport/channel.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

service_notifier::service_notifier() {
  if (const char* name = std::getenv("NOTIFY_SOCKET"); name != nullptr)
    socket_ = name;
  ::unsetenv("NOTIFY_SOCKET");
}

void service_notifier::status(const std::string& text) const {
  send("STATUS=" + shortened(printable(text)));
}

void service_notifier::ready(const std::string& text) const {
  send("READY=1\nSTATUS=" + shortened(printable(text)));
}

void service_notifier::stopping() const {
  send("STOPPING=1\nSTATUS=leaving the cluster");
}

void service_notifier::send(const std::string& message) const {
  if (socket_.empty())
    return;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const auto length = socket_.copy(address.sun_path, sizeof address.sun_path);
  // The name of an abstract socket.
  if (socket_.starts_with('@'))
    address.sun_path[0] = '\0';
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
  const net::channel socket{::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
  // A busy systemd may have a full queue, and a hung one must not stop the node.
  const timeval patience{5, 0};
  ::setsockopt(socket.fd(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  // With a timeout, the kernel does not restart the call after an interruption.
  if (TEMP_FAILURE_RETRY(::sendto(socket.fd(), message.data(), message.size(), MSG_NOSIGNAL,
                                  reinterpret_cast<const sockaddr*>(&address), size))
      < 0) {
    const auto why = net::errno_text(errno);
    mention("cannot report to the service manager at " + socket_ + ": " + why);
  }
}

void reap_orphans_as_init() {
  if (::getpid() != 1)
    return;
  (void)std::signal(SIGCHLD, SIG_IGN);
  while (::waitpid(-1, nullptr, WNOHANG) > 0) {
    // An entry script may have left zombies before it became this program.
  }
}

} // namespace paxtor::tools
