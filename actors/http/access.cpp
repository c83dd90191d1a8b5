#include "actors/http/access.hpp"

#include "net/links/hello.hpp"

namespace paxtor::http {

std::string access_rules::check(const request& asked,
                                const std::optional<std::vector<std::string>>& names) const {
  if (!asked.is_call)
    return {};
  if (!http_calls)
    return "calls over HTTP are off at this address: start the node with --http-calls";
  // The authority may also sign for other clusters and services. A call needs what joining needs.
  if (names && tls_names
      && net::may_speak_as(*names, cluster, net::certified_name(*names, cluster, "http"))
           == net::allowed::no)
    return "the certificate has no name for this cluster, so it may not make calls: use one from "
           "'paxtor certs issue client'";
  return {};
}

} // namespace paxtor::http
