#pragma once

#include <string>

namespace paxtor::tools {

/// A file system in a file (a loop mount), whose whole device can be put back as it once was.
/// Nothing in a directory on it shows that. Gone with this.
class loop_disk {
public:
  /// Makes the file `image` (64 MiB, sparse) and mounts it on `path`, which it makes too. It needs
  /// root, loop devices and mke2fs: see `why`.
  loop_disk(std::string image, std::string path);
  ~loop_disk();
  loop_disk(const loop_disk&) = delete;
  loop_disk& operator=(const loop_disk&) = delete;

  /// Empty: it is mounted. Else what the command said that failed, and `path` is an empty
  /// directory.
  [[nodiscard]] const std::string& why() const { return why_; }
  [[nodiscard]] const std::string& path() const { return path_; }

  /// Keeps the device as it is now. REQUIRES: nobody has a file of it open. Throws
  /// std::runtime_error.
  void keep();
  /// Puts the device back as it was kept. REQUIRES and throws as `keep`.
  void roll_back();

private:
  /// Copies the device while it is not mounted.
  void copy(const std::string& from, const std::string& to);

  std::string image_;
  std::string path_;
  std::string why_;
};

} // namespace paxtor::tools
