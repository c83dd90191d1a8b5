#pragma once

/// \file
/// The connection to the SQLite file of `paxtor state mirror` or `archive`. `storage::connection`
/// does not fit: it keeps checksums that other programs' writes would break, binds no text, and
/// does not wait for other writers. Every function throws a `failure` that says what to do.

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <sys/types.h>

#include "net/transport/channel.hpp"
#include "tools/cli/exit_status.hpp"

struct sqlite3;
struct sqlite3_stmt;

namespace paxtor::tools {

struct sql_blob {
  std::string_view bytes;
};
/// NULL, INTEGER, TEXT or BLOB.
using sql_value = std::variant<std::monostate, std::int64_t, std::string_view, sql_blob>;

/// A unique index has refused one statement. The transaction goes on without it.
struct unique_refusal : failure {
  explicit unique_refusal(const failure& cause) : failure(cause) {}
};

/// The application id in the file's header: "PxMr" or "PxAr".
enum class sql_file_kind : std::uint32_t { mirror = 0x50784d72, archive = 0x50784172 };

/// REQUIRES: this process has no connection to the file, whose locks would be dropped.
[[nodiscard]] bool is_sql_file(const std::string& path, sql_file_kind kind);

class sql_file {
public:
  /// The values live until it returns. It returns whether to go on.
  using row_visitor = std::function<bool(std::span<const sql_value>)>;

  /// Creates the file if there is none, and keeps other writers out of it. Refuses a file that is
  /// neither empty nor of this `kind`, and leaves that untouched.
  /// While another program locks the file, each statement calls `pause` and tries again. `pause`
  /// may throw to give up.
  sql_file(std::string path, std::function<void()> pause,
           sql_file_kind kind = sql_file_kind::mirror);
  /// Opens the file for reading only, also while it is written. REQUIRES: `is_sql_file`.
  sql_file(std::string path, sql_file_kind kind);
  /// Drops an open transaction. Unless another program has the file open, it also ends WAL mode:
  /// the last connection to close removes the -wal and -shm, and a user who may only read cannot
  /// make them again. On a full disk, a reserved log stays for the next writer.
  ~sql_file();
  sql_file(const sql_file&) = delete;
  sql_file& operator=(const sql_file&) = delete;

  /// Puts the file into WAL mode. If it was not, this waits for the queries that run.
  void begin_wal_mode();

  /// Runs one statement. Returns its first row as texts, in which NULL is empty, or else nothing.
  /// REQUIRES: `sql` is a literal, because the statement is prepared once for it.
  std::vector<std::string> run(const char* sql, std::initializer_list<sql_value> values = {});
  /// The same, but it visits each row. `visit` may run other statements. REQUIRES: a transaction
  /// has its lock already, because this does not try again.
  void for_each_row(const char* sql, std::span<const sql_value> values, const row_visitor& visit);

  /// Call it before each commit. Throws if the file, its -wal or its -shm was removed, so that
  /// nobody would see the commit. Gives these two the file's group and mode, which SQLite does only
  /// in part. REQUIRES: `begin_wal_mode`.
  void keep_readable() const;

  /// Call it before a commit. It allocates the room that the file will need for the transaction.
  /// Otherwise a full disk could leave a log that no checkpoint can empty.
  void allocate_pages();
  /// Empties the log unless a reader needs it, and allocates `bytes` for it. So a transaction of
  /// that size finds room on a full disk. REQUIRES: `begin_wal_mode`, and no open transaction.
  void reserve_log(std::size_t bytes);
  /// Of the file's disk.
  [[nodiscard]] std::uint64_t free_bytes() const;

  [[nodiscard]] const std::string& path() const { return path_; }

private:
  struct closer {
    void operator()(sqlite3* db) const;
    void operator()(sqlite3_stmt* statement) const;
  };

  struct side_file {
    std::string path;
    ino_t inode = 0;
  };

  /// The name of the first of the three files that is gone or replaced; empty if none.
  [[nodiscard]] std::string missing_file() const;
  void open(int flags);
  void keep_side_files(bool keep);
  [[nodiscard]] sqlite3_stmt* prepared(const char* sql);
  /// Returns true after a pause if the file was locked, and false if `code` is no error.
  [[nodiscard]] bool must_repeat(int code) const;

  std::string path_;
  sql_file_kind kind_;
  std::function<void()> pause_;
  /// It outlives `db_`, because closing any descriptor of a file drops SQLite's locks on it.
  net::channel lock_;
  /// Closing it rolls back an open transaction.
  std::unique_ptr<sqlite3, closer> db_;
  /// The -wal and -shm, in WAL mode.
  std::vector<side_file> side_files_;
  std::size_t reserved_log_bytes_ = 0;
  std::map<const char*, std::unique_ptr<sqlite3_stmt, closer>> statements_;
};

} // namespace paxtor::tools
