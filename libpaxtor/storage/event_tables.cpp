#include "libpaxtor/storage/event_tables.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <string_view>
#include <tuple>

#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::storage {

namespace {

constexpr std::uint64_t event_format = 1;
constexpr std::uint64_t event_page_bytes = 4096;
std::uint64_t ms_of(const std::optional<wall_time>& when) {
  return when ? static_cast<std::uint64_t>(when->time_since_epoch().count()) : 0;
}

wall_time time_of(std::uint64_t ms) {
  return wall_time{std::chrono::milliseconds{ms}};
}

std::string row_of_node(std::uint64_t session) {
  return "n" + std::to_string(session); // No key in canonical form is one.
}

/// No key in canonical form is this text.
constexpr std::string_view operator_calls_row = "operators";

std::string row_key(const event& what) {
  if (what.kind == event_kind::operator_call || what.kind == event_kind::operator_call_refused)
    return std::string{operator_calls_row};
  const bool node = what.kind == event_kind::node_joined || what.kind == event_kind::node_ended;
  return node ? row_of_node(what.who.session) : what.key;
}

bool is_end(event_kind kind) {
  return kind == event_kind::lock_freed || kind == event_kind::singleton_ended;
}

event_kind began_as(event_kind kind) {
  const bool lock = kind == event_kind::lock_granted || kind == event_kind::lock_freed;
  return lock ? event_kind::lock_granted : event_kind::singleton_started;
}

std::pair<std::uint64_t, std::uint64_t> place_of(const event& what) {
  return {what.index, what.part};
}

std::vector<registry::told_event> read_events(std::string_view body) {
  std::vector<registry::told_event> result;
  // A row that cannot be read is of a newer version, which this one was after: it is left out.
  if (!registry::decode(body, result))
    result.clear();
  return result;
}

std::set<std::string> keys_of(const std::vector<registry::told_event>& events) {
  std::set<std::string> result;
  for (const auto& x : events)
    if (auto key = row_key(x.what); !key.empty())
      result.insert(std::move(key));
  return result;
}

/// About how many bytes it takes in an answer.
std::size_t weight(const event& what) {
  return 64 + what.key.size() + what.detail.size() + what.who.node.size() + what.who.note.size();
}

} // namespace

event_tables::event_tables(const std::string& file, std::uint64_t max_bytes, voter_id owner)
    : db_(file, true), max_bytes_(max_bytes) {
  db_.execute("PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF;"
              "PRAGMA temp_store=MEMORY; PRAGMA trusted_schema=OFF; PRAGMA cell_size_check=ON;"
              "PRAGMA secure_delete=FAST; PRAGMA journal_size_limit=4194304");
  const auto version = [this] {
    auto row = db_.use("PRAGMA user_version");
    return row.step() ? row.number(0) : 0;
  }();
  if (version != 0) {
    auto check = db_.use("PRAGMA quick_check(1)");
    if (version != event_format || !check.step() || check.bytes(0) != "ok")
      throw db_error(file + ": is damaged, or was written by another version", db_fault::damaged);
  }
  open(owner);
}

void event_tables::open(voter_id owner) {
  // `idx` and `part` are those of the last event of a row, `at` is the time of the first.
  db_.execute("CREATE TABLE IF NOT EXISTS events(id INTEGER PRIMARY KEY, idx INTEGER, "
              "part INTEGER, at INTEGER, body BLOB);"
              "CREATE INDEX IF NOT EXISTS by_place ON events(idx, part);"
              "CREATE TABLE IF NOT EXISTS keys(key BLOB, id INTEGER, PRIMARY KEY(key, id)) "
              "WITHOUT ROWID;"
              "CREATE TABLE IF NOT EXISTS about(owner INTEGER, whole_since INTEGER);"
              "PRAGMA user_version="
              + std::to_string(event_format));
  bool ours = false;
  if (auto row = db_.use("SELECT owner, whole_since FROM about"); row.step()) {
    ours = row.number(0) == owner.value;
    whole_since_ = ours ? row.number(1) : 0;
  }
  if (!ours) {
    db_.run("DELETE FROM events");
    db_.run("DELETE FROM keys");
    db_.run("DELETE FROM about");
    db_.use("INSERT INTO about VALUES(?, 0)").bind(owner.value).run();
  }
  if (auto row = db_.use("SELECT idx, part FROM events ORDER BY id DESC LIMIT 1"); row.step())
    last_ = {row.number(0), row.number(1)};
}

