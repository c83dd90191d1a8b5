#pragma once

/// \file
/// The cluster of the test kit. <paxtor/testing.hpp> describes the calls of the same names.

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <paxtor/testing.hpp>

#include "actors/testing/simulated_node.hpp"
#include "net/transport/channel.hpp"

namespace paxtor::actors {

/// Errors are thrown as testing::failure.
class simulated_cluster {
public:
  explicit simulated_cluster(testing::cluster_options options);

  [[nodiscard]] std::chrono::milliseconds timeout() const { return options_.timeout; }
  [[nodiscard]] testing::test_node& node(const std::string& name) const;
  [[nodiscard]] std::vector<testing::test_node*> nodes() const;
  testing::test_node& add_node(const std::string& name);

  void end(simulated_node& target, simulated_node::ending how);
  void drain(const simulated_node& target);
  void restart(simulated_node& target);
  void restart_stopped();

  [[nodiscard]] testing::test_node* find_host(const key& singleton);
  [[nodiscard]] testing::test_node& leader();
  [[nodiscard]] wall_time now() const;
  void advance_time(std::chrono::milliseconds by);
  void wait_for_alarms();
  void wait_until(const std::string& description, const std::function<bool()>& condition) const;

private:
  struct member {
    std::unique_ptr<simulated_node> node;
    std::unique_ptr<testing::test_node> handle;
  };

  /// F4: proofs that the cluster has not accepted yet. The nodes' agents erase them.
  struct open_proofs {
    std::mutex mutex;
    std::map<node_id, registry::certify_end> by_node;
  };

  simulated_node& add(const std::string& name, const std::string& listen);
  /// Starts the nodes side by side, because voters wait for each other.
  void start(const std::vector<simulated_node*>& targets);
  [[nodiscard]] std::vector<registry::certify_end> unsettled_proofs() const;

  /// A node that can carry a request to the leader; null if there is none.
  [[nodiscard]] simulated_node* any_joined() const;
  /// Whether a majority of the voters runs, if the node named `starting` does.
  [[nodiscard]] bool has_majority(const std::string& starting = {});
  void require_majority(const std::string& action, const std::string& starting = {});
  /// Makes the request `call(cluster, self)` on `from`, or else on any node. Returns its answer.
  template <class Answer, class Call>
  Answer ask(const std::string& action, const Call& call, const simulated_node* from = nullptr);
  [[nodiscard]] std::string describe_nodes() const;

  const testing::cluster_options options_;
  /// Bound, but not listening: no other process gets a voter's port, even while the voter is down.
  std::vector<net::channel> reserved_ports_;
  /// The option `voters` of all nodes.
  std::vector<std::string> voter_addresses_;
  /// As last seen: a test may change the voters through `admin`.
  std::vector<std::string> voter_names_;
  std::shared_ptr<open_proofs> proofs_ = std::make_shared<open_proofs>();
  std::shared_ptr<time_of_day> clock_ = std::make_shared<time_of_day>();
  std::vector<member> members_;
};

} // namespace paxtor::actors
