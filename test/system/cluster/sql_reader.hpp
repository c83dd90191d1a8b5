#pragma once

#include <string>

#include <sqlite3.h>

namespace paxtor::test {

/// Another program's connection to a SQLite file.
class sql_reader {
public:
  explicit sql_reader(const std::string& path) {
    sqlite3_open(path.c_str(), &db_);
    sqlite3_busy_timeout(db_, 60'000);
  }
  ~sql_reader() { sqlite3_close(db_); }
  sql_reader(const sql_reader&) = delete;
  sql_reader& operator=(const sql_reader&) = delete;

  /// Returns a line for each row, with '|' between the columns, or else "error: ...".
  std::string operator()(const std::string& sql) const {
    std::string lines;
    const auto add_row = [](void* target, int count, char** columns, char**) {
      auto& text = *static_cast<std::string*>(target);
      text += text.empty() ? "" : "\n";
      for (int i = 0; i < count; ++i)
        text.append(i > 0 ? "|" : "").append(columns[i] != nullptr ? columns[i] : "NULL");
      return 0;
    };
    if (sqlite3_exec(db_, sql.c_str(), add_row, &lines, nullptr) != SQLITE_OK)
      return std::string{"error: "} + sqlite3_errmsg(db_);
    return lines;
  }

private:
  sqlite3* db_ = nullptr;
};

} // namespace paxtor::test
