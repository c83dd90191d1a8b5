#pragma once

/// \file
/// An operator's erase of a singleton, which must not let a durable message run again (C17, C20).

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>

#include <paxtor/errc.hpp>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/session/durable/message_order.hpp"

namespace paxtor::session {

/// A receiver recognises a repeat by the answer that it has saved, and an erase takes that along.
/// So each *pass* moves the answers to their senders, and then erases the version that it has read.
/// If the singleton runs or has saved again, the key is held, and another pass follows.
///
/// A pass first looks for messages that the singleton has yet to deliver to others. It waits
/// for them a while. A busy sender always has some, so it is then held, and sends them as it ends.
///
/// If that fails, it ends its hold and refuses. Only `limits::forces` erases all the same.
class erasure {
public:
  struct limits {
    /// From then on it waits no more for the end of the instance, and for nothing at all.
    time_point instance_until;
    time_point until;
    /// For the senders of one pass, and for each request but the erase.
    duration patience = std::chrono::seconds{10};
    /// No failure may keep an operator from erasing data.
    bool forces = false;
  };

  /// For the instance of a sender. Any reply will do.
  struct sender_order {
    term sender;
    std::string type;
    message_order order;
  };
  /// The latest reply or error is that of the erase, unless there is a `refusal`.
  struct finished {};

  /// The driver waits for `delay`, makes the request, and passes on its outcome.
  struct step {
    std::variant<finished, registry::query, registry::command, sender_order> request{};
    /// None: it is the erase or the release, which has all the time of its caller.
    std::optional<duration> timeout{};
    duration delay{};
  };

  /// `erase` is a `control`, or a `save` if a singleton that runs must be left alone.
  erasure(term name, registry::command erase, limits within)
      : name_(std::move(name)), erase_(std::move(erase)), limits_(within) {}

  void shorten_wait_for_instance(time_point until) {
    limits_.instance_until = std::min(limits_.instance_until, until);
  }

  [[nodiscard]] step begin(time_point now);
  [[nodiscard]] step on_reply(time_point now, const registry::report& reply);
  [[nodiscard]] step on_error(time_point now, errc code, const std::string& why);

  /// Why a message may run again after an erase. Empty: none can.
  [[nodiscard]] const std::string& risk() const { return risk_; }
  /// Set: nothing was erased, because of the `risk`. It is `busy`, or a request's error.
  [[nodiscard]] std::optional<errc> refusal() const { return refusal_; }
  /// The `risk` is another: a message of this singleton would be lost.
  [[nodiscard]] bool would_lose_message() const { return would_lose_message_; }
  /// The instance that the hold has ended, just after that order.
  [[nodiscard]] const std::optional<singleton_report>& stopped() const { return stopped_; }

private:
  enum class phase : std::uint8_t {
    outline,
    outbox,
    answers,
    sender,
    saving,
    ordering,
    erasing,
    holding,
    ending,
    last_erase,
    releasing,
  };

  [[nodiscard]] step ask(phase next, decltype(step::request) request, duration delay = {});
  [[nodiscard]] step begin_pass();
  [[nodiscard]] step on_outbox(const std::optional<stored_state>& page);
  [[nodiscard]] step on_answers(const std::optional<stored_state>& page);
  [[nodiscard]] step read_sender(duration delay = {});
  [[nodiscard]] step on_sender(const std::optional<stored_state>& page);
  [[nodiscard]] step next_sender();
  [[nodiscard]] step end_pass();
  [[nodiscard]] step hold();
  [[nodiscard]] step await_end(const std::optional<singleton_report>& singleton);
  [[nodiscard]] step give_up(const std::string& why, errc code = errc::busy);
  [[nodiscard]] bool stops() const { return std::holds_alternative<registry::control>(erase_); }

  term name_;
  registry::command erase_;
  limits limits_;
  phase phase_ = phase::outline;
  time_point now_;
  time_point pass_until_;
  time_point delivers_until_;
  /// Of the receiver, when this pass began.
  std::uint64_t version_ = 0;
  /// By the senders that are left. The next three are of the first.
  std::map<std::string, saved_answers> answers_;
  stored_state sender_;
  std::map<std::string, outgoing_message> messages_;
  bool was_busy_ = false;
  bool has_held_ = false;
  bool would_lose_message_ = false;
  std::optional<singleton_report> stopped_;
  std::string risk_;
  std::optional<errc> refusal_;
};

} // namespace paxtor::session
