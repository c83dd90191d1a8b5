#pragma once

/// \file
/// What `node_core` tells its driver.

#include <string>
#include <variant>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent_messages.hpp"
#include "libpaxtor/session/durable/save_queue.hpp"
#include "libpaxtor/session/node/durable/feed_followers.hpp"
#include "libpaxtor/session/node/key_observers.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// The cluster has answered `node_core::prove_earlier_end`, so that proof can be discarded.
struct proof_settled {
  node_id node;
  /// Why the cluster will never accept the proof. Empty: it has accepted it.
  std::string problem;
};

/// Ends a forced release in place of a completion: nobody holds the key.
struct nothing_to_release {
  request_id id;
  term key;
};

/// A `completion` is always that of a request which the driver has made.
using node_notice =
  std::variant<completion, nothing_to_release, proof_settled, save_result, load_result,
               registry::start_singleton, registry::hand_over, fence, session_up, session_down,
               session_left, settings_ignored, observed, followed>;

/// Carries out a node's outputs during `node_core::flush`. It gets them one by one, and not as a
/// list, because the name resolver acts between them: a fence must kill its owners before the
/// resolver works through the names of the lost session.
///
/// These functions may give the node inputs. They must not call `flush`.
class node_driver {
public:
  virtual ~node_driver() = default;

  /// The lease, or what it guards, may have changed. This comes before the notices that depend on
  /// it, so the watchdog knows of an owner before the owner knows of its grant (I36).
  virtual void on_lease(time_point now) = 0;
  virtual void on_frame(voter_id to, node_frame frame) = 0;
  virtual void on_notice(node_notice news) = 0;
};

} // namespace paxtor::session
