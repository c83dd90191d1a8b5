#include "tools/state/temporary_database.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string>

#include <unistd.h>

#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

bool has_temporary_directory() {
  const std::array<const char*, 4> paths{std::getenv("TMPDIR"), "/var/tmp", "/tmp", "."};
  return std::ranges::any_of(
    paths, [](const char* path) { return path != nullptr && ::access(path, W_OK | X_OK) == 0; });
}

void begin_temporary_database(storage::connection& db, int cache_kib) {
  db.execute(has_temporary_directory() ? "PRAGMA temp_store=FILE" : "PRAGMA temp_store=MEMORY");
  db.execute("PRAGMA temp.cache_size=-" + std::to_string(cache_kib));
  // The transaction never ends, so pages are written only when the cache is full.
  db.execute("PRAGMA temp.journal_mode=OFF; BEGIN");
}

void throw_temporary_disk_failure(const char* purpose) {
  throw failure{
    std::string{
      "the disk for temporary files is full or failing: set TMPDIR to a directory with room for "}
      + purpose,
    exit_unavailable};
}

} // namespace paxtor::tools
