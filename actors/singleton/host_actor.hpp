#pragma once

/// \file
/// The singleton host: starts the actors that the cluster places on this node, and says what
/// becomes of them.

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_addr.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>
#include <caf/response_promise.hpp>

#include <paxtor/config.hpp>
#include <paxtor/message_type.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/common/local_messages.hpp"
#include "actors/common/lock_holders.hpp"
#include "actors/durable/durable_types.hpp"
#include "actors/durable/save_messages.hpp"
#include "actors/singleton/activity_window.hpp"
#include "actors/singleton/start_queue.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/singleton/host.hpp"
#include "net/caf/bytes/arguments.hpp"
#include "net/caf/remoting/calls.hpp"
#include "net/caf/remoting/io_watch.hpp"
#include "net/caf/runtime/instance_traffic.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/parking_unit.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// Agent of any node -> host: (ask_atom, question, name, token) wants the singleton's handle. The
/// host says (given_atom, question, handle, messaging interface), for one that has failed when it
/// runs again, or (not_given_atom, question): this life takes no more messages.
/// These are no requests: CAF looks through all open requests of an actor for each answer. With
/// 100,000 of them an agent has no time for its lease.
using ask_atom = detail::atom<"pxAsk">;
using given_atom = detail::atom<"pxGiven">;
using not_given_atom = detail::atom<"pxNotGiven">;

/// R15: the same question in (net::first_call_atom, this struct encoded, a net::offered_call). The
/// call goes to the instance whose handle is given, if that has all of `interface`.
struct handle_question {
  std::uint64_t number = 0;
  term name;
  token grant;
  /// That of the caller's handle.
  std::vector<std::string> interface;
  void fields(auto& archive) { archive(number, name, grant, interface); }
};

/// Host -> the agent of a node that got the handle of a singleton: (let_go_atom, name, token).
/// Answered by let_go_atom once no handle of that node sends there any more.
using let_go_atom = detail::atom<"pxLetGo">;

/// R20. Agent of any node -> host: (passage_atom, name, token) asks for a passage. The host opens
/// one with (passage_atom, name, token, it is for all singletons, handle, messaging interface).
using passage_atom = detail::atom<"pxPassage">;

/// Agent of any node -> host: (overflow_atom, name, token, the agent's node). A handle has dropped
/// messages that waited for this hand-over.
/// Any node -> host: (overflow_atom, ms). The answer describes such a report of the last ms that
/// came too late for the reason of its singleton's end. It is empty if none did.
using overflow_atom = detail::atom<"pxOverflow">;

/// R26. A subscription of any node -> host: (reader_returns_atom, name, token, the subscription).
/// It comes from an earlier instance, and subscribes after the answer. With CAF 1.x a host of 0.9.0
/// could not decode a new atom, and so could not refuse the request.
using reader_returns_atom = ask_atom;

/// Its node -> host:
/// - (leaving_atom, the grace period in ms). See `on_leaving` of session::host.
/// - (leaving_atom, it keeps the durable singletons). See `on_no_successor`. It is answered when no
///   plain instance is left.
/// - (leaving_atom) is answered when no instance is left: (leaving_atom, how many hand-overs have
///   lost work since the node began to leave).
/// - (leaving_atom, actor). That actor gets (leaving_atom) when each instance has handled what is
///   in its mailbox now.
using leaving_atom = detail::atom<"pxLeaving">;

/// Agent of any node -> host: (failures_atom, name, token). How often the singleton has failed in a
/// row, and when it is started again: an encoded `instance_diagnosis`.
using failures_atom = detail::atom<"pxFailures">;

/// Host -> its own agent: (awaited_locks_atom, actor id). The answer is a text with their keys.
using awaited_locks_atom = detail::atom<"pxLocksOf">;

/// Any node -> host: (activity_atom). The answer is an encoded host_activity.
using activity_atom = detail::atom<"pxActivity">;

/// The host to itself: (count_atom, actor id). The pass of its activity_window goes on there.
using count_atom = detail::atom<"pxCount">;

/// To the host: (initialized_atom, actor id). The instance's actor function has returned or thrown.
using initialized_atom = detail::atom<"pxInited">;

/// To the host: (surveyed_atom, actor id, it is for a hand-over, pass, net::work_kinds,
/// the number of awaited replies).
using surveyed_atom = detail::atom<"pxSurveyed">;

/// Starter -> host: the start_queue has singletons that are made.
using made_atom = detail::atom<"pxMade">;

[[nodiscard]] type_meters make_type_meters(const caf::actor_system& sys,
                                           std::chrono::milliseconds slow_after = {});

