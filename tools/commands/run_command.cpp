/// `paxtor run`: a container's init. It has one thread and no actor system, and sleeps without a
/// timer while its program runs. tools/cli/init_rule.hpp makes its decisions.

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "net/guardian/ward.hpp"
#include "net/transport/channel.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/inherited.hpp"
#include "tools/cli/init_rule.hpp"
#include "tools/cli/terminal.hpp"
#include "tools/commands/commands.hpp"
#include "tools/lock_runner/descendants.hpp"
#include "tools/lock_runner/runnable.hpp"

namespace paxtor::tools {

namespace {

/// A process that was forked during one sweep is killed by the next.
constexpr int init_sweep_every_ms = 20;

/// Blocks all signals. Returns a signalfd for them, or -1 with errno.
int open_init_signals() {
  sigset_t wanted;
  sigfillset(&wanted);
  ::sigprocmask(SIG_BLOCK, &wanted, nullptr);
  return ::signalfd(-1, &wanted, SFD_CLOEXEC | SFD_NONBLOCK);
}

/// At a terminal, the init's process group may be that of a script. The program then stays in it,
/// and the init leaves. So the program has the keyboard and job control as without an init.
bool is_in_scripts_job(const terminal& tty) {
  return tty.found() && ::getpgrp() != ::getpid();
}

/// False if the rest of a pipeline may share the init's process group. That then keeps the
/// terminal, and with it Ctrl-C, until the program needs it.
bool is_whole_job() {
  const auto is_pipe = [](int fd) {
    struct stat about {};
    return ::fstat(fd, &about) == 0 && S_ISFIFO(about.st_mode);
  };
  return ::getsid(0) == ::getpid()
         || (::getpgrp() == ::getpid() && !is_pipe(STDIN_FILENO) && !is_pipe(STDOUT_FILENO));
}

/// Stops the init's group, and returns true when that is continued. False: the kernel has refused,
/// as it does for process 1 and where no shell could continue the group.
bool stop_own_job(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  ::kill(0, number);
  ::sigprocmask(SIG_UNBLOCK, &set, nullptr);
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
  ::sigpending(&set);
  return sigismember(&set, SIGCONT) == 1;
}

/// Returns the child's id, or -1 with errno. A child that cannot run the command says why, and
/// exits as a shell would.
pid_t fork_init_program(std::vector<std::string> command, const terminal& tty, bool keeps_group) {
  const bool gets_terminal = tty.in_foreground() && is_whole_job();
  const auto init = ::getpid();
  if (const auto child = ::fork(); child != 0) {
    if (child > 0 && keeps_group)
      ::setpgid(0, 0);
    return child;
  }
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != init)
    ::_exit(exit_cannot_run);
  if (!keeps_group)
    ::setpgid(0, 0);
  if (gets_terminal)
    tty.give_to(::getpid());
  inherited::at_start().restore();
  std::vector<char*> argv;
  argv.reserve(command.size() + 1);
  for (auto& word : command)
    argv.push_back(word.data());
  argv.push_back(nullptr);
  ::execvp(argv.front(), argv.data());
  const int problem = errno;
  ::_exit(complain(line_not_run(command.front(), problem), status_not_run(problem)));
}

bool signal_by_pidfd(const net::channel& pidfd, int number) {
  return ::syscall(SYS_pidfd_send_signal, pidfd.fd(), number, nullptr, 0) == 0;
}

class init_process {
public:
  /// Returns the exit status.
  int run(const std::vector<std::string>& command);

private:
  [[nodiscard]] foreground keys() const;
  void pass_on_signals();
  void signal_program(int number, bool whole_group) const;
  void on_program_stopped(int number);
  /// Returns whether a child is left.
  bool reap();
  void stop_nodes();
  void kill_rest();
  /// Sleeps until a signal arrives or one of `nodes_` ends. -1: without a timeout.
  void sleep(int timeout_ms) const;

