#pragma once

/// \file
/// The feed of changes over HTTP: as one page, or as server-sent events with a page in each.

#include <memory>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>

#include <paxtor/cluster.hpp>

#include "actors/http/server/responder.hpp"

namespace paxtor::http {

/// One client's feed. It takes the next page only when the client has taken the last one. An actor
/// turns the pages into text, which would take too long on the server's loop.
class change_stream : public reply_stream {
public:
  /// Without `streams`, the feed ends with its first page, so the leader makes no second one.
  /// `place` is kept until the stream ends.
  change_stream(const responder& client, caf::actor_system& sys, const cluster& node,
                const follow_options& options, bool streams, std::shared_ptr<void> place);
  ~change_stream() override;
  change_stream(const change_stream&) = delete;
  change_stream& operator=(const change_stream&) = delete;

  void next() override;

private:
  caf::actor reader_;
  std::shared_ptr<void> place_;
};

} // namespace paxtor::http
