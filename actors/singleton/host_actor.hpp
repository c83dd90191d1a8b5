#pragma once

/// \file
/// The singleton host: starts the actors that the cluster places on this node, and says what
/// becomes of them.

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

#include <paxtor/message_type.hpp>

#include "actors/common/local_messages.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/singleton/migration.hpp"
#include "net/caf/arguments.hpp"
#include "net/caf/own_actor.hpp"
#include "net/caf/parking_unit.hpp"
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

/// Host -> the agent of a node that got the handle of a singleton: (let_go_atom, name, token).
/// Answered by let_go_atom once no handle of that node sends there any more.
using let_go_atom = detail::atom<"pxLetGo">;

/// Agent of any node -> host: (failures_atom, name, token). How often the singleton has failed in a
/// row, and when it is started again: an encoded report, singleton_failures.
using failures_atom = detail::atom<"pxFailures">;

/// Starter -> host: what became of an order.
struct made_singleton {
  term name;
  token grant;
  /// Null: `problem` says why.
  caf::strong_actor_ptr actor;
  std::set<std::string> interface;
  net::backoff pauses;
  caf::error problem;
  /// The actor runs only when this is gone: so the host monitors it before it can end.
  std::shared_ptr<void> parked{};
};

/// How long a hand-over waits for others.
struct hand_over_patience {
  /// For a node to let go, or since it last let go of any: then it counts as gone. Its link is cut
  /// long before if it is silent.
  std::chrono::milliseconds let_go{5'000};
  /// For the singleton to end once it was asked to; then it is killed.
  std::chrono::milliseconds end{30'000};
};

/// One per node; detached. Mailbox: start_singleton, hand_over and stop_singletons of the session
/// agent, and of any node ask_atom, failures_atom, and (get_atom), whose answer says only that all
/// that was sent before has come; status_atom.
///
/// It never waits for code of the user: constructors run on starters. One starter is enough while
/// it gets on; when it does not, another takes the orders that wait behind it.
///
/// One that fails and whose policy wants it back is started again here, after a pause by this
/// host's clock, under the same token: the log hears nothing of it, and to the registry it runs on.
/// If the node ends meanwhile, it is placed elsewhere as any other.
///
/// A singleton is handed over without losing a message. Every node that got its handle is asked to
/// let go of it; it answers over the same link as its messages went, which keeps their order, so
/// all that it sent is in the singleton's mailbox before the answer is here. When all have
/// answered, the singleton is asked to end by an exit message of normal priority, which CAF handles
/// in its turn: behind all of these. What senders sent meanwhile waits in their own nodes' handles.
///
/// I34 at most one actor per (name, token), and every one made is reported as started before it is
/// reported as ended.
/// I56, I58: registry::migration.
class host_actor : public net::own_actor {
public:
  host_actor(caf::actor_config& cfg, std::string node, net::parking_unit* unit,
             hand_over_patience patience = {});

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
  using life = std::pair<term, token>;

  struct question {
    caf::strong_actor_ptr asker;
    std::uint64_t number;
  };

  struct instance {
    term name;
    token grant;
    caf::strong_actor_ptr actor;
    std::set<std::string> interface;
    /// By the agents of nodes that got its handle.
    registry::migration<caf::actor_addr> move{};
    /// What other nodes get instead of `actor` (net::front_of).
    caf::strong_actor_ptr front{};

    /// What the agent knows it by: the number of its first actor.
    caf::actor_id id = 0;
    registry::singleton_spec spec{};
    net::backoff pauses{};
    clock::time_point since{};
    /// In a row, and how the last life ended.
    std::uint64_t failures = 0;
    std::string failed_with{};
    clock::time_point next_start{};
    /// It has failed, and waits for its next start.
    bool paused = false;
    /// F1: it was told to end, and is not started again.
    bool stopped = false;
    /// Who wants its handle while there is none.
    std::vector<question> asked{};
  };

  void ended(const caf::down_msg& what);
  void stop(const stop_singletons& order);
  /// It is not here any more: tells the agent.
  void forget(caf::actor_id which, bool failed, const std::string& reason);
  static void kill(const instance& one);
  [[nodiscard]] instance* find(const term& name, token grant);

  // -- host_starts.cpp ---------------------------------------------------------------------------
  struct worker {
    caf::actor who;
    std::optional<registry::start_singleton> order{};
    clock::time_point since{};
    /// The log has said that it takes long.
    bool told = false;
  };

  void start(const registry::start_singleton& order);
  void employ(registry::start_singleton order);
  /// One more starter. False: no thread is left.
  bool hire();
  void give_up_starts(const std::string& why);
  void made(const caf::actor& by, const made_singleton& what);
  void adopt(const made_singleton& what, const registry::singleton_spec& spec);
  /// Looks whether starters get on, as long as one works.
  void look_at_starters();
  [[nodiscard]] std::string status() const;

  // -- host_restarts.cpp -------------------------------------------------------------------------
  /// False: its end is for good.
  bool start_again(instance& one, const std::string& reason);
  void pause_over(caf::actor_id which, std::uint64_t failures);
  void revive(instance& one, const made_singleton& what);
  caf::result<std::string> failures_of(const term& name, token grant);

  // -- host_moves.cpp ----------------------------------------------------------------------------
  void asked(const question& what, const term& name, token grant);
  /// REQUIRES: it runs.
  void give(instance& one, const question& to);
  void give_nothing(const question& to);
  void hand_over(const registry::hand_over& order);
  /// To let go of the next ones that it must. CAF looks through all open requests for each answer,
  /// so few are open at a time; and one node that is silent holds up nobody but itself.
  void ask_to_let_go(const caf::actor_addr& user);
  void let_go(caf::actor_id which, const caf::actor_addr& user, const caf::error& why);
  void users_gone();
  void ask_to_end(const instance& one);
  void overdue(caf::actor_id which);

  /// What one node is to let go of; and how many such requests are open.
  struct letting_go {
    std::deque<caf::actor_id> next;
    std::size_t asked = 0;
  };

  net::logger log_;
  net::parking_unit* unit_;
  const hand_over_patience patience_;
  caf::actor agent_;
  std::map<caf::actor_id, instance> instances_;
  std::map<life, caf::actor_id> by_name_;
  /// Of those that were started again: their actor's number, and what the agent knows them by.
  std::map<caf::actor_id, caf::actor_id> later_ids_;
  /// Orders that are not carried out yet, and those among them that no starter has.
  std::set<life> ordered_;
  std::deque<registry::start_singleton> orders_;
  std::vector<worker> starters_;
  net::log_limiter no_thread_;
  clock::time_point no_thread_until_{};
  std::uint64_t made_ = 0;
  std::uint64_t made_before_ = 0;
  bool looking_ = false;
  /// Those who are watched: everybody who got a handle, and when each last let go of one.
  std::map<caf::actor_addr, clock::time_point> users_;
  /// Those that have ended, or whose link has. All are handled at once, behind what is urgent.
  std::set<caf::actor_addr> gone_;
  std::map<caf::actor_addr, letting_go> holding_;
};

} // namespace paxtor::actors

PAXTOR_MESSAGE_TYPE(paxtor::actors::made_singleton)
