#include "test/bench/kills.hpp"

#include <stdexcept>
#include <thread>
#include <utility>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

std::vector<std::string> flags_of(const failover_options& how) {
  return {"--ttl", how.ttl, "--guardian", how.guardian ? "on" : "off"};
}

std::unique_ptr<client>
join_test_cluster(const test_cluster& nodes, const std::string& ttl,
                  const std::function<void(caf::actor_system_config&)>& add_hosted) {
  node_options options;
  options.name = unique_name("bench");
  options.voters = split(nodes.voters(), ',');
  options.log_level = "off";
  options.guardian = false; // it is not killed
  options.ttl = *parse_duration(ttl);
  if (add_hosted)
    options.listen = "127.0.0.1:0";
  caf::error problem;
  auto result = client::join(options, problem, add_hosted);
  if (!result)
    throw std::runtime_error("cannot join: " + describe(problem));
  return result;
}

std::string leader_of(test_cluster& nodes) {
  const auto deadline = clock::now() + std::chrono::seconds{5};
  while (clock::now() < deadline) {
    for (const auto& member : nodes.members()) {
      const auto answer = member->ask({{"op", "status"}});
      const nlohmann::json::json_pointer leads{"/status/log/proposer/leading"};
      if (answer.contains(leads) && answer[leads] == true)
        return member->name;
    }
    std::this_thread::sleep_for(milliseconds{10});
  }
  throw std::runtime_error("there is no leader");
}

caf::behavior link_of(caf::event_based_actor* self, const std::shared_ptr<lock_chain>& chain) {
  self->attach_functor([chain](const caf::error&) {
    if (chain->stopping)
      chain->running = false;
    else
      chain->node.system().spawn(link_of, chain);
  });
  const auto ask = [=] {
    const auto asked = clock::now();
    chain->api.lock(self, chain->what)
      .then(
        [=](const grant&) {
          chain->granted(asked);
          self->quit();
        },
        [=](const caf::error&) { self->quit(); });
  };
  if (chain->rest.count() > 0)
    self->delayed_send(self, chain->rest, ping_atom::value);
  else
    ask();
  return {[=](ping_atom) { ask(); }};
}

lock_probe::lock_probe(client& from, const keys& what, milliseconds rest)
    : record_(std::make_shared<record>()),
      chain_(std::make_shared<lock_chain>(
        from, what,
        [record = record_](clock::time_point asked) {
          const std::lock_guard guard{record->mutex};
          record->last = clock::now();
          record->waits.add(micros(record->last - asked));
        },
        rest)) {
  from.system().spawn(link_of, chain_);
}

lock_probe::~lock_probe() {
  // A chain that no majority answers ends with the client.
  chain_->stopping = true;
  const auto deadline = clock::now() + std::chrono::seconds{5};
  while (chain_->running && clock::now() < deadline)
    std::this_thread::sleep_for(milliseconds{1});
}

samples lock_probe::take() {
  const std::lock_guard guard{record_->mutex};
  auto result = std::exchange(record_->waits, {});
  const auto now = clock::now();
  const auto open = micros(now - std::exchange(record_->last, now));
  if (open > result.percentile(1) + micros(chain_->rest))
    result.add(open);
  return result;
}

bool lock_probe::heard() const {
  const std::lock_guard guard{record_->mutex};
  return record_->waits.count() > 0;
}

caf::behavior keeper(caf::event_based_actor* self, const cluster& api, const nlohmann::json& what,
                     const std::shared_ptr<std::promise<instant>>& granted) {
  api.lock(self, key{what})
    .then([=](const grant&) { granted->set_value({}); },
          [=](const caf::error& err) {
            granted->set_exception(std::make_exception_ptr(std::runtime_error(describe(err))));
            self->quit();
          });
  return {[](ping_atom) {}};
}

} // namespace paxtor::tools
