#include "net/links/hub.hpp"

#include <thread>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>

#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub_actor.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

caf::error check_tls(const tls_files& files) {
  std::string why;
  if (files.empty() || make_tls_context(files, why))
    return {};
  return make_error(errc::cannot_open, why);
}

caf::actor spawn_hub(caf::actor_system& sys, std::shared_ptr<peer_table> peers,
                     hub_options options) {
  std::unique_ptr<certificates> tls;
  if (!options.tls.empty()) {
    std::string why;
    tls = certificates::open(options.tls, why, options.needs);
    if (!tls) {
      log(level::error, why);
      return {};
    }
  }
  const std::weak_ptr<peer_table> table = peers;
  const auto on_dropped = options.on_dropped;
  caf::actor hub = spawn_own_thread<hub_actor>(sys, std::move(peers), std::move(options),
                                               std::move(tls), broker_of(sys));
  const auto link_to = [address = hub.address()](std::uint64_t node, const std::string& where) {
    if (const auto running = caf::actor_cast<caf::actor>(address))
      caf::anon_send(running, link_to_atom::value, node, where);
  };
  const auto find_linked = [table](std::uint64_t node) -> std::optional<linked_member> {
    const auto known = table.lock();
    const auto found = known ? known->find(paxtor::node_id{node}) : std::nullopt;
    if (!found)
      return std::nullopt;
    return linked_member{found->hello.node_name, found->hello.ttl_us};
  };
  if (auto* links = links_module::of(sys))
    links->set_hub([table, link_to, on_dropped, find_linked] {
      const auto known = table.lock();
      if (!known)
        return hub_contact{};
      const auto self = known->self();
      return hub_contact{
        known->member_secrets(), self.node.value, self.endpoint, link_to, on_dropped, find_linked,
        self.node_name};
    });
  return hub;
}

void wait_for_port(const endpoint& where, std::chrono::milliseconds patience) {
  if (where.port == 0 || !is_taken_by_a_call(where))
    return;
  log(level::warn, "another connection of this host has the port: waiting until it ends",
      {{"listen", to_string(where)}, {"at_most_ms", patience.count()}});
  for (constexpr std::chrono::milliseconds pause{100};
       patience >= pause && is_taken_by_a_call(where); patience -= pause)
    std::this_thread::sleep_for(pause);
}

caf::expected<std::uint16_t> listen(const caf::actor& hub, const endpoint& where) {
  auto inside = dynamic_cast<hub_actor*>(caf::actor_cast<caf::abstract_actor*>(hub));
  if (inside == nullptr)
    return make_error(errc::cannot_open, "there is no hub to listen with");
  std::string why;
  if (!inside->open_port(where, why))
    return make_error(errc::cannot_open, why);
  return inside->port();
}

} // namespace paxtor::net
