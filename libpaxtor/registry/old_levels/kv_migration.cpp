// Entries that the build 19d7842 stored under keys whose form has changed since (V2).

#include <utility>
#include <vector>

#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/kv/kv.hpp"
#include "libpaxtor/registry/old_levels/migrated_keys.hpp"

namespace paxtor::registry {

void kv::migrate_keys(std::vector<key_collision>& collisions) {
  for (auto& [name, entries] : buckets_) {
    std::vector<std::pair<term, term>> changed;
    for (const auto& [key, x] : entries)
      if (auto current = x.owner ? std::nullopt : current_form(key.text()))
        changed.emplace_back(key, std::move(*current));
    for (auto& [old, current] : changed) {
      auto moved = entries.extract(old);
      if (entries.contains(current)) {
        auto number = moved.mapped().since.value;
        while (entries.contains(spare_key(current, number)))
          ++number;
        collisions.push_back({name, old.text(), current, spare_key(current, number)});
        current = collisions.back().spare;
      }
      bytes_ = bytes_ - old.text().size() + current.text().size();
      entries.bytes = entries.bytes - old.text().size() + current.text().size();
      entries.quoted.erase({id_of_key(old.text()), old});
      if (auto id = bare_spelling(current.text()))
        entries.quoted.emplace(std::move(*id), current);
      moved.key() = std::move(current);
      entries.insert(std::move(moved));
    }
  }
}

} // namespace paxtor::registry
