#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <limits>
#include <mutex>
#include <system_error>
#include <tuple>
#include <utility>

#include <unistd.h>

#include "libpaxtor/storage/directory_sync.hpp"
#include "libpaxtor/storage/durable/cell_readers.hpp"
#include "libpaxtor/storage/durable/cell_tables.hpp"
#include "libpaxtor/storage/file_bytes.hpp"

namespace paxtor::storage {

namespace {

/// SQLite's WAL serves four different snapshots at a time.
constexpr std::size_t cell_reader_count = 4;

/// A WAL with so many pages (32 MiB) is checkpointed. A larger WAL saves syncs and repeated writes
/// of a page, but a restart must read it.
constexpr int cell_wal_pages = 8192;

/// A WAL that a large transaction has grown is cut back to this.
constexpr std::uint64_t cell_wal_bytes_kept = std::uint64_t{48} << 20U;

/// One `shrink` ends after this time, or this number of pages.
constexpr std::chrono::milliseconds shrink_time{10};
constexpr std::uint64_t shrink_pages = 1024;
constexpr std::uint64_t shrink_step_pages = 16;

/// D7: the note of `note_damage`, and the folder for the files that a repair replaces.
constexpr const char* damage_note = "/state.damage";
constexpr const char* damaged_folder = "/damaged";

/// D6: the checksums of the pages, and the note that makes the next start check the whole file.
constexpr const char* sums_file = "/state.sums";
constexpr const char* recheck_note = "/state.recheck";

/// Each transaction changes the summary, whose page is among these. So they show at once if the
/// file is old, or another program has made a checkpoint.
constexpr std::uint64_t first_pages = 4;

/// A file that could not be read at any start for so long counts as damaged. A voter gets here only
/// after it has written and synced voter.db, so it is not the whole disk that has failed.
constexpr std::chrono::minutes unreadable_patience{5};

[[noreturn]] void throw_cell_error(const db_error& error) {
  if (error.damaged())
    throw registry::cell_damage(error.what());
  throw registry::cell_store_error(error.what());
}

void ignore_progress(const char* /*step*/, std::uint64_t /*done*/, std::uint64_t /*total*/) {}

/// The note is empty until a start has failed to read the file, and goes when one has succeeded.
std::chrono::nanoseconds time_since_first_failed_start(const std::string& note, const char* error) {
  std::error_code unknown;
  if (std::filesystem::is_empty(note, unknown))
    std::ofstream{note} << error;
  const auto written = std::filesystem::last_write_time(note, unknown);
  return unknown ? std::chrono::nanoseconds{0} : decltype(written)::clock::now() - written;
}

[[noreturn]] void throw_file_error(const std::string& path) {
  throw db_error(path + ": " + errno_text(errno) + "; check the data directory and its disk");
}

/// The database goes first, so that a crash never leaves it without its WAL.
void remove_database_files(const std::string& file) {
  for (const auto& path : {file, file + "-wal", file + "-shm"})
    if (::unlink(path.c_str()) != 0 && errno != ENOENT)
      throw_file_error(path);
}

} // namespace

struct sqlite_cell_store::database {
  std::string directory;
  std::string file;
  voter_id owner;
  bool writable = false;
  std::size_t cache_bytes = 0;
  std::shared_ptr<page_sums> sums = std::make_shared<page_sums>();
  /// The constructor has checked the whole file.
  bool checked = false;

  // Only the writing thread uses these.
  /// Null while this voter has no file, and if the store is read-only.
  std::unique_ptr<cell_tables> writer;
  /// The first error of a write or a sync.
  std::optional<db_error> failure;
  /// A killed process may have left commits that are not synced.
  bool unsynced = true;
  /// Pages that `shrink` has given up, and that the file has until the next checkpoint.
  std::uint64_t pages_to_cut = 0;

  /// The folder with the damaged files goes when the repair is durable.
  bool keeps_damaged = false;

  cell_readers readers;

