#pragma once

/// \file
/// A node: everything behind paxtor::cluster, put together and taken apart again.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/expected.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/key.hpp>
#include <paxtor/options.hpp>
#include <paxtor/reports.hpp>

#include "actors/client/agent_actor.hpp"
#include "actors/client/watchdog.hpp"
#include "actors/common/join_progress.hpp"
#include "actors/common/lease_view.hpp"
#include "actors/config/data_dir.hpp"
#include "actors/config/plan.hpp"
#include "actors/config/simulated_process.hpp"
#include "actors/guardian/guardian_keeper.hpp"
#include "actors/node/crash_watch.hpp"
#include "actors/node/metrics_sources.hpp"
#include "actors/roles/voter_actor.hpp"
#include "actors/singleton/host_actor.hpp"
#include "actors/singleton/name_table.hpp"
#include "net/links/peer_table.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// Owned by the actor system's module, and by copies of `cluster`. Once it has stopped it holds no
/// actor any more: a copy of `cluster` may outlive the actor system. (CAF waits at its end for
/// every detached actor to be *destroyed*.)
///
/// I38 a node that could not be joined leaves nothing behind: no actor, no thread, no socket.
class node {
public:
  using start_hook = std::function<void(const std::shared_ptr<node>&)>;

  /// Starts everything, calls `started`, and waits until the session is open. ERRORS: as
  /// paxtor::join.
  [[nodiscard]] static caf::expected<std::shared_ptr<node>> join(caf::actor_system& sys,
                                                                 const plan& what,
                                                                 net::parking_unit* unit,
                                                                 const start_hook& started);

  node(caf::actor_system& sys, plan what);
  ~node();

  node(const node&) = delete;
  node& operator=(const node&) = delete;

  /// The session agent. Null once the node is leaving.
  [[nodiscard]] caf::actor agent() const;
  /// Null once the node is leaving.
  [[nodiscard]] caf::actor hub() const;
  /// The singleton host. Null once the node is leaving.
  [[nodiscard]] caf::actor host() const;
  /// Null once it has stopped.
  [[nodiscard]] caf::actor_system* system() const;
  [[nodiscard]] caf::strong_actor_ptr named(const key& k, const std::string& type,
                                            const caf::message& args, const name_options& options,
                                            detail::interface_source source);
  [[nodiscard]] const std::string& name() const { return plan_.options.name; }
  [[nodiscard]] node_id id() const { return id_; }
  [[nodiscard]] std::uint16_t port() const { return port_; }
  /// It listens, and has an actor type: the cluster may place singletons here.
  [[nodiscard]] bool hosts_singletons() const { return hosts_singletons_; }
  [[nodiscard]] std::uint64_t hand_overs_with_loss() const {
    return peers_->numbers().agent.hand_overs_with_loss.value();
  }
  [[nodiscard]] node_status status() const;
  [[nodiscard]] nlohmann::json counters() const;

  /// Gets the time by which the node must leave, and whether its process exits then.
  using clients_hook = std::function<void(std::chrono::steady_clock::time_point, bool exits)>;
  /// Sets what `finish_clients` does. REQUIRES: the hook stays valid until `stop` has returned.
  void on_finish_clients(clients_hook hook);
  /// Waits for the rest of `shutdown_delay`, and until the HTTP server has answered its open calls.
  /// Only the first call does anything. Returns `end` plus that rest.
  std::chrono::steady_clock::time_point finish_clients(std::chrono::steady_clock::time_point end);
  /// The node will leave soon, so it is not ready any more. Returns the end of `shutdown_delay`, or
  /// the present time if that is later.
  std::chrono::steady_clock::time_point expect_leave();
  /// The process, or its actor system, ends once the node has left.
  void expect_exit() { exits_ = true; }
  [[nodiscard]] bool exits() const { return exits_; }
  [[nodiscard]] bool is_stopping() const { return is_stopping_; }

  /// See cluster::leave. Safe to call by several threads, and twice.
  void leave();
  /// Drains and leaves, because this signal will end the process, or `exit` if it is 0.
  /// REQUIRES: `stop` does not run.
  void leave_at_signal(int number);
  /// Leaves without a drain: it kills the singletons, and drops what waits in its handles.
  /// It waits until its peers have what is on its wires, up to `end` but at least for a second.
  void leave_now(std::chrono::steady_clock::time_point end = {});
  /// Whether it has left without knowing that its peers have all its messages.
  [[nodiscard]] bool has_unsent_messages() const { return has_unsent_messages_; }

  /// The actor system ends: as leave, and lets go of the last actor.
  void stop();

  /// Leaves; true as soon as all owners and singletons of this stay have ended, so that `stop` does
  /// not wait for them. False: some have not within `timeout`.
  [[nodiscard]] bool leave_and_wait(std::chrono::milliseconds timeout);

  /// For the test kit: closes all links without a word, and then leaves, which nobody hears. False:
  /// the links are not closed within `timeout`.
  [[nodiscard]] bool cut_off(std::chrono::milliseconds timeout);

