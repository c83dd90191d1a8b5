#include "net/links/hello.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include <arpa/inet.h>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/transport/endpoint.hpp"
#include "net/transport/link.hpp"

namespace paxtor::net {

namespace {

std::string quoted(const std::string& text) {
  return "'" + text + "'";
}

/// Of a node's id. The others are of its name, and not all 0.
constexpr std::uint64_t random_bits = most_guardian_id;

std::uint64_t name_bits(const std::string& node_name) {
  std::uint64_t result = 0;
  for (const char c : sha256(node_name).substr(0, 8))
    result = result << 8U | static_cast<unsigned char>(c);
  result &= ~random_bits;
  return result != 0 ? result : random_bits + 1;
}

/// "paxtor:" for "paxtor://".
std::string without_slashes(std::string_view scheme) {
  return std::string{scheme.substr(0, scheme.find('/'))};
}

/// RFC 3986: a character that a host and a path may hold as it is.
bool is_plain_in_uri(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
         || std::string_view{"-._~!$&'()*+,;="}.find(c) != std::string_view::npos;
}

bool fits_as_host(std::string_view cluster) {
  const auto labels = "." + std::string{cluster.substr(0, cluster.find('/'))} + ".";
  return labels.find("..") == std::string::npos
         && std::ranges::all_of(cluster, [](char c) { return c == '/' || is_plain_in_uri(c); });
}

/// The NAME in SCHEME CLUSTER/NAME, SCHEME */NAME or a `certificate_uri`; empty: `uri` is none.
std::string_view name_in_uri(std::string_view uri, std::string_view scheme,
                             std::string_view cluster) {
  if (!uri.starts_with(without_slashes(scheme)))
    return {};
  const std::string start{scheme};
  for (const auto& prefix :
       {start + std::string{cluster} + "/", start + "*/", certificate_uri(scheme, cluster, {})})
    if (uri.starts_with(prefix))
      return uri.substr(prefix.size());
  return {};
}

bool is_uri(std::string_view name) {
  return name.find(':') != std::string_view::npos;
}

/// RFC 5280: a DNS name is the same in capitals.
bool has_dns_name(const std::vector<std::string>& names, const std::string& wanted) {
  return std::ranges::any_of(names, [lower = ascii_lower(wanted)](const std::string& name) {
    return !is_uri(name) && ascii_lower(name) == lower;
  });
}

bool is_named_after(const std::vector<std::string>& names, const std::string& node) {
  return has_dns_name(names, node)
         || std::ranges::any_of(names, [lower = ascii_lower(node)](const std::string& name) {
              return !is_uri(name) && ascii_lower(name.substr(0, name.find('.'))) == lower;
            });
}

bool certifies_host_of(const std::vector<std::string>& names, const std::string& address) {
  const auto where = parse_endpoint(address);
  if (!where)
    return false;
  if (!is_numeric(where->host))
    return has_dns_name(names, where->host);
  auto host = where->host.substr(0, where->host.find('%'));
  // An IPv6 address has many spellings.
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (in6_addr bytes{}; ::inet_pton(AF_INET6, host.c_str(), &bytes) == 1)
    host = ::inet_ntop(AF_INET6, &bytes, text.data(), text.size());
  return std::ranges::find(names, "IP:" + host) != names.end();
}

allowed allows_name(const std::vector<std::string>& names, const std::string& cluster,
                    const std::string& node) {
  const auto has_scheme = [&names](std::string_view scheme) {
    return std::ranges::any_of(
      names, [scheme](const auto& name) { return name.starts_with(without_slashes(scheme)); });
  };
  const bool names_cluster = std::ranges::any_of(
    names, [&](const auto& name) { return !name_in_uri(name, node_scheme, cluster).empty(); });
  // The DNS names of another cluster's node are for its HTTPS server.
  const bool hosts_count =
    !has_scheme(client_scheme) && (names_cluster || !has_scheme(node_scheme));
  auto result = allowed::no;
  for (const std::string_view one : names) {
    auto found = allowed::no;
    if (one.starts_with(without_slashes(node_scheme))) {
      // Clusters and nodes may have slashes in their names; then both must be written out.
      if (const auto name = name_in_uri(one, node_scheme, cluster); !name.empty())
        found = name == node ? allowed::yes : name == "*" ? allowed::as_client : allowed::no;
    } else if (hosts_count && !is_uri(one) && one == node) {
      found = allowed::as_listed;
    }
    result = std::max(result, found);
  }
  return result;
}

} // namespace

std::string caf_mismatch(const session::hello_frame& mine, const session::hello_frame& theirs) {
  if (mine.caf_version == 0 || theirs.caf_version == 0
      || mine.caf_version / 10000 == theirs.caf_version / 10000)
    return {};
  const auto text = [](std::uint32_t version) {
    return std::to_string(version / 10000) + "." + std::to_string(version / 100 % 100) + "."
           + std::to_string(version % 100);
  };
  return "node " + quoted(theirs.node_name) + " was built with CAF " + text(theirs.caf_version)
         + ", this one (" + quoted(mine.node_name) + ") with CAF " + text(mine.caf_version)
         + ": build a singleton's callers and hosts with one version";
}

std::string revocations_mismatch(const session::hello_frame& mine,
                                 const std::vector<const session::hello_frame*>& linked) {
  // Names by count and digest.
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::vector<std::string>> groups;
  const auto add = [&groups](const session::hello_frame& hello, const std::string& name) {
    if (hello.revoked_digest != 0)
      groups[{hello.revoked_count, hello.revoked_digest}].push_back(name);
  };
  for (const auto* hello : linked)
    if (hello->voter.valid())
      add(*hello, hello->node_name);
  if (mine.voter.valid())
    add(mine, mine.node_name);
  else if (!groups.empty() && mine.revoked_count > groups.rbegin()->first.first)
    add(mine, "this process");
  if (groups.size() < 2)
    return {};
  std::vector<std::string> parts;
  for (auto& [lists, names] : groups) {
    std::ranges::sort(names);
    parts.push_back(std::to_string(lists.first) + " on " + join_text(names, ", "));
  }
  return "the revocation lists differ (revoked certificates: " + join_text(parts, "; ")
         + "): copy the newest list to every voter and host";
}

std::string certificate_uri(std::string_view scheme, std::string_view cluster,
                            std::string_view name) {
  if (fits_as_host(cluster))
    return std::string{scheme}.append(cluster).append("/").append(name);
  auto uri = without_slashes(scheme);
  for (const char c : cluster)
    if (is_plain_in_uri(c))
      uri += c;
    else
      uri += '%' + ascii_upper(hex_text(static_cast<unsigned char>(c), 2));
  return uri.append("/").append(name);
}

bool is_reader(const std::vector<std::string>& names) {
  constexpr auto scheme = reader_scheme.substr(0, reader_scheme.find('/'));
  return std::ranges::any_of(names,
                             [&](const std::string& name) { return name.starts_with(scheme); });
}

std::vector<paxos::member> listed_in(const std::vector<std::string>& voters) {
  std::vector<paxos::member> result;
  for (const auto& voter : voters)
    if (const auto equals = voter.find('='); equals != std::string::npos)
      result.push_back({{}, voter.substr(0, equals), voter.substr(equals + 1)});
  return result;
}

std::vector<paxos::member> listed_or_current(std::vector<paxos::member> listed,
                                             const paxos::configuration& now) {
  listed.insert(listed.end(), now.members.begin(), now.members.end());
  return listed;
}

std::vector<std::string> names_that_count(const std::vector<std::string>& names,
                                          const std::vector<paxos::member>& voters) {
  auto counted = names;
  std::erase_if(counted, [](const std::string& name) { return !is_uri(name); });
  for (const auto& voter : voters)
    if (is_named_after(names, voter.name)
        && (voter.name.find('.') != std::string::npos || certifies_host_of(names, voter.address)))
      counted.push_back(voter.name);
  return counted;
}

bool could_be_voter(const std::vector<std::string>& names, const std::string& cluster,
                    const std::string& node) {
  auto counted = names_that_count(names, {});
  counted.push_back(node);
  return is_named_after(names, node) && may_speak_as(counted, cluster, node) >= allowed::as_listed;
}

bool may_join(const std::vector<std::string>& names, const std::string& cluster,
              const std::function<std::vector<paxos::member>()>& voters) {
  const auto suffices = [&](const std::vector<paxos::member>& known) {
    const auto counted = names_that_count(names, known);
    return may_speak_as(counted, cluster, certified_name(counted, cluster, "any")) != allowed::no;
  };
  // Each HTTP request asks, and most need no look at the voters.
  return suffices({}) || suffices(voters());
}

allowed may_speak_as(const std::vector<std::string>& names, const std::string& cluster,
                     const std::string& node) {
  if (is_reader(names)) {
    const auto is_its_name = [&](const std::string& uri) {
      const auto name = name_in_uri(uri, reader_scheme, cluster);
      return !name.empty() && node.ends_with("@" + std::string{name});
    };
    return std::ranges::any_of(names, is_its_name) ? allowed::as_client : allowed::no;
  }
  const auto result = allows_name(names, cluster, node);
  const auto at = node.find('@');
  if (result != allowed::no || at == std::string::npos)
    return result;
  return std::min(allows_name(names, cluster, node.substr(at + 1)), allowed::as_client);
}

std::string operator_in(const std::vector<std::string>& names, std::string_view cluster) {
  // With a slash, it is an operator of the cluster CLUSTER/MORE.
  for (const auto& uri : names)
    if (const auto name = name_in_uri(uri, operator_scheme, cluster);
        !name.empty() && name.find('/') == std::string_view::npos)
      return std::string{name};
  return {};
}

std::string certified_name(const std::vector<std::string>& names, const std::string& cluster,
                           const std::string& generated) {
  if (may_speak_as(names, cluster, generated) != allowed::no)
    return generated;
  const auto scheme = is_reader(names) ? reader_scheme : node_scheme;
  for (const std::string_view name : names) {
    const auto node = is_uri(name) ? name_in_uri(name, scheme, cluster) : name;
    if (auto longer = generated + "@" + std::string{node};
        !node.empty() && may_speak_as(names, cluster, longer) != allowed::no)
      return longer;
  }
  return generated;
}

node_id make_node_id(const std::string& node_name, std::uint64_t random) {
  return node_id{name_bits(node_name) | ((random & random_bits) != 0 ? random & random_bits : 1)};
}

bool is_id_of(node_id node, const std::string& node_name) {
  return (node.value & ~random_bits) == name_bits(node_name);
}

std::string remedy(const std::string& cluster, const std::string& node, bool votes) {
  return "give it one with the subjectAltName URI:"
         + certificate_uri(node_scheme, cluster, votes ? node : "*")
         + " (a DNS name counts only for a listed voter, and only if the certificate has the host "
           "of that voter's address), or turn tls-names off on all nodes if you trust every holder "
           "of a certificate";
}

} // namespace paxtor::net
