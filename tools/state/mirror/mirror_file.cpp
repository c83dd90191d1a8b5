#include "tools/state/mirror/mirror_file.hpp"

#include <array>
#include <charconv>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include <nlohmann/json.hpp>

#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

// `key` and `row` have no type, so SQLite converts neither 42 to '42' nor the other way.
constexpr std::array mirror_schema{
  "PRAGMA application_id = 0x50784d72",
  "PRAGMA user_version = 1",
  "CREATE TABLE singletons (key NOT NULL PRIMARY KEY, type TEXT NOT NULL, tag TEXT, "
  "schema INTEGER, version INTEGER NOT NULL, value TEXT NOT NULL)",
  "CREATE TABLE map_rows (key NOT NULL, map TEXT NOT NULL, row NOT NULL, schema INTEGER, "
  "value TEXT NOT NULL, PRIMARY KEY (key, map, row))",
  "CREATE TABLE messages (key NOT NULL, id TEXT NOT NULL, value TEXT NOT NULL, "
  "PRIMARY KEY (key, id))",
  "CREATE TABLE mirror (cursor TEXT, cluster_id TEXT, log_index INTEGER, current_at_ms INTEGER)",
  "INSERT INTO mirror DEFAULT VALUES",
  "CREATE VIEW mirror_lag AS SELECT "
  "round((julianday('now') - 2440587.5) * 86400 - current_at_ms / 1000.0, 3) AS seconds "
  "FROM mirror"};

// A power failure may undo the last commits. That is safe, because their cursor goes with them.
// So only a checkpoint syncs, which comes after 32 MiB of log.
constexpr std::array mirror_settings{
  "PRAGMA synchronous = NORMAL", "PRAGMA wal_autocheckpoint = 8192",
  "PRAGMA journal_size_limit = 67108864", "PRAGMA cache_size = -16384"};

template <class Number>
std::optional<Number> whole_number_in(std::string_view text) {
  Number number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool is_whole = error == std::errc{} && end == text.data() + text.size();
  return is_whole ? std::optional{number} : std::nullopt;
}

/// The SQL form of a key or of a row's key, given as canonical JSON. Common keys equal what `->>`
/// extracts from a value, so they can be joined with it, and different keys are never equal.
/// The result points into `json` or into `buffer`.
sql_value sql_key_of(std::string_view json, std::string& buffer) {
  if (json.starts_with('[') || json.starts_with('{'))
    return json;
  if (!json.starts_with('"')) {
    const auto number = whole_number_in<std::int64_t>(json);
    return number ? sql_value{*number} : sql_value{sql_blob{json}};
  }
  auto text = json.substr(1, json.size() - 2);
  if (text.find('\\') != std::string_view::npos)
    text = buffer = nlohmann::json::parse(json).get<std::string>();
  // As on the command line, a string that begins like JSON keeps its quotes.
  return text.starts_with('[') || text.starts_with('{') || text.starts_with('"') ? json : text;
}

sql_value sql_number_or_null(std::uint64_t number) {
  return number != 0 ? sql_value{static_cast<std::int64_t>(number)} : sql_value{};
}

/// Names the table row that a change writes, or all that it erases: the names of those rows begin
/// with the result. Keys and rows are JSON, and thus have no NUL character.
std::string place_in_mirror(const state_change& change) {
  auto owner = change.key + '\0';
  const auto map = owner + 'r' + change.map + '\0';
  switch (change.kind) {
    case change_kind::reset:
      return {};
    case change_kind::erase:
      return owner;
    case change_kind::singleton:
      return change.replaces_rows ? owner : owner + 's';
    case change_kind::clear:
      return change.map.empty() ? owner + 'r' : map;
    case change_kind::row:
    case change_kind::erase_row:
      return map + change.row + '\0';
    case change_kind::message:
    case change_kind::erase_message:
      return owner + 'm' + change.row + '\0';
  }
  return {};
}

