#include "net/links/hello.hpp"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "libpaxtor/base/digest.hpp"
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

allowed may_speak_as(const std::vector<std::string>& names, const std::string& cluster,
                     const std::string& node) {
  constexpr std::string_view scheme = "paxtor://";
  auto result = allowed::no;
  for (const std::string_view one : names) {
    auto found = allowed::no;
    if (one.starts_with(scheme)) {
      const auto path = one.substr(scheme.size());
      // Clusters and nodes may have slashes in their names; then both must be written out.
      const auto whole = path == cluster + "/" + node || path == "*/" + node;
      const auto any = path == cluster + "/*" || path == "*/*";
      found = whole ? allowed::yes : any ? allowed::as_client : allowed::no;
    } else if (one == node || one.substr(0, one.find('.')) == node) {
      found = allowed::as_listed;
    }
    result = std::max(result, found);
  }
  return result;
}

node_id make_node_id(const std::string& node_name, std::uint64_t random) {
  return node_id{name_bits(node_name) | ((random & random_bits) != 0 ? random & random_bits : 1)};
}

bool is_id_of(node_id node, const std::string& node_name) {
  return (node.value & ~random_bits) == name_bits(node_name);
}

std::string remedy(const std::string& cluster, const std::string& node, bool votes) {
  return "give it one with the subjectAltName URI:paxtor://" + cluster + "/" + (votes ? node : "*")
         + ", or turn tls-names off on all nodes if you trust every holder of a certificate";
}

} // namespace paxtor::net
