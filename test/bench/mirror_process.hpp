#pragma once

/// \file
/// `paxtor state mirror` or `archive` as a child process, and queries of its file.

#include <cstdint>
#include <memory>
#include <string>

#include "test/support/processes/test_cluster.hpp"

struct sqlite3;

namespace paxtor::tools {

/// Its functions throw std::runtime_error if the mirror fails.
class mirror_process {
public:
  enum class lifetime : std::uint8_t { until_current, until_destroyed };

  /// The file is new, and lies in a temporary directory below `parent`.
  mirror_process(const test_cluster& nodes, const std::string& parent, lifetime runs,
                 const char* command = "mirror");
  ~mirror_process();
  mirror_process(const mirror_process&) = delete;
  mirror_process& operator=(const mirror_process&) = delete;
  mirror_process(mirror_process&&) = delete;
  mirror_process& operator=(mirror_process&&) = delete;

  [[nodiscard]] pid_t pid() const { return child_.pid(); }

  /// False: it has ended with status 0.
  [[nodiscard]] bool runs_after(milliseconds time);

  /// Waits until `query` gives a number of at least `least`, for a minute at most.
  void await_number(const std::string& query, std::int64_t least);

  [[nodiscard]] std::string file() const { return folder_.path() + "/mirror.db"; }

private:
  temporary_dir folder_;
  process child_;
  std::unique_ptr<sqlite3, int (*)(sqlite3*)> db_;
};

} // namespace paxtor::tools
