#include "test/bench/place.hpp"

#include <cstdlib>
#include <thread>

#include <sys/utsname.h>

#include <CLI/CLI.hpp>

#include "actors/config/option_table.hpp"
#include "test/support/processes/actor_types.hpp"
#include "test/support/processes/durable_counter.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/signals.hpp"
#include "tools/cli/text.hpp"
#include "tools/lock_runner/descendants.hpp"

namespace paxtor::tools {

void bench_store::add_to(CLI::App& app) {
  app.add_option("--store", kind, "the voters' log store: memory or sqlite")
    ->check(CLI::IsMember({"memory", "sqlite"}))
    ->capture_default_str();
  add_dir_to(app,
             "with --store sqlite: a directory on a local disk; files created there are removed");
}

void bench_store::add_dir_to(CLI::App& app, const std::string& help) {
  app.add_option("--dir", dir, help)
    ->check(CLI::ExistingDirectory)
    ->type_name("DIR")
    ->capture_default_str();
}

std::string bench_store::describe() const {
  if (kind != "sqlite")
    return kind;
  const auto system = file_system_of(dir);
  auto result = kind + ", on " + system + " (" + dir + ")";
  if (system == "tmpfs")
    result += ": that is memory, choose a disk with --dir";
  return result;
}

bool find_place(const settings& given, const bench_store& store, place& out, int& status,
                const std::vector<std::string>& voter_flags) {
  auto usual = actors::default_options(stay::owner); // It holds locks.
  usual.name = unique_name("bench");
  usual.listen = "127.0.0.1:0";
  auto flags = given;
  const bool running = given.flags.contains("voters") || !given.config_file.empty();
  if (running && store.kind != "memory") {
    status = complain("--store is for voters that this command starts; leave it out with --voters",
                      exit_usage);
    return false;
  }
  if (!running) {
    // Its own voters do not see the environment, and their client must fit to them.
    ::unsetenv("PAXTOR_CONFIG");
    for (const auto& one : actors::all_options())
      ::unsetenv(one.variable().c_str());
    out.own = std::make_unique<test_cluster>(std::vector<std::string>{"a", "b", "c"}, voter_flags,
                                             -1, store.under());
    flags.flags["voters"] = split(out.own->voters(), ',');
    out.where = "3 voter processes and this client process, all on this machine";
    out.store = store.describe();
  }
  const auto found = flags.resolve(stay::command, std::move(usual));
  if (!found) {
    status = complain(found.why(), exit_usage);
    return false;
  }
  auto options = *found;
  if (running) {
    out.where = "this client process, and the voters " + join_text(options.voters, ", ");
    out.store = "the voters' own";
    // An address of loopback is no use to nodes elsewhere.
    for (const auto& voter : options.voters) {
      if (voter.find("=127.") == std::string::npos
          && voter.find("=localhost:") == std::string::npos)
        options.listen.clear();
    }
  }
  caf::error problem;
  out.node = client::join(options, problem, [&](auto& config) {
    if (options.listen.empty())
      return;
    // Types that the cluster can place nowhere else.
    paxtor::add_actor_type(config, "local-echo", echo);
    paxtor::add_actor_type(config, "local-counter",
                           [](caf::event_based_actor* self) { return counter(self, "bench"); });
    add_durable_counter(config, "local-durable-counter", "bench");
  });
  if (!out.node)
    status = complain("cannot join: " + describe(problem), exit_unavailable);
  return out.node != nullptr;
}

std::string this_machine() {
  utsname names{};
  uname(&names);
  return std::to_string(std::thread::hardware_concurrency()) + " cores, " + names.sysname + " "
         + names.release;
}

struct clean_end::parts {
  signals interrupts;
  impatience quit{interrupts, [] {
                    // Nobody may write into a directory that is being removed.
                    descendants{}.kill_all();
                    temporary_dir::remove_all();
                  }};
};

clean_end::clean_end() : parts_(std::make_unique<parts>()) {}

clean_end::~clean_end() = default;

} // namespace paxtor::tools
