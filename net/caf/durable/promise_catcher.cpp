#include "net/caf/durable/promise_catcher.hpp"

#include <atomic>
#include <iterator>
#include <mutex>
#include <utility>

#include <caf/actor_config.hpp>
#include <caf/actor_registry.hpp>
#include <caf/actor_system.hpp>
#include <caf/attachable.hpp>
#include <caf/exit_reason.hpp>
#include <caf/local_actor.hpp>
#include <caf/make_actor.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/passive_actor.hpp"

namespace paxtor::net {

namespace {

/// The `shared` of the actor whose turns this thread runs.
constinit thread_local const void* catcher_in_turn = nullptr;

/// True for the errors with which Paxtor tells a caller that a singleton has changed nothing.
bool denies_change(errc code) {
  return code == errc::full || code == errc::invalid || code == errc::overloaded
         || code == errc::not_delivered || code == errc::no_host || code == errc::start_failed
         || code == errc::type_mismatch || code == errc::not_joined;
}

/// Ends a trap with its caller, for CAF's registry and for the actors that monitor the trap.
class caller_watch final : public caf::attachable {
public:
  explicit caller_watch(caf::actor_control_block* trap) : trap_(trap) {}

  void actor_exited(const caf::error& reason, executor* context) override {
    if (const auto alive = trap_.lock())
      static_cast<passive_actor*>(alive->get())->cleanup(caf::error{reason}, context);
  }

  bool matches(const token& wanted) override {
    return wanted.subtype == token::anonymous && wanted.ptr == trap_.get();
  }

private:
  caf::weak_actor_ptr trap_;
};

} // namespace

struct promise_catcher::shared {
  explicit shared(caf::actor_control_block* owner) : instance(owner) {}

  /// Any thread.
  void add(std::unique_ptr<session::promised_reply> reply, executor* context) {
    const bool is_of_turn = catcher_in_turn == this;
    std::unique_lock guard{mutex};
    const bool is_first = waiting.empty();
    const auto leaving = waiting.add(std::move(reply), is_of_turn);
    has_any = !waiting.empty();
    guard.unlock();
    for (const auto& next : leaving)
      next.send();
    if (const auto alive = is_first && leaving.empty() && !is_of_turn ? instance.lock() : nullptr)
      alive->enqueue(make_anonymous_element(caught_reply_atom::value), context);
  }

  const caf::weak_actor_ptr instance;
  std::mutex mutex;
  session::promised_replies waiting;
  /// Saves most turns the mutex.
  std::atomic<bool> has_any = false;
};

/// The actor sets its members while no other thread can send a reply of it on.
class promise_catcher::trap final : public passive_actor {
public:
  trap(caf::actor_config& cfg, std::shared_ptr<shared> owner)
      : passive_actor(cfg), catcher(std::move(owner)) {}

  ~trap() override {
    if (watch_ != nullptr)
      caller->get()->detach(caf::attachable::token{caf::attachable::token::anonymous, watch_});
  }
  trap(const trap&) = delete;
  trap& operator=(const trap&) = delete;
  trap(trap&&) = delete;
  trap& operator=(trap&&) = delete;

  void take(caf::mailbox_element_ptr message, executor* context) override;

  [[nodiscard]] const char* name() const override { return "paxtor.promise"; }

  /// False: it is meant for the caller, by somebody who sees this trap as the sender.
  [[nodiscard]] bool is_reply(const caf::mailbox_element& message) const {
    if (!request.is_request())
      return caf_version < 10000 || message.mid.is_async();
    // A reply that goes by a stage still has the id and the sender of its request.
    return message.mid.is_response() || (caf_version < 10000 && message.sender.get() == ctrl());
  }

  void watch_caller() {
    watch_ = ctrl();
    caller->get()->attach(std::make_unique<caller_watch>(ctrl()));
  }

  /// CAF's registry keeps whatever a message to another node names, until it ends.
  [[nodiscard]] bool is_registered() const { return home_system().registry().get(id()) != nullptr; }
  void end_if_registered() {
    if (is_registered())
      cleanup(caf::error{caf::exit_reason::normal}, nullptr);
  }

