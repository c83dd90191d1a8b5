#include "actors/testing/simulated_node.hpp"

#include <atomic>
#include <random>
#include <thread>
#include <utility>

#include <caf/actor_registry.hpp>
#include <caf/send.hpp>

#include "actors/api/module.hpp"
#include "actors/durable/durable_types.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/storage/memory_store.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

using testing::failure;

bool poll_until(std::chrono::milliseconds timeout, const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!condition()) {
    if (std::chrono::steady_clock::now() >= deadline)
      return false;
    std::this_thread::sleep_for(std::chrono::milliseconds{2});
  }
  return true;
}

struct simulated_node::run {
  enum class phase : std::uint8_t { prepared, running, ending, ended };

  /// Shared with callbacks on the node's threads.
  struct counters {
    std::atomic<bool> watchdog_fired = false;
    std::atomic<std::size_t> adopted_alive = 0;
  };

  std::unique_ptr<caf::actor_system_config> config;
  std::unique_ptr<caf::actor_system> system;
  plan settings;
  std::shared_ptr<node> joined;
  cluster api;
  std::vector<caf::strong_actor_ptr> adopted;
  std::shared_ptr<counters> shared = std::make_shared<counters>();
  phase at = phase::prepared;
  ending ended_by = ending::crash;
};

simulated_node::simulated_node(node_options defaults, const testing::cluster_options& options)
    : defaults_(std::move(defaults)),
      options_(options),
      store_(std::make_shared<storage::memory_store>(
        generator{std::random_device{}()}.make_id<voter_id>())) {}

simulated_node::~simulated_node() {
  const net::logger log{name()};
  try {
    if (needs_end())
      end(ending::crash);
  } catch (const std::exception& error) {
    log.error("the test kit leaks this node's actor system", {{"why", error.what()}});
    // Destroying it would wait for ever.
    [[maybe_unused]] const auto* leaked = runs_.back().release();
    runs_.pop_back();
  }
  for (const auto& past : runs_) {
    const auto& registry = past->system->registry();
    if (poll_until(options_.timeout, [&registry] { return registry.running() == 0; }))
      continue;
    log.error("actors outlive the test cluster: start them with test_node::spawn, or end them",
              {{"actors", registry.running()}});
    past->system->await_actors_before_shutdown(false);
  }
}

bool simulated_node::running() const {
  return !runs_.empty() && runs_.back()->at == run::phase::running;
}

bool simulated_node::needs_end() const {
  return running() || (!runs_.empty() && runs_.back()->at == run::phase::ending);
}

bool simulated_node::watchdog_fired() const {
  return !runs_.empty() && runs_.back()->shared->watchdog_fired;
}

std::string simulated_node::describe_state() const {
  if (runs_.empty() || runs_.back()->at == run::phase::prepared)
    return name() + " has not joined";
  const auto& last = *runs_.back();
  const std::string watchdog = watchdog_fired() ? ", and its watchdog has fired" : "";
  if (!running())
    return name() + (last.ended_by == ending::crash ? " has crashed" : " has stopped") + watchdog;
  const auto status = last.api.status();
  if (!status.joined)
    return name() + " has left the cluster" + watchdog;
  return name() + (status.lease.valid ? " runs" : " has no lease (" + status.problem + ")")
         + watchdog;
}

void simulated_node::require_running() const {
  if (!running())
    throw failure{"node " + describe_state() + ": restart it first"};
}

auto simulated_node::current() const -> run& {
  require_running();
  return *runs_.back();
}

caf::actor_system& simulated_node::system() const {
  return *current().system;
}

cluster& simulated_node::api() const {
  return current().api;
}

void simulated_node::kill_at_end(const caf::strong_actor_ptr& actor) {
  auto& now = current();
  now.adopted.push_back(actor);
  ++now.shared->adopted_alive;
  actor->get()->attach_functor([shared = now.shared] { --shared->adopted_alive; });
}

void simulated_node::report_proof(const registry::certify_end& proof) const {
  if (const auto agent = current().joined->agent())
    caf::anon_send(agent, proof);
}

void simulated_node::on_time_moved() const {
  current().joined->on_time_moved();
}

