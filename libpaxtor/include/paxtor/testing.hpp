#pragma once

/// \file
/// A test kit: a whole cluster in the test's process, on loopback, whose nodes a test can crash,
/// drain and restart. It depends on no test framework, reads no PAXTOR_ variable and writes no
/// file. Unlike the rest of Paxtor it reports errors by exceptions, which fail a test in any
/// framework. Create, use and destroy a test cluster on one thread.

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/expected.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/sec.hpp>

#include <paxtor/paxtor.hpp>

namespace paxtor::actors {

class simulated_cluster;
class simulated_node;

} // namespace paxtor::actors

namespace paxtor::testing {

class test_node;

/// Thrown by the kit's calls. Its text says what failed, and what to do.
class failure : public std::runtime_error {
public:
  using std::runtime_error::runtime_error;
};

/// The three functions are optional. They run in this order at every start of every node, voters
/// included, on the test's thread.
struct cluster_options {
  /// The number of voters, named v1, v2 and so on. They keep their log across a restart.
  std::size_t voters = 1;
  /// The number of nodes that do not vote, named n1, n2 and so on.
  std::size_t nodes = 2;
  /// Makes your program's config, with its actor and message types. The kit calls `paxtor::load`
  /// on it, and ignores the paxtor.* options in it.
  std::function<std::unique_ptr<caf::actor_system_config>()> make_config{};
  /// Adjusts one node, which `options.name` names: actor types, labels, the ttl, the log level. It
  /// must leave name, voters, listen, advertise, first_start and guardian as they are.
  std::function<void(caf::actor_system_config& config, node_options& options)> configure{};
  /// Runs when the node has joined, as your `main` would: spawn your service's actors here.
  std::function<void(test_node& node)> on_start{};
  /// The longest time that any call of the kit waits.
  std::chrono::milliseconds timeout{20'000};
};

/// For a test with two releases of a service, each in a namespace of its own. Call it in
/// `configure`. The node then sends and receives the PAXTOR_MESSAGE `name_space::order` as `order`.
void use_release(caf::actor_system_config& config, const std::string& name_space);

/// One node of a test cluster, across all of its restarts. The cluster owns it.
class test_node {
public:
  test_node(const test_node&) = delete;
  test_node& operator=(const test_node&) = delete;

  [[nodiscard]] const std::string& name() const;
  /// False after `crash` or `stop`, until the next restart.
  [[nodiscard]] bool running() const;

  /// The node's actor system and its view of the cluster. A restart makes new ones. The old ones
  /// stay valid as long as the test cluster, but reach nobody. Throws if the node does not run.
  [[nodiscard]] caf::actor_system& system() const;
  [[nodiscard]] paxtor::cluster& cluster() const;

  /// As `system().spawn`. The node keeps a handle, and kills the actor when it crashes or stops.
  template <class Function, class... Args>
  auto spawn(Function function, Args&&... args) {
    return adopt(system().spawn(std::move(function), std::forward<Args>(args)...));
  }

  /// The same for an actor that you have spawned in `system()` yourself. Returns `actor`.
  template <class Handle>
  Handle adopt(Handle actor) {
    kill_at_end(caf::actor_cast<caf::strong_actor_ptr>(actor));
    return actor;
  }

  /// Sends a request from this node, and waits for its answer or error. Throws if `receiver`
  /// belongs to another node, or to this node before its restart.
  template <class Answer, class Handle, class... Args>
  [[nodiscard]] caf::expected<Answer> request(const Handle& receiver, Args&&... args) const {
    require_own(caf::actor_cast<caf::strong_actor_ptr>(receiver));
    const caf::scoped_actor self{system()};
    using target = typename detail::handle_for<Handle, Args...>::type;
    if constexpr (!std::is_same_v<target, Handle>) {
      return request<Answer>(
        caf::actor_cast<target>(caf::actor_cast<caf::strong_actor_ptr>(receiver)),
        std::forward<Args>(args)...);
    } else if constexpr (decltype(detail::check_request<Handle, Args...>())::value) {
#ifdef CAF_VERSION_MAJOR
      return receive<Answer>(self->mail(std::forward<Args>(args)...).request(receiver, timeout()));
#else
      return receive<Answer>(self->request(receiver, timeout(), std::forward<Args>(args)...));
#endif
    } else {
      return receive<Answer>(detail::no_response{});
    }
  }

