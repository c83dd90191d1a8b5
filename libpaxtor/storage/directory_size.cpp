#include "libpaxtor/storage/directory_size.hpp"

#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include <sys/stat.h>

namespace paxtor::storage {

std::optional<std::uint64_t> directory_size(const std::string& path) {
  using std::filesystem::directory_options;
  using files_below = std::filesystem::recursive_directory_iterator;
  std::set<std::pair<dev_t, ino_t>> counted;
  std::uint64_t bytes = 0;
  std::error_code error;
  for (files_below file{path, directory_options::skip_permission_denied, error}, end;
       !error && file != end; file.increment(error)) {
    // A file may be removed meanwhile.
    struct stat found {};
    if (::stat(file->path().c_str(), &found) == 0 && S_ISREG(found.st_mode)
        && counted.emplace(found.st_dev, found.st_ino).second)
      bytes += static_cast<std::uint64_t>(found.st_size);
  }
  return error ? std::nullopt : std::optional{bytes};
}

} // namespace paxtor::storage
