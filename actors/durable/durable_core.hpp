#pragma once

/// \file
/// The inside of a `durable<T>`.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/behavior.hpp>
#include <caf/response_promise.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/durable.hpp>
#include <paxtor/singleton_context.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/common/mistakes.hpp"
#include "actors/durable/save_messages.hpp"
#include "libpaxtor/session/durable/durable_instance.hpp"
#include "libpaxtor/session/durable/unknown_data.hpp"
#include "net/caf/handler_call.hpp"
#include "net/caf/open_request.hpp"
#include "net/caf/weak_timer.hpp"

namespace paxtor::detail {

/// Drives session::durable_instance, on the actor's own turns. A change makes the actor send itself
/// a message, which saves. So the state is encoded between handlers, and once for all the messages
/// that were in the mailbox. Saves go straight to the node's agent.
class durable_core {
public:
  durable_core(durable_actor& self, durable_setup setup, std::shared_ptr<instance_state> instance,
               const actors::durable_start& start);

  /// ERRORS: throws actors::unreadable_state.
  void load_value();
  [[nodiscard]] caf::behavior make_behavior();
  void on_exit();

  // The calls of durable_actor.
  void note_edit();
  void erase();
  void after_save(std::function<void()> action);
  void on_alarm(std::function<void(wall_time)> handler);
  void set_alarm(std::uint64_t due_ms);
  void quit(caf::error reason);
  [[nodiscard]] std::uint64_t alarm_ms() const { return rules_.alarm_ms(); }
  [[nodiscard]] std::uint64_t now_ms() const { return clock_->now_ms(); }
  [[nodiscard]] const singleton_context& context() const { return context_; }
  [[nodiscard]] const std::set<std::string>& interface() const { return setup_.interface; }

private:
  /// A reply, or else an action of `after_save`.
  struct held {
    caf::response_promise promise{};
    caf::message reply{};
    std::function<void()> action{};
  };

  /// Returns the host's time of day, and tells the rules how far the cluster's differs.
  [[nodiscard]] std::uint64_t read_clocks();
  [[nodiscard]] caf::behavior own_handlers();
  void on_message(net::handler_call& call, caf::behavior& handlers);
  /// As handler_call::invoke.
  [[nodiscard]] bool run_handler(net::handler_call& call, caf::behavior& handlers);
  /// Tells the host if a handler has sent a request. `settle` notices when all are answered.
  void note_own_requests();
  /// CAF's own error would not say what is missing.
  void refuse_unmatched_key(net::handler_call& call);
  /// False: no handler may run, and `call` has the reply.
  [[nodiscard]] bool check_key(net::handler_call& call, const once& key,
                               session::request_hash request, std::uint64_t now);
  [[nodiscard]] std::optional<blob> packed(const std::optional<caf::message>& reply) const;
  [[nodiscard]] caf::message unpacked(const std::optional<blob>& reply) const;
  /// True if somebody would get the reply.
  [[nodiscard]] bool has_receiver(const net::handler_call& call) const;
  void admit_reply(net::handler_call& call);
  void hold_reply(session::reply_id id, net::handler_call& call);
  void admit_actions();

  /// Makes sure that `settle` runs after the current handler.
  void settle_soon();
  /// Between handlers: runs a due alarm, saves, sets the timer, and ends the actor if it may.
  void settle();
  void run_alarm(std::uint64_t now);
  void set_timer(std::uint64_t now, bool awaits_replies);
  [[nodiscard]] result<blob> encode_value();
  /// Converts `value` to `write_schema_`. Returns why it cannot; empty: it has.
  [[nodiscard]] std::string downgrade(nlohmann::json& value) const;
  /// Why the next instance could not start with this value; empty: it can.
  [[nodiscard]] std::string read_back(const blob& encoded) const;
  void save(std::uint64_t now);
  void on_save_result(const session::save_result& outcome);
  void release(const std::vector<session::reply_id>& replies);
  /// The memory is ahead of the cell for good, so the instance ends.
  void on_refused(errc code, const std::string& why);
  void break_promises(const caf::error& why);

  durable_actor* self_;
  durable_setup setup_;
  std::shared_ptr<instance_state> instance_;
  singleton_context context_;
  caf::actor agent_;
  std::shared_ptr<const actors::time_of_day> clock_;
  std::shared_ptr<actors::shared_alarm_pauses> pauses_;
  std::chrono::milliseconds reply_patience_;
  bool verifies_saves_;
  actors::mistake_reporter mistakes_;
  /// The schema of its saves.
  std::uint64_t write_schema_;
  session::durable_instance rules_;

  session::unknown_data unknown_;
  bool erased_ = false;
  bool warned_of_reused_key_ = false;
  std::map<session::reply_id, held> held_;
  std::uint64_t last_reply_ = 0;
  /// Of the request whose handler runs.
  net::answer_path answer_path_;
  /// Of `after_save`, in a handler that has not been settled yet.
  std::vector<std::function<void()>> actions_;
  /// Shared, because a handler may replace itself.
  std::shared_ptr<std::function<void(wall_time)>> alarm_handler_;
  bool settles_soon_ = false;
  net::weak_timer timer_;
  /// The time of day for which the latest timer is set, and its number. 0: none.
  std::uint64_t timer_ms_ = 0;
  std::uint64_t timer_number_ = 0;
  caf::error exit_reason_;
};

} // namespace paxtor::detail
