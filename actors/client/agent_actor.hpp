#pragma once

/// \file
/// The session agent as an actor: all that the node asks of the cluster goes by it.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include <caf/actor.hpp>
#include <caf/message_handler.hpp>
#include <caf/response_promise.hpp>

#include <paxtor/detail/requests.hpp>

#include "actors/client/call.hpp"
#include "actors/client/thread_port.hpp"
#include "actors/client/watchdog.hpp"
#include "actors/common/join_progress.hpp"
#include "actors/common/lease_view.hpp"
#include "actors/common/local_messages.hpp"
#include "actors/common/lock_holders.hpp"
#include "actors/common/time_of_day.hpp"
#include "actors/durable/save_messages.hpp"
#include "actors/singleton/host_links.hpp"
#include "actors/singleton/name_table.hpp"
#include "libpaxtor/session/client/nested_locks.hpp"
#include "libpaxtor/session/node/node_core.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/caf/runtime/inline_actor.hpp"
#include "net/caf/runtime/wake_batch.hpp"
#include "net/links/peer_table.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// To the agent: fail the waiting with_lock calls that `locked_calls` no longer lets start.
using withdraw_calls_atom = detail::atom<"pxWithdraw">;

/// What the agent is made with. Everything shared outlives it.
struct agent_setup {
  session::node_info info;
  session::lease_options leases;
  std::uint64_t seed = 0;
  std::shared_ptr<net::peer_table> peers;
  std::shared_ptr<name_table> names;
  std::shared_ptr<detail::lease_view> lease;
  std::shared_ptr<watchdog> dog;
  /// Null unless the node hosts singletons.
  std::shared_ptr<lock_holders> holders;
  std::shared_ptr<join_progress> progress;
  /// F4: earlier lives of this node whose end this process can prove; empty: none. Told before the
  /// session is asked for, so that the name is free.
  std::vector<registry::certify_end> proofs;
  /// Who votes has changed; on any thread.
  std::function<void(const paxos::configuration&)> voters_changed;
  /// An owner asks for a strict lock; on any thread.
  std::function<void()> strict_wanted;
  /// The cluster knows of that end, or will never take the proof.
  std::function<void(node_id)> proof_settled;
  std::shared_ptr<const time_of_day> clock = std::make_shared<time_of_day>();
};

/// One per node, detached. Holds session::node_core, which has all the rules: this turns messages
/// into its inputs, and its outputs into frames, answers and kills. Owners are watched with CAF
/// monitors, which hold no strong reference in either direction.
///
/// I36 the watchdog knows of an owner before the owner knows of its grant (F2).
/// I37 whoever sent a request gets exactly one answer.
class agent_actor : public net::inline_actor, private session::node_driver {
public:
  agent_actor(caf::actor_config& cfg, agent_setup setup);

  caf::behavior make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "paxtor.agent"; }

protected:
  [[nodiscard]] bool takes_from_afar(const caf::mailbox_element& what) const override;
  /// F6: what voters say, and the clock, come before the requests that wait, however many those
  /// are: else a burst of them would cost the lease.
  [[nodiscard]] bool is_urgent(const caf::mailbox_element& what) const override;

