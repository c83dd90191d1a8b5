#include "net/caf/runtime/version.hpp"

#include <memory>
#include <vector>

#include <caf/actor_registry.hpp>
#include <caf/attachable.hpp>
#include <caf/default_attachable.hpp>

#include "net/caf/runtime/backlog.hpp"
#include "net/caf/runtime/mailbox_mark.hpp"
#include "net/caf/runtime/passive_actor.hpp"
#include "net/caf/runtime/streams.hpp"

#if CAF_VERSION_MAJOR < 1
#include <caf/upstream_msg.hpp>
#else
#include <caf/action.hpp>
#endif

namespace paxtor::net {

namespace {

/// None of CAF's numbers for what is attached to actors.
constexpr std::size_t token_type = 0x70617874;

struct end_watcher final : caf::attachable {
  end_watcher(const void* whose, std::function<void()> what) : key(whose), fn(std::move(what)) {}

  void actor_exited(const caf::error&, executor*) override { fn(); }
  bool matches(const token& what) override { return what.subtype == token_type && what.ptr == key; }

  const void* key;
  std::function<void()> fn;
};

/// CAF 1.x calls what is attached before `on_exit`. Both versions destroy it afterwards.
struct exit_watcher final : caf::attachable {
  explicit exit_watcher(std::function<void(const caf::error&)> fn) : on_exited(std::move(fn)) {}
  ~exit_watcher() override { on_exited(reason); }

  void actor_exited(const caf::error& why, executor*) override { reason = why; }

  std::function<void(const caf::error&)> on_exited;
  caf::error reason;
};

caf::mailbox_element_ptr kill_message(const caf::actor_addr& target,
                                      caf::message_priority priority) {
  return make_element(nullptr, caf::make_message_id(priority),
                      caf::make_message(caf::exit_msg{target, caf::exit_reason::kill}));
}

#if CAF_VERSION_MAJOR < 1
/// While an actor of CAF 0.17 awaits an answer, it skips all ordinary messages, also `kill`. But it
/// still reads its queue of stream acknowledgements. This element goes there. When the actor looks
/// at it, on its own thread and between two handlers, the element runs its action. The content
/// names no stream, so CAF then drops it.
class past_await final : public caf::mailbox_element {
public:
  using action = std::function<void(caf::scheduled_actor&)>;

  past_await(caf::scheduled_actor* target, action run)
      : caf::mailbox_element(
        nullptr, caf::make_message_id().with_category(caf::message_id::upstream_message_category),
        {}),
        target_(target),
        run_(std::move(run)),
        content_(make_element(nullptr, caf::make_message_id(),
                              caf::make_message(caf::make<caf::upstream_msg::drop>({}, {})))) {}

