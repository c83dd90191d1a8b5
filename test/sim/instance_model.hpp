#pragma once

/// \file
/// One instance of a durable singleton.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/durable/promised_replies.hpp"
#include "libpaxtor/session/durable/save_queue.hpp"
#include "libpaxtor/session/durable/turn_runner.hpp"
#include "libpaxtor/session/durable/waiting_calls.hpp"
#include "test/sim/durable_model.hpp"
#include "test/sim/sim_context.hpp"
#include "test/sim/state_call.hpp"

namespace paxtor::sim {

/// Drives the product's session::turn_runner, as `durable_core` does, and plays the user's code.
/// That code fails now and then, in every kind of turn. It tells the checkers all that it does.
class instance_model final : private session::turn_driver {
public:
  /// Why the instance must end now.
  struct ending {
    bool failed = false;
    const char* why = "";
  };

  instance_model(durable_model& owner, local_actor_id id, const registry::start_singleton& order);

  /// Call these through durable_model::run, which ends the instance if they ask for that.
  void start(const registry::start_singleton& order);
  void handle(const state_call& call, const durable_model::reply& answer,
              const durable_model::link_probe& has_left);
  /// The caller with this ticket has hung up.
  void end_wait(std::uint64_t ticket);
  void on_save_result(const session::save_result& outcome);
  void quit(const char* why);
  /// These two follow each of those.
  void after_message();
  void hold_promised_replies();
  /// Its host hands it over.
  void return_waiters();
  [[nodiscard]] bool has_waiters() const { return !open_waits_.empty(); }
  /// Its host has found it idle.
  void on_passivated();
  [[nodiscard]] bool is_busy() const { return turns_.is_busy(); }
  /// Answers all callers that wait.
  void on_ended();

  [[nodiscard]] const std::optional<ending>& must_end() const { return must_end_; }
  [[nodiscard]] std::uint64_t alarm_ms() const { return turns_.instance().first_alarm_ms(); }

private:
  /// What the user's code keeps in memory.
  struct memory {
    turn_id state = 0;
    bool erased = true;
    std::size_t padding = 0;
    /// A handler has changed it on its way to a failure.
    bool is_spoiled = false;

    [[nodiscard]] blob encoded() const { return erased ? blob{} : value_of_turn(state, padding); }
  };

  /// A reply or an action of `after_save`.
  struct held_reply {
    durable_model::reply answer;
    /// What it tells, if it tells a state.
    std::optional<turn_id> state{};
    std::uint64_t asked = 0;
    errc code = errc::none;
    /// It says that `state` is this call's change. The key is set for a repeat.
    bool is_change = false;
    std::string repeated_key{};
  };

  /// A try that asks to wait, as the checks know it.
  struct open_wait {
    state_call call;
    durable_model::reply answer;
    durable_model::link_probe has_left;
    session::waiting_calls::terms terms;
    /// Its handler has said "not yet" at this instance.
    bool has_waited = false;
    /// Its caller has hung up, or was told that the wait has timed out.
    bool is_over = false;
    /// `waiters_` has destroyed it without an answer.
    bool is_dropped = false;
  };
  class waiting_call;

  /// A request whose handler does not return its reply.
  struct promise {
    /// Empty: its caller has been told.
    durable_model::reply answer{};
    std::uint64_t asked = 0;
    /// What it tells, once it is delivered or delegated.
    std::optional<turn_id> state{};
    /// The handler that has made it has failed, and its caller gets that error.
    bool is_void = false;

    void tell(errc code) {
      if (const auto caller = std::exchange(answer, nullptr))
        caller(code);
    }
  };
  class delivered_promise;

