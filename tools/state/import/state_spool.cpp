#include "tools/state/import/state_spool.hpp"

#include <utility>
#include <variant>

#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "tools/state/export/state_rows.hpp"
#include "tools/state/temporary_database.hpp"

namespace paxtor::tools {

namespace {

constexpr int spool_cache_kib = 32 << 10;
constexpr const char* spool_purpose = "the import";

template <class Body>
auto on_spool(Body body) {
  return on_temporary_database(spool_purpose, body);
}

/// In pages, because no single encoded value may be as large as a state.
std::string encode_spooled(const stored_state& state) {
  registry::image_writer out;
  for (auto& page : pages_of(state))
    out.text(registry::encode(registry::report{std::optional{std::move(page)}}));
  return out.take();
}

stored_state next_spooled_page(registry::image_reader& in) {
  registry::report decoded;
  const bool is_valid = registry::decode(in.text(registry::max_extended_bytes), decoded);
  auto* page = std::get_if<std::optional<stored_state>>(&decoded);
  if (!is_valid || page == nullptr || !*page)
    throw_temporary_disk_failure(spool_purpose);
  return std::move(**page);
}

/// REQUIRES: the columns of `rows` are the fields of `spooled_state`.
void visit_spooled(storage::statement& rows, const state_spool::visitor& visit) {
  while (rows.step()) {
    registry::image_reader in{rows.bytes(1)};
    auto state = next_spooled_page(in);
    while (!state.next_part.empty())
      if (!registry::append_page(state, next_spooled_page(in)))
        throw_temporary_disk_failure(spool_purpose);
    visit({rows.number(0), std::move(state), rows.number(2)});
  }
}

} // namespace

state_spool::state_spool() {
  on_spool([this] {
    begin_temporary_database(db_, spool_cache_kib);
    db_.execute("CREATE TEMP TABLE states(id INTEGER PRIMARY KEY, wakes, state);"
                "CREATE TEMP TABLE keys(kind, key, id, line, moment, version, rounds,"
                " PRIMARY KEY(kind, key)) WITHOUT ROWID;"
                "CREATE TEMP TABLE saves(id INTEGER PRIMARY KEY, replaces, save_order);"
                "CREATE TEMP TABLE hidden(id INTEGER PRIMARY KEY, version)");
  });
}

std::optional<std::uint64_t> state_spool::add(const stored_state& state, std::uint64_t line,
                                              const state_origin& origin) {
  return on_spool([&]() -> std::optional<std::uint64_t> {
    const auto kind = static_cast<std::uint64_t>(state.kind);
    if (auto earlier = db_.use("SELECT line FROM keys WHERE kind = ? AND key = ?");
        earlier.bind(kind).bind(state.key).step())
      return earlier.number(0);
    const auto id = ++size_;
    const auto bytes = encode_spooled(state);
    const auto wakes = has_wake_time(state) ? 1U : 0U;
    db_.use("INSERT INTO states VALUES(?, ?, ?)").bind(id).bind(wakes).bind(bytes).run();
    auto insert = db_.use("INSERT INTO keys VALUES(?, ?, ?, ?, ?, ?, ?)");
    insert.bind(kind).bind(state.key).bind(id).bind(line);
    insert.bind(origin.moment).bind(origin.version).bind(origin.tool_rounds ? 1U : 0U).run();
    return std::nullopt;
  });
}

std::optional<state_origin> state_spool::origin_of(state_kind kind, const std::string& key_text) {
  return on_spool([&]() -> std::optional<state_origin> {
    auto row = db_.use("SELECT moment, version, rounds FROM keys WHERE kind = ? AND key = ?");
    if (!row.bind(static_cast<std::uint64_t>(kind)).bind(key_text).step())
      return std::nullopt;
    return state_origin{std::string{row.bytes(0)}, row.number(1), row.number(2) != 0};
  });
}

stored_state state_spool::singleton(const std::string& key_text) {
  return on_spool([&] {
    stored_state state;
    auto row = db_.use("SELECT id, state, 0 FROM keys CROSS JOIN states USING(id)"
                       " WHERE kind = ? AND key = ?");
    row.bind(static_cast<std::uint64_t>(state_kind::singleton)).bind(key_text);
    visit_spooled(row, [&state](spooled_state found) { state = std::move(found.state); });
    return state;
  });
}

void state_spool::for_each(const visitor& visit) {
  on_spool([&] {
    auto rows = db_.use("SELECT id, state, 0 FROM states ORDER BY id");
    visit_spooled(rows, visit);
  });
}

void state_spool::for_each_waking(const visitor& visit) {
  on_spool([&] {
    auto rows = db_.use("SELECT id, state, 0 FROM states WHERE wakes = 1 ORDER BY id");
    visit_spooled(rows, visit);
  });
}

void state_spool::plan_save(std::uint64_t id, std::uint64_t replaces, save_order order) {
  on_spool([&] {
    db_.use("INSERT INTO saves VALUES(?, ?, ?)")
      .bind(id)
      .bind(replaces)
      .bind(static_cast<std::uint64_t>(order))
      .run();
  });
}

bool state_spool::is_planned(state_kind kind, const std::string& key_text) {
  return on_spool([&] {
    auto row = db_.use("SELECT 1 FROM keys CROSS JOIN saves ON saves.id = keys.id"
                       " WHERE kind = ? AND key = ?");
    return row.bind(static_cast<std::uint64_t>(kind)).bind(key_text).step();
  });
}

void state_spool::for_each_planned(const visitor& visit) {
  on_spool([&] {
    for (const auto order : {save_order::shrinks, save_order::grows}) {
      auto rows = db_.use("SELECT id, state, replaces FROM saves CROSS JOIN states USING(id)"
                          " WHERE save_order = ? ORDER BY saves.id");
      visit_spooled(rows.bind(static_cast<std::uint64_t>(order)), visit);
    }
  });
}

void state_spool::note_hidden(std::uint64_t id, std::uint64_t version) {
  on_spool([&] { db_.use("INSERT INTO hidden VALUES(?, ?)").bind(id).bind(version).run(); });
}

void state_spool::for_each_hidden(const visitor& visit) {
  on_spool([&] {
    auto rows = db_.use("SELECT id, state, version FROM hidden CROSS JOIN states USING(id)"
                        " ORDER BY hidden.id");
    visit_spooled(rows, visit);
  });
}

std::optional<spooled_state> state_spool::take_last_hidden() {
  return on_spool([this] {
    std::optional<spooled_state> last;
    {
      auto row = db_.use("SELECT id, state, version FROM hidden CROSS JOIN states USING(id)"
                         " ORDER BY hidden.id DESC LIMIT 1");
      visit_spooled(row, [&last](spooled_state found) { last = std::move(found); });
    }
    if (last)
      db_.use("DELETE FROM hidden WHERE id = ?").bind(last->id).run();
    return last;
  });
}

} // namespace paxtor::tools