  caf::type_erased_tuple& content() override {
    if (target_->current_mailbox_element() == this && run_)
      std::exchange(run_, nullptr)(*target_);
    return content_->content();
  }
  const caf::type_erased_tuple& content() const override { return content_->content(); }
  caf::message move_content_to_message() override { return content_->move_content_to_message(); }
  caf::message copy_content_to_message() const override {
    return content_->copy_content_to_message();
  }

private:
  /// It owns the mailbox, and so outlives this element.
  caf::scheduled_actor* target_;
  action run_;
  caf::mailbox_element_ptr content_;
};

/// False: it is no event-based actor.
bool run_past_await(const caf::strong_actor_ptr& who, past_await::action run) {
  auto* target = dynamic_cast<caf::scheduled_actor*>(who->get());
  if (target != nullptr)
    who->enqueue(caf::mailbox_element_ptr{new past_await(target, std::move(run))}, nullptr);
  return target != nullptr;
}

void handle_kill(caf::scheduled_actor& self) {
  fail_streams(self);
  self.categorize(*kill_message(self.address(), caf::message_priority::high));
}

/// Names the answers that an actor awaits, which CAF protects.
struct await_access : caf::scheduled_actor {
  using caf::scheduled_actor::awaited_responses_;
};

bool is_awaiting(const caf::scheduled_actor& self) {
  return !(self.*&await_access::awaited_responses_).empty();
}

/// CAF's iterator casts the end of a queue to an element, which is undefined behaviour. That end is
/// the only node that points back.
caf::mailbox_element* element_after(const caf::mailbox_element& element) {
  return element.next->next == &element ? nullptr
                                        : static_cast<caf::mailbox_element*>(element.next);
}

void for_each_waiting(caf::scheduled_actor& self, const auto& look) {
  const auto search = [&look](auto& queue) {
    for (auto* first : {queue.cache().peek(), queue.peek()})
      for (auto* element = first; element != nullptr; element = element_after(*element))
        look(*element);
  };
  search(self.get_urgent_queue());
  search(self.get_normal_queue());
}

bool has_skipped_kill(caf::scheduled_actor& self) {
  if (!is_awaiting(self))
    return false;
  bool found = false;
  const auto look = [&found](const caf::mailbox_element& element) {
    const auto& message = element.content();
    found = found
            || (!element.mid.is_response() && message.match_elements<caf::exit_msg>()
                && message.get_as<caf::exit_msg>(0).reason == caf::exit_reason::kill);
  };
  for_each_waiting(self, look);
  return found;
}
#else
void run_past_await(const caf::strong_actor_ptr& who,
                    const std::function<void(caf::scheduled_actor&)>& run) {
  if (auto* target = dynamic_cast<caf::scheduled_actor*>(who->get()))
    who->enqueue(make_element(nullptr, caf::make_message_id(caf::message_priority::high),
                              caf::make_message(caf::make_action([target, run] { run(*target); }))),
                 nullptr);
}

void for_each_waiting(caf::scheduled_actor& self, const auto& look) {
  std::vector<caf::mailbox_element_ptr> taken;
  for (auto left = self.mailbox().size(); left > 0; --left)
    if (auto element = self.mailbox().pop_front())
      look(*taken.emplace_back(std::move(element)));
  for (; !taken.empty(); taken.pop_back())
    self.mailbox().push_front(std::move(taken.back()));
}

void handle_kill(caf::scheduled_actor& self) {
  fail_streams(self);
  self.quit(caf::exit_reason::kill);
}
#endif

template <class... Types>
bool is_one_of(const caf::mailbox_element& element) {
  return (element.content().template match_elements<Types>() || ...);
}

/// An actor's own timers and loops end with it, and so do CAF's messages for them.
bool is_lost_with(const caf::scheduled_actor& self, const caf::mailbox_element& element) {
#if CAF_VERSION_MAJOR >= 1
  if (is_one_of<caf::action, caf::stream_ack_msg, caf::stream_demand_msg, caf::stream_cancel_msg,
                caf::stream_close_msg, caf::stream_abort_msg>(element))
    return false;
#endif
  return element.sender.get() != self.ctrl() && !is_one_of<caf::timeout_msg, caf::error>(element)
         && is_lost_silently(element);
}

/// Names the two halves of a link, which CAF protects.
struct link_access : monitorable {
  using monitorable::add_backlink;
  using monitorable::attach_impl;
};

} // namespace

void thread_failed([[maybe_unused]] caf::actor_system& sys, [[maybe_unused]] bool counted) {
#if CAF_VERSION_MAJOR < 1
  sys.dec_detached_threads();
  if (counted)
    sys.registry().dec_running();
#endif
}

void fail_streams_soon(const caf::strong_actor_ptr& who) {
#if CAF_VERSION_MAJOR >= 1
  run_past_await(who, fail_streams);
#else
  // An exit message could overtake `run_past_await`.
  if (auto* actor = dynamic_cast<caf::scheduled_actor*>(who->get()))
    put_mark(
      *actor, [actor] { fail_streams(*actor); }, caf::message_priority::high);
#endif
}

void kill(const caf::strong_actor_ptr& who) {
  fail_streams_soon(who);
  run_past_await(who, handle_kill);
  // Twice: an actor that has awaited an answer may look again only at messages of that priority.
  for (const auto priority : {caf::message_priority::high, caf::message_priority::normal})
    who->enqueue(kill_message(who->address(), priority), nullptr);
}

void kill_behind_backlog(const caf::strong_actor_ptr& who) {
  who->enqueue(kill_message(who->address(), caf::message_priority::normal), nullptr);
}

void count_unhandled(const caf::strong_actor_ptr& actor,
                     std::function<void(std::uint64_t)> on_counted) {
  const auto count = [on_counted = std::move(on_counted),
                      is_done = std::make_shared<bool>()](caf::scheduled_actor& self) {
    if (std::exchange(*is_done, true))
      return;
    std::uint64_t lost = 0;
    for_each_waiting(self,
                     [&](const auto& element) { lost += is_lost_with(self, element) ? 1 : 0; });
    on_counted(lost);
  };
#if CAF_VERSION_MAJOR < 1
  // The kill takes two ways, and either may be the faster one.
  if (auto* self = dynamic_cast<caf::scheduled_actor*>(actor->get()))
    put_mark(
      *self, [self, count] { count(*self); }, caf::message_priority::high);
#endif
  run_past_await(actor, count);
}

void hide_from_shutdown(const caf::strong_actor_ptr& actor) {
  // Only an actor itself may change its flags.
  run_past_await(actor, [](caf::scheduled_actor& self) { self.unregister_from_system(); });
}

void look_past_await(const caf::strong_actor_ptr& actor,
                     const std::function<void(caf::scheduled_actor&)>& look) {
  run_past_await(actor, look);
}

void look_for_kill([[maybe_unused]] const caf::strong_actor_ptr& who,
                   [[maybe_unused]] const std::shared_ptr<std::atomic<bool>>& still_awaits) {
#if CAF_VERSION_MAJOR < 1
  run_past_await(who, [still_awaits](caf::scheduled_actor& self) {
    if (has_skipped_kill(self))
      handle_kill(self);
    else
      *still_awaits = is_awaiting(self);
  });
#endif
}

void answer_unless_killed(caf::response_promise promise,
                          [[maybe_unused]] const caf::strong_actor_ptr& from, caf::message answer) {
#if CAF_VERSION_MAJOR < 1
  // An answer that was merely sent behind the look could overtake it: they use two queues.
  const auto look_first = [from, id = promise.id(), answer](caf::scheduled_actor& self) {
    if (has_skipped_kill(self))
      handle_kill(self);
    else
      self.enqueue(make_element(from, id.response_id(), answer), self.context());
  };
  if (promise.source() && run_past_await(promise.source(), look_first))
    return;
#endif
  promise.deliver(std::move(answer));
}

void destroy_elsewhere(caf::actor_system& sys, std::shared_ptr<void> what) {
  // Copies of the function may stay here: they hold nothing any more.
  auto last = std::make_shared<std::shared_ptr<void>>(std::move(what));
  sys.spawn<caf::hidden>([last](caf::event_based_actor*) { *last = nullptr; });
}

guest::~guest() {
  if (!who_ || (!has_ended(who_.get()) && who_->strong_refs > 1))
    return;
  auto& sys = *who_->home_system;
  destroy_elsewhere(sys, std::make_shared<caf::strong_actor_ptr>(std::move(who_)));
}

void after_exit(caf::abstract_actor& actor, std::function<void(const caf::error&)> on_exited) {
  actor.attach(std::make_unique<exit_watcher>(std::move(on_exited)));
}

void watch_end(const caf::strong_actor_ptr& who, const void* key, std::function<void()> fn) {
  who->get()->attach(std::make_unique<end_watcher>(key, std::move(fn)));
}

void forget_end(const caf::strong_actor_ptr& who, const void* key) {
  who->get()->detach({token_type, key});
}

void link_proxy(const caf::strong_actor_ptr& proxy, const caf::strong_actor_ptr& local) {
  auto* const there = static_cast<monitorable*>(proxy->get());
  auto* const here = static_cast<monitorable*>(local->get());
  auto link = caf::default_attachable::make_link(proxy->address(), local->address());
  // An actor ends under its mutex, so neither ends in here.
  const auto proxy_ended = monitorable::joined_exclusive_critical_section(there, here, [&] {
    if (has_ended(proxy.get()))
      return true;
    if (!has_ended(local.get()) && (here->*&link_access::add_backlink)(there))
      (there->*&link_access::attach_impl)(link);
    return false;
  });
  if (proxy_ended)
    there->link_to(local->address()); // Sends the exit message, with no mutex held.
}

} // namespace paxtor::net