  /// For the C interface, whose locks are then the node's only ones. The caller writes the owners
  /// and the marks of the page. REQUIRES: nothing is owned yet.
  [[nodiscard]] std::shared_ptr<guardian::shared_page> prepare_for_threads();
  /// After a leave, a guardian takes the ends of strict owners to the cluster, however late. With a
  /// data directory, that is left to the next process.
  [[nodiscard]] bool has_patient_guardian() const {
    return guardian_ && guardian_->pid() && !data_;
  }
  [[nodiscard]] std::chrono::milliseconds join_timeout() const {
    return plan_.options.join_timeout;
  }
  [[nodiscard]] std::shared_ptr<const detail::lease_view> shared_lease() const { return lease_; }

  [[nodiscard]] name_table& names() const { return *names_; }
  [[nodiscard]] const time_of_day& clock() const { return *clock_; }
  /// For the test kit, which has advanced `clock`: durable instances look at their alarms.
  void on_time_moved() const;

  /// As all grants of this node read it.
  [[nodiscard]] const detail::lease_view& lease() const { return *lease_; }

  [[nodiscard]] http::metrics_sources numbers() const {
    return {*peers_,           *names_,          *lease_, *meters_, plan_.options.data_dir,
            plan_.options.ttl, plan_.keeps_log()};
  }

  /// It leaves, or has left: nobody can use it any more.
  [[nodiscard]] bool leaving() const;

  /// Not empty: see node_status::cluster_replaced. Never waits for an actor.
  [[nodiscard]] std::string why_replaced() const { return progress_->why_replaced(); }
  /// Not empty: this node cannot pass on messages. Never waits for an actor.
  [[nodiscard]] std::string why_io_stalled() const { return progress_->why_io_stalled(); }

private:
  /// `started`: called before anything can come from the cluster.
  [[nodiscard]] caf::error start(net::parking_unit* unit, const std::function<void()>& started);
  /// Tells the guardian of changes of the voters, as long as there is one.
  [[nodiscard]] std::function<void(const paxos::configuration&)> guardian_news() const;
  /// `may_set_aside`: a blank store takes the place of a damaged one.
  [[nodiscard]] caf::error start_voter(const std::string& seal, bool may_set_aside);
  /// REQUIRES: the node has joined, so its cluster has a majority.
  void remove_damaged_store() const;
  /// Takes the data directory, if there is one. Its lives that have ended are proofs (F4).
  [[nodiscard]] caf::error open_data(agent_setup& setup);
  /// Null if it is off, or there can be none: then a line has said why.
  [[nodiscard]] std::unique_ptr<guardian_keeper> make_guardian() const;
  [[nodiscard]] caf::expected<std::uint16_t> start_hub(const session::hello_frame& hello);
  /// R9: if an instance of this node has crashed, names it to the guardian and to the cluster.
  void report_crash(const crash_site& site) const;
  /// F4: if the cluster has heard of every end, nobody needs to prove any. If not, and all owners
  /// have ended, the guardian takes the news there.
  void send_proofs_away();
  void send_queued_messages(std::chrono::steady_clock::time_point end);
  [[nodiscard]] std::chrono::milliseconds grace_period() const;
  /// L7: if this node's voter leads, waits until a follower has taken over.
  void hand_over();
  /// Sends each its order to end and waits for it.
  void end_actors();

  caf::actor_system* sys_;
  const plan plan_;
  const std::shared_ptr<const time_of_day> clock_ =
    plan_.simulated ? plan_.simulated->clock : std::make_shared<time_of_day>();
  net::logger log_;
  std::shared_ptr<net::peer_table> peers_;
  std::shared_ptr<name_table> names_;
  std::shared_ptr<detail::lease_view> lease_;
  std::shared_ptr<const type_meters> meters_;
  std::shared_ptr<watchdog> dog_;
  std::shared_ptr<own_promise> promise_;
  std::shared_ptr<join_progress> progress_;
  /// Shared with the agent, which tells it who votes.
  std::shared_ptr<guardian_keeper> guardian_;
  std::shared_ptr<data_dir> data_;

  mutable std::mutex mutex_;
  node_id id_;
  std::uint16_t port_ = 0;
  bool hosts_singletons_ = false;
  bool leaving_ = false;
  bool stopped_ = false;
  caf::actor agent_;
  caf::actor host_;
  caf::actor hub_;
  std::optional<voter_handles> voter_;
  /// One leave at a time; whoever comes second waits for the first.
  std::mutex leave_mutex_;
  clients_hook finish_clients_;
  std::atomic<bool> is_stopping_ = false;
  /// The end of `shutdown_delay`.
  std::atomic<std::chrono::steady_clock::time_point> serves_until_{};
  std::atomic<bool> exits_ = false;
  std::atomic<bool> has_unsent_messages_ = false;
  /// Only on a node that hosts singletons.
  std::optional<crash_watch> crash_watch_;
};

} // namespace paxtor::actors
