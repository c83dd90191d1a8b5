#include "actors/common/usable_memory.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string_view>

#include <sys/resource.h>
#include <unistd.h>

namespace paxtor::actors {

std::uint64_t usable_memory(const std::string& root) {
  auto least = static_cast<std::uint64_t>(sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE));
  for (const int resource : {RLIMIT_AS, RLIMIT_DATA})
    if (rlimit limit{}; getrlimit(resource, &limit) == 0)
      least = std::min<std::uint64_t>(least, limit.rlim_cur);
  // A container may see its own group at the top of the mount, whatever its path is.
  const auto read_groups = [&](const char* mount, std::filesystem::path group, const char* file) {
    for (;; group = group.parent_path()) {
      // "max" is no number, and no limit.
      if (std::uint64_t most = 0; std::ifstream{root + mount + group.string() + file} >> most)
        least = std::min(least, most);
      if (!group.has_relative_path())
        return;
    }
  };
  constexpr std::string_view version_1 = ":memory:";
  std::ifstream groups{root + "/proc/self/cgroup"};
  for (std::string line; std::getline(groups, line);) {
    if (line.starts_with("0::"))
      read_groups("/sys/fs/cgroup", line.substr(3), "/memory.max");
    else if (const auto at = line.find(version_1); at != std::string::npos)
      read_groups("/sys/fs/cgroup/memory", line.substr(at + version_1.size()),
                  "/memory.limit_in_bytes");
  }
  return least;
}

} // namespace paxtor::actors