void event_tables::add(const std::vector<registry::told_event>& events, const clock_reading& now) {
  const auto first = std::find_if(events.begin(), events.end(),
                                  [this](const auto& x) { return place_of(x.what) > last_; });
  if (first == events.end())
    return;
  transaction all{db_};
  auto last = last_;
  for (auto x = first; x != events.end(); ++x) {
    if (place{x->previous_index, x->previous_part} != last || whole_since_ == 0) {
      whole_since_ = ms_of(x->what.at);
      db_.use("UPDATE about SET whole_since = ?").bind(whole_since_).run();
    }
    last = place_of(x->what);
  }
  for (auto from = first; from != events.end();) {
    const auto left = static_cast<std::size_t>(events.end() - from);
    const auto to = from + static_cast<std::ptrdiff_t>(std::min(left, max_together));
    insert({from, to});
    from = to;
  }
  // A leader whose clock is fast must not end what every voter remembers.
  const auto own = std::chrono::floor<std::chrono::milliseconds>(now.wall);
  drop_old(aging_.observe(ms_of(std::min(events.back().what.at.value_or(own), own)), now.steady));
  all.commit();
  last_ = last;
}

void event_tables::insert(const std::vector<registry::told_event>& together) {
  const auto body = registry::encode(together);
  const auto last = place_of(together.back().what);
  db_.use("INSERT INTO events(idx, part, at, body) VALUES(?, ?, ?, ?)")
    .bind(last.first)
    .bind(last.second)
    .bind(ms_of(together.front().what.at))
    .bind(body)
    .run();
  for (const auto& key : keys_of(together))
    db_.use("INSERT INTO keys VALUES(?, last_insert_rowid())").bind(key).run();
}

void event_tables::drop_first() {
  std::uint64_t id = 0;
  std::set<std::string> keys;
  {
    auto row = db_.use("SELECT id, body FROM events ORDER BY id LIMIT 1");
    if (!row.step())
      return;
    id = row.number(0);
    keys = keys_of(read_events(row.bytes(1)));
  }
  for (const auto& key : keys)
    db_.use("DELETE FROM keys WHERE key = ? AND id = ?").bind(key).bind(id).run();
  db_.use("DELETE FROM events WHERE id = ?").bind(id).run();
}

void event_tables::drop_old(std::optional<std::uint64_t> trusted_ms) {
  const auto first = [this](const char* what) {
    auto row = db_.use(what);
    return row.step() ? row.number(0) : 0;
  };
  const auto too_many = [&] {
    return (first("PRAGMA page_count") - first("PRAGMA freelist_count")) * event_page_bytes
           > max_bytes_;
  };
  // A row with a time in the future goes with the row after it, or it would keep all later ones.
  const auto too_old = [&](std::uint64_t now_ms) {
    auto row = db_.use("SELECT at FROM events WHERE at <= ? ORDER BY id LIMIT 1");
    row.bind(now_ms);
    return row.step() && row.number(0) + max_age_ms < now_ms;
  };
  // The last row stays, however large it is.
  while (first("SELECT count(*) FROM (SELECT 1 FROM events LIMIT 2)") == 2
         && (too_many() || (trusted_ms && too_old(*trusted_ms))))
    drop_first();
}

