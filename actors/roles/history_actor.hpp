#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <paxtor/message_type.hpp>

#include "actors/roles/role_actor.hpp"
#include "libpaxtor/storage/event_store.hpp"
#include "net/caf/runtime/own_actor.hpp"

namespace paxtor::actors {

/// Keeps what has happened in a voter's log (storage::event_store), and answers questions about it:
/// on a thread of its own, so that no lock waits for it. One per voter that keeps a history,
/// detached; ends with stop_atom.
class history_actor final : public net::own_actor {
public:
  /// `directory`: "" is memory.
  history_actor(caf::actor_config& cfg, role_setup setup, const std::string& directory,
                std::uint64_t max_bytes);

  const char* name() const override { return "paxtor.history"; }
  caf::behavior make_behavior() override;
  void on_exit() override;

protected:
  /// What comes while a disk hangs is left out in the end: the history then says so.
  void post(caf::mailbox_element_ptr what, net::executor* unit) override;

private:
  /// To itself: write what has come.
  using write_atom = detail::atom<"pxWrite">;

  void take(past_order& order);
  void write();
  void complain();

  role_setup setup_;
  std::optional<storage::event_store> store_;
  std::vector<registry::told_event> waiting_;
  std::atomic<std::uint64_t> orders_ = 0;
  /// What was answered, and the orders that may still bring copies of it: those that waited then.
  std::set<std::pair<node_id, std::uint64_t>> answered_;
  std::uint64_t copies_in_ = 0;
};

} // namespace paxtor::actors
