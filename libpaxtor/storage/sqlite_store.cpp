#include "libpaxtor/storage/sqlite_store.hpp"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <random>
#include <system_error>
#include <utility>
#include <variant>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"
#include "libpaxtor/storage/sqlite_tables.hpp"
#include "libpaxtor/storage/wal_link.hpp"

namespace paxtor::storage {

namespace {

/// SQLite's default, which `max_page_count` counts in.
constexpr std::uint64_t page_bytes = 4096;

/// The file beside the database is cut to this when it starts anew.
constexpr std::uint64_t log_bytes_kept = std::uint64_t{64} << 20;

/// The log's size from the start: it is moved over at 1000 pages, each with a header of 24 bytes,
/// and the append that reaches that may be larger.
constexpr std::uint64_t log_bytes_ready = 1100 * (page_bytes + 24);

/// Parts of former snapshots that go for each new part that is written: so they never add up.
constexpr std::uint64_t stale_parts_per_part = 2;

constexpr const char* advice_after_loss =
  "move the directory away: the node then comes back as a new voter. If a majority of the voters "
  "is lost, keep the directory and see 'paxtor store force-new-cluster --help'";

std::uint64_t random_nonce() {
  std::random_device source;
  return (std::uint64_t{source()} << 32) | source();
}

} // namespace

struct sqlite_store::database {
  std::optional<sqlite_tables> tables;
  /// Why there is none, or why it may not be used any more.
  std::string problem;
  /// That problem without its advice, if it is damage in the file or its log.
  std::string damage;
  bool writable = false;
  /// It may be a copy: where it lies, and when it was opened, is not written down.
  bool adopting = false;
  /// What is damaged is left out, and listed.
  bool salvaging = false;
  std::vector<std::string> losses;
  paxos::openings_note openings;
  lease_memory leases;
  std::string warning;
  std::string directory;
  /// As `load` has read it, or `replace` has written it.
  voter_id self;
  std::shared_ptr<sqlite_cell_store> cells;
  check_progress progress;

  /// A snapshot of which some parts are written.
  struct staging {
    slot upto;
    blob image;
    std::uint64_t first = 0;
    std::uint64_t parts = 0;
    std::size_t bytes = 0;
  };
  std::optional<staging> staged;

  void open(const std::string& file, voter_id fresh, access how, std::uint64_t max_bytes);
  /// Throws if the file was copied or restored, as far as its directory or its last user knows.
  void check_place(const std::string& file);
  void mark_open(bool open);
  void put_opening();
  void make(voter_id fresh);
  /// After this nothing is taken any more (I51).
  [[nodiscard]] result fail(const db_error& error);

  // One per write.
  void carry_out(const paxos::write_promise& what);
  void carry_out(const paxos::write_accepted& what);
  void carry_out(const paxos::write_truncate& what);
  void carry_out(const paxos::write_snapshot& what);
  void carry_out(const paxos::write_formation& what);

  [[nodiscard]] bool put_part(const paxos::write_snapshot& what);
  /// `placed`: the note that it gets.
  void fill(const paxos::recovered& what, const side_note::record& placed);

  /// Lets `heir` own the saved state too, so that a crash in `replace` leaves it to either id.
  void share_cells_with(voter_id heir);

