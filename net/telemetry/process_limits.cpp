#include "net/telemetry/process_limits.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "libpaxtor/base/text.hpp"

namespace paxtor::net {

namespace {

constexpr auto no_kernel_limit = std::numeric_limits<std::uint64_t>::max();

/// Empty if it cannot be read. A stream's descriptor could leak into a child of the program.
std::string kernel_text(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0)
    return {};
  std::array<char, 4096> bytes{};
  const auto size = ::read(file, bytes.data(), bytes.size());
  ::close(file);
  return {bytes.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0))};
}

std::optional<std::uint64_t> take_kernel_number(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return error == std::errc{} ? std::optional{number} : std::nullopt;
}

/// A file whose lines each have a name and a number.
class kernel_table {
public:
  explicit kernel_table(const std::string& path) : lines_('\n' + kernel_text(path)) {}

  [[nodiscard]] std::uint64_t get(const std::string& name, std::uint64_t if_missing = 0) const {
    const auto head = '\n' + name + ' ';
    const auto at = lines_.find(head);
    if (at == std::string::npos)
      return if_missing;
    auto rest = std::string_view{lines_}.substr(at + head.size());
    return take_kernel_number(rest).value_or(if_missing);
  }

private:
  std::string lines_;
};

std::uint64_t left_of(std::uint64_t limit, std::uint64_t used) {
  return limit - std::min(limit, used);
}

/// A program whose data is partly swapped out must still be served, but a backlog should not make
/// it swap much. So free swap counts only up to a tenth of the limit.
std::uint64_t room_with_swap(std::uint64_t limit, std::uint64_t used, std::uint64_t free_swap) {
  return left_of(limit, used) + std::min(free_swap, limit / 10);
}

/// A group has either the files of version 1 or those of version 2.
std::uint64_t room_in_group(const std::string& group, std::uint64_t own, std::uint64_t machine,
                            std::uint64_t free_swap) {
  const auto limit_in = [&group](const char* file) {
    return kernel_number(group + file).value_or(no_kernel_limit);
  };
  const auto use_in = [&group](const char* file) {
    return kernel_number(group + file).value_or(0);
  };
  // Above `memory.high` the kernel slows the process down until its lease ends.
  auto limit = std::min(
    {limit_in("/memory.max"), limit_in("/memory.high"), limit_in("/memory.limit_in_bytes")});
  // Version 1 writes a number also if it has no limit.
  if (limit == no_kernel_limit)
    return no_kernel_limit;
  const kernel_table stat{group + "/memory.stat"};
  // A container does not see the groups above its own, but version 1 tells their lowest limit.
  limit = std::min(limit, stat.get("hierarchical_memory_limit", no_kernel_limit));
  if (limit >= machine)
    return no_kernel_limit;
  const auto caches =
    stat.get("active_file") + stat.get("inactive_file") + stat.get("slab_reclaimable");
  const auto used = std::max({own, left_of(use_in("/memory.current"), caches),
                              stat.get("total_rss") + stat.get("total_shmem")});
  if (free_swap > 0)
    free_swap =
      std::min({free_swap, left_of(limit_in("/memory.swap.max"), use_in("/memory.swap.current")),
                left_of(limit_in("/memory.memsw.limit_in_bytes"), limit + stat.get("total_swap"))});
  return room_with_swap(limit, used, free_swap);
}

} // namespace

std::vector<std::string> control_groups(const std::string& controller, const std::string& root) {
  const auto version_1 = ':' + controller + ":/";
  auto mount = root + "/sys/fs/cgroup";
  std::string path;
  for (const auto& line : split(kernel_text(root + "/proc/self/cgroup"), '\n')) {
    if (const auto at = line.find(version_1); at != std::string::npos) {
      mount += '/' + controller;
      path = line.substr(at + version_1.size() - 1);
      break;
    }
    if (line.starts_with("0::/"))
      path = line.substr(3);
  }
  if (path.empty())
    return {};
  std::vector<std::string> groups;
  for (; path.size() > 1; path.resize(path.rfind('/')))
    groups.push_back(mount + path);
  groups.push_back(mount);
  return groups;
}

std::optional<std::uint64_t> kernel_number(const std::string& path) {
  const auto text = kernel_text(path);
  std::string_view rest = text;
  return take_kernel_number(rest);
}

std::optional<session::memory_reading> read_memory(const std::string& root) {
  const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  const auto pages = kernel_text(root + "/proc/self/statm");
  std::string_view rest = pages;
  std::array<std::uint64_t, 6> sizes{};
  for (auto& size : sizes)
    size = take_kernel_number(rest).value_or(0) * page;
  const auto [addresses, resident, files, code, libraries, data] = sizes;
  if (addresses == 0)
    return std::nullopt;
  const auto used = left_of(resident, files);

  // systemd's ProcSubset=pid hides this file.
  const kernel_table kibibytes{root + "/proc/meminfo"};
  const auto total = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) * page;
  const auto available = kibibytes.get("MemAvailable:", left_of(total, used) / 1024) * 1024;
  const auto free_swap = kibibytes.get("SwapFree:") * 1024;
  auto room = room_with_swap(total, left_of(total, available), free_swap);
  for (const auto& group : control_groups("memory", root))
    room = std::min(room, room_in_group(group, used, total, free_swap));
  for (const auto& [resource, taken] : {std::pair{RLIMIT_AS, addresses}, {RLIMIT_DATA, data}})
    if (rlimit limit{}; ::getrlimit(resource, &limit) == 0)
      room = std::min(room, left_of(limit.rlim_cur, taken));
  return session::memory_reading{used, room};
}

} // namespace paxtor::net
