// A node under a service manager or in a container: probes, readiness, orphans and blocked output.

#include <array>
#include <csignal>
#include <cstddef>
#include <string>

#include <doctest/doctest.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "net/transport/channel.hpp"
#include "test/support/processes/ports.hpp"
#include "test/system/cluster/support.hpp"

namespace service_test {

using namespace paxtor::test;

namespace {

/// The arguments of a voter that is a cluster of one.
words lone_voter() {
  return {"node", "--name", "a", "--voters", "a=127.0.0.1:0", "--memory", "--guardian", "off"};
}

/// Listens as systemd does.
class notify_socket {
public:
  explicit notify_socket(const std::string& name) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const auto length = name.copy(address.sun_path, sizeof address.sun_path);
    if (name.starts_with('@'))
      address.sun_path[0] = '\0';
    REQUIRE(::bind(socket_.fd(), reinterpret_cast<const sockaddr*>(&address),
                   static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length))
            == 0);
  }

  /// Whether a message with this text has arrived so far.
  bool has(const std::string& text) {
    std::array<char, 4096> bytes{};
    for (ssize_t size = 0; (size = ::recv(socket_.fd(), bytes.data(), bytes.size(), 0)) > 0;)
      received_.append(bytes.data(), static_cast<std::size_t>(size));
    return contains(received_, text);
  }

  bool gets(const std::string& text) {
    return eventually(in_time, [&] { return has(text); });
  }

private:
  paxtor::net::channel socket_{::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  std::string received_;
};

} // namespace

TEST_CASE("service: systemd and probes hear that a voter is ready only once it has a cluster") {
  const marked mark;
  const scratch dir;
  const auto ports = paxtor::tools::free_ports(3);
  const auto address = [&ports](std::size_t i) { return "127.0.0.1:" + std::to_string(ports[i]); };
  const words common{"PAXTOR_VOTERS=a=" + address(0) + " b=" + address(1), "PAXTOR_MEMORY=on",
                     "PAXTOR_FIRST_START=on", "PAXTOR_GUARDIAN=off"};
  notify_socket systemd{dir.file("notify")};
  auto variables = common;
  variables.push_back("NOTIFY_SOCKET=" + dir.file("notify"));
  CHECK(mark.run({"health", "--live", address(2)}).status == 1);
  const auto first = mark.start({"node", "--name", "a", "--health", address(2)}, variables);
  REQUIRE(eventually(in_time, [&] {
    return mark.run({"health", "--live", address(2)}).out == "live\n";
  }));
  const auto early = mark.run({"health", address(2)});
  CHECK(early.status == 1);
  CHECK(contains(early.err, "not ready: this node has no lease"));
  CHECK(systemd.has("STATUS=joining"));
  CHECK_FALSE(systemd.has("READY=1"));

  const auto second = mark.start({"node", "--name", "b"}, common);
  REQUIRE(systemd.gets("READY=1\nSTATUS=ready: node a, voter"));
  CHECK(eventually(in_time, [&] { return mark.run({"health", address(2)}).status == 0; }));
  CHECK(contains(mark.run({"health", address(0)}).err, "does not answer probes"));
  const auto status_line = [&ports](const std::string& path) {
    process client{{"bash", "-c",
                    "exec 3<>/dev/tcp/127.0.0.1/" + std::to_string(ports[2]) + "; printf 'GET "
                      + path + R"( HTTP/1.1\r\nHost: balancer.example\r\n\r\n' >&3; cat <&3)"}};
    return client.read_line(in_time).value_or("");
  };
  CHECK(contains(status_line("/livez"), " 200 "));
  for (const auto* path : {"/", "/metrics", "/api/v1/locks"})
    CHECK_MESSAGE(contains(status_line(path), " 404 "), path);

  first->signal(SIGTERM);
  CHECK(first->wait(in_time) == 0);
  CHECK(systemd.has("STOPPING=1"));
}

TEST_CASE("service: SIGTERM ends a node whose output nobody reads") {
  const marked mark;
  const scratch dir;
  const auto pipe = dir.file("pipe");
  REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  const auto socket = "@" + dir.file("notify");
  notify_socket systemd{socket};
  std::string blocked;
  SUBCASE("stdout") {
    blocked = "1";
  }
  SUBCASE("stderr") {
    blocked = "2";
  }
  const auto script = "exec 9<>" + pipe + "; dd if=/dev/zero of=" + pipe
                      + " bs=4096 oflag=nonblock 2>/dev/null; NOTIFY_SOCKET=" + socket
                      + R"( PAXTOR_LOG_LEVEL=info exec "$@" )" + blocked + ">&9";
  const auto node = mark.start_under({"bash", "-c", script, "x"}, lone_voter());
  REQUIRE(systemd.gets("READY=1"));
  node->signal(SIGTERM);
  CHECK(node->wait(in_time) == 0);
}

TEST_CASE("service: as process 1, a node reaps orphans") {
  if (process probe{{"unshare", "-pf", "--mount-proc", "true"}}; probe.wait(in_time) != 0) {
    MESSAGE("skipped: no PID namespace can be made here");
    return;
  }
  const marked mark;
  // The script's background job outlives it, and waits for a line of input. It then leaves an
  // orphan, and ends the node once that is gone from /proc. A zombie stays there.
  const std::string script = R"(exec 3<&0
    (read -r _ <&3; orphan=$(sleep 0.1 >/dev/null & echo $!)
     while [ -e /proc/"$orphan" ]; do sleep 0.05; done; kill 1) &
    exec "$@")";
  const auto node = mark.start_under(
    {"unshare", "-pf", "--kill-child", "--mount-proc", "bash", "-c", script, "x"}, lone_voter());
  REQUIRE(contains(node->read_line(in_time).value_or(""), "(pid 1)"));
  node->write_line("go");
  CHECK(node->wait(in_time) == 0);
}

} // namespace service_test