/// One per node; detached. It drives session::host, which decides what happens to this node's
/// singletons: this actor only spawns, monitors, kills and sends.
///
/// Mailbox: start_singleton, hand_over, stop_singletons and load_result of the session agent, and
/// of any node ask_atom, first_call_atom, passage_atom, overflow_atom, failures_atom,
/// activity_atom, and (get_atom), whose answer says only that all that was sent before has come;
/// retire_instance_atom of an instance; leaving_atom; time_moved_atom; made_atom; initialized_atom;
/// surveyed_atom; status_atom.
///
/// It never waits for code of the user: constructors run on starters. One starter is enough while
/// it gets on; when it does not, another takes the orders that wait behind it.
class host_actor : public net::own_actor {
public:
  host_actor(caf::actor_config& cfg, std::string node, net::parking_unit* unit,
             session::host_limits limits = {},
             std::shared_ptr<const detail::lease_view> lease = nullptr,
             std::shared_ptr<const time_of_day> wall_clock = std::make_shared<time_of_day>(),
             std::shared_ptr<const message_post> post = nullptr,
             std::shared_ptr<const type_meters> meters = nullptr,
             std::shared_ptr<const net::mailbox_settings> mailboxes = nullptr,
             std::shared_ptr<const lock_holders> holders = nullptr);

  caf::behavior make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "paxtor.host"; }

protected:
  [[nodiscard]] bool takes_from_afar(const caf::mailbox_element& what) const override;
  /// F1: what must end with the lease does not wait behind nodes that ask for handles, nor do the
  /// news that it has ended. Starts keep their place before the order that there are none.
  [[nodiscard]] bool is_urgent(const caf::mailbox_element& what) const override;

