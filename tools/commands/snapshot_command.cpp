/// `paxtor snapshot`: saves a backup of a running cluster, checks one, and restores one.

#include <chrono>
#include <cstdint>
#include <ctime>
#include <iostream>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "actors/client/call.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/session/voter/backup.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/storage/seeded_store.hpp"
#include "libpaxtor/storage/snapshot_file.hpp"
#include "tools/cli/deferred_signals.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/backup/backup_file.hpp"
#include "tools/state/backup/page_spool.hpp"
#include "tools/state/backup/restore_target.hpp"
#include "tools/state/backup/state_download.hpp"

namespace paxtor::tools {

namespace {

using storage::snapshot_file;

struct snapshot_save_args : query_args {
  std::string file;
};

struct snapshot_file_args {
  std::string file;
  std::string data_dir;
  bool json = false;
};

storage::byte_progress report_as(progress_reporter& progress, const char* step) {
  return [&progress, step](std::uint64_t done, std::uint64_t total) {
    progress.step(step, done, total);
  };
}

std::string utc_text(std::uint64_t unix_ms) {
  const auto seconds = static_cast<std::time_t>(unix_ms / 1000);
  std::tm parts{};
  char text[64] = "-";
  if (::gmtime_r(&seconds, &parts) != nullptr)
    std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", &parts);
  return text;
}

/// The fields that all three commands print.
nlohmann::json snapshot_json(const std::string& path, const snapshot_file& file,
                             const cluster_counts& counts) {
  const auto& header = file.header;
  return {{"file", path},
          {"format", file.format},
          {"cluster", header.cluster_name},
          {"cluster_id", to_string(header.cluster)},
          {"ttl_ms", header.ttl_ms},
          {"saved_at_ms", header.saved_unix_ms},
          {"last_slot", header.upto.value},
          {"last_index", header.last.value},
          {"data_bytes", header.image_bytes},
          {"data_sha256", to_hex(header.image_sha256)},
          {"entries", counts.entries},
          {"locks", counts.locks},
          {"singletons", counts.names},
          {"sessions", counts.sessions},
          {"states", counts.states},
          {"state_bytes", counts.state_bytes}};
}

std::string snapshot_summary(const snapshot_file& file, const cluster_counts& counts) {
  return "cluster " + printable(file.header.cluster_name) + " (id " + to_string(file.header.cluster)
         + ") as of " + utc_text(file.header.saved_unix_ms) + "; entries: "
         + std::to_string(counts.entries) + ", locks: " + std::to_string(counts.locks)
         + ", singletons: " + std::to_string(counts.names)
         + ", saved states: " + std::to_string(counts.states);
}

// -- save -----------------------------------------------------------------------------------------

struct checked_backup {
  snapshot_file file;
  cluster_counts counts;
};

/// Downloads, leaves, replays the log, and makes the checks of a restore. `out` gets all pages, but
/// no end. Throws a `failure`.
checked_backup fetch_backup(std::unique_ptr<client> node, std::chrono::milliseconds patience,
                            progress_reporter& progress, storage::snapshot_writer& out,
                            bool to_pipe) try {
  storage::snapshot_header header;
  header.cluster_name = node->options().cluster;
  header.cluster = cluster_id{node->api().status().cluster_id};
  header.ttl_ms = static_cast<std::uint64_t>(node->options().ttl.count());
  header.saved_unix_ms = static_cast<std::uint64_t>(now().time_since_epoch().count());
  backup_unpacker check{"the download", progress};
  const auto write_page = [&](const registry::cell_page& page) {
    if (const auto written = out.add_page(header, page); !written.ok())
      throw failure{written.why, exit_unavailable};
  };
  std::optional<page_spool> spool;
  const auto on_page = [&](const registry::cell_page& page, bool chases_writes) {
    check.add_page(page);
    if (!spool && chases_writes && to_pipe)
      spool.emplace();
    if (spool)
      spool->add(page);
    else
      write_page(page);
  };
  const auto download = download_backup(*node, patience, progress, on_page);
  node.reset();

  progress.step("loading the snapshot");
  const auto state = download.replay_all([&](std::uint64_t done) {
    if (done < download.slots())
      progress.step("replaying the log", done, download.slots());
    else
      progress.step("preparing the data");
  });
  if (!state)
    throw failure{state.why(), exit_failure};
  auto counts = check.finish(state->image).ask(registry::query_counts{});
  if (spool)
    spool->for_each(progress, write_page);
  header.upto = state->upto;
  header.last = state->last;
  return {storage::make_snapshot_file(std::move(header), state->image), std::move(counts)};
} catch (const incomplete_backup& finding) {
  throw damaged_leader(finding.what(), "Nothing was saved");
}

/// Joins again, and tells the cluster that a backup has been written.
caf::error report_backup(const node_options& options, std::chrono::milliseconds patience) {
  caf::error problem;
  const auto node = client::join_briefly(options, problem);
  if (!node)
    return problem;
  const auto request = detail::make_call(registry::command{registry::record_backup{}}, patience);
  const auto send = [api = node->api(), request](caf::event_based_actor* self) {
    return detail::call_sender::send(api, self, request);
  };
  const auto answer =
    await<cluster_counts>(node->system(), patience + std::chrono::seconds{1}, send);
  return answer ? caf::error{} : answer.error();
}

int run_snapshot_save(const snapshot_save_args& args, std::chrono::milliseconds patience) {
  const bool to_stdout = args.file == "-";
  if (to_stdout && (args.given.json || ::isatty(STDOUT_FILENO) != 0))
    return complain("with the file '-', the backup goes to stdout: send that to a pipe or a file, "
                    "and leave --json out",
                    exit_usage);
  if (const auto checked =
        to_stdout ? storage::result{} : storage::check_snapshot_target(args.file);
      !checked.ok())
    return complain(checked.why, exit_unavailable);
  progress_reporter progress;
  storage::snapshot_writer out{args.file};
  auto node = join_for_command(args.given, "snapshot");
  const auto options = node->options();
  struct stat output {};
  const bool to_pipe =
    to_stdout && (::fstat(STDOUT_FILENO, &output) != 0 || !S_ISREG(output.st_mode));
  auto [file, counts] = fetch_backup(std::move(node), patience, progress, out, to_pipe);
  {
    std::optional<deferred_signals> until_written;
    if (!to_stdout) // The reader of a pipe may take any time.
      until_written.emplace();
    if (const auto written = out.finish(file, report_as(progress, "writing the file"));
        !written.ok())
      return complain(written.why, exit_unavailable);
  }
  progress.step("telling the cluster");
  if (const auto problem = report_backup(options, patience))
    mention("the backup is complete, but the cluster was not told, so monitoring still shows "
            "the age of the one before: "
            + describe(problem));
  if (args.given.json)
    print_json(snapshot_json(args.file, file, counts));
  else
    (to_stdout ? std::cerr : std::cout)
      << "Saved " << (to_stdout ? "to stdout" : printable(args.file)) << ": "
      << snapshot_summary(file, counts) << ".\n";
  return exit_ok;
}

// -- inspect --------------------------------------------------------------------------------------

int run_snapshot_inspect(const snapshot_file_args& args) {
  progress_reporter progress;
  const auto backup = load_backup(args.file, progress);
  const auto& file = backup.file;
  const auto counts = backup.state.ask(registry::query_counts{});
  if (args.json) {
    print_json(snapshot_json(args.file, file, counts));
    return exit_ok;
  }
  const auto& header = file.header;
  table out{{"FIELD", "VALUE"}};
  out.add({"file", args.file});
  out.add({"format", std::to_string(file.format)});
  out.add({"cluster", header.cluster_name + " (id " + to_string(header.cluster) + ")"});
  out.add({"ttl", std::to_string(header.ttl_ms) + "ms"});
  out.add({"saved", utc_text(header.saved_unix_ms)});
  out.add({"log", "up to slot " + to_string(header.upto) + ", index " + to_string(header.last)});
  out.add({"entries", std::to_string(counts.entries)});
  out.add({"locks", std::to_string(counts.locks)});
  out.add({"singletons", std::to_string(counts.names)});
  out.add({"saved state", show_state_usage(counts)});
  out.add({"sessions", std::to_string(counts.sessions)});
  out.add({"size", std::to_string(header.image_bytes) + " bytes of data"});
  out.add({"checksum", "ok, SHA-256 " + to_hex(header.image_sha256)});
  out.print(std::cout);
  return exit_ok;
}

// -- restore --------------------------------------------------------------------------------------

int run_snapshot_restore(const snapshot_file_args& args) {
  if (args.data_dir.empty())
    return complain("--data-dir is empty: give the voter's new data directory", exit_usage);
  if (const auto checked = storage::check_no_store(args.data_dir); !checked.ok())
    return complain(checked.why, exit_unavailable);
  progress_reporter progress;
  // The cluster id follows from the voter ids, so every restore makes another cluster.
  std::random_device source;
  const auto voter = generator{(std::uint64_t{source()} << 32) | source()}.make_id<voter_id>();
  restore_target target{args.data_dir, voter};
  const auto backup =
    load_backup(args.file, progress, [&target] { return target.make_cell_store(); });
  const auto& file = backup.file;
  const auto counts = backup.state.ask(registry::query_counts{});
  progress.step("preparing the data");
  const auto image = session::first_image(file.image, file.header.ttl_ms, backup.cells);
  if (!image)
    return complain(args.file + " cannot be made the state of a new cluster", exit_failure);
  target.seed({file.header.upto, file.header.last, {}, *image},
              report_as(progress, "writing the store"), file.header.cluster);
  if (args.json) {
    auto report = snapshot_json(args.file, file, counts);
    report["data_dir"] = args.data_dir;
    report["voter"] = to_string(voter);
    print_json(report);
    return exit_ok;
  }
  std::cout << "Restored into " << printable(args.data_dir) << ": "
            << snapshot_summary(file, counts) << ".\nNext steps:\n"
            << "  1. Stop every node of the old cluster that still runs.\n"
            << "  2. Restore the same file for each of the other voters.\n"
            << "  3. Start all voters with 'paxtor node'. They form a cluster with a new id.\n";
  return exit_ok;
}

void add_snapshot_save(CLI::App& parent, command_line& line) {
  const auto [sub, args] = add_query(
    parent, line, "save", "Write a backup of the running cluster to a file", run_snapshot_save);
  sub->add_option("FILE", args->file, "the file to write, or - for stdout")->required();
  add_query_flags(*sub, *args);
  sub->footer(
    R"(The backup holds everything that was acknowledged before the command began, and the cluster
keeps working meanwhile. FILE is replaced atomically, and only its owner can read it. --timeout
limits the wait for each part, not the whole download.

Examples:
  paxtor snapshot save /var/backups/paxtor.snap
  paxtor snapshot save - | gzip > paxtor.snap.gz)");
}

/// Adds a subcommand that reads FILE and needs no cluster.
auto add_snapshot_reader(CLI::App& parent, command_line& line, const char* name, const char* help,
                         int (*run)(const snapshot_file_args&)) {
  auto args = std::make_shared<snapshot_file_args>();
  auto* sub = parent.add_subcommand(name, help);
  sub->add_option("FILE", args->file, "a file that 'paxtor snapshot save' wrote, or - for stdin")
    ->required();
  sub->add_flag("--json", args->json, "print one line of JSON");
  sub->callback([args, run, &line] { line.chosen = [args, run] { return run(*args); }; });
  return std::pair{sub, args};
}

} // namespace

void add_snapshot_command(CLI::App& app, command_line& line) {
  auto* group = app.add_subcommand("snapshot", "Save, inspect or restore a backup of the cluster");
  group->require_subcommand(1);
  group->footer("Example:\n  paxtor snapshot save /var/backups/paxtor.snap");
  add_snapshot_save(*group, line);

  add_snapshot_reader(*group, line, "inspect", "Verify a backup and print what it holds",
                      run_snapshot_inspect)
    .first->footer(
      R"(Needs no cluster and changes nothing. Status 1 if the file is unreadable, truncated
or damaged, or lacks a row of the saved state.

Example:
  paxtor snapshot inspect /var/backups/paxtor.snap)");

  const auto [restore, args] =
    add_snapshot_reader(*group, line, "restore", "Prepare one voter of a new cluster from a backup",
                        run_snapshot_restore);
  restore->add_option("--data-dir", args->data_dir, "the voter's data directory, without a store")
    ->type_name("DIR")
    ->required();
  restore->footer(
    R"(Run it once for each voter, with the same file and as the user that runs the node. Then start
the voters as usual; their names, addresses and number may differ from the old ones. They form a
cluster with a new id, which nodes of the old cluster cannot join. Everything written after the
backup is lost. Stop all nodes of the old cluster first, and never start its voters again.

Example, for the voter a:
  paxtor snapshot restore /var/backups/paxtor.snap --data-dir data/a
  paxtor node --name a --data-dir data/a)");
}

} // namespace paxtor::tools