  // -- session::turn_driver -----------------------------------------------------------------------
  [[nodiscard]] session::clock_reading read_clocks() override;
  [[nodiscard]] bool has_lease() override;
  [[nodiscard]] bool awaits_responses() override { return !open_requests_.empty(); }
  [[nodiscard]] result<blob> encode_value() override;
  [[nodiscard]] bool restore_value(const blob& encoded, std::uint64_t schema) override;
  [[nodiscard]] session::turn_result run_alarm(const session::named_alarm& alarm) override;
  [[nodiscard]] session::turn_result run_action(session::reply_id action) override;
  void drop_action(session::reply_id action) override { held_.erase(action); }
  void keep_requests() override;
  void drop_requests() override;
  void send_reply(session::reply_id reply) override;
  void send_save(registry::save command) override;
  void on_turn_undone(session::turn_cause cause, const session::turn_failure& failure) override;
  void on_fatal_turn(session::turn_cause cause, const session::turn_failure& failure,
                     const session::after_refusal& next) override;
  void on_save_refused(errc code, const std::string& why,
                       const session::after_refusal& next) override;

  void wrong_if(bool is_wrong, const char* rule, const std::string& text);
  /// The instance gets a message of its own after `delay`, unless it has ended by then.
  void later(duration delay, std::function<void(instance_model&)> step);
  void settle_after(duration delay);
  void settle();
  void arm();

  /// Each run of the user's code begins with the first, and ends with the second. That makes it
  /// fail now and then, after it has spoiled all that it can.
  void begin_handler();
  [[nodiscard]] session::turn_result end_handler();
  void spoil();
  /// False: its handler has said "not yet", and `answer` is not used.
  [[nodiscard]] bool take_call(const state_call& call, bool has_waited,
                               const durable_model::reply& answer);
  [[nodiscard]] std::variant<session::call_reply, session::turn_failure>
  run_call(const state_call& call, const std::shared_ptr<promise>& made);
  /// `number` is as call_result::held.
  void hold_or_release(held_reply held, std::optional<session::reply_id> number);
  /// How long the receipt of this call is kept, unless its key is drawn.
  [[nodiscard]] std::uint64_t remember_ms(const state_call& call) const;
  /// The handler of the response gets `kept`, unless that is null.
  void request_something(const std::shared_ptr<promise>& kept = nullptr);
  [[nodiscard]] std::uint64_t draw_alarm();
  void change(const state_call& call);
  void release(const held_reply& held);
  void notice_skipped_save();

  // -- instance_model_promises.cpp ----------------------------------------------------------------
  /// Null: the handler of this call returns its reply.
  [[nodiscard]] std::shared_ptr<promise> draw_promise(const state_call& call,
                                                      const durable_model::reply& answer);
  /// The current handler delivers it, delegates it, or keeps it for a `.then`. True: the second.
  bool use_promise(const std::shared_ptr<promise>& made);
  void end_promises();

  // -- instance_model_waiters.cpp -----------------------------------------------------------------
  [[nodiscard]] bool is_met(const std::optional<wait_condition>& condition) const;
  [[nodiscard]] std::variant<session::call_reply, session::turn_failure>
  say_not_yet(const state_call& call);
  void add_waiter(const state_call& call, const durable_model::reply& answer,
                  const durable_model::link_probe& has_left);
  /// As session::waiter, for the open wait with this number.
  [[nodiscard]] bool run_waiter(std::uint64_t number);
  void end_waiter(std::uint64_t number, session::wait_end why,
                  std::optional<session::reply_id> held);
  void mark_as_over(std::uint64_t ticket);
  void settle_waiters();
  /// Call it after each use of `waiters_`.
  void answer_dropped_calls();
  /// The handler lets this call through.
  void check_order(const state_call& call);

  // -- instance_model_rows.cpp --------------------------------------------------------------------
  [[nodiscard]] std::variant<session::message_answer, session::turn_failure>
  run_message(const session::delivery::message& message) override;
  [[nodiscard]] session::turn_result run_answer(const session::outgoing_message& message,
                                                const blob& answer) override;
  [[nodiscard]] session::turn_result run_no_answer(const session::outgoing_message& message,
                                                   bool may_have_run) override;
  [[nodiscard]] result<blob> pack_refusal(const session::turn_failure& limit) override;
  [[nodiscard]] std::optional<problem> send_try(const session::outbox::attempt& next) override;
  [[nodiscard]] bool recall_job(const std::string& id) override;

