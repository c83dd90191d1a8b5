#include "net/caf/runtime/mailbox_limit.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>
#include <unordered_map>
#include <utility>

#include <caf/blocking_actor.hpp>
#include <caf/scheduled_actor.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "net/caf/runtime/child_backlog.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/mailbox.hpp"
#include "net/caf/runtime/open_request.hpp"

namespace paxtor::net {

time_point deadline_now() {
  return time_point{
    std::chrono::duration_cast<duration>(std::chrono::steady_clock::now().time_since_epoch())};
}

struct mailbox_limit::state final : backlog {
  using backlog::backlog;

  static state& of(const share& part) { return static_cast<state&>(*part.get()); }

  /// Null if `message` has room, and else what would make some.
  [[nodiscard]] const char* lack_of_room(const caf::mailbox_element& message,
                                         const arrival& known) {
    auto memory = memory_gauge::allowance();
    if (known.has_waited)
      memory = memory.for_admitted();
    children.on_offered(waiting_message_bytes + known.bytes);
    children.refresh(*instance);
    const auto requests = request_bytes.load(std::memory_order_relaxed);
    const bool is_request = wants_answer(message);
    const auto queue = is_request ? requests : std::max(bytes(), requests) - requests;
    if (!settings().bound.mailbox_fits(memory, is_request, queue + children.bytes()))
      return "give its host more memory";
    return settings().bound.buffer_is_full(is_request, queue) ? "raise handle_buffer on its host"
                                                              : nullptr;
  }

  void count_lost(std::uint64_t count) {
    lost += count;
    // Either this sees the flag, or `report_lost` sees the messages.
    if (has_reported)
      report_lost();
  }

  /// The turn of `message` has come. True: it counts as lost, and must not be handled.
  [[nodiscard]] bool drops(const caf::mailbox_element& message) {
    if (!drops_backlog.load(std::memory_order_relaxed)
        || (!wants_answer(message) && !is_lost_silently(message)))
      return false;
    count_lost(1);
    return true;
  }

  std::uint64_t report_lost() {
    has_reported = true;
    const auto count = lost.exchange(0);
    if (count > 0)
      settings().on_dropped(key(), count, "the instance ended before it handled them");
    return count;
  }

  caf::abstract_actor* instance = nullptr;
  /// Null for a blocking actor.
  caf::scheduled_actor* actor = nullptr;
#if CAF_VERSION_MAJOR < 1
  caf::blocking_actor* blocking = nullptr;
#else
  /// The actor's mailbox owns it. Null if that is not one of ours.
  counted_elements* elements = nullptr;
#endif
  std::atomic<std::uint64_t> request_bytes = 0;
  std::atomic<std::uint64_t> lost = 0;
  std::atomic<bool> has_reported = false;
  std::atomic<bool> is_in_turn = false;
  std::atomic<bool> drops_backlog = false;
  std::shared_ptr<session::admitted_request> current_request;
  /// Of the last call that was admitted with one.
  std::atomic<time_point> newest_deadline{};
  /// Only the actor's thread uses it.
  session::late_calls late;
  child_backlog children{*this};
};

/// Its message counts while it lives.
class mailbox_limit::ticket {
public:
  ticket(state& limit, const caf::mailbox_element& message, const arrival& known)
      : share_(&limit, waiting_message_bytes + known.bytes),
        terms_(known.terms),
        arrived_(has_deadline() || (limit.current_request && wants_answer(message)) ? deadline_now()
                                                                                    : time_point{}),
        is_request_(wants_answer(message)) {
    if (is_request_)
      limit.request_bytes.fetch_add(share_.bytes(), std::memory_order_relaxed);
    if (has_deadline())
      limit.newest_deadline.store(terms_.deadline.at, std::memory_order_relaxed);
  }
  ~ticket() {
    if (is_request_)
      limit().request_bytes.fetch_sub(share_.bytes(), std::memory_order_relaxed);
  }
  ticket(const ticket&) = delete;
  ticket& operator=(const ticket&) = delete;

  [[nodiscard]] bool has_deadline() const { return terms_.deadline.at != session::no_deadline; }
  [[nodiscard]] bool is_request() const { return is_request_; }
  [[nodiscard]] state& limit() const { return state::of(share_); }

