#include "actors/roles/role_actor.hpp"

#include <algorithm>
#include <exception>
#include <utility>

#include "actors/roles/durable/cell_repair.hpp"
#include "actors/roles/store_access.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub.hpp"
#include <caf/send.hpp>

namespace paxtor::actors {

outbox::outbox(voter_id self, cluster_id cluster, colleagues own,
               std::shared_ptr<net::peer_table> peers)
    : self_(self), cluster_(cluster), own_(std::move(own)), peers_(std::move(peers)) {}

const caf::actor& outbox::own(paxos::role role) const {
  switch (role) {
    case paxos::role::acceptor:
      return own_.acceptor;
    case paxos::role::proposer:
      return own_.proposer;
    case paxos::role::learner:
      return own_.learner;
  }
  return own_.supervisor;
}

void outbox::send(std::vector<paxos::outgoing> all) const {
  for (auto& one : all) {
    const auto local = std::erase(one.to, self_) > 0;
    // The others first: a majority needs one of them, and the own disk's thread may take this core.
    if (!one.to.empty()) {
      // Encoded once: without `to` the bytes are the same for all.
      session::paxos_frame frame{cluster_, self_, one.to.size() == 1 ? one.to.front() : voter_id{},
                                 one.to_role, local ? one.what : std::move(one.what)};
      auto wrapped =
        net::peer_table::wrap(session::encode_frame(std::move(frame), peers_->version_for(one.to)));
      for (auto to : one.to)
        peers_->to_voter(to, one.to_role, wrapped);
    }
    if (local)
      caf::anon_send(own(one.to_role), own_message{std::move(one.what)});
  }
}

role_actor::role_actor(caf::actor_config& cfg, role_setup setup)
    : net::inline_actor(cfg), setup_(std::move(setup)) {}

role_actor::~role_actor() = default;

void role_actor::on_exit() {
  // The actors of a voter know each other: without this none of them would ever be destroyed.
  others_ = {};
  outbox_ = {};
  setup_.peers = nullptr;
  // A timer that still runs keeps this object, and whoever joins next opens the store.
  setup_.store = nullptr;
  setup_.cells = {};
}

template <class News>
auto role_actor::hears() {
  return [this](const News& news) {
    if (started())
      on_news(news);
    took_input();
  };
}

caf::behavior role_actor::make_behavior() {
  set_exception_handler(
    [who = std::string{name()}, cells = std::weak_ptr{setup_.cells.store}](
      std::exception_ptr& problem) -> caf::error { die_with_cells(who, problem, cells); });
  refuse_others([this] {
    drop("an unknown message");
    took_input();
  });
  // Whatever is last in the mailbox lets the outputs go.
  set_error_handler([this](caf::error&) {
    drop("an error");
    took_input();
  });
  set_down_handler([this](caf::down_msg&) {
    drop("a down message");
    took_input();
  });
  return {
    [this](net::frame_atom, const std::string& bytes) {
      on_frame(bytes);
      took_input();
    },
    [this](const own_message& local) {
      if (started())
        step(setup_.self, local.what);
      took_input();
    },
    [this](const written& done) {
      persisted(done.upto);
      took_input();
    },
    hears<applied_news>(),
    hears<session::leader_news>(),
    hears<session::log_news>(),
    hears<known_voters>(),
    hears<snapshot_image>(),
    hears<retire_order>(),
    hears<session::probe_result>(),
    hears<cells_written>(),
    hears<cells_prefetched>(),
    [this](tick_atom) {
      tick();
      arm_tick();
      took_input();
    },
    [this](go_on_atom) { took_input(); },
    [this](meet_atom, const colleagues& others) {
      others_ = others;
      took_input();
    },
    [this](const role_start& begin) {
      // Before it there is nothing to hear: what came meanwhile is in `begin`.
      cluster_ = begin.cluster;
      outbox_ = outbox{setup_.self, cluster_, others_, setup_.peers};
      start(begin);
      arm_tick();
      took_input();
    },
    [this](net::status_atom) {
      role_counters counters{status(), frames_, dropped_.count() + strangers()};
      // Inputs before it may have left their output to whatever stood behind them: to this.
      took_input();
      return counters;
    },
    [this](net::stop_atom) {
      if (!is_away())
        return end();
      // The last role to end closes the store, and an I/O thread must not wait for a disk.
      (void)go_home();
      send(this, net::stop_atom::value);
    },
  };
}

void role_actor::arm_tick() {
  if (tick_every() > duration{0})
    delayed_send(this, std::chrono::ceil<std::chrono::milliseconds>(tick_every()),
                 tick_atom::value);
}

void role_actor::took_input() {
  if (++inputs_ < max_inputs_per_turn && !net::mailbox_drained(this))
    return;
  inputs_ = 0;
  if (started())
    flush();
}

void role_actor::on_frame(const std::string& bytes) {
  session::frame decoded;
  if (session::decode_frame(bytes, decoded) != session::frame_error::none) {
    drop("a frame that cannot be read");
    return;
  }
  ++frames_[session::version_in(bytes)];
  if (auto paxos = std::get_if<session::paxos_frame>(&decoded)) {
    if (!started() || paxos->cluster != cluster_ || paxos->to_role != which()
        || (paxos->to.valid() && paxos->to != setup_.self)
        || !paxos::is_foreign(setup_.self, paxos->from, paxos->what)) {
      drop("a Paxos frame that is not for this role, cluster or time");
      return;
    }
    step(paxos->from, paxos->what);
  } else if (auto node = std::get_if<session::node_frame>(&decoded)) {
    if (!started() || node->cluster != cluster_ || !node->from.valid()) {
      drop("a node's frame for another cluster or time");
      return;
    }
    on_node(*node);
  } else {
    drop("a frame of a kind that is not for roles");
  }
}

void role_actor::drop(const char* what) {
  // Before it starts a role drops what it gets, and that is no news.
  dropped_.log(started() ? net::level::warn : net::level::debug,
               std::string{name()} + " dropped " + what, {{"node", setup_.node_name}});
}

void role_actor::send_to_nodes(std::vector<session::to_node> all) {
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto more = i + 1 < all.size() && all[i + 1].node == all[i].node;
    send_to_node(all[i].node, std::move(all[i].what),
                 more ? net::leaves::with_next : net::leaves::now);
  }
}

void role_actor::send_to_node(node_id node, session::voter_message what, net::leaves when) {
  auto bytes =
    session::encode_frame(session::voter_frame{cluster_, setup_.self, node, std::move(what)},
                          setup_.peers->version_for(node));
  setup_.peers->to_node(node, net::peer_table::wrap(std::move(bytes)), when);
}

void role_actor::read_cells(std::vector<session::cell_read> orders) {
  if (!orders.empty())
    send(others_.cell_reader, cell_read_orders{cluster_, std::move(orders)});
}

void role_actor::write(std::vector<paxos::write> writes) {
  if (writes.empty())
    return;
  auto last = writes.back().id;
  if (!setup_.store->in_place()) {
    send(others_.storage, write_order{std::move(writes), when_written()});
    return;
  }
  auto outcome = setup_.store->append(writes);
  // L1: a voter that cannot write must not go on as if it had.
  if (!outcome.ok())
    net::die("the store of node " + setup_.node_name, outcome.why);
  persisted(last);
}

} // namespace paxtor::actors
