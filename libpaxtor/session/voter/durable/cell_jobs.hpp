#pragma once

/// \file
/// The work on a voter's cell store that takes long, and is therefore done beside the log: one
/// thread writes, and another one reads.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/registry/cells/cell_merge.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// D2: merge this durable snapshot.
struct merge_order {
  slot upto;
  blob image;
  std::shared_ptr<registry::cell_scrub> scrub;
};
/// D4: stage this valid page of another voter, durably.
struct stage_order {
  registry::cell_page page;
};
/// D6: take one step of this scrub. It writes nothing, but must not run beside a merge.
struct scrub_order {
  std::shared_ptr<registry::cell_scrub> scrub;
};
using cell_write = std::variant<merge_order, stage_order, scrub_order>;

/// Carries out one `cell_write`, a transaction at a time. All of it throws cell_store_error.
class cell_writer {
public:
  cell_writer(registry::cell_storage cells, cell_write order);

  /// True: it is done.
  [[nodiscard]] bool step();

private:
  registry::cell_storage cells_;
  cell_write order_;
  std::optional<registry::cell_merge> merge_;
  bool staged_ = false;
};

struct page_for_voter {
  voter_id voter;
  std::uint64_t number = 0;
};
struct page_for_backup {
  node_id node;
  std::uint64_t read_id = 0;
};
using page_receiver = std::variant<page_for_voter, page_for_backup>;

/// D4: send a page of rows.
struct page_order {
  registry::cell_request request;
  page_receiver to;
};

/// D3: read these rows and drop them. The engine and the kernel then have them in memory, so the
/// registry gets them without waiting for the disk.
struct prefetch_order {
  struct range {
    std::string from;
    std::size_t rows = 1;
    bool with_parts = false;
    registry::row_labels filter{};
    /// Not 0: the rows from this stamp and `from` on, in the order of their stamps.
    std::uint64_t first_stamp = 0;
  };
  std::vector<range> ranges{};
  /// 0: nobody waits for it.
  std::uint64_t ticket = 0;
};
using cell_read = std::variant<page_order, prefetch_order>;

struct cell_read_output {
  std::vector<paxos::outgoing> send{};
  std::vector<to_node> to_nodes{};
  /// Not 0: for leader_side::prefetched.
  std::uint64_t ticket = 0;
};

/// Orders must be carried out in the order in which they were given. Throws cell_store_error.
[[nodiscard]] cell_read_output read_cells(const registry::cell_storage& cells,
                                          const cell_read& order);

} // namespace paxtor::session
