#include <paxtor/testing.hpp>

#include "actors/testing/simulated_cluster.hpp"
#include "actors/testing/simulated_node.hpp"
#include "net/caf/bytes/named_types.hpp"

namespace paxtor::testing {

void use_release(caf::actor_system_config& config, const std::string& name_space) {
  net::set_release(config, name_space);
}

const std::string& test_node::name() const {
  return node_.name();
}

bool test_node::running() const {
  return node_.running();
}

caf::actor_system& test_node::system() const {
  return node_.system();
}

paxtor::cluster& test_node::cluster() const {
  return node_.api();
}

void test_node::crash() {
  node_.require_running();
  owner_.end(node_, actors::simulated_node::ending::crash);
}

void test_node::stop() {
  node_.require_running();
  owner_.end(node_, actors::simulated_node::ending::stop);
}

void test_node::drain() {
  owner_.drain(node_);
}

void test_node::restart() {
  owner_.restart(node_);
}

bool test_node::watchdog_fired() const {
  return node_.watchdog_fired();
}

std::chrono::milliseconds test_node::timeout() const {
  return owner_.timeout();
}

void test_node::require_own(const caf::strong_actor_ptr& actor) const {
  // Else a message would bypass the links, and no crash would affect it.
  if (!actor || actor->home_system != &system())
    throw failure{"the actor handle is null, belongs to another node, or is from before a restart: "
                  "get it from node "
                  + name() + " again"};
}

void test_node::kill_at_end(const caf::strong_actor_ptr& actor) {
  require_own(actor);
  node_.kill_at_end(actor);
}

test_cluster::test_cluster(cluster_options options)
    : impl_(std::make_unique<actors::simulated_cluster>(std::move(options))) {}

test_cluster::~test_cluster() = default;

test_node& test_cluster::node(const std::string& name) const {
  return impl_->node(name);
}

std::vector<test_node*> test_cluster::nodes() const {
  return impl_->nodes();
}

test_node& test_cluster::add_node(const std::string& name) {
  return impl_->add_node(name);
}

void test_cluster::restart_stopped() {
  impl_->restart_stopped();
}

test_node& test_cluster::host_of(const key& singleton) const {
  test_node* host = nullptr;
  wait_until("the singleton " + singleton.text() + " runs (its first message starts it)", [&] {
    host = find_host(singleton);
    return host != nullptr;
  });
  return *host;
}

test_node* test_cluster::find_host(const key& singleton) const {
  return impl_->find_host(singleton);
}

test_node& test_cluster::leader() const {
  return impl_->leader();
}

wall_time test_cluster::now() const {
  return impl_->now();
}

void test_cluster::advance_time(std::chrono::milliseconds by, bool wait_for_alarms) {
  impl_->advance_time(by);
  if (wait_for_alarms)
    impl_->wait_for_alarms();
}

void test_cluster::wait_until(const std::string& description,
                              const std::function<bool()>& condition) const {
  impl_->wait_until(description, condition);
}

} // namespace paxtor::testing
