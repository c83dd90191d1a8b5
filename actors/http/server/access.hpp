#pragma once

/// \file
/// Which client may make which request. Pure.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "actors/http/server/exchange.hpp"
#include "libpaxtor/paxos/config.hpp"

namespace paxtor::http {

/// The node's options of these names.
struct access_rules {
  bool http_calls = false;
  bool tls_names = true;
  std::string cluster{};
  bool http_values = false;
  /// No option: the voters that this node knows of.
  std::function<std::vector<paxos::member>()> voters = [] { return std::vector<paxos::member>{}; };

  /// Why the request is forbidden; empty: it is allowed. `names` are the subjectAltNames of the
  /// client's certificate. No value: it is plain HTTP, which only loopback reaches.
  [[nodiscard]] std::string check(const request& asked,
                                  const std::optional<std::vector<std::string>>& names) const;
};

} // namespace paxtor::http
