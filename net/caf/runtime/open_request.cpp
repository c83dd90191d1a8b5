#include "net/caf/runtime/open_request.hpp"

#include <atomic>
#include <cstddef>
#include <typeinfo>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_config.hpp>
#include <caf/actor_system.hpp>
#include <caf/exit_reason.hpp>
#include <caf/make_actor.hpp>

#include <paxtor/error.hpp>

#include "libpaxtor/base/check.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/passive_actor.hpp"
#include "net/caf/runtime/reply_sender.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1

void hand_back(caf::mailbox_element_ptr answer, caf::strong_actor_ptr from, executor* context) {
  caf::strong_actor_ptr next;
  if (answer->stages.empty()) {
    next = std::exchange(answer->sender, std::move(from));
    answer->mid = answer->mid.response_id();
    if (next)
      show_handle_as_sender(answer->sender, *next, answer->mid);
  } else {
    next = std::move(answer->stages.back());
    answer->stages.pop_back();
  }
  if (next)
    next->enqueue(std::move(answer), context);
}

namespace {

/// How it knows: CAF sends an answer by way of the request's `stages`, and whoever can still answer
/// holds them (the mailbox, a promise, a delegate). This is a stage. So it sees the answer pass, or
/// it is let go by the last who held it, unanswered.
class open_request final : public passive_actor {
public:
  explicit open_request(caf::actor_config& cfg) : passive_actor(cfg) {}

  void begin(caf::mailbox_element& what, caf::actor_control_block* to, instance_traffic* counted);

  /// The answer.
  void take(caf::mailbox_element_ptr answer, executor* context) override;

  /// CAF's registry keeps whatever a message to another node names, until it ends.
  void attach(caf::attachable_ptr what) override {
    registered_ = true;
    passive_actor::attach(std::move(what));
  }
  [[nodiscard]] bool registered() const { return registered_; }
  /// The last one that was asked.
  [[nodiscard]] const caf::actor_control_block* asked() const { return asked_.get(); }

  const char* name() const override { return "paxtor.request"; }

  [[nodiscard]] bool open() const { return open_.load(std::memory_order_relaxed); }

  /// The last who could answer is gone.
  void let_go();

  /// The address of a proxy would keep its actor alive (R19).
  void forget_remote_caller() {
    if (caller_ && caller_.get()->nid != ctrl()->nid)
      caller_.reset();
  }

private:
  std::atomic<bool> open_ = false;
  std::atomic<bool> registered_ = false;
  caf::message_id id_;
  /// Weak, and kept from one request to the next: who asks again costs no atomic operation.
  caf::weak_actor_ptr caller_;
  caf::weak_actor_ptr asked_;
  std::shared_ptr<instance_traffic> counted_;
  /// Stages that the request had before: behind this one.
  caf::mailbox_element::forwarding_stack behind_;
  /// The memory of the last request's stages.
  caf::mailbox_element::forwarding_stack spare_;
};

/// As caf::actor_storage, but it is used again: to make an actor for each request would add twice
/// as much to a local call.
struct request_block {
  explicit request_block(const caf::actor_control_block& like)
      : request_block(like.home_system, like.nid) {}

  request_block(caf::actor_system* sys, caf::node_id node)
      : ctrl(secret_actor_id(), node, sys, unheld, unused) {
    caf::actor_config cfg;
    ::new (&request) open_request(cfg);
  }

  ~request_block() { request.~open_request(); }
  request_block(const request_block&) = delete;
  request_block& operator=(const request_block&) = delete;

  /// One that is free, for a request to `to`.
  static request_block* take(const caf::actor_control_block& to);
  /// There may be several actor systems, also one after the other at the same address.
  [[nodiscard]] bool fits(const caf::actor_control_block& to) const {
    return request.asked() == &to || (ctrl.home_system == to.home_system && ctrl.nid == to.nid);
  }
  /// No strong reference is left.
  static void unheld(caf::abstract_actor* which) { static_cast<open_request*>(which)->let_go(); }
  /// Nor a weak one.
  static void unused(caf::actor_control_block* which);

