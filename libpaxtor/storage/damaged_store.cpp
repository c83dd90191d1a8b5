#include "libpaxtor/storage/damaged_store.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

#include "libpaxtor/storage/db_error.hpp"
#include "libpaxtor/storage/directory_sync.hpp"
#include "libpaxtor/storage/file_bytes.hpp"
#include "libpaxtor/storage/sqlite_inspect.hpp"

namespace paxtor::storage {

namespace {

/// The other files belong to the node, or to its operator.
bool is_voters_file(const std::string& name) {
  constexpr std::array names{"voter.db",     "voter.db-wal",  "voter.db-shm", "voter.synced",
                             "state.db",     "state.db-wal",  "state.db-shm", "state.sums",
                             "state.damage", "state.recheck", "damaged"};
  return name.starts_with("voter.note") || name.starts_with("voter.wal-")
         || std::ranges::find(names, name) != names.end();
}

[[noreturn]] void throw_move_error(const std::string& path, int number) {
  throw db_error(path + ": the damaged voter's files cannot be moved there: " + errno_text(number)
                 + "; move the data directory away, and start the node again");
}

void sync_names(const std::string& directory) {
  if (!sync_directory(directory) && errno != EINVAL)
    throw_move_error(directory, errno);
}

} // namespace

bool damaged_store::exists() const {
  std::error_code unknown;
  return std::filesystem::exists(folder(), unknown) || unknown;
}

void damaged_store::set_aside() const {
  if (!create_synced_directory(folder(), 0700) || !create_synced_directory(draft(), 0700))
    throw_move_error(draft(), errno);
  resume();
}

void damaged_store::resume() const try {
  namespace fs = std::filesystem;
  if (!fs::exists(draft()))
    return;
  const std::vector<fs::directory_entry> entries{fs::directory_iterator{directory_}, {}};
  for (const auto& entry : entries)
    if (const auto name = entry.path().filename(); is_voters_file(name))
      fs::rename(entry.path(), draft() / name);
  sync_names(draft());
  sync_names(directory_);
  int number = 1;
  while (fs::exists(folder() + "/" + std::to_string(number)))
    ++number;
  fs::rename(draft(), folder() + "/" + std::to_string(number));
  sync_names(folder());
} catch (const std::filesystem::filesystem_error& error) {
  throw_move_error(folder(), error.code().value());
}

void damaged_store::remove_those_of(cluster_id cluster) const try {
  namespace fs = std::filesystem;
  const std::vector<fs::directory_entry> voters{fs::directory_iterator{folder()}, {}};
  for (const auto& voter : voters)
    if (const auto formation = inspect(voter.path()).formation;
        formation && formation->cluster == cluster)
      fs::remove_all(voter.path());
  fs::remove(folder());
} catch (const std::filesystem::filesystem_error&) {
  // What is left only takes space.
}

} // namespace paxtor::storage
