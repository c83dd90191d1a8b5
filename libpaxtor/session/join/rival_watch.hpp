#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// L5: decides what follows when a node meets voters of a rival: another cluster of the same name.
/// The link is refused in any case. Pure; the hub owns one.
class rival_watch {
public:
  /// A refused node calls again every second or two, so a rival that is silent this long has gone.
  static constexpr std::chrono::seconds forget_after{10};
  /// Hellos that are remembered at once; more are dropped.
  static constexpr std::size_t max_sightings = 64;

  enum class contact : std::uint8_t {
    answered, ///< this node called one of its voters, and the rival answered under that name
    called,   ///< the rival called this node
  };

  /// Each text is one line with the cause and the next command.
  struct ruling {
    /// For the log and for `paxtor status`.
    std::vector<std::string> warnings;
    /// Not empty: so many of this node's voters belong to a rival that the rest are no majority.
    std::string replaced;
    /// Not empty: the node must stop voting for good. It founded its cluster although an older one
    /// counted on it, and that one has a quorum; or an operator has replaced its cluster.
    std::string superseded;
  };

  /// A hello was refused. One that is not from a rival's voter or standby is ignored, and so is a
  /// call from a rival that has no voter of this node's name.
  void heard(time_point now, const hello_frame& self, const hello_frame& peer, contact how);

  /// The node of this name is linked, so it no longer answers for a rival.
  void linked(const std::string& name);

  /// `founder`: this node's store founded its cluster from empty stores. That is false after
  /// force-new-cluster and after a restore, where the operator has chosen the new cluster.
  [[nodiscard]] ruling decide(time_point now, const hello_frame& self, bool founder);

private:
  struct sighting {
    hello_frame hello;
    time_point at;
  };

  std::map<std::pair<contact, std::string>, sighting> sightings_;
};

} // namespace paxtor::session
