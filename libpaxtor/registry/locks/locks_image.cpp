// The locks' part of the image: owners with what they hold, then queues, then waiting requests.

#include <algorithm>
#include <map>
#include <utility>

#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/locks/key_order.hpp"
#include "libpaxtor/registry/locks/locks.hpp"

namespace paxtor::registry {

namespace {

/// Tokens have 63 bits in a lock.
constexpr std::uint64_t max_token = (std::uint64_t{1} << 63) - 1;

void save_owner(image_writer& out, owner_id who) {
  out.id(who.session);
  out.id(who.actor);
}

owner_id load_owner(image_reader& in) {
  owner_id result;
  result.session = in.id<session_id>();
  result.actor = in.id<local_actor_id>();
  return result;
}

void save_keys(image_writer& out, const std::vector<lock_it>& keys) {
  out.number(keys.size());
  for (auto key : keys)
    out.text(key->first);
}

bool load_keys(image_reader& in, lock_map& among, std::vector<lock_it>& keys) {
  auto size = in.count();
  if (size == 0 || size > max_keys_per_acquire)
    return false;
  for (std::size_t i = 0; in.ok() && i < size; ++i) {
    auto key = among.find(in.text(max_term_bytes));
    if (key == among.end() || is_seat_name(key->first))
      return false;
    keys.push_back(key);
  }
  return in.ok();
}

void save_enclosing(image_writer& out, const std::vector<owner_id>& owners) {
  out.number(owners.size());
  for (const auto outer : owners)
    save_owner(out, outer);
}

std::vector<owner_id> load_enclosing(image_reader& in) {
  std::vector<owner_id> owners(in.number_upto(max_enclosing_owners));
  for (auto& outer : owners)
    outer = load_owner(in);
  return owners;
}

/// One lock of an owner.
struct held_line {
  std::string_view key;
  std::uint64_t grant;
  std::uint64_t strict;
  std::uint32_t holders;
  std::uint32_t slot;
  seq of;
  std::uint64_t at;
};

std::vector<held_line> load_held_lines(image_reader& in) {
  std::vector<held_line> lines;
  auto count = in.count();
  for (std::size_t k = 0; in.ok() && k < count; ++k) {
    held_line x{};
    x.key = in.text(max_term_bytes);
    x.grant = in.number_upto(max_token);
    const auto terms = in.number_upto(in.has(level_2_image) ? 2 * max_holders - 1 : 1);
    x.strict = terms & 1;
    x.holders = static_cast<std::uint32_t>(terms >> 1) + 1;
    x.slot = static_cast<std::uint32_t>(x.holders > 1 ? in.number_upto(x.holders - 1) : 0);
    x.of = in.id<seq>();
    x.at = in.number_since(level_0_image);
    lines.push_back(x);
  }
  return lines;
}

} // namespace

void locks::save(image_writer& out) const {
  auto none = const_cast<lock_map&>(locks_).end();
  out.number(owners_.size());
  for (const auto& [id, x] : owners_) {
    save_owner(out, id);
    std::uint64_t count = 0;
    for (auto key = x.held; key != none; key = key->second.next)
      ++count;
    out.number(count);
    for (auto key = x.held; key != none; key = key->second.next) {
      const auto held = seats_.key_of(key);
      const auto how = held == key ? seat{key} : *seats_.find(held->second, id);
      out.text(held->first);
      out.number(key->second.grant);
      // In one number, so that an exclusive lock has the same bytes in all versions.
      out.number(std::uint64_t{how.holders - 1} << 1 | key->second.strict);
      if (how.holders > 1)
        out.number(how.slot);
      out.id(key->second.of);
      out.number(key->second.at << 1 | key->second.told);
    }
  }
  std::uint64_t queues = 0;
  for (const auto& [key, x] : locks_)
    queues += x.queue ? 1 : 0;
  out.number(queues);
  for (const auto& [key, x] : locks_) {
    if (!x.queue)
      continue;
    out.text(key);
    out.number(x.queue->size());
    for (const auto& p : *x.queue) {
      save_owner(out, p.who->first);
      out.id(p.since);
      out.number(p.at);
      if (out.has(level_2_image))
        out.number(p.holders - 1);
    }
  }
  std::uint64_t extras = 0;
  for (const auto& [id, x] : owners_)
    extras += x.extra ? 1 : 0;
  out.number(extras);
  for (const auto& [id, x] : owners_) {
    if (!x.extra)
      continue;
    save_owner(out, id);
    out.number(x.extra->waits.size());
    for (const auto& req : x.extra->waits) {
      out.id(req->id);
      out.id(req->of);
      out.number(static_cast<std::uint64_t>(req->kind));
      out.number(req->at);
      if (out.has(level_2_image))
        out.number(req->delay_ms);
      save_keys(out, req->keys);
      if (out.has(level_7_image))
        save_enclosing(out, req->enclosing);
    }
    out.number(x.extra->mixed.size());
    for (const auto& grant : x.extra->mixed) {
      out.id(grant.of);
      out.id(grant.grant);
      save_keys(out, grant.keys);
    }
  }
  save_remains(out);
  save_notes(out);
  if (!out.has(level_2_image))
    return;
  save_delays(out);
  out.number(unserved_.size());
  for (const auto& key : unserved_)
    out.text(key);
}

bool locks::load_unserved(image_reader& in) {
  for (auto left = in.count(); in.ok() && left > 0; --left) {
    const auto key = in.text(max_term_bytes);
    if (is_seat_name(key) || !locks_.contains(key) || !unserved_.emplace(key).second)
      return false;
  }
  return in.ok();
}

lock_it locks::load_key(std::string_view text) {
  if (is_seat_name(text))
    return locks_.end();
  const bool is_last = locks_.empty() || locks_.rbegin()->first < text;
  const auto key = is_last ? locks_.end() : locks_.lower_bound(text);
  return key != locks_.end() && key->first == text ? key : add(key, std::string{text});
}

void locks::save_remains(image_writer& out) const {
  const auto none = const_cast<lock_map&>(locks_).end();
  out.number(most_);
  out.number(remains_.size());
  for (const auto& [id, what] : remains_) {
    save_owner(out, id);
    out.number(what.keep_strict ? 1 : 0);
    out.id(what.next);
    out.text(what.after != none ? std::string_view{seats_.key_of(what.after)->first}
                                : std::string_view{});
  }
}

bool locks::load_remains(image_reader& in) {
  most_ = in.number();
  const auto size = in.count();
  for (std::size_t i = 0; in.ok() && i < size; ++i) {
    const auto id = load_owner(in);
    remains what{in.number_upto(1) == 1, in.id<local_actor_id>(), locks_.end()};
    if (const auto after = in.text(max_term_bytes); !after.empty()) {
      what.after = locks_.find(after);
      if (what.after == locks_.end() || is_seat_name(after))
        return false;
      if (const auto* shared = seats_.find(what.after->second, {id.session, what.next}))
        what.after = shared->record;
    }
    if (!remains_.emplace(id, what).second)
      return false;
  }
  return in.ok() && most_ > 0;
}

/// An image lists the keys by owner. Adding them in their own order needs no search, and lays them
/// out in memory so that the audit's walks are quick.
std::vector<lock_it> locks::add_held_keys(image_reader in) {
  std::vector<std::string_view> texts;
  for (auto owners = in.count(); in.ok() && owners > 0; --owners) {
    load_owner(in);
    for (const auto& line : load_held_lines(in))
      texts.push_back(line.key);
  }
  std::vector<lock_it> keys(texts.size(), locks_.end());
  for (const auto position : key_order(texts))
    keys[position] = load_key(texts[position]);
  return keys;
}

bool locks::load_owners(image_reader& in) {
  const auto keys = add_held_keys(in);
  std::size_t lines_read = 0;
  auto owners = in.count();
  owner_id before;
  for (std::size_t i = 0; in.ok() && i < owners; ++i) {
    auto id = load_owner(in);
    if (!(before < id))
      return false;
    before = id;
    auto me = ensure_owner(id);
    // The list is written latest first, and linked from its end.
    const auto lines = load_held_lines(in);
    lines_read += lines.size();
    auto position = lines_read;
    for (auto x = lines.rbegin(); in.ok() && x != lines.rend(); ++x) {
      auto key = keys.at(--position);
      if (key == locks_.end() || key->second.who != owners_.end() || holding(key, me))
        return false; // I11: one owner per key
      if (x->holders > 1) {
        if (!seats_.take_slot(key->second, x->slot, x->holders))
          return false;
        key = seats_.add(key, id, x->slot);
        ++me->second.contended;
      }
      link(key, me, token{x->grant}, x->of,
           x->strict == 1 ? ownership::strict : ownership::bounded);
      key->second.at = x->at >> 1;
      key->second.told = x->at & 1;
    }
  }
  return in.ok();
}

bool locks::load_queues(image_reader& in) {
  auto queues = in.count();
  for (std::size_t i = 0; in.ok() && i < queues; ++i) {
    const auto key = load_key(in.text(max_term_bytes));
    if (key == locks_.end() || key->second.queue)
      return false;
    auto& x = key->second;
    x.queue = std::make_unique<place_list>();
    auto places = in.count();
    for (std::size_t k = 0; in.ok() && k < places; ++k) {
      auto who = owners_.find(load_owner(in));
      if (who == owners_.end())
        return false;
      const auto since = in.id<index>();
      const auto at = in.number_since(level_0_image);
      const auto others = in.has(level_2_image) ? in.number_upto(max_holders - 1) : 0;
      x.queue->push_back({who, since, 0, static_cast<std::uint32_t>(others) + 1, at});
      shared_places_ += others > 0 ? 1 : 0;
      note_place(*x.queue, std::prev(x.queue->end()), 1);
    }
    if (x.who != owners_.end())
      ++x.who->second.contended;
  }
  return in.ok();
}

bool locks::load_requests(image_reader& in) {
  const auto extras = in.count();
  if (extras == 0)
    return in.ok();
  std::map<std::pair<const lock*, owner_id>, place_it> places;
  for (auto& [key, x] : locks_) {
    if (!x.queue)
      continue;
    for (auto p = x.queue->begin(); p != x.queue->end(); ++p)
      places.emplace(std::pair{&x, p->who->first}, p);
  }
  for (std::size_t i = 0; in.ok() && i < extras; ++i) {
    auto me = owners_.find(load_owner(in));
    if (me == owners_.end() || me->second.extra)
      return false;
    auto& extra = extra_of(me);
    auto waits = in.count();
    for (std::size_t k = 0; in.ok() && k < waits; ++k) {
      auto req = std::make_unique<request>();
      req->id = in.id<index>();
      req->of = in.id<seq>();
      req->kind = static_cast<ownership>(in.number_upto(1));
      req->at = in.number_since(level_0_image);
      req->delay_ms = in.has(level_2_image) ? in.number_upto(max_lock_delay_ms) : 0;
      if (!load_keys(in, locks_, req->keys))
        return false;
      if (in.has(level_7_image))
        req->enclosing = load_enclosing(in);
      for (auto key : req->keys) {
        if (holding(key, me))
          continue;
        auto where = places.find({&key->second, me->first});
        if (where == places.end())
          return false;
        ++where->second->requests;
        req->missing.push_back({key, where->second});
      }
      count_wait(me->first.session, *req);
      extra.waits.push_back(std::move(req));
    }
    auto mixed = in.count();
    for (std::size_t k = 0; in.ok() && k < mixed; ++k) {
      mixed_grant grant{in.id<seq>(), token{}, {}};
      grant.grant = in.id<token>();
      if (!load_keys(in, locks_, grant.keys))
        return false;
      extra.mixed.push_back(std::move(grant));
    }
  }
  return in.ok();
}

bool locks::load(image_reader& in) {
  if (!load_owners(in) || !load_queues(in) || !load_requests(in))
    return false;
  look_for_spare_keys();
  if (in.has(level_0_image) && (!load_remains(in) || !load_notes(in)))
    return false;
  return !in.has(level_2_image) || (load_delays(in) && load_unserved(in));
}

} // namespace paxtor::registry
