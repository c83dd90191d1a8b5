#include "net/caf/runtime/instance_traffic.hpp"

#include <iterator>
#include <utility>

#include <caf/blocking_actor.hpp>
#include <caf/scheduled_actor.hpp>

#include "net/caf/runtime/mailbox.hpp"
#include "net/caf/runtime/mailbox_mark.hpp"
#include "net/caf/runtime/streams.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

/// Names an actor's open requests, which CAF protects.
struct response_access : caf::scheduled_actor {
  using caf::scheduled_actor::awaited_responses_;
  using caf::scheduled_actor::multiplexed_responses_;
};

work_kinds requests_and_streams(caf::scheduled_actor& self) {
  return (awaits_replies(self) ? work_kind::own_requests : 0)
         | (has_open_streams(self) ? work_kind::streams : 0);
}

} // namespace

bool waits_for_message(const caf::strong_actor_ptr& instance) {
  if (auto* scheduled = dynamic_cast<caf::scheduled_actor*>(instance->get()))
    return scheduled->mailbox().blocked();
  auto* blocking = dynamic_cast<caf::blocking_actor*>(instance->get());
  return blocking == nullptr || blocking->mailbox().blocked();
}

bool awaits_replies(const caf::scheduled_actor& self) {
  return !(self.*&response_access::awaited_responses_).empty()
         || !(self.*&response_access::multiplexed_responses_).empty();
}

std::uint64_t count_awaited_replies(const caf::scheduled_actor& self) {
  const auto& awaited = self.*&response_access::awaited_responses_;
  return static_cast<std::uint64_t>(std::distance(awaited.begin(), awaited.end()))
         + (self.*&response_access::multiplexed_responses_).size();
}

std::function<bool()> mark_mailbox(const caf::strong_actor_ptr& instance) {
  auto* actor = dynamic_cast<caf::scheduled_actor*>(instance->get());
  if (actor == nullptr)
    return [instance] { return has_ended(instance.get()) || waits_for_message(instance); };
  const auto mark = std::make_shared<bool>();
  put_mark(*actor, [mark] {});
  return [in_mailbox = std::weak_ptr{mark}] { return in_mailbox.expired(); };
}

void look_for_work(caf::scheduled_actor& actor, std::function<void(work_kinds)> on_result) {
#if CAF_VERSION_MAJOR < 1
  // A mark that is dropped brings the skipped messages of its own priority back into the queue.
  const auto has_skipped = std::make_shared<bool>();
  put_mark(
    actor, [&actor, has_skipped] { *has_skipped = !actor.get_normal_queue().cache().empty(); },
    caf::message_priority::high);
  const auto skips = [has_skipped] { return *has_skipped; };
#else
  const auto skips = [&actor] { return last_skipped_by(actor) != nullptr; };
#endif
  put_mark(actor, [&actor, skips, on_result = std::move(on_result)] {
    on_result((skips() ? work_kind::skipped_messages : 0) | requests_and_streams(actor));
  });
}

void look_for_any_work(caf::scheduled_actor& actor, std::function<void(work_kinds)> on_result) {
  auto look = [&actor, on_result = std::move(on_result)](work_kinds found) {
    on_result(found | (actor.mailbox().empty() ? 0 : work_kind::messages));
  };
#if CAF_VERSION_MAJOR < 1
  // CAF takes the next message out of the mailbox before it drops a mark, so that must be a second
  // mark. The actor puts both itself, and no message of its own can come between them.
  put_mark(actor, [&actor, look = std::move(look)] {
    put_mark(actor, [&actor, look] { look(requests_and_streams(actor)); });
    put_mark(actor, [] {});
  });
#else
  look_for_work(actor, std::move(look));
#endif
}

bool instance_traffic::is_active(const caf::strong_actor_ptr& instance) {
  return (flags_.fetch_and(~received) & received) != 0 || has_open_requests()
         || !waits_for_message(instance);
}

void instance_traffic::probe(const caf::strong_actor_ptr& instance,
                             const std::function<void(bool)>& on_mark) {
  auto* actor = dynamic_cast<caf::scheduled_actor*>(instance->get());
  if (actor == nullptr)
    return;
  const auto self = shared_from_this();
  if (!is_probing()) {
    arrivals_ = 0;
    flags_ |= counting;
    // The first overtakes a backlog. But CAF 0.17 leaves it aside once an `.await` has skipped it.
    for (const auto priority : {caf::message_priority::high, caf::message_priority::normal})
      put_mark(
        *actor,
        [self, on_mark, priority] {
          self->flags_ &= ~counting;
          if (on_mark)
            on_mark(priority == caf::message_priority::normal);
        },
        priority);
  } else if (!is_looking_.exchange(true)) {
    look_past_await(instance, [self](caf::scheduled_actor& inside) {
      const auto& awaited = inside.*&response_access::awaited_responses_;
      const auto request = awaited.empty() ? 0 : std::get<0>(awaited.front()).integer_value();
      const awaiting found{request, waiting_messages_of(inside), oldest_message_of(inside)};
      const auto before = std::exchange(self->last_look_, found);
      // The handler of a reply may await the next one for ever, and then takes no message.
      const bool took_message = found.oldest_message != before.oldest_message
                                || found.waiting_messages < before.waiting_messages;
      if (request == 0 || (before.request != 0 && before.request != request && took_message))
        self->flags_ &= ~counting;
      self->is_looking_ = false;
    });
  }
}

std::uint64_t instance_traffic::open_requests() const {
#if CAF_VERSION_MAJOR < 1
  // In this order, the answer to a later request cannot hide an open one.
  const auto answers = answers_.load();
  return requests_.load() - answers;
#else
  return 0;
#endif
}

} // namespace paxtor::net
