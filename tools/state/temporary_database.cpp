#include "tools/state/temporary_database.hpp"

#include <string>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/temporary_directory.hpp"

namespace paxtor::tools {

void begin_temporary_database(storage::connection& db, int cache_kib) {
  // A pragma takes no parameters. This one holds for the whole process.
  std::string quoted;
  for (const char letter : temporary_directory())
    quoted.append(letter == '\'' ? 2 : 1, letter);
  db.execute("PRAGMA temp_store_directory='" + quoted + "'; PRAGMA temp_store=FILE");
  db.execute("PRAGMA temp.cache_size=-" + std::to_string(cache_kib));
  // The transaction never ends, so pages are written only when the cache is full.
  db.execute("PRAGMA temp.journal_mode=OFF; BEGIN");
}

void throw_temporary_disk_failure(const char* purpose) {
  throw failure{"the directory for temporary files, " + temporary_directory()
                  + ", is missing, full or failing: set TMPDIR to a directory with room for "
                  + purpose,
                exit_unavailable};
}

} // namespace paxtor::tools
