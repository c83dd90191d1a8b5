// What people are told of locks: when they were granted, and what their owners say of themselves.
// No rule reads it.

#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/locks/locks.hpp"

namespace paxtor::registry {

std::string_view locks::note_of(owner_id who) const {
  if (notes_.empty())
    return {};
  const auto known = notes_.find(who);
  return known != notes_.end() ? std::string_view{known->second} : std::string_view{};
}

void locks::drop_note(owner_id who) {
  if (!owners_.contains(who))
    notes_.erase(who);
}

/// `asked`: when its owner did.
void locks::note_granted(lock_it key, std::uint64_t asked) {
  auto& x = key->second;
  x.at = events_.now();
  const auto& text = seats_.key_of(key)->first;
  x.told = events_.granted(text, x.who->first, note_of(x.who->first), asked) ? 1 : 0;
}

void locks::note_change(lock_it key) {
  if (tracks_changes_)
    changes_.push_back(key_number(id_of_key(key->first)));
}

void locks::save_notes(image_writer& out) const {
  out.number(notes_.size());
  for (const auto& [who, note] : notes_) {
    out.id(who.session);
    out.id(who.actor);
    out.text(note);
  }
}

bool locks::load_notes(image_reader& in) {
  const auto size = in.count();
  for (std::size_t i = 0; in.ok() && i < size; ++i) {
    owner_id who;
    who.session = in.id<session_id>();
    who.actor = in.id<local_actor_id>();
    if (!notes_.emplace(who, in.text(max_note_bytes)).second)
      return false;
  }
  return in.ok();
}

} // namespace paxtor::registry
