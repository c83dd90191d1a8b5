#pragma once

/// \file
/// A stay in the cluster for the length of a command.

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>

#include <paxtor/document.hpp>
#include <paxtor/paxtor.hpp>

#include "tools/cli/leave_on_signal.hpp"
#include "tools/cli/settings.hpp"

namespace paxtor::tools {

/// Throws a `failure` if this process may start too few threads or open too few files. To be known
/// before anything is started: an actor system that cannot ends the process.
void check_may_start_enough(stay kind = stay::command);

/// For a process that runs no user's actors. With work stealing, each idle worker wakes every
/// 10 ms: four of them take 1 % of a core.
void rest_when_idle(caf::actor_system_config& config);

/// Who handles SIGTERM and SIGINT: the command, or the library as in a user's program.
enum class signals_go_to : std::uint8_t { command, library };

/// An actor system that has joined. Leaves in good order at its end.
class client {
public:
  /// Null if it cannot join; `problem` says why.
  /// Its config has only what `paxtor::load` sets. `more` may add to it, such as actor types.
  [[nodiscard]] static std::unique_ptr<client>
  join(const node_options& options, caf::error& problem,
       const std::function<void(caf::actor_system_config&)>& more = {},
       signals_go_to taker = signals_go_to::command);

  /// The same for a command, which needs few threads. It also leaves if a signal ends the process.
  [[nodiscard]] static std::unique_ptr<client> join_briefly(const node_options& options,
                                                            caf::error& problem);

  ~client();
  client(const client&) = delete;
  client& operator=(const client&) = delete;

  [[nodiscard]] caf::actor_system& system() { return *system_; }
  [[nodiscard]] const cluster& api() const { return api_; }
  /// What it has joined with. To be kept, for a config file that is a pipe is read only once.
  [[nodiscard]] const node_options& options() const { return options_; }

private:
  explicit client(const node_options& options) : options_(options) {}

  node_options options_;
  std::unique_ptr<caf::actor_system_config> config_;
  std::unique_ptr<caf::actor_system> system_;
  cluster api_;
  std::optional<leave_on_signal> on_signal_;
};

/// Why a node cannot join. The library speaks of its options (`paxtor.voters`), a person typed
/// flags (`--voters`).
[[nodiscard]] std::string why_not_joined(const caf::error& problem);

/// What commands do first: settings, then join; never null. Throws a `failure`. `guardian_awaits`:
/// as in node_options.
[[nodiscard]] std::unique_ptr<client> join_for_command(const settings& given,
                                                       const std::string& tool,
                                                       stay kind = stay::command,
                                                       std::vector<int> guardian_awaits = {});

/// Sends the request that `ask(self)` makes from an actor of its own and waits for the answer.
/// timed_out after `patience`.
template <class Answer, class Ask>
caf::expected<Answer> await(caf::actor_system& sys, std::chrono::milliseconds patience, Ask ask) {
  auto promise = std::make_shared<std::promise<caf::expected<Answer>>>();
  auto future = promise->get_future();
  auto asker = sys.spawn([promise, ask](caf::event_based_actor* self) {
    ask(self).then([promise](const Answer& answer) { promise->set_value(answer); },
                   [promise](const caf::error& err) { promise->set_value(err); });
  });
  if (future.wait_for(patience) == std::future_status::ready)
    return future.get();
  caf::anon_send_exit(asker, caf::exit_reason::kill);
  return make_error(errc::timed_out, "the cluster did not answer within "
                                       + std::to_string(patience.count())
                                       + " ms: check that a majority of the voters is up");
}

} // namespace paxtor::tools