  /// The turn of `call` has come. True: it is answered or dropped, and must not run.
  [[nodiscard]] bool refuse_if_late(caf::mailbox_element& call) const {
    const bool is_dropped = limit().drops(call);
    if (!wants_answer(call))
      return is_dropped;
    // CAF answers in the name of an actor that has quit, which would look like a handler's reply.
    if (is_dropped || limit().actor->getf(caf::abstract_actor::is_shutting_down_flag)) {
      const auto why = instance_is_ending();
      refuse(call, caf_version < 10000 ? why : corrected_reply(why), nullptr);
      return true;
    }
    if (const auto& noted = limit().current_request)
      *noted = {arrived_, terms_};
    if (!has_deadline() || may_begin(deadline_now()))
      return false;
    // Without a context, because this worker stays busy with the backlog.
    refuse(call,
           make_error(errc::overloaded, "the request has waited too long for " + limit().key()
                                          + ", and has not run: reduce the send rate"),
           nullptr);
    return true;
  }

private:
  [[nodiscard]] bool may_begin(time_point now) const {
    if (!terms_.deadline.is_soft)
      return limit().late.may_begin(now, arrived_, terms_.deadline.at);
    return limit().late.may_begin_soft(now, arrived_, terms_.deadline.at,
                                       limit().newest_deadline.load(std::memory_order_relaxed));
  }

  backlog::share share_;
  session::call_terms terms_;
  time_point arrived_;
  bool is_request_;
};

#if CAF_VERSION_MAJOR < 1

/// CAF 0.17 has no hook in a mailbox, but its elements are virtual. An actor asks for the content
/// when it begins to handle one, and destroys it afterwards.
class mailbox_limit::counted_element final : public caf::mailbox_element {
public:
  counted_element(caf::mailbox_element_ptr inner, state& limit, const arrival& known)
      : mailbox_element(std::move(inner->sender), inner->mid, std::move(inner->stages)),
        inner_(std::move(inner)),
        content_(&inner_->content()),
        ticket_(limit, *this, known) {}

  ~counted_element() override {
    // The message whose handler has ended the actor is destroyed after the others.
    const auto is_dropped_by = [this](auto* actor) {
      return actor != nullptr && actor->mailbox().closed()
             && (next == nullptr || actor->current_mailbox_element() != this);
    };
    auto& limit = ticket_.limit();
    if (next == this)
      limit.is_in_turn.store(false, std::memory_order_relaxed);
    if (!ticket_.is_request() && (is_dropped_by(limit.actor) || is_dropped_by(limit.blocking))
        && (content_->empty() || is_lost_silently(*inner_)))
      limit.count_lost(1);
  }

  caf::type_erased_tuple& content() override {
    if (next != this)
      check_turn();
    return *content_;
  }

  const caf::type_erased_tuple& content() const override {
    return std::as_const(*inner_).content();
  }
  caf::message move_content_to_message() override { return inner_->move_content_to_message(); }
  caf::message copy_content_to_message() const override {
    return inner_->copy_content_to_message();
  }

private:
  /// True once for each turn. The element is in no list during its turn, so `next` can be its mark.
  /// If the actor skips it, the list of skipped messages overwrites the mark.
  [[nodiscard]] bool turn_begins() {
    auto* actor = ticket_.limit().actor;
    // CAF's log also asks on the sender's thread, before the element is linked.
    return actor != nullptr && next != nullptr && actor->current_mailbox_element() == this
           && std::exchange(next, this) != this;
  }

  /// Not inlined, because CAF calls `content` several times for each message.
  [[gnu::noinline]] void check_turn() {
    if (!turn_begins())
      return;
    ticket_.limit().is_in_turn.store(true, std::memory_order_relaxed);
    if (!ticket_.refuse_if_late(*this))
      return;
    // An event-based actor drops a stale timeout without calling any handler.
    mid = caf::make_message_id();
    inner_ = caf::make_mailbox_element(
      nullptr, mid, {}, caf::timeout_msg{caf::receive_atom::value, ~std::uint64_t{0}});
    content_ = &inner_->content();
  }

  caf::mailbox_element_ptr inner_;
  caf::type_erased_tuple* content_;
  ticket ticket_;
};

#else

/// An element of CAF 1.x has no room for a ticket, so they are kept beside the mailbox. That would
/// double the cost of a local one-way message. It needs only a tag, and gets that in its
/// `enqueue_time`, which CAF leaves alone unless the actor collects metrics.
class mailbox_limit::counted_elements final : public mailbox_filter {
public:
  explicit counted_elements(state& limit)
      : share_(&limit),
        limit_(&limit),
        may_tag_(!limit.actor->getf(caf::abstract_actor::collects_metrics_flag)) {}

  /// The mailbox may have closed before it got this filter.
  ~counted_elements() override { on_closed(); }

  void add(caf::mailbox_element& element, const arrival& known) {
    const bool counts_if_lost = is_lost_silently(element);
    if (may_tag_ && counts_if_lost && known.bytes == 0)
      return add_tagged(element);
    const std::lock_guard guard{mutex_};
    if ((tagged_ & closed_bit) == 0)
      waiting_.try_emplace(&element, *limit_, element, known, counts_if_lost);
    else if (counts_if_lost)
      limit_->count_lost(1);
    has_any_ = true;
  }

  bool lets_pass(caf::mailbox_element* next) override {
    end_turn();
    if (next != nullptr && next->enqueue_time == tag) {
      current_tagged_ = next;
      return !limit_->drops(*next);
    }
    if (next != nullptr && has_any_) {
      const std::lock_guard guard{mutex_};
      current_ = waiting_.extract(next);
      has_any_ = !waiting_.empty();
    }
    return !current_ || !current_.mapped().refuse_if_late(*next);
  }

