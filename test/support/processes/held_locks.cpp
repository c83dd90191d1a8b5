#include "test/support/processes/held_locks.hpp"

#include <algorithm>
#include <atomic>
#include <mutex>

#include "test/support/processes/actor_types.hpp"

namespace paxtor::tools {

struct held_locks::shared {
  shared(const cluster& at, const lock_range& what) : api(at), keys(what) {}

  const cluster api;
  const lock_range keys;
  std::atomic<std::uint64_t> granted{0};
  std::atomic<std::uint64_t> ended{0};
  std::mutex mutex;
  std::string error;

  void failed(const caf::error& why) {
    const std::lock_guard guard{mutex};
    if (error.empty())
      error = describe(why);
  }
};

namespace {

using shared_locks = std::shared_ptr<held_locks::shared>;

void take_next(caf::event_based_actor* self, const shared_locks& all, std::uint64_t number) {
  if (number >= all->keys.count)
    return;
  auto what = all->keys.prefix;
  what.push_back(all->keys.first + number);
  all->api.lock(self, what)
    .then(
      [=](const grant&) {
        ++all->granted;
        take_next(self, all, number + all->keys.owners);
      },
      [=](const caf::error& err) {
        all->failed(err);
        self->quit();
      });
}

caf::behavior share_owner(caf::event_based_actor* self, const shared_locks& all,
                          std::uint64_t first) {
  self->attach_functor([all](const caf::error& why) {
    all->failed(why);
    ++all->ended;
  });
  take_next(self, all, first);
  return {[](ping_atom) {}};
}

} // namespace

held_locks::held_locks(client& node, const lock_range& keys)
    : shared_(std::make_shared<shared>(node.api(), keys)) {
  const auto owners = std::min(keys.owners, keys.count);
  owners_.reserve(owners);
  for (std::uint64_t i = 0; i < owners; ++i)
    owners_.push_back(node.system().spawn(share_owner, shared_, i));
}

held_locks::~held_locks() {
  for (const auto& one : owners_)
    caf::anon_send_exit(one, caf::exit_reason::user_shutdown);
}

std::uint64_t held_locks::granted() const {
  return shared_->granted;
}

std::uint64_t held_locks::ended() const {
  return shared_->ended;
}

std::string held_locks::error() const {
  const std::lock_guard guard{shared_->mutex};
  return shared_->error;
}

} // namespace paxtor::tools
