#include "actors/roles/snapshot_actor.hpp"

#include <exception>
#include <functional>
#include <future>
#include <system_error>
#include <tuple>

#include <unistd.h>

#include "actors/roles/durable/cell_repair.hpp"
#include "libpaxtor/session/voter/replay.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

namespace {

/// On a busy core such a thread gets a fifth of what another gets.
constexpr int niceness = 7;

/// Waits for `work`. It runs on a new thread, because none may take its priority back.
void at_low_priority(const std::function<void()>& work) {
  std::future<void> done;
  try {
    done = std::async(std::launch::async, [&] {
      std::ignore = ::nice(niceness); // Linux: of this thread alone
      work();
    });
  } catch (const std::system_error&) {
    return work(); // No thread is left.
  }
  done.get();
}

} // namespace

caf::behavior snapshot_actor::make_behavior() {
  set_exception_handler(
    [who = "the store of node " + node_name_, cells = std::weak_ptr{cells_.store}](
      std::exception_ptr& problem) -> caf::error { die_with_cells(who, problem, cells); });
  set_error_handler([](caf::error&) {});
  return {
    [this](const snapshot_order& order) {
      std::optional<blob> image;
      const auto make = [&] {
        image = session::make_image(
          *order.task, [&order] { return !*order.cancelled; }, cells_);
      };
      // Locks come first. But not always: on a busy machine snapshots would fall behind for ever,
      // since the longer one takes, the longer is the log that the next must go through.
      if (order.task->urgent)
        make();
      else
        at_low_priority(make);
      if (image)
        send(caf::actor_cast<caf::actor>(current_sender()),
             snapshot_image{order.task->upto, std::move(*image)});
    },
    [this](const cell_write_order& write) {
      session::cell_writer writer{cells_, write.order};
      while (!*write.cancelled)
        if (writer.step())
          return send(caf::actor_cast<caf::actor>(current_sender()), cells_written{});
    },
    [this](net::stop_atom) { end(); },
  };
}

} // namespace paxtor::actors
