#include "actors/node/late_overflow.hpp"

#include <cstdint>

#include <caf/actor_cast.hpp>
#include <caf/scoped_actor.hpp>

#include "net/links/hub.hpp"

namespace paxtor::actors {

std::string late_overflow(const node& asker, node_id host, const std::string& endpoint,
                          std::chrono::steady_clock::time_point began) {
  constexpr std::chrono::seconds patience{3};
  const auto hub = asker.hub();
  if (!hub)
    return {};
  const caf::scoped_actor self{hub->home_system(), true};
  if (host != asker.id())
    self->request(hub, patience, net::link_to_atom::value, host.value, endpoint)
      .receive([](const std::string&) {}, [](const caf::error&) {});
  const auto linked = asker.numbers().peers.host_of(host);
  std::string loss;
  const auto span =
    std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
  if (linked)
    self
      ->request(caf::actor_cast<caf::actor>(linked), patience, overflow_atom::value,
                std::int64_t{span.count()})
      .receive([&loss](const std::string& text) { loss = text; }, [](const caf::error&) {});
  return loss;
}

} // namespace paxtor::actors
