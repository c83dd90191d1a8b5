#pragma once

/// \file
/// The answers of a voter's roles and of their supervisor to `net::status_atom`.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/message_type.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/output.hpp"

namespace paxtor::actors {

struct acceptor_counters {
  ballot promised;
  std::uint64_t slots_held = 0;
  slot truncated_upto;
  std::uint64_t dropped = 0;
};

struct proposer_counters {
  paxos::leadership leadership;
  slot decided_upto;
  std::uint64_t relayed = 0;
  std::uint64_t refused = 0;
  std::uint64_t dropped = 0;
};

struct learner_counters {
  struct log_state {
    slot first;
    slot decided_upto;
    index last_index;
    paxos::configuration voters;
  };
  /// No value until the cluster is formed.
  std::optional<log_state> log{};
  std::uint64_t snapshots = 0;
  std::uint64_t dropped = 0;
};

struct role_counters {
  /// An acceptor and a proposer have none until the cluster is formed.
  using of_role =
    std::variant<std::monostate, acceptor_counters, proposer_counters, learner_counters>;

  of_role own;
  /// The frames that were read, by their version.
  std::map<std::uint8_t, std::uint64_t> frames;
  std::uint64_t dropped_frames = 0;
};

struct voter_counters {
  std::string name;
  voter_id voter;
  /// Of the cluster's formation.
  std::string phase;
  cluster_id cluster;
  /// L5: how often the store was opened.
  std::uint64_t opening = 0;
  bool votes = false;
  std::string store;
  std::vector<std::string> waiting_for;
  std::uint64_t dropped_reports = 0;
  /// By name; a role that did not answer is missing.
  std::map<std::string, role_counters> roles{};
};

/// The part "log" of `cluster::counters`.
void to_json(nlohmann::json& out, const voter_counters& counters);

} // namespace paxtor::actors

PAXTOR_MESSAGE_TYPE(paxtor::actors::role_counters)
PAXTOR_MESSAGE_TYPE(paxtor::actors::voter_counters)
