#include "tools/state/sql_file.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include <arpa/inet.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

namespace paxtor::tools {

namespace {

std::string name_of_sql_file(sql_file_kind kind) {
  return kind == sql_file_kind::mirror ? "mirror" : "archive";
}

/// Reads the header without SQLite, which would recover or checkpoint another program's database.
bool is_of_sql_kind(int fd, sql_file_kind kind, bool may_be_empty) {
  constexpr off_t application_id_offset = 68;
  struct stat about {};
  if (::fstat(fd, &about) != 0 || !S_ISREG(about.st_mode))
    return false;
  std::uint32_t id = 0;
  return (may_be_empty && about.st_size == 0)
         || (::pread(fd, &id, sizeof id, application_id_offset) > 0
             && ntohl(id) == static_cast<std::uint32_t>(kind));
}

/// The lock is a `flock`, which is independent of SQLite's locks and ends with the process.
net::channel lock_mirror_file(const std::string& path, sql_file_kind kind) {
  net::channel file{::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOCTTY, 0600)};
  if (file.fd() < 0)
    throw failure{"cannot open " + path + ": " + net::errno_text(errno), exit_unavailable};
  if (!is_of_sql_kind(file.fd(), kind, true))
    throw failure{path + (kind == sql_file_kind::mirror ? " is not a mirror" : " is not an archive")
                    + ", and stays as it is: give the path of a new file",
                  exit_failure};
  if (::flock(file.fd(), LOCK_EX | LOCK_NB) == 0)
    return file;
  if (errno == EWOULDBLOCK)
    throw failure{"another 'paxtor state " + name_of_sql_file(kind) + "' writes " + path
                    + ": stop that one, or give another file",
                  exit_busy};
  throw failure{"cannot lock " + path + ": " + net::errno_text(errno), exit_unavailable};
}

/// False for an empty file, and for a copy that VACUUM INTO has made.
bool is_in_wal_mode(int fd) {
  constexpr off_t write_version_offset = 18;
  char version = 0;
  return ::pread(fd, &version, 1, write_version_offset) == 1 && version == 2;
}

std::array<std::string, 2> side_paths_of(sqlite3* db) {
  const std::string real_path = sqlite3_db_filename(db, "main");
  return {real_path + "-wal", real_path + "-shm"};
}

/// SQLite calls a file corrupt if it cannot parse the SQL of one view, index or trigger.
bool blames_users_sql(std::string_view message) {
  constexpr std::string_view head = "malformed database schema (";
  constexpr std::array not_users{"singletons)", "map_rows)", "messages)", "mirror)",
                                 "mirror_lag)", "sqlite_",   "?)"};
  return message.starts_with(head) && std::ranges::none_of(not_users, [&](const char* name) {
           return message.substr(head.size()).starts_with(name);
         });
}

/// `code` is an extended result code.
failure mirror_failure(const std::string& path, int code, const std::string& message) {
  const auto finding = path + ": " + message;
  if (blames_users_sql(message))
    return {finding + ". This program has SQLite " + sqlite3_libversion()
              + ", which cannot read that view, index, trigger or table of yours: drop it with the "
                "program that made it, and start the mirror again",
            exit_failure};
  if (code == SQLITE_CORRUPT_INDEX)
    return {finding
              + ". An index differs from its table, as when two versions of SQLite compute an "
                "expression differently: drop or REINDEX it, and start the mirror again",
            exit_failure};
  switch (code & 0xff) {
    case SQLITE_CONSTRAINT:
    case SQLITE_ERROR:
      return {finding
                + ". An index, trigger or other change of yours refuses the cluster's state: "
                  "undo it, and start the mirror again",
              exit_failure};
    case SQLITE_FULL:
    case SQLITE_IOERR:
      return {finding + ". The disk is full or failing: make room, and start the mirror again",
              exit_unavailable};
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
      return {finding + ". The file is damaged: move it away, and start the mirror again",
              exit_failure};
    case SQLITE_CANTOPEN:
    case SQLITE_READONLY:
      return {finding + ". This user must be able to write its directory, and its -wal and -shm",
              exit_unavailable};
    default:
      return {finding, exit_failure};
  }
}

failure sql_file_failure(sql_file_kind kind, const std::string& path, int code,
                         const std::string& message) {
  if (kind == sql_file_kind::mirror)
    return mirror_failure(path, code, message);
  const auto finding = path + ": " + message;
  switch (code & 0xff) {
    case SQLITE_FULL:
    case SQLITE_IOERR:
      return {finding
                + ". The disk is full or failing. The archived moments stay: make room, or start "
                  "the archive again with a shorter --keep",
              exit_unavailable};
    case SQLITE_CANTOPEN:
    case SQLITE_READONLY:
      return {finding
                + ". Run this command as the file's owner, who must be able to write its directory",
              exit_unavailable};
    default:
      return {finding + ". The archive is damaged: use another one, or a backup", exit_failure};
  }
}

sql_value value_of_column(sqlite3_stmt* statement, int column) {
  const auto type = sqlite3_column_type(statement, column);
  if (type == SQLITE_INTEGER)
    return std::int64_t{sqlite3_column_int64(statement, column)};
  if (type != SQLITE_TEXT && type != SQLITE_BLOB)
    return {};
  const auto* data = static_cast<const char*>(sqlite3_column_blob(statement, column));
  const std::string_view bytes{data != nullptr ? data : "",
                               static_cast<std::size_t>(sqlite3_column_bytes(statement, column))};
  return type == SQLITE_TEXT ? sql_value{bytes} : sql_value{sql_blob{bytes}};
}

int bind_sql_value(sqlite3_stmt* statement, int position, const sql_value& value) {
  if (const auto* number = std::get_if<std::int64_t>(&value))
    return sqlite3_bind_int64(statement, position, *number);
  // A null pointer would bind NULL.
  if (const auto* text = std::get_if<std::string_view>(&value))
    return sqlite3_bind_text64(statement, position, text->empty() ? "" : text->data(), text->size(),
                               SQLITE_STATIC, SQLITE_UTF8);
  if (const auto* binary = std::get_if<sql_blob>(&value))
    return sqlite3_bind_blob64(statement, position,
                               binary->bytes.empty() ? "" : binary->bytes.data(),
                               binary->bytes.size(), SQLITE_STATIC);
  return sqlite3_bind_null(statement, position);
}

} // namespace

