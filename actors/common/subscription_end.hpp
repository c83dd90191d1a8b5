#pragma once

/// \file
/// Tells a host which of its instances subscribe or have subscribers. Events bypass the named
/// handle, so such an instance would look idle.

#include <functional>
#include <map>
#include <utility>

#include <caf/fwd.hpp>

namespace paxtor::actors {

/// While this lives, a local actor is the subscriber or the topic of a subscription.
class subscription_end {
public:
  using actor_key = std::pair<const caf::actor_system*, caf::actor_id>;
  using table = std::multimap<actor_key, std::function<bool()>>;

  /// A host's thread calls `is_open`, until the destructor has returned.
  subscription_end(actor_key actor, std::function<bool()> is_open);
  ~subscription_end();
  subscription_end(const subscription_end&) = delete;
  subscription_end& operator=(const subscription_end&) = delete;

  [[nodiscard]] actor_key actor() const { return entry_->first; }

private:
  table::iterator entry_;
};

/// True if `actor`, or one that it has adopted, is at an end of an open subscription. Any thread.
[[nodiscard]] bool has_subscription(const caf::abstract_actor& actor);

} // namespace paxtor::actors