  const std::shared_ptr<shared> catcher;
  caf::strong_actor_ptr caller;
  caf::message_id request;
  stages behind;
  bool has_changed = false;
  /// False: the request has its answer, or the turn has failed.
  std::atomic<bool> is_open = true;

private:
  const void* watch_ = nullptr;
};

class promise_catcher::caught_reply final : public session::promised_reply {
public:
  caught_reply(caf::strong_actor_ptr way_back, caf::mailbox_element& reply)
      : trap_(std::move(way_back)),
        sender_(std::move(reply.sender)),
        id_(reply.mid),
        values_(take_content(reply)) {}

  void send(fate outcome) override {
    auto& way = trap_of(trap_);
    if (!way.request.is_request()) {
      // An error in its place would end the sender of a one-way message.
      if (way.is_open && outcome == fate::stands)
        pass_on(way, way.behind);
      return;
    }
    // Promises can be copied, and each copy can answer.
    if (way.is_open.exchange(false)) {
      if (auto error = error_in_its_place(way, outcome))
        values_ = caf::make_message(std::move(error));
      pass_on(way, std::exchange(way.behind, {}));
    }
    way.end_if_registered();
  }

private:
  [[nodiscard]] caf::error error_in_its_place(const trap& way, fate outcome) const {
    if (outcome == fate::unsaved)
      return ended_before_save();
    if (outcome == fate::undone)
      return lost_reply("came from a later handler that has failed: read the state");
    if (way.has_changed && values_.match_elements<caf::error>())
      if (const auto& error = values_.get_as<caf::error>(0); denies_change(code_of(error)))
        return lost_reply("is the error of a later step (" + describe(error) + "): read the state");
    return {};
  }

  void pass_on(const trap& way, [[maybe_unused]] stages behind) {
#if CAF_VERSION_MAJOR < 1
    hand_back(make_element(way.caller, way.request, std::move(values_), std::move(behind)),
              way.catcher->instance.lock(), nullptr);
#else
    way.caller->enqueue(make_element(std::move(sender_), id_, std::move(values_)), nullptr);
#endif
  }

