#include "tools/lock_runner/runnable.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tools/cli/exit_status.hpp"

extern char** environ;

namespace paxtor::tools {

namespace {

int why_not_file(const std::string& path) {
  struct stat what {};
  if (stat(path.c_str(), &what) != 0)
    return errno;
  if (!S_ISREG(what.st_mode))
    return EACCES;
  return faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) == 0 ? 0 : errno;
}

} // namespace

int why_not_runnable(const std::string& command) {
  if (command.empty())
    return ENOENT;
  if (command.find('/') != std::string::npos)
    return why_not_file(command);
  const char* given = std::getenv("PATH");
  const std::string path = given != nullptr ? given : "/bin:/usr/bin";
  int result = ENOENT;
  for (std::size_t at = 0; at <= path.size();) {
    const auto end = std::min(path.find(':', at), path.size());
    // An empty one is the working directory.
    const auto folder = end == at ? std::string{"."} : path.substr(at, end - at);
    const int problem = why_not_file(folder + "/" + command);
    if (problem == 0)
      return 0;
    // A file that may not be run, or a folder that may not be searched, is told if nothing else is
    // found.
    if (problem == EACCES)
      result = EACCES;
    at = end + 1;
  }
  return result;
}

std::string line_not_run(const std::string& command, int problem) {
  return "cannot run '" + command + "': " + std::strerror(problem);
}

int status_not_run(int problem) {
  return problem == ENOENT ? exit_not_found : exit_cannot_run;
}

std::string why_too_long(const std::vector<std::string>& command,
                         const std::vector<std::string>& variables) {
  // execve(2), "Limits on size of arguments and environment".
  const auto one = 32 * static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
  rlimit stack{};
  getrlimit(RLIMIT_STACK, &stack);
  constexpr std::size_t least = std::size_t{128} << 10;
  constexpr std::size_t most = std::size_t{6} << 20;
  const auto all = std::clamp(static_cast<std::size_t>(stack.rlim_cur / 4), least, most);
  // Room for the auxiliary vector, the file's name and a script's interpreter.
  std::size_t needed = 4096 + 2 * command.front().size();
  const auto add = [&needed](std::size_t size) { needed += size + 1 + sizeof(char*); };
  for (const auto& word : command)
    add(word.size());
  for (char** entry = environ; *entry != nullptr; ++entry)
    add(std::strlen(*entry));
  for (const auto& variable : variables) {
    add(variable.size());
    if (variable.size() >= one)
      return variable.substr(0, variable.find('=')) + " would have "
             + std::to_string(variable.size()) + " bytes, but the kernel allows "
             + std::to_string(one - 1)
             + " in one variable: lock fewer keys at once, or shorter ones";
  }
  if (needed > all)
    return "the command's arguments and environment have " + std::to_string(needed)
           + " bytes, but the kernel allows " + std::to_string(all)
           + ": lock fewer keys at once, or shorter ones, or pass fewer arguments (ulimit -s "
             "raises the limit)";
  return {};
}

} // namespace paxtor::tools
