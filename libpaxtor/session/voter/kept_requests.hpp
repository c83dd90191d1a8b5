#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// S7: the latest request of each node that reached this voter while it did not lead. If the leader
/// changes soon after, the voter handles these again, so that their senders need not wait for a
/// retry. To the protocol that is a repeated message. Owned by the leader side.
class kept_requests {
public:
  /// With more nodes, the others find the new leader by their own retries.
  static constexpr std::size_t max_nodes = 4096;

  explicit kept_requests(duration keep_for) : keep_for_(keep_for) {}

  /// Ignores the commands of open sessions: their node sends them again, in order, when the new
  /// leader announces itself.
  void keep(time_point now, const node_frame& frame);

  /// Drops what is older than `keep_for`.
  void expire(time_point now);

  [[nodiscard]] std::vector<node_frame> take(time_point now);

private:
  struct request {
    time_point arrived;
    node_frame frame;
  };

  duration keep_for_;
  std::map<node_id, request> requests_;
};

} // namespace paxtor::session