  void on_closed() override {
    end_turn();
    const std::lock_guard guard{mutex_};
    const auto tagged = tagged_.fetch_or(closed_bit);
    auto lost = (tagged & closed_bit) == 0 ? tagged - handled_tagged_ : 0;
    limit_->remove(lost * waiting_message_bytes);
    for (const auto& [element, waiting] : waiting_)
      lost += waiting.counts_if_lost ? 1 : 0;
    waiting_.clear();
    limit_->count_lost(lost);
  }

private:
  struct entry : ticket {
    entry(state& limit, const caf::mailbox_element& message, const arrival& known, bool counts)
        : ticket(limit, message, known), counts_if_lost(counts) {}

    bool counts_if_lost;
  };
  using tickets = std::unordered_map<const caf::mailbox_element*, entry>;

  static constexpr auto tag = std::chrono::steady_clock::time_point::min();
  static constexpr auto closed_bit = std::uint64_t{1} << 63U;

  void add_tagged(caf::mailbox_element& element) {
    element.enqueue_time = tag;
    limit_->add(waiting_message_bytes);
    if ((tagged_++ & closed_bit) == 0)
      return;
    limit_->remove(waiting_message_bytes);
    limit_->count_lost(1);
  }

  /// The last message still counts if the actor has skipped it.
  void end_turn() {
    if (const auto* last = std::exchange(current_tagged_, nullptr);
        last != nullptr && last != last_skipped_by(*limit_->actor)) {
      ++handled_tagged_;
      limit_->remove(waiting_message_bytes);
    }
    if (auto last = std::exchange(current_, {});
        last && last.key() == last_skipped_by(*limit_->actor)) {
      const std::lock_guard guard{mutex_};
      waiting_.insert(std::move(last));
      has_any_ = true;
    }
  }

  backlog::share share_;
  state* limit_;
  bool may_tag_;
  /// How many have got the tag, and `closed_bit`.
  std::atomic<std::uint64_t> tagged_ = 0;
  std::mutex mutex_;
  tickets waiting_;
  std::atomic<bool> has_any_ = false;
  /// The element that the actor has taken last. A new element may have that address by now.
  tickets::node_type current_;
  const caf::mailbox_element* current_tagged_ = nullptr;
  std::uint64_t handled_tagged_ = 0;
};

#endif

mailbox_limit::mailbox_limit(const caf::strong_actor_ptr& instance, std::string key,
                             std::shared_ptr<const mailbox_settings> settings,
                             std::shared_ptr<session::admitted_request> current_request)
    : state_(new state{std::move(key), std::move(settings)}) {
  auto& limit = state::of(state_);
  limit.current_request = std::move(current_request);
  limit.instance = instance->get();
  limit.actor = dynamic_cast<caf::scheduled_actor*>(instance->get());
#if CAF_VERSION_MAJOR < 1
  limit.blocking = dynamic_cast<caf::blocking_actor*>(instance->get());
#else
  if (limit.actor == nullptr)
    return;
  auto filter = std::make_unique<counted_elements>(limit);
  if (auto* made = filter.get(); filter_mailbox(*limit.actor, std::move(filter)))
    limit.elements = made;
#endif
}

bool mailbox_limit::admit(caf::mailbox_element_ptr& message, const arrival& known,
                          executor* context) {
  auto& limit = state::of(state_);
  if (const auto* remedy = limit.lack_of_room(*message, known); remedy && !steers_actor(*message)) {
    limit.turn_away(
      *message, "the mailbox of " + limit.key() + " is full: reduce the send rate, or " + remedy,
      context);
    return false;
  }
  limit.children.on_admitted(waiting_message_bytes + known.bytes);
#if CAF_VERSION_MAJOR < 1
  message = caf::mailbox_element_ptr{new counted_element{std::move(message), limit, known}};
#else
  if (limit.elements != nullptr)
    limit.elements->add(*message, known);
#endif
  return true;
}

bool mailbox_limit::wants_sizes() const {
  const auto& limit = state::of(state_);
  const auto least = memory_gauge::measure_from();
  // The counts lie in a cache line that the instance writes.
  return least != UINT64_MAX && limit.bytes() + limit.children.bytes() >= least;
}

void mailbox_limit::count_children() {
  auto& limit = state::of(state_);
  limit.children.refresh(*limit.instance);
}

void mailbox_limit::drop_backlog() {
  state::of(state_).drops_backlog = true;
}

bool mailbox_limit::is_in_turn() const {
  return state::of(state_).is_in_turn.load(std::memory_order_relaxed);
}

std::uint64_t mailbox_limit::report_lost() {
  state::of(state_).children.clear();
  return state::of(state_).report_lost();
}

} // namespace paxtor::net
