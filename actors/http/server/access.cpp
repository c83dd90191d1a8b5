#include "actors/http/server/access.hpp"

#include <algorithm>
#include <array>
#include <string_view>

#include "libpaxtor/session/voter/reader_rights.hpp"
#include "net/links/hello.hpp"

namespace paxtor::http {

namespace {

/// S9: the routes below /api/v1/ that show no values. A new route is forbidden until it is listed.
constexpr std::array readers_routes{"buckets", "calls",   "cluster", "events",  "graph",
                                    "history", "largest", "locks",   "members", "names",
                                    "search",  "states",  "types",   "why"};

bool shows_saved_values(const request& asked) {
  const auto [first, last] = asked.query.equal_range("values");
  const bool lists_values = std::any_of(first, last, [](const auto& x) { return x.second == "1"; });
  return asked.path == "/api/v1/state" || asked.path.starts_with("/api/v1/state/")
         || asked.path == feed_path || (asked.path == "/api/v1/states" && lists_values);
}

bool reader_may_get(std::string_view path) {
  constexpr std::string_view routes_prefix = "/api/v1/";
  if (!path.starts_with(routes_prefix))
    return path == "/" || path.starts_with("/assets/") || path == "/metrics" || path == "/livez"
           || path == "/readyz";
  path.remove_prefix(routes_prefix.size());
  const auto route = path.substr(0, path.find('/'));
  return std::ranges::any_of(readers_routes, [route](const char* name) { return route == name; });
}

} // namespace

std::string access_rules::check(const request& asked,
                                const std::optional<std::vector<std::string>>& names) const {
  // The authority may also sign for other clusters and services.
  if (names && tls_names && !net::may_join(*names, cluster, voters))
    return "the certificate has no name for this cluster: use one from 'paxtor certs issue', such "
           "as a reader's for metrics, or one with the subjectAltName URI:"
           + net::certificate_uri(net::node_scheme, cluster, "*");
  const bool shows_values = shows_saved_values(asked);
  if (names && net::is_reader(*names)
      && (asked.is_call || shows_values || !reader_may_get(asked.path)))
    return std::string{session::readers_refusal};
  if (!http_values && shows_values)
    return "this node does not serve the values of saved state: start it with --http-values, or "
           "use 'paxtor state get'";
  if (asked.is_call && !http_calls)
    return "calls over HTTP are off at this address: start the node with --http-calls";
  return {};
}

} // namespace paxtor::http