bool is_sql_file(const std::string& path, sql_file_kind kind) {
  // To open a pipe would disturb its writer.
  if (struct stat about{}; ::stat(path.c_str(), &about) != 0 || !S_ISREG(about.st_mode))
    return false;
  const net::channel file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
  return is_of_sql_kind(file.fd(), kind, false);
}

void sql_file::closer::operator()(sqlite3* db) const {
  sqlite3_close(db);
}

void sql_file::closer::operator()(sqlite3_stmt* statement) const {
  sqlite3_finalize(statement);
}

void sql_file::open(int flags) {
  // SQLite gives names such as ":memory:" and "file:x" a meaning.
  const auto name = path_.starts_with('/') ? path_ : "./" + path_;
  sqlite3* db = nullptr;
  const auto code = sqlite3_open_v2(name.c_str(), &db, flags | SQLITE_OPEN_NOMUTEX, nullptr);
  db_.reset(db);
  if (code != SQLITE_OK)
    throw sql_file_failure(kind_, path_, code, sqlite3_errstr(code));
  sqlite3_extended_result_codes(db, 1);
}

sql_file::sql_file(std::string path, sql_file_kind kind)
    : path_(std::move(path)), kind_(kind), pause_([this] {
        throw failure{"another program keeps " + path_ + " locked: try again", exit_busy};
      }) {
  constexpr int lock_patience_ms = 60'000;
  open(SQLITE_OPEN_READONLY);
  sqlite3_busy_timeout(db_.get(), lock_patience_ms);
}

