#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "libpaxtor/session/voter/lessor.hpp"
#include "libpaxtor/session/voter/proposal_queue.hpp"
#include "libpaxtor/session/voter/service_io.hpp"

namespace paxtor::session {

/// D3: keeps the disk out of the way of locks. The registry applies the log in order, so a command
/// that waits for a read would hold up all commands behind it. The gate therefore holds back such a
/// command or query until another thread has read its rows. It also holds back the saves of
/// singletons and operators while a voter's merges lag, which bounds that voter's memory.
/// Everything else passes at once. The log may have commands in any order anyway (R1).
///
/// D5: it writes into each save how much room the voters' disks have.
class cell_gate {
public:
  /// With more that is held back, nodes are told `overloaded`.
  static constexpr std::size_t max_held_bytes = std::size_t{64} << 20U;

  cell_gate(service_io& io, proposal_queue& proposals, lessor& leases)
      : io_(io), proposals_(proposals), lessor_(leases) {}

  /// As proposal_queue::submit.
  void submit(node_id from, registry::command command, std::string bytes, bool deferrable);
  /// As lessor::on_read.
  void read(node_id from, session::read&& request);

  /// Orders the reads for all that has come since the last call.
  void start_prefetch();
  void on_prefetched(std::uint64_t ticket);
  void on_applied(const applied_note& note);
  void on_pressure(const store_pressure& pressure);
  /// Sends all nodes that wait here to the next leader.
  void end_epoch();

private:
  struct held_command {
    registry::command command;
    std::string bytes;
  };
  struct held_request {
    node_id from;
    std::variant<held_command, session::read> request;
    std::size_t bytes = 0;
    /// The prefetch that it waits for.
    std::uint64_t ticket = 0;
  };

  [[nodiscard]] bool lags() const { return merges_lag_ || pressure_.follower_lags; }
  void release_unless_lagging();
  void propose(node_id from, registry::command command, std::string bytes, bool deferrable);
  void pass(held_request&& held);
  void pass_read(node_id from, session::read&& request);
  /// Passes a save on, or puts it into `lagging_`.
  void pass_unless_lagging(held_request&& held);
  /// False: there is no room, and the node is told.
  [[nodiscard]] bool reserve(const held_request& held);

  service_io& io_;
  proposal_queue& proposals_;
  lessor& lessor_;
  bool cells_stored_ = false;
  bool merges_lag_ = false;
  store_pressure pressure_;
  prefetch_order next_{.ticket = 1};
  std::deque<held_request> reading_;
  std::deque<held_request> lagging_;
  /// The commands in both queues, so that a copy takes no room.
  std::set<std::pair<session_id, seq>> held_;
  std::size_t held_bytes_ = 0;
};

} // namespace paxtor::session
