#pragma once

/// \file
/// The feed of changes over HTTP: as one page, or as server-sent events with a page in each.

#include <memory>
#include <optional>

#include <caf/actor_system.hpp>
#include <caf/scoped_actor.hpp>

#include <paxtor/cluster.hpp>

#include "actors/http/exchange.hpp"

namespace paxtor::http {

/// One client's feed, on the thread that writes to it. It takes the next page only when the client
/// has taken the last one. Copies share the feed.
class change_stream {
public:
  /// Waits for the first page, or for the error in its place. Without `streams`, the feed ends
  /// there, so the leader makes no second page.
  change_stream(caf::actor_system& sys, const cluster& node, const follow_options& options,
                bool streams);

  /// REQUIRES: nothing has been written yet.
  [[nodiscard]] const change_list& first_page() const { return first_; }

  /// Writes the next page, or waits a little for it. False: the stream has ended.
  bool operator()(const writer& write);

private:
  /// None: nothing has come for a moment.
  [[nodiscard]] std::optional<change_list> wait_for_page();

  std::shared_ptr<caf::scoped_actor> reader_;
  change_list first_;
  bool begun_ = false;
};

} // namespace paxtor::http
