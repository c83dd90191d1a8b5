#include "net/caf/runtime/child_backlog.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include <caf/scheduled_actor.hpp>

#include "net/caf/runtime/mailbox.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

/// Shared by the children that have neither answered nor ended.
class child_backlog::survey {
public:
  using clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds pause{100};

  /// REQUIRES: the owner's mutex is held.
  explicit survey(child_backlog& owner)
      : keeps_owner_(owner.parent_), owner_(&owner), bytes_before_(owner.bytes_ + 1) {
    owner.set_bytes(bytes_before_);
    owner.next_survey_ = clock::time_point::max();
  }
  survey(const survey&) = delete;
  survey& operator=(const survey&) = delete;

  ~survey() {
    const std::lock_guard guard{owner_->mutex_};
    owner_->next_survey_ = clock::now() + pause;
    if (const auto found = messages_ * owner_->largest_; found >= memory_gauge::least_backlog) {
      owner_->set_bytes(found + owner_->bytes_ - bytes_before_);
      return;
    }
    owner_->set_bytes(0);
    owner_->busy_.clear();
  }

  void count(caf::scheduled_actor& child) {
    if (const auto waiting = waiting_messages_of(child); waiting > 0) {
      const std::lock_guard guard{owner_->mutex_};
      messages_ += waiting;
      owner_->busy_.emplace_back(child.ctrl());
    }
  }

private:
  backlog::share keeps_owner_;
  child_backlog* owner_;
  std::uint64_t bytes_before_;
  std::uint64_t messages_ = 0;
};

void child_backlog::ask(const caf::abstract_actor& instance) {
  const auto children_of = parent_->settings().children_of;
  std::unique_lock guard{mutex_};
  if (children_of == nullptr || next_survey_ == survey::clock::time_point::max())
    return;
  const auto growths = memory_gauge::growths();
  const bool asks_all = growths_.exchange(growths) != growths;
  if (!asks_all && survey::clock::now() < next_survey_)
    return;
  const auto busy = std::exchange(busy_, {});
  const auto open = std::make_shared<survey>(*this);
  guard.unlock();
  std::vector<caf::strong_actor_ptr> left;
  if (asks_all)
    left = children_of(instance);
  else
    std::ranges::transform(busy, std::back_inserter(left), &caf::weak_actor_ptr::lock);
  for (std::erase(left, nullptr); !left.empty();) {
    auto child = std::move(left.back());
    left.pop_back();
    if (asks_all)
      std::ranges::move(children_of(*child->get()), std::back_inserter(left));
    look_past_await(child, [open](caf::scheduled_actor& self) { open->count(self); });
    const guest last{std::move(child)};
  }
}

void child_backlog::add(std::uint64_t size) {
  const std::lock_guard guard{mutex_};
  if (bytes_ > 0)
    set_bytes(bytes_ + size);
}

void child_backlog::clear() {
  const std::lock_guard guard{mutex_};
  is_cleared_ = true;
  set_bytes(0);
}

void child_backlog::set_bytes(std::uint64_t count) {
  if (is_cleared_)
    count = 0;
  memory_gauge::on_queue_changed(bytes_.exchange(count), count);
}

} // namespace paxtor::net
