#include "net/guardian/child_marks.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <csignal>
#include <filesystem>
#include <random>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "libpaxtor/base/canary.hpp"
#include "net/guardian/ward.hpp"

namespace paxtor::guardian {

namespace {

/// Each process begins at a random mark from here to 1.5 times this.
constexpr std::uint64_t lowest_mark = std::uint64_t{1} << 62U;

struct place {
  decltype(RLIMIT_LOCKS) resource;
  /// As in /proc.
  std::string_view name;
};

/// The first has the latest mark, and the others those of ancestors, the nearest first.
constexpr std::array places{
  place{RLIMIT_LOCKS, "Max file locks"}, place{RLIMIT_RSS, "Max resident set"},
  place{RLIMIT_RTTIME, "Max realtime timeout"}, place{RLIMIT_FSIZE, "Max file size"}};

void set_soft_limit(decltype(RLIMIT_LOCKS) resource, std::uint64_t value) {
  const rlimit limit{value, RLIM_INFINITY};
  ::setrlimit(resource, &limit);
}

/// Moves each inherited mark to the next place that has no real limit.
void make_room_for_own_marks() {
  rlim_t moved = RLIM_INFINITY;
  for (const auto& next : places) {
    rlimit limit{};
    ::getrlimit(next.resource, &limit);
    if (limit.rlim_cur >= lowest_mark && limit.rlim_max == RLIM_INFINITY)
      set_soft_limit(next.resource, std::exchange(moved, limit.rlim_cur));
    if (moved == RLIM_INFINITY)
      return;
  }
}

/// 0 if it is "unlimited".
std::uint64_t soft_limit_in(std::string_view limits, std::string_view name) {
  const auto line = limits.find(name);
  const auto start =
    line == std::string_view::npos ? line : limits.find_first_not_of(' ', line + name.size());
  std::uint64_t value = 0;
  if (start != std::string_view::npos)
    std::from_chars(limits.data() + start, limits.data() + limits.size(), value);
  return value;
}

} // namespace

bool child_marks::are_possible() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_LOCKS, &limit) == 0 && limit.rlim_max == RLIM_INFINITY;
}

void child_marks::publish_in(const std::shared_ptr<shared_page>& page) {
  std::erase_if(pages_, [](const auto& known) { return known.expired(); });
  pages_.push_back(page);
}

std::uint64_t child_marks::advance() {
  if (latest_ == 0) {
    make_room_for_own_marks();
    std::random_device source;
    latest_ =
      lowest_mark + std::uniform_int_distribution<std::uint64_t>{0, lowest_mark / 2}(source);
  }
  ++latest_;
  for (const auto& known : pages_)
    if (const auto page = known.lock())
      (*page)->last_mark = latest_;
  set_soft_limit(RLIMIT_LOCKS, latest_);
  return latest_;
}

void child_marks::start_over() {
  latest_ = 0;
  pages_.clear();
}

bool kill_marked(std::uint64_t first, std::uint64_t last, int spared) {
  if (canary("CHILDREN_OUTLIVE_THEIR_LOCK"))
    return true;
  const auto spared_name = std::to_string(pid_behind(spared));
  bool are_gone = true;
  std::error_code failed;
  for (std::filesystem::directory_iterator next{"/proc", failed}, end; !failed && next != end;
       next.increment(failed)) {
    const auto name = next->path().filename().string();
    if (name.front() < '1' || name.front() > '9' || name == spared_name)
      continue;
    // The folder stays that of one process, and serves as its pidfd.
    const net::channel folder{::open(next->path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    const auto limits = read_file_at(folder.fd(), "limits");
    const auto is_wanted = [&](const place& where) {
      const auto mark = soft_limit_in(limits, where.name);
      return mark >= first && mark <= last;
    };
    if (std::ranges::none_of(places, is_wanted))
      continue;
    const auto status = read_file_at(folder.fd(), "status");
    const auto has = [&](std::string_view line) { return status.find(line) != std::string::npos; };
    // A process whose first thread has ended looks like a zombie too.
    if (status.empty() || status.starts_with("Name:\tpaxtor-guardian\n")
        || (has("\nState:\tZ") && has("\nThreads:\t1\n")))
      continue;
    are_gone = false;
    send_signal(folder.fd(), status.starts_with("Name:\tpaxtor-guard\n") ? SIGCONT : SIGKILL);
  }
  return are_gone;
}

void remove_mark(int pidfd) {
  const rlimit none{RLIM_INFINITY, RLIM_INFINITY};
  if (const auto pid = pid_behind(pidfd); pid > 0)
    ::prlimit(static_cast<pid_t>(pid), RLIMIT_LOCKS, &none, nullptr);
}

} // namespace paxtor::guardian