sql_file::sql_file(std::string path, std::function<void()> pause, sql_file_kind kind)
    : path_(std::move(path)),
      kind_(kind),
      pause_(std::move(pause)),
      lock_(lock_mirror_file(path_, kind)) {
  open(SQLITE_OPEN_READWRITE);
  // They are left from an earlier file of this name. If a reader still has that open, SQLite would
  // trust them, and mix the pages of the two files.
  if (!is_in_wal_mode(lock_.fd()))
    for (const auto& stale : side_paths_of(db_.get()))
      if (::unlink(stale.c_str()) != 0 && errno != ENOENT)
        throw failure{"cannot remove " + stale
                        + ", which belongs to an earlier file: " + net::errno_text(errno),
                      exit_unavailable};
  keep_side_files(true);
}

sql_file::~sql_file() {
  statements_.clear();
  // SQLite removes the two files by their names, which may be another mirror's by now.
  if (side_files_.empty() || !missing_file().empty())
    return;
  sqlite3_exec(db_.get(), "ROLLBACK", nullptr, nullptr, nullptr);
  if (free_bytes() < reserved_log_bytes_) {
    sqlite3_wal_checkpoint(db_.get(), "main");
    sqlite3_db_config(db_.get(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
    return;
  }
  keep_side_files(false);
  sqlite3_exec(db_.get(), "PRAGMA journal_mode = DELETE", nullptr, nullptr, nullptr);
  keep_side_files(true);
}

// A reader that may not write the directory needs them for as long as the file is in WAL mode.
void sql_file::keep_side_files(bool keep) {
  int keep_log = keep ? 1 : 0;
  sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_PERSIST_WAL, &keep_log);
}

void sql_file::begin_wal_mode() {
  // While SQLite itself waits, no new query begins. Without that, overlapping ones would never end.
  constexpr int hold_off_queries_ms = 100;
  sqlite3_busy_timeout(db_.get(), hold_off_queries_ms);
  if (run("PRAGMA journal_mode = WAL").at(0) != "wal")
    throw failure{path_ + " cannot be in WAL mode: put it on a local disk", exit_unavailable};
  sqlite3_busy_timeout(db_.get(), 0);
  run("PRAGMA schema_version"); // The first read opens the two files.
  for (const auto& path : side_paths_of(db_.get()))
    if (struct stat about{}; ::lstat(path.c_str(), &about) == 0)
      side_files_.push_back({path, about.st_ino});
  keep_readable();
}

void sql_file::allocate_pages() {
  const off_t size =
    std::stoll(run("PRAGMA page_count").at(0)) * std::stoll(run("PRAGMA page_size").at(0));
  // A file system that cannot allocate ahead is no reason to stop.
  if (struct stat about{};
      ::fstat(lock_.fd(), &about) == 0 && size > about.st_size
      && ::fallocate(lock_.fd(), FALLOC_FL_KEEP_SIZE, about.st_size, size - about.st_size) != 0
      && (errno == ENOSPC || errno == EDQUOT))
    throw sql_file_failure(kind_, path_, SQLITE_FULL, sqlite3_errstr(SQLITE_FULL));
}

void sql_file::reserve_log(std::size_t bytes) {
  reserved_log_bytes_ = bytes;
  run("PRAGMA wal_checkpoint(TRUNCATE)");
  // SQLite has no lock on this file, so closing it drops none.
  const net::channel log{
    ::open(side_paths_of(db_.get()).front().c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW)};
  (void)::fallocate(log.fd(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(bytes));
}

std::uint64_t sql_file::free_bytes() const {
  struct statvfs disk {};
  return ::fstatvfs(lock_.fd(), &disk) == 0 ? std::uint64_t{disk.f_bavail} * disk.f_frsize : 0;
}

bool sql_file::must_repeat(int code) const {
  if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE)
    return false;
  // A trigger's INSERT OR ROLLBACK has the same code, but ends the transaction.
  if (code == SQLITE_CONSTRAINT_UNIQUE && sqlite3_get_autocommit(db_.get()) == 0)
    throw unique_refusal{sql_file_failure(kind_, path_, code, sqlite3_errmsg(db_.get()))};
  if ((code & 0xff) != SQLITE_BUSY)
    throw sql_file_failure(kind_, path_, code, sqlite3_errmsg(db_.get()));
  pause_();
  return true;
}

sqlite3_stmt* sql_file::prepared(const char* sql) {
  auto& known = statements_[sql];
  if (!known) {
    sqlite3_stmt* statement = nullptr;
    while (must_repeat(
      sqlite3_prepare_v3(db_.get(), sql, -1, SQLITE_PREPARE_PERSISTENT, &statement, nullptr))) {
    }
    known.reset(statement);
  }
  return known.get();
}

std::vector<std::string> sql_file::run(const char* sql, std::initializer_list<sql_value> values) {
  auto* statement = prepared(sql);
  int position = 0;
  for (const auto& value : values)
    (void)must_repeat(bind_sql_value(statement, ++position, value));
  std::vector<std::string> row;
  do {
    row.clear();
    if (sqlite3_step(statement) == SQLITE_ROW)
      for (int column = 0; column < sqlite3_column_count(statement); ++column) {
        const auto* text = static_cast<const char*>(sqlite3_column_blob(statement, column));
        const auto size = static_cast<std::size_t>(sqlite3_column_bytes(statement, column));
        row.emplace_back(text != nullptr ? text : "", size);
      }
    // The reset returns the step's error, or that of a commit which the statement ends with.
  } while (must_repeat(sqlite3_reset(statement)));
  return row;
}

void sql_file::for_each_row(const char* sql, std::span<const sql_value> values,
                            const row_visitor& visit) {
  auto* statement = prepared(sql);
  const std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)> in_use{statement, sqlite3_reset};
  int position = 0;
  for (const auto& value : values)
    (void)must_repeat(bind_sql_value(statement, ++position, value));
  std::vector<sql_value> row(static_cast<std::size_t>(sqlite3_column_count(statement)));
  for (auto code = sqlite3_step(statement); code != SQLITE_DONE; code = sqlite3_step(statement)) {
    if (code != SQLITE_ROW)
      throw sql_file_failure(kind_, path_, code, sqlite3_errmsg(db_.get()));
    int column = 0;
    for (auto& value : row)
      value = value_of_column(statement, column++);
    if (!visit(row))
      return;
  }
}

