#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/session/singleton/host.hpp"
#include "test/sim/adopted_actors.hpp"
#include "test/sim/durable_model.hpp"
#include "test/sim/exclusion_checker.hpp"
#include "test/sim/host_checker.hpp"
#include "test/sim/mail.hpp"
#include "test/sim/sim_context.hpp"

namespace paxtor::sim {

class process;
class node_side;

/// Drives the product's session::host, as the host actor does, and plays the instances. They take
/// time to start or fail to, answer requests late or never, fail, quit, retire, and now and then
/// ignore an exit message. What a durable instance does with its state is in durable_model.
class singleton_host final : private durable_model::host_side {
public:
  singleton_host(sim_context& all, process& home, node_side& node, generator random);

  // -- notices of the agent -----------------------------------------------------------------------
  void start(const registry::start_singleton& what);
  void hand_over(const registry::hand_over& what);
  void fenced(const std::vector<local_actor_id>& singletons);
  void session_over();
  /// The node drains itself, and leaves after this time.
  void leave_after(duration grace);
  [[nodiscard]] bool has_grace() const { return has_grace_; }

  // -- singleton_calls.cpp (R20) ------------------------------------------------------------------
  /// Whether this is an instance, and one of these.
  [[nodiscard]] bool is_among(local_actor_id id, session::passage_for senders) const;
  /// Not valid() unless an instance of the name runs here, and has not been asked to exit.
  [[nodiscard]] local_actor_id instance_named(const term& name) const;
  /// The instance sends a request, and has work until that has ended.
  void call(local_actor_id id, const call_chain& chain, std::function<void()> on_ended = {});

  /// A node wants a handle, sends a message, has let go, or is linked no more.
  void receive(process_number from, const letter& what);

  void process_ended();

  [[nodiscard]] durable_model& states() { return states_; }

  /// Once all faults have ended: what must still happen here. Empty: nothing.
  [[nodiscard]] std::string unsettled() const;

private:
  using singleton_key = std::pair<term, token>;

  struct instance {
    term name;
    token grant;
    /// They hear of its end, as CAF tells those that have its handle.
    std::set<session::peer_id> known_to{};
    std::size_t open_requests = 0;
    std::size_t own_requests = 0;
    /// Since the last `check_idle`.
    bool received = false;
    bool asked_to_exit = false;
    bool killed = false;
    bool quits_when_ready = false;
  };

  /// Gives the host an input, and carries out its outputs.
  void use(const std::function<void(time_point)>& input);
  void arm();
  void tick(time_point now);
  void carry_out(const session::host_output::any& output);
  void tell_agent(std::function<void(session::agent&, time_point)> report) override;
  void loaded(const session::load_result& outcome) override;
  void send(session::peer_id peer, letter what);
  void on_link_ended(session::peer_id peer);
  void return_first_calls();
  void give_handle(const session::host_output::give_handle& output);

  void spawn(const registry::start_singleton& order);
  /// R9: the process may die before or after its report has reached the log.
  void crash_process(local_actor_id id);
  [[nodiscard]] session::singleton_times draw_times();
  void take_message(process_number from, const letter& what);
  void take_chain(process_number from, const letter& request);
  void finish_request(process_number from, const letter& what, errc code);
  void exit(local_actor_id id);
  /// Ends the instance in good order.
  void quit(local_actor_id id, const char* why);
  void kill(local_actor_id id);
  void end(local_actor_id id, bool failed, const char* why) override;
  [[nodiscard]] claimant me(local_actor_id id) const;

  // -- singleton_work.cpp -------------------------------------------------------------------------
  /// In such runs, surveys take time, and instances have all kinds of work.
  [[nodiscard]] bool varies_work() const { return all_.how.calls || all_.how.balance; }
  /// Draws whether an instance has some work for a moment. Never true once the faults have ended.
  [[nodiscard]] bool draw_work(unsigned percent);
  [[nodiscard]] session::instance_reading reading_of(local_actor_id id);
  void check_idle(const session::host_output::check_idle& check);
  void check_work(const session::host_output::check_requests& check);
  void survey(local_actor_id id, const std::optional<session::survey_order>& order);
  /// The instance gets to its survey only after twice the move timeout.
  /// Without a `cause`, it works through a backlog meanwhile.
  void stall(local_actor_id id, const session::survey_result& result, time_point since,
             std::optional<session::stall_cause> cause);
  void end_survey(local_actor_id id, const session::survey_result& result);

  sim_context& all_;
  process& home_;
  node_side& node_;
  generator random_;
  session::host_limits limits_;
  session::host host_;
  host_checker checker_;
  durable_model states_;
  adopted_actors children_;
  /// Spawns that are under way, and whether each is to fail.
  std::map<singleton_key, bool> spawning_;
  std::set<singleton_key> always_on_;
  /// The singletons that have started and not ended.
  std::map<singleton_key, session::singleton_times> times_;
  std::map<local_actor_id, instance> instances_;
  /// R15: the questions with a first call that are not answered yet.
  std::map<std::pair<session::peer_id, std::uint64_t>, letter> first_calls_;
  /// Those that are on their way to an instance, with their senders.
  std::deque<std::pair<process_number, letter>> taken_calls_;
  /// C21: the instances know that these callers have left.
  std::set<session::peer_id> ended_links_;
  /// The agent's mailbox.
  std::deque<std::function<void(session::agent&, time_point)>> reports_;
  moment wake_at_ = moment::max();
  bool over_ = false;
  bool has_grace_ = false;
};

/// How long an actor that was told to stop takes for it; now and then longer than its lease.
[[nodiscard]] duration draw_dying(generator& random, const sim_context& all, const process& home);

} // namespace paxtor::sim
