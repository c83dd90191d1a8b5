#include "tools/state/archive/archive_tables.hpp"

#include <bit>
#include <span>
#include <utility>

#include "libpaxtor/registry/cells/spilled_parts.hpp"
#include "libpaxtor/storage/word_sum.hpp"

namespace paxtor::tools {

namespace {

constexpr std::array archive_schema{
  "PRAGMA application_id = 0x50784172",
  "PRAGMA user_version = 1",
  "CREATE TABLE archive (id INTEGER PRIMARY KEY, cursor, first_moment, last_moment, last_change, "
  "past_states, past_parts, states, bytes, states_sum, keep_ms, checksum)",
  "CREATE TABLE moments (number INTEGER PRIMARY KEY, period, first_seen_ms, last_seen_ms, age_ms, "
  "cluster_id, log_index, past_states, past_parts, checksum)",
  "CREATE TABLE states (key PRIMARY KEY, since, serial, link_4096, link_64, link_1, head, parts, "
  "next_key, checksum) WITHOUT ROWID",
  "CREATE INDEX erased_states ON states (since) WHERE head = x''",
  "CREATE TABLE past_states (id INTEGER PRIMARY KEY, key, since, serial, link_4096, link_64, "
  "link_1, head, parts, checksum)",
  "CREATE TABLE parts (key PRIMARY KEY, since, bytes, checksum)",
  "CREATE TABLE past_parts (id INTEGER PRIMARY KEY, owner, span, until, name, since, bytes, "
  "checksum)",
  "CREATE INDEX past_parts_by_time ON past_parts (owner, span, until)"};

/// A batch of rows ends at this size, in which each row counts a little more than its bytes.
constexpr std::size_t archive_batch_bytes = std::size_t{1} << 20U;
constexpr std::size_t archive_row_overhead = 512;

sql_value sql_integer(std::uint64_t number) {
  return static_cast<std::int64_t>(number);
}

sql_value sql_time(wall_time time) {
  return std::int64_t{time.time_since_epoch().count()};
}

std::string_view bytes_of_sql_value(const sql_value& value) {
  if (const auto* binary = std::get_if<sql_blob>(&value))
    return binary->bytes;
  const auto* text = std::get_if<std::string_view>(&value);
  return text != nullptr ? *text : std::string_view{};
}

std::uint64_t archive_checksum(std::span<const sql_value> values) {
  std::uint64_t sum = 0;
  for (const auto& value : values) {
    sum = storage::add_word_to_sum(sum, value.index());
    const auto* number = std::get_if<std::int64_t>(&value);
    sum = number != nullptr ? storage::add_word_to_sum(sum, static_cast<std::uint64_t>(*number))
                            : storage::add_bytes_to_sum(sum, bytes_of_sql_value(value));
  }
  return sum;
}

std::vector<sql_value> columns_of_version(const archived_version& version) {
  return {std::string_view{version.key}, sql_integer(version.since),
          sql_integer(version.serial),   sql_integer(version.links[0]),
          sql_integer(version.links[1]), sql_integer(version.links[2]),
          sql_blob{version.head},        sql_blob{version.parts}};
}

/// A part with the span N has lived for fewer than 4^N moments.
std::uint64_t span_of_life(std::uint64_t moments) {
  return (static_cast<std::uint64_t>(std::bit_width(moments)) + 1) / 2;
}

} // namespace

std::string end_of_key_range(std::string prefix) {
  prefix.erase(prefix.find_last_not_of('\xff') + 1);
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

/// Each call takes the next column. Beyond the last one, it gives 0 or an empty text.
class archive_tables::checked_row {
public:
  explicit checked_row(std::span<const sql_value> columns) : rest_(columns) {}

  std::uint64_t number() {
    const auto value = next();
    const auto* found = std::get_if<std::int64_t>(&value);
    return found != nullptr ? static_cast<std::uint64_t>(*found) : 0;
  }
  std::string bytes() { return std::string{bytes_of_sql_value(next())}; }
  std::chrono::milliseconds time() {
    return std::chrono::milliseconds{static_cast<std::int64_t>(number())};
  }
  archived_version version() {
    return {bytes(), number(), number(), {number(), number(), number()}, bytes(), bytes()};
  }
  archived_version present_version() {
    auto found = version();
    found.next_key = bytes();
    found.checksum = number();
    return found;
  }

private:
  sql_value next() {
    return rest_.empty() ? sql_value{} : std::exchange(rest_, rest_.subspan(1)).front();
  }

  std::span<const sql_value> rest_;
};

failure archive_tables::damage(const std::string& finding) const {
  return {db_.path() + ": " + finding + ". The archive is damaged: use another one, or a backup",
          exit_failure};
}

std::uint64_t archive_tables::insert(const char* sql, std::vector<sql_value> values) {
  const auto checksum = archive_checksum(values);
  values.push_back(sql_integer(checksum));
  db_.for_each_row(sql, values, [](auto) { return true; });
  return checksum;
}

void archive_tables::select(const char* sql, std::initializer_list<sql_value> values,
                            const std::function<bool(checked_row&)>& visit) {
  db_.for_each_row(sql, {values.begin(), values.size()}, [&](std::span<const sql_value> columns) {
    if (checked_row{columns.last(1)}.number()
        != archive_checksum(columns.first(columns.size() - 1)))
      throw damage("a row does not match its checksum");
    checked_row row{columns};
    return visit(row);
  });
}

// -- the summary and the moments ------------------------------------------------------------------

void archive_tables::create() {
  for (const auto* statement : archive_schema)
    db_.run(statement);
  put_state({});
  save_summary();
}

void archive_tables::load() {
  if (const auto format = db_.run("PRAGMA user_version").at(0); format != "1")
    throw failure{db_.path() + " has the format " + format
                    + ", and this program knows only 1: use a newer paxtor",
                  exit_failure};
  bool is_there = false;
  select("SELECT * FROM archive", {}, [&](checked_row& row) {
    is_there = row.number() == 1;
    summary = {row.bytes(),  row.number(), row.number(), row.number(), row.number(),
               row.number(), row.number(), row.number(), row.number(), row.time()};
    return false;
  });
  if (!is_there || summary.first_moment == 0)
    throw damage("its summary is missing");
}

void archive_tables::save_summary() {
  insert("REPLACE INTO archive VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
         {sql_integer(1), std::string_view{summary.cursor}, sql_integer(summary.first_moment),
          sql_integer(summary.last_moment), sql_integer(summary.last_change),
          sql_integer(summary.past_states), sql_integer(summary.past_parts),
          sql_integer(summary.cells), sql_integer(summary.bytes), sql_integer(summary.states_sum),
          std::int64_t{summary.keep.count()}});
}

archive_moment archive_tables::moment(std::uint64_t number) {
  archive_moment found;
  select("SELECT * FROM moments WHERE number = ?", {sql_integer(number)}, [&](checked_row& row) {
    found = {row.number(), row.number(), wall_time{row.time()}, wall_time{row.time()}, row.time(),
             row.number(), row.number(), row.number(),          row.number()};
    return false;
  });
  if (found.number != number)
    throw damage("a moment is missing");
  return found;
}

void archive_tables::put_moment(const archive_moment& moment) {
  insert("REPLACE INTO moments VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
         {sql_integer(moment.number), sql_integer(moment.period), sql_time(moment.first_seen),
          sql_time(moment.last_seen), std::int64_t{moment.age.count()}, sql_integer(moment.cluster),
          sql_integer(moment.log_index), sql_integer(moment.past_states),
          sql_integer(moment.past_parts)});
  summary.last_moment = moment.number;
}

// -- states ---------------------------------------------------------------------------------------

std::optional<archived_version> archive_tables::select_state(const char* sql, sql_value value) {
  std::optional<archived_version> found;
  select(sql, {value}, [&found](checked_row& row) {
    found = row.present_version();
    return false;
  });
  return found;
}

archived_version archive_tables::state_or_previous(const std::string& key) {
  auto found =
    select_state("SELECT * FROM states WHERE key <= ? ORDER BY key DESC", std::string_view{key});
  if (!found || found->key > key || (!found->next_key.empty() && found->next_key <= key))
    throw damage("a key is missing");
  return std::move(*found);
}

std::vector<archived_version> archive_tables::states_in(const std::string& begin,
                                                        const std::string& end) {
  const auto before = state_or_previous(begin);
  auto expected = before.key == begin && !begin.empty() ? begin : before.next_key;
  const auto first = expected;
  std::vector<archived_version> rows;
  std::size_t bytes = 0;
  const auto wants_more = [&] {
    return !expected.empty() && expected < end && bytes < archive_batch_bytes;
  };
  const auto take = [&](checked_row& row) {
    const auto& version = rows.emplace_back(row.present_version());
    if (version.key != expected)
      return false;
    expected = version.next_key;
    bytes += archive_row_overhead + version.key.size() + version.head.size() + version.parts.size();
    return wants_more();
  };
  if (wants_more())
    select("SELECT * FROM states WHERE key >= ? ORDER BY key", {std::string_view{first}}, take);
  if (wants_more())
    throw damage("a key is missing");
  return rows;
}

void archive_tables::put_state(const archived_version& version) {
  auto values = columns_of_version(version);
  values.emplace_back(std::string_view{version.next_key});
  summary.states_sum +=
    insert("REPLACE INTO states VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", std::move(values))
    - version.checksum;
}

void archive_tables::check_states() {
  std::uint64_t sum = 0;
  db_.for_each_row("SELECT checksum FROM states", {}, [&sum](std::span<const sql_value> columns) {
    sum += checked_row{columns}.number();
    return true;
  });
  if (sum != summary.states_sum)
    throw damage("its keys do not match their checksum, as in a copy that was made while it ran");
}

archived_version archive_tables::past_state(std::uint64_t id, const std::string& key) {
  archived_version found;
  select("SELECT * FROM past_states WHERE id = ?", {sql_integer(id)}, [&](checked_row& row) {
    if (row.number() == id)
      found = row.version();
    return false;
  });
  if (found.key != key || found.links.back() >= id)
    throw damage("a version of " + key.substr(1) + " is missing");
  return found;
}

std::uint64_t archive_tables::add_past_state(const archived_version& version) {
  auto values = columns_of_version(version);
  values.insert(values.begin(), sql_integer(++summary.past_states));
  insert("INSERT INTO past_states VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", std::move(values));
  return summary.past_states;
}

registry::kept_cell archive_tables::cell_in(const archived_version& version,
                                            bool with_parts) const {
  registry::cell_row row;
  row.head = blob::copy_of(version.head);
  row.parts = with_parts ? blob::copy_of(version.parts) : blob{};
  auto kept = registry::cell_of_row(row, !row.parts.empty());
  if (!kept)
    throw failure{"this program cannot read the state of " + version.key.substr(1)
                    + ": use a newer paxtor",
                  exit_failure};
  return std::move(*kept);
}

// -- parts ----------------------------------------------------------------------------------------

std::vector<archived_part> archive_tables::parts_in(const std::string& begin,
                                                    const std::string& end) {
  std::vector<archived_part> parts;
  std::size_t bytes = 0;
  const auto take = [&](checked_row& row) {
    archived_part part{row.bytes(), row.number(), row.bytes()};
    if (part.key < begin || part.key >= end)
      throw damage("its parts are out of order");
    bytes += archive_row_overhead + part.key.size() + part.bytes.size();
    parts.push_back(std::move(part));
    return bytes < archive_batch_bytes;
  };
  select("SELECT * FROM parts WHERE key >= ? AND key < ? ORDER BY key",
         {sql_blob{begin}, sql_blob{end}}, take);
  return parts;
}

void archive_tables::put_part(const archived_part& part) {
  if (part.bytes.empty())
    db_.run("DELETE FROM parts WHERE key = ?", {sql_blob{part.key}});
  else
    insert("INSERT INTO parts VALUES (?1, ?2, ?3, ?4) "
           "ON CONFLICT (key) DO UPDATE SET since = ?2, bytes = ?3, checksum = ?4",
           {sql_blob{part.key}, sql_integer(part.since), sql_blob{part.bytes}});
}

void archive_tables::add_past_part(const archived_part& part, std::uint64_t until) {
  const std::string_view key{part.key};
  const auto owner = key.substr(
    0, registry::is_part_row(key) ? registry::part_row_key({}, {}).size() : key.find('\0') + 1);
  insert("INSERT INTO past_parts VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
         {sql_integer(++summary.past_parts), sql_blob{owner},
          sql_integer(span_of_life(until - part.since)), sql_integer(until),
          sql_blob{key.substr(owner.size())}, sql_integer(part.since), sql_blob{part.bytes}});
}

// Within one span, a part that ended much later cannot have been there at the moment. So this costs
// about what it returns, however long the owner's history is.
std::vector<archived_part> archive_tables::past_parts_at(const std::string& owner,
                                                         std::uint64_t moment) {
  std::vector<archived_part> parts;
  const auto take = [&](checked_row& row) {
    row.number(); // id
    const auto found_owner = row.bytes();
    row.number(); // span
    const auto until = row.number();
    parts.push_back({owner + row.bytes(), row.number(), row.bytes()});
    if (found_owner != owner || until <= moment)
      throw damage("its parts are out of order");
    return true;
  };
  for (std::uint64_t span = 1; span <= span_of_life(summary.last_moment); ++span)
    select("SELECT * FROM past_parts WHERE owner = ?1 AND span = ?2 AND until > ?3 "
           "AND until < ?3 + (1 << 2 * ?2) AND since <= ?3",
           {sql_blob{owner}, sql_integer(span), sql_integer(moment)}, take);
  return parts;
}

// -- pruning --------------------------------------------------------------------------------------

bool archive_tables::drop_before(const archive_moment& oldest, std::uint64_t max_bytes) {
  constexpr std::uint64_t page_bytes = 4096;
  summary.first_moment = oldest.number;
  db_.run("DELETE FROM moments WHERE number < ?", {sql_integer(oldest.number)});
  // Deleted bytes are overwritten, so all of them pass through the log.
  std::uint64_t bytes = 0;
  const auto last_id = [&](const char* sql, std::uint64_t upto, std::uint64_t overhead) {
    std::uint64_t id = 0;
    db_.for_each_row(sql, std::array{sql_integer(upto)}, [&](std::span<const sql_value> columns) {
      if (bytes >= max_bytes)
        return false;
      checked_row row{columns};
      id = row.number();
      bytes += row.number() + overhead;
      return true;
    });
    return sql_integer(id);
  };
  db_.run("DELETE FROM past_states WHERE id <= ?",
          {last_id("SELECT id, length(key) + length(head) + length(parts) FROM past_states "
                   "WHERE id <= ? ORDER BY id",
                   oldest.past_states, archive_row_overhead)});
  // Each of these may change another page of the index.
  db_.run("DELETE FROM past_parts WHERE id <= ?",
          {last_id("SELECT id, 2 * length(owner) + length(name) + length(bytes) FROM past_parts "
                   "WHERE id <= ? ORDER BY id",
                   oldest.past_parts, page_bytes)});
  while (const auto erased =
           select_state("SELECT * FROM states WHERE head = x'' AND since BETWEEN 1 AND ?",
                        sql_integer(oldest.number))) {
    if (bytes >= max_bytes)
      break;
    const std::string_view key{erased->key};
    auto previous = select_state("SELECT * FROM states WHERE key < ? ORDER BY key DESC", key);
    if (!erased->erased() || !previous || previous->next_key != key)
      throw damage("a key is missing");
    previous->next_key = erased->next_key;
    put_state(*previous);
    db_.run("DELETE FROM states WHERE key = ?", {key});
    summary.states_sum -= erased->checksum;
    bytes += 2 * (page_bytes + key.size() + previous->head.size());
  }
  return bytes >= max_bytes;
}

} // namespace paxtor::tools
