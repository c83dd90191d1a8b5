#include "libpaxtor/registry/kv/kv.hpp"

#include <nlohmann/json.hpp>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/registry/one_id.hpp"
#include "libpaxtor/registry/sessions.hpp"

namespace paxtor::registry {

namespace {

/// `who` with actor 0 is a whole session.
bool is_of(owner_id owner, owner_id who) {
  return who.actor.valid() ? owner == who : owner.session == who.session;
}

/// A put of 1.0 is stored as it was written, and is the value 1.
bool is_same_value(const std::string& stored, const std::string& expected) {
  return stored == expected
         || nlohmann::json::parse(stored, nullptr, false)
              == nlohmann::json::parse(expected, nullptr, false);
}

} // namespace

const kv::entry* kv::put(index at, const std::string& name, const term& key,
                         const std::string& value, std::optional<owner_id> owner) {
  if (const auto* chosen = get(name, key))
    return chosen;
  if (size_ >= max_kv_entries
      || (bytes_ + key.text().size() + value.size() > max_kv_bytes && !unlimited_))
    return nullptr;
  return add(name, key, {value, owner, at});
}

const kv::entry* kv::add(const std::string& name, const term& key, entry x) {
  auto where = buckets_.try_emplace(name).first;
  auto [what, fresh] = where->second.emplace(key, std::move(x));
  if (!fresh)
    return nullptr;
  ++size_;
  if (auto id = bare_spelling(key.text()))
    where->second.quoted.emplace(std::move(*id), key);
  const auto bytes = key.text().size() + what->second.value.size();
  bytes_ += bytes;
  where->second.bytes += bytes;
  if (const auto& owner = what->second.owner)
    owned_.insert({*owner, what->second.since, where, what});
  return &what->second;
}

void kv::apply(const erase_entry& cmd, const command_context& context) {
  // An entry whose owner has ended is left to `reap`.
  if (const auto* stored = find(cmd.bucket, cmd.key)) {
    const auto* found = &stored->second;
    if ((cmd.if_since && *cmd.if_since != found->since.value)
        || (!cmd.if_value.empty() && !is_same_value(found->value, cmd.if_value)))
      return refuse_with(context.reply, status::conflict,
                         "the entry is not the expected one, and was not erased: read it again");
    // F3: only the node of its owner knows that it must not put the entry again in its next
    // session, and it knows the entry by the key as it was put.
    if (found->owner && level_ >= guarded_entries_level && !canary("ANY_NODE_ERASES_OWNED_ENTRY")
        && (found->owner->session != context.from.id || stored->first != cmd.key))
      return refuse_with(context.reply, status::busy,
                         "a living actor owns the entry, which was not erased: stop that actor, or "
                         "erase the entry on its node; 'paxtor entries' shows its key and owner");
    // The window remembers a token for each command, so a repeat gets the same report.
    context.reply.grant = token{context.at.value};
    if (found->owner)
      owned_.erase({*found->owner, found->since, {}, {}});
    const auto where = buckets_.find(cmd.bucket);
    remove(where, where->second.find(stored->first));
  }
  repeat(cmd, context.from, context.reply);
}

void kv::repeat(const erase_entry& /*cmd*/, const session& /*from*/, answer& reply) {
  if (reply.code == status::ok)
    accept_with(reply, erase_report{reply.grant.valid()});
}

std::uint64_t kv::effort(const erase_entry& cmd, std::uint64_t /*batch_limit*/) {
  return cmd.if_value.empty() ? 0 : max_value_bytes / 512; // It may parse two values.
}

const kv::bucket::value_type* kv::find(const std::string& name, const term& key) const {
  const auto* all = list(name);
  if (all == nullptr)
    return nullptr;
  const auto live = [&](const term& spelling) -> const bucket::value_type* {
    const auto pos = all->find(spelling);
    return pos != all->end() && !has_ended(pos->second) ? &*pos : nullptr;
  };
  const auto* found = live(key);
  if (found != nullptr || level_ < one_id_level || canary("SPELLINGS_ARE_TWO_ENTRIES"))
    return found;
  const auto unquoted = bare_spelling(key.text());
  if (unquoted)
    found = live(term::from_canonical(*unquoted));
  if (found != nullptr || all->quoted.empty())
    return found;
  const auto& id = unquoted ? *unquoted : key.text();
  for (auto other = all->quoted.lower_bound({id, term::from_canonical({})});
       found == nullptr && other != all->quoted.end() && other->first == id; ++other)
    found = live(other->second);
  return found;
}

const kv::entry* kv::get(const std::string& name, const term& key) const {
  const auto* found = find(name, key);
  return found != nullptr ? &found->second : nullptr;
}

const kv::bucket* kv::list(const std::string& name) const {
  auto pos = buckets_.find(name);
  return pos != buckets_.end() ? &pos->second : nullptr;
}

kv::owned_it kv::first_of(owner_id who) const {
  const auto first = owned_.lower_bound(owned_entry{who, index{0}, {}, {}});
  return first != owned_.end() && is_of(first->owner, who) ? first : owned_.end();
}

void kv::remove(std::map<std::string, bucket>::iterator where, bucket::iterator pos) {
  const auto bytes = pos->first.text().size() + pos->second.value.size();
  bytes_ -= bytes;
  where->second.bytes -= bytes;
  if (auto id = bare_spelling(pos->first.text()))
    where->second.quoted.erase({std::move(*id), pos->first});
  where->second.erase(pos);
  if (where->second.empty())
    buckets_.erase(where); // R6
  --size_;
}

kv::owned_it kv::erase(owned_it one) {
  remove(one->where, one->what);
  return owned_.erase(one);
}

std::uint64_t kv::count(owner_id who) const {
  constexpr std::uint64_t most = 1000;
  std::uint64_t result = 0;
  for (auto pos = first_of(who); pos != owned_.end() && is_of(pos->owner, who) && result < most;
       ++pos)
    ++result;
  return result;
}

void kv::end(owner_id who) {
  if (first_of(who) != owned_.end() && !canary("ENTRIES_OUTLIVE_NODES"))
    to_reap_.insert(who);
}

void kv::reap(session_id who, std::uint64_t most) {
  for (auto next = to_reap_.lower_bound({who, {}});
       next != to_reap_.end() && next->session == who;) {
    for (; most > 0 && first_of(*next) != owned_.end(); --most)
      erase(first_of(*next));
    next = first_of(*next) == owned_.end() ? to_reap_.erase(next) : std::next(next);
  }
}

bool kv::has_to_reap(session_id who) const {
  const auto first = to_reap_.lower_bound({who, {}});
  return first != to_reap_.end() && first->session == who;
}

session_id kv::reap(const std::string& name, const term& key) {
  const auto* all = to_reap_.empty() ? nullptr : list(name);
  const auto pos = all != nullptr ? all->find(key) : bucket::const_iterator{};
  if (all == nullptr || pos == all->end() || !has_ended(pos->second))
    return {};
  const auto owner = *pos->second.owner;
  erase(owned_.find({owner, pos->second.since, {}, {}}));
  reap(owner.session, 0);
  return owner.session;
}

const char* kv::audit() const {
  std::size_t count = 0;
  std::size_t with_owner = 0;
  std::size_t bytes = 0;
  for (const auto& [name, entries] : buckets_) {
    if (entries.empty())
      return "I13";
    count += entries.size();
    const auto bytes_before = bytes;
    for (const auto& [key, x] : entries) {
      bytes += key.text().size() + x.value.size();
      if (x.owner) {
        ++with_owner;
        const auto indexed = owned_.find(owned_entry{*x.owner, x.since, {}, {}});
        if (indexed == owned_.end() || &indexed->where->second != &entries
            || &indexed->what->second != &x)
          return "I13";
      }
    }
    if (bytes - bytes_before != entries.bytes)
      return "I13";
  }
  for (auto who : to_reap_) {
    if (first_of(who) == owned_.end())
      return "I65";
  }
  return count == size_ && bytes == bytes_ && with_owner == owned_.size() ? nullptr : "I13";
}

void kv::save(image_writer& out) const {
  out.number(buckets_.size());
  for (const auto& [name, entries] : buckets_) {
    out.text(name);
    out.number(entries.size());
    for (const auto& [key, x] : entries) {
      out.text(key.text());
      out.text(x.value);
      out.id(x.since);
      out.number(!x.owner ? 0 : to_reap_.contains(*x.owner) ? 2 : 1);
      if (x.owner) {
        out.id(x.owner->session);
        out.id(x.owner->actor);
      }
    }
  }
}

bool kv::load(image_reader& in) {
  auto buckets = in.count();
  for (std::size_t i = 0; in.ok() && i < buckets; ++i) {
    std::string name{in.text(max_text_bytes)};
    auto entries = in.count();
    for (std::size_t k = 0; in.ok() && k < entries; ++k) {
      auto key = term::from_canonical(std::string{in.text(max_term_bytes)});
      std::string value{in.text(max_value_bytes)};
      auto since = in.id<index>();
      std::optional<owner_id> owner;
      if (const auto owned = in.number_upto(2); owned != 0) {
        owner.emplace();
        owner->session = in.id<session_id>();
        owner->actor = in.id<local_actor_id>();
        if (owned == 2)
          to_reap_.insert(*owner);
      }
      if (!in.ok() || size_ >= max_kv_entries
          || add(name, key, {std::move(value), owner, since}) == nullptr)
        return false;
    }
  }
  // Entries that share an owner and an index would have collapsed into one.
  return in.ok() && audit() == nullptr;
}

} // namespace paxtor::registry
