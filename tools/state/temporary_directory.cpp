#include "tools/state/temporary_directory.hpp"

#include <cstdlib>

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

namespace paxtor::tools {

namespace {

std::optional<temporary_space> temporary_space_at(const char* path) {
  struct stat file {};
  struct statfs disk {};
  if (path == nullptr || ::stat(path, &file) != 0 || !S_ISDIR(file.st_mode)
      || ::access(path, W_OK | X_OK) != 0)
    return std::nullopt;
  // If this fails, the directory counts as full, but can still be chosen.
  ::statfs(path, &disk);
  return temporary_space{.device = file.st_dev,
                         .free_bytes = disk.f_bavail * static_cast<std::uint64_t>(disk.f_bsize),
                         .is_in_memory = disk.f_type == TMPFS_MAGIC};
}

} // namespace

bool prefers_tmp(const std::optional<temporary_space>& tmp,
                 const std::optional<temporary_space>& var_tmp) {
  if (!tmp || !var_tmp)
    return tmp.has_value();
  if (tmp->device == var_tmp->device || tmp->free_bytes <= var_tmp->free_bytes)
    return false;
  // A file in memory counts against a container's limit, however large its file system is.
  return !tmp->is_in_memory || var_tmp->is_in_memory || var_tmp->free_bytes == 0;
}

std::optional<std::string> temporary_directory() {
  // SQLite and std::filesystem know the other names. A script may rely on any of them for room, so
  // none may send the files to a smaller disk than they had before.
  const char* named = std::getenv("TMPDIR");
  const char* of_sqlite = std::getenv("SQLITE_TMPDIR");
  if (prefers_tmp(temporary_space_at(of_sqlite), temporary_space_at(named)))
    return of_sqlite;
  if (temporary_space_at(named))
    return named;
  const auto var_tmp = temporary_space_at("/var/tmp");
  for (const char* variable : {"TMP", "TEMP", "TEMPDIR"})
    if (const char* path = std::getenv(variable); const auto space = temporary_space_at(path))
      return prefers_tmp(var_tmp, space) ? "/var/tmp" : path;
  if (prefers_tmp(temporary_space_at("/tmp"), var_tmp))
    return "/tmp";
  if (var_tmp)
    return "/var/tmp";
  if (temporary_space_at("."))
    return ".";
  return std::nullopt;
}

} // namespace paxtor::tools