  /// Guards the next two. The writing thread reads them without it.
  std::mutex mutex;
  cell_summary summary;
  /// Readers may already see rows that are newer than `summary`.
  bool committing = false;

  void open(access how, const check_progress& progress);
  /// False: the checksums of the pages cannot be trusted.
  [[nodiscard]] bool load_sums(cell_tables& tables, const sums_link& link);
  /// Checks the whole file, and gives it new checksums in memory.
  [[nodiscard]] std::unique_ptr<cell_tables>
  open_checked(const check_progress& progress,
               const cell_tables::damage_handler& on_damaged_row = {});
  void set_aside();
  void connect();
  /// Opens the connections of a file that has no valid checksums on the disk, and stores these.
  void connect_with_new_sums();
  /// D6: nothing was built on a page that has failed its check, or could not be read. So the voter
  /// only stops, and its next start finds out whether the file is damaged.
  [[noreturn]] void fail(const db_error& error) const;
  void create_file();
  /// Moves the WAL into the database, so that the next write starts at the WAL's beginning.
  void checkpoint();
  void sync();
  [[nodiscard]] cell_summary current_summary();

  template <class Query>
  auto read(Query query) {
    try {
      return readers.read(query);
    } catch (const db_error& error) {
      fail(error);
    }
  }

  /// I51: after a failed write or sync, a retry that succeeds would hide what the disk has lost.
  template <class Body>
  void unless_failed(Body body) {
    try {
      if (!failure)
        return body();
    } catch (const db_error& error) {
      failure = error;
      if (writer)
        writer->db().keep_log(true);
    }
    fail(*failure);
  }

  void require_writable() const {
    if (!writable)
      throw registry::cell_store_error(file + ": cannot be written, because it is open read-only");
  }

  /// Runs `change(summary)` in one transaction, and stores the summary with it.
  template <class Change>
  void commit(Change change) {
    require_writable();
    unless_failed([&] {
      if (!writer)
        create_file();
      run_transaction(change);
    });
  }

