#include "net/caf/remoting/wire_flush.hpp"

#include <caf/send.hpp>

#include "net/caf/remoting/broker.hpp"

namespace paxtor::net {

bool flush_wires(caf::actor_system& sys, std::chrono::steady_clock::time_point until) {
  const auto io_broker = broker_of(sys);
  if (!io_broker)
    return true;
  const flush_order order{std::make_shared<std::promise<bool>>()};
  auto outcome = order.is_confirmed->get_future();
  caf::anon_send(io_broker, order);
  return outcome.wait_until(until) == std::future_status::ready && outcome.get();
}

} // namespace paxtor::net
