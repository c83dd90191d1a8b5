/// `paxtor-guardian`: the process that a node starts beside itself (net/guardian/process.hpp).

#include <cstdio>
#include <exception>
#include <string_view>

#include <sys/socket.h>
#include <sys/stat.h>

#include "net/guardian/orders.hpp"
#include "net/guardian/process.hpp"
#include "net/transport/descriptors.hpp"

namespace {

constexpr const char* help =
  R"(paxtor-guardian %s: a node's guardian. Nodes start it themselves; do not run it by hand.

It watches the process of a node and stays connected to the voters. When the process exits, it
tells the voters, which free the node's locks and singletons within milliseconds instead of
after the ttl. It exits at most 5 seconds after its node. If only its report can free the
node's strict locks, it tries to reach the voters for a day: do not kill it.
'paxtor node --guardian off' runs a node without a guardian.
)";

bool is_socket(int fd) {
  struct stat what {};
  return ::fstat(fd, &what) == 0 && S_ISSOCK(what.st_mode);
}

} // namespace

int main(int argc, char** argv) {
  // Before any socket is opened: it must get no number that a line is written to.
  paxtor::net::fill_standard_descriptors();
  const std::string_view asked = argc > 1 ? argv[argc - 1] : "";
  if (asked == "--help" || asked == "-h") {
    std::printf(help, PAXTOR_VERSION);
    return 0;
  }
  if (!is_socket(paxtor::guardian::order_fd)) {
    std::fputs("paxtor-guardian: nodes start this program; see paxtor-guardian --help\n", stderr);
    return 64;
  }
  try {
    return paxtor::guardian::run(paxtor::guardian::order_fd);
  } catch (const std::exception& problem) {
    // Nobody reads it but a person who runs it under a debugger: the node sees the status.
    std::fprintf(stderr, "paxtor-guardian: %s\n", problem.what());
    return 1;
  }
}
