#include "libpaxtor/storage/wal_link.hpp"

#include <cstdio>
#include <filesystem>
#include <system_error>

#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/storage/directory_sync.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"

namespace paxtor::storage {

namespace {

constexpr const char* wal_link_prefix = "voter.wal-";

std::filesystem::path wal_directory(const std::string& database) {
  const auto directory = std::filesystem::path{log_of(database)}.parent_path();
  return directory.empty() ? "." : directory;
}

} // namespace

std::string wal_link_path(const std::string& database, std::uint64_t run) {
  return wal_directory(database) / (std::string{wal_link_prefix} + hex_text(run));
}

void link_wal(const std::string& database, std::uint64_t run) {
  unlink_wal(database);
  std::error_code error;
  std::filesystem::create_hard_link(log_of(database), wal_link_path(database, run), error);
  if (!error)
    (void)sync_directory(wal_directory(database));
}

void unlink_wal(const std::string& database) {
  std::error_code error;
  std::error_code ignored;
  for (std::filesystem::directory_iterator entry{wal_directory(database), error}, end;
       !error && entry != end; entry.increment(error))
    if (entry->path().filename().string().starts_with(wal_link_prefix))
      std::filesystem::remove(entry->path(), ignored);
}

} // namespace paxtor::storage
