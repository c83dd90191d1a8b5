#include "actors/api/module.hpp"

#include <cstddef>
#include <stdexcept>

#include <unistd.h>

#include <paxtor/error.hpp>

#include "actors/common/locked_calls.hpp"
#include "actors/config/option_table.hpp"
#include "libpaxtor/base/check.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

namespace {

/// Longer than any drain with default options. It ends the wait for one that is deadlocked.
constexpr std::chrono::seconds exit_drain_patience{20};

void log_losses_of_late_exit(const node& leaver) {
  if (leaver.leaving())
    return;
  std::size_t unsent = 0;
  for (const auto& proxy : leaver.names().proxies())
    unsent += proxy->waiting();
  const auto keys = leaver.lease().calls().unfinished_keys();
  if (!leaver.hosts_singletons() && unsent == 0 && keys.empty())
    return;
  net::logger{leaver.name()}.warn(
    "exit outside the main thread skips the drain, so singletons here lose their mailboxes and get "
    "no exit message: call leave() first",
    {{"unsent_messages", unsent}, {"unfinished_with_lock", first_lock_keys(keys)}});
}

sigterm_watch::settings drain_at_process_end(const std::shared_ptr<node>& joined,
                                             const node_options& options) {
  return {.insists = options.drain_on_sigterm.count() > 0,
          .on_stop = [joined](int number) { joined->leave_at_signal(number); },
          .on_late_exit = [joined] { log_losses_of_late_exit(*joined); },
          .exit_patience = exit_drain_patience + options.drain_on_sigterm + options.shutdown_delay};
}

/// ERRORS: cannot_open: no thread is left.
caf::error start_sigterm_watch(std::unique_ptr<sigterm_watch>& watch,
                               sigterm_watch::settings chosen) {
  try {
    watch = std::make_unique<sigterm_watch>(std::move(chosen));
    return {};
  } catch (const std::runtime_error& ex) {
    return make_error(errc::cannot_open, std::string{"cannot wait for SIGTERM: "} + ex.what());
  }
}

} // namespace

module::module(caf::actor_system& sys, std::unique_ptr<net::system_module> wrapped)
    : net::links_module(sys, std::move(wrapped)), unit_(&sys) {
  static const auto once = set_check_handler(net::die_of_check);
  (void)once;
}

void module::stop() {
  stop_node();
  net::links_module::stop();
}

void module::stop_node() {
  // First, because the last handlers of singletons may call `cluster::of`.
  if (const auto leaver = current()) {
    leaver->expect_exit();
    leaver->leave();
  }
  is_stopping_ = true;
  std::shared_ptr<node> last;
  std::unique_ptr<http::door> door;
  {
    std::lock_guard guard{mutex_};
    sigterm_.reset();
    last.swap(node_);
    door.swap(http_);
  }
  // Requests that wait for an answer get one when the node stops.
  if (last) {
    last->expect_exit();
    last->stop();
  }
}

module* module::of(caf::actor_system& sys) {
  auto* found = dynamic_cast<module*>(net::links_module::of(sys));
  return found != nullptr && !found->is_stopping_ ? found : nullptr;
}

caf::strong_actor_ptr module::named(std::string_view definition) {
  std::unique_lock guard{current_mutex_};
  const auto names = names_.lock();
  guard.unlock();
  return names ? names->handle_of(definition) : nullptr;
}

std::shared_ptr<node> module::current() const {
  std::lock_guard guard{current_mutex_};
  return current_.lock();
}

caf::expected<std::shared_ptr<node>> module::join(const plan& what) {
  std::lock_guard guard{mutex_};
  if (node_ && !node_->leaving())
    return make_error(errc::invalid, "this actor system has joined as '" + node_->name()
                                       + "' already: use that cluster, or leave() it first");
  // What is left of an earlier stay. Its strict owners may have to end by themselves.
  if (node_ && !node_->leave_and_wait(what.options.join_timeout))
    return make_error(errc::timed_out, "lock owners or singletons from the previous join, as '"
                                         + node_->name()
                                         + "', are still running: stop them, then join again");
  sigterm_.reset();
  // The test kit's nodes are no processes, and a signal is meant for the test.
  const bool watches_signals = takes_signals_ && !what.simulated;
  // The kernel drops a signal to the first process of a container unless it has a handler.
  std::unique_ptr<sigterm_watch> while_joining;
  if (watches_signals && getpid() == 1)
    if (auto problem = start_sigterm_watch(while_joining, {}))
      return problem;
  if (node_)
    node_->stop();
  node_.reset();
  open_log_as(what.options);
  http_.reset();
  auto all = what;
  if (what.http || what.health) {
    auto opened = http::door::open(sys_, what);
    if (!opened)
      return std::move(opened.error());
    http_ = std::move(*opened);
    all.options.http = http_->address();
  }
  auto made = node::join(sys_, all, &unit_, [this](const std::shared_ptr<node>& started) {
    {
      std::lock_guard now{current_mutex_};
      current_ = started;
      names_ = started->names().weak_from_this();
    }
    if (http_)
      http_->belongs_to(started);
  });
  if (made && watches_signals) {
    if (auto problem = start_sigterm_watch(sigterm_, drain_at_process_end(*made, what.options))) {
      (*made)->stop();
      made = std::move(problem);
    }
  }
  if (made)
    node_ = *made;
  else
    http_.reset();
  return made;
}

} // namespace paxtor::actors
