#pragma once

/// \file
/// The durable singletons of one node.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/durable/recent_refusals.hpp"
#include "libpaxtor/session/durable/save_queue.hpp"
#include "test/sim/sim_context.hpp"
#include "test/sim/state_call.hpp"

namespace paxtor::sim {

class instance_model;
class process;
class node_side;

/// Keeps an instance_model for each, and connects them with the node's host and agent.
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
  /// True if the link that a request has come by is known to have ended.
  using link_probe = std::function<bool()>;

  durable_model(sim_context& all, process& home, node_side& node, host_side& host,
                generator random);

  void load(const term& name, token grant, std::uint64_t bytes);
  void begin(local_actor_id id, const registry::start_singleton& order);
  [[nodiscard]] bool has(local_actor_id id) const { return instances_.contains(id); }
  /// 0 if the instance has no alarm, or is not durable.
  [[nodiscard]] std::uint64_t alarm_ms(local_actor_id id) const;
  [[nodiscard]] bool is_busy(local_actor_id id) const;
  void on_passivated(local_actor_id id);
  void handle(local_actor_id id, const state_call& call, const reply& answer,
              const link_probe& has_left);
  /// C21. These three also take an instance that has ended, or is not durable.
  void end_wait(local_actor_id id, std::uint64_t ticket);
  void return_waiters(local_actor_id id);
  [[nodiscard]] bool has_waiters(local_actor_id id) const;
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
  friend class instance_model;

  /// Does nothing if the instance has ended. Ends it afterwards if it asks for that.
  void run(local_actor_id id, const std::function<void(instance_model&)>& step);
  /// C8: the cluster's time as the node has heard it, else the host's.
  [[nodiscard]] std::uint64_t cluster_ms() const;

  sim_context& all_;
  process& home_;
  node_side& node_;
  host_side& host_;
  generator random_;
  session::recent_refusals refusals_;
  /// Shared only because this header does not know their destructor.
  std::map<local_actor_id, std::shared_ptr<instance_model>> instances_;
};

} // namespace paxtor::sim
