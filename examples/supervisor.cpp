/// \file
/// A singleton supervises the worker that owns a device, and a subscriber follows it through a
/// drain and a crash. The test kit runs the nodes in this process.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>

#include <caf/all.hpp>
#include <paxtor/subscription.hpp>
#include <paxtor/testing.hpp>

using namespace std::chrono_literals;

namespace {

/// Stands for a serial port, which only one actor may have open.
struct device {
  static inline std::atomic<int> users = 0;
  static inline std::atomic<bool> was_shared = false;

  device() {
    if (++users > 1)
      was_shared = true;
  }
  ~device() { --users; }
};

/// The device is its state, so CAF closes it when the worker ends.
caf::behavior poller(caf::stateful_actor<device>* self, const caf::actor& parent) {
  return {[self, parent](caf::tick_atom) {
    self->send(parent, caf::put_atom_v, paxtor::singleton_context::of(self).token());
    self->delayed_send(self, 20ms, caf::tick_atom_v);
  }};
}

caf::behavior supervisor(caf::event_based_actor* self) {
  // The link passes a failure of the worker on, and `restart_on_failure` then restarts both.
  const auto worker = self->spawn<caf::linked>(poller, caf::actor{self});
  paxtor::adopt(self, worker); // It ends with self, and before the next instance starts.
  self->send(worker, caf::tick_atom_v);
  const auto readers = std::make_shared<paxtor::subscribers>();
  return {
    [readers](caf::subscribe_atom, const caf::actor& reader) { readers->add(reader); },
    [readers](caf::put_atom, std::uint64_t reading) { readers->publish(reading); },
  };
}

std::atomic<std::uint64_t> last_reading = 0;

caf::behavior subscriber(caf::event_based_actor* self) {
  const auto cluster = paxtor::cluster::of(self->system());
  const auto meter = cluster.name("meter", "supervisor", {}, {.restart_on_failure = true});
  paxtor::subscribe(self, meter); // It subscribes again at each new instance.
  return {[](std::uint64_t reading) { last_reading = reading; }};
}

} // namespace

int main() {
  const auto configure = [](caf::actor_system_config& config, paxtor::node_options& options) {
    if (options.name != "n4")
      paxtor::add_actor_type(config, "supervisor", supervisor);
  };
  paxtor::testing::test_cluster nodes{{.nodes = 4, .configure = configure}};
  std::uint64_t token = 0;
  const auto await_next_instance = [&] {
    nodes.wait_until("a new instance sends readings", [&] { return last_reading > token; });
    token = last_reading;
    std::cout << nodes.host_of("meter").name() << " polls with token " << token << '\n';
  };
  nodes.node("n4").spawn(subscriber);
  await_next_instance();
  nodes.host_of("meter").drain();
  await_next_instance();
  nodes.host_of("meter").crash();
  await_next_instance();
  return device::was_shared ? 1 : 0;
}