  [[nodiscard]] bool uses_rows();
  [[nodiscard]] deed_id record(row_checker::deed done);
  void check_map();
  /// As an erase of the state does. It keeps the row of the last deed.
  void clear_all_maps();
  void change_rows(turn_id before);
  void spoil_rows();
  void open_inbox();
  void receive(const session::delivery& arrived, const delivery_answer& answer);
  /// Sends a job if `receiver` is empty.
  void send_request(const std::string& receiver);
  /// Some of the outbox's messages, by the names of their rows. There may be fewer than `most`.
  [[nodiscard]] std::map<std::string, session::outgoing_message> draw_messages(std::size_t most);
  void cancel_something();
  /// Now and then, an operator's order follows.
  void alert_operator();
  void obey_operator();
  void end_try(const std::string& lane, const result<session::delivery_reply>& reply,
               bool may_have_run = true);
  void queue_job(const std::string& lane, const session::outbox::job_try& job);
  void send_delivery(const std::string& lane, const session::outbox::message_try& messages);
  /// Plays actors/durable/ack_errand for a receiver that does not run. False: it may run.
  [[nodiscard]] bool ack_sleeping_receiver(const std::string& lane,
                                           const session::outbox::message_try& acks);
  [[nodiscard]] session::turn_result run_outcome(const session::outgoing_message& message,
                                                 row_checker::deed outcome);

  durable_model& owner_;
  sim_context& all_;
  generator& random_;
  local_actor_id id_;
  state_checker::place where_;
  token grant_;
  session::turn_runner turns_;
  memory memory_;
  /// The latest durable message to each receiver.
  std::map<std::string, deed_id> last_sent_;
  /// These two as they were when the latest handler began.
  memory memory_before_;
  std::map<std::string, deed_id> last_sent_before_;
  /// The state that each save has, by its number, and the one of the last save that was sent.
  std::map<std::uint64_t, turn_id> state_by_save_;
  turn_id saved_state_ = 0;
  std::uint64_t committed_saves_ = 0;
  std::map<session::reply_id, held_reply> held_;
  /// Its delegates share the first.
  std::shared_ptr<session::promised_replies> promised_ =
    std::make_shared<session::promised_replies>();
  std::map<session::reply_id, session::promised_replies::entry> held_promises_;
  std::vector<std::shared_ptr<promise>> promises_;
  /// The numbers of its own requests that it waits for.
  std::set<std::uint64_t> open_requests_;
  std::uint64_t last_request_ = 0;
  std::uint64_t kept_requests_ = 0;
  /// The durable message whose handler has run last.
  session::delivery::message last_message_;
  /// The ids of the jobs that wait for a thread.
  std::set<std::string> queued_jobs_;
  /// By the id of a message: the outcome that its handler has heard last, and how often it has run.
  std::map<std::string, std::pair<row_checker::deed::kind, unsigned>> outcomes_told_;
  struct open_challenge {
    moment at;
    std::uint64_t clock_jumps = 0;
  };
  /// By the sender.
  std::map<std::string, open_challenge> challenged_;
  /// By their order of arrival. It must outlive `waiters_`.
  std::map<std::uint64_t, open_wait> open_waits_;
  std::uint64_t last_wait_ = 0;
  session::waiting_calls waiters_{turns_};
  /// Handlers take no simulated time. So `waiters_` is told that its runs have taken this long.
  duration spent_on_waiters_{};
  /// The pause after the last pass over all waiting calls ends by then.
  time_point next_pass_by_{};
  const char* quits_because_ = "";
  time_point patient_until_{};
  moment wake_at_ = moment::max();
  std::optional<ending> must_end_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();
};

} // namespace paxtor::sim
