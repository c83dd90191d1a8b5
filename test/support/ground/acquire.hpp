#pragma once

/// \file
/// Submits an acquire to a session agent, for tests that name only some of its fields.

#include <optional>
#include <utility>
#include <vector>

#include "libpaxtor/session/client/agent.hpp"

namespace paxtor::ground {

struct acquire_options {
  registry::acquire_mode mode = registry::acquire_mode::wait;
  registry::ownership kind = registry::ownership::bounded;
  std::optional<time_point> deadline;
};

/// `owner` also waits for the outcome, as an actor does that calls `cluster::lock`.
inline session::request_id acquire(session::agent& agent, time_point now, local_actor_id owner,
                                   std::vector<term> keys, const acquire_options& options = {}) {
  return agent.submit(now,
                      registry::acquire{{}, owner, std::move(keys), options.mode, options.kind},
                      options.deadline, owner);
}

} // namespace paxtor::ground
