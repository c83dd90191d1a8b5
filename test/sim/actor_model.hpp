#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/client/agent.hpp"
#include "test/sim/adopted_actors.hpp"
#include "test/sim/exclusion_checker.hpp"
#include "test/sim/name_user.hpp"
#include "test/sim/observer_model.hpp"
#include "test/sim/script.hpp"
#include "test/sim/sim_context.hpp"
#include "test/sim/singleton_host.hpp"
#include "test/sim/state_keeper.hpp"

namespace paxtor::sim {

class process;
class node_side;

/// The actors of one node: each runs a script (take keys, work, take more, put, ask), owns from the
/// moment its grant reaches it to its end, and ends by itself, by a fence, or with its process.
class actor_model {
public:
  actor_model(sim_context& all, process& home, node_side& node, generator random);

  void start();

  [[nodiscard]] session::name_links& links() { return names_; }
  [[nodiscard]] name_user& names() { return names_; }
  [[nodiscard]] singleton_host& host() { return host_; }
  [[nodiscard]] durable_model& states() { return host_.states(); }

  // -- notices of the agent ---------------------------------------------------------------------
  void completed(session::request_id id, const session::completion& how);
  void start_singleton(const registry::start_singleton& what) { host_.start(what); }
  void hand_over(const registry::hand_over& what) { host_.hand_over(what); }
  void fenced(const session::fence& what);
  void session_over() { host_.session_over(); }
  void observed(const holder_report& report) { observer_.on_report(report); }

  void receive(process_number from, const letter& what);

  /// The process dies at this instant: all ownerships end.
  void process_ended();

  /// Actors that run (singletons not counted).
  [[nodiscard]] std::size_t running() const { return actors_.size() + children_.stopping(); }

  /// Once all faults have ended: what must still happen to singletons and handles. Empty: nothing.
  [[nodiscard]] std::string unsettled_names() const;

  [[nodiscard]] local_actor_id next_actor() { return last_actor_ = last_actor_.next(); }

private:
  struct actor {
    script plan;
    generator random{0};
    std::size_t next = 0;
    session::request_id waits_for;
    std::vector<std::string> owns;
    /// Of its latest acquire.
    std::uint32_t holders = 1;
    /// It called acquire or an owned put: its end is reported.
    bool known_to_agent = false;
    bool dying = false;
    bool is_thread = false;
    /// Of a thread: the owner of each lock that it has asked for, the outermost first.
    std::vector<std::pair<local_actor_id, registry::ownership>> locks;
  };

  /// What a request was about, until it completes.
  struct asked {
    local_actor_id who;
    std::string put_key;
    std::string put_value;
    bool owned = false;
    bool must_exist = false;
    /// A question, as versions names it, and how old its answer may be.
    std::string question;
    index oldest;
  };

  void spawn_later();
  void spawn(generator own);
  void run(local_actor_id id);
  void do_acquire(local_actor_id id, actor& who, const step& what);
  void do_put(local_actor_id id, actor& who, const step& what);
  void do_ask(local_actor_id id, actor& who, const step& what);
  void replied(const asked& about, const registry::report& what);
  void grow_impatient(local_actor_id id, session::request_id request);
  void received(local_actor_id id, session::request_id request, const session::completion& how);
  void granted(local_actor_id id, actor& who, const session::granted& what);
  /// R25: a thread gives up the first key of an exclusive lock.
  void release_first_key(local_actor_id id, actor& who, const session::granted& what);
  void end(local_actor_id id, const char* why);
  void release(local_actor_id owner, registry::ownership kind);
  void await_releases();
  void kill(local_actor_id id);
  void use_name(generator own);
  [[nodiscard]] claimant me(local_actor_id id) const;

  sim_context& all_;
  process& home_;
  node_side& node_;
  generator random_;
  singleton_host host_;
  name_user names_;
  state_keeper keeper_;
  observer_model observer_;
  adopted_actors children_;
  std::uint64_t puts_ = 0;
  local_actor_id last_actor_;
  std::map<local_actor_id, actor> actors_;
  std::map<session::request_id, asked> asked_;
  /// R24: the owners whose release has not returned.
  std::set<local_actor_id> releasing_;
};

} // namespace paxtor::sim
