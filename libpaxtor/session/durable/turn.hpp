#pragma once

/// \file
/// The terms in which a turn_runner and its driver talk. A *turn* is one run of the user's code. A
/// *call* asks for one from outside.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>

#include <paxtor/errc.hpp>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/result.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "libpaxtor/session/durable/named_alarms.hpp"
#include "libpaxtor/session/durable/outbox.hpp"
#include "libpaxtor/session/durable/receipts.hpp"
#include "libpaxtor/session/durable/recent_refusals.hpp"
#include "libpaxtor/session/durable/reply_gate.hpp"

namespace paxtor::session {

enum class turn_cause : std::uint8_t {
  request,
  one_way_message,
  json_call,
  durable_message,
  /// To a durable request or a job.
  answer,
  alarm,
  /// To an ordinary request of the instance: the handler of a `.then`.
  response,
  after_save,
  /// Of the behavior, as from `caf::after`.
  timeout,
};

struct turn_failure {
  enum class kind : std::uint8_t {
    exception,
    /// A call of the handler was refused, or the value that it has left cannot be saved.
    limit,
    no_handler,
    /// The handler has thrown an application's error, which is its answer.
    refusal,
    /// C21: the handler of a call cannot answer yet. Only the runner makes this kind.
    not_yet,
  };

  kind what = kind::exception;
  /// For people.
  std::string why{};
  /// Of a limit: `full` or `invalid`.
  errc code = errc::none;
  /// Names the message, the alarm or the answer, for people. It may be empty.
  std::string subject{};
  /// Of a refusal: that error, as an answer or a receipt has it. None: it cannot be kept.
  std::optional<blob> packed{};
};

/// None: the user's code has returned.
using turn_result = std::optional<turn_failure>;

struct incoming_call {
  struct idempotency_key {
    std::string text;
    /// 0: the call never expires.
    std::uint64_t expires_ms = 0;
    request_hash request{};
    /// Not 0: the caller's node has added the key for a wait (C21), and sends no try after this
    /// time. So its receipt is kept only so long, and only if the handler has changed something.
    std::uint64_t needed_for_ms = 0;
    /// C21: it waits at this instance, which has found the key fresh before.
    bool has_waited = false;
  };

  /// A request, a one-way message or a JSON call.
  turn_cause cause = turn_cause::request;
  std::optional<idempotency_key> key{};
};

/// The handler of a call has returned. The driver keeps its reply.
struct call_reply {
  /// False: the driver has nothing to send, as after a promise.
  bool has_receiver = false;
  /// For the receipt of a call with a key. None: the reply cannot be kept.
  std::optional<blob> packed{};
};
using call_handler = std::function<std::variant<call_reply, turn_failure>()>;

/// Why no handler has run.
enum class call_refusal : std::uint8_t {
  closing,
  /// Too many saves wait.
  backlogged,
  /// A different call has had the key.
  reused_key,
  no_room_for_key,
  /// The call may have run, and its receipt be gone.
  expired_key,
  /// The key is empty, too long, or in a form that only `request_once` may use.
  invalid_key,
};

struct call_result {
  struct handled {};
  struct repeated {
    /// None: the first reply was not kept.
    std::optional<blob> reply;
  };
  /// The turn was not undone, so the instance ends. The driver sends no reply.
  struct instance_ends {};
  /// C21: the turn is undone, and has left no receipt.
  struct not_yet {};

