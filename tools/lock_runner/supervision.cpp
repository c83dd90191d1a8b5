#include "tools/lock_runner/supervision.hpp"

#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"
#include "tools/lock_runner/runnable.hpp"

namespace paxtor::tools {

namespace {

/// How often the lease is looked at while the command runs: well below the smallest margin (75 ms
/// at a ttl of 300 ms).
constexpr int look_every_ms = 10;

/// How long what a command left behind may take to end before somebody wants to know of it.
constexpr std::chrono::seconds left_behind_after{1};

constexpr std::chrono::milliseconds look_for_daemons_every{100};

/// "123 (sleep)"
std::string words_of(const guard_event& event) {
  if (event.value == 0)
    return "(hidden by /proc)";
  return std::to_string(event.value) + " (" + event.name.data() + ")";
}

} // namespace

verdict supervision::run(const std::string& command, const std::vector<std::string>& variables) {
  const bool foreground = terminal_.in_foreground();
  extend();
  // With a terminal it stays in our group, as under nice(1), for the other members of a pipeline
  // need the terminal as well.
  child_.run(variables, terminal_.found());
  boot_time ended{0}; // when that was seen; 0: it runs
  while (!gone_) {
    pollfd ready[2] = {{child_.fd(), POLLIN, 0}, {incoming_.fd(), POLLIN, 0}};
    poll(ready, 2, look_every_ms);
    pass_signals_on();
    look_at_lease();
    while (auto event = child_.next(std::chrono::milliseconds{0}))
      on_event(*event, command);
    if (lost_ && !refused_.empty())
      give_up(
        words_of_loss() + "; process " + refused_
        + " cannot be killed by this user and will overlap with the next owner: kill it yourself");
    look_at_terminal();
    look_for_daemons();
    if (command_ < 0 && ended.count() == 0)
      ended = boot_now();
    if (ended.count() > 0 && !gone_ && !lost_ && boot_now() - ended > left_behind_after) {
      mention("the command has ended, but processes that it started still run and keep the lock "
              "(ps shows them below paxtor-guard)");
      ended = boot_time::max();
    }
  }
  // The command has had them from the terminal itself; they should not end what follows.
  while (const int number = incoming_.take())
    note_signal(number);
  if (foreground)
    terminal_.take_back();
  if (lost_)
    return {exit_lock_lost, words_of_loss() + "; the command was killed", 0};
  result_.interrupted = interrupted_;
  return result_;
}

std::string supervision::words_of_loss() const {
  return "lost the lock " + join_text(held_.keys(), ", ") + " (token "
         + std::to_string(held_.token()) + "): this node did not reach a majority in time";
}

void supervision::give_up(const std::string& line) const {
  mention(line);
  // Without a word to the cluster, and the guard has not said that all is gone (G5): the lease
  // decides, or for a strict lock somebody who knows.
  _exit(exit_lock_lost);
}

void supervision::extend() {
  if (strict_)
    return;
  // G1: the guard keeps the same deadline, for the case that this process is frozen and its command
  // is not. The clock is read first, so a pause between the two makes the deadline earlier.
  const auto now = boot_now();
  const auto until = now + held_.time_left();
  if (until - told_ > std::chrono::milliseconds{5} && child_.keep_until(until))
    told_ = until;
}

void supervision::look_at_lease() {
  if (held_.valid()) {
    extend();
  } else if (!lost_) {
    lost_ = true;
    child_.kill_all();
  }
}

bool supervision::has_keys() const {
  return terminal_.found() && command_ > 0 && getpgid(command_) == getpgrp();
}

// It would be too late to look when a signal comes: one for the whole group, as from systemd, may
// have ended the work by then.
void supervision::look_for_daemons() {
  // No process can return to a session, and a look may have to read all of /proc.
  if (only_daemons_left_ || interrupted_)
    return;
  if (command_ >= 0 || gone_ || boot_now() - looked_for_daemons_ < look_for_daemons_every)
    return;
  const bool found = child_.only_daemons_left(ended_command_);
  looked_for_daemons_ = boot_now();
  pass_signals_on(); // These came before the look, so the earlier one counts for them.
  only_daemons_left_ = found;
}

void supervision::note_signal(int number) {
  // The job is done, and the signal ends only its daemons.
  if (only_daemons_left_)
    return;
  if (number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM)
    interrupted_ = true;
}

void supervision::pass_signals_on() {
  for (auto signal = incoming_.next(); signal.number != 0; signal = incoming_.next()) {
    note_signal(signal.number);
    if (signal.undoes_suspend)
      on_stop(SIGTSTP);
    // A key at the terminal: the kernel gave it to the whole group, and the command is in it.
    const bool key = signal.by_kernel && (signal.number == SIGINT || signal.number == SIGQUIT);
    if (!key || !has_keys())
      child_.signal(signal.number);
  }
}

void supervision::look_at_terminal() {
  if (!stopped_)
    return;
  // A shell's `fg` gives us the foreground, but sends SIGCONT only to jobs that it saw stop.
  const bool foreground = terminal_.in_foreground();
  if (foreground && !was_foreground_ && boot_now() >= not_before_) {
    stopped_ = false;
    not_before_ = boot_now() + std::chrono::seconds{1};
    child_.signal(SIGCONT);
  } else if (!foreground) {
    was_foreground_ = false;
  }
}

void supervision::on_stop(int number) {
  if (number == SIGTSTP) {
    // The guard may tell of the same key.
    if (boot_now() - std::exchange(suspended_at_, boot_now()) > std::chrono::seconds{1})
      mention("the command holds a lock and cannot be suspended; it continues");
    return;
  }
  const bool wants_terminal = number == SIGTTIN || number == SIGTTOU;
  stopped_ = true;
  was_foreground_ = !wants_terminal && terminal_.in_foreground();
  mention(
    wants_terminal
      ? "the command is stopped because it needs the terminal, and keeps the lock; 'fg' resumes it"
      : "the command is stopped and keeps the lock; 'kill -CONT' resumes it");
}

void supervision::on_event(const guard_event& event, const std::string& command) {
  switch (event.what) {
    case guard_event::kind::started:
      command_ = static_cast<pid_t>(event.value);
      return;
    case guard_event::kind::not_started: {
      const auto problem = static_cast<int>(event.value);
      result_ = {status_not_run(problem), line_not_run(command, problem), 0};
      return;
    }
    case guard_event::kind::ended: {
      pass_signals_on(); // One for the whole group may have ended the command.
      ended_command_ = std::exchange(command_, -1);
      looked_for_daemons_ = boot_now(); // Most commands leave nothing, and need no look.
      const auto status = static_cast<int>(event.value);
      stopped_ = false;
      if (WIFSIGNALED(status))
        result_ = {exit_signal + WTERMSIG(status), {}, WTERMSIG(status)};
      else
        result_ = {WEXITSTATUS(status), {}, 0};
      return;
    }
    case guard_event::kind::suspended:
      on_stop(static_cast<int>(event.value));
      return;
    case guard_event::kind::refused:
      if (refused_.empty())
        refused_ = words_of(event);
      [[fallthrough]];
    case guard_event::kind::deaf:
      if (!lost_)
        mention("process " + words_of(event)
                + " of the command cannot be signalled by this user; it keeps the lock");
      return;
    case guard_event::kind::confused:
      result_ = {
        exit_failure,
        "another program wrote into the pipe to the command's guard; the command was killed", 0};
      confused_ = true;
      return;
    case guard_event::kind::all_gone:
      // The guard kept the deadline, also while this process was frozen.
      lost_ = event.value == 1 && !confused_;
      gone_ = true;
      return;
    case guard_event::kind::lost: {
      const std::string killed = "the guard of the command was killed";
      if (event.value != 0)
        give_up(killed + "; process " + words_of(event)
                + " cannot be killed by this user and will overlap with the next owner: kill it "
                  "yourself");
      result_ = {exit_failure, killed + "; so was the command", 0};
      gone_ = true;
      return;
    }
  }
}

} // namespace paxtor::tools
