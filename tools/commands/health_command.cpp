/// `paxtor health`: a probe for images that have no HTTP client.

#include <array>
#include <cerrno>
#include <chrono>
#include <iostream>
#include <memory>
#include <string>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <poll.h>
#include <sys/socket.h>

#include "libpaxtor/base/json.hpp"
#include "net/transport/endpoint.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

using probe_clock = std::chrono::steady_clock;

struct health_args {
  std::string address;
  std::string timeout = "10s";
  bool live = false;
};

/// False if the deadline comes first.
bool await_socket(int fd, short events, probe_clock::time_point deadline) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - probe_clock::now());
  pollfd wanted{fd, events, 0};
  return left.count() > 0 && ::poll(&wanted, 1, static_cast<int>(left.count())) > 0;
}

/// Returns the bytes of the response.
result<std::string> http_get(const net::socket_address& address, const std::string& path,
                             probe_clock::time_point deadline) {
  constexpr std::size_t max_response_bytes = 16 << 10;
  const problem late{"no answer in time"};
  const net::channel socket{net::open_socket(address.bytes.ss_family)};
  if (socket.fd() < 0
      || (::connect(socket.fd(), address.get(), address.size) != 0 && errno != EINPROGRESS))
    return problem{net::errno_text(errno)};
  if (!await_socket(socket.fd(), POLLOUT, deadline))
    return late;
  const auto request = "GET " + path + " HTTP/1.0\r\n\r\n";
  if (::send(socket.fd(), request.data(), request.size(), MSG_NOSIGNAL) < 0)
    return problem{net::errno_text(errno)};
  std::string response;
  for (std::array<char, 1024> piece{}; response.size() < max_response_bytes;) {
    if (!await_socket(socket.fd(), POLLIN, deadline))
      return late;
    const auto size = ::recv(socket.fd(), piece.data(), piece.size(), 0);
    if (size <= 0)
      break;
    response.append(piece.data(), static_cast<std::size_t>(size));
  }
  return response;
}

/// Prints what the response says, and returns the exit status.
int report_health(const health_args& args, const std::string& response) {
  const std::string good = args.live ? "live" : "ready";
  const auto head_end = response.find("\r\n\r\n");
  const auto text = head_end == std::string::npos ? std::string{} : response.substr(head_end);
  const auto body = nlohmann::json::parse(text, nullptr, false);
  if (response.starts_with("HTTP/1.1 200") && body.contains(good)) {
    std::cout << good << '\n';
    return exit_ok;
  }
  if (const auto error = text_in(body, "error"); !error.empty())
    return complain("not " + good + ": " + error, exit_failure);
  return complain(args.address + " does not answer probes: give the address of the node's --health",
                  exit_failure);
}

int run_health(const health_args& args) {
  const auto where = net::parse_endpoint(args.address);
  if (!where)
    return complain(where.why(), exit_usage);
  const auto patience = parse_duration(args.timeout);
  if (!patience || *patience > std::chrono::hours{24})
    return complain("--timeout: " + (patience ? "at most 24h" : patience.why()), exit_usage);
  const auto deadline = probe_clock::now() + *patience;
  const auto found = net::look_up(*where);
  auto why = found.why;
  for (const auto& address : found.all) {
    const auto response = http_get(address, args.live ? "/livez" : "/readyz", deadline);
    if (response)
      return report_health(args, *response);
    why = response.why();
  }
  return complain("cannot probe " + args.address + ": " + why, exit_failure);
}

} // namespace

void add_health_command(CLI::App& app, command_line& line) {
  auto args = std::make_shared<health_args>();
  auto* sub = app.add_subcommand("health", "Ask one node whether it is ready; status 1 if not");
  sub->add_option("ADDRESS", args->address, "HOST:PORT of the node's --health")->required();
  sub->add_flag("--live", args->live, "ask only whether the process works");
  sub->add_option("--timeout", args->timeout, "give up after this time")
    ->type_name("TIME")
    ->capture_default_str();
  sub->footer(R"(It asks for /readyz, or /livez. It joins no cluster, and needs no certificate.

Example:
  paxtor health 127.0.0.1:4881)");
  sub->callback([args, &line] { line.chosen = [args] { return run_health(*args); }; });
}

} // namespace paxtor::tools
