#include "net/transport/endpoint.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <fstream>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string_view>
#include <utility>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include "libpaxtor/base/characters.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::net {

namespace {

/// Threads that wait for the resolver at once; more look-ups fail, and are tried again later.
constexpr int max_apart = 32;
std::atomic<int> apart{0};

bool parse_port(std::string_view text, std::uint16_t& out) {
  unsigned value = 0;
  auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (text.empty() || problem != std::errc{} || end != text.data() + text.size() || value > 65535)
    return false;
  out = static_cast<std::uint16_t>(value);
  return true;
}

/// An address as IPv6 has it; one of IPv4 is ::ffff:a.b.c.d.
using address_bytes = std::array<std::uint8_t, 16>;
constexpr address_bytes v6_loopback{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};

bool is_v4(const address_bytes& address) {
  constexpr std::array<std::uint8_t, 12> mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  return std::equal(mapped.begin(), mapped.end(), address.begin());
}

/// None: it is a name. Asks nobody.
std::optional<address_bytes> address_in(const std::string& host) {
  const auto found = look_up({host, 0}, AI_NUMERICHOST).all;
  if (found.empty())
    return std::nullopt;
  address_bytes result{};
  if (found.front().bytes.ss_family == AF_INET6) {
    const auto& v6 = reinterpret_cast<const sockaddr_in6*>(found.front().get())->sin6_addr;
    std::memcpy(result.data(), &v6, result.size());
  } else {
    const auto& v4 = reinterpret_cast<const sockaddr_in*>(found.front().get())->sin_addr;
    result[10] = result[11] = 0xff;
    std::memcpy(result.data() + 12, &v4, sizeof(v4));
  }
  return result;
}

bool is_in_hosts_file(const std::string& name) {
  std::ifstream file{"/etc/hosts"};
  for (std::string line; std::getline(file, line);) {
    std::istringstream words{line.substr(0, line.find('#'))};
    for (std::string word; words >> word;) {
      if (ascii_lower(word) == ascii_lower(name))
        return true;
    }
  }
  return false;
}

/// The name as the resolver wants it. With a final dot it would match neither a number nor a line
/// of /etc/hosts.
std::string name_to_ask(const endpoint& where, int flags) {
  const bool needs_dot = where.absolute && (flags & AI_NUMERICHOST) == 0
                         && where.host != "localhost" && !address_in(where.host)
                         && !is_in_hosts_file(where.host);
  return needs_dot ? where.host + "." : where.host;
}

} // namespace

result<endpoint> parse_endpoint(const std::string& text) {
  auto wrong = [&text](std::string_view what) {
    return problem{"'" + text + "' is not an address: " + std::string{what}};
  };
  if (text.size() > 300)
    return problem{"an address of more than 300 characters: write HOST:PORT"};
  endpoint result;
  std::string_view rest{text};
  if (const auto scheme = rest.find("://"); scheme != std::string_view::npos)
    return wrong("write HOST:PORT, without '" + text.substr(0, scheme + 3) + "'");
  if (std::ranges::any_of(text, [](unsigned char c) { return c <= ' ' || c == 0x7f || c == ';'; }))
    return wrong("write one HOST:PORT and nothing else");
  if (rest.starts_with('[')) {
    auto end = rest.find("]:");
    if (end == std::string_view::npos)
      return wrong("write an IPv6 address as [ADDRESS]:PORT");
    result.host = rest.substr(1, end - 1);
    rest.remove_prefix(end + 2);
    in6_addr ignored;
    // Behind a % stands the interface, for addresses of a link.
    const auto address = result.host.substr(0, result.host.find('%'));
    if (inet_pton(AF_INET6, address.c_str(), &ignored) != 1)
      return wrong("the text in brackets is not an IPv6 address");
  } else {
    auto colon = rest.rfind(':');
    if (colon == std::string_view::npos)
      return wrong("the port is missing; write HOST:PORT");
    result.host = rest.substr(0, colon);
    rest.remove_prefix(colon + 1);
    if (result.host.find(':') != std::string::npos && (address_in(result.host) || address_in(text)))
      return wrong("write an IPv6 address as [ADDRESS]:PORT");
    if (result.host.find_first_of(":/@") != std::string::npos)
      return wrong("write one HOST:PORT and nothing else");
  }
  // Names of hosts are the same in capitals; the same address must be the same text.
  for (auto& letter : result.host)
    if (letter == '%')
      break;
    else if (letter >= 'A' && letter <= 'Z')
      letter = static_cast<char>(letter - 'A' + 'a');
  result.absolute = result.host.ends_with('.') && result.host.size() > 1;
  if (result.absolute)
    result.host.pop_back();
  if (result.host.empty())
    return wrong("the host is missing; write HOST:PORT");
  if (!parse_port(rest, result.port))
    return wrong("the port is not a number from 0 to 65535");
  return result;
}

std::string to_string(const endpoint& what) {
  auto v6 = what.host.find(':') != std::string::npos;
  return (v6 ? "[" + what.host + "]" : what.host) + ":" + std::to_string(what.port);
}

bool is_loopback(const std::string& host) {
  // RFC 6761
  if (host == "localhost" || host.ends_with(".localhost"))
    return true;
  const auto bytes = address_in(host);
  return bytes && (is_v4(*bytes) ? (*bytes)[12] == 127 : *bytes == v6_loopback);
}

