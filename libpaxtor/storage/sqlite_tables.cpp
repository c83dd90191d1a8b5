#include "libpaxtor/storage/sqlite_tables.hpp"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "libpaxtor/storage/wal_link.hpp"

namespace paxtor::storage {

namespace {

/// "Pxtr": tells a store of ours from any other SQLite file.
constexpr std::uint64_t application = 0x50787472;

} // namespace

std::uint64_t checksum(std::string_view table, std::string_view key, std::string_view value) {
  std::string all;
  all.reserve(table.size() + key.size() + value.size() + 2);
  all += table;
  all.push_back('\0');
  all += key;
  all.push_back('\0');
  all += value;
  const auto digest = sha256(all);
  std::uint64_t result = 0;
  for (int i = 0; i < 8; ++i)
    result = result << 8 | static_cast<unsigned char>(digest[static_cast<std::size_t>(i)]);
  return result;
}

std::string key_of(slot where, const ballot& at) {
  return to_string(where) + "/" + to_string(at);
}

std::string key_of_part(slot upto, std::uint64_t nth) {
  return to_string(upto) + "/" + std::to_string(nth);
}

sqlite_tables::sqlite_tables(const std::string& file, access how)
    : log_(check_log(log_of(file), read_sync_mark(file))), db_(file, how == access::write) {
  // Also if the file is refused: a store that was killed is not whole without its log.
  db_.keep_log(true);
  check_kind();
}

void sqlite_tables::check_kind() {
  const auto one = [this](const char* text) {
    auto row = db_.use(text);
    return row.step() ? row.number(0) : 0;
  };
  const auto tables = one("SELECT count(*) FROM sqlite_schema");
  const auto kind = one("PRAGMA application_id");
  const auto version = one("PRAGMA user_version");
  if (tables == 0 && kind == 0)
    return;
  if (kind != application)
    throw db_error(db_.file()
                   + ": is a database of another program; give this voter its own directory");
  if (version > static_cast<std::uint64_t>(sqlite_store::format))
    throw db_error(db_.file() + ": was written by a newer version of paxtor (format "
                   + std::to_string(version) + ", this one reads up to "
                   + std::to_string(sqlite_store::format) + "); run that version");
  version_ = static_cast<int>(version);
}

void sqlite_tables::check_whole() {
  db_.check_integrity();
  db_.require_columns("SELECT facts.name, facts.value, facts.sum, slot, round, voter,"
                      " accepted.value, accepted.sum, part, bytes, image.sum"
                      " FROM facts, accepted, image");
  for (auto row = db_.use("SELECT name, value, sum FROM facts"); row.step();)
    if (row.number(2) != checksum("facts", row.bytes(0), row.bytes(1)))
      damaged("'" + printable(shortened(row.bytes(0))) + "'");
  // Two tables may have swapped their first pages. No checksum covers these rows, or their absence.
  if (db_.query_number("SELECT count(*) FROM image WHERE typeof(bytes) != 'blob'") != 0)
    damaged("the table of snapshots");
  if (db_.query_number("SELECT count(*) FROM sqlite_schema WHERE name = 'place'") != 0
      && db_.query_number("SELECT count(*) FROM place") != 1)
    damaged("the table of the marker file");
}

bool sqlite_tables::has_damaged_log() const {
  // A WAL whose header is damaged counts as missing.
  std::error_code none;
  return log_ == log_state::damaged
         || (log_ == log_state::missing && std::filesystem::file_size(log_of(db_.file()), none) > 0
             && !none);
}

void sqlite_tables::make() {
  db_.execute("CREATE TABLE facts(name TEXT PRIMARY KEY, value BLOB NOT NULL,"
              " sum INTEGER NOT NULL) WITHOUT ROWID;"
              "CREATE TABLE accepted(slot INTEGER PRIMARY KEY, round INTEGER NOT NULL,"
              " voter INTEGER NOT NULL, value BLOB NOT NULL, sum INTEGER NOT NULL);"
              "CREATE TABLE image(part INTEGER PRIMARY KEY, bytes BLOB NOT NULL,"
              " sum INTEGER NOT NULL);"
              "PRAGMA application_id="
              + std::to_string(application));
  set_version();
}

void sqlite_tables::set_version() {
  db_.execute("PRAGMA user_version=" + std::to_string(sqlite_store::format));
  version_ = sqlite_store::format;
}

// -- rows -----------------------------------------------------------------------------------------

void sqlite_tables::damaged(const std::string& what) const {
  throw db_error(db_.file() + ": " + what + " does not match its checksum: the file is damaged",
                 db_fault::damaged);
}

void sqlite_tables::put_fact(std::string_view name, std::string_view value) {
  db_.use("INSERT OR REPLACE INTO facts(name, value, sum) VALUES(CAST(?1 AS TEXT), ?2, ?3)")
    .bind(name)
    .bind(value)
    .bind(checksum("facts", name, value))
    .run();
}

std::optional<std::string> sqlite_tables::fact(std::string_view name) {
  auto row = db_.use("SELECT value, sum FROM facts WHERE name = CAST(?1 AS TEXT)");
  row.bind(name);
  if (!row.step())
    return std::nullopt;
  std::string value{row.bytes(0)};
  if (row.number(1) != checksum("facts", name, value))
    damaged("'" + std::string{name} + "'");
  return value;
}

std::optional<snapshot_note> sqlite_tables::snapshot() {
  snapshot_note note;
  if (!read_fact(snapshot_fact, note))
    return std::nullopt;
  return note;
}

std::optional<paxos::write_formation> sqlite_tables::formation() {
  paxos::write_formation result;
  if (!read_fact(formation_fact, result))
    return std::nullopt;
  // Every later build writes `born` when it opens a store.
  result.legacy = result.legacy || !fact(born_fact);
  return result;
}

std::uint64_t sqlite_tables::free_part() {
  auto row = db_.use("SELECT max(part) + 1 FROM image");
  const auto above = row.step() ? row.number(0) : 0;
  // Those in force may be missing: then nobody may think that others are they.
  const auto note = snapshot();
  return note ? std::max(above, note->first + note->parts) : above;
}

void sqlite_tables::put_part(slot upto, std::uint64_t number, std::uint64_t nth,
                             std::string_view bytes) {
  db_.use("INSERT INTO image(part, bytes, sum) VALUES(?1, ?2, ?3)")
    .bind(number)
    .bind(bytes)
    .bind(checksum("image", key_of_part(upto, nth), bytes))
    .run();
}

void sqlite_tables::drop_stale_parts(std::uint64_t below, std::uint64_t most) {
  const auto note = snapshot().value_or(snapshot_note{});
  db_
    .use("DELETE FROM image WHERE part IN (SELECT part FROM image WHERE part < ?1"
         " AND (part < ?2 OR part >= ?3) ORDER BY part LIMIT ?4)")
    .bind(below)
    .bind(note.first)
    .bind(note.first + note.parts)
    .bind(most)
    .run();
}

// -- which file this is ---------------------------------------------------------------------------

std::string sqlite_tables::lost_log() {
  const auto text = [this](const char* state) {
    return log_of(db_.file()) + " is " + state + ", so this voter's latest writes are lost";
  };
  if (log_ == log_state::damaged)
    return text("damaged");
  std::uint64_t open = 0;
  if (log_ != log_state::missing || !read_fact(open_fact, open) || open != 1)
    return {};
  const auto link = wal_link_path(db_.file(), note().number);
  if (is_checkpointed(link, db_.file()))
    return {};
  std::error_code none;
  if (!std::filesystem::exists(link, none))
    return text("missing")
           + " (it was deleted, or was not copied, or the sqlite3 shell opened the database after "
             "a crash; use 'paxtor store inspect' to look into a store)";
  if (const auto linked = check_log(link, read_sync_mark(db_.file()));
      linked == log_state::damaged || linked == log_state::missing)
    return text("missing") + " (its second name, " + link + ", is damaged or empty)";
  return text("missing") + " (a second name of it is left; put it back with `ln -f " + link + " "
         + log_of(db_.file()) + "` and nothing is lost)";
}

std::string sqlite_tables::dropped_commit() const {
  if (log_ != log_state::torn)
    return {};
  return log_of(db_.file())
         + " ends with an incomplete commit, which is dropped. That is normal after a crash during "
           "a write. If you suspect the disk, stop this voter and move its directory away: it then "
           "rejoins as a new voter";
}

void sqlite_tables::put_home() {
  const auto self = identify(db_.file());
  put_fact(home_fact, encode(self.inode));
  put_fact(born_fact, encode(self.born_ns));
}

std::string sqlite_tables::misplaced() {
  // A fact of its own: a version before this one reads `home` as a number.
  file_identity home;
  (void)read_fact(born_fact, home.born_ns);
  if (read_fact(home_fact, home.inode) && !same_file(home, identify(db_.file())))
    return "it is not the file that the voter created";
  const auto now = note();
  if (auto why = side_note{db_.file()}.check(now); !why.empty())
    return why;
  // A version that knows nothing of `place` leaves `placed` behind, too.
  std::uint64_t placed = 0;
  if (read_fact(placed_fact, placed) && placed == now.number && place() != placed)
    return "its write-ahead log, " + db_.file() + "-wal, is from a later run";
  return {};
}

std::uint64_t sqlite_tables::place() {
  {
    auto there = db_.use("SELECT count(*) FROM sqlite_schema WHERE name = 'place'");
    if (!there.step() || there.number(0) == 0)
      return 0;
  }
  auto row = db_.use("SELECT note FROM place");
  return row.step() ? row.number(0) : 0;
}

void sqlite_tables::put_note(const side_note::record& next) {
  db_.execute("CREATE TABLE IF NOT EXISTS place(note INTEGER NOT NULL)");
  put_fact(note_fact, encode(next));
  put_fact(placed_fact, encode(next.number));
  db_.run("DELETE FROM place");
  db_.use("INSERT INTO place(note) VALUES(?1)").bind(next.number).run();
}

side_note::record sqlite_tables::note() {
  side_note::record result;
  (void)read_fact(note_fact, result);
  return result;
}

} // namespace paxtor::storage
