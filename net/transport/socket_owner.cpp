#include "net/transport/socket_owner.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <limits>
#include <optional>
#include <sstream>
#include <string>
#include <utility>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "net/transport/descriptors.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::net {

namespace {

/// One end of a connection, in network byte order. An IPv4 address is mapped into IPv6, because the
/// two sockets of such a connection may be of either family.
struct connection_end {
  in6_addr address{};
  in_port_t port = 0;

  explicit connection_end(const socket_address& from) : port(htons(from.port())) {
    if (from.bytes.ss_family == AF_INET6) {
      address = reinterpret_cast<const sockaddr_in6*>(from.get())->sin6_addr;
    } else {
      address.s6_addr32[2] = htonl(0xffff);
      address.s6_addr32[3] = reinterpret_cast<const sockaddr_in*>(from.get())->sin_addr.s_addr;
    }
  }

  [[nodiscard]] bool is_ipv4() const { return IN6_IS_ADDR_V4MAPPED(&address); }

  void copy_address(std::uint32_t* words) const {
    std::copy(address.s6_addr32 + (is_ipv4() ? 3 : 0), address.s6_addr32 + 4, words);
  }

  /// As /proc/net/tcp or tcp6 prints it.
  [[nodiscard]] std::string table_text(bool in_ipv4_table) const {
    std::array<char, 40> text{};
    const auto* const words = address.s6_addr32;
    (void)std::snprintf(text.data(), text.size(), "%08X%08X%08X%08X:%04X", words[0], words[1],
                        words[2], words[3], unsigned{ntohs(port)});
    return std::string{text.data()}.substr(in_ipv4_table ? 24 : 0);
  }
};

/// What the kernel says about a socket.
struct socket_row {
  unsigned state = 0;
  uid_t uid = 0;
  std::uint64_t inode = 0;
};

std::optional<socket_row> ask_sock_diag(int diag, std::uint32_t sequence,
                                        const connection_end& peer, const connection_end& own) {
  constexpr std::uint32_t loopback_interface = 1;
  struct {
    nlmsghdr head;
    inet_diag_req_v2 body;
  } query{};
  query.head = {sizeof(query), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, sequence, 0};
  query.body.sdiag_family = peer.is_ipv4() ? AF_INET : AF_INET6;
  query.body.sdiag_protocol = IPPROTO_TCP;
  auto& id = query.body.id;
  id.idiag_sport = peer.port;
  id.idiag_dport = own.port;
  peer.copy_address(id.idiag_src);
  own.copy_address(id.idiag_dst);
  id.idiag_if = loopback_interface; // Also finds a socket that is bound to it.
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  if (::send(diag, &query, sizeof(query), MSG_DONTWAIT) < 0)
    return std::nullopt;
  // The kernel has answered when `send` returns. The attributes behind the body are cut off.
  struct {
    nlmsghdr head;
    inet_diag_msg body;
  } answer{};
  ssize_t size = 1;
  while (size > 0 && answer.head.nlmsg_seq != sequence)
    size = ::recv(diag, &answer, sizeof(answer), MSG_DONTWAIT);
  // If there is no such connection, the kernel may name a listener on that port.
  if (std::cmp_less(size, sizeof(answer)) || answer.head.nlmsg_type != SOCK_DIAG_BY_FAMILY
      || answer.body.id.idiag_dport != own.port)
    return std::nullopt;
  return socket_row{answer.body.idiag_state, answer.body.idiag_uid, answer.body.idiag_inode};
}

std::optional<socket_row> search_tcp_table(bool is_ipv4_table, const connection_end& peer,
                                           const connection_end& own) {
  const auto ends = ": " + peer.table_text(is_ipv4_table) + " " + own.table_text(is_ipv4_table);
  std::ifstream table{is_ipv4_table ? "/proc/net/tcp" : "/proc/net/tcp6"};
  for (std::string line; std::getline(table, line);) {
    const auto at = line.find(ends);
    if (at == std::string::npos)
      continue;
    std::istringstream rest{line.substr(at + ends.size())};
    rest.imbue(std::locale::classic());
    socket_row row;
    if (std::string skipped; rest >> std::hex >> row.state >> skipped >> skipped >> skipped
                             >> std::dec >> row.uid >> skipped >> row.inode)
      return row;
  }
  return std::nullopt;
}

/// The id that the kernel shows for every account that has none in this user namespace. None: all
/// accounts have one.
std::optional<uid_t> id_of_unmapped_accounts() {
  std::ifstream map{"/proc/self/uid_map"};
  map.imbue(std::locale::classic());
  std::uint64_t mapped = 0;
  for (std::uint64_t inside = 0, outside = 0, count = 0; map >> inside >> outside >> count;)
    mapped += count;
  const bool has_no_namespaces = !map.is_open() && std::ifstream{"/proc/self/status"}.is_open();
  if (has_no_namespaces || mapped >= std::numeric_limits<uid_t>::max())
    return std::nullopt;
  std::ifstream setting{"/proc/sys/kernel/overflowuid"};
  setting.imbue(std::locale::classic());
  constexpr uid_t usual = 65534;
  uid_t chosen = 0;
  return setting >> chosen ? chosen : usual;
}

bool has_peer(int fd) {
  socket_address peer;
  return ::getpeername(fd, peer.get(), &peer.size) == 0;
}

} // namespace

socket_owners::socket_owners()
    : socket_owners(
      channel{above_standard(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG))}) {
}

socket_owners::socket_owners(channel diag)
    : diag_(std::move(diag)), unmapped_id_(id_of_unmapped_accounts()) {}

socket_owner socket_owners::owner_of_peer(int fd) {
  using enum socket_owner::status;
  const connection_end peer{remote_address(fd)};
  const connection_end own{local_address(fd)};
  sequence_ = sequence_ % std::numeric_limits<std::uint32_t>::max() + 1; // Never 0.
  auto row = ask_sock_diag(diag_.fd(), sequence_, peer, own);
  for (const bool is_ipv4_table : {true, false})
    if (!row && (peer.is_ipv4() || !is_ipv4_table) && has_peer(fd))
      row = search_tcp_table(is_ipv4_table, peer, own);
  // After a reset its bytes can still be read, but another account may have its port by now.
  if (!has_peer(fd))
    return {closed};
  if (!row)
    return {unknown};
  // A closed socket has no inode, and the kernel shows it as root's.
  const bool is_open =
    row->state == TCP_ESTABLISHED || row->state == TCP_FIN_WAIT1 || row->state == TCP_FIN_WAIT2;
  if (!is_open || row->inode == 0)
    return {closed};
  return row->uid == unmapped_id_ ? socket_owner{unknown} : socket_owner{known, row->uid};
}

} // namespace paxtor::net
