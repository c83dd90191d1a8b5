#include "test/bench/instruction_count.hpp"

#include <cerrno>
#include <filesystem>
#include <string>
#include <system_error>

#include <linux/perf_event.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace paxtor::tools {

instruction_count::instruction_count(pid_t process) {
  perf_event_attr event{};
  event.size = sizeof(event);
  event.type = PERF_TYPE_HARDWARE;
  event.config = PERF_COUNT_HW_INSTRUCTIONS;
  event.exclude_kernel = 1;
  event.exclude_hv = 1;
  std::error_code ended;
  for (const auto& thread :
       std::filesystem::directory_iterator{"/proc/" + std::to_string(process) + "/task", ended}) {
    const auto fd = ::syscall(SYS_perf_event_open, &event, std::stoi(thread.path().filename()), -1,
                              -1, PERF_FLAG_FD_CLOEXEC);
    if (fd >= 0) {
      counters_.emplace_back(static_cast<int>(fd));
    } else if (errno != ESRCH) {
      counters_.clear(); // A count of some threads would mislead.
      return;
    }
  }
}

std::optional<std::uint64_t> instruction_count::read() const {
  std::uint64_t sum = 0;
  for (const auto& counter : counters_) {
    std::uint64_t count = 0;
    if (::read(counter.fd(), &count, sizeof(count)) != sizeof(count))
      return std::nullopt;
    sum += count;
  }
  return counters_.empty() ? std::nullopt : std::optional{sum};
}

} // namespace paxtor::tools
