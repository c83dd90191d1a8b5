#pragma once

/// \file
/// R22: the leader dials a host at the address that it advertises, as a caller would.

#include <string>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::session {

struct address_probe {
  session_id session;
  node_id node;
  std::string endpoint;
};

struct probe_result {
  session_id session;
  /// For people. Empty: that very node has answered there.
  std::string problem;
};

} // namespace paxtor::session
