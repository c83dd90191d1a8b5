#pragma once

/// \file
/// Takes actors out of CAF's registry again (R19). CAF registers each local actor whose handle it
/// writes, and looks there when it reads one. That entry would keep the actor alive for ever.
///
/// An entry goes only when it is the actor's last reference. CAF attaches a callback to the actor
/// for each new entry, so an actor that lives on must not be registered again and again.

#include <atomic>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include <caf/fwd.hpp>

#include "libpaxtor/session/wire/idle_sweep.hpp"

namespace paxtor::net {

/// The `links_module` owns it. Any thread.
class sent_actors {
public:
  /// Call it before our code makes CAF register the actor, and hold a handle meanwhile. An entry
  /// that the program or its broker has made is left alone.
  static void claim(caf::actor_system& sys, caf::actor_id id);
  /// The entry stays until the actor ends: its handle has gone where nobody releases it.
  static void keep(caf::actor_system& sys, caf::actor_id id);

  /// Whether any actor of this node holds or awaits a lock that must outlast a reset.
  static void set_has_owners(caf::actor_system& sys, bool has_owners);
  [[nodiscard]] bool has_owners() const { return has_owners_; }

  /// The node `holder` had the actor's handle, and is gone.
  void note_lost_holder(caf::actor_id id, const std::string& holder);
  /// The name of that node, for the log. Only the latest notes are kept.
  [[nodiscard]] static std::optional<std::string> lost_holder_of(caf::actor_system& sys,
                                                                 caf::actor_id id);

  /// Only a handle that `holder` has lost in a reset keeps the actor alive. It is noted again and
  /// again while that lasts.
  void note_stranded(caf::actor_id id, const std::string& holder);
  /// The notes since the last call.
  [[nodiscard]] static std::map<caf::actor_id, std::string> take_stranded(caf::actor_system& sys);

  /// Our broker calls it for as long as this is not empty.
  void sweep(caf::actor_system& sys);
  [[nodiscard]] bool empty() const;

private:
  std::atomic<bool> has_owners_ = false;
  mutable std::mutex mutex_;
  session::idle_sweep<caf::actor_id> claimed_;
  std::map<caf::actor_id, std::string> lost_holders_;
  /// Their keys, in the order of the notes.
  std::deque<caf::actor_id> noted_;
  /// The agent asks for these, and must not wait for a sweep.
  std::mutex stranded_mutex_;
  std::map<caf::actor_id, std::string> stranded_;
};

} // namespace paxtor::net
