#pragma once

/// \file
/// What passes between the actors of one voter: structs, never encoded, never over the wire.

#include <atomic>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <vector>

#include <caf/actor.hpp>

#include <paxtor/message_type.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/session/voter/durable/cell_jobs.hpp"
#include "libpaxtor/session/voter/voter_news.hpp"
#include "libpaxtor/session/wire/address_probe.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::actors {

/// The other actors of the voter.
struct colleagues {
  caf::actor supervisor;
  caf::actor acceptor;
  caf::actor proposer;
  caf::actor learner;
  /// Null: the store is volatile, and written where the write arises.
  caf::actor storage;
  /// Makes the images of snapshots beside the learner, and writes the cell store.
  caf::actor snapshots;
  /// Keeps the past. Null: nobody does.
  caf::actor history;
  caf::actor cell_reader{};
};

/// supervisor -> roles: the cluster is formed, begin.
struct role_start {
  cluster_id cluster;
  std::shared_ptr<const paxos::recovered> state;
  /// Those that the cluster was formed with.
  paxos::configuration voters;
  /// Those that vote now, as far as other nodes have said.
  std::vector<voter_id> known_voters;
  /// As in paxos::write_formation.
  bool legacy = false;
};

/// Between roles of this voter: the role is told by the mailbox.
struct own_message {
  paxos::message what;
};

/// learner -> proposer, in the order of the log.
struct applied_news {
  std::vector<session::applied_note> notes;
};

/// supervisor -> learner and proposer: these vote now, as other nodes say. For a standby.
struct known_voters {
  std::vector<voter_id> ids;
};

/// node -> proposer: the voter is about to stop (L7). `done` is fulfilled, or dropped, when it may.
struct retire_order {
  std::shared_ptr<std::promise<void>> done;
};

/// Told on the storage actor's thread that all writes up to `upto` are durable: whoever has to
/// answer for them is spared the way back to its own thread.
class written_hook {
public:
  virtual ~written_hook() = default;
  virtual void written(write_id upto) = 0;
};

/// A role (or formation) -> storage. When all are durable, `told` hears of it, or without one the
/// sender by `written`, with the id of the last write.
struct write_order {
  std::vector<paxos::write> writes;
  std::shared_ptr<written_hook> told;
};
struct written {
  write_id upto;
};

/// Set when nobody waits for an order any more.
using cancel_flag = std::shared_ptr<std::atomic<bool>>;

/// learner -> snapshot maker: an image to make. Answered by `snapshot_image`, unless it is
/// cancelled.
struct snapshot_order {
  std::shared_ptr<const paxos::snapshot_task> task;
  cancel_flag cancelled = std::make_shared<std::atomic<bool>>();
};
struct snapshot_image {
  slot upto;
  blob image;
};

/// learner -> snapshot maker. Answered by `cells_written`, unless it is cancelled.
struct cell_write_order {
  session::cell_write order;
  cancel_flag cancelled;
};
struct cells_written {};

/// learner or proposer -> cell reader. A ticket is answered by `cells_prefetched`.
struct cell_read_orders {
  cluster_id cluster;
  std::vector<session::cell_read> orders;
};
struct cells_prefetched {
  std::uint64_t ticket = 0;
};

/// learner -> history.
struct past_order {
  cluster_id cluster;
  session::past_news news;
};

/// supervisor -> roles.
using meet_atom = detail::atom<"pxMeet">;
/// A role -> itself.
using tick_atom = detail::atom<"pxTick">;
/// A role -> itself: its own thread goes on with what is too much for the I/O thread.
using go_on_atom = detail::atom<"pxGoOn">;

} // namespace paxtor::actors

PAXTOR_MESSAGE_TYPE(paxtor::actors::colleagues)
PAXTOR_MESSAGE_TYPE(paxtor::actors::role_start)
PAXTOR_MESSAGE_TYPE(paxtor::actors::own_message)
PAXTOR_MESSAGE_TYPE(paxtor::actors::applied_news)
PAXTOR_MESSAGE_TYPE(paxtor::session::leader_news)
PAXTOR_MESSAGE_TYPE(paxtor::session::log_news)
PAXTOR_MESSAGE_TYPE(paxtor::actors::known_voters)
PAXTOR_MESSAGE_TYPE(paxtor::actors::retire_order)
PAXTOR_MESSAGE_TYPE(paxtor::actors::write_order)
PAXTOR_MESSAGE_TYPE(paxtor::actors::written)
PAXTOR_MESSAGE_TYPE(paxtor::actors::snapshot_order)
PAXTOR_MESSAGE_TYPE(paxtor::actors::snapshot_image)
PAXTOR_MESSAGE_TYPE(paxtor::actors::past_order)
PAXTOR_MESSAGE_TYPE(paxtor::actors::cell_write_order)
PAXTOR_MESSAGE_TYPE(paxtor::actors::cells_written)
PAXTOR_MESSAGE_TYPE(paxtor::actors::cell_read_orders)
PAXTOR_MESSAGE_TYPE(paxtor::actors::cells_prefetched)
