#include "actors/roles/durable/cell_reader_actor.hpp"

#include <exception>

#include "actors/roles/durable/cell_repair.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

caf::behavior cell_reader_actor::make_behavior() {
  set_exception_handler(
    [who = "the store of node " + setup_.node_name, cells = std::weak_ptr{setup_.cells.store}](
      std::exception_ptr& problem) -> caf::error { die_with_cells(who, problem, cells); });
  set_error_handler([](caf::error&) {});
  return {
    [this](const cell_read_orders& all) {
      for (const auto& order : all.orders)
        read(all.cluster, order);
    },
    [this](net::stop_atom) { end(); },
  };
}

void cell_reader_actor::on_exit() {
  setup_.peers = nullptr;
  // Whoever has the directory next opens the files, and a timer that still runs keeps this object.
  setup_.store = nullptr;
  setup_.cells = {};
}

void cell_reader_actor::read(cluster_id cluster, const session::cell_read& order) {
  auto out = session::read_cells(setup_.cells, order);
  outbox{setup_.self, cluster, {}, setup_.peers}.send(std::move(out.send));
  for (auto& [node, answer] : out.to_nodes)
    setup_.peers->to_node(node,
                          net::peer_table::wrap(session::encode_frame(
                            session::voter_frame{cluster, setup_.self, node, std::move(answer)},
                            setup_.peers->version_for(node))));
  if (out.ticket != 0)
    send(caf::actor_cast<caf::actor>(current_sender()), cells_prefetched{out.ticket});
}

} // namespace paxtor::actors
