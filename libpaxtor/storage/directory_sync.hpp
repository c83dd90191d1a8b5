#pragma once

#include <cerrno>
#include <filesystem>
#include <string>
#include <system_error>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace paxtor::storage {

/// Makes the names in a directory durable. Sets errno if it returns false.
[[nodiscard]] inline bool sync_directory(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0)
    return false;
  const bool synced = ::fsync(fd) == 0;
  const int cause = errno;
  ::close(fd);
  errno = cause;
  return synced;
}

/// Makes a directory and its missing parents, and their names durable. `mode` is for the last one.
/// True also if it exists. Sets errno if it returns false.
[[nodiscard]] inline bool create_synced_directory(std::filesystem::path path, mode_t mode) {
  while (!path.has_filename() && path.has_relative_path())
    path = path.parent_path();
  std::error_code unknown; // Then mkdir fails too, and says why.
  if (std::filesystem::is_directory(path, unknown))
    return true;
  const auto parent = path.has_parent_path() ? path.parent_path() : ".";
  if (!std::filesystem::exists(parent, unknown) && parent != path
      && !create_synced_directory(parent, 0777))
    return false;
  if (::mkdir(path.c_str(), mode) != 0) {
    const int cause = errno;
    // Another process may have been quicker, or the path ends with a dot.
    if (!std::filesystem::is_directory(path, unknown)) {
      errno = cause;
      return false;
    }
  }
  // A parent may be writable without being readable, and some file systems sync no directory.
  return sync_directory(parent) || errno == EACCES || errno == EINVAL;
}

} // namespace paxtor::storage
