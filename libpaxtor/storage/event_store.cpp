#include "libpaxtor/storage/event_store.hpp"

#include <algorithm>
#include <filesystem>
#include <variant>

namespace paxtor::storage {

event_store::event_store(const std::string& directory, std::uint64_t max_bytes, voter_id owner)
    : file_(directory.empty() ? connection::in_memory : directory + "/" + file_name),
      max_bytes_(std::max(max_bytes, least_bytes)),
      owner_(owner) {}

void event_store::adopt(const std::string& directory, voter_id owner) {
  const auto file = directory + "/" + file_name;
  if (std::error_code none; !std::filesystem::exists(file, none))
    return;
  try {
    connection db{file, true};
    db.use("UPDATE about SET owner = ?").bind(owner.value).run();
  } catch (const db_error&) {
    // It is known by its old owner then, and removed.
  }
}

void event_store::give_up(const db_error& why) {
  tables_.reset();
  problem_ = std::string{why.what()} + "; the history ";
  if (!why.damaged()) {
    file_ = connection::in_memory;
    problem_ += "is kept in memory from now on";
    return;
  }
  // Nobody can use it, and nothing depends on it.
  for (const auto* part : {"", "-wal", "-shm"}) {
    std::error_code ignored;
    std::filesystem::remove(file_ + part, ignored);
  }
  if (std::error_code none; std::filesystem::exists(file_, none))
    file_ = connection::in_memory;
  problem_ += "so far is lost, and a new one starts now";
}

template <class Use>
void event_store::with_tables(Use use) {
  // A damaged file, a new one that cannot be written either, memory.
  for (int tries = 0; tries < 3; ++tries) {
    try {
      if (!tables_)
        tables_.emplace(file_, max_bytes_, owner_);
      use(*tables_);
      return;
    } catch (const db_error& why) {
      give_up(why);
    }
  }
}

void event_store::add(const std::vector<registry::told_event>& events, const clock_reading& now) {
  with_tables([&](event_tables& tables) { tables.add(events, now); });
}

registry::report event_store::answer(const registry::query& what, registry::report known) {
  auto result = known;
  with_tables([&](event_tables& tables) {
    if (const auto* events = std::get_if<registry::query_events>(&what)) {
      const auto& start = std::get<event_list>(known);
      auto from = *events;
      from.after_index = start.next_index;
      from.after_part = start.next_part;
      from.after_number = start.next_number;
      auto found = tables.find(from);
      found.missed += start.missed;
      result = std::move(found);
    } else if (const auto* history = std::get_if<registry::query_history>(&what))
      result = tables.find(*history, std::get<key_history>(known));
  });
  return result;
}

} // namespace paxtor::storage
