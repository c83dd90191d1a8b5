#pragma once

/// \file
/// Whether the --voters lists of nodes still match the cluster's voters. Pure.

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// Returns whether two addresses that are written differently may lead to the same node. The driver
/// supplies it, because it takes the system's parser of IP addresses.
using address_match = bool (*)(const std::string& listed, const std::string& actual);

/// True if the names differ, or a voter's address does. False while either side is unknown (empty).
/// If `same_address` is null, only equal texts match.
[[nodiscard]] bool is_outdated(const paxos::configuration& listed,
                               const paxos::configuration& voters, address_match same_address);

/// The warning for the log and the commands. `owner` says whose list it is: "this node", "a, b".
[[nodiscard]] std::string outdated_warning(const std::string& owner,
                                           const paxos::configuration& voters,
                                           const paxos::configuration& own_list);

/// Keeps the names of the linked nodes, and of this one, whose list is out of date.
class list_watch {
public:
  /// A hello names at most this many nodes.
  static constexpr std::size_t max_told = 32;
  /// A node that has just started may know an old voter set for a moment.
  static constexpr std::chrono::seconds warning_delay{2};

  explicit list_watch(address_match same_address) : same_address_(same_address) {}

  /// Compares the list in `hello` with the voters.
  void check(const hello_frame& hello, const paxos::configuration& voters);
  /// Compares this node's own list with its voters. A mismatch makes a warning due.
  void check_own(time_point now, const hello_frame& self);
  void forget(node_id node) { outdated_.erase(node); }

  /// Returns true once when it is time to warn of this node's own list.
  [[nodiscard]] bool take_warning(time_point now);
  [[nodiscard]] bool contains(node_id node) const { return outdated_.contains(node); }
  /// The first `most` names.
  [[nodiscard]] std::vector<std::string> names(std::size_t most) const;

private:
  address_match same_address_;
  std::map<node_id, std::string> outdated_;
  std::optional<time_point> warning_due_;
};

} // namespace paxtor::session
