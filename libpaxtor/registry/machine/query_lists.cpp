// R7: lists, a page at a time. One question looks at a bounded number of things, however many there
// are and however few of them fit: what passes here holds up renewals.

#include <algorithm>
#include <optional>
#include <type_traits>

#include "libpaxtor/registry/machine/machine_impl.hpp"

namespace paxtor::registry {

namespace {

constexpr std::size_t max_waiting_listed = 10;
constexpr std::size_t max_holders_listed = 10;

/// Keys in canonical form, from one up to before another; no `to`: up to the last.
struct key_range {
  std::string from;
  std::string to;
};

/// See key_head. Canonical texts are UTF-8, so no last byte is 0xff.
std::vector<key_range> ranges_of(const std::string& prefix) {
  if (prefix.empty())
    return {{}};
  const auto from = key_head(prefix);
  auto to = from;
  ++to.back();
  return {{from, to}, {"[" + from, "[" + to}};
}

const std::string& text_of(const std::string& key) {
  return key;
}

const std::string& text_of(const term& key) {
  return key.text();
}

template <class Map>
typename Map::key_type key_for(const std::string& text) {
  if constexpr (std::is_same_v<typename Map::key_type, term>)
    return term::from_canonical(text);
  else
    return text;
}

/// Calls `look(key, value, looked)` for what fits the prefix and comes behind `what.after`, until
/// it has said true `what.limit` times. `looked` counts what was looked at; it may add to that.
/// `scan(from, visit)` visits all from that canonical text on, until `visit` returns false.
/// Returns where the next page begins; empty: there is none.
template <class Scan, class Query, class Look>
std::string walk_by(Scan scan, const Query& what, Look look) {
  const auto limit = std::clamp<std::uint64_t>(what.limit, 1, max_listed);
  std::uint64_t listed = 0;
  std::uint64_t looked = 0;
  std::string last;
  std::optional<std::string> next;
  for (const auto& range : ranges_of(what.prefix)) {
    const auto visit = [&](const auto& key, const auto& value) {
      if (!range.to.empty() && text_of(key) >= range.to)
        return false;
      if (listed >= limit || looked >= max_looked_at) {
        next = last;
        return false;
      }
      ++looked;
      const auto before = std::exchange(last, text_of(key));
      const bool there = look(key, value, looked);
      // Its queue was too long for what was left of this page: the next begins with it.
      if (!there && looked > max_looked_at && !before.empty())
        next = before;
      listed += there ? 1 : 0;
      return !next;
    };
    scan(what.after < range.from || what.after.empty() ? range.from : what.after + '\0', visit);
    if (next)
      return *next;
  }
  return {};
}

template <class Map, class Query, class Look>
std::string walk(const Map& all, const Query& what, Look look) {
  const auto scan = [&all](const std::string& from, const auto& visit) {
    for (auto pos = all.lower_bound(key_for<Map>(from));
         pos != all.end() && visit(pos->first, pos->second);)
      ++pos;
  };
  return walk_by(scan, what, look);
}

} // namespace

entry_list machine::impl::ask(const query_entries& what, const silences&) const {
  entry_list result;
  result.bucket = what.bucket;
  if (const auto* all = entries.list(what.bucket))
    result.next = walk(*all, what, [&](const term& key, const kv::entry& x, std::uint64_t& looked) {
      if (entries.has_ended(x))
        return false;
      // So a page has a MiB or two, however large its values are.
      looked += x.value.size() / 128;
      result.entries.push_back(report_of(key, x));
      return true;
    });
  return result;
}

bucket_list machine::impl::ask(const query_buckets& query, const silences&) const {
  const auto& all = entries.all();
  const auto limit = std::clamp<std::uint64_t>(query.limit, 1, max_listed);
  bucket_list result;
  auto pos =
    query.after < query.prefix ? all.lower_bound(query.prefix) : all.upper_bound(query.after);
  for (; pos != all.end() && pos->first.starts_with(query.prefix); ++pos) {
    if (result.buckets.size() == limit) {
      result.next = result.buckets.back().name;
      break;
    }
    result.buckets.push_back({pos->first, pos->second.size(), pos->second.bytes});
  }
  return result;
}

lock_list machine::impl::ask(const query_locks& what, const silences& silent) const {
  const auto is_there = [&](const owner_id& id) {
    const auto* of = who.find(id.session);
    return of != nullptr && of->name == what.node && !has_ended(held.to_reap(), id);
  };
  const auto fits = [&](const lock& x, std::uint64_t& looked) {
    if (what.waited && !x.queue)
      return false;
    if (what.node.empty() || (!held.is_free(x) && is_there(x.who->first)))
      return true;
    const bool first = looked == 1;
    for (const auto& [id, shared] : held.seats().of(x))
      if (++looked; is_there(id))
        return true;
    return x.queue && std::any_of(x.queue->begin(), x.queue->end(), [&](const place& p) {
             return (++looked <= max_looked_at || first) && is_there(p.who->first);
           });
  };
  lock_list result;
  auto page = what;
  page.after = std::max(what.after, std::string{seat_names_end});
  result.next =
    walk(held.all(), page, [&](const std::string& key, const lock& x, std::uint64_t& looked) {
      if (!fits(x, looked))
        return false;
      auto told = report_of(key, x, silent, max_waiting_listed, max_holders_listed);
      // S5: what an owner had who has ended is free before it is reaped.
      if (told.state == lock_state::free || (what.waited && told.waiting_count == 0))
        return false;
      looked += 4 * told.waiting.size(); // Their notes make a page long.
      looked += 4 * told.shared_by.size() + told.shared_count + told.delayed_count;
      result.locks.push_back(std::move(told));
      return true;
    });
  return result;
}

state_list machine::impl::ask(const query_states& what, const silences&) const {
  state_list result;
  const auto look = [&](const term& key, const kept_cell* kept, std::uint64_t& looked) {
    if (kept == nullptr) {
      looked += 4; // An erased cell, which is read like any other.
      return false;
    }
    if (!kept->labels().matches(what.wanted))
      return false;
    const bool whole = what.with_parts && !what.only_value;
    auto& state = result.states.emplace_back(whole ? states.page_of(what.kind, key, *kept)
                                                   : outline_of(what.kind, key, *kept));
    const auto& parts = kept->content.parts;
    if (const auto value = parts.find(value_part);
        what.with_parts && !whole && value != parts.end())
      state.parts.emplace(value_part, value->second.view());
    looked += who.all().size() / 64;
    // Without its spilled parts, the row has been read all the same.
    const auto read_bytes = state.bytes - (whole ? 0 : kept->spilled_bytes);
    looked += (what.with_parts ? read_bytes : key.text().size()) / 128;
    return true;
  };
  const auto scan = [&](const std::string& from, const cell_cache::visitor& visit) {
    states.cache().scan(what.kind, from, what.with_parts, what.wanted, visit);
  };
  result.next = walk_by(scan, what, look);
  return result;
}

feed_page machine::impl::ask(const query_changes& query, const silences&) const {
  const auto most = query.page_bytes != 0 ? query.page_bytes : max_feed_page_bytes;
  return states.read_feed(query.filter, query.from,
                          std::min<std::uint64_t>(most, max_feed_page_bytes),
                          query.keeps_shortcuts);
}

name_list machine::impl::ask(const query_names& what, const silences&) const {
  name_list result;
  const auto& records = singletons.records();
  result.next =
    walk(records.all(), what, [&](const term& name, const singleton& x, std::uint64_t& looked) {
      if (x.is_unhosted(unhosted_reason::dormant))
        return false;
      if (!what.node.empty()) {
        const auto* host = records.host_of(x);
        if (host == nullptr || host->name != what.node)
          return false;
      }
      // Labels and errors make a page long.
      looked += (x.problem().size() + 2 * max_text_bytes * x.spec.labels.size()) / 512;
      result.names.push_back(records.report_of(name, x));
      return true;
    });
  return result;
}

} // namespace paxtor::registry
