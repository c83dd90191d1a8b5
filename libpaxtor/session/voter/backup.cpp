#include "libpaxtor/session/voter/backup.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/voter/replay.hpp"

namespace paxtor::session {

registry::backup_part serve_backup(paxos::learner& log, const registry::backup_cursor& cursor,
                                   const blob& origin) {
  registry::backup_part part;
  part.sender = log.self();
  part.decided_upto = log.decided_upto();
  const auto max_bytes = std::clamp<std::uint64_t>(cursor.max_bytes, 1, max_backup_part_bytes);
  // Before the first snapshot the log is all there is.
  const auto next = cursor.next.valid() || log.stored_upto().valid() ? cursor.next : slot{1};
  if (next >= log.log_first()) {
    log.keep_log_after(slot{next.value - 1});
    part.first = next;
    if (next == slot{1})
      part.origin = origin;
    std::uint64_t bytes = 0;
    for (auto where = next; bytes < max_bytes && part.values.size() < paxos::max_slots_learned;
         where = where.next()) {
      const auto* value = log.value_of(where);
      if (value == nullptr)
        break;
      bytes += value->size();
      part.values.push_back(*value);
    }
    return part;
  }
  const auto wanted =
    next.valid() ? paxos::learn_snapshot{} : paxos::learn_snapshot{cursor.snapshot, cursor.offset};
  if (auto chunk = log.snapshot_part(wanted, max_bytes)) {
    part.snapshot = chunk->upto;
    part.snapshot_last = chunk->last;
    part.snapshot_bytes = chunk->total;
    part.offset = chunk->offset;
    part.chunk = std::move(chunk->bytes);
  }
  return part;
}

void backup_download::add(const registry::backup_part& part) {
  if (!target_)
    target_ = part.decided_upto;
  if (!part.values.empty())
    add_slots(part);
  else if (!part.chunk.empty())
    add_chunk(part);
  else
    start_over();
}

void backup_download::start_over() {
  ++restarts_;
  cursor_ = {};
  snapshot_bytes_ = 0;
  chunks_.clear();
  snapshot_.reset();
  values_.clear();
}

void backup_download::add_chunk(const registry::backup_part& part) {
  if (cursor_ != registry::backup_cursor{}) {
    // Two voters may encode the same state differently, so their chunks are never mixed.
    const bool continues = !cursor_.next.valid() && part.sender == sender_
                           && part.snapshot == cursor_.snapshot && part.offset == cursor_.offset
                           && part.snapshot_bytes == snapshot_bytes_;
    if (!continues)
      start_over();
  }
  if (part.offset != chunks_.size())
    return;
  if (chunks_.size() + part.chunk.size() > part.snapshot_bytes)
    return start_over();
  sender_ = part.sender;
  snapshot_bytes_ = part.snapshot_bytes;
  chunks_ += part.chunk.view();
  cursor_.snapshot = part.snapshot;
  cursor_.offset = chunks_.size();
  if (chunks_.size() < snapshot_bytes_)
    return;
  snapshot_ =
    paxos::write_snapshot{part.snapshot, part.snapshot_last, {}, blob{std::exchange(chunks_, {})}};
  cursor_.next = part.snapshot.next();
}

void backup_download::add_slots(const registry::backup_part& part) {
  // Decided slots are the same on all voters, so any leader may continue the log.
  if (part.first != cursor_.next) {
    if (cursor_ != registry::backup_cursor{} || part.first != slot{1})
      start_over();
    if (part.first != slot{1})
      return;
    if (!part.origin.empty())
      snapshot_ = paxos::write_snapshot{{}, {}, {}, part.origin};
  }
  values_.insert(values_.end(), part.values.begin(), part.values.end());
  cursor_.next = slot{part.first.value + part.values.size()};
}

std::uint64_t backup_download::slots_missing() const {
  if (!target_ || complete())
    return 0;
  const auto has = cursor_.next.valid() ? cursor_.next.value - 1 : cursor_.snapshot.value;
  return target_->value - std::min(has, target_->value);
}

result<paxos::write_snapshot>
backup_download::replay_all(const std::function<void(std::uint64_t)>& on_slot) const {
  const problem too_new{"the cluster runs a newer version of paxtor, whose data this version "
                        "cannot read: run the command with the version that the voters run"};
  if (snapshot_ && !registry::is_image(snapshot_->image.view()))
    return too_new;
  replay log{snapshot_};
  std::uint64_t replayed = 0;
  for (const auto& value : values_) {
    log.apply(value);
    if (log.unreadable())
      return too_new;
    if (on_slot)
      on_slot(++replayed);
  }
  return paxos::write_snapshot{log.upto(), log.last(), {}, log.state().image()};
}

} // namespace paxtor::session