bool stays_on_loopback(const endpoint& where) {
  if (!where.host.ends_with(".localhost"))
    return is_loopback(where.host);
  const auto found = look_up(where).all;
  return !found.empty() && std::ranges::all_of(found, [](const socket_address& address) {
    return is_loopback(address.host());
  });
}

bool is_numeric(const std::string& host) {
  return address_in(host).has_value();
}

bool is_unspecified(const std::string& host) {
  const auto bytes = address_in(host);
  return bytes
         && std::all_of(bytes->begin() + (is_v4(*bytes) ? 12 : 0), bytes->end(),
                        [](auto one) { return one == 0; });
}

bool differ(const endpoint& one, const endpoint& other) {
  if (one.port != other.port && one.port != 0 && other.port != 0)
    return true;
  if (is_unspecified(one.host) || is_unspecified(other.host))
    return false;
  const auto here = address_in(one.host);
  const auto there = address_in(other.host);
  return here && there && *here != *there;
}

bool may_be_same(const std::string& first, const std::string& second) {
  const auto left = parse_endpoint(first);
  const auto right = parse_endpoint(second);
  return !left || !right || !differ(*left, *right);
}

std::string socket_address::host() const {
  char text[NI_MAXHOST] = "";
  return ::getnameinfo(get(), size, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) == 0 ? text
                                                                                         : "";
}

std::uint16_t socket_address::port() const {
  return ntohs(bytes.ss_family == AF_INET6 ? reinterpret_cast<const sockaddr_in6*>(get())->sin6_port
                                           : reinterpret_cast<const sockaddr_in*>(get())->sin_port);
}

socket_address local_address(int fd) {
  socket_address result;
  ::getsockname(fd, result.get(), &result.size);
  return result;
}

socket_address remote_address(int fd) {
  socket_address result;
  ::getpeername(fd, result.get(), &result.size);
  return result;
}

std::string to_string(const socket_address& address) {
  auto host = address.host();
  if (constexpr std::string_view mapped = "::ffff:";
      host.starts_with(mapped) && host.find('.') != std::string::npos)
    host.erase(0, mapped.size());
  return host.empty() ? host : to_string(endpoint{host, address.port()});
}

addresses look_up(const endpoint& where, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV | flags;
  addrinfo* found = nullptr;
  const auto name = name_to_ask(where, flags);
  const auto code = ::getaddrinfo(name.c_str(), std::to_string(where.port).c_str(), &hints, &found);
  if (code != 0)
    return {{}, "cannot resolve '" + name + "': " + ::gai_strerror(code)};
  addresses result;
  for (const auto* one = found; one != nullptr; one = one->ai_next) {
    auto& copy = result.all.emplace_back();
    copy.size = one->ai_addrlen;
    std::memcpy(&copy.bytes, one->ai_addr, one->ai_addrlen);
  }
  ::freeaddrinfo(found);
  return result;
}

void look_up_apart(const endpoint& where, std::function<void(addresses)> found) {
  if (auto numbers = look_up(where, AI_NUMERICHOST); !numbers.all.empty()) {
    found(std::move(numbers));
    return;
  }
  addresses none;
  if (apart.fetch_add(1) >= max_apart) {
    none.why =
      "cannot resolve '" + where.host + "': the resolver is still busy with earlier lookups";
  } else {
    try {
      quiet_thread([where, found] {
        found(look_up(where));
        --apart;
      }).detach();
      return;
    } catch (const std::runtime_error& problem) {
      none.why = "cannot resolve '" + where.host + "': " + problem.what();
    }
  }
  --apart;
  found(std::move(none));
}

bool is_taken_by_a_call(const endpoint& where) {
  return std::ranges::any_of(look_up(where, AI_PASSIVE).all, [](const socket_address& one) {
    const channel probe{open_socket(one.bytes.ss_family)};
    if (::bind(probe.fd(), one.get(), one.size) == 0 || errno != EADDRINUSE)
      return false;
    (void)::connect(probe.fd(), one.get(), one.size);
    pollfd outcome{probe.fd(), POLLOUT, 0};
    return ::poll(&outcome, 1, 100) > 0 && (outcome.revents & (POLLERR | POLLHUP)) != 0;
  });
}

channel open_listener(const endpoint& where, std::uint16_t& port, std::string& why) {
  const auto found = look_up(where, AI_PASSIVE);
  why = found.why;
  for (const auto& one : found.all) {
    channel socket{open_socket(one.bytes.ss_family)};
    if (socket.fd() < 0) {
      why = errno_text(errno);
      continue;
    }
    if (::bind(socket.fd(), one.get(), one.size) != 0 || ::listen(socket.fd(), SOMAXCONN) != 0) {
      const auto code = errno;
      why = "cannot listen on " + to_string(where) + ": " + errno_text(code);
      if (code == EADDRINUSE)
        why += "; stop the other program, or choose another port (0 picks a free one)";
      else if (code == EADDRNOTAVAIL)
        why += "; give an address of this machine";
      else if (code == EACCES)
        why += "; choose a port of 1024 or above";
      continue;
    }
    port = local_address(socket.fd()).port();
    return socket;
  }
  return {};
}

} // namespace paxtor::net
