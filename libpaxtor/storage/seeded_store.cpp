#include "libpaxtor/storage/seeded_store.hpp"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <vector>

#include "libpaxtor/storage/directory_sync.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"

namespace paxtor::storage {

namespace {

result write_seed(const std::string& directory, voter_id voter, const paxos::write_snapshot& seed,
                  const byte_progress& progress, cluster_id predecessor) {
  sqlite_store store{directory, voter};
  if (auto marked = store.mark_seeded(predecessor); !marked.ok())
    return marked;
  for (std::uint64_t done = 0;; done += sqlite_store::image_part_bytes) {
    if (progress)
      progress(done, seed.image.size());
    if (auto part = store.write_part(seed); part.whole || !part.outcome.ok())
      return part.outcome;
  }
}

/// The database moves last, because the store exists from that moment. Throws filesystem_error.
result move_store(const std::filesystem::path& from, const std::filesystem::path& to) {
  namespace fs = std::filesystem;
  const auto database = from / sqlite_store::file_name;
  // SQLite leaves the log behind if it could not close the database, for example on a full disk.
  if (fs::exists(log_of(database)))
    return {"cannot finish the store in " + to.string() + ": is the disk full?"};
  for (const auto& entry : fs::directory_iterator{to})
    if (entry.path().filename().string().starts_with("voter.note-"))
      fs::remove(entry.path());
  std::vector<fs::path> files{fs::directory_iterator{from}, fs::directory_iterator{}};
  std::erase(files, database);
  files.push_back(database);
  for (const auto& file : files) {
    fs::rename(file, to / file.filename());
    if (!sync_directory(to))
      return {"cannot sync " + to.string() + ": " + std::strerror(errno)};
  }
  return {};
}

} // namespace

result check_no_store(const std::string& directory) {
  const auto database = directory + "/" + sqlite_store::file_name;
  std::error_code error;
  const auto file = std::filesystem::exists(database, error) ? database : log_of(database);
  if (!std::filesystem::exists(file, error))
    return {};
  return {directory + " already holds a voter's store (" + file
          + "), and a restore never overwrites one: move the directory away, or give a new one"};
}

result create_seeded_store(const std::string& directory, voter_id voter,
                           const paxos::write_snapshot& seed, const byte_progress& progress,
                           cluster_id predecessor) {
  if (auto checked = check_no_store(directory); !checked.ok())
    return checked;
  const auto staging = directory + "/restore.tmp";
  result outcome;
  try {
    std::filesystem::remove_all(staging);
    std::filesystem::create_directory(staging);
    outcome = write_seed(staging, voter, seed, progress, predecessor);
    if (outcome.ok())
      outcome = move_store(staging, directory);
  } catch (const std::filesystem::filesystem_error& error) {
    outcome = {"cannot create the store in " + directory + ": " + error.code().message()};
  }
  std::error_code ignored;
  std::filesystem::remove_all(staging, ignored);
  return outcome;
}

} // namespace paxtor::storage
