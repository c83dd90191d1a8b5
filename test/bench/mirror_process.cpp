#include "test/bench/mirror_process.hpp"

#include <csignal>
#include <stdexcept>
#include <thread>
#include <vector>

#include <sqlite3.h>

#include "actors/guardian/guardian_program.hpp"

namespace paxtor::tools {

namespace {

std::vector<std::string> mirror_words(const test_cluster& nodes, const std::string& file,
                                      mirror_process::lifetime runs, const char* command) {
  const auto program = actors::find_program("paxtor");
  if (program.empty())
    throw std::runtime_error{"the program paxtor is neither next to paxtor-bench nor on PATH"};
  std::vector<std::string> words{program, "state", command, file, "--voters", nodes.voters()};
  if (runs == mirror_process::lifetime::until_current)
    words.emplace_back("--until-current");
  return words;
}

/// The first column of the first row; -1 if there is none, as before the mirror has its tables.
std::int64_t number_in(sqlite3* db, const std::string& query) {
  sqlite3_stmt* statement = nullptr;
  const bool has_row = sqlite3_prepare_v2(db, query.c_str(), -1, &statement, nullptr) == SQLITE_OK
                       && sqlite3_step(statement) == SQLITE_ROW;
  const std::int64_t number = has_row ? sqlite3_column_int64(statement, 0) : -1;
  sqlite3_finalize(statement);
  return number;
}

} // namespace

mirror_process::mirror_process(const test_cluster& nodes, const std::string& parent, lifetime runs,
                               const char* command)
    : folder_(parent, "paxtor-bench"),
      child_(mirror_words(nodes, file(), runs, command)),
      db_(nullptr, sqlite3_close) {}

mirror_process::~mirror_process() {
  // It leaves the cluster, so that the next measurement has no reader's session.
  if (child_.running())
    child_.signal(SIGTERM);
  child_.wait(std::chrono::seconds{5});
}

bool mirror_process::runs_after(milliseconds time) {
  const auto status = child_.wait(time);
  if (status && *status != 0)
    throw std::runtime_error{"the mirror ended with status " + std::to_string(*status)};
  return !status;
}

void mirror_process::await_number(const std::string& query, std::int64_t least) {
  const auto deadline = clock::now() + std::chrono::minutes{1};
  for (;; std::this_thread::sleep_for(milliseconds{2})) {
    const bool runs = runs_after(milliseconds{0});
    // A connection holds the file that it has opened, so it is kept only once that has the table.
    if (!db_) {
      sqlite3* opened = nullptr;
      (void)sqlite3_open_v2(file().c_str(), &opened, SQLITE_OPEN_READONLY, nullptr);
      db_.reset(opened);
    }
    const auto number = number_in(db_.get(), query);
    if (number >= least)
      return;
    if (!runs || clock::now() > deadline)
      throw std::runtime_error{"the mirror gives " + std::to_string(number) + " and not "
                               + std::to_string(least) + " for " + query};
    if (number < 0)
      db_.reset();
  }
}

} // namespace paxtor::tools
