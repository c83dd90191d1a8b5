#include "test/storm/relay.hpp"

#include <cerrno>
#include <future>
#include <system_error>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

// Defines again what <netinet/in.h> has, unless that came first.
#include <linux/netfilter_ipv4.h>

#include "test/storm/lan.hpp"

namespace paxtor::storm {

namespace {

sockaddr_in route_as_dialed(int accepted, int outgoing) {
  const int mark = relay_mark;
  // A cut machine is given up as soon as a node would: then both sides see a reset.
  const int tries = 3;
  setsockopt(outgoing, SOL_SOCKET, SO_MARK, &mark, sizeof mark);
  setsockopt(outgoing, IPPROTO_TCP, TCP_SYNCNT, &tries, sizeof tries);
  sockaddr_in meant{};
  socklen_t size = sizeof meant;
  getsockopt(accepted, SOL_IP, SO_ORIGINAL_DST, &meant, &size);
  return meant;
}

} // namespace

std::unique_ptr<tools::tcp_relay> start_relay(const machine& host) {
  const auto start = [&] {
    const int space = open(space_of(host).c_str(), O_RDONLY | O_CLOEXEC);
    const int error = setns(space, CLONE_NEWNET) == 0 ? 0 : errno;
    close(space);
    if (error != 0)
      throw std::system_error{error, std::generic_category(), "setns"};
    const sockaddr_in address{AF_INET, htons(relay_port), {htonl(INADDR_ANY)}, {}};
    return std::make_unique<tools::tcp_relay>(address, route_as_dialed);
  };
  // On another thread, so that the caller stays in its namespace.
  return std::async(std::launch::async, start).get();
}

} // namespace paxtor::storm