std::size_t deferred_size(const std::pair<const std::string, state_change>& entry) {
  return sizeof entry + 2 * entry.first.size() + entry.second.value.size();
}

} // namespace

mirror_file::mirror_file(std::string path, std::function<void()> pause)
    : db_(std::move(path), std::move(pause)) {
  const auto found = whole_number_in<int>(db_.run("PRAGMA user_version").at(0)).value_or(0);
  if (found == 0)
    create_tables();
  else if (found != format)
    throw failure{db_.path() + " has the format " + std::to_string(found)
                    + ", and this program knows only " + std::to_string(format)
                    + ": use a newer paxtor, or give the path of a new file",
                  exit_failure};
  db_.begin_wal_mode();
  for (const auto* setting : mirror_settings)
    db_.run(setting);
  auto position = db_.run("SELECT cursor, cluster_id, log_index FROM mirror");
  // Somebody has deleted the row. As with a damaged cursor, only a new copy helps.
  if (position.empty())
    position = {"lost", "", "0"};
  cursor_ = position[0];
  cluster_id_ = whole_number_in<std::uint64_t>(position[1]).value_or(0);
  has_been_current_ = !position[2].empty();
}

// Before WAL mode begins, so that the application id is in the file itself, and not in its log.
void mirror_file::create_tables() {
  db_.run("BEGIN EXCLUSIVE");
  for (const auto* statement : mirror_schema)
    db_.run(statement);
  db_.run("COMMIT");
}

std::uint64_t mirror_file::count_singletons() {
  const auto row = db_.run("SELECT count(*) FROM singletons");
  return whole_number_in<std::uint64_t>(row.at(0)).value_or(0);
}

void mirror_file::apply(const change_list& page, std::uint64_t cluster_id, wall_time received) {
  if (!std::exchange(in_transaction_, true))
    db_.run("BEGIN IMMEDIATE");
  const state_change* previous = nullptr;
  for (const auto& change : page.changes) {
    apply_or_defer(change);
    if (previous == nullptr || previous->key != change.key || previous->version != change.version)
      store_version(change);
    previous = &change;
  }
  if (page.current) {
    for (const auto& [place, change] : std::exchange(deferred_, {}))
      apply_change(change);
    deferred_bytes_ = 0;
  }
  db_.run("INSERT INTO mirror (cursor) SELECT NULL WHERE NOT EXISTS (SELECT * FROM mirror)");
  cursor_ = page.cursor;
  cluster_id_ = cluster_id;
  db_.run("UPDATE mirror SET cursor = ?, cluster_id = ?", {cursor_, std::to_string(cluster_id)});
  is_at_current_page_ = page.current;
  if (page.current) {
    has_been_current_ = true;
    db_.run(
      "UPDATE mirror SET log_index = ?, current_at_ms = ?",
      {static_cast<std::int64_t>(page.index), std::int64_t{received.time_since_epoch().count()}});
  }
}

bool mirror_file::commit_if_allowed() {
  if (!in_transaction_ || !deferred_.empty() || (has_been_current_ && !is_at_current_page_))
    return false;
  db_.keep_readable();
  db_.run("COMMIT");
  in_transaction_ = false;
  return true;
}

void mirror_file::apply_or_defer(const state_change& change) try {
  drop_deferred(change);
  apply_change(change);
} catch (const unique_refusal&) {
  if (deferred_bytes_ > max_deferred_bytes)
    throw;
  auto row = change;
  row.replaces_rows = false; // That is done.
  if (row.kind == change_kind::singleton) {
    std::string buffer;
    db_.run("DELETE FROM singletons WHERE key = ?", {sql_key_of(row.key, buffer)});
  } else if (row.kind == change_kind::row || row.kind == change_kind::message) {
    const auto kind =
      row.kind == change_kind::row ? change_kind::erase_row : change_kind::erase_message;
    apply_change({.kind = kind, .key = row.key, .map = row.map, .row = row.row});
  } else {
    throw; // Only a trigger of the user's can make an erasure collide.
  }
  auto place = place_in_mirror(row);
  deferred_bytes_ += deferred_size(*deferred_.emplace(std::move(place), std::move(row)).first);
}

