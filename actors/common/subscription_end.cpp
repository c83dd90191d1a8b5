#include "actors/common/subscription_end.hpp"

#include <algorithm>
#include <mutex>

#include <caf/abstract_actor.hpp>

#include "actors/common/adoptions.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

namespace {

struct subscription_directory {
  /// Never destroyed: a program's actor system may be a global that ends after this would.
  static subscription_directory& of_process() {
    static auto& directory = *new subscription_directory;
    return directory;
  }

  [[nodiscard]] bool has_open_end(const subscription_end::actor_key& actor) {
    const std::lock_guard guard{mutex};
    const auto [first, last] = ends.equal_range(actor);
    return std::any_of(first, last, [](const auto& end) { return end.second(); });
  }

  std::mutex mutex;
  subscription_end::table ends;
};

} // namespace

subscription_end::subscription_end(actor_key actor, std::function<bool()> is_open) {
  auto& directory = subscription_directory::of_process();
  const std::lock_guard guard{directory.mutex};
  entry_ = directory.ends.emplace(actor, std::move(is_open));
}

subscription_end::~subscription_end() {
  auto& directory = subscription_directory::of_process();
  const std::lock_guard guard{directory.mutex};
  directory.ends.erase(entry_);
}

bool has_subscription(const caf::abstract_actor& actor) {
  if (subscription_directory::of_process().has_open_end({&actor.home_system(), actor.id()}))
    return true;
  bool is_found = false;
  for (auto& child : children_of(actor)) {
    is_found = is_found || has_subscription(*child->get());
    const net::guest last{std::move(child)};
  }
  return is_found;
}

} // namespace paxtor::actors
