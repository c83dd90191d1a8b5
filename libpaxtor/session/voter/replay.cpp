#include "libpaxtor/session/voter/replay.hpp"

#include <vector>

#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/paxos/batches.hpp"

namespace paxtor::session {

namespace {

/// Entries between two looks at whether to go on.
constexpr std::uint64_t look_every = 1024;

} // namespace

std::optional<registry::command> command_of(const paxos::entry& entry) {
  std::optional<registry::command> command;
  if (entry.kind == paxos::entry_kind::command && !decode(entry.data, command.emplace()))
    command.reset();
  return command;
}

bool apply_entry(registry::machine& state, const paxos::decided_entry& entry,
                 const registry::command* command, registry::outcome& result) {
  if (entry.what.unix_ms != 0)
    state.time_is(entry.what.unix_ms);
  switch (entry.what.kind) {
    case paxos::entry_kind::noop:
      return true;
    case paxos::entry_kind::configure:
      if (const auto voters = paxos::configuration_of(entry.what))
        state.voters_are(entry.at, paxos::names_of(*voters), result);
      return true;
    case paxos::entry_kind::epoch: {
      ballot at;
      if (!decode(entry.what.data, at))
        return false;
      state.begin_epoch(entry.at, at, result);
      return true;
    }
    case paxos::entry_kind::command: {
      if (command == nullptr)
        return false;
      if (const auto* raise = std::get_if<registry::set_level>(command);
          raise != nullptr && raise->level > registry::newest_level)
        return false;
      state.apply(entry.at, *command, result);
      return true;
    }
    case paxos::entry_kind::begin:
      state.begin_granting(entry.at, result);
      return true;
  }
  return false; // A kind that this version does not know.
}

paxos::write_snapshot legacy_origin(paxos::configuration voters) {
  registry::machine state;
  state.expect_legacy_log();
  return {{}, {}, std::move(voters), state.image()};
}

replay::replay(const std::optional<paxos::write_snapshot>& base, registry::cell_storage cells)
    : state_(std::move(cells)) {
  state_.tell_events(false);
  if (!base)
    return;
  const bool readable = state_.restore(base->image, true);
  PAXTOR_CHECK("I22", readable);
  upto_ = base->upto;
  last_ = base->last;
}

void replay::apply(const paxos::batch& value) {
  upto_ = upto_.next();
  std::vector<paxos::entry> entries;
  // As the learner does it: decided garbage is empty on every replica alike.
  if (!paxos::entries_of(value, entries))
    return;
  registry::outcome nobody_waits;
  for (auto& what : entries) {
    last_ = paxos::index_after(last_, what);
    if (!apply_entry(state_, {last_, upto_, std::move(what)}, nobody_waits) && !unreadable_)
      unreadable_ = last_;
    nobody_waits.answers.clear();
  }
}

std::optional<blob> make_image(const paxos::snapshot_task& task, const std::function<bool()>& go_on,
                               const registry::cell_storage& cells) {
  const auto stop = [&go_on] { return go_on && !go_on(); };
  auto briefly = cells;
  briefly.limits.cache_bytes /= 8; // Most cells that it reads, it also changes.
  replay work{task.base, std::move(briefly)};
  auto looked_at = work.last();
  for (const auto& value : task.since) {
    work.apply(value);
    if (work.last().value - looked_at.value < look_every)
      continue;
    looked_at = work.last();
    if (stop())
      return std::nullopt;
  }
  PAXTOR_CHECK("I50", work.upto() == task.upto && work.last() == task.last);
  if (stop())
    return std::nullopt;
  return work.state().snapshot_image();
}

} // namespace paxtor::session