private:
  using clock = std::chrono::steady_clock;

  /// How long an instance or a child has had work, and has given no sign of life.
  struct silence {
    /// The passes in a row that have found it so, and the first of them.
    std::uint32_t passes = 0;
    time_point since{};
    /// The latest pass has found that it runs a handler.
    bool in_handler = false;
    /// Or that it is blocked, and so in an `.await`.
    bool awaits = false;
  };

  struct busy_child {
    std::shared_ptr<net::instance_traffic> traffic = std::make_shared<net::instance_traffic>();
    silence silent{};
    /// The current pass has found it busy.
    bool is_seen = false;
  };

  struct instance {
    caf::strong_actor_ptr actor;
    std::set<std::string> interface;
    std::shared_ptr<detail::instance_state> state;
    std::shared_ptr<net::instance_traffic> traffic = std::make_shared<net::instance_traffic>();
    /// Peers get this in place of `actor` (net::front_of).
    caf::strong_actor_ptr front{};
    /// Made with `front`, unless mailboxes have no limit.
    std::shared_ptr<net::mailbox_limit> limit{};
    bool durable = false;
    type_meter* meter = nullptr;
    /// The requests in `traffic` that `meter` has counted. A durable instance counts by itself.
    std::uint64_t collected = 0;
    activity_window::marks marks{};
    silence silent{};
    /// At any depth, as of the latest pass.
    std::map<caf::actor_id, busy_child> busy_children{};
    bool is_stalled = false;
    /// For people: the work that it had when its time was up. That may turn out to be no loss.
    std::unique_ptr<std::string> work_at_exit{};
    /// Of the latest survey for a hand-over: it has passed the instance, and asks its children.
    std::shared_ptr<std::atomic<bool>> survey_is_at_children{};

    [[nodiscard]] bool waits_for_children() const {
      return survey_is_at_children && *survey_is_at_children;
    }
  };

  struct first_call {
    net::offered_call call;
    std::vector<std::string> interface;
  };

  void on_down(const caf::down_msg& down);
  /// The sender of the current message. nullopt: it has ended.
  [[nodiscard]] std::optional<session::peer_id> sending_peer();
  [[nodiscard]] const caf::strong_actor_ptr& front_of(instance& running);
  void on_handle_request(handle_question question, std::optional<net::offered_call> call = {});
  void on_stop(const stop_singletons& order);
  void await_last_instance();
  void mark_mailboxes(const caf::actor& asker) const;
  void tick();
  /// Tells the agent when CAF's I/O thread stalls or recovers, and sets the next check.
  void check_io();
  [[nodiscard]] host_counters status() const;

  /// Carries out the outputs of `host_`, and sets the timer.
  void flush();
  void carry_out(const session::host_output::spawn& output);
  void carry_out(const session::host_output::load_state& output);
  void carry_out(const session::host_output::ask_to_exit& output);
  void carry_out(const session::host_output::kill& output);
  void carry_out(const session::host_output::give_handle& output);
  void carry_out(const session::host_output::deny_handle& output);
  void carry_out(const session::host_output::ask_to_let_go& output);
  void carry_out(const session::host_output::open_passage& output);
  void carry_out(const session::host_output::started& output);
  void carry_out(const session::host_output::start_failed& output);
  void carry_out(const session::host_output::ended& output);
  void carry_out(const session::host_output::declined& output);
  void carry_out(const session::host_output::backing_off& output);
  void carry_out(const session::host_output::restarted& output);
  void carry_out(const session::host_output::handing_over& output);
  void carry_out(const session::host_output::peer_timed_out& output);
  void ask_to_let_go(const session::host_output::ask_to_let_go& output,
                     std::chrono::minutes timeout);
  /// Null if the peer has ended.
  [[nodiscard]] caf::actor agent_of(session::peer_id peer) const;
  void warn_of_peer(const term& name, const std::string& why);

  // -- host_work.cpp -----------------------------------------------------------------------------
  void carry_out(const session::host_output::check_idle& output);
  void carry_out(const session::host_output::check_requests& output);
  /// Asks the instance and its children whether they have work left, if `host_` has ordered that.
  /// `on_surveyed` follows.
  void survey(instance& running, const std::optional<session::survey_order>& order);
  void on_surveyed(local_actor_id id, const session::survey_result& result);
  /// It leaves out the fields that cost more to read.
  [[nodiscard]] session::instance_reading reading_of(const instance& running) const;
  /// R22: what the instance would lose in a move, for people. Empty: nothing. With `bars_jobs`, it
  /// begins no job from now on, unless the move is called off.
  [[nodiscard]] std::string cost_of_move(const instance& running, bool bars_jobs = false) const;

  // -- host_activity.cpp -------------------------------------------------------------------------
  /// The start of a singleton is timed from the first of these calls until `count_initialized`.
  void count_start_step(const term& name, token grant);
  static void count_initialized(const instance& started);
  void log_slow_requests();
  void count_start(instance& started, const std::string& type);
  static void count_end(instance& ended, bool passivated);
  /// Brings the meter up to date. Returns the instance's requests since its start.
  static std::uint64_t collect_requests(instance& running);
  /// Visits some instances from `first` on, and sets the timer for the next ones.
  void count_slice(local_actor_id first);
  [[nodiscard]] std::string encoded_activity() const;

  // -- host_stalls.cpp ---------------------------------------------------------------------------
  /// Call it once in each pass.
  void look_for_stall(instance& running);
  /// Tells `host_` of the instance and its children, if they have been silent for a few passes.
  void report_stall(const instance& running);
  /// A pass begins with this. False: call it again, for the next `most` children.
  [[nodiscard]] bool look_at_children(int most);
  /// `member` is the instance or one of its children, and has work.
  void probe_member(const instance& running, const caf::strong_actor_ptr& member,
                    net::instance_traffic& traffic, silence& silent) const;
  /// Call it at the end of each pass.
  void publish_stalls();
  /// The member that is the likeliest cause among those that have been silent for so many passes.
  [[nodiscard]] static std::optional<stalled_key> stall_of(const instance& running,
                                                           std::uint32_t passes);
  /// Empty if it makes progress.
  [[nodiscard]] std::string describe_stall(const instance& running) const;
  caf::result<std::string> diagnose(const term& name, token grant);

  // -- host_starts.cpp ---------------------------------------------------------------------------
  void employ(registry::start_singleton order);
  /// One more starter, if a thread is left.
  void hire();
  void give_up_starts(const std::string& why);
  void adopt_made();
  void adopt(const made_singleton& what);
  /// Looks whether starters get on, as long as one works.
  void look_at_starters();

  net::logger log_;
  net::parking_unit* unit_;
  const std::map<std::string, durable_type> durable_types_;
  /// What all durable instances start with, beside their cells.
  durable_start durable_start_;
  session::host host_;
  const std::map<std::string, actor_type_options> type_options_;
  /// The latest overflow that no end of a singleton has told, and when it was reported.
  std::string late_overflow_;
  time_point late_overflow_at_;
  std::uint64_t losses_in_leave_ = 0;
  std::deque<caf::response_promise> await_last_instance_;
  std::vector<caf::response_promise> await_last_plain_instance_;
  std::shared_ptr<const detail::lease_view> lease_;
  /// Null: the mailboxes of instances have no limit.
  std::shared_ptr<const net::mailbox_settings> mailboxes_;
  std::shared_ptr<const lock_holders> lock_holders_;
  caf::actor agent_;
  std::optional<net::io_watch> io_watch_;
  std::map<local_actor_id, instance> instances_;
  /// The agents that have asked for a handle. CAF makes a new proxy of an agent for each link, so
  /// each proxy is a peer of its own. The addresses keep the keys of `peer_ids_` from being reused.
  std::map<session::peer_id, caf::actor_addr> peers_;
  std::map<const caf::actor_control_block*, session::peer_id> peer_ids_;
  std::uint64_t last_peer_ = 0;
  /// By their question, until that is answered. One that is erased goes back to its handle.
  std::map<std::pair<session::peer_id, std::uint64_t>, first_call> first_calls_;
  /// The times for which an overdue_atom is on its way.
  std::set<time_point> timers_;
  /// From the first start on.
  std::optional<activity_window> activity_;
  /// Of the pass under way, by type.
  std::map<std::string, std::vector<stalled_key>> stalled_;
  std::vector<local_actor_id> new_stalls_;
  local_actor_id next_child_;
  /// Some of the keys that the last pass has found stalled in a handler.
  std::vector<std::string> blocking_keys_;
  /// When the starts began that have no instance yet, by key and token.
  std::map<std::pair<std::string, std::uint64_t>, time_point> starts_began_;

  std::shared_ptr<start_queue> starts_ = std::make_shared<start_queue>();
  net::log_limiter no_thread_;
  clock::time_point no_thread_until_{};
  std::uint64_t made_before_ = 0;
  bool looking_ = false;
};

} // namespace paxtor::actors
