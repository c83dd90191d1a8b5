#include "actors/testing/simulated_cluster.hpp"

#include <algorithm>
#include <cerrno>
#include <future>
#include <utility>

#include <netinet/in.h>
#include <sys/socket.h>

#include <paxtor/admin.hpp>

#include "libpaxtor/base/text.hpp"
#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::actors {

using testing::failure;
using testing::test_node;

namespace {

net::channel reserve_loopback_port() {
  net::channel socket{net::open_socket(AF_INET)};
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (socket.fd() < 0
      || ::bind(socket.fd(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0)
    throw failure{"the test kit cannot get a port on 127.0.0.1: " + net::errno_text(errno)};
  return socket;
}

constexpr char any_loopback_port[] = "127.0.0.1:0";

} // namespace

simulated_cluster::simulated_cluster(testing::cluster_options options)
    : options_(std::move(options)) {
  if (options_.voters == 0 || options_.voters > paxos::max_voters)
    throw failure{"a test cluster needs 1 to " + std::to_string(paxos::max_voters) + " voters, not "
                  + std::to_string(options_.voters)};
  if (options_.timeout.count() <= 0)
    throw failure{"the timeout of a test cluster must be positive"};
  std::vector<std::string> addresses;
  for (std::size_t i = 1; i <= options_.voters; ++i) {
    const auto fd = reserved_ports_.emplace_back(reserve_loopback_port()).fd();
    addresses.push_back("127.0.0.1:" + std::to_string(net::local_address(fd).port()));
    voter_names_.push_back("v" + std::to_string(i));
    voter_addresses_.push_back(voter_names_.back() + "=" + addresses.back());
  }
  for (std::size_t i = 0; i < options_.voters; ++i)
    add(voter_names_[i], addresses[i]);
  for (std::size_t i = 1; i <= options_.nodes; ++i)
    add("n" + std::to_string(i), any_loopback_port);
  restart_stopped();
}

simulated_node& simulated_cluster::add(const std::string& name, const std::string& listen) {
  node_options defaults;
  defaults.name = name;
  defaults.listen = listen;
  defaults.voters = voter_addresses_;
  // Fail-over goes by proofs. So a lease need never end, not even on a slow machine.
  defaults.ttl = std::chrono::duration_cast<std::chrono::milliseconds>(session::max_ttl);
  defaults.join_timeout = options_.timeout;
  defaults.guardian = false;
  defaults.log_level = "error";
  defaults.first_start = true;
  auto added = std::make_unique<simulated_node>(std::move(defaults), options_);
  std::unique_ptr<test_node> handle{new test_node{*this, *added}};
  members_.push_back({std::move(added), std::move(handle)});
  return *members_.back().node;
}

test_node& simulated_cluster::node(const std::string& name) const {
  std::vector<std::string> names;
  for (const auto& each : members_) {
    if (each.node->name() == name)
      return *each.handle;
    names.push_back(each.node->name());
  }
  throw failure{"the test cluster has no node '" + name + "'; it has " + join_text(names, ", ")};
}

std::vector<test_node*> simulated_cluster::nodes() const {
  std::vector<test_node*> result;
  result.reserve(members_.size());
  for (const auto& each : members_)
    result.push_back(each.handle.get());
  return result;
}

test_node& simulated_cluster::add_node(const std::string& name) {
  if (name.empty() || std::any_of(members_.begin(), members_.end(), [&name](const member& each) {
        return each.node->name() == name;
      }))
    throw failure{"cannot add the node '" + name + "': choose a name that no other node has"};
  require_majority("add the node " + name);
  auto& added = add(name, any_loopback_port);
  try {
    start({&added});
  } catch (...) {
    // Else `restart_stopped` would try it again.
    if (!added.running())
      members_.pop_back();
    throw;
  }
  return node(name);
}

// -- starts and ends ------------------------------------------------------------------------------

void simulated_cluster::start(const std::vector<simulated_node*>& targets) {
  for (auto* target : targets)
    if (target->needs_end())
      end(*target, simulated_node::ending::stop);
  simulated_process process;
  process.clock = clock_;
  process.proofs = unsettled_proofs();
  process.proof_settled = [proofs = proofs_](node_id ended) {
    const std::lock_guard guard{proofs->mutex};
    proofs->by_node.erase(ended);
  };
  for (auto* target : targets)
    target->prepare(process);
  std::vector<std::future<void>> joins;
  joins.reserve(targets.size());
  for (auto* target : targets)
    joins.push_back(std::async(std::launch::async, [target] { target->join(); }));
  for (auto& join : joins)
    join.get();
  if (options_.on_start)
    for (const auto* target : targets)
      options_.on_start(node(target->name()));
}

void simulated_cluster::restart(simulated_node& target) {
  require_majority("restart node " + target.name() + " alone", target.name());
  start({&target});
}

void simulated_cluster::restart_stopped() {
  std::vector<simulated_node*> stopped;
  for (const auto& each : members_)
    if (!each.node->running())
      stopped.push_back(each.node.get());
  start(stopped);
}

void simulated_cluster::end(simulated_node& target, simulated_node::ending how) {
  const bool fired_before = target.watchdog_fired();
  const auto proof = target.end(how);
  {
    const std::lock_guard guard{proofs_->mutex};
    proofs_->by_node.emplace(proof.node, proof);
  }
  // Without a majority, the nodes that restore it bring the proofs.
  if (has_majority()) {
    for (const auto& unsettled : unsettled_proofs())
      any_joined()->report_proof(unsettled);
    wait_until("the cluster has accepted the end of node " + target.name(),
               [this] { return unsettled_proofs().empty(); });
  }
  if (!fired_before && target.watchdog_fired())
    throw failure{"the lease of node " + target.name()
                  + " expired while the test kit waited for one of its handlers to return, so two "
                    "owners may have overlapped: choose a longer ttl"};
}

std::vector<registry::certify_end> simulated_cluster::unsettled_proofs() const {
  const std::lock_guard guard{proofs_->mutex};
  std::vector<registry::certify_end> result;
  result.reserve(proofs_->by_node.size());
  for (const auto& [ended, proof] : proofs_->by_node)
    result.push_back(proof);
  return result;
}

// -- requests to the cluster ----------------------------------------------------------------------

simulated_node* simulated_cluster::any_joined() const {
  for (const auto& each : members_)
    if (each.node->running() && each.node->api().status().joined)
      return each.node.get();
  return nullptr;
}

bool simulated_cluster::has_majority(const std::string& starting) {
  const auto* witness = any_joined();
  if (witness == nullptr && starting.empty())
    return false;
  if (witness != nullptr)
    if (auto names = witness->api().status().voters; !names.empty())
      voter_names_ = std::move(names);
  std::size_t up = 0;
  for (const auto& each : members_)
    if (each.node->running() || each.node->name() == starting)
      up += std::count(voter_names_.begin(), voter_names_.end(), each.node->name());
  return up > voter_names_.size() / 2;
}

void simulated_cluster::require_majority(const std::string& action, const std::string& starting) {
  if (!has_majority(starting))
    throw failure{"cannot " + action + " while a majority of the voters is down: call "
                  + "restart_stopped() first; " + describe_nodes()};
}

template <class Answer, class Call>
Answer simulated_cluster::ask(const std::string& action, const Call& call,
                              const simulated_node* from) {
  require_majority(action);
  const auto& asker = from != nullptr ? *from : *any_joined();
  const caf::scoped_actor self{asker.system(), true};
  Answer result;
  caf::error error;
  call(asker.api(), self)
    .receive([&result](const Answer& answer) { result = answer; },
             [&error](const caf::error& reason) { error = reason; });
  if (error)
    throw failure{"cannot " + action + ": " + describe(error) + "; " + describe_nodes()};
  return result;
}

void simulated_cluster::drain(const simulated_node& target) {
  target.require_running();
  const auto action = "drain node " + target.name();
  const auto call = [&](const cluster& api, const auto& self) {
    return admin{api}.drain(self, target.name(), {.deadline = timeout()});
  };
  drain_report report;
  const auto settled = poll_until(timeout(), [&] {
    // With TLS, only an operator may drain another node.
    report = ask<drain_report>(action, call, &target);
    return report.singletons == report.staying;
  });
  if (report.lost > 0)
    throw failure{"cannot " + action + " without loss: " + report.losses.front().name + ": "
                  + report.losses.front().error};
  if (report.singletons == 0)
    return;
  std::vector<std::string> names;
  names.reserve(report.left.size());
  for (const auto& singleton : report.left)
    names.push_back(singleton.name + " (" + singleton.type + ")");
  throw failure{"cannot " + action + ": " + join_text(names, ", ")
                + (settled ? " has no other host: add a node with its type and labels"
                           : " did not move within " + duration_text(timeout())
                               + ": a singleton must quit when it gets the exit message")};
}

test_node* simulated_cluster::find_host(const key& singleton) {
  const auto report =
    ask<lock_report>("look up " + singleton.text(), [&](const cluster& api, const auto& self) {
      return api.why(self, singleton, {.deadline = timeout()});
    });
  if (!report.singleton || report.singleton->state != singleton_state::running)
    return nullptr;
  // The cluster lists a dead host until it has the proof of its end.
  auto& host = node(report.singleton->node);
  return host.running() && host.cluster().status().node_id == report.singleton->node_id ? &host
                                                                                        : nullptr;
}

test_node& simulated_cluster::leader() {
  const auto report = ask<voter_set>("find the leader", [&](const cluster& api, const auto& self) {
    return api.voters(self, {.deadline = timeout()});
  });
  for (const auto& voter : report.voters)
    if (voter.leads)
      return node(voter.node);
  throw failure{"the leader has just been removed from the voters: ask again"};
}

wall_time simulated_cluster::now() const {
  return wall_time{std::chrono::milliseconds{clock_->now_ms()}};
}

void simulated_cluster::advance_time(std::chrono::milliseconds by) {
  constexpr wall_time latest = std::chrono::sys_days{std::chrono::year{2200} / 1 / 1};
  if (by.count() < 0 || by > latest - now())
    throw failure{"the time of a test cluster can only move forward, and up to the year 2200"};
  clock_->advance(static_cast<std::uint64_t>(by.count()));
  for (const auto& each : members_)
    if (each.node->running())
      each.node->on_time_moved();
}

void simulated_cluster::wait_for_alarms() {
  const auto due = now();
  wait_until("all due alarms have run (each needs a host, and a handler that does not throw)", [&] {
    const auto counts =
      ask<cluster_counts>("wait for alarms", [&](const cluster& api, const auto& self) {
        return api.counts(self, {.deadline = timeout()});
      });
    return !counts.next_alarm || *counts.next_alarm > due;
  });
}

void simulated_cluster::wait_until(const std::string& description,
                                   const std::function<bool()>& condition) const {
  if (!poll_until(timeout(), condition))
    throw failure{"timed out after " + duration_text(timeout()) + " waiting until " + description
                  + "; " + describe_nodes()};
}

std::string simulated_cluster::describe_nodes() const {
  std::vector<std::string> states;
  states.reserve(members_.size());
  for (const auto& each : members_)
    states.push_back(each.node->describe_state());
  return "nodes: " + join_text(states, ", ");
}

} // namespace paxtor::actors
