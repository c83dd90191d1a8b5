#include "libpaxtor/session/voter/durable/cell_jobs.hpp"

#include <tuple>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/cells/cell_copy.hpp"
#include "libpaxtor/registry/machine/machine.hpp"

namespace paxtor::session {

namespace {

/// A page of a list has about as much.
constexpr std::size_t max_prefetch_bytes = std::size_t{2} << 20U;

cell_read_output send_page(const registry::cell_storage& cells, const page_order& order) {
  auto page = registry::serve_cells(*cells.store, order.request, cells.limits);
  cell_read_output out;
  if (const auto* peer = std::get_if<page_for_voter>(&order.to)) {
    out.send.push_back({{peer->voter},
                        paxos::role::learner,
                        paxos::learned_state{peer->number, blob{paxtor::encode(page)}}});
    return out;
  }
  const auto& backup = std::get<page_for_backup>(order.to);
  registry::backup_part part;
  part.cells = std::move(page);
  out.to_nodes.push_back(
    {backup.node,
     read_answer{backup.read_id, registry::encode(registry::report{std::move(part)})}});
  return out;
}

} // namespace

cell_writer::cell_writer(registry::cell_storage cells, cell_write order)
    : cells_(std::move(cells)), order_(std::move(order)) {
  if (const auto* merge = std::get_if<merge_order>(&order_)) {
    auto section = registry::cells_of_image(merge->image, true);
    PAXTOR_CHECK("I22", section.has_value());
    if (section)
      merge_.emplace(cells_, std::move(*section), merge->scrub);
  }
}

bool cell_writer::step() {
  if (merge_)
    return merge_->step();
  if (const auto* order = std::get_if<scrub_order>(&order_)) {
    order->scrub->step(cells_);
    return true;
  }
  if (!std::exchange(staged_, true)) {
    registry::stage_page(*cells_.store, std::get<stage_order>(order_).page);
    return false;
  }
  if (!canary("COPY_NOT_SYNCED"))
    cells_.store->sync();
  return true;
}

cell_read_output read_cells(const registry::cell_storage& cells, const cell_read& order) {
  if (const auto* page = std::get_if<page_order>(&order))
    return send_page(cells, *page);
  const auto& prefetch = std::get<prefetch_order>(order);
  const auto& store = *cells.store;
  for (const auto& range : prefetch.ranges) {
    const registry::scan_limit limit{range.rows, max_prefetch_bytes, range.with_parts,
                                     range.filter};
    std::ignore =
      range.first_stamp != 0
        ? store.scan_changes({range.first_stamp, range.from}, store.marks().merged, limit)
        : store.scan_keys(registry::cell_area::main, range.from, limit);
  }
  return {.ticket = prefetch.ticket};
}

} // namespace paxtor::session
