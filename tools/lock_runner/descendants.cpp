#include "tools/lock_runner/descendants.hpp"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <climits>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <string_view>

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/transport/channel.hpp"

namespace paxtor::tools {

namespace {

constexpr int first_pause_ms = 2;
constexpr int last_pause_ms = 200;

/// -1: the kernel or a sandbox has no pidfds, or there are too many open files.
int pidfd_of(pid_t pid) {
  return static_cast<int>(syscall(SYS_pidfd_open, pid, 0));
}

bool send_to(int pidfd, int number) {
  return syscall(SYS_pidfd_send_signal, pidfd, number, nullptr, 0) == 0;
}

/// True as long as nobody has reaped it: until then its number is its own.
bool not_reaped(int pidfd) {
  return send_to(pidfd, 0) || errno == EPERM;
}

/// One that was proved to be below us.
struct proved {
  pid_t pid = 0;
  int pidfd = -1;
};

/// Of the numbers in "NSpid:\t12\t1", from the PID namespace of /proc down to the process's own.
std::size_t namespaces_in(const std::string& status) {
  const auto at = status.find("NSpid:");
  if (at == std::string::npos)
    return 1; // before Linux 4.1
  const auto line = status.substr(at, status.find('\n', at) - at);
  return static_cast<std::size_t>(std::count(line.begin(), line.end(), '\t'));
}

/// Goes by the name that the process has given itself. A user's script may have the same name, so
/// the executable must be one of Paxtor's too. `proc` is the descriptor of /proc.
helper_kind helper_kind_of(int proc, const process_facts& process) {
  const std::string_view name = process.name.data();
  const auto kind = name == "paxtor-guard"      ? helper_kind::guard
                    : name == "paxtor-guardian" ? helper_kind::guardian
                                                : helper_kind::none;
  if (kind == helper_kind::none || process.ended || process.group != process.pid)
    return helper_kind::none;
  std::array<char, PATH_MAX> path{};
  const auto link = std::to_string(process.pid) + "/exe";
  if (readlinkat(proc, link.c_str(), path.data(), path.size() - 1) <= 0) {
    // A container's root may not read this link of another user's process, but may kill it. The
    // first argument serves too: a script has its interpreter there.
    const auto arguments = std::to_string(process.pid) + "/cmdline";
    const net::channel file{openat(proc, arguments.c_str(), O_RDONLY | O_CLOEXEC)};
    if (read(file.fd(), path.data(), path.size() - 1) <= 0)
      return helper_kind::none;
  }
  const std::string_view program = path.data();
  return program.substr(program.rfind('/') + 1).starts_with("paxtor") ? kind : helper_kind::none;
}

} // namespace

descendants::descendants() : proc_(open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {
  usable_ = problem().empty();
}

descendants::~descendants() {
  if (proc_ >= 0)
    close(proc_);
}

std::string descendants::problem() const {
  const std::string remedy =
    ", so the command's processes could not be found and killed if the lock were lost: mount it "
    "(mount -t proc proc /proc; with unshare: --mount-proc)";
  char link[32];
  const auto size = proc_ < 0 ? -1 : readlinkat(proc_, "self", link, sizeof link);
  if (size <= 0)
    return "/proc is not mounted here" + remedy;
  pid_t shown = 0;
  std::from_chars(link, link + size, shown);
  const auto self = getpid();
  const auto facts = shown == self ? look(self) : std::nullopt;
  if (!facts || facts->parent != getppid() || namespaces_in(read("self/status")) != 1)
    return "/proc belongs to another PID namespace" + remedy;
  return {};
}

std::string descendants::read(const char* file) const {
  const int fd = openat(proc_, file, O_RDONLY | O_CLOEXEC);
  if (fd < 0)
    return {};
  std::string text;
  char part[4096];
  for (ssize_t got = 0; (got = ::read(fd, part, sizeof part)) > 0;)
    text.append(part, static_cast<std::size_t>(got));
  close(fd);
  return text;
}

std::optional<process_facts> descendants::look(pid_t pid) const {
  char path[32];
  std::snprintf(path, sizeof path, "%d/stat", pid);
  const auto text = read(path);
  // The name in parentheses may hold anything, parentheses too.
  const auto begin = text.find('(');
  const auto end = text.rfind(')');
  process_facts result;
  char state = 0;
  if (end == std::string::npos || begin >= end
      || std::sscanf(text.c_str() + end + 1, " %c %d %d", &state, &result.parent, &result.group)
           != 3)
    return std::nullopt;
  result.pid = pid;
  result.ended = state == 'Z' || state == 'X';
  result.stopped = state == 'T';
  const auto name = text.substr(begin + 1, end - begin - 1);
  std::copy_n(name.begin(), std::min(name.size(), result.name.size() - 1), result.name.begin());
  result.helper = helper_kind_of(proc_, result);
  return result;
}

std::optional<std::vector<pid_t>> descendants::numbers_in(const char* folder) const {
  // A descriptor of its own: reading a directory moves its offset.
  const int fd = openat(proc_, folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  DIR* dir = fd < 0 ? nullptr : fdopendir(fd);
  if (dir == nullptr) {
    if (fd >= 0)
      close(fd);
    return std::nullopt;
  }
  std::vector<pid_t> result;
  while (const dirent* entry = readdir(dir)) {
    if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9')
      result.push_back(static_cast<pid_t>(std::atoi(entry->d_name)));
  }
  closedir(dir);
  return result;
}

bool descendants::runs_node(pid_t pid) const {
  const auto folder = std::to_string(pid) + "/task/";
  const auto threads = numbers_in(folder.c_str());
  return threads && std::ranges::any_of(*threads, [&](pid_t thread) {
           return read((folder + std::to_string(thread) + "/comm").c_str()) == "px.watchdog\n";
         });
}

std::optional<descendants::children> descendants::all() const {
  const auto pids = numbers_in(".");
  if (!pids)
    return std::nullopt;
  children result;
  for (const auto pid : *pids)
    if (const auto facts = look(pid))
      result.emplace(facts->parent, pid);
  return result;
}

void descendants::add_children(pid_t parent, children& to) const {
  char path[64];
  std::snprintf(path, sizeof path, "%d/task", parent);
  const auto threads = numbers_in(path);
  for (const auto thread : threads ? *threads : std::vector<pid_t>{}) {
    std::snprintf(path, sizeof path, "%d/task/%d/children", parent, thread);
    std::istringstream pids{read(path)};
    for (pid_t pid = 0; pids >> pid;)
      to.emplace(parent, pid);
  }
}

std::optional<descendants::sweep> descendants::send(int number, pid_t group,
                                                    const std::vector<pid_t>& spared) const {
  if (!usable_)
    return std::nullopt;
  // Reading all processes takes seconds on a busy machine, longer than the margin of a lease, and
  // nobody looks at the deadline meanwhile. The kernel's lists may miss a child while others end:
  // the next SIGKILL sees it.
  if (auto result = send(number, group, spared, nullptr); !result.children.empty())
    return result;
  const auto seen = all();
  if (!seen)
    return std::nullopt;
  return send(number, group, spared, &*seen);
}

descendants::sweep descendants::send(int number, pid_t group, const std::vector<pid_t>& spared,
                                     const children* seen) const {
  sweep result;
  const auto send_now = [&](const process_facts& to, int pidfd) {
    // G6: it ends by itself when its holder and its command are gone, unless it is stopped.
    const bool is_guard = to.helper == helper_kind::guard;
    const int signal = is_guard && number == SIGKILL ? SIGCONT : number;
    const bool sent = pidfd >= 0 ? send_to(pidfd, signal) : kill(to.pid, signal) == 0;
    if (is_guard)
      result.guards.push_back(to.pid);
    else if (!sent && errno == EPERM && !to.ended)
      result.refused.push_back(to);
  };
  // Who ends by it is nobody's parent any more, and its children are found no more. SIGKILL is sent
  // again and again, and should not wait.
  std::vector<std::pair<process_facts, int>> later;
  std::vector<proved> below{{getpid(), -1}};
  // It grows while it is walked through.
  for (std::size_t i = 0; i < below.size(); ++i) {
    const auto parent = below[i];
    children listed;
    if (seen == nullptr)
      add_children(parent.pid, listed);
    const auto [first, last] = (seen != nullptr ? *seen : listed).equal_range(parent.pid);
    for (auto one = first; one != last; ++one) {
      const auto pid = one->second;
      if (std::find(spared.begin(), spared.end(), pid) != spared.end())
        continue;
      // I110: first the pidfd, then the parent, then that the parent has not been reaped.
      const int pidfd = pidfd_of(pid);
      const auto now = look(pid);
      const bool is_child = now && now->parent == parent.pid;
      const bool is_proved = i == 0 ? is_child : is_child && pidfd >= 0 && not_reaped(parent.pidfd);
      if (is_proved && now->helper == helper_kind::guardian)
        result.guardians.push_back(*now);
      if (!is_proved || now->helper == helper_kind::guardian) {
        if (pidfd >= 0)
          close(pidfd);
        continue;
      }
      result.others.push_back(*now);
      if (i == 0)
        result.children.push_back(now->pid);
      if (group == 0 || now->group == group) {
        if (number == SIGKILL)
          send_now(*now, pidfd);
        else
          later.emplace_back(*now, pidfd);
      }
      // Without a pidfd nothing below it can be proved; it comes to us when this one has ended.
      if (pidfd >= 0)
        below.push_back({now->pid, pidfd});
    }
  }
  for (const auto& [who, pidfd] : later)
    send_now(who, pidfd);
  for (const auto& one : below) {
    if (one.pidfd >= 0)
      close(one.pidfd);
  }
  return result;
}

bool descendants::only_guardians_left() const {
  // This list is exact: a child stays in it, even as a zombie, until this process reaps it.
  children own;
  add_children(getpid(), own);
  return !own.empty() && std::ranges::all_of(own, [this](const auto& child) {
    const auto facts = look(child.second);
    return facts && facts->helper == helper_kind::guardian;
  });
}

std::vector<process_facts> descendants::kill_all(const std::vector<pid_t>& spared) const {
  for (int pause = first_pause_ms;; pause = std::min(pause * 2, last_pause_ms)) {
    const auto seen = send(SIGKILL, 0, spared);
    if (!seen || seen->children.empty())
      return {};
    const bool others = std::any_of(seen->children.begin(), seen->children.end(), [&](pid_t pid) {
      // A guard may be waiting for a process that nobody may kill.
      return waitpid(pid, nullptr, WNOHANG) == 0 && std::ranges::count(seen->guards, pid) == 0
             && std::none_of(seen->refused.begin(), seen->refused.end(),
                             [pid](const auto& one) { return one.pid == pid; });
    });
    if (!others && !seen->refused.empty())
      return seen->refused;
    if (others || !seen->guards.empty())
      poll(nullptr, 0, pause);
  }
}

} // namespace paxtor::tools
