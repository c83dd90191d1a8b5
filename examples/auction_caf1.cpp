/// \file
/// Live auctions for CAF 1.x. Each lot is a durable singleton. A WebSocket client of ws://HOST/LOT
/// sends bids as numbers, and gets the highest bid whenever that changes.
///
/// Alone, as host and gateway: auction_caf1 --paxtor.alone --paxtor.data-dir=data --port=8080

#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>

#include <caf/actor_from_state.hpp>
#include <caf/all.hpp>
#include <caf/flow/multicaster.hpp>
#include <caf/net/acceptor_resource.hpp>
#include <caf/net/middleman.hpp>
#include <caf/net/web_socket/frame.hpp>
#include <caf/net/web_socket/with.hpp>
#include <caf/scheduled_actor/flow.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>
#include <paxtor/subscription.hpp>

namespace {

using namespace std::literals;
namespace ws = caf::net::web_socket;
using connection = caf::net::accept_event<ws::frame, std::string>;

struct lot_state {
  explicit lot_state(paxtor::durable<std::int64_t>* actor) : self(actor) {}

  caf::behavior make_behavior() {
    self->set_fallback([](const caf::message& unknown) {
      std::cerr << "unknown message: " << to_string(unknown) << '\n';
    });
    return {
      // Both send after the save: a client must not see a bid that a crash could undo.
      [this](caf::subscribe_atom, const caf::actor& reader) {
        self->after_save([this, reader, price = self->state()] { readers.add(reader, price); });
      },
      [this](caf::put_atom, std::int64_t bid) {
        if (bid <= self->state())
          return;
        self->edit() = bid;
        self->after_save([this, bid] { readers.publish(bid); });
      },
    };
  }

  paxtor::durable<std::int64_t>* self;
  paxtor::subscribers readers;
};

/// One for each WebSocket connection, and it ends with that.
struct client_state {
  client_state(caf::event_based_actor* actor, const connection& client) : self(actor) {
    auto [from_client, to_client, path] = client.data();
    const auto idle = caf::get_or(self->config(), "idle", caf::timespan{2min});
    lot = cluster.name("lot" + path, "lot", {},
                       {.idle_timeout = std::chrono::ceil<std::chrono::milliseconds>(idle)});
    from_client.observe_on(self)
      .do_finally([actor] { actor->schedule_fn([actor] { actor->quit(); }); })
      .for_each([this](const ws::frame& frame) { bid(frame.is_text() ? frame.as_text() : ""); });
    frames.as_observable().subscribe(to_client);
  }

  caf::behavior make_behavior() {
    paxtor::subscribe(self, lot);
    return {[this](std::int64_t price) {
      if (price > shown) { // Each renewal repeats the state.
        shown = price;
        show(std::to_string(price));
      }
    }};
  }

  /// Disconnects a client that falls far behind. In CAF 1.1, `on_backpressure_buffer` behind a
  /// multicaster would crash when this actor quits.
  void show(std::string_view text) {
    frames.push(ws::frame{text});
    if (frames.buffered() > 100)
      self->schedule_fn([actor = self] { actor->quit(); });
  }

  void bid(std::string_view text) {
    std::int64_t amount = 0;
    const auto* const end = text.data() + text.size();
    if (std::from_chars(text.data(), end, amount).ptr != end || amount <= 0) {
      show("error: send a positive number");
      return;
    }
    cluster.request_once(self, lot, 60s, caf::put_atom_v, amount)
      .then([] {}, [this](const caf::error& error) { show("error: " + paxtor::describe(error)); });
  }

  caf::event_based_actor* self;
  paxtor::cluster cluster = paxtor::cluster::of(self->system());
  caf::flow::multicaster<ws::frame> frames{self};
  caf::actor lot;
  std::int64_t shown = -1;
};

void gateway(caf::event_based_actor* self,
             const caf::net::acceptor_resource<ws::frame, std::string>& clients) {
  clients.observe_on(self).for_each(
    [self](const connection& client) { self->spawn(caf::actor_from_state<client_state>, client); });
}

struct config : caf::actor_system_config {
  config() {
    opt_group{custom_options_, "global"}
      .add<std::uint16_t>("port", "serve WebSocket clients on this port of loopback")
      .add<caf::timespan>("idle", "passivate a lot after this time without a message");
    paxtor::load(*this);
    paxtor::add_durable_type(*this, "lot", paxtor::durable_class<lot_state, std::int64_t>{});
  }
};

int caf_main(caf::actor_system& system, const config& cfg) {
  const auto cluster = paxtor::join(system, cfg);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return EXIT_FAILURE;
  }
  if (const auto port = caf::get_as<std::uint16_t>(cfg, "port")) {
    const auto server =
      ws::with(system)
        .accept(*port, "127.0.0.1")
        .on_request([](ws::acceptor<std::string>& request) {
          request.accept(std::string{request.header().path()});
        })
        .start([&system](const auto& clients) { system.spawn(gateway, clients); });
    if (!server) {
      std::cerr << "cannot listen on port " << *port << ": " << to_string(server.error()) << '\n';
      cluster->leave();
      return EXIT_FAILURE;
    }
  }
  std::cout << "ready" << std::endl;
  cluster->serve();
  return EXIT_SUCCESS;
}

} // namespace

CAF_MAIN(caf::net::middleman)
