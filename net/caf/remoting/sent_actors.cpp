#include "net/caf/remoting/sent_actors.hpp"

#include <memory>
#include <utility>
#include <vector>

#include <caf/actor_registry.hpp>
#include <caf/actor_system.hpp>

#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

void sent_actors::claim(caf::actor_system& sys, caf::actor_id id) {
  const auto* links = links_module::of(sys);
  if (links == nullptr)
    return;
  auto& sent = links->sent();
  const std::lock_guard guard{sent.mutex_};
  if (!sent.claimed_.contains(id) && sys.registry().get(id))
    return;
  // The broker sets its timer after any message.
  if (sent.claimed_.empty())
    ping(links->broker());
  sent.claimed_.add(id);
}

void sent_actors::keep(caf::actor_system& sys, caf::actor_id id) {
  if (const auto* links = links_module::of(sys)) {
    const std::lock_guard guard{links->sent().mutex_};
    links->sent().claimed_.erase(id);
  }
}

void sent_actors::set_has_owners(caf::actor_system& sys, bool has_owners) {
  if (const auto* links = links_module::of(sys))
    links->sent().has_owners_ = has_owners;
}

void sent_actors::note_lost_holder(caf::actor_id id, const std::string& holder) {
  constexpr std::size_t max_notes = 16384;
  const std::lock_guard guard{mutex_};
  if (lost_holders_.insert_or_assign(id, holder).second)
    noted_.push_back(id);
  if (noted_.size() > max_notes) {
    lost_holders_.erase(noted_.front());
    noted_.pop_front();
  }
}

std::optional<std::string> sent_actors::lost_holder_of(caf::actor_system& sys, caf::actor_id id) {
  const auto* links = links_module::of(sys);
  if (links == nullptr)
    return std::nullopt;
  const auto& sent = links->sent();
  const std::lock_guard guard{sent.mutex_};
  const auto noted = sent.lost_holders_.find(id);
  return noted != sent.lost_holders_.end() ? std::optional{noted->second} : std::nullopt;
}

void sent_actors::note_stranded(caf::actor_id id, const std::string& holder) {
  const std::lock_guard guard{stranded_mutex_};
  stranded_.insert_or_assign(id, holder);
}

std::map<caf::actor_id, std::string> sent_actors::take_stranded(caf::actor_system& sys) {
  const auto* links = links_module::of(sys);
  if (links == nullptr)
    return {};
  const std::lock_guard guard{links->sent().stranded_mutex_};
  return std::exchange(links->sent().stranded_, {});
}

void sent_actors::sweep(caf::actor_system& sys) {
  using session::handle_use;
  // An actor may end while this thread has its last reference. Its destructor is a user's code.
  std::vector<caf::strong_actor_ptr> seen;
  std::unique_lock guard{mutex_};
  const auto unused = claimed_.sweep([&](caf::actor_id id) {
    auto actor = sys.registry().get(id);
    if (!actor)
      return handle_use::gone;
    return seen.emplace_back(std::move(actor))->strong_refs > 2 ? handle_use::busy
                                                                : handle_use::idle;
  });
  for (const auto id : unused)
    sys.registry().erase(id);
  guard.unlock();
  std::erase_if(seen, [](const auto& actor) { return actor->strong_refs > 1; });
  if (!seen.empty())
    destroy_elsewhere(sys, std::make_shared<decltype(seen)>(std::move(seen)));
}

bool sent_actors::empty() const {
  const std::lock_guard guard{mutex_};
  return claimed_.empty();
}

} // namespace paxtor::net
