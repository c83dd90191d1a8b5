#include "libpaxtor/session/voter/durable/copy_pace.hpp"

#include <utility>

namespace paxtor::session {

void copy_pace::add(const registry::cell_page& page) {
  if (page.kind != registry::page_kind::more) {
    rounds_ = {};
    chases_writes_ = true;
    return;
  }
  const bool by_key = page.asked.cursor.next_key.has_value();
  for (const auto& row : page.rows) {
    rounds_.bytes += row.size();
    rounds_.position = by_key ? rounds_.position + (row.erased() ? 0 : 1) : row.stamp.value;
  }
  if (rounds_.goal != 0) {
    if (rounds_.position <= rounds_.goal)
      return;
    end_round();
  }
  // A pass by key chases writes too, if new keys sort last. If old keys are erased meanwhile, it
  // has taken more rows than the sender has, and all of the sender's rows may still lie ahead.
  if (by_key)
    rounds_.goal = page.total_rows + (page.total_rows > rounds_.position ? 0 : rounds_.position);
  else
    rounds_.goal = page.merged.value;
}

void copy_pace::end_round() {
  chases_writes_ = true;
  const auto bytes = std::exchange(rounds_.bytes, 0);
  if (bytes < std::exchange(rounds_.previous_bytes, bytes) / 10 * 9)
    return;
  ++rounds_.stalled;
  rounds_.stalled_bytes += bytes;
}

} // namespace paxtor::session