  caf::actor_control_block ctrl;
  char pad[CAF_CACHE_LINE_SIZE - sizeof(caf::actor_control_block)];
  union {
    open_request request;
  };
  request_block* next = nullptr;
};

/// Free blocks of a thread: no lock. It needs no destructor, so it can be used until the very end.
struct free_blocks {
  request_block* first;
  std::size_t count;
  bool swept;
  bool closed;
  /// What this thread is putting into a mailbox just now.
  const open_request* entering;
};
constinit thread_local free_blocks free_here{};
constexpr std::size_t max_free_blocks = 64;
/// A full list, on its way from a thread that answers to one that asks.
constinit std::atomic<request_block*> handed_over{nullptr};

/// Frees them when the thread ends.
struct block_sweeper {
  ~block_sweeper() {
    free_here.closed = true;
    while (auto* one = free_here.first) {
      free_here.first = one->next;
      delete one;
    }
  }
  void begin() { free_here.swept = true; }
};
thread_local block_sweeper sweeper;

request_block* request_block::take(const caf::actor_control_block& to) {
  if (free_here.first == nullptr && !free_here.closed) {
    sweeper.begin();
    free_here.first = handed_over.exchange(nullptr);
    free_here.count = free_here.first != nullptr ? max_free_blocks : 0;
  }
  auto* one = free_here.first;
  if (one != nullptr) {
    free_here.first = one->next;
    --free_here.count;
    if (one->fits(to))
      return one;
    delete one;
  }
  return new request_block(to);
}

void request_block::unused(caf::actor_control_block* which) {
  // Where CAF looks for the actor behind a control block.
  static_assert(sizeof(ctrl) + sizeof(pad) == CAF_CACHE_LINE_SIZE
                && CAF_CACHE_LINE_SIZE % alignof(open_request) == 0);
  auto* one = reinterpret_cast<request_block*>(which);
  PAXTOR_CHECK("I59", !one->request.open());
  one->request.forget_remote_caller();
  if (request_block* none = nullptr;
      !free_here.closed && free_here.count == max_free_blocks
      && handed_over.compare_exchange_strong(none, free_here.first)) {
    free_here.first = nullptr;
    free_here.count = 0;
  }
  if (free_here.closed || free_here.count >= max_free_blocks || one->request.registered()) {
    delete one;
    return;
  }
  if (!free_here.swept)
    sweeper.begin();
  which->strong_refs.store(1, std::memory_order_relaxed);
  which->weak_refs.store(1, std::memory_order_relaxed);
  one->next = free_here.first;
  free_here.first = one;
  ++free_here.count;
}

void open_request::begin(caf::mailbox_element& what, caf::actor_control_block* to,
                         instance_traffic* counted) {
  id_ = what.mid;
  if (caller_.get() != what.sender.get())
    caller_.reset(what.sender.get());
  if (asked_.get() != to)
    asked_.reset(to);
  if (counted_.get() != counted)
    counted_ = counted != nullptr ? counted->shared_from_this() : nullptr;
  if (counted != nullptr)
    counted->on_request();
  if (!what.stages.empty())
    behind_.swap(what.stages);
  what.stages.swap(spare_);
  what.stages.emplace_back(ctrl(), false);
  open_.store(true, std::memory_order_relaxed);
}

void open_request::take(caf::mailbox_element_ptr answer, executor* context) {
  // Promises can be copied, and each copy can answer. Who holds the only one needs no care.
  if (ctrl()->strong_refs.load(std::memory_order_acquire) == 1) {
    if (!open_.load(std::memory_order_relaxed))
      return;
    open_.store(false, std::memory_order_relaxed);
  } else if (!open_.exchange(false)) {
    return;
  }
  if (counted_)
    counted_->on_answer();
  if (answer->content().match_elements<caf::error>())
    if (auto error = corrected_reply(answer->content().get_as<caf::error>(0)))
      answer = caf::make_mailbox_element(std::move(answer->sender), id_, {}, std::move(error));
  spare_.swap(answer->stages);
  if (!behind_.empty())
    answer->stages.swap(behind_);
  answer->mid = id_;
  hand_back(std::move(answer), asked_.lock(), context);
  if (registered_)
    cleanup(caf::exit_reason::normal, context);
}

void open_request::let_go() {
  // Nobody else holds it any more.
  if (!open_.load(std::memory_order_relaxed))
    return;
  open_.store(false, std::memory_order_relaxed);
  if (counted_)
    counted_->on_answer();
  auto behind = std::exchange(behind_, {});
  // Gone while it was put into the mailbox: that was closed. CAF tells the caller, but no stage.
  const auto refused = free_here.entering == this;
  auto caller = caller_.lock();
  if (!caller || (refused && behind.empty()))
    return;
  auto why = refused ? make_error(errc::not_delivered)
                     : make_error(errc::outcome_unknown,
                                  "the singleton got the request, and ended or dropped it without "
                                  "an answer: check before you resend it");
  hand_back(caf::make_mailbox_element(std::move(caller), id_, std::move(behind), std::move(why)),
            nullptr, nullptr);
}

} // namespace