private:
  /// Inputs that are handled before outputs must go, however full the mailbox is.
  static constexpr unsigned max_inputs_per_turn = 256;

  /// Every handler has one: it takes the time once, and lets the outputs go when the mailbox is
  /// drained. So a burst of requests becomes one frame.
  struct input {
    explicit input(agent_actor* self) : self_(self), now(boot_now()) { self->input_at_ = now; }
    ~input() { self_->settle(now); }
    input(const input&) = delete;
    input& operator=(const input&) = delete;

    agent_actor* self_;
    time_point now;
  };

  struct pending {
    net::guest asker;
    caf::response_promise promise;
    time_point since{};
    /// Who wants to own what it asks for.
    caf::actor_id owner = 0;
    bool wants_document = false;  ///< as in detail::call_body
    bool wants_type_tags = false; ///< the same
    /// For a lock, if net::await_skips_kill: the actor that may await it, and whether to look for
    /// its kill again.
    caf::actor_addr waiter{};
    std::shared_ptr<std::atomic<bool>> may_await{};
    /// The caller of with_lock, for whom `owner` asks.
    caf::actor_id caller = 0;
  };

  /// Somebody who asked for something that ends with them.
  struct owner {
    caf::actor_addr who;
    /// When they got their first lock.
    std::optional<time_point> granted{};
    /// The log has said that nobody can reach it.
    bool is_stranded = false;
    /// Of a with_lock worker: the actor that has made the call, and the worker whose function has.
    caf::actor_id caller = 0;
    caf::actor_id enclosing = 0;
  };

  struct thread_side {
    /// Null unless the node is that of the C interface.
    std::shared_ptr<thread_port> port;
    std::vector<thread_order> orders;
    /// By request: its owner, and when it was made.
    std::unordered_map<std::uint64_t, std::pair<local_actor_id, time_point>> requests;
    /// By owner.
    std::unordered_map<std::uint64_t, time_point> granted_at;
    thread_news news;
  };

  // -- agent_actor.cpp -------------------------------------------------------------------------
  void begin_with(const begin& what);
  [[nodiscard]] caf::message_handler network();
  [[nodiscard]] caf::message_handler local();
  void settle(time_point now);
  void flush(time_point now);
  void voters_are(time_point now, const session::voters_now& news);
  void arm(time_point now);
  void on_lease(time_point now) override;
  void on_frame(voter_id to, session::node_frame frame) override;
  void on_notice(session::node_notice news) override;
  void take(const session::completion& what);
  void take(const session::nothing_to_release& outcome);
  void take(const session::proof_settled& outcome);
  void take(session::observed& news);
  void take(session::followed& news);
  /// Tells all observers and followers that this node has left.
  void end_observers();
  void take(const registry::start_singleton& what);
  void take(const registry::hand_over& what);
  void take(const session::fence& what);
  void take(const session::session_up& what);
  void take(const session::session_down& what);
  void take(const session::session_left& what);
  void take(const session::settings_ignored& notice);
  void take(session::save_result& outcome);
  void take(session::load_result& outcome);
  void link_changed(time_point now, const session::hello_frame& hello, bool up);
  void frame(time_point now, const std::string& bytes);
  void owner_down(time_point now, const caf::down_msg& what);
  /// R19: tells the log and the leader of lock owners whose last handle was lost in a reset.
  void report_stranded_owners();
  /// L5: `why` is not empty while this node's voters belong to another cluster.
  void on_replaced(const std::string& why);
  void on_io_stalled(bool stalled);
  /// Logs the cause from time to time while a node that has joined has no lease.
  void report_lost_lease(time_point now);
  [[nodiscard]] session::agent& agent() { return node_->get_agent(); }
  [[nodiscard]] const session::agent& agent() const { return node_->get_agent(); }

  // -- agent_status.cpp ------------------------------------------------------------------------
  [[nodiscard]] node_status status() const;
  [[nodiscard]] agent_counters counters() const;
  void count_lease();

  // -- agent_threads.cpp -----------------------------------------------------------------------
  void take_thread_orders(time_point now);
  void carry_out(time_point now, thread_request& request);
  void carry_out(time_point now, const thread_release& release);
  void carry_out(time_point now, thread_key_release& release);
  /// False: the request is not a thread's.
  [[nodiscard]] bool complete_for_thread(const session::granted& outcome);
  [[nodiscard]] bool complete_for_thread(const session::failed& outcome);
  void tell_threads();

  // -- agent_nesting.cpp -----------------------------------------------------------------------
  /// R25: prepares an actor's request, which a with_lock call may have made or may enclose.
  [[nodiscard]] caf::error nest(const detail::call_body& call, registry::acquire& request);
  /// The owner whose lock a save or a load needs. That may be an enclosing with_lock.
  [[nodiscard]] local_actor_id holder_for(const detail::call_body& call,
                                          local_actor_id asker) const;
  /// F1: a function that waits for a nested call could not end before the lease does.
  void fail_nested_calls();

  // -- agent_requests.cpp ----------------------------------------------------------------------
  [[nodiscard]] caf::message_handler requests();
  [[nodiscard]] static std::optional<time_point>
  deadline_at(time_point now, const std::optional<std::chrono::milliseconds>& after);
  caf::result<caf::message> on_call(time_point now, const detail::call_body& call);
  caf::result<caf::message> submit(time_point now, registry::command command,
                                   const detail::call_body& call, local_actor_id asker);
  /// Keeps the sender's request until its next report or page. False: this node has none for it.
  [[nodiscard]] bool keep_observer();
  caf::result<caf::message> wait_for(session::request_id id, caf::actor_id owner = 0);
  /// Ends actors that were killed while they await a lock, so that they give up their place in its
  /// queue, and their other locks. Each call takes the next few of `waiting_`.
  void look_for_kills();
  void look_for_kills_later();
  /// Their workers end at the error, which takes them out of the locks' queues.
  void withdraw_calls();
  /// Lets the put wait for local owners of its key whose end the agent has not heard of yet.
  void note_terminated_claimants(const registry::put& put);
  /// The first few keys that this actor waits for, as a text for people.
  [[nodiscard]] std::string locks_awaited_by(caf::actor_id actor);
  void complete(const session::failed& what);
  void complete(const session::granted& what);
  void complete(const session::located& what);
  /// For the metrics and the watchdog's last line.
  void note_grant(const session::granted& outcome, time_point asked_at);
  void deliver_grant(time_point now, pending request, const session::granted& outcome);
  void complete(const session::replied& what);
  /// Answers, with what is known of a running singleton beside the log: by its host, how often it
  /// has failed; by this node, whether it can reach that host.
  void explain(session::request_id id, const lock_report& why, bool may_link = true);
  void explained(session::request_id id, lock_report why);
  [[nodiscard]] std::optional<pending> take_pending(session::request_id id);
  /// The asking actor. Not valid(): it is not an actor of this process.
  [[nodiscard]] local_actor_id local_sender();
  /// The asking actor, watched from now on. Null: it is not an actor of this process.
  [[nodiscard]] std::optional<local_actor_id> watch_sender();

  agent_setup setup_;
  net::logger log_;
  net::log_limiter ignored_settings_;
  std::optional<host_links> host_links_;
  std::optional<session::node_core> node_;
  /// The durable instances that have a save under way.
  std::map<local_actor_id, std::pair<caf::actor_addr, std::shared_ptr<save_slot>>> savers_;
  /// Of the instances whose saves one flush has completed.
  net::wake_batch wakes_{home_system()};
  caf::actor hub_;
  caf::actor host_;
  caf::actor voter_;

  std::map<session::request_id, pending> waiting_;
  session::request_id next_kill_look_{};
  bool kill_look_is_due_ = false;
  std::map<caf::actor_id, owner> owners_;
  /// The with_lock calls. Each worker is a caller of its own.
  session::nested_locks nested_;
  thread_side threads_;
  /// The observers and followers that wait for their next report or page.
  std::map<caf::actor_id, pending> observers_;
  std::vector<std::string> slow_starts_;
  /// Set from the loss of a session until the next one opens.
  std::optional<time_point> next_lease_report_;

  unsigned inputs_ = 0;
  bool flushing_ = false;
  bool flush_sent_ = false;
  std::optional<time_point> armed_for_;
  std::uint64_t tick_number_ = 0;
  time_point now_{};
  /// The time of the latest input.
  time_point input_at_{};
  bool ended_ = false;
  bool left_ = false;
  std::uint64_t bad_frames_ = 0;
  std::uint64_t fences_ = 0;
  /// Owners must end before the lease does.
  std::atomic<bool> fenced_ = false;
  time_point counted_lease_{};
};

} // namespace paxtor::actors
