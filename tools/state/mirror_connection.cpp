#include "tools/state/mirror_connection.hpp"

#include <cerrno>
#include <utility>

#include <arpa/inet.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

/// Reads the header without SQLite, which would recover or checkpoint another program's database.
bool is_empty_or_mirror(int fd) {
  constexpr off_t application_id_offset = 68;
  struct stat about {};
  if (::fstat(fd, &about) != 0 || !S_ISREG(about.st_mode))
    return false;
  std::uint32_t id = 0;
  return about.st_size == 0
         || (::pread(fd, &id, sizeof id, application_id_offset) > 0
             && ntohl(id) == mirror_connection::application_id);
}

/// The lock is a `flock`, which is independent of SQLite's locks and ends with the process.
net::channel lock_mirror_file(const std::string& path) {
  net::channel file{::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOCTTY, 0600)};
  if (file.fd() < 0)
    throw failure{"cannot open " + path + ": " + net::errno_text(errno), exit_unavailable};
  if (!is_empty_or_mirror(file.fd()))
    throw failure{path + " is not a mirror, and stays as it is: give the path of a new file",
                  exit_failure};
  if (::flock(file.fd(), LOCK_EX | LOCK_NB) == 0)
    return file;
  if (errno == EWOULDBLOCK)
    throw failure{"another 'paxtor state mirror' writes " + path
                    + ": stop that one, or give another file",
                  exit_busy};
  throw failure{"cannot lock " + path + ": " + net::errno_text(errno), exit_unavailable};
}

failure mirror_failure(const std::string& path, int code, const std::string& message) {
  const auto finding = path + ": " + message;
  switch (code) {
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
      return {finding + ". Remove the file, and start the mirror again", exit_failure};
    case SQLITE_CANTOPEN:
    case SQLITE_READONLY:
      return {finding + ". This user must be able to write its directory, and its -wal and -shm",
              exit_unavailable};
    default:
      return {finding, exit_failure};
  }
}

int bind_sql_value(sqlite3_stmt* statement, int position, const sql_value& value) {
  if (const auto* number = std::get_if<std::int64_t>(&value))
    return sqlite3_bind_int64(statement, position, *number);
  // A null pointer would bind NULL.
  if (const auto* text = std::get_if<std::string_view>(&value))
    return sqlite3_bind_text64(statement, position, text->empty() ? "" : text->data(), text->size(),
                               SQLITE_STATIC, SQLITE_UTF8);
  if (const auto* binary = std::get_if<sql_blob>(&value))
    return sqlite3_bind_blob64(statement, position, binary->bytes.data(), binary->bytes.size(),
                               SQLITE_STATIC);
  return sqlite3_bind_null(statement, position);
}

} // namespace

void mirror_connection::closer::operator()(sqlite3* db) const {
  sqlite3_close(db);
}

void mirror_connection::closer::operator()(sqlite3_stmt* statement) const {
  sqlite3_finalize(statement);
}

mirror_connection::mirror_connection(std::string path, std::function<void()> pause)
    : path_(std::move(path)), pause_(std::move(pause)), lock_(lock_mirror_file(path_)) {
  // SQLite gives names such as ":memory:" and "file:x" a meaning.
  const auto name = path_.starts_with('/') ? path_ : "./" + path_;
  sqlite3* db = nullptr;
  const auto code =
    sqlite3_open_v2(name.c_str(), &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, nullptr);
  db_.reset(db);
  if (code != SQLITE_OK)
    throw mirror_failure(path_, code, sqlite3_errstr(code));
  // A reader that may not write the directory needs the -wal and -shm, also when no mirror runs.
  int keep_log = 1;
  sqlite3_file_control(db, "main", SQLITE_FCNTL_PERSIST_WAL, &keep_log);
}

bool mirror_connection::must_repeat(int code) const {
  if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE)
    return false;
  if (code != SQLITE_BUSY)
    throw mirror_failure(path_, code, sqlite3_errmsg(db_.get()));
  pause_();
  return true;
}

sqlite3_stmt* mirror_connection::prepared(const char* sql) {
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

std::vector<std::string> mirror_connection::run(const char* sql,
                                                std::initializer_list<sql_value> values) {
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

void mirror_connection::check_in_place() const {
  int has_moved = 0;
  sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_HAS_MOVED, &has_moved);
  if (has_moved != 0)
    throw failure{path_ + " was moved or removed: start the mirror again", exit_failure};
}

} // namespace paxtor::tools