  /// The same through `cluster::request_once`.
  template <class Answer, class Handle, class... Args>
  [[nodiscard]] caf::expected<Answer> request_once(const Handle& receiver, Args&&... args) const {
    require_own(caf::actor_cast<caf::strong_actor_ptr>(receiver));
    const caf::scoped_actor self{system()};
    return receive<Answer>(
      cluster().request_once(self, receiver, timeout(), std::forward<Args>(args)...));
  }

  /// Ends the node as `kill -9` ends a process with a guardian. Its links close without a word,
  /// and then its singletons, lock owners and adopted actors are killed. Once all have ended, the
  /// cluster gets proof of the death and fails over. The call waits for that proof to be accepted,
  /// unless a majority of the voters is down.
  /// Throws if the node does not run, or if an actor does not end: a handler cannot be interrupted.
  void crash();

  /// Leaves the cluster in good order, as at the end of a program, and kills the adopted actors.
  /// Singletons get their exit messages first. Throws as `crash`.
  void stop();

  /// Moves all singletons to other nodes, as `paxtor drain` does, and waits until none is left. The
  /// node gets no new ones until it restarts. Throws if a singleton has no other host.
  void drain();

  /// Starts the node in a new actor system, and waits until it has joined. It stops a running node
  /// first. Throws if a majority of the voters would still be down: see `restart_stopped`.
  void restart();

  /// Whether the watchdog would have ended the process since the node's last start: an owner or a
  /// singleton outlived its lease, so it may have overlapped with the next one.
  [[nodiscard]] bool watchdog_fired() const;

private:
  friend class actors::simulated_cluster;

  test_node(actors::simulated_cluster& owner, actors::simulated_node& node)
      : owner_(owner), node_(node) {}

  template <class Answer, class Response>
  [[nodiscard]] static caf::expected<Answer> receive(Response&& response) {
    caf::expected<Answer> result{caf::make_error(caf::sec::request_timeout)};
    const auto on_error = [&result](caf::error& error) { result = std::move(error); };
    if constexpr (std::is_void_v<Answer>)
      std::forward<Response>(response).receive([&result] { result = caf::expected<void>{}; },
                                               on_error);
    else
      std::forward<Response>(response).receive(
        [&result](Answer& answer) { result = std::move(answer); }, on_error);
    return result;
  }

  [[nodiscard]] std::chrono::milliseconds timeout() const;
  void require_own(const caf::strong_actor_ptr& actor) const;
  void kill_at_end(const caf::strong_actor_ptr& actor);

  actors::simulated_cluster& owner_;
  actors::simulated_node& node_;
};

/// Owns the nodes and their actor systems. Declare it before all actor handles and scoped actors,
/// so that it outlives them.
class test_cluster {
public:
  /// Starts all voters and nodes, and waits until they have joined. Throws if one cannot.
  explicit test_cluster(cluster_options options = {});
  ~test_cluster();
  test_cluster(const test_cluster&) = delete;
  test_cluster& operator=(const test_cluster&) = delete;

  /// Throws if no node has this name.
  [[nodiscard]] test_node& node(const std::string& name) const;
  /// All nodes, also those that do not run: first the voters, then the others.
  [[nodiscard]] std::vector<test_node*> nodes() const;

  /// Starts one more node that does not vote. Throws if the name is taken.
  test_node& add_node(const std::string& name);

  /// Restarts all crashed and stopped nodes together, as voters must after a lost majority.
  void restart_stopped();

  /// Waits until the singleton runs, and returns its host. It does not start the singleton. Like
  /// the next two calls, it throws at once if a majority of the voters is down.
  [[nodiscard]] test_node& host_of(const key& singleton) const;
  /// The singleton's host, or null if the singleton does not run now.
  [[nodiscard]] test_node* find_host(const key& singleton) const;
  /// Waits until a voter leads, and returns it.
  [[nodiscard]] test_node& leader() const;

  /// The time of day of all nodes, as `durable<T>::now` tells it.
  [[nodiscard]] wall_time now() const;
  /// Moves that time forward, for alarms and idempotency keys. Leases, idle timeouts and CAF's
  /// timers do not notice. With `wait_for_alarms`, it returns when all alarms that are due by then
  /// have run and their changes are saved, and throws if one is still due at the timeout.
  void advance_time(std::chrono::milliseconds by, bool wait_for_alarms = true);

  /// Calls `condition` until it is true. At the timeout it throws, with `description` and the state
  /// of each node in the text.
  void wait_until(const std::string& description, const std::function<bool()>& condition) const;

private:
  std::unique_ptr<actors::simulated_cluster> impl_;
};

} // namespace paxtor::testing