  caf::strong_actor_ptr trap_;
  /// With CAF 0.17, a stage gets those of the request.
  caf::strong_actor_ptr sender_;
  [[maybe_unused]] caf::message_id id_;
  caf::message values_;
};

void promise_catcher::trap::take(caf::mailbox_element_ptr message, executor* context) {
  if (!is_reply(*message)) {
    caller->enqueue(std::move(message), context);
    return;
  }
  catcher->add(std::make_unique<caught_reply>(caf::strong_actor_ptr{ctrl()}, *message), context);
}

auto promise_catcher::trap_of(const caf::strong_actor_ptr& handle) -> trap& {
  return static_cast<trap&>(*handle->get());
}

// -- around a handler -----------------------------------------------------------------------------

caf::strong_actor_ptr promise_catcher::known_trap(const caf::mailbox_element& message) const {
  const auto [first, end] = one_way_traps_.equal_range(message.sender.get());
  if (first == end)
    return nullptr;
  // In a burst, the newest has not been written to its connection yet.
  for (const auto& known : {first, std::prev(end)}) {
    auto found = known->second.lock();
    if (!found || !trap_of(found).is_open || !trap_of(found).is_registered())
      continue;
#if CAF_VERSION_MAJOR < 1
    if (trap_of(found).behind != message.stages)
      continue;
#endif
    return found;
  }
  return nullptr;
}

void promise_catcher::remember(const caf::strong_actor_ptr& one_way_trap) {
  if (one_way_traps_.size() >= sweeps_at_) {
    std::erase_if(one_way_traps_, [](const auto& known) { return !known.second.lock(); });
    sweeps_at_ = 2 * one_way_traps_.size() + 8;
  }
  one_way_traps_.emplace(trap_of(one_way_trap).caller.get(),
                         caf::weak_actor_ptr{one_way_trap.get()});
}

void promise_catcher::arm(caf::local_actor& self, caf::mailbox_element& message) {
  if (!message.sender)
    return;
#if CAF_VERSION_MAJOR < 1
  // The stages of a stream's handshake are its pipeline.
  if (message.content().type_token() == caf::make_type_token<caf::open_stream_msg>())
    return;
#endif
  if (!shared_)
    shared_ = std::make_shared<shared>(self.ctrl());
  if (!message.mid.is_request())
    armed_ = known_trap(message);
  if (!armed_) {
    if (!spare_) {
      caf::actor_config cfg;
      spare_ = caf::make_actor<trap, caf::strong_actor_ptr>(secret_actor_id(), self.node(),
                                                            &self.system(), cfg, shared_);
    }
    armed_ = spare_;
    trap_of(armed_).caller = message.sender;
    trap_of(armed_).request = message.mid;
  }
  id_ = message.mid;
#if CAF_VERSION_MAJOR < 1
  behind_ = std::exchange(message.stages, std::move(spare_stages_));
  message.stages.push_back(armed_);
  if (!message.mid.is_request())
    return;
#endif
  sender_ = std::exchange(message.sender, armed_);
}

void promise_catcher::disarm(caf::mailbox_element& message, bool has_failed, bool has_changed) {
  if (!armed_)
    return;
  const auto handle = std::exchange(armed_, nullptr);
  auto& way = trap_of(handle);
  const bool is_new = handle == spare_;
  const bool is_taken = !message.sender;
  auto behind = std::exchange(behind_, {});
  sender_ = nullptr;
  if (is_taken && has_failed) {
    way.is_open = false;
    message.mid = id_;
  }
  if (!is_taken || has_failed) {
    message.sender = way.caller;
#if CAF_VERSION_MAJOR < 1
    spare_stages_ = std::exchange(message.stages, std::exchange(behind, {}));
    spare_stages_.clear();
#endif
  }
  if (!is_new)
    return;
  // A handler can also keep it as the sender, through a pointer to a base class.
  if (!is_taken && handle->strong_refs == 2 && handle->weak_refs == 1) {
    way.caller = nullptr;
    return;
  }
  spare_ = nullptr;
  way.behind = std::move(behind);
  way.has_changed = has_changed;
  way.watch_caller();
  if (!way.request.is_request())
    remember(handle);
}

caf::strong_actor_ptr& promise_catcher::sender_of(caf::mailbox_element& message) {
  return armed_ && message.sender == armed_ ? sender_ : message.sender;
}

// -- around a turn --------------------------------------------------------------------------------

bool promise_catcher::has_replies() const {
  return shared_ && shared_->has_any;
}

void promise_catcher::begin_turn() {
  catcher_in_turn = shared_.get();
  if (!shared_ || !shared_->has_any)
    return;
  const std::lock_guard guard{shared_->mutex};
  shared_->waiting.begin_turn();
}

void promise_catcher::undo_turn() {
  if (!shared_ || !shared_->has_any)
    return;
  const std::lock_guard guard{shared_->mutex};
  shared_->waiting.undo_turn();
}

auto promise_catcher::take() -> replies {
  catcher_in_turn = nullptr;
  if (!shared_ || !shared_->has_any)
    return {};
  const std::lock_guard guard{shared_->mutex};
  shared_->has_any = false;
  return shared_->waiting.take();
}

auto promise_catcher::end(bool passes_gate) -> replies {
  catcher_in_turn = nullptr;
  spare_ = nullptr;
  for (const auto& [sender, known] : std::exchange(one_way_traps_, {}))
    if (const auto alive = known.lock())
      trap_of(alive).end_if_registered();
  const auto ended = std::exchange(shared_, nullptr);
  if (!ended)
    return {};
  const std::lock_guard guard{ended->mutex};
  return ended->waiting.end(passes_gate);
}

} // namespace paxtor::net
