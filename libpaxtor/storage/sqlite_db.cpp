#include "libpaxtor/storage/sqlite_db.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/storage/checked_vfs.hpp"
#include "libpaxtor/storage/file_bytes.hpp"
#include "libpaxtor/storage/sqlite_settings.hpp"

namespace paxtor::storage {

namespace {

/// Throws `text` and what to do about it.
[[noreturn]] void fail(int code, std::string text) {
  throw_vfs_error();
  switch (code & 0xff) {
    case SQLITE_FULL:
      text += "; free space on that disk (or raise the store's size limit), then start again";
      break;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
      text += "; another process has it open: stop that process first";
      break;
    case SQLITE_IOERR:
      text += "; the disk refused to read or write: check the system log before you use it again";
      break;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
      text += "; the file is damaged, or is not a paxtor store: this voter cannot use it";
      break;
    case SQLITE_CANTOPEN:
    case SQLITE_READONLY:
    case SQLITE_PERM:
      text += "; does the directory exist, and may this user write there?";
      break;
    default:
      break;
  }
  const bool damaged = (code & 0xff) == SQLITE_CORRUPT || (code & 0xff) == SQLITE_NOTADB;
  throw db_error(text, damaged ? db_fault::damaged : db_fault::other);
}

[[noreturn]] void fail(sqlite3* db, const std::string& file) {
  const auto code = db != nullptr ? sqlite3_extended_errcode(db) : SQLITE_NOMEM;
  std::string text = file + ": " + (db != nullptr ? sqlite3_errmsg(db) : "out of memory");
  if (const int number = db != nullptr ? sqlite3_system_errno(db) : 0; number != 0)
    text += ": " + errno_text(number);
  fail(code, std::move(text));
}

/// What SQLite takes for a file whatever it is called: a name that begins with "file:" would be a
/// URI in a build that reads them, with options that lead elsewhere.
std::string as_path(const std::string& file) {
  return file.starts_with('/') || file == connection::in_memory ? file : "./" + file;
}

/// For a reader of a database whose log is empty or gone: told that nothing changes it, SQLite
/// makes no log anew, which it could not where it may only read.
std::string as_unchanging(const std::string& file) {
  std::string result = "file:";
  for (const char c : as_path(file)) {
    if (c == '%' || c == '?' || c == '#') {
      result += '%' + hex_text(static_cast<unsigned char>(c), 2);
    } else {
      result += c;
    }
  }
  return result + "?immutable=1";
}

/// Values of users are in there: the files are nobody else's. SQLite makes the ones beside it with
/// the mode of the database.
void keep_private(const std::string& file) {
  const int fd = ::open(file.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd >= 0) {
    ::close(fd);
    return;
  }
  // As earlier versions made them. Whoever gave one another mode on purpose keeps it.
  for (const auto& one : {file, log_of(file)}) {
    struct stat about {};
    if (::stat(one.c_str(), &about) == 0 && (about.st_mode & 07777) == 0644)
      (void)::chmod(one.c_str(), 0600);
  }
}

} // namespace

std::string log_of(const std::string& file) {
  std::error_code none;
  const auto real = std::filesystem::canonical(file, none);
  return (none ? file : real.string()) + "-wal";
}

// -- statements -----------------------------------------------------------------------------------

statement::statement(sqlite3* db, sqlite3_stmt* raw, const std::string& file)
    : db_(db), raw_(raw), file_(file) {}

statement::~statement() {
  sqlite3_reset(raw_);
  sqlite3_clear_bindings(raw_);
}

statement& statement::bind(std::uint64_t number) {
  if (sqlite3_bind_int64(raw_, next_++, static_cast<sqlite3_int64>(number)) != SQLITE_OK)
    fail(db_, file_);
  return *this;
}

statement& statement::bind(std::string_view bytes) {
  // A null pointer would be NULL, not an empty blob.
  const auto* data = bytes.data() != nullptr ? bytes.data() : "";
  if (sqlite3_bind_blob64(raw_, next_++, data, bytes.size(), SQLITE_STATIC) != SQLITE_OK)
    fail(db_, file_);
  return *this;
}

bool statement::step() {
  const auto code = sqlite3_step(raw_);
  throw_vfs_error();
  switch (code) {
    case SQLITE_ROW:
      return true;
    case SQLITE_DONE:
      return false;
    default:
      fail(db_, file_);
  }
}

std::uint64_t statement::number(int column) const {
  return static_cast<std::uint64_t>(sqlite3_column_int64(raw_, column));
}

std::string_view statement::bytes(int column) const {
  const auto* data = static_cast<const char*>(sqlite3_column_blob(raw_, column));
  const auto size = static_cast<std::size_t>(sqlite3_column_bytes(raw_, column));
  return data != nullptr ? std::string_view{data, size} : std::string_view{};
}

// -- connections ----------------------------------------------------------------------------------

connection::connection(std::string file, bool writable, std::shared_ptr<page_sums> sums)
    : file_(std::move(file)) {
  const int flags =
    SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE | SQLITE_OPEN_PRIVATECACHE
    | (writable ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE : SQLITE_OPEN_READONLY);
  // A reader takes no lock: it could not, on a file that it may not write, and SQLite would put a
  // file of its own beside it. Exclusive, it keeps the log's index in memory.
  const auto* system = file_ == in_memory ? nullptr : checked_vfs();
  if (writable && file_ != in_memory)
    keep_private(file_);
  std::error_code none;
  const auto log = writable ? 0 : std::filesystem::file_size(log_of(file_), none);
  const auto unchanging = !writable && (none || log == 0);
  const auto name = unchanging ? as_unchanging(file_) : as_path(file_);
  try {
    if (sqlite3_open_v2(name.c_str(), &db_, flags | (unchanging ? SQLITE_OPEN_URI : 0), system)
        != SQLITE_OK)
      fail(db_, file_);
    undo_auto_extensions(db_);
    if (system != nullptr)
      attach_sums(db_, std::move(sums));
    if (!writable)
      execute("PRAGMA locking_mode=EXCLUSIVE");
    // In place of SQLite's own hook, which moves the log over and says nothing if that fails.
    sqlite3_wal_hook(
      db_,
      [](void* pages, sqlite3*, const char*, int now) {
        *static_cast<int*>(pages) = now;
        return SQLITE_OK;
      },
      &log_pages_);
  } catch (...) {
    sqlite3_close(db_);
    discard_vfs_error();
    throw;
  }
}

connection::~connection() {
  for (auto& [text, raw] : prepared_)
    sqlite3_finalize(raw);
  sqlite3_close(db_);
  discard_vfs_error(); // A checkpoint that has failed leaves the WAL to the next start.
}

statement connection::use(const char* text) {
  auto& raw = prepared_[text];
  if (raw == nullptr
      && sqlite3_prepare_v3(db_, text, -1, SQLITE_PREPARE_PERSISTENT, &raw, nullptr) != SQLITE_OK)
    fail(db_, file_);
  return {db_, raw, file_};
}

void connection::execute(const std::string& text) {
  if (sqlite3_exec(db_, text.c_str(), nullptr, nullptr, nullptr) != SQLITE_OK)
    fail(db_, file_);
  throw_vfs_error();
}

std::uint64_t connection::query_number(const std::string& text) {
  sqlite3_stmt* raw = nullptr;
  if (sqlite3_prepare_v2(db_, text.c_str(), -1, &raw, nullptr) != SQLITE_OK)
    fail(db_, file_);
  const std::unique_ptr<sqlite3_stmt, decltype(&sqlite3_finalize)> prepared{raw, sqlite3_finalize};
  statement query{db_, raw, file_};
  return query.step() ? query.number(0) : 0;
}

void connection::check_integrity(const std::function<void()>& still_working) {
  constexpr int steps_between_calls = 100'000;
  auto callback = still_working;
  const auto call = [](void* function) {
    (*static_cast<std::function<void()>*>(function))();
    return 0;
  };
  sqlite3_progress_handler(db_, steps_between_calls, call, &callback);
  const auto remove_handler = [](sqlite3* db) {
    sqlite3_progress_handler(db, 0, nullptr, nullptr);
  };
  const std::unique_ptr<sqlite3, decltype(remove_handler)> handler{db_, remove_handler};
  auto row = use("PRAGMA integrity_check(1)");
  std::string finding{row.step() ? row.bytes(0) : "no result"};
  std::ranges::replace(finding, '\n', ' ');
  if (finding != "ok")
    fail(SQLITE_CORRUPT, file_ + ": " + printable(finding));
}

bool connection::check_pages(std::uint64_t first, std::uint64_t count) {
  return read_pages(db_, first, count);
}

void connection::require_columns(const char* query) {
  sqlite3_stmt* raw = nullptr;
  const auto code = sqlite3_prepare_v2(db_, query, -1, &raw, nullptr);
  sqlite3_finalize(raw);
  if (code != SQLITE_OK)
    fail(code == SQLITE_ERROR ? SQLITE_CORRUPT : code, file_ + ": " + sqlite3_errmsg(db_));
}

void connection::move_log() {
  if (mark_ && log_pages_ > 0)
    mark_->synced(static_cast<std::uint32_t>(log_pages_));
  if (log_pages_ < log_limit_)
    return;
  log_pages_ = 0;
  const auto code =
    sqlite3_wal_checkpoint_v2(db_, "main", SQLITE_CHECKPOINT_PASSIVE, nullptr, nullptr) & 0xff;
  // While somebody reads it is no error: the next commit tries again.
  if (code != SQLITE_OK && code != SQLITE_BUSY && code != SQLITE_LOCKED)
    fail(db_, file_);
}

void connection::sync_log() {
  sqlite3_file* log = nullptr;
  auto code = sqlite3_file_control(db_, "main", SQLITE_FCNTL_JOURNAL_POINTER, &log);
  if (code == SQLITE_OK)
    code = log != nullptr && log->pMethods != nullptr
             ? log->pMethods->xSync(log, SQLITE_SYNC_NORMAL)
             : SQLITE_CANTOPEN;
  if (code != SQLITE_OK)
    fail(code, file_ + "-wal: " + sqlite3_errstr(code));
}

void connection::keep_log(bool keep) {
  if (sqlite3_db_config(db_, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, keep ? 1 : 0, nullptr) != SQLITE_OK)
    fail(db_, file_);
}

void connection::grow_log(std::uint64_t bytes) {
  const auto check = [this](int code) {
    if (code != SQLITE_OK)
      fail(code, file_ + "-wal: " + sqlite3_errstr(code));
  };
  sqlite3_file* log = nullptr;
  check(sqlite3_file_control(db_, "main", SQLITE_FCNTL_JOURNAL_POINTER, &log));
  if (log == nullptr || log->pMethods == nullptr)
    return;
  sqlite3_int64 before = 0;
  check(log->pMethods->xFileSize(log, &before));
  const auto wanted = static_cast<sqlite3_int64>(bytes);
  if (before >= wanted)
    return;
  static constexpr std::array<char, 1 << 16> zeros{};
  for (auto at = before; at < wanted;) {
    const auto piece =
      static_cast<int>(std::min(wanted - at, static_cast<sqlite3_int64>(zeros.size())));
    const auto code = log->pMethods->xWrite(log, zeros.data(), piece, at);
    if ((code & 0xff) == SQLITE_FULL) {
      check(log->pMethods->xTruncate(log, before));
      return;
    }
    check(code);
    at += piece;
  }
  check(log->pMethods->xSync(log, SQLITE_SYNC_NORMAL));
}

transaction::transaction(connection& db) : db_(db) {
  db_.run("BEGIN IMMEDIATE");
}

transaction::~transaction() {
  if (!open_)
    return;
  try {
    db_.run("ROLLBACK");
  } catch (const db_error&) {
    // SQLite has rolled back by itself; whatever it was, the caller knows of the first error.
  }
}

void transaction::commit() {
  db_.run("COMMIT");
  open_ = false;
  db_.move_log();
}

} // namespace paxtor::storage