event_list event_tables::latest(const registry::query_events& what) {
  const auto head = registry::key_head(what.prefix);
  const auto limit = std::clamp<std::uint64_t>(what.limit, 1, registry::max_listed);
  event_list result;
  result.next_index = last_.first;
  result.next_part = last_.second;
  std::uint64_t looked = 0;
  std::size_t bytes = 0;
  // Those before the first event that is listed were not asked for.
  std::uint64_t later_number = 0;
  const auto full = [&] {
    return looked >= max_looked_at || result.events.size() >= limit || bytes >= max_answer_bytes;
  };
  auto row = db_.use("SELECT body FROM events ORDER BY id DESC");
  while (!full() && row.step()) {
    auto together = read_events(row.bytes(0));
    for (auto x = together.rbegin(); x != together.rend() && !full(); ++x) {
      if (looked++ == 0)
        result.next_number = x->number;
      // The registry dropped those in between, or this voter passed them with a snapshot.
      if (const auto later = std::exchange(later_number, x->number); later > x->number)
        result.missed += later - x->number - 1;
      if (!registry::begins_with(x->what.key, head))
        continue;
      bytes += weight(x->what);
      x->what.number = x->number;
      result.events.push_back(std::move(x->what));
    }
  }
  std::reverse(result.events.begin(), result.events.end());
  return result;
}

event_list event_tables::latest_operator_calls(std::uint64_t limit) {
  event_list result;
  std::tie(result.next_index, result.next_part) = last_;
  std::size_t bytes = 0;
  const auto full = [&] { return result.events.size() >= limit || bytes >= max_answer_bytes; };
  auto row = db_.use("SELECT body FROM keys JOIN events USING(id) WHERE key = ? "
                     "ORDER BY id DESC");
  row.bind(operator_calls_row);
  while (!full() && row.step()) {
    auto together = read_events(row.bytes(0));
    for (auto x = together.rbegin(); x != together.rend() && !full(); ++x) {
      if (row_key(x->what) != operator_calls_row)
        continue;
      bytes += weight(x->what);
      x->what.number = x->number;
      result.events.push_back(std::move(x->what));
    }
  }
  std::reverse(result.events.begin(), result.events.end());
  return result;
}

event_list event_tables::find(const registry::query_events& what) {
  if (what.operators)
    return latest_operator_calls(std::clamp<std::uint64_t>(what.limit, 1, registry::max_listed));
  if (what.after_index == 0)
    return latest(what);
  const auto head = registry::key_head(what.prefix);
  const auto limit = std::clamp<std::uint64_t>(what.limit, 1, registry::max_listed);
  event_list result;
  place before{what.after_index, what.after_part};
  auto number = what.after_number; // of the event there; 0: it is not known
  std::uint64_t looked = 0;
  std::size_t bytes = 0;
  const auto full = [&] {
    return looked >= max_looked_at || result.events.size() >= limit || bytes >= max_answer_bytes;
  };
  // The row that ends with the event before, too: it has its number.
  auto row = db_.use("SELECT body FROM events WHERE (idx, part) >= (?, ?) ORDER BY idx, part");
  row.bind(before.first).bind(before.second);
  while (!full() && row.step()) {
    for (auto& x : read_events(row.bytes(0))) {
      if (place_of(x.what) <= before) {
        if (place_of(x.what) == before)
          number = x.number;
        continue;
      }
      if (full())
        break;
      ++looked;
      // What was told between and is not here: one event at least.
      if (place{x.previous_index, x.previous_part} <= before)
        result.missed += x.dropped;
      else
        result.missed += number != 0 && number < x.number ? x.number - number - 1
                                                          : std::max<std::uint64_t>(1, x.dropped);
      before = place_of(x.what);
      number = x.number;
      if (!registry::begins_with(x.what.key, head))
        continue;
      bytes += weight(x.what);
      x.what.number = x.number;
      result.events.push_back(std::move(x.what));
    }
  }
  result.next_index = before.first;
  result.next_part = before.second;
  result.next_number = number;
  return result;
}

void event_tables::end_with_node(past_owner& who) {
  auto row = db_.use("SELECT body FROM keys JOIN events USING(id) WHERE key = ? "
                     "ORDER BY id DESC LIMIT 1");
  const auto key = row_of_node(who.session);
  row.bind(key);
  if (!row.step())
    return;
  for (const auto& x : read_events(row.bytes(0))) {
    if (x.what.kind != event_kind::node_ended || x.what.who.session != who.session)
      continue;
    who.to = x.what.at;
    who.reason = x.what.reason;
    who.detail = x.what.detail;
  }
}

