#include "libpaxtor/session/voter/backup.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/registry/cells/cell_copy.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/voter/replay.hpp"

namespace paxtor::session {

registry::backup_part serve_backup(paxos::learner& log, const registry::backup_cursor& cursor,
                                   const blob& origin) {
  registry::backup_part part;
  part.sender = log.self();
  part.decided_upto = log.decided_upto();
  if (log.stored() && registry::needs_cell_store(log.stored()->image))
    part.decided_last = log.last_index();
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

registry::backup_cursor backup_download::cursor(std::uint64_t max_bytes) const {
  auto next = cursor_;
  next.max_bytes = max_bytes;
  if (copy_ && wants_page_)
    next.cells = {copy_->cursor, std::max(target_last_, copy_->reach),
                  std::max<std::uint64_t>(max_bytes, 1)};
  return next;
}

bool backup_download::complete() const {
  return copy_ ? snapshot_.has_value() : target_ && cursor_.next > *target_;
}

void backup_download::add(const registry::backup_part& part) {
  waits_ = false;
  if (part.cells)
    return add_page(*part.cells);
  if (!target_)
    target_ = part.decided_upto;
  if (part.decided_last.valid() && !copy_) {
    drop_snapshot();
    copy_.emplace();
    target_last_ = part.decided_last;
    wants_page_ = true;
    return;
  }
  if (copy_ && part.chunk.empty()) {
    wants_page_ = true; // This leader has no snapshot yet. The request for a page makes one.
    return start_over();
  }
  if (!part.values.empty())
    add_slots(part);
  else if (!part.chunk.empty())
    add_chunk(part);
  else
    start_over();
}

void backup_download::add_page(const registry::cell_page& page) {
  if (!copy_ || page.asked.cursor != copy_->cursor || !registry::is_valid_page(page))
    return start_over();
  waits_ = page.kind == registry::page_kind::not_now;
  if (waits_)
    return;
  restarts_ += page.kind == registry::page_kind::too_old ? 1 : 0;
  wants_page_ = page.kind != registry::page_kind::last || page.asked.cursor.next_key;
  pace_.add(page);
  copy_ = registry::advance_copy(*copy_, page);
  page_ = page;
}

void backup_download::check_snapshot() {
  const auto section = snapshot_ ? registry::cells_of_image(snapshot_->image, false) : std::nullopt;
  const bool stands_alone = !section || !section->stored_upto.valid();
  if (!snapshot_ || (!copy_ && stands_alone))
    return;
  if (copy_ && snapshot_->last >= target_last_
      && (stands_alone || registry::copy_covers(*copy_, *section)))
    return;
  // The leader has merged another snapshot since the last page, or it is another leader.
  wants_page_ = true;
  start_over();
}

void backup_download::start_over() {
  ++restarts_;
  drop_snapshot();
}

void backup_download::drop_snapshot() {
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
  check_snapshot();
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
  if (copy_ && snapshot_)
    return *snapshot_;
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
