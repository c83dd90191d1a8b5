#include "tools/lock_runner/kill_group.hpp"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace paxtor::tools {

namespace {

/// The folder of this process's group; empty if cgroup v2 is not mounted, or does not show it.
std::string own_group() {
  std::string group;
  std::ifstream groups{"/proc/self/cgroup"};
  for (std::string line; std::getline(groups, line);)
    if (line.starts_with("0::"))
      group = line.substr(3);
  // ID PARENT DEVICE ROOT WHERE OPTIONS.. - TYPE ..
  std::ifstream mounts{"/proc/self/mountinfo"};
  for (std::string line; !group.empty() && std::getline(mounts, line);) {
    if (line.find(" - cgroup2 ") == std::string::npos)
      continue;
    std::istringstream words{line};
    std::string skipped;
    std::string root;
    std::string where;
    words >> skipped >> skipped >> skipped >> root >> where;
    if (root == "/")
      return where + group;
    if (group.starts_with(root))
      return where + group.substr(root.size());
  }
  return {};
}

} // namespace

kill_group::kill_group() {
  if (geteuid() == 0)
    return;
  const auto parent = own_group();
  if (parent.empty())
    return;
  path_ = parent + "/paxtor-lock-" + std::to_string(getpid());
  if (mkdir(path_.c_str(), 0755) != 0) {
    path_.clear();
    return;
  }
  // Before Linux 5.14 there is no such file.
  if (access((path_ + "/cgroup.kill").c_str(), W_OK) != 0) {
    rmdir(path_.c_str());
    path_.clear();
  }
}

kill_group::~kill_group() {
  if (made())
    rmdir(path_.c_str());
}

bool kill_group::enter() const {
  return made() && write("cgroup.procs", "0");
}

std::vector<pid_t> kill_group::processes() const {
  std::vector<pid_t> result;
  std::vector<std::filesystem::path> groups;
  if (made())
    groups.emplace_back(path_);
  while (!groups.empty()) {
    const auto group = std::move(groups.back());
    groups.pop_back();
    std::ifstream pids{group / "cgroup.procs"};
    for (pid_t pid = 0; pids >> pid;)
      result.push_back(pid);
    // A nested guard may remove its group at any time.
    std::error_code failed;
    for (std::filesystem::directory_iterator entry{group, failed}, end; !failed && entry != end;
         entry.increment(failed))
      if (std::error_code gone; entry->is_directory(gone))
        groups.push_back(entry->path());
  }
  return result;
}

void kill_group::evict(pid_t pid) const {
  if (made())
    (void)write("../cgroup.procs", std::to_string(pid).c_str());
}

void kill_group::kill() const {
  if (made())
    (void)write("cgroup.kill", "1");
}

bool kill_group::write(const char* file, const char* text) const {
  const int fd = open((path_ + "/" + file).c_str(), O_WRONLY | O_CLOEXEC);
  if (fd < 0)
    return false;
  const auto size = static_cast<ssize_t>(std::strlen(text));
  const bool done = ::write(fd, text, std::strlen(text)) == size;
  close(fd);
  return done;
}

} // namespace paxtor::tools