  template <class Change>
  void run_transaction(Change change) {
    auto next = summary;
    transaction all{writer->db()};
    unsynced = true;
    change(next);
    next.link = sums->next_link();
    writer->put_summary(next);
    std::unique_lock lock{mutex};
    committing = true;
    lock.unlock();
    all.commit();
    sums->on_committed();
    lock.lock();
    summary = std::move(next);
    committing = false;
    lock.unlock();
    if (writer->db().log_pages() >= cell_wal_pages)
      checkpoint();
  }
};

void sqlite_cell_store::database::fail(const db_error& error) const {
  if (!writable || (error.fault() != db_fault::bad_page && error.fault() != db_fault::unreadable))
    throw_cell_error(error);
  // It is not synced: without it the voter meets the page again.
  std::ofstream{directory + recheck_note, std::ios::app}.close();
  throw registry::cell_store_error(std::string{error.what()}
                                   + "; the voter checks the whole file at its next start");
}

void sqlite_cell_store::database::open(access how, const check_progress& progress) {
  summary.owners = {owner};
  if (::access(file.c_str(), F_OK) != 0) {
    if (errno != ENOENT)
      throw_file_error(file);
    return;
  }
  // Read-only at first, so that a file which is not ours stays as it is.
  auto tables = std::make_unique<cell_tables>(file, false, cache_bytes, sums);
  tables->check_format();
  auto stored = tables->summary();
  if (std::find(stored.owners.begin(), stored.owners.end(), owner) == stored.owners.end())
    return;
  std::optional<db_error> damaged_row;
  if (how != access::salvage && !load_sums(*tables, stored.link)) {
    tables.reset();
    tables = open_checked(progress, [&](const db_error& error) {
      if (!writable)
        throw db_error{error};
      damaged_row = damaged_row.value_or(error);
    });
    stored = tables->summary();
  }
  summary = std::move(stored);
  keeps_damaged = summary.marks.repairing;
  if (!writable) {
    readers.add(std::move(tables));
    return;
  }
  tables.reset();
  checked ? connect_with_new_sums() : connect();
  // Only now, so that a voter which nobody can repair has checksums, and serves the other rows.
  if (damaged_row)
    throw db_error{*damaged_row};
}

bool sqlite_cell_store::database::load_sums(cell_tables& tables, const sums_link& link) try {
  if (::access((directory + recheck_note).c_str(), F_OK) == 0
      || !sums->load(directory + sums_file, link))
    return false;
  if (!sums->in_checkpoint())
    tables.db().check_pages(0, first_pages);
  return true;
} catch (const db_error&) {
  return false; // The check of the whole file says what is wrong, if anything is.
}

std::unique_ptr<cell_tables>
sqlite_cell_store::database::open_checked(const check_progress& progress,
                                          const cell_tables::damage_handler& on_damaged_row) {
  sums = std::make_shared<page_sums>();
  auto tables = std::make_unique<cell_tables>(file, false, cache_bytes, sums);
  tables->check_whole(progress ? progress : ignore_progress, on_damaged_row);
  checked = true;
  return tables;
}

void sqlite_cell_store::database::set_aside() {
  summary.owners = {owner};
  summary.marks.repairing = keeps_damaged = true;
  const auto folder = directory + damaged_folder;
  if (!create_synced_directory(folder, 0700))
    throw_file_error(folder);
  // After a crash in a repair, the folder has the original already.
  const auto kept = folder + "/" + file_name;
  if (::access(kept.c_str(), F_OK) != 0)
    for (const std::string ending : {"-wal", ""})
      if (std::rename((file + ending).c_str(), (kept + ending).c_str()) != 0 && errno != ENOENT)
        throw_file_error(file + ending);
  create_file();
  const auto note = directory + damage_note;
  if ((::unlink(note.c_str()) != 0 && errno != ENOENT)
      || (!sync_directory(directory) && errno != EINVAL))
    throw_file_error(note);
}

void sqlite_cell_store::database::connect_with_new_sums() {
  connect();
  run_transaction([](cell_summary&) {});
  checkpoint();
  ::unlink((directory + recheck_note).c_str());
}

void sqlite_cell_store::database::connect() {
  sums->keep_in(directory + sums_file, summary.link);
  ::unlink((file + "-shm").c_str()); // Release 0.3.0 has left it if it was killed.
  // The process that renamed the file may have been killed before it synced the directory.
  if (!sync_directory(directory) && errno != EINVAL)
    throw_file_error(directory);
  // Each commit empties the readers' caches, so the writer gets three quarters.
  const auto reader_bytes = cache_bytes / 4 / cell_reader_count;
  writer = std::make_unique<cell_tables>(file, true, cache_bytes / 4 * 3, sums);
  writer->db().execute("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL;"
                       "PRAGMA secure_delete=FAST; PRAGMA journal_size_limit="
                       + std::to_string(cell_wal_bytes_kept));
  writer->db().set_log_limit(std::numeric_limits<int>::max());
  writer->check_format();
  for (std::size_t i = 0; i < cell_reader_count; ++i) {
    // A read-only `connection` takes no locks, and would not see the writer's commits.
    auto reader = std::make_unique<cell_tables>(file, true, reader_bytes, sums);
    reader->db().execute("PRAGMA query_only=ON");
    reader->db().keep_log(true);
    readers.add(std::move(reader));
  }
}

void sqlite_cell_store::database::create_file() {
  // It gets its name when it is whole. So a file with that name and without tables is damaged.
  const auto draft = file + ".new";
  remove_database_files(draft);
  cell_tables{draft, true, 0}.create(summary);
  remove_database_files(file);
  // Another voter's WAL must be gone for good before the new file can meet it.
  if (!sync_directory(directory) && errno != EINVAL)
    throw_file_error(directory);
  if (std::rename(draft.c_str(), file.c_str()) != 0)
    throw_file_error(file);
  open_checked({}).reset();
  connect_with_new_sums();
}

void sqlite_cell_store::database::checkpoint() {
  // Reads of older snapshots would stop the checkpoint half way.
  readers.await_running_reads();
  writer->db().execute("PRAGMA wal_checkpoint(PASSIVE)");
  // Reads that begin from now on do not use the WAL. Earlier ones would keep it from starting anew.
  readers.await_running_reads();
  pages_to_cut = 0;
}

void sqlite_cell_store::database::sync() {
  unless_failed([&] {
    // A checkpoint syncs the database before the WAL is overwritten, so the WAL's sync is enough.
    if (writer && unsynced)
      writer->db().sync_log();
    unsynced = false;
  });
  if (writable && !summary.marks.repairing && std::exchange(keeps_damaged, false)) {
    std::error_code stays; // It only takes space.
    std::filesystem::remove_all(directory + damaged_folder, stays);
  }
}

cell_summary sqlite_cell_store::database::current_summary() {
  if (const std::lock_guard lock{mutex}; !committing)
    return summary;
  // A thread that has seen a commit's rows must not get the marks from before it.
  return read([](cell_tables& tables) { return tables.summary(); });
}

sqlite_cell_store::sqlite_cell_store(const std::string& directory, voter_id owner, access how,
                                     std::size_t cache_bytes, const check_progress& progress)
    : db_(std::make_unique<database>()) {
  db_->directory = directory;
  db_->file = directory + "/" + file_name;
  db_->owner = owner;
  db_->writable = how == access::write || how == access::replace;
  db_->cache_bytes = cache_bytes;
  const auto note = directory + recheck_note;
  try {
    db_->unless_failed(
      [&] { how == access::replace ? db_->set_aside() : db_->open(how, progress); });
  } catch (const registry::cell_damage&) {
    // The check has given its result. A voter that nobody can repair goes on, if it has sums.
    if (db_->writable)
      ::unlink(note.c_str());
    throw;
  } catch (const registry::cell_store_error&) {
    if (db_->writable && db_->failure->fault() == db_fault::unreadable
        && time_since_first_failed_start(note, db_->failure->what()) >= unreadable_patience)
      throw registry::cell_damage(db_->file + ": no start could read it for "
                                  + std::to_string(unreadable_patience.count()) + " minutes");
    throw;
  }
}

// The readers close first. Then the writer checkpoints the WAL, and deletes it.
sqlite_cell_store::~sqlite_cell_store() = default;

void sqlite_cell_store::add_owner(voter_id heir) {
  db_->require_writable();
  // The present owner stays: voter.db still has its id if an earlier heir never took over.
  const std::vector<voter_id> owners{db_->owner, heir};
  if (db_->writer) {
    db_->commit([&](cell_summary& summary) { summary.owners = owners; });
    db_->sync();
  } else {
    const std::lock_guard lock{db_->mutex};
    db_->summary.owners = owners;
  }
}

void sqlite_cell_store::check_whole(const check_progress& progress) {
  if (db_->checked)
    return;
  // After a crash in a checkpoint, pages that the WAL hides differ from their sums, rightly.
  if (db_->sums->in_checkpoint())
    db_->sums->forget(page_file::database, 0,
                      std::filesystem::file_size(db_->file) / db_page_bytes);
  std::ignore = db_->read([&](cell_tables& tables) {
    tables.check_whole(progress ? progress : ignore_progress);
    return true;
  });
}

bool sqlite_cell_store::check_pages(std::uint64_t first, std::uint64_t count) {
  // Only this thread makes checkpoints, so no page changes meanwhile.
  return !db_->sums->in_checkpoint()
         && db_->read([&](cell_tables& tables) { return tables.db().check_pages(first, count); });
}

std::string sqlite_cell_store::noted_damage(const std::string& directory) {
  std::ifstream note{directory + damage_note};
  std::string finding(1000, '\0');
  note.read(finding.data(), std::ssize(finding));
  finding.resize(static_cast<std::size_t>(note.gcount()));
  return note.is_open() && finding.empty() ? "the saved state was found damaged" : finding;
}

// It is not synced. If a power cut loses it, the voter finds the damage again.
void sqlite_cell_store::note_damage(const std::string& finding) {
  if (db_->writable)
    std::ofstream{db_->directory + damage_note} << finding;
}

std::optional<std::uint64_t> sqlite_cell_store::free_bytes() const {
  std::error_code unknown;
  const auto space = std::filesystem::space(db_->directory, unknown);
  // Some file systems do not count their space.
  if (unknown || space.capacity == 0)
    return std::nullopt;
  return space.available;
}

registry::store_marks sqlite_cell_store::marks() const {
  return db_->current_summary().marks;
}

registry::row_tally sqlite_cell_store::tally(registry::cell_area area) const {
  return db_->current_summary().tally(area);
}

std::optional<registry::cell_row> sqlite_cell_store::find(std::string_view key) const {
  return db_->read([&](cell_tables& tables) { return tables.find(key); });
}

std::vector<registry::cell_row>
sqlite_cell_store::scan_keys(registry::cell_area area, std::string_view from,
                             const registry::scan_limit& limit) const {
  return db_->read([&](cell_tables& tables) { return tables.scan_keys(area, from, limit); });
}

std::vector<registry::cell_row>
sqlite_cell_store::scan_changes(const registry::row_position& from, index upto,
                                const registry::scan_limit& limit) const {
  return db_->read([&](cell_tables& tables) { return tables.scan_changes(from, upto, limit); });
}

std::vector<registry::row_position>
sqlite_cell_store::scan_timers(registry::cell_timer timer, const registry::row_position& after,
                               std::size_t most) const {
  return db_->read([&](cell_tables& tables) { return tables.scan_timers(timer, after, most); });
}

void sqlite_cell_store::write(registry::cell_area area, std::span<const registry::cell_row> rows,
                              const registry::store_marks& marks) {
  db_->commit([&](cell_summary& summary) {
    for (const auto& row : rows)
      db_->writer->put_row(area, row, summary);
    summary.marks = marks;
  });
}

void sqlite_cell_store::clear(registry::cell_area area, const registry::store_marks& marks) {
  db_->commit([&](cell_summary& summary) {
    db_->writer->clear(area, summary);
    summary.marks = marks;
  });
}

void sqlite_cell_store::promote_staged(const registry::store_marks& marks) {
  db_->commit([&](cell_summary& summary) {
    db_->writer->promote_staged(summary);
    summary.marks = marks;
  });
}

void sqlite_cell_store::forget_erased(std::size_t most) {
  if (most > 0 && db_->summary.main.erased > 0)
    db_->commit([&](cell_summary& summary) { db_->writer->forget_erased(most, summary); });
}

void sqlite_cell_store::sync() {
  db_->sync();
}

bool sqlite_cell_store::shrink() {
  if (!db_->writer)
    return false;
  auto& tables = *db_->writer;
  std::uint64_t left = 0;
  db_->unless_failed([&] { left = tables.free_pages(); });
  if (left == 0 && db_->pages_to_cut == 0)
    return false;
  db_->commit([&](cell_summary&) {
    // SQLite searches its list of free pages for each page, so a number alone bounds no time.
    const auto deadline = std::chrono::steady_clock::now() + shrink_time;
    std::uint64_t pages = 0;
    do {
      tables.db().execute("PRAGMA incremental_vacuum(" + std::to_string(shrink_step_pages) + ")");
      pages += shrink_step_pages;
      left = tables.free_pages();
    } while (left > 0 && pages < shrink_pages && std::chrono::steady_clock::now() < deadline);
    db_->pages_to_cut += pages;
  });
  // Only a checkpoint makes the file shorter.
  db_->unless_failed([&] {
    if (left == 0 || db_->pages_to_cut >= cell_wal_pages)
      db_->checkpoint();
    if (left == 0)
      tables.db().execute("PRAGMA wal_checkpoint(TRUNCATE)");
  });
  return left > 0;
}

} // namespace paxtor::storage
