#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/message_type.hpp>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::net {

/// The hub's answer to `status_atom`.
struct hub_counters {
  struct link {
    std::string name;
    node_id node;
    bool voter = false;
    /// Of the frames that this node writes to it.
    std::uint8_t version = 0;
    std::string endpoint;
  };
  /// A node that the hub dials.
  struct target {
    std::string name;
    std::string endpoint;
    bool linked = false;
    /// Why the last attempt failed.
    std::string problem;
  };

  std::uint16_t port = 0;
  std::vector<link> links{};
  std::vector<target> targets{};
  /// What keeps this node from joining; empty: nothing.
  std::string hindered{};
  std::vector<std::string> warnings{};
  /// Nodes whose --voters list is out of date.
  std::vector<std::string> outdated_lists{};
  /// Connections for users' messages.
  std::uint64_t wires = 0;
  std::uint64_t bad_frames = 0;
  /// Connections that have sent no hello yet.
  std::uint64_t ungreeted = 0;
  std::uint64_t turned_away = 0;
  std::uint64_t guardians = 0;
  std::uint64_t guardians_cut = 0;
  std::uint64_t relayed = 0;
  std::uint64_t reached_self = 0;
  std::uint64_t dropped = 0;
};

/// The part "net" of `cluster::counters`.
void to_json(nlohmann::json& out, const hub_counters& counters);

} // namespace paxtor::net

PAXTOR_MESSAGE_TYPE(paxtor::net::hub_counters)