void pass_on(caf::mailbox_element_ptr what, caf::actor_control_block* to, executor* context,
             instance_traffic* counted) {
  if (counted != nullptr)
    counted->on_message();
  if (!what->mid.is_request() || !what->sender) {
    to->get()->enqueue(std::move(what), context);
    return;
  }
  auto& request = request_block::take(*to)->request;
  request.begin(*what, to, counted);
  free_here.entering = &request;
  to->get()->enqueue(std::move(what), context);
  free_here.entering = nullptr;
}

void refuse(caf::mailbox_element& request, caf::error why, executor* context) {
  hand_back(caf::make_mailbox_element(std::move(request.sender), request.mid,
                                      std::move(request.stages), std::move(why)),
            nullptr, context);
}

#else

// CAF 1.x answers requests that an actor has dropped, or had when it ended.

void pass_on(caf::mailbox_element_ptr what, caf::actor_control_block* to, executor* context,
             instance_traffic* counted) {
  if (counted != nullptr) {
    counted->on_message();
    if (what->mid.is_request())
      counted->on_request();
  }
  to->get()->enqueue(std::move(what), context);
}

void refuse(caf::mailbox_element& request, caf::error why, executor* context) {
  const auto caller = std::move(request.sender);
  caller->enqueue(
    make_element(nullptr, request.mid.response_id(), caf::make_message(std::move(why))), context);
}

#endif

// -- fronts ---------------------------------------------------------------------------------------

namespace {

class singleton_front final : public passive_actor {
public:
  singleton_front(caf::actor_config& cfg, front_target target)
      : passive_actor(cfg), target_(std::move(target)) {}

  void take(caf::mailbox_element_ptr what, executor* context) override {
    admit(std::move(what), {}, context);
  }

  void admit(caf::mailbox_element_ptr what, const arrival& known, executor* context) const {
    if (!target_.limit || target_.limit->admit(what, known, context))
      pass_on(std::move(what), target_.actor.get(), context, target_.counted.get());
  }

  const char* name() const override { return "paxtor.front"; }

  [[nodiscard]] const front_target& target() const { return target_; }

private:
  const front_target target_;
};

} // namespace

caf::strong_actor_ptr front_of(const caf::strong_actor_ptr& singleton,
                               std::shared_ptr<instance_traffic> counted,
                               std::shared_ptr<mailbox_limit> limit) {
  auto* sys = singleton->home_system;
  caf::actor_config cfg;
  auto made = caf::make_actor<singleton_front, caf::strong_actor_ptr>(
    singleton->id() | front_id_mark, singleton->node(), sys, cfg,
    front_target{singleton, std::move(counted), std::move(limit)});
  singleton->get()->attach_functor([weak = caf::weak_actor_ptr{made.get()}](const caf::error& why) {
    if (auto front = weak.lock())
      static_cast<singleton_front*>(front->get())->cleanup(caf::error{why}, nullptr);
  });
  return made;
}

bool is_front(const caf::strong_actor_ptr& actor) {
  const auto& found = *actor->get();
  return typeid(found) == typeid(singleton_front);
}

void enqueue_arrived(const caf::strong_actor_ptr& to, caf::mailbox_element_ptr message,
                     const arrival& known, executor* context) {
  if (is_front(to))
    static_cast<const singleton_front*>(to->get())->admit(std::move(message), known, context);
  else
    to->enqueue(std::move(message), context);
}

front_target behind_front(const caf::strong_actor_ptr& given) {
  const auto* front = dynamic_cast<const singleton_front*>(given->get());
  return front != nullptr ? front->target() : front_target{given, nullptr};
}

} // namespace paxtor::net
