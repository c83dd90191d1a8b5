#pragma once

/// \file
/// Lock holders that load and save.

#include <cstdint>
#include <functional>
#include <map>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

class process;
class node_side;

/// Plays the step `keep` of a node's actors: load the state of a lock, then change and save it a
/// few times. Some saves do not wait for the one before, some name the version that they replace,
/// and some have a deadline. If the outcome of the last save is unknown, the holder loads again.
class state_keeper {
public:
  state_keeper(sim_context& all, process& home, node_side& node)
      : all_(all), home_(home), node_(node) {}

  /// `holds`: the actor was told that it has the lock. If not, it tries all the same. `done` is
  /// called when all its requests have their outcomes. REQUIRES: once for each actor.
  void keep(local_actor_id id, const term& key, bool holds, generator own,
            std::function<void()> done);
  void ended(local_actor_id id) { jobs_.erase(id); }
  void process_ended() { jobs_.clear(); }

  /// Does nothing if the request is somebody else's.
  void completed(session::request_id request, const session::completion& outcome);

private:
  struct job {
    state_checker::place where;
    generator random;
    std::function<void()> done;
    bool names_version = false;
    unsigned saves_left = 0;
    unsigned open = 0;
    turn_id state = 0;
    std::uint64_t version = 0;
    /// The last turn, if its save has ended with `outcome_unknown`.
    turn_id unknown = 0;
  };

  struct open_request {
    local_actor_id actor;
    /// The state that it saves. 0: it is a load.
    turn_id state = 0;
    state_checker::instant asked = 0;
  };

  void load(local_actor_id id);
  void save_later(local_actor_id id, job& work);
  void save(local_actor_id id);
  void judge(job& work, const open_request& request, const session::completion& outcome);

  sim_context& all_;
  process& home_;
  node_side& node_;
  std::map<local_actor_id, job> jobs_;
  std::map<session::request_id, open_request> requests_;
};

} // namespace paxtor::sim
