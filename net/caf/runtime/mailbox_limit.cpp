#include "net/caf/runtime/mailbox_limit.hpp"

#include <chrono>
#include <mutex>
#include <unordered_map>
#include <utility>

#include <caf/blocking_actor.hpp>
#include <caf/scheduled_actor.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/mailbox.hpp"
#include "net/caf/runtime/open_request.hpp"

namespace paxtor::net {

namespace {

bool wants_answer(const caf::mailbox_element& message) {
  return message.mid.is_request() && message.sender;
}

/// True for the messages of CAF itself, which a full mailbox takes too.
bool steers_actor(const caf::mailbox_element& message) {
#if CAF_VERSION_MAJOR < 1
  if (message.mid.is_stream_message())
    return true;
#endif
  return message.mid.is_response() || message.content().match_elements<caf::exit_msg>()
         || message.content().match_elements<caf::down_msg>();
}

} // namespace

bool is_lost_silently(const caf::mailbox_element& message) {
  return !wants_answer(message) && !steers_actor(message)
         && !message.content().match_elements<forget_key_atom, std::string>();
}

time_point deadline_now() {
  return time_point{
    std::chrono::duration_cast<duration>(std::chrono::steady_clock::now().time_since_epoch())};
}

/// Its message counts while it lives.
class mailbox_limit::ticket {
public:
  ticket(mailbox_limit& limit, std::atomic<std::uint64_t>& total, const arrival& known,
         bool counts_if_lost)
      : limit_(limit.shared_from_this()),
        total_(&total),
        bytes_(waiting_message_bytes + known.bytes.value_or(0)),
        deadline_(known.deadline),
        arrived_(has_deadline() ? deadline_now() : time_point{}),
        counts_if_lost_(counts_if_lost) {
    total_->fetch_add(bytes_, std::memory_order_relaxed);
  }
  ~ticket() { total_->fetch_sub(bytes_, std::memory_order_relaxed); }
  ticket(const ticket&) = delete;
  ticket& operator=(const ticket&) = delete;

  [[nodiscard]] bool has_deadline() const { return deadline_ != session::no_deadline; }
  [[nodiscard]] caf::scheduled_actor* actor() const { return limit_->actor_; }
  [[nodiscard]] mailbox_limit& limit() const { return *limit_; }

  /// The instance has ended without handling the message.
  void on_lost() const {
    if (counts_if_lost_)
      limit_->count_lost();
  }

  /// The turn of `call` has come. True: it is answered, and must not run.
  [[nodiscard]] bool refuse_if_late(caf::mailbox_element& call) const {
    if (!has_deadline() || !wants_answer(call)
        || limit_->late_.may_begin(deadline_now(), arrived_, deadline_))
      return false;
    // Without a context, because this worker stays busy with the backlog.
    refuse(call,
           make_error(errc::overloaded, "the request has waited too long for " + limit_->key_
                                          + ", and has not run: reduce the send rate"),
           nullptr);
    return true;
  }

private:
  std::shared_ptr<mailbox_limit> limit_;
  std::atomic<std::uint64_t>* total_;
  std::uint64_t bytes_;
  time_point deadline_;
  time_point arrived_;
  bool counts_if_lost_;
};

#if CAF_VERSION_MAJOR < 1

/// CAF 0.17 has no hook in a mailbox, but its elements are virtual. An actor asks for the content
/// when it begins to handle one, and destroys it afterwards.
class mailbox_limit::counted_element final : public caf::mailbox_element {
public:
  counted_element(caf::mailbox_element_ptr inner, mailbox_limit& limit,
                  std::atomic<std::uint64_t>& total, const arrival& known)
      : mailbox_element(std::move(inner->sender), inner->mid, std::move(inner->stages)),
        inner_(std::move(inner)),
        ticket_(limit, total, known, is_lost_silently(*this)),
        is_judged_(!ticket_.has_deadline() || ticket_.actor() == nullptr) {}

  ~counted_element() override {
    // The message whose handler has ended the actor is destroyed after the others.
    const auto is_dropped_by = [this](auto* actor) {
      return actor != nullptr && actor->mailbox().closed()
             && (next == nullptr || actor->current_mailbox_element() != this);
    };
    if (is_dropped_by(ticket_.actor()) || is_dropped_by(ticket_.limit().blocking_))
      ticket_.on_lost();
  }

  caf::type_erased_tuple& content() override {
    // CAF's log also asks on the sender's thread, before the element is linked.
    if (!is_judged_ && next != nullptr && ticket_.actor()->current_mailbox_element() == this) {
      is_judged_ = true;
      if (ticket_.refuse_if_late(*this))
        become_stale_timeout();
    }
    return inner_->content();
  }

