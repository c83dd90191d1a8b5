#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <list>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "libpaxtor/base/check.hpp"

namespace paxtor::session {

/// The rules of `waiting_messages`, for any type of message.
struct loan_rules {
  [[nodiscard]] static bool may_pass(bool has_loan);
  /// Where a returned message stands among so many that wait.
  [[nodiscard]] static std::size_t place_of_returned(std::size_t waiting);
  [[nodiscard]] static bool request_takes_earlier_messages_along();
};

/// The messages that wait in a handle until it is connected, in their order (I32).
///
/// R15: the first of them may be *lent* to the question for the singleton's handle, which spares it
/// a round trip. The host may return it, for example because the singleton has begun to move. So
/// nothing is passed on until the loan is settled, even if the next place is known sooner:
/// otherwise the later messages would overtake it.
template <class Message>
class waiting_messages {
public:
  /// A lent message counts: if it is returned, it needs an instance.
  [[nodiscard]] std::size_t size() const { return waiting_.size() + (lent_ ? 1 : 0); }
  [[nodiscard]] bool empty() const { return size() == 0; }
  /// It leaves out a lent message.
  [[nodiscard]] bool any_of(const auto& is_wanted) const {
    return std::ranges::any_of(waiting_, is_wanted);
  }

  void push(Message message) { waiting_.push_back(std::move(message)); }

  /// False while a loan is open.
  [[nodiscard]] bool may_pass() const { return loan_rules::may_pass(lent_.has_value()); }
  /// The next to be passed on or lent. Null: there is none, or a loan is open.
  [[nodiscard]] const Message* first() const {
    return may_pass() && !waiting_.empty() ? &waiting_.front() : nullptr;
  }
  [[nodiscard]] Message* first() {
    return may_pass() && !waiting_.empty() ? &waiting_.front() : nullptr;
  }
  /// REQUIRES: `first` is not null.
  [[nodiscard]] Message take_first() {
    auto message = std::move(waiting_.front());
    waiting_.pop_front();
    return message;
  }
  /// A lent message stays, because it may be running.
  [[nodiscard]] std::list<Message> take_if(const auto& is_wanted) {
    std::list<Message> taken;
    for (auto next = waiting_.begin(); next != waiting_.end();)
      if (const auto here = next++; is_wanted(*here))
        taken.splice(taken.end(), waiting_, here);
    return taken;
  }
  [[nodiscard]] std::list<Message> take_all() { return std::exchange(waiting_, {}); }

  /// R20: offers `pass_on` the requests that `is_admitted` accepts, in their order with all
  /// messages that they must not overtake. It stops at the first for which that returns false, and
  /// returns those before. A Message needs the members `is_request` and `sender` (0: unknown).
  ///
  /// Only another actor's request may be overtaken: its reply tells that actor when it has run.
  /// If those passed too, they could keep bringing new work, and the move would never end.
  [[nodiscard]] std::list<Message> let_pass(const auto& is_admitted, const auto& pass_on) {
    std::vector<typename std::list<Message>::iterator> chosen;
    std::set<std::uint64_t> senders;
    for (auto next = waiting_.end(); may_pass() && next != waiting_.begin();) {
      const auto& message = *--next;
      const bool precedes_chosen = senders.contains(message.sender)
                                   || (message.is_request ? senders.contains(0) : !chosen.empty());
      const bool passes = message.is_request
                            ? precedes_chosen || is_admitted(message)
                            : precedes_chosen && loan_rules::request_takes_earlier_messages_along();
      if (passes) {
        chosen.push_back(next);
        senders.insert(message.sender);
      }
    }
    std::list<Message> passed;
    for (; !chosen.empty() && pass_on(*chosen.back()); chosen.pop_back())
      passed.splice(passed.end(), waiting_, chosen.back());
    return passed;
  }

  /// REQUIRES: `first` is not null. One of the next two calls follows, once.
  void lend_first() {
    PAXTOR_CHECK("I32", !lent_);
    lent_ = take_first();
  }
  /// The lent message has reached an instance, or may have. It gets an answer like any other.
  [[nodiscard]] Message on_taken() {
    PAXTOR_CHECK("I32", lent_.has_value());
    return *std::exchange(lent_, std::nullopt);
  }
  /// No instance has seen it, and none will.
  void on_returned() {
    const auto place = static_cast<std::ptrdiff_t>(loan_rules::place_of_returned(waiting_.size()));
    waiting_.insert(std::next(waiting_.begin(), place), on_taken());
  }

private:
  /// An empty deque would take 600 bytes of each handle.
  std::list<Message> waiting_;
  std::optional<Message> lent_;
};

} // namespace paxtor::session
