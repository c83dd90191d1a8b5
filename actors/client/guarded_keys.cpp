#include "actors/client/guarded_keys.hpp"

#include <array>
#include <cstdio>
#include <string_view>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::actors {

namespace {

/// It ends between two characters, because a line of JSON must be UTF-8.
std::string_view shown_part(std::string_view key) {
  return whole_characters(key, 200);
}

} // namespace

void guarded_keys::add_lock(local_actor_id owner, const term& key) {
  const std::lock_guard guard{mutex_};
  locks_.emplace(owner, printable_json(key.text()));
}

void guarded_keys::remove_locks(local_actor_id owner) {
  const std::lock_guard guard{mutex_};
  locks_.erase(locks_.lower_bound({owner, {}}), locks_.lower_bound({owner.next(), {}}));
}

void guarded_keys::add_singleton(const term& key, token grant) {
  const std::lock_guard guard{mutex_};
  singletons_.emplace(grant, printable_json(key.text()));
}

void guarded_keys::remove_singleton(const term& key, token grant) {
  const std::lock_guard guard{mutex_};
  singletons_.erase({grant, printable_json(key.text())});
}

std::size_t guarded_keys::write(std::span<char> buffer) const noexcept {
  const std::unique_lock guard{mutex_, std::try_to_lock};
  if (!guard)
    return 0;
  std::size_t size = 0;
  const auto append = [&](std::string_view text) {
    size += text.copy(buffer.data() + size, buffer.size() - size);
  };
  std::size_t named = 0;
  const auto append_keys = [&](std::string_view kind, const auto& keys) {
    for (auto next = keys.begin(); next != keys.end() && named < max_named; ++next) {
      append(named++ == 0 ? "; keys: " : ", ");
      append(kind);
      append(shown_part(next->second));
    }
  };
  append_keys("lock ", locks_);
  append_keys("singleton ", singletons_);
  if (const auto others = locks_.size() + singletons_.size() - named; others > 0) {
    std::array<char, 40> text{};
    (void)std::snprintf(text.data(), text.size(), ", and %zu more", others);
    append(text.data());
  }
  return size;
}

} // namespace paxtor::actors