  const caf::type_erased_tuple& content() const override {
    return std::as_const(*inner_).content();
  }
  caf::message move_content_to_message() override { return inner_->move_content_to_message(); }
  caf::message copy_content_to_message() const override {
    return inner_->copy_content_to_message();
  }

private:
  /// An event-based actor drops that without calling any handler.
  void become_stale_timeout() {
    mid = caf::make_message_id();
    inner_ = caf::make_mailbox_element(
      nullptr, mid, {}, caf::timeout_msg{caf::receive_atom::value, ~std::uint64_t{0}});
  }

  caf::mailbox_element_ptr inner_;
  ticket ticket_;
  bool is_judged_;
};

#else

/// An element of CAF 1.x has no room for a ticket, so they are kept beside the mailbox.
class mailbox_limit::counted_elements final : public mailbox_filter {
public:
  void add(const caf::mailbox_element& element, mailbox_limit& limit,
           std::atomic<std::uint64_t>& total, const arrival& known) {
    const bool counts_if_lost = is_lost_silently(element);
    const std::lock_guard guard{mutex_};
    if (!is_closed_)
      waiting_.try_emplace(&element, limit, total, known, counts_if_lost);
    else if (counts_if_lost)
      limit.count_lost();
    has_any_ = true;
  }

  bool lets_pass(caf::mailbox_element* next) override {
    if (auto last = std::exchange(current_, {});
        last && last.key() == last_skipped_by(*last.mapped().actor())) {
      const std::lock_guard guard{mutex_};
      waiting_.insert(std::move(last));
      has_any_ = true;
    }
    if (next != nullptr && has_any_) {
      const std::lock_guard guard{mutex_};
      current_ = waiting_.extract(next);
      has_any_ = !waiting_.empty();
    }
    return !current_ || !current_.mapped().refuse_if_late(*next);
  }

  void on_closed() override {
    const std::lock_guard guard{mutex_};
    is_closed_ = true;
    for (const auto& [element, waiting] : waiting_)
      waiting.on_lost();
    waiting_.clear();
    current_ = {};
  }

private:
  using tickets = std::unordered_map<const caf::mailbox_element*, ticket>;

  std::mutex mutex_;
  tickets waiting_;
  bool is_closed_ = false;
  std::atomic<bool> has_any_ = false;
  /// Of the element that the actor has taken last. A new element may have that address by now.
  tickets::node_type current_;
};

#endif

mailbox_limit::mailbox_limit(const caf::strong_actor_ptr& instance, std::string key,
                             std::shared_ptr<const mailbox_settings> settings)
    : key_(std::move(key)),
      settings_(std::move(settings)),
      actor_(dynamic_cast<caf::scheduled_actor*>(instance->get())) {
#if CAF_VERSION_MAJOR < 1
  blocking_ = dynamic_cast<caf::blocking_actor*>(instance->get());
#else
  auto filter = std::make_unique<counted_elements>();
  if (auto* made = filter.get(); actor_ != nullptr && filter_mailbox(*actor_, std::move(filter)))
    elements_ = made;
#endif
}

bool mailbox_limit::admit(caf::mailbox_element_ptr& message, const arrival& known,
                          executor* context) {
  const bool is_request = wants_answer(*message);
  if (is_request && !known.bytes && known.deadline == session::no_deadline
      && waiting_bytes() == 0) {
    // A race between senders only moves the sample.
    const auto number = uncounted_.load(std::memory_order_relaxed) + 1;
    uncounted_.store(number, std::memory_order_relaxed);
    if (number % sample_every != 0)
      return true;
  }
  auto& total = is_request ? request_bytes_ : one_way_bytes_;
  const auto buffers = is_request ? buffers_for_requests : buffers_for_one_way;
  if (total.load(std::memory_order_relaxed) >= buffers * settings_->handle_buffer_bytes
      && !steers_actor(*message)) {
    turn_away(*message, context);
    return false;
  }
#if CAF_VERSION_MAJOR < 1
  message = caf::mailbox_element_ptr{new counted_element{std::move(message), *this, total, known}};
#else
  if (elements_ != nullptr)
    elements_->add(*message, *this, total, known);
#endif
  return true;
}

void mailbox_limit::count_lost() {
  ++lost_;
  // Either this sees the flag, or `report_lost` sees the message.
  if (has_reported_)
    report_lost();
}

std::uint64_t mailbox_limit::report_lost() {
  has_reported_ = true;
  const auto lost = lost_.exchange(0);
  if (lost > 0)
    settings_->on_dropped(key_, lost, "the instance ended before it handled them");
  return lost;
}

void mailbox_limit::turn_away(caf::mailbox_element& message, executor* context) const {
  const auto why =
    "the mailbox of " + key_ + " is full: reduce the send rate, or raise handle_buffer on its host";
  if (!wants_answer(message))
    return settings_->on_dropped(key_, 1, why);
  auto sender = message.sender; // The answer takes it along, and this may be its last reference.
  refuse(message, make_error(errc::overloaded, why), context);
  message.sender = std::move(sender);
}

} // namespace paxtor::net
