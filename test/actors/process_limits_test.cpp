// What the kernel's files say of a process's memory.

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <doctest/doctest.h>
#include <sys/resource.h>
#include <unistd.h>

#include "net/telemetry/process_limits.hpp"

namespace process_limits_test {

using namespace paxtor::net;
namespace fs = std::filesystem;

namespace {

constexpr std::uint64_t mib = 1 << 20;

std::string bytes(std::uint64_t mebibytes) {
  return std::to_string(mebibytes * mib) + "\n";
}

/// Of a process that uses 10 MiB, on a machine that has 500 MiB free.
struct kernel_files {
  kernel_files() {
    set_sizes(1000, 100);
    write("proc/meminfo", "MemFree:   1 kB\nMemAvailable:   512000 kB\nSwapFree:   0 kB\n");
  }
  ~kernel_files() { fs::remove_all(root); }

  void write(const std::string& path, const std::string& text) const {
    fs::create_directories((root / path).parent_path());
    std::ofstream{root / path} << text;
  }
  void set_sizes(std::uint64_t addresses, std::uint64_t data) const {
    std::string text;
    for (const auto size : std::vector<std::uint64_t>{addresses, 30, 20, 5, 0, data, 0})
      text += std::to_string(size * mib / ::sysconf(_SC_PAGESIZE)) + " ";
    write("proc/self/statm", text);
  }
  void add_swap() const { write("proc/meminfo", "MemAvailable: 512000 kB\nSwapFree: 99999 kB\n"); }
  [[nodiscard]] std::uint64_t room() const { return read_memory(root).value().room / mib; }

  fs::path root = fs::temp_directory_path() / ("paxtor-memory-" + std::to_string(::getpid()));
};

} // namespace

TEST_CASE_FIXTURE(kernel_files, "process limits: without a limit, the machine's memory counts") {
  CHECK(read_memory(root).value().used == 10 * mib);
  CHECK(room() == 500);
  fs::remove(root / "proc/meminfo");
  CHECK(room() > 500);
  CHECK_FALSE(read_memory(root / "missing").has_value());
  CHECK(read_memory().value().used > 0);
}

TEST_CASE_FIXTURE(kernel_files,
                  "process limits: the fullest control group counts, without caches") {
  const std::string group = "sys/fs/cgroup/a/";
  write("proc/self/cgroup", "0::/a/b/c\n");
  write(group + "b/c/memory.max", "max\n");
  write(group + "b/memory.max", bytes(200));
  CHECK(room() == 190);
  write(group + "b/memory.high", bytes(150));
  CHECK(room() == 140);
  write(group + "memory.max", bytes(300));
  write(group + "memory.current", bytes(300));
  CHECK(room() == 0);
  write(group + "memory.stat", "file " + bytes(90) + "inactive_file " + bytes(40) + "active_file "
                                 + bytes(20) + "slab_reclaimable " + bytes(5));
  CHECK(room() == 65);
  add_swap();
  CHECK(room() == 95);
  write(group + "memory.swap.max", bytes(8));
  write(group + "memory.swap.current", bytes(6));
  CHECK(room() == 67);
}

TEST_CASE_FIXTURE(kernel_files, "process limits: a container of version 1 finds its group") {
  const std::string group = "sys/fs/cgroup/memory/";
  write("proc/self/cgroup", "8:pids:/\n4:memory:/docker/1\n0::/a\n");
  CHECK(control_groups("pids", root) == std::vector{root.string() + "/sys/fs/cgroup/pids"});
  write(group + "memory.limit_in_bytes", bytes(200));
  write(group + "memory.stat",
        "total_cache " + bytes(150) + "total_rss " + bytes(50) + "total_shmem " + bytes(30));
  CHECK(room() == 120);
  add_swap();
  write(group + "memory.memsw.limit_in_bytes", bytes(200));
  CHECK(room() == 120);
}

TEST_CASE_FIXTURE(kernel_files, "process limits: version 1 tells the limit of a hidden parent") {
  write("proc/self/cgroup", "4:memory:/task/1\n");
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  CHECK(room() == 500);
  write("sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit " + bytes(200));
  CHECK(room() == 190);
}

TEST_CASE_FIXTURE(kernel_files, "process limits: ulimit counts addresses that are only reserved") {
  // More than any process has, even with a sanitizer.
  constexpr std::uint64_t most = std::uint64_t{1} << 40U;
  set_sizes(most - 70, most - 80);
  for (const int resource : {RLIMIT_AS, RLIMIT_DATA}) {
    rlimit before{};
    REQUIRE(::getrlimit(resource, &before) == 0);
    const rlimit lowered{most * mib, before.rlim_max};
    REQUIRE(::setrlimit(resource, &lowered) == 0);
    CHECK(room() == (resource == RLIMIT_AS ? 70 : 80));
    REQUIRE(::setrlimit(resource, &before) == 0);
  }
}

} // namespace process_limits_test
