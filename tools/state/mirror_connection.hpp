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

#include "net/transport/channel.hpp"

struct sqlite3;
struct sqlite3_stmt;

namespace paxtor::tools {

struct sql_blob {
  std::string_view bytes;
};
/// NULL, INTEGER, TEXT or BLOB.
using sql_value = std::variant<std::monostate, std::int64_t, std::string_view, sql_blob>;

class mirror_connection {
public:
  /// "PxMr", in the header of each mirror.
  static constexpr std::uint32_t application_id = 0x50784d72;

  /// Creates the file if there is none, and keeps other mirrors out of it. Refuses a file that is
  /// neither empty nor has the `application_id`, and leaves that untouched.
  /// While another program locks the file, each statement calls `pause` and tries again. `pause`
  /// may throw to give up.
  mirror_connection(std::string path, std::function<void()> pause);

  /// Runs one statement. Returns its first row as texts, in which NULL is empty, or else nothing.
  /// REQUIRES: `sql` is a literal, because the statement is prepared once for it.
  std::vector<std::string> run(const char* sql, std::initializer_list<sql_value> values = {});

  /// Throws if the path no longer leads to the open file, so that nobody would see a commit.
  void check_in_place() const;

  [[nodiscard]] const std::string& path() const { return path_; }

private:
  struct closer {
    void operator()(sqlite3* db) const;
    void operator()(sqlite3_stmt* statement) const;
  };

  [[nodiscard]] sqlite3_stmt* prepared(const char* sql);
  /// Returns true after a pause if the file was locked, and false if `code` is no error.
  [[nodiscard]] bool must_repeat(int code) const;

  std::string path_;
  std::function<void()> pause_;
  /// It outlives `db_`, because closing any descriptor of a file drops SQLite's locks on it.
  net::channel lock_;
  /// Closing it rolls back an open transaction.
  std::unique_ptr<sqlite3, closer> db_;
  std::map<const char*, std::unique_ptr<sqlite3_stmt, closer>> statements_;
};

} // namespace paxtor::tools