node_options simulated_node::configure(caf::actor_system_config& config) const {
  load(config);
  actors::verify_all_saves(config);
  // CAF's default is a thread for each core, in each node.
  const auto threads = net::option_prefix + "scheduler.max-threads";
  config.set(threads, caf::get_or(caf::content(config), threads, std::size_t{2}));
  auto chosen = defaults_;
  if (options_.configure)
    options_.configure(config, chosen);
  if (chosen.name != defaults_.name || chosen.voters != defaults_.voters
      || chosen.listen != defaults_.listen || chosen.advertise != defaults_.advertise
      || chosen.first_start != defaults_.first_start || chosen.guardian != defaults_.guardian)
    throw failure{"node " + name()
                  + ": `configure` must not change name, voters, listen, advertise, first_start or "
                    "guardian, because the test kit sets them"};
  if (const auto http = net::parse_endpoint(chosen.http); http && !net::is_loopback(http->host))
    throw failure{"node " + name() + ": the test kit uses only loopback: set http to 127.0.0.1:0"};
  if (const auto health = net::parse_endpoint(chosen.health);
      health && !net::is_loopback(health->host))
    throw failure{"node " + name() + ": the test kit uses only loopback: set health to 127.0.0.1"};
  chosen.memory = chosen.data_dir.empty();
  return chosen;
}

void simulated_node::prepare(simulated_process process) {
  auto next = std::make_unique<run>();
  next->config =
    options_.make_config ? options_.make_config() : std::make_unique<caf::actor_system_config>();
  if (!next->config)
    throw failure{"`make_config` returned null: it must return a new config each time"};
  auto settings = make_plan(configure(*next->config));
  if (!settings)
    throw failure{"node " + name() + " has invalid options: " + describe(settings.error())};
  process.secret = make_secret();
  process.store = store_;
  process.on_watchdog = [shared = next->shared, log = net::logger{name()}] {
    shared->watchdog_fired = true;
    log.error("the lease has expired, but lock owners or singletons are still running: outside the "
              "test kit, the watchdog would end the process now");
  };
  next->settings = std::move(*settings);
  next->settings.simulated = std::make_shared<const simulated_process>(std::move(process));
  next->system = std::make_unique<caf::actor_system>(*next->config);
  runs_.push_back(std::move(next));
}

void simulated_node::join() {
  auto& next = *runs_.back();
  auto joined = module::of(*next.system)->join(next.settings);
  if (!joined)
    throw failure{"node " + name() + " cannot join: " + describe(joined.error())};
  next.joined = std::move(*joined);
  next.api = cluster{next.joined};
  next.at = run::phase::running;
}

registry::certify_end simulated_node::end(ending how) {
  auto& last = *runs_.back();
  last.at = run::phase::ending;
  last.ended_by = how;
  const auto timeout = options_.timeout;
  // An owner that is too slow is reported below.
  const bool in_time = how == ending::crash || last.joined->leave_and_wait(timeout);
  if (!last.joined->cut_off(timeout))
    throw failure{"node " + name() + " could not close its links in " + duration_text(timeout)};
  for (const auto& actor : std::exchange(last.adopted, {}))
    net::kill(actor);
  // A crash delivers no last messages.
  last.joined->leave_now();
  if (!in_time || !last.joined->leave_and_wait(timeout)
      || !poll_until(timeout, [&last] { return last.shared->adopted_alive == 0; }))
    throw failure{"an actor of node " + name() + " has not ended after " + duration_text(timeout)
                  + ": the test kit cannot kill a handler that blocks, or a scoped_actor that "
                    "holds a lock; end it first"};
  // This also closes the HTTP server, and frees the data directory.
  module::of(*last.system)->stop_node();
  last.at = run::phase::ended;
  registry::certify_end proof;
  proof.node = last.joined->id();
  proof.secret = last.settings.simulated->secret;
  // R9 reads the signal: a test that ends node after node causes no quarantine.
  proof.detail =
    how == ending::crash ? "crashed by the test (SIGKILL)" : "stopped by the test (SIGTERM)";
  return proof;
}

} // namespace paxtor::actors
