/// `paxtor run`: a container's init. It has one thread and no actor system, and sleeps without a
/// timer while its program runs. tools/cli/init_rule.hpp decides when it ends.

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
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "net/guardian/ward.hpp"
#include "net/transport/channel.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/inherited.hpp"
#include "tools/cli/init_rule.hpp"
#include "tools/cli/shell_job.hpp"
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

/// The leader of a session cannot. Nor may process 1 move to a group that a child has founded: its
/// exit would wait for ever until that id is free.
bool can_leave_group() {
  return ::getsid(0) != ::getpid() && (::getpid() != 1 || ::getpgrp() != 1);
}

/// Returns the child's id, or -1 with errno. A child that cannot run the command says why, and
/// exits as a shell would. Sets `job` if this process leaves its group to the child.
pid_t fork_init_program(std::vector<std::string> command, const terminal& tty,
                        std::optional<shell_job>& job) {
  const bool is_in_job = tty.found() && can_leave_group();
  const net::channel has_left{is_in_job ? ::eventfd(0, EFD_CLOEXEC) : -1};
  const auto init = ::getpid();
  if (const auto child = ::fork(); child != 0) {
    if (child > 0 && is_in_job) {
      job.emplace();
      ::eventfd_write(has_left.fd(), 1);
    }
    return child;
  }
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != init)
    ::_exit(exit_cannot_run);
  if (is_in_job) {
    eventfd_t ignored = 0;
    ::eventfd_read(has_left.fd(), &ignored);
  } else {
    ::setpgid(0, 0);
    if (tty.found())
      tty.give_to(::getpid());
  }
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
  void pass_on_signals();
  void signal_program(int number, bool sent_to_job) const;
  void on_program_stopped(int number) const;
  /// Returns whether a child is left.
  bool reap();
  void stop_nodes();
  void kill_rest();
  /// Sleeps until a signal arrives or one of `nodes_` ends. -1: without a timeout.
  void sleep(int timeout_ms) const;

  net::channel signals_{open_init_signals()};
  terminal tty_;
  /// Set if the init has left its process group to the program, which otherwise has a new one.
  /// Either way, a signal to a group reaches only one of them.
  std::optional<shell_job> job_;
  descendants below_;
  init_rule rule_;
  pid_t program_ = -1;
  /// Set once the program is reaped. From then on, its id may be another process's.
  std::optional<int> status_;
  /// The last SIGTERM was sent to all of `job_`.
  bool job_got_sigterm_ = false;
  /// The pidfds of the nodes that got SIGTERM and still run.
  std::vector<net::channel> nodes_;
  /// Such nodes that are children of this process. They need no pidfd, which a sandbox may lack.
  std::vector<pid_t> child_nodes_;
  bool only_unkillable_ = false;
};

int init_process::run(const std::vector<std::string>& command) {
  // Process 1 gets all orphans anyway. A pod with shareProcessNamespace has another process 1.
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  program_ = signals_.fd() < 0 ? -1 : fork_init_program(command, tty_, job_);
  if (program_ < 0)
    return complain(line_not_run(command.front(), errno), exit_cannot_run);
  for (;;) {
    pass_on_signals();
    std::erase_if(nodes_, [](const net::channel& node) { return node.has(POLLIN); });
    const bool has_children = reap();
    const init_view view{.program_runs = !status_,
                         .nodes_run = !nodes_.empty() || !child_nodes_.empty(),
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

void init_process::pass_on_signals() {
  signalfd_siginfo info{};
  while (::read(signals_.fd(), &info, sizeof info) == static_cast<ssize_t>(sizeof info)) {
    const auto number = static_cast<int>(info.ssi_signo);
    if (number == SIGCHLD)
      continue;
    const bool sent_to_job = job_ && static_cast<pid_t>(info.ssi_pid) == job_->relay();
    if (number == SIGTERM) {
      rule_.on_sigterm();
      job_got_sigterm_ = sent_to_job;
    }
    signal_program(number, sent_to_job);
    // No shell would continue a node that stops in its drain.
    if (number == SIGTSTP || number == SIGTTIN || number == SIGTTOU)
      continue;
    for (const auto& node : nodes_)
      signal_by_pidfd(node, number);
    for (const auto node : child_nodes_)
      ::kill(node, number);
  }
}

void init_process::signal_program(int number, bool sent_to_job) const {
  if (status_ || (sent_to_job && job_->contains(program_)))
    return;
  // A program such as timeout(1) has founded a group, which stands for the job. Other signals do
  // not go to a group: a script that passes on SIGTERM would give its node a second one.
  const bool to_group = sent_to_job && ::getpgid(program_) == program_;
  if (::kill(to_group ? -program_ : program_, number) != 0)
    mention("cannot pass on signal " + std::to_string(number) + ": " + std::strerror(errno));
}

void init_process::on_program_stopped(int number) const {
  if (job_)
    job_->follow_stop(number);
  else if (tty_.found() && number == SIGTSTP)
    ::kill(-program_, SIGCONT); // Nobody could undo this Ctrl-Z.
}

bool init_process::reap() {
  for (;;) {
    int status = 0;
    const auto child = ::waitpid(-1, &status, WNOHANG | WUNTRACED);
    if (child <= 0)
      return child == 0;
    if (!WIFSTOPPED(status))
      std::erase(child_nodes_, child);
    if (job_ && child == job_->relay() && WIFSIGNALED(status))
      signal_program(SIGKILL, true);
    if (child != program_ || status_)
      continue;
    if (WIFSTOPPED(status)) {
      on_program_stopped(WSTOPSIG(status));
      continue;
    }
    status_ = WIFSIGNALED(status) ? exit_signal + WTERMSIG(status) : WEXITSTATUS(status);
    // The SIGTERM that has ended a script may still be on its way through the relay.
    if (job_) {
      job_->end_relay();
      pass_on_signals();
    }
  }
}

void init_process::stop_nodes() {
  const auto seen = below_.send(0);
  if (!seen)
    return;
  std::map<pid_t, pid_t> parent_by_node;
  for (const auto& process : seen->others)
    if (below_.runs_node(process.pid))
      parent_by_node[process.pid] = process.parent;
  // `paxtor lock` passes the signal on to the nodes in its command.
  const auto is_nested = [&](pid_t node) {
    for (auto at = below_.look(node); at && at->parent != ::getpid(); at = below_.look(at->parent))
      if (parent_by_node.contains(at->parent))
        return true;
    return false;
  };
  for (const auto& [node, parent] : parent_by_node) {
    // I110: first the pidfd, then the proof that its number still means a node below this process.
    net::channel pidfd{guardian::open_pidfd(node)};
    const auto facts = below_.look(node);
    if (!facts || !below_.runs_node(node) || is_nested(node))
      continue;
    const int number = job_got_sigterm_ && job_->contains(node) ? 0 : SIGTERM;
    if (facts->parent == ::getpid() && ::kill(node, number) == 0)
      child_nodes_.push_back(node);
    else if (facts->parent == parent && signal_by_pidfd(pidfd, number))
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
