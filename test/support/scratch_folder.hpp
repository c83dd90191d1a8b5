#pragma once

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

namespace paxtor::test {

/// A new folder, which goes with this object. Throws std::system_error.
struct scratch_folder {
  scratch_folder() : scratch_folder(std::filesystem::temp_directory_path()) {}
  explicit scratch_folder(const std::filesystem::path& parent) {
    auto name = (parent / "paxtor-test-XXXXXX").string();
    if (::mkdtemp(name.data()) == nullptr)
      throw std::system_error(errno, std::generic_category(), "cannot make the folder " + name);
    path = name;
  }
  ~scratch_folder() {
    std::error_code ignored;
    std::filesystem::remove_all(path, ignored);
  }
  scratch_folder(const scratch_folder&) = delete;
  scratch_folder& operator=(const scratch_folder&) = delete;

  /// A parent in memory, where there is one: thousands of syncs take no time there, and minutes on
  /// a disk that others write to.
  [[nodiscard]] static std::filesystem::path in_memory() {
    const std::string memory = "/dev/shm";
    const auto usual = std::filesystem::temp_directory_path().string();
    return usual.starts_with(memory) || !std::filesystem::exists(memory) ? usual : memory;
  }

  std::filesystem::path path;
};

} // namespace paxtor::test
