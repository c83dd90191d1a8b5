#pragma once

/// \file
/// The durable singletons of one node.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/durable/durable_instance.hpp"
#include "libpaxtor/session/durable/save_queue.hpp"
#include "test/sim/sim_context.hpp"
#include "test/sim/state_call.hpp"

namespace paxtor::sim {

class process;
class node_side;

/// Drives the product's session::durable_instance, as `durable<T>` does, and plays the user's
/// handlers. It tells the state_checker all that they do.
class durable_model {
public:
  /// What it needs of the node's singleton_host.
  class host_side {
  public:
    virtual ~host_side() = default;
    /// Goes through the agent's mailbox, in order with the host's own reports.
    virtual void tell_agent(std::function<void(session::agent&, time_point)> report) = 0;
    virtual void loaded(const session::load_result& outcome) = 0;
    /// Ends the instance at once. This leads to `ended`.
    virtual void end(local_actor_id id, bool failed, const char* why) = 0;
  };

  /// Answers a request, with errc::none or with the error that production gives.
  using reply = std::function<void(errc code)>;

  durable_model(sim_context& all, process& home, node_side& node, host_side& host,
                generator random);

  void load(const term& name, token grant, std::uint64_t bytes);
  void begin(local_actor_id id, const registry::start_singleton& order);
  [[nodiscard]] bool has(local_actor_id id) const { return instances_.contains(id); }
  /// 0 if the instance has no alarm, or is not durable.
  [[nodiscard]] std::uint64_t alarm_ms(local_actor_id id) const;
  void handle(local_actor_id id, const state_call& call, reply answer);
  /// The instance ends when it has saved everything.
  void quit(local_actor_id id, const char* why);
  /// Does nothing if the instance is not durable.
  void ended(local_actor_id id);
  void process_ended() { instances_.clear(); }

  // -- notices of the agent -----------------------------------------------------------------------
  void on_result(const session::save_result& outcome);
  void on_result(const session::load_result& outcome);

  /// No save or load is under way.
  [[nodiscard]] bool at_rest() const;

private:
  struct held_reply {
    state_call call;
    reply answer;
    turn_id state = 0;
    bool is_repeat = false;
  };

  struct instance {
    local_actor_id id;
    session::durable_instance rules;
    state_checker::place where;
    token grant;
    turn_id state = 0;
    bool erased = true;
    std::size_t padding = 0;
    std::map<session::reply_id, held_reply> held{};
    const char* quits_because = "";
    moment wake_at = moment::max();
    /// As of the last save that was sent.
    turn_id saved_state = state;
    /// Of the saves that are queued.
    std::deque<turn_id> queued_states{};
    /// The latest durable message to each receiver.
    std::map<std::string, deed_id> last_sent{};
    std::shared_ptr<bool> alive = std::make_shared<bool>();
  };

  [[nodiscard]] std::uint64_t read_clock(instance& self);
  /// C8: the cluster's time as the node has heard it, else the host's.
  [[nodiscard]] std::uint64_t cluster_ms() const;
  [[nodiscard]] std::uint64_t draw_alarm(std::uint64_t now_ms);
  void change(instance& self, const state_call& call, std::uint64_t now_ms);
  /// True if the reply leaves at once.
  [[nodiscard]] bool admit(instance& self, session::reply_id number);
  void release(const instance& self, const held_reply& held);
  /// The instance gets a message of its own after `delay`, unless it has ended by then.
  void wake(local_actor_id id, duration delay);
  void run_alarm(instance& self);
  void arm(local_actor_id id, instance& self);
  void save(local_actor_id id, instance& self);
  void saved(const session::save_result& outcome);
  void give_up(local_actor_id id, errc code);
  void begin_turn(instance& self);
  void send_save(instance& self, const std::optional<registry::save>& command);

  // -- durable_model_rows.cpp ---------------------------------------------------------------------
  [[nodiscard]] bool uses_rows();
  [[nodiscard]] deed_id record(instance& self, row_checker::deed done);
  /// Now and then a handler throws, and its turn is undone.
  [[nodiscard]] bool fails_turn(instance& self);
  void check_map(const instance& self);
  void change_rows(instance& self, turn_id before, std::uint64_t now_ms);
  void run_named_alarms(instance& self);
  void open_inbox(const instance& self);
  void receive(local_actor_id id, const session::delivery& arrived, const delivery_answer& answer);
  void send_messages(instance& self);
  void end_try(local_actor_id id, const std::string& lane,
               const std::optional<session::delivery_reply>& outcome);

  sim_context& all_;
  process& home_;
  node_side& node_;
  host_side& host_;
  generator random_;
  session::alarm_pauses pauses_;
  std::map<local_actor_id, instance> instances_;
  std::uint64_t last_reply_ = 0;
};

} // namespace paxtor::sim