  net::channel signals_{open_init_signals()};
  terminal tty_;
  bool leaves_group_ = is_in_scripts_job(tty_);
  descendants below_;
  init_rule rule_;
  pid_t program_ = -1;
  /// Set once the program is reaped. From then on, its id may be another process's.
  std::optional<int> status_;
  /// The pidfds of the nodes that got SIGTERM and still run.
  std::vector<net::channel> nodes_;
  bool only_unkillable_ = false;
};

int init_process::run(const std::vector<std::string>& command) {
  // Process 1 gets all orphans anyway. A pod with shareProcessNamespace has another process 1.
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  program_ = signals_.fd() < 0 ? -1 : fork_init_program(command, tty_, leaves_group_);
  if (program_ < 0)
    return complain(line_not_run(command.front(), errno), exit_cannot_run);
  for (;;) {
    pass_on_signals();
    std::erase_if(nodes_, [](const net::channel& node) { return node.has(POLLIN); });
    const bool has_children = reap();
    const init_view view{.program_runs = !status_,
                         .nodes_run = !nodes_.empty(),
                         .has_children = has_children,
                         .only_unkillable = only_unkillable_};
    switch (rule_.next(view, std::chrono::steady_clock::now())) {
      case init_step::wait:
        sleep(-1);
        break;
      case init_step::stop_nodes:
        stop_nodes();
        break;
      case init_step::kill_rest:
        kill_rest();
        sleep(init_sweep_every_ms);
        break;
      case init_step::give_up:
        mention("gave up waiting for guardians after " + std::to_string(max_report_wait.count())
                + " s: the locks of '" + command.front()
                + "' may be freed only after the ttl, and its strict locks may stay held");
        [[fallthrough]];
      case init_step::end:
        return status_.value_or(exit_failure);
    }
  }
}

foreground init_process::keys() const {
  if (!tty_.found() || leaves_group_)
    return foreground::no_terminal;
  if (tty_.belongs_to(program_))
    return foreground::program;
  return tty_.in_foreground() ? foreground::init : foreground::other;
}

void init_process::pass_on_signals() {
  signalfd_siginfo info{};
  while (::read(signals_.fd(), &info, sizeof info) == static_cast<ssize_t>(sizeof info)) {
    const auto number = static_cast<int>(info.ssi_signo);
    const auto route = route_of({.number = number,
                                 .from_terminal = info.ssi_code == SI_KERNEL,
                                 .init_leads_session = ::getsid(0) == ::getpid(),
                                 .keys = keys()});
    if (route == signal_route::nowhere || static_cast<pid_t>(info.ssi_pid) == ::getpid())
      continue;
    if (route == signal_route::take_terminal) {
      tty_.give_to(::getpgrp());
      ::kill(0, SIGCONT);
      continue;
    }
    if (number == SIGTERM)
      rule_.on_sigterm();
    if (number == SIGCONT && !status_ && tty_.in_foreground() && is_whole_job())
      tty_.give_to(program_); // The shell's `fg`.
    signal_program(number, route == signal_route::program_group);
    // No shell would continue a node that stops in its drain.
    if (number != SIGTSTP && number != SIGTTIN && number != SIGTTOU)
      for (const auto& node : nodes_)
        signal_by_pidfd(node, number);
  }
}

void init_process::signal_program(int number, bool whole_group) const {
  if (status_)
    return;
  const bool to_group = whole_group && ::getpgid(program_) == program_;
  if (::kill(to_group ? -program_ : program_, number) != 0)
    mention("cannot pass on signal " + std::to_string(number) + ": " + std::strerror(errno));
}

void init_process::on_program_stopped(int number) {
  switch (after_stop(number, keys())) {
    case stop_step::nothing:
      break;
    case stop_step::give_terminal:
      tty_.give_to(program_);
      signal_program(SIGCONT, true);
      break;
    case stop_step::stop_job:
      // Nobody could undo this Ctrl-Z. After the other two signals it would only stop again.
      if (!stop_own_job(number) && number == SIGTSTP)
        signal_program(SIGCONT, true);
      break;
  }
}

bool init_process::reap() {
  for (;;) {
    int status = 0;
    const auto child = ::waitpid(-1, &status, WNOHANG | WUNTRACED);
    if (child <= 0)
      return child == 0;
    if (child != program_ || status_)
      continue;
    if (WIFSTOPPED(status)) {
      on_program_stopped(WSTOPSIG(status));
      continue;
    }
    status_ = WIFSIGNALED(status) ? exit_signal + WTERMSIG(status) : WEXITSTATUS(status);
    if (keys() == foreground::program)
      tty_.give_to(::getpgrp());
  }
}

void init_process::stop_nodes() {
  const auto seen = below_.send(0);
  if (!seen)
    return;
  // A node is the parent of a guardian. A process that has joined two clusters has two.
  std::map<pid_t, pid_t> guardian_by_node;
  for (const auto& helper : seen->guardians)
    guardian_by_node[helper.parent] = helper.pid;
  guardian_by_node.erase(::getpid());
  for (const auto guard_pid : seen->guards)
    guardian_by_node.erase(guard_pid);
  // `paxtor lock` passes the signal on to the nodes in its command.
  const auto is_nested = [&](pid_t node) {
    for (auto at = below_.look(node); at && at->parent != ::getpid(); at = below_.look(at->parent))
      if (guardian_by_node.contains(at->parent))
        return true;
    return false;
  };
  for (const auto& [node, guardian_pid] : guardian_by_node) {
    // I110: first the pidfd, then the proof that its number still means the guardian's parent.
    net::channel pidfd{guardian::open_pidfd(node)};
    const auto helper = below_.look(guardian_pid);
    if (helper && helper->parent == node && !is_nested(node) && signal_by_pidfd(pidfd, SIGTERM))
      nodes_.push_back(std::move(pidfd));
  }
}

void init_process::kill_rest() {
  // The usual case needs no sweep, which would take the processor from the guardians.
  if (below_.only_guardians_left())
    return;
  // Without /proc, no guardian can be told from other processes: all get the whole wait.
  const auto seen = below_.send(SIGKILL);
  only_unkillable_ = seen && seen->guardians.empty() && !seen->children.empty()
                     && std::ranges::all_of(seen->children, [&seen](pid_t child) {
                          return std::ranges::count(seen->refused, child, &process_facts::pid) > 0;
                        });
}

void init_process::sleep(int timeout_ms) const {
  std::vector<pollfd> ready{{signals_.fd(), POLLIN, 0}};
  ready.reserve(1 + nodes_.size());
  for (const auto& node : nodes_)
    ready.push_back({node.fd(), POLLIN, 0});
  ::poll(ready.data(), ready.size(), timeout_ms);
}

} // namespace

