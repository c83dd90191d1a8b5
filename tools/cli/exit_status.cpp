#include "tools/cli/exit_status.hpp"

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <new>
#include <string_view>

#include <paxtor/error.hpp>
#include <poll.h>
#include <unistd.h>

#include "libpaxtor/base/text.hpp"

namespace paxtor::tools {

namespace {

/// For whoever reads stderr.
constexpr int patience_ms = 5'000;

} // namespace

int status_of(const caf::error& err) {
  switch (code_of(err)) {
    case errc::timed_out:
      return exit_timed_out;
    case errc::busy:
      return exit_busy;
    case errc::ownership_lost:
      return exit_lock_lost;
    case errc::invalid:
      return exit_usage;
    case errc::cannot_open:
    case errc::wrong_cluster:
    case errc::name_taken:
    case errc::not_joined:
      return exit_unavailable;
    case errc::none:
    case errc::full:
    case errc::conflict:
    case errc::deadlock:
    case errc::no_host:
    case errc::type_mismatch:
    case errc::start_failed:
    case errc::not_delivered:
    case errc::overloaded:
    case errc::outcome_unknown:
    case errc::forbidden:
      return exit_failure;
  }
  return exit_failure;
}

int complain(const std::string& what, int status) {
  // What is quoted may be anybody's.
  const auto line = "paxtor: " + printable(what) + '\n';
  // A pager may read slowly. A pipe that nobody reads keeps no command from ending: the exit status
  // says what happened, too.
  pollfd ready{STDERR_FILENO, POLLOUT, 0};
  if (poll(&ready, 1, patience_ms) == 0)
    return status;
  // One write, so that lines of several processes on one terminal stay whole.
  std::fwrite(line.data(), 1, line.size(), stderr);
  std::fflush(stderr);
  return status;
}

void end_without_memory() {
  std::set_new_handler([] {
    static constexpr std::string_view line =
      "paxtor: out of memory: raise the limit (ulimit -v, MemoryMax=, or the container's limit)\n";
    static std::atomic_flag ending;
    // Another thread is about to end the process.
    while (ending.test_and_set())
      pause();
    pollfd ready{STDERR_FILENO, POLLOUT, 0};
    [[maybe_unused]] const auto told =
      poll(&ready, 1, 0) == 1 ? write(STDERR_FILENO, line.data(), line.size()) : 0;
    _exit(exit_failure);
  });
}

int complain(const caf::error& err) {
  return complain(describe(err), status_of(err));
}

const std::string& flush_output() {
  static std::string problem;
  // What could not be written once is gone, and its cause with it.
  if (!problem.empty())
    return problem;
  if (std::cout)
    errno = 0;
  std::cout.flush();
  if (std::fflush(stdout) != 0 || !std::cout || std::ferror(stdout) != 0)
    problem =
      "cannot write to stdout" + (errno != 0 ? std::string{": "} + std::strerror(errno) : "");
  return problem;
}

failure::failure(const caf::error& err) : failure(describe(err), status_of(err)) {}

void mention(const std::string& what) {
  // A pipe that is ready takes PIPE_BUF bytes, a terminal a little less.
  constexpr std::size_t most = 1500;
  pollfd ready{STDERR_FILENO, POLLOUT, 0};
  if (poll(&ready, 1, 0) == 1 && (ready.revents & POLLOUT) != 0)
    complain(what.size() <= most ? what : what.substr(0, most) + "...", 0);
}

} // namespace paxtor::tools
