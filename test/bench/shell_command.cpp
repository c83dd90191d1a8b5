/// `paxtor bench shell`: the time of whole commands, from the start of the process to its end.

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstring>
#include <iostream>
#include <memory>
#include <sstream>

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "actors/guardian/guardian_program.hpp"
#include "test/bench/bench.hpp"
#include "test/bench/commands.hpp"
#include "test/bench/place.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

struct shell_args {
  settings given;
  bench_store store;
  int runs = 50;
  std::string against;
};

struct timed_command {
  std::string name;
  std::string shown;
  std::vector<std::string> words;
  samples times{};
  /// Its time in each round, relative to the command of --against.
  samples ratios{};
};

/// Runs the command without its output, and returns the microseconds until its end. `process`
/// would add the time of a fork of this program. Throws a `failure` unless it succeeds.
double time_of(timed_command& command) {
  std::vector<char*> argv;
  argv.reserve(command.words.size() + 1);
  for (auto& word : command.words)
    argv.push_back(word.data());
  argv.push_back(nullptr);
  posix_spawn_file_actions_t files{};
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
  // This program blocks the signals that it reads.
  const sigset_t unblocked{};
  posix_spawnattr_t attributes{};
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &unblocked);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  const auto start = clock::now();
  pid_t pid = -1;
  int status = 0;
  const int problem = posix_spawnp(&pid, argv.front(), &files, &attributes, argv.data(), environ);
  while (problem == 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
    ;
  const auto took = clock::now() - start;
  posix_spawn_file_actions_destroy(&files);
  posix_spawnattr_destroy(&attributes);
  if (problem != 0)
    throw failure{"cannot run '" + command.shown + "': " + std::strerror(problem), exit_failure};
  if (status != 0)
    throw failure{
      "'" + command.shown + "' ended with status "
        + std::to_string(WIFEXITED(status) ? WEXITSTATUS(status) : exit_signal + WTERMSIG(status)),
      exit_failure};
  return micros(took);
}

/// `paxtor COMMAND`, with the node options that this program was given.
std::vector<std::string> paxtor_words(const std::string& command, const settings& given) {
  const auto program = actors::find_program("paxtor");
  if (program.empty())
    throw failure{"the program paxtor is neither next to paxtor-bench nor on PATH", exit_not_found};
  std::vector<std::string> words{program, command};
  for (const auto& [key, values] : given.flags)
    words.push_back("--" + actors::find_option(key)->dashed() + "=" + join_text(values, ","));
  if (!given.config_file.empty())
    words.push_back("--config=" + given.config_file);
  return words;
}

std::vector<timed_command> commands_to_time(const settings& given, const std::string& against) {
  auto lock = paxtor_words("lock", given);
  lock.insert(lock.end(), {"bench/shell", "--", "true"});
  std::vector<timed_command> result;
  result.push_back({"lock", "paxtor lock KEY -- true", std::move(lock)});
  result.push_back({"status", "paxtor status", paxtor_words("status", given)});
  std::vector<std::string> other;
  std::istringstream text{against};
  for (std::string word; text >> word;)
    other.push_back(word);
  if (!other.empty())
    result.push_back({"against", against, std::move(other)});
  return result;
}

void print_times(const std::vector<timed_command>& commands) {
  table out{{"COMMAND", ">P50", ">P99", ">RATIO"}};
  for (const auto& command : commands) {
    std::ostringstream ratio;
    if (command.ratios.count() > 0)
      ratio << std::round(command.ratios.percentile(0.5) * 100) / 100;
    out.add({command.shown, show_micros(command.times.percentile(0.5)),
             show_micros(command.times.percentile(0.99)), ratio.str()});
  }
  out.print(std::cout);
}

int run_shell(const shell_args& args) {
  const clean_end clean;
  place here;
  int status = exit_ok;
  if (!find_place(args.given, args.store, here, status))
    return status;
  auto given = args.given;
  if (here.own)
    given.flags["voters"] = {here.own->voters()};
  auto commands = commands_to_time(given, args.against);
  const bool compares = commands.back().name == "against";
  for (auto& command : commands)
    time_of(command); // Warms the page cache.
  std::vector<double> took(commands.size());
  for (int run = 0; run < args.runs; ++run) {
    std::ranges::transform(commands, took.begin(), time_of);
    for (std::size_t i = 0; i < commands.size(); ++i) {
      commands[i].times.add(took[i]);
      if (compares)
        commands[i].ratios.add(took[i] / took.back());
    }
  }
  if (!args.given.json) {
    std::cout << here.where << "\nstore: " << here.store << "; " << this_machine() << "; "
              << args.runs << " runs each, in turn\n\n";
    print_times(commands);
    return exit_ok;
  }
  nlohmann::json result{{"where", here.where}, {"machine", this_machine()}, {"store", here.store}};
  for (const auto& command : commands) {
    auto& row = result["commands"][command.name] = command.times.summary();
    if (compares)
      row["ratio"] = command.ratios.percentile(0.5);
  }
  std::cout << result.dump() << std::endl;
  return exit_ok;
}

} // namespace

void add_bench_shell(CLI::App& app, command_line& line) {
  auto args = std::make_shared<shell_args>();
  auto* sub = app.add_subcommand("shell", "Time 'paxtor lock KEY -- true' and 'paxtor status'");
  sub->add_option("--runs", args->runs, "runs of each command")
    ->check(CLI::Range(1, 100'000))
    ->capture_default_str();
  sub
    ->add_option("--against", args->against,
                 "another command to run in turn; it is split at spaces, without a shell")
    ->type_name("COMMAND");
  args->store.add_to(*sub);
  args->given.add_to(*sub, stay::command);
  sub->footer(
    R"(Each time runs from the start of the process to its end. RATIO is the median of the ratios
to the command of --against. To measure with TLS, give the options of a running cluster.

Example:
  paxtor bench shell --store sqlite --against 'etcdctl lock k true')");
  sub->callback([args, &line] { line.chosen = [args] { return run_shell(*args); }; });
}

} // namespace paxtor::tools