void mirror_file::store_version(const state_change& change) {
  if (change.version == 0 || change.kind == change_kind::singleton)
    return;
  if (const auto waiting =
        deferred_.find(place_in_mirror({.kind = change_kind::singleton, .key = change.key}));
      waiting != deferred_.end())
    waiting->second.version = change.version;
  std::string buffer;
  db_.run("UPDATE singletons SET version = ?2 WHERE key = ?1 AND version <> ?2",
          {sql_key_of(change.key, buffer), static_cast<std::int64_t>(change.version)});
}

void mirror_file::drop_deferred(const state_change& change) {
  if (deferred_.empty())
    return;
  const auto place = place_in_mirror(change);
  auto entry = deferred_.lower_bound(place);
  while (entry != deferred_.end() && entry->first.starts_with(place)) {
    deferred_bytes_ -= deferred_size(*entry);
    entry = deferred_.erase(entry);
  }
}

void mirror_file::erase_rows_and_messages(const sql_value& owner) {
  db_.run("DELETE FROM map_rows WHERE key = ?", {owner});
  db_.run("DELETE FROM messages WHERE key = ?", {owner});
}

// No statement is an INSERT OR REPLACE, which would silently delete the rows that collide in a
// user's unique index.
void mirror_file::apply_change(const state_change& change) {
  std::string key_buffer;
  std::string row_buffer;
  const auto owner = sql_key_of(change.key, key_buffer);
  switch (change.kind) {
    case change_kind::reset:
      db_.run("DELETE FROM singletons");
      db_.run("DELETE FROM map_rows");
      db_.run("DELETE FROM messages");
      break;
    case change_kind::singleton:
      if (change.replaces_rows)
        erase_rows_and_messages(owner);
      db_.run("INSERT INTO singletons (key, type, tag, schema, version, value) "
              "VALUES (?1, ?2, nullif(?3, ''), ?4, ?5, ?6) ON CONFLICT (key) DO UPDATE "
              "SET type = ?2, tag = excluded.tag, schema = ?4, version = ?5, value = ?6",
              {owner, change.type, change.tag, sql_number_or_null(change.schema),
               static_cast<std::int64_t>(change.version), change.value});
      break;
    case change_kind::erase:
      erase_rows_and_messages(owner);
      db_.run("DELETE FROM singletons WHERE key = ?", {owner});
      break;
    case change_kind::row:
      db_.run("INSERT INTO map_rows (key, map, row, schema, value) VALUES (?1, ?2, ?3, ?4, ?5) "
              "ON CONFLICT (key, map, row) DO UPDATE SET schema = ?4, value = ?5",
              {owner, change.map, sql_key_of(change.row, row_buffer),
               sql_number_or_null(change.schema), change.value});
      break;
    case change_kind::erase_row:
      db_.run("DELETE FROM map_rows WHERE key = ? AND map = ? AND row = ?",
              {owner, change.map, sql_key_of(change.row, row_buffer)});
      break;
    case change_kind::clear:
      if (change.map.empty())
        db_.run("DELETE FROM map_rows WHERE key = ?", {owner});
      else
        db_.run("DELETE FROM map_rows WHERE key = ? AND map = ?", {owner, change.map});
      break;
    case change_kind::message:
      db_.run("INSERT INTO messages (key, id, value) VALUES (?1, ?2, ?3) "
              "ON CONFLICT (key, id) DO UPDATE SET value = ?3",
              {owner, change.row, change.value});
      break;
    case change_kind::erase_message:
      db_.run("DELETE FROM messages WHERE key = ? AND id = ?", {owner, change.row});
      break;
  }
}

} // namespace paxtor::tools
