#include "net/caf/runtime/mailbox.hpp"

#include <utility>

#include <caf/config.hpp>
#include <caf/scheduled_actor.hpp>

#include "net/caf/runtime/mailbox_mark.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/caf/runtime/version.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <atomic>
#include <memory>

#include <caf/blocking_actor.hpp>
#include <caf/detail/actor_system_config_access.hpp>
#include <caf/detail/default_mailbox.hpp>
#include <caf/detail/mailbox_factory.hpp>
#include <caf/scheduled_actor.hpp>

#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/reply_sender.hpp"
#endif

namespace paxtor::net {

void send_ahead(const caf::strong_actor_ptr& actor, const caf::message& message) {
  if (caf_version >= 10000 || blocks(actor)) {
    actor->enqueue(
      make_element(nullptr, caf::make_message_id(caf::message_priority::high), message), nullptr);
    return;
  }
  look_past_await(actor, [message](caf::scheduled_actor& self) {
    handle_next(self, message);
    put_mark(self, [] {});
  });
}

#if CAF_VERSION_MAJOR < 1

void let_urgent_messages_overtake(caf::actor_system_config& /*cfg*/) {}

bool runs_handler(caf::abstract_actor& /*actor*/) {
  return false;
}

std::size_t waiting_messages_of(caf::scheduled_actor& self) {
  auto& queue = self.get_normal_queue();
  return queue.total_task_size() + queue.cache().total_task_size();
}

const caf::mailbox_element* oldest_message_of(caf::scheduled_actor& self) {
  auto& queue = self.get_normal_queue();
  return queue.cache().empty() ? queue.peek() : queue.cache().peek();
}

// An urgent message would not do: once `.await` has skipped it, it waits for the next urgent one.
// CAF puts the cache of skipped messages in front of the others after each handler.
void handle_next(caf::scheduled_actor& self, caf::message message) {
  auto& queue = self.get_normal_queue();
  caf::scheduled_actor::normal_queue::cache_type first{queue.policy()};
  first.push_back(make_element(nullptr, caf::make_message_id(), std::move(message)));
  queue.cache().prepend(first);
}

#else

namespace {

using skipped_elements = caf::intrusive::stack<caf::mailbox_element>;

skipped_elements& stash_of(caf::scheduled_actor& actor);

/// The stash is private, and only an explicit instantiation may name it.
template <auto Stash>
struct stash_access {
  friend skipped_elements& stash_of(caf::scheduled_actor& actor) { return actor.*Stash; }
};
template struct stash_access<&caf::scheduled_actor::stash_>;

class overtaking_mailbox final : public caf::detail::default_mailbox {
public:
  explicit overtaking_mailbox(const caf::actor_control_block* owner) : owner_(owner) {}

  caf::intrusive::inbox_result push_back(caf::mailbox_element_ptr element) override {
    // The reply of a local instance passes no other code of ours.
    if (element->sender && element->sender.get() != owner_ && is_instance(*element->sender)) {
      correct_reply(element->sender, element->mid, element->payload);
      show_handle_as_sender(element->sender, *owner_, element->mid);
    }
    const auto is_urgent = element->mid.is_urgent_message();
    const auto result = default_mailbox::push_back(std::move(element));
    if (is_urgent)
      urgent_arrived_ = true;
    return result;
  }

  caf::mailbox_element_ptr pop_front() override {
    // `size` sorts all new messages into the urgent and the normal queue.
    if (urgent_arrived_ && urgent_arrived_.exchange(false))
      (void)size();
    for (;;) {
      auto next = default_mailbox::pop_front();
      is_in_turn_.store(next != nullptr, std::memory_order_relaxed);
      if (!has_filter_ || filter_->lets_pass(next.get()))
        return next;
    }
  }

  std::size_t close(const caf::error& reason) override {
    if (has_filter_)
      filter_->on_closed();
    return default_mailbox::close(reason);
  }

  void set_filter(std::unique_ptr<mailbox_filter> filter) {
    filter_ = std::move(filter);
    has_filter_ = true;
  }

  [[nodiscard]] bool is_in_turn() const { return is_in_turn_.load(std::memory_order_relaxed); }

private:
  const caf::actor_control_block* owner_;
  std::unique_ptr<mailbox_filter> filter_;
  std::atomic<bool> has_filter_ = false;
  std::atomic<bool> urgent_arrived_ = false;
  std::atomic<bool> is_in_turn_ = false;
};

/// The actor owns the mailbox that it gets.
class overtaking_mailbox_factory final : public caf::detail::mailbox_factory {
public:
  caf::abstract_mailbox* make(caf::scheduled_actor* owner) override {
    return new overtaking_mailbox{owner->ctrl()};
  }
  caf::abstract_mailbox* make(caf::blocking_actor* owner) override {
    return new overtaking_mailbox{owner->ctrl()};
  }
};

} // namespace

void let_urgent_messages_overtake(caf::actor_system_config& cfg) {
  caf::detail::actor_system_config_access{cfg}.mailbox_factory(
    std::make_unique<overtaking_mailbox_factory>());
}

void handle_next(caf::scheduled_actor& self, caf::message message) {
  self.enqueue(
    make_element(nullptr, caf::make_message_id(caf::message_priority::high), std::move(message)),
    self.context());
}

bool runs_handler(caf::abstract_actor& actor) {
  auto* scheduled = dynamic_cast<caf::scheduled_actor*>(&actor);
  const auto* mailbox =
    scheduled != nullptr ? dynamic_cast<overtaking_mailbox*>(&scheduled->mailbox()) : nullptr;
  return mailbox != nullptr && mailbox->is_in_turn();
}

const caf::mailbox_element* last_skipped_by(caf::scheduled_actor& actor) {
  auto* last = stash_of(actor).pop();
  if (last != nullptr)
    stash_of(actor).push(last);
  return last;
}

std::size_t waiting_messages_of(caf::scheduled_actor& self) {
  auto count = self.mailbox().size();
  skipped_elements counted;
  for (; auto* skipped = stash_of(self).pop(); ++count)
    counted.push(skipped);
  while (auto* skipped = counted.pop())
    stash_of(self).push(skipped);
  return count;
}

const caf::mailbox_element* oldest_message_of(caf::scheduled_actor& self) {
  const caf::mailbox_element* oldest = nullptr;
  skipped_elements seen;
  while (auto* skipped = stash_of(self).pop()) {
    if (!skipped->mid.is_urgent_message())
      oldest = skipped;
    seen.push(skipped);
  }
  while (auto* skipped = seen.pop())
    stash_of(self).push(skipped);
  return oldest;
}

bool filter_mailbox(caf::scheduled_actor& actor, std::unique_ptr<mailbox_filter> filter) {
  auto* mailbox = dynamic_cast<overtaking_mailbox*>(&actor.mailbox());
  if (mailbox != nullptr)
    mailbox->set_filter(std::move(filter));
  return mailbox != nullptr;
}

#endif

} // namespace paxtor::net
