#pragma once

/// \file
/// The connection with which `paxtor state mirror` writes its SQLite file. `storage::connection`
/// does not fit: it keeps checksums that other programs' writes would break, binds no text, and
/// does not wait for other writers. Every function throws a `failure` that says what to do.

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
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

class mirror_connection {
public:
  /// "PxMr", in the header of each mirror.
  static constexpr std::uint32_t application_id = 0x50784d72;

  /// Creates the file if there is none, and keeps other mirrors out of it. Refuses a file that is
  /// neither empty nor has the `application_id`, and leaves that untouched.
  /// While another program locks the file, each statement calls `pause` and tries again. `pause`
  /// may throw to give up.
  mirror_connection(std::string path, std::function<void()> pause);
  /// Drops an open transaction. Unless another program has the file open, it also ends WAL mode:
  /// the last connection to close removes the -wal and -shm, and a user who may only read cannot
  /// make them again.
  ~mirror_connection();
  mirror_connection(const mirror_connection&) = delete;
  mirror_connection& operator=(const mirror_connection&) = delete;

  /// Puts the file into WAL mode. If it was not, this waits for the queries that run.
  void begin_wal_mode();

  /// Runs one statement. Returns its first row as texts, in which NULL is empty, or else nothing.
  /// REQUIRES: `sql` is a literal, because the statement is prepared once for it.
  std::vector<std::string> run(const char* sql, std::initializer_list<sql_value> values = {});

  /// Call it before each commit. Throws if the file, its -wal or its -shm was removed, so that
  /// nobody would see the commit. Gives these two the file's group and mode, which SQLite does only
  /// in part. REQUIRES: `begin_wal_mode`.
  void keep_readable() const;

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
  void keep_side_files(bool keep);
  [[nodiscard]] sqlite3_stmt* prepared(const char* sql);
  /// Returns true after a pause if the file was locked, and false if `code` is no error.
  [[nodiscard]] bool must_repeat(int code) const;

  std::string path_;
  std::function<void()> pause_;
  /// It outlives `db_`, because closing any descriptor of a file drops SQLite's locks on it.
  net::channel lock_;
  /// Closing it rolls back an open transaction.
  std::unique_ptr<sqlite3, closer> db_;
  /// The -wal and -shm, in WAL mode.
  std::vector<side_file> side_files_;
  std::map<const char*, std::unique_ptr<sqlite3_stmt, closer>> statements_;
};

} // namespace paxtor::tools