  /// With a `turn_failure`, the turn is undone.
  std::variant<handled, repeated, call_refusal, turn_failure, instance_ends, not_yet> outcome;
  /// Set: the reply must wait until turn_driver::send_reply names it.
  std::optional<reply_id> held{};
};

struct delivery_result {
  std::variant<delivery_reply, call_refusal> outcome;
  /// As in call_result.
  std::optional<reply_id> held{};
};

/// The handler of a durable message has returned.
struct message_answer {
  /// ERRORS: it cannot be saved.
  result<blob> packed;
  bool is_error = false;
};

struct order_result {
  /// How many of the order's messages were still there.
  std::variant<std::size_t, call_refusal> outcome;
  /// As in call_result.
  std::optional<reply_id> held{};
};

struct clock_reading {
  /// The host's time of day, and the cluster's. The second is 0 if it is not known.
  std::uint64_t now_ms = 0;
  std::uint64_t cluster_ms = 0;
};

/// The actor, or the simulator. It keeps the user's value and runs the user's code, and decides
/// nothing. None of its functions may throw. Those that run the user's code may call the runner's
/// functions for handlers, and the others must not change the runner.
class turn_driver {
public:
  turn_driver() = default;
  virtual ~turn_driver() = default;
  turn_driver(const turn_driver&) = delete;
  turn_driver& operator=(const turn_driver&) = delete;
  turn_driver(turn_driver&&) = delete;
  turn_driver& operator=(turn_driver&&) = delete;

  // -- readings -----------------------------------------------------------------------------------
  [[nodiscard]] virtual clock_reading read_clocks() = 0;
  [[nodiscard]] virtual bool has_lease() = 0;
  /// The instance has sent an ordinary request that is not answered yet.
  [[nodiscard]] virtual bool awaits_responses() = 0;

  // -- the user's value ---------------------------------------------------------------------------
  /// Empty bytes stand for the default value. ERRORS: the value cannot be saved.
  [[nodiscard]] virtual result<blob> encode_value() = 0;
  /// True if the value has changed since it was last encoded, restored or erased. The user's code
  /// can do that without `turn_runner::on_edit`, through a reference that it has kept.
  [[nodiscard]] virtual bool has_unannounced_edit() { return false; }
  /// Replaces the value. False: it cannot be read.
  [[nodiscard]] virtual bool restore_value(const blob& encoded, std::uint64_t schema) = 0;

  // -- the user's code ----------------------------------------------------------------------------
  /// The single alarm has no kind.
  [[nodiscard]] virtual turn_result run_alarm(const named_alarm& alarm) = 0;
  [[nodiscard]] virtual std::variant<message_answer, turn_failure>
  run_message(const delivery::message& message) = 0;
  [[nodiscard]] virtual turn_result run_answer(const outgoing_message& message,
                                               const blob& answer) = 0;
  /// Tells the same handlers that a withdrawn message gets no answer. Without `may_have_run`, it
  /// has not run and never will.
  [[nodiscard]] virtual turn_result run_no_answer(const outgoing_message& message,
                                                  bool may_have_run) = 0;
  /// One of these two follows each `after_save`, unless the instance ends first.
  [[nodiscard]] virtual turn_result run_action(reply_id action) = 0;
  virtual void drop_action(reply_id action) = 0;
  /// The handlers of the requests that were sent since either was last called will run, or not.
  virtual void keep_requests() = 0;
  virtual void drop_requests() = 0;
  /// The answer that tells the sender of a durable request about this limit.
  [[nodiscard]] virtual result<blob> pack_refusal(const turn_failure& limit) = 0;

  // -- outputs ------------------------------------------------------------------------------------
  virtual void send_reply(reply_id reply) = 0;
  /// To the node's save_queue, whose result goes to `on_saved` or `on_save_failed`.
  virtual void send_save(registry::save command) = 0;
  /// Returns why the try cannot begin. Otherwise `on_try_ended` follows.
  [[nodiscard]] virtual std::optional<problem> send_try(const outbox::attempt& next) = 0;
  /// True: the job of a try has waited for a thread. It will not begin, and its try is over.
  [[nodiscard]] virtual bool recall_job(const std::string& id) = 0;
  /// Each failed turn leads to one of these two. After the second, the instance must end, and
  /// the node's next instance begins with `next`.
  virtual void on_turn_undone(turn_cause cause, const turn_failure& failure) = 0;
  virtual void on_fatal_turn(turn_cause cause, const turn_failure& failure,
                             const after_refusal& next) = 0;
  /// The memory is ahead of the cell for good, so the instance must end. All callers that wait get
  /// `code`, and the node's next instance begins with `next`.
  virtual void on_save_refused(errc code, const std::string& why, const after_refusal& next) = 0;
};

} // namespace paxtor::session
