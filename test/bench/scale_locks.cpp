/// Locks by the thousand: heirs of a process that dies, waiters for one key, locks that are held,
/// keys of one lock; and the processes that have them.

#include <atomic>
#include <future>
#include <optional>
#include <stdexcept>

#include <unistd.h>

#include "test/bench/scale.hpp"
#include "test/support/processes/held_locks.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

/// How many locks the process has that was told to take them.
std::uint64_t taken(test_member& holder) {
  const auto answer = holder.ask({{"op", "taken"}});
  if (answer.is_null())
    return 0;
  if (const auto error = answer["error"].get<std::string>(); !error.empty())
    throw std::runtime_error("a lock was not granted: " + error);
  return answer["granted"].get<std::uint64_t>();
}

std::uint64_t granted(const held_locks& locks) {
  if (locks.ended() > 0)
    throw std::runtime_error("a lock was not granted: " + locks.error());
  return locks.granted();
}

/// Waits for a key that others want too, and ends when it has it.
caf::behavior passer(caf::event_based_actor* self, const cluster& api, const json& what,
                     const std::shared_ptr<std::atomic<std::uint64_t>>& passed) {
  api.lock(self, what)
    .then(
      [=](const grant&) {
        ++*passed;
        self->quit();
      },
      [self](const caf::error&) { self->quit(); });
  return {[](ping_atom) {}};
}

} // namespace

void scale_heirs(scale_run& run) {
  const json prefix{"scale", "heir"};
  auto& holder = run.nodes().add_client("holder");
  run.step(
    "taken", holder.child().pid(),
    [&] {
      (void)holder.ask({{"op", "take"}, {"prefix", prefix}, {"count", run.size()}});
    },
    [&] { return taken(holder); });
  std::vector<std::unique_ptr<held_locks>> heirs;
  run.queue("waited for", [&](std::uint64_t first, std::uint64_t count) {
    heirs.push_back(
      std::make_unique<held_locks>(run.here(), lock_range{prefix, first, count, count}));
  });
  run.step(
    "holder killed", getpid(), [&] { holder.child().kill_now(); },
    [&] {
      std::uint64_t sum = 0;
      for (const auto& some : heirs)
        sum += granted(*some);
      return sum;
    });
}

void scale_waiters(scale_run& run) {
  const json what{"scale", "queue"};
  auto& here = run.here();
  auto has_it = std::make_shared<std::promise<instant>>();
  auto answer = has_it->get_future();
  const auto first = here.system().spawn(keeper, here.api(), what, has_it);
  answer.get();
  const auto passed = std::make_shared<std::atomic<std::uint64_t>>(0);
  run.queue("waited for", [&](std::uint64_t, std::uint64_t count) {
    for (std::uint64_t i = 0; i < count; ++i)
      here.system().spawn(passer, here.api(), what, passed);
  });
  run.step(
    "handed on", getpid(), [&] { caf::anon_send_exit(first, caf::exit_reason::user_shutdown); },
    [&] { return passed->load(); });
}

void scale_held(scale_run& run) {
  std::optional<held_locks> locks;
  run.step(
    "taken", getpid(),
    [&] {
      locks.emplace(run.here(), lock_range{{"scale", "held"}, 0, run.size()});
    },
    [&] { return granted(*locks); });
  run.locks("one more lock", run.others());
}

void scale_keys(scale_run& run) {
  std::vector<key> several;
  for (std::uint64_t i = 0; i < run.size(); ++i)
    several.emplace_back(json{"scale", "key", i});
  lock_probe chain{run.here(), several, probe_rest};
  run.locks("locked, by key", chain, run.size());
}

void scale_clients(scale_run& run) {
  std::uint64_t joined = 0;
  run.step(
    "joined", 0, [] {},
    [&] {
      run.nodes().add_client("client-" + std::to_string(joined));
      return ++joined;
    });
  run.locks("one more lock", run.others());
}

} // namespace paxtor::tools