void add_run_command(CLI::App& app, command_line& line) {
  auto* sub =
    app.add_subcommand("run", "Be a container's init, so that a crash frees locks at once:\n"
                              "paxtor run -- PROGRAM [ARGS..]");
  sub->allow_extras();
  sub->footer(
    R"(A container ends with its first process, and so would the guardian that reports a node's
death. This command runs PROGRAM, passes on signals, and reaps orphans. When PROGRAM has ended,
it kills all other processes below it but the guardians, and waits for their reports, for 2 s at
most. It exits with PROGRAM's status: 128+n after signal n, 127 if PROGRAM is not found, and 126
if it cannot be run. It joins no cluster, and has no settings.

PROGRAM may be a shell script that starts nodes. If SIGTERM ends the script, its nodes get the
signal next, and may drain.

Example:
  paxtor run -- paxtor node --name a
  ENTRYPOINT ["paxtor", "run", "--", "my-service"]    in a Containerfile)");
  sub->callback([sub, &line] {
    // This command takes the words behind "--".
    line.has_tail = false;
    line.chosen = [sub, &line] {
      if (line.tail.empty() || sub->remaining_size() > 0)
        return complain("'paxtor run' takes no options, and its program must follow --: "
                        "paxtor run -- PROGRAM [ARGS..]",
                        exit_usage);
      return init_process{}.run(line.tail);
    };
  });
}

} // namespace paxtor::tools