/// Events come latest first: the end of an owner before its beginning.
void event_tables::add_past(const event& what, std::vector<past_owner>& owners) {
  if (what.kind == event_kind::singleton_quarantined)
    return;
  if (what.kind == event_kind::singleton_start_failed) {
    owners.push_back({what.who, what.token, event_kind::singleton_started, what.at, what.at,
                      std::nullopt, end_reason::exited, "its start failed: " + what.detail});
    return;
  }
  const auto kind = began_as(what.kind);
  const auto known = std::find_if(owners.begin(), owners.end(), [&](const past_owner& x) {
    // Shared holders that one entry has granted have the same token.
    const bool same_owner = x.session == what.who.session && x.actor == what.who.actor;
    return x.token == what.token && x.kind == kind
           && (same_owner || kind != event_kind::lock_granted);
  });
  if (is_end(what.kind)) {
    if (known != owners.end())
      return;
    auto& who = owners.emplace_back();
    static_cast<owner_info&>(who) = what.who;
    who.token = what.token;
    who.kind = kind;
    who.to = what.at;
    if (what.at && what.lasted)
      who.from = *what.at - *what.lasted;
    who.reason = what.reason;
    who.detail = what.detail;
    return;
  }
  if (known != owners.end()) {
    known->from = what.at;
    known->waited = what.waited;
    return;
  }
  // Its end was one of very many: it went with its node, or before the next one came.
  past_owner who;
  static_cast<owner_info&>(who) = what.who;
  who.token = what.token;
  who.kind = kind;
  who.from = what.at;
  who.waited = what.waited;
  end_with_node(who);
  if (!who.to) {
    who.to = what.at;
    for (const auto& x : owners)
      if (x.kind == kind && x.token > who.token && x.from)
        who.to = x.from; // The one that came next stands last.
  }
  owners.push_back(std::move(who));
}

key_history event_tables::find(const registry::query_history& what, key_history known) {
  auto& owners = known.owners;
  std::uint64_t looked = 0;
  // R23: a lock's events have the spelling of its record.
  std::vector<term> spellings{what.key};
  const auto collect = [&spellings](const term& spelling) {
    spellings.push_back(spelling);
    return false;
  };
  (void)find_other_spelling(what.key, collect, [this](const std::string& prefix) {
    auto next = db_.use("SELECT key FROM keys WHERE key >= ? ORDER BY key LIMIT 1");
    next.bind(std::string_view{prefix});
    return next.step() && next.bytes(0).starts_with(prefix);
  });
  for (const auto& key : spellings) {
    auto row = db_.use("SELECT body FROM keys JOIN events USING(id) WHERE key = ? "
                       "ORDER BY id DESC");
    row.bind(std::string_view{key.text()});
    while (row.step()) {
      if (looked > max_looked_at || owners.size() > registry::max_listed) {
        known.more = true;
        break;
      }
      const auto together = read_events(row.bytes(0));
      looked += together.size();
      for (auto x = together.rbegin(); x != together.rend(); ++x) {
        const bool of_lock =
          x->what.kind == event_kind::lock_granted || x->what.kind == event_kind::lock_freed;
        if (x->what.key != key.text() || (key != what.key && !of_lock))
          continue;
        if (x->what.kind != event_kind::message_order)
          add_past(x->what, owners);
        else if (ms_of(x->what.at) >= what.since_ms && known.orders.size() < registry::max_listed)
          known.orders.push_back(x->what);
      }
    }
  }
  std::erase_if(owners, [&](const past_owner& x) { return x.to && ms_of(x.to) < what.since_ms; });
  std::stable_sort(owners.begin(), owners.end(),
                   [](const auto& x, const auto& y) { return x.token > y.token; });
  const auto limit = std::clamp<std::uint64_t>(what.limit, 1, registry::max_listed);
  if (owners.size() > limit) {
    owners.resize(limit);
    known.more = true;
  }
  auto oldest = db_.use("SELECT at FROM events ORDER BY id LIMIT 1");
  if (oldest.step())
    known.known_since = time_of(std::max(oldest.number(0), whole_since_));
  return known;
}

} // namespace paxtor::storage
