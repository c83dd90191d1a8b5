#pragma once

/// \file
/// SQLite as the store uses it: statements that are prepared once, errors as exceptions that never
/// leave this folder.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libpaxtor/storage/db_error.hpp"
#include "libpaxtor/storage/page_sums.hpp"
#include "libpaxtor/storage/sync_mark.hpp"

struct sqlite3;
struct sqlite3_stmt;

namespace paxtor::storage {

/// A statement that is bound and stepped; reset at its end, so that it can be used again.
class statement {
public:
  statement(sqlite3* db, sqlite3_stmt* raw, const std::string& file);
  ~statement();
  statement(const statement&) = delete;
  statement& operator=(const statement&) = delete;

  /// The next parameter. Numbers are kept as the 64 bits they are.
  statement& bind(std::uint64_t number);
  /// REQUIRES: `bytes` lives until the end of the statement.
  statement& bind(std::string_view bytes);

  /// True: there is a row. False: done. Throws db_error.
  bool step();
  void run() { (void)step(); }

  [[nodiscard]] std::uint64_t number(int column) const;
  /// Lives until the next step.
  [[nodiscard]] std::string_view bytes(int column) const;

private:
  sqlite3* db_;
  sqlite3_stmt* raw_;
  const std::string& file_;
  int next_ = 1;
};

/// SQLite's log of a database. It lies beside the file itself, not beside a link to it.
[[nodiscard]] std::string log_of(const std::string& file);

class connection {
public:
  /// In place of a file: a database that ends with the connection.
  static constexpr const char* in_memory = ":memory:";

  /// Opens the file; `writable` makes it if there is none. If it is not, nothing is made or changed
  /// also in the directory, and what lies in the log beside it is read all the same: nobody else
  /// may have it open. Its pages are checked against `sums`, which all connections that have the
  /// file open at once must share. Throws db_error.
  connection(std::string file, bool writable,
             std::shared_ptr<page_sums> sums = std::make_shared<page_sums>());
  ~connection();
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  /// REQUIRES: `text` is a literal: the statement is prepared once for it.
  [[nodiscard]] statement use(const char* text);
  void run(const char* text) { use(text).run(); }

  /// Several statements, or a pragma, that are not worth keeping.
  void execute(const std::string& text);
  /// The same for a query. Returns the first column of its first row, or 0.
  [[nodiscard]] std::uint64_t query_number(const std::string& text);

  /// Reads all pages that are in use, and compares each index with its table. Calls `still_working`
  /// now and then, which must not throw. Throws db_error.
  void check_integrity(const std::function<void()>& still_working = [] {});
  /// As `read_pages` in checked_vfs.hpp.
  bool check_pages(std::uint64_t first, std::uint64_t count);
  /// Throws a db_error that calls the file damaged if it lacks a table or column of this query.
  void require_columns(const char* query);

  /// From now on each commit is noted in the sync mark. REQUIRES: the log exists, and each commit
  /// is synced.
  void mark_syncs() { mark_.emplace(file_); }

  /// Call it after each commit. Writes the sync mark, and moves the log beside the file over into
  /// it once it has grown to 1000 pages. Throws db_error.
  void move_log();

  /// Replaces the 1000 pages of `move_log`.
  void set_log_limit(int pages) { log_limit_ = pages; }

  /// The pages in the WAL after the last commit.
  [[nodiscard]] int log_pages() const { return log_pages_; }

  /// Makes all commits durable, also with `synchronous=NORMAL`. REQUIRES: the database is in WAL
  /// mode, and has been read. Throws db_error.
  void sync_log();

  /// Whether the log beside the file stays when this is closed, or is moved over and removed.
  void keep_log(bool keep);

  /// Makes the log beside the file at least so large: zeros behind what is in it, which no reader
  /// takes for content. To sync what was written over is half the work of syncing a file that has
  /// grown. On a disk that has no room it stays as it is. REQUIRES: something was committed.
  /// Throws db_error.
  void grow_log(std::uint64_t bytes);

  [[nodiscard]] const std::string& file() const { return file_; }

private:
  std::string file_;
  sqlite3* db_ = nullptr;
  /// In the log beside the file, after the last commit.
  int log_pages_ = 0;
  int log_limit_ = 1000;
  std::optional<sync_mark_writer> mark_;
  std::map<const char*, sqlite3_stmt*> prepared_;
};

/// All of it or nothing: rolls back at its end unless `commit` was called.
class transaction {
public:
  explicit transaction(connection& db);
  ~transaction();
  transaction(const transaction&) = delete;
  transaction& operator=(const transaction&) = delete;

  /// Durable when it returns (L1). Throws db_error: then nothing may be assumed.
  void commit();

private:
  connection& db_;
  bool open_ = true;
};

} // namespace paxtor::storage