  void load_accepted(paxos::recovered& out);
  void load_snapshot(paxos::recovered& out);
  [[nodiscard]] paxos::recovered load();
};

// -- open -----------------------------------------------------------------------------------------

void sqlite_store::database::open(const std::string& file, voter_id fresh, access how,
                                  std::uint64_t max_bytes) {
  try {
    // Before anything is written: another program's file stays as it is.
    const bool reading = how == access::read || how == access::salvage;
    tables.emplace(file, reading ? sqlite_tables::access::read : sqlite_tables::access::write);
    adopting = how == access::adopt;
    salvaging = how == access::salvage;
    const auto lost = tables->blank() ? "" : tables->lost_log();
    if (!lost.empty() && salvaging)
      losses.push_back(lost);
    else if (!lost.empty() && !adopting && tables->has_damaged_log())
      throw db_error(lost, db_fault::damaged);
    else if (!lost.empty() && !adopting)
      throw db_error(lost + ". If you cannot put it back intact, " + advice_after_loss);
    warning = tables->dropped_commit();
    if (reading)
      return;
    // SQLite's lock has ended if `lost_log` has opened the file to compare it with the link.
    if (std::uint64_t was_open = 0; !adopting && !tables->blank() && tables->lacks_log()
                                    && tables->read_fact(open_fact, was_open) && was_open == 1)
      tables.emplace(file, sqlite_tables::access::write);
    // Only now, because a file without its log may look damaged until the log is put back.
    if (!adopting && !tables->blank()) {
      tables->check_whole();
      check_place(file);
    }
    auto& db = tables->db();
    if (!lost.empty()) {
      // Before there is a log again, with which it would pass for whole until it is replaced.
      db.execute("PRAGMA journal_mode=DELETE");
      tables->put_fact(condemned_fact, encode(std::string{"its latest writes are lost"}));
    }
    db.execute("PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
               "PRAGMA temp_store=MEMORY; PRAGMA trusted_schema=OFF; PRAGMA cell_size_check=ON;"
               "PRAGMA secure_delete=FAST; PRAGMA journal_size_limit="
               + std::to_string(log_bytes_kept)
               + "; PRAGMA max_page_count=" + std::to_string(max_bytes / page_bytes));
    // L5: one that lost its id, and perhaps what it promised, is not made anew.
    if (tables->blank())
      make(fresh);
    mark_open(true);
    writable = true;
  } catch (const db_error& error) {
    tables.reset();
    (void)fail(error);
  }
}

void sqlite_store::database::check_place(const std::string& file) {
  constexpr const char* advice =
    ": a voter that is duplicated or has lost data must not vote. Move the directory away; the "
    "node then comes back as a new voter. If all voters are lost: paxtor store force-new-cluster "
    "--help";
  if (const auto why = tables->misplaced(); !why.empty())
    throw db_error(file + ": is a copy, or was restored from one (" + why
                   + "), and the voter that it was copied from may run elsewhere, or may have "
                     "promised more since"
                   + advice);
  std::string why;
  if (!tables->read_fact(condemned_fact, why))
    return;
  if (why.starts_with(second_cluster_mark))
    throw db_error(file + ": " + why);
  throw db_error(file + ": was restored or rolled back (" + why + ")" + advice);
}

void sqlite_store::database::mark_open(bool open) {
  const side_note beside{tables->db().file()};
  side_note::record next;
  if (!adopting) {
    // A crash may have come before the last one was settled.
    beside.settle(tables->note());
    next = beside.prepare(tables->note());
  }
  // So that a commit which a crash tore never lies behind those of this run (log_check.hpp).
  if (open)
    tables->db().execute("PRAGMA wal_checkpoint(FULL)");
  transaction all{tables->db()};
  if (tables->version() < format)
    tables->set_version();
  if (!adopting) {
    // From the next line on, only the formation itself tells that the store is a legacy one.
    if (const auto formation = open ? tables->formation() : std::nullopt;
        formation && formation->legacy)
      carry_out(*formation);
    tables->put_home();
    tables->put_note(next);
    if (open)
      put_opening();
  }
  tables->put_fact(open_fact, encode(std::uint64_t{open ? 1U : 0U}));
  all.commit();
  beside.settle(next);
  // Into the database itself; the other file stays as large as it is until the store is closed.
  if (open) {
    tables->db().execute("PRAGMA wal_checkpoint(FULL)");
    // The next write begins the log anew: from here on it does not hold `place`.
    tables->put_fact(open_fact, encode(std::uint64_t{1}));
    tables->db().grow_log(log_bytes_ready);
    tables->db().mark_syncs();
  } else {
    remove_sync_mark(tables->db().file());
  }
  if (open && !adopting)
    link_wal(tables->db().file(), next.number);
  else if (!adopting)
    unlink_wal(tables->db().file());
}

void sqlite_store::database::put_opening() {
  // L5: durable before anybody hears of it, for nobody is told before the store is open.
  auto& now = openings;
  now = {true, {}, {}};
  (void)tables->read_fact(openings_fact, now.own);
  (void)tables->read_fact(known_fact, now.known);
  now.own.add(random_nonce());
  tables->put_fact(openings_fact, encode(now.own));
}

void sqlite_store::database::make(voter_id fresh) {
  // Notes of a store that somebody removed: beside this one they would make it look restored.
  side_note{tables->db().file()}.replace_all({});
  transaction all{tables->db()};
  tables->make();
  tables->put_fact(self_fact, encode(fresh.value));
  all.commit();
}

result sqlite_store::database::fail(const db_error& error) {
  // I51: what the disk holds now is unknown, and a second try that succeeds would hide it. The
  // connection stays as it is: closed in good order it would take the log beside it away.
  problem = error.what();
  if (error.fault() == db_fault::bad_page)
    problem += "; start the node again: it then checks the whole file";
  if (error.fault() == db_fault::damaged) {
    damage = problem;
    if (salvaging)
      problem += ". Use another voter's directory, or see 'paxtor snapshot restore --help'";
    else
      problem.append(". A voter that may have lost data must not vote, so ")
        .append(advice_after_loss);
  }
  return {problem};
}

// -- append ---------------------------------------------------------------------------------------

void sqlite_store::database::carry_out(const paxos::write_promise& what) {
  tables->put_fact(promise_fact, encode(what));
}

void sqlite_store::database::carry_out(const paxos::write_accepted& what) {
  const auto& at = what.value.at;
  const auto value = what.value.value.view();
  tables->db()
    .use(
      "INSERT OR REPLACE INTO accepted(slot, round, voter, value, sum) VALUES(?1, ?2, ?3, ?4, ?5)")
    .bind(what.where.value)
    .bind(at.round)
    .bind(at.voter.value)
    .bind(value)
    .bind(checksum("accepted", key_of(what.where, at), value))
    .run();
}

void sqlite_store::database::carry_out(const paxos::write_truncate& what) {
  tables->db().use("DELETE FROM accepted WHERE slot <= ?1").bind(what.upto.value).run();
  paxos::write_truncate before;
  if (!tables->read_fact(truncated_fact, before) || before.upto < what.upto)
    tables->put_fact(truncated_fact, encode(what));
}

void sqlite_store::database::carry_out(const paxos::write_snapshot& what) {
  while (!put_part(what)) {
  }
  tables->drop_stale_parts(tables->free_part(), tables->free_part());
}

bool sqlite_store::database::put_part(const paxos::write_snapshot& what) {
  const auto bytes = what.image.view();
  if (!staged || staged->upto != what.upto || staged->image.view().data() != bytes.data())
    staged = staging{what.upto, what.image, tables->free_part(), 0, 0};
  auto& now = *staged;
  tables->drop_stale_parts(now.first, stale_parts_per_part);
  if (now.bytes < bytes.size()) {
    const auto part = bytes.substr(now.bytes, image_part_bytes);
    tables->put_part(what.upto, now.first + now.parts, now.parts, part);
    ++now.parts;
    now.bytes += part.size();
  }
  if (now.bytes < bytes.size())
    return false;
  // From here on it is the one in force, and the parts of the one before are stale.
  tables->put_fact(snapshot_fact, encode(snapshot_note{what.upto, what.last, what.voters, now.parts,
                                                       now.bytes, now.first, what.voters_since}));
  staged.reset();
  return true;
}

void sqlite_store::database::carry_out(const paxos::write_formation& what) {
  tables->put_fact(formation_fact, encode(what));
}

void sqlite_store::database::fill(const paxos::recovered& what, const side_note::record& placed) {
  auto& db = tables->db();
  db.run("DELETE FROM accepted");
  db.run("DELETE FROM image");
  db.run("DELETE FROM facts");
  tables->put_home();
  tables->put_note(placed);
  tables->put_fact(open_fact, encode(std::uint64_t{1}));
  tables->put_fact(self_fact, encode(what.self.value));
  if (what.predecessor.valid())
    tables->put_fact(predecessor_fact, encode(what.predecessor.value));
  carry_out(paxos::write_promise{what.promised});
  if (what.formation)
    carry_out(*what.formation);
  for (const auto& [where, value] : what.accepted)
    carry_out(paxos::write_accepted{where, value});
  if (what.snapshot)
    carry_out(*what.snapshot);
  if (what.truncated_upto.valid())
    carry_out(paxos::write_truncate{what.truncated_upto});
}

void sqlite_store::database::share_cells_with(voter_id heir) {
  try {
    std::error_code unknown; // Then opening it fails too, and says why.
    if (cells)
      cells->add_owner(heir);
    else if (voter_id owner;
             (std::filesystem::exists(directory + "/" + sqlite_cell_store::file_name, unknown)
              || unknown)
             && tables->read_fact(self_fact, owner.value))
      sqlite_cell_store{directory, owner, sqlite_cell_store::access::write}.add_owner(heir);
  } catch (const registry::cell_store_error& error) {
    throw db_error(error.what());
  }
}

// -- load -----------------------------------------------------------------------------------------

void sqlite_store::database::load_accepted(paxos::recovered& out) {
  auto row = tables->db().use("SELECT slot, round, voter, value, sum FROM accepted ORDER BY slot");
  while (row.step()) {
    const slot where{row.number(0)};
    const ballot at{row.number(1), voter_id{row.number(2)}};
    const auto value = row.bytes(3);
    if (row.number(4) != checksum("accepted", key_of(where, at), value)) {
      if (!salvaging)
        tables->damaged("slot " + to_string(where));
      losses.push_back("slot " + to_string(where) + " is damaged");
      continue;
    }
    out.accepted.emplace(where, paxos::accepted_value{at, blob::copy_of(value)});
  }
}

void sqlite_store::database::load_snapshot(paxos::recovered& out) {
  auto note = tables->snapshot();
  if (!note)
    return;
  std::string image;
  // What the note says is checked below; no more room is made for it than the file can fill.
  std::error_code none;
  const auto file_bytes = std::filesystem::file_size(tables->db().file(), none);
  image.reserve(none ? 0 : std::min<std::uint64_t>(note->bytes, file_bytes));
  std::uint64_t parts = 0;
  auto row = tables->db().use(
    "SELECT part, bytes, sum FROM image WHERE part >= ?1 AND part < ?2 ORDER BY part");
  row.bind(note->first).bind(note->first + note->parts);
  while (row.step()) {
    const auto bytes = row.bytes(1);
    if (row.number(0) != note->first + parts
        || row.number(2) != checksum("image", key_of_part(note->upto, parts), bytes))
      tables->damaged("part " + std::to_string(parts) + " of the snapshot");
    image += bytes;
    ++parts;
  }
  if (parts != note->parts || image.size() != note->bytes)
    tables->damaged("the snapshot's size");
  out.snapshot = paxos::write_snapshot{note->upto, note->last, std::move(note->voters),
                                       blob{std::move(image)}, note->voters_since};
  if (out.snapshot->voters.members.empty() && tables->fact(seeded_fact))
    out.seed = std::exchange(out.snapshot, std::nullopt);
}

paxos::recovered sqlite_store::database::load() {
  paxos::recovered out;
  if (tables->blank())
    throw db_error(tables->db().file() + ": is blank: no voter was ever started with it");
  if (!tables->read_fact(self_fact, out.self.value))
    throw db_error(tables->db().file()
                   + ": is not a voter's store, or its creation was interrupted; move it away");
  self = out.self;
  out.formation = tables->formation();
  paxos::write_promise promise;
  if (tables->read_fact(promise_fact, promise))
    out.promised = promise.promised;
  paxos::write_truncate truncated;
  if (tables->read_fact(truncated_fact, truncated))
    out.truncated_upto = truncated.upto;
  (void)tables->read_fact(leases_fact, leases);
  (void)tables->read_fact(predecessor_fact, out.predecessor.value);
  load_accepted(out);
  load_snapshot(out);
  return out;
}

// -- the store ------------------------------------------------------------------------------------

sqlite_store::sqlite_store(const std::string& directory, voter_id fresh, access how,
                           std::uint64_t max_bytes)
    : db_(std::make_unique<database>()) {
  const auto file = directory + "/" + file_name;
  describe_ = "sqlite " + file;
  db_->directory = directory;
  db_->open(file, fresh, how, max_bytes);
}

sqlite_store::~sqlite_store() {
  if (!db_->problem.empty() || !db_->writable)
    return;
  try {
    // Another disk may have been mounted over the directory: then a store that lies there is not
    // this one, and a note beside it would make it look restored.
    if (!db_->adopting && !db_->tables->misplaced().empty())
      return;
    db_->mark_open(false);
    db_->tables->db().keep_log(false);
  } catch (const db_error&) {
    // Then the next one wants to see the other file, which is still there.
  }
}

loaded sqlite_store::load() {
  if (!db_->problem.empty())
    return {{db_->problem}, {}};
  try {
    return {result{}, db_->load()};
  } catch (const db_error& error) {
    return {db_->fail(error), {}};
  }
}

template <class Body>
result sqlite_store::unless_failed(Body body) {
  if (!db_->problem.empty())
    return {db_->problem};
  try {
    body();
    return {};
  } catch (const db_error& error) {
    return db_->fail(error);
  }
}

template <class Body>
result sqlite_store::as_a_whole(Body body) {
  return unless_failed([&] {
    transaction all{db_->tables->db()};
    body();
    all.commit();
  });
}

result sqlite_store::append(const std::vector<paxos::write>& writes) {
  // A lock that comes alone waits for one row. One statement is a transaction by itself, and as
  // durable: BEGIN and COMMIT would be two more.
  if (writes.size() == 1 && writes.front().ops.size() == 1)
    if (const auto* row = std::get_if<paxos::write_accepted>(&writes.front().ops.front()))
      return unless_failed([&] {
        db_->carry_out(*row);
        db_->tables->db().move_log();
      });
  return as_a_whole([&] {
    for (const auto& write : writes)
      for (const auto& op : write.ops)
        std::visit([this](const auto& what) { db_->carry_out(what); }, op);
  });
}

part_written sqlite_store::write_part(const paxos::write_snapshot& what) {
  bool whole = false;
  auto outcome = as_a_whole([&] { whole = db_->put_part(what); });
  return {std::move(outcome), whole};
}

result sqlite_store::replace(const paxos::recovered& state) {
  if (!db_->problem.empty())
    return {db_->problem};
  try {
    db_->share_cells_with(state.self);
    // From here on this is a store of its own, in this place. A crash before the notes are in order
    // leaves one too many: then this is to be done again.
    const side_note beside{db_->tables->db().file()};
    const auto placed = beside.prepare({});
    if (auto done = as_a_whole([&] { db_->fill(state, placed); }); !done.ok())
      return done;
    beside.replace_all(placed);
    db_->adopting = false;
    db_->self = state.self;
    return {};
  } catch (const db_error& error) {
    return db_->fail(error);
  }
}

std::shared_ptr<registry::cell_store> sqlite_store::cells(std::size_t cache_bytes) {
  if (db_->cells)
    return db_->cells;
  // Without the id, the file would count as another voter's, and the first write would replace it.
  if (!db_->self.valid())
    throw registry::cell_store_error(describe_ + ": load the store before its saved state");
  const auto how =
    db_->writable ? sqlite_cell_store::access::write : sqlite_cell_store::access::read;
  db_->cells =
    std::make_shared<sqlite_cell_store>(db_->directory, db_->self, how, cache_bytes, db_->progress);
  return db_->cells;
}

const std::string& sqlite_store::damage() const {
  return db_->damage;
}

void sqlite_store::report_checks_to(check_progress progress) {
  db_->progress = std::move(progress);
}

std::string sqlite_store::noted_damage() const {
  return sqlite_cell_store::noted_damage(db_->directory);
}

void sqlite_store::discard_cells(std::size_t cache_bytes) {
  db_->cells.reset();
  db_->cells = std::make_shared<sqlite_cell_store>(db_->directory, db_->self,
                                                   sqlite_cell_store::access::replace, cache_bytes);
}

const std::vector<std::string>& sqlite_store::losses() const {
  return db_->losses;
}

paxos::openings_note sqlite_store::openings() const {
  return db_->openings;
}

result sqlite_store::remember(const std::vector<paxos::known_opening>& known) {
  return as_a_whole([&] { db_->tables->put_fact(known_fact, encode(known)); });
}

lease_memory sqlite_store::leases() const {
  return db_->leases;
}

result sqlite_store::remember_leases(const lease_memory& memory) {
  db_->leases = memory;
  return as_a_whole([&] { db_->tables->put_fact(leases_fact, encode(memory)); });
}

std::string sqlite_store::warning() const {
  return db_->warning;
}

result sqlite_store::mark_seeded(cluster_id predecessor) {
  return as_a_whole([&] {
    db_->tables->put_fact(seeded_fact, encode(true));
    if (predecessor.valid())
      db_->tables->put_fact(predecessor_fact, encode(predecessor.value));
  });
}

void sqlite_store::condemn(const std::string& why) {
  (void)as_a_whole([&] { db_->tables->put_fact(condemned_fact, encode(why)); });
}

} // namespace paxtor::storage