std::string sql_file::missing_file() const {
  int has_moved = 0;
  sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_HAS_MOVED, &has_moved);
  if (has_moved != 0)
    return path_;
  for (const auto& [path, inode] : side_files_)
    if (struct stat about{}; ::lstat(path.c_str(), &about) != 0 || about.st_ino != inode)
      return path;
  return {};
}

void sql_file::keep_readable() const {
  if (const auto missing = missing_file(); !missing.empty())
    throw failure{missing + " was moved or removed: start the " + name_of_sql_file(kind_)
                    + " again",
                  exit_failure};
  struct stat wanted {};
  if (::fstat(lock_.fd(), &wanted) != 0)
    return;
  // By name, because closing a descriptor would drop SQLite's locks. If this user may not make
  // these changes, the mirror still serves all other readers.
  for (const auto& file : side_files_) {
    const auto* path = file.path.c_str();
    struct stat found {};
    if (::lstat(path, &found) != 0
        || (found.st_gid != wanted.st_gid && ::lchown(path, found.st_uid, wanted.st_gid) != 0))
      continue;
    if (found.st_mode != wanted.st_mode)
      ::fchmodat(AT_FDCWD, path, wanted.st_mode & ACCESSPERMS, AT_SYMLINK_NOFOLLOW);
  }
}

} // namespace paxtor::tools
