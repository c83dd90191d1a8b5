/// `paxtor snapshot`: saves a backup of a running cluster, checks one, and restores one.

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <ctime>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "actors/client/call.hpp"
#include "actors/config/data_dir.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/session/voter/backup.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/storage/seeded_store.hpp"
#include "libpaxtor/storage/snapshot_file.hpp"
#include "libpaxtor/storage/sqlite_cell_store.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/backup_file.hpp"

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

/// Throws a `failure`.
registry::backup_part fetch_backup_part(client& node, const registry::backup_cursor& cursor,
                                        std::chrono::milliseconds patience) {
  const auto request =
    detail::make_call(registry::query{registry::query_counts{0, cursor}}, patience);
  const auto send = [api = node.api(), request](caf::event_based_actor* self) {
    return detail::call_sender::send(api, self, request);
  };
  auto part = await<registry::backup_part>(node.system(), patience + std::chrono::seconds{1}, send);
  if (part)
    return std::move(*part);
  // An older leader answers with the counts. An older voter that relays may drop the cursor.
  if (code_of(part.error()) == errc::invalid)
    throw failure{"the voters run a version of paxtor without 'snapshot save': upgrade all "
                  "voters first. Nothing was saved",
                  exit_failure};
  throw failure{describe(part.error()) + ". Nothing was saved", status_of(part.error())};
}

/// `patience` applies to each part. Throws a `failure`.
session::backup_download download_backup(client& node, std::chrono::milliseconds patience,
                                         progress_reporter& progress,
                                         const storage::page_handler& on_page) {
  constexpr unsigned max_restarts = 20;
  constexpr std::chrono::milliseconds restart_pause{200};
  constexpr std::chrono::minutes longest_wait{1};
  // Parts shrink on a slow link, so that this node's own lease renewals get through.
  constexpr std::chrono::milliseconds slow_part{200};
  constexpr std::uint64_t min_part_bytes = 8U << 10;
  auto part_bytes = min_part_bytes;
  session::backup_download download;
  auto served_at = std::chrono::steady_clock::now();
  while (!download.complete()) {
    const auto cursor = download.cursor(part_bytes);
    if (cursor.cells)
      progress.step("downloading the saved state", download.rows(),
                    std::max(download.rows(), download.total_rows()));
    else if (cursor.next.valid())
      progress.step("downloading the log", download.slots(),
                    download.slots() + download.slots_missing());
    else
      progress.step("downloading the snapshot", cursor.offset, download.snapshot_bytes());

    const auto restarts = download.restarts();
    const auto asked_at = std::chrono::steady_clock::now();
    download.add(fetch_backup_part(node, cursor, patience));
    const bool slow = std::chrono::steady_clock::now() - asked_at > slow_part;
    part_bytes = std::clamp(slow ? part_bytes / 2 : part_bytes * 2, min_part_bytes,
                            session::max_backup_part_bytes);
    if (const auto page = download.take_page())
      on_page(*page);
    if (!download.waits())
      served_at = std::chrono::steady_clock::now();
    else if (asked_at - served_at > std::max<std::chrono::milliseconds>(patience, longest_wait))
      throw failure{"the leader does not finish the snapshot that this backup needs: check its "
                    "disk. Nothing was saved",
                    exit_unavailable};

    if (download.restarts() > max_restarts)
      throw failure{"the download had to start over " + std::to_string(download.restarts())
                      + " times: the leader keeps changing, or the cluster writes faster than this "
                        "link reads. Nothing was saved; try again closer to the voters",
                    exit_failure};
    if (download.restarts() > restarts || download.waits())
      std::this_thread::sleep_for(restart_pause);
  }
  return download;
}

/// Downloads, leaves, and then replays the log. Throws a `failure`.
snapshot_file fetch_snapshot_file(std::unique_ptr<client> node, std::chrono::milliseconds patience,
                                  progress_reporter& progress, storage::snapshot_writer& out) {
  storage::snapshot_header header;
  header.cluster_name = node->options().cluster;
  header.cluster = cluster_id{node->api().status().cluster_id};
  header.ttl_ms = static_cast<std::uint64_t>(node->options().ttl.count());
  header.saved_unix_ms = static_cast<std::uint64_t>(now().time_since_epoch().count());
  const auto download =
    download_backup(*node, patience, progress, [&](const registry::cell_page& page) {
      if (const auto written = out.add_page(header, page); !written.ok())
        throw failure{written.why, exit_unavailable};
    });
  node.reset();

  progress.step("loading the snapshot");
  const auto state = download.replay_all(
    [&](std::uint64_t done) { progress.step("replaying the log", done, download.slots()); });
  if (!state)
    throw failure{state.why(), exit_failure};
  header.upto = state->upto;
  header.last = state->last;
  return storage::make_snapshot_file(std::move(header), state->image);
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

/// Holds back signals in this thread while it lives, so that Ctrl-C leaves no temporary file.
class deferred_signals {
public:
  deferred_signals() {
    sigset_t ending;
    sigemptyset(&ending);
    for (const int number : {SIGHUP, SIGINT, SIGTERM, SIGXFSZ})
      sigaddset(&ending, number);
    pthread_sigmask(SIG_BLOCK, &ending, &before_);
  }
  ~deferred_signals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  deferred_signals(const deferred_signals&) = delete;
  deferred_signals& operator=(const deferred_signals&) = delete;

private:
  sigset_t before_{};
};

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
  auto file = fetch_snapshot_file(std::move(node), patience, progress, out);
  // An earlier backup is replaced only by one that is known to load.
  progress.step("checking the data");
  const auto counts = count_backup(args.file, file.image);
  {
    std::optional<deferred_signals> until_written;
    if (!to_stdout) // The reader of a pipe may take any time.
      until_written.emplace();
    if (const auto written = out.finish(file, report_as(progress, "writing the file"));
        !written.ok())
      return complain(written.why, exit_unavailable);
  }
  if (counts.level >= registry::backup_time_level)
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

/// The data directory of a restore. It is made when it is first needed, so a wrong file leaves
/// none. Its cell store is removed again unless the restore succeeds.
class restore_target {
public:
  explicit restore_target(std::string path) : path_(std::move(path)) {}
  restore_target(const restore_target&) = delete;
  restore_target& operator=(const restore_target&) = delete;

  ~restore_target() {
    std::error_code ignored;
    if (lock_ && !done_)
      for (const char* suffix : {"", "-wal", "-shm"})
        std::filesystem::remove(path_ + "/" + storage::sqlite_cell_store::file_name + suffix,
                                ignored);
  }

  /// Throws a `failure`.
  void lock() {
    if (lock_)
      return;
    auto opened = actors::data_dir::open(path_, "paxtor snapshot restore");
    if (!opened)
      throw failure{opened.error()};
    if (const auto checked = storage::check_no_store(path_); !checked.ok())
      throw failure{checked.why, exit_unavailable};
    lock_ = std::move(*opened);
  }
  void keep() { done_ = true; }

private:
  std::string path_;
  std::unique_ptr<actors::data_dir> lock_;
  bool done_ = false;
};

int run_snapshot_restore(const snapshot_file_args& args) {
  if (args.data_dir.empty())
    return complain("--data-dir is empty: give the voter's new data directory", exit_usage);
  if (const auto checked = storage::check_no_store(args.data_dir); !checked.ok())
    return complain(checked.why, exit_unavailable);
  progress_reporter progress;
  // The cluster id follows from the voter ids, so every restore makes another cluster.
  std::random_device source;
  const auto voter = generator{(std::uint64_t{source()} << 32) | source()}.make_id<voter_id>();
  restore_target target{args.data_dir};
  const auto backup = load_backup(args.file, progress, [&] {
    target.lock();
    return std::make_shared<storage::sqlite_cell_store>(args.data_dir, voter,
                                                        storage::sqlite_cell_store::access::write);
  });
  const auto& file = backup.file;
  const auto counts = backup.state.ask(registry::query_counts{});
  progress.step("preparing the data");
  const auto image = session::first_image(file.image, file.header.ttl_ms, backup.cells);
  if (!image)
    return complain(args.file + " cannot be made the state of a new cluster", exit_failure);
  const paxos::write_snapshot seed{file.header.upto, file.header.last, {}, *image};

  target.lock();
  const auto created = storage::create_seeded_store(args.data_dir, voter, seed,
                                                    report_as(progress, "writing the store"));
  if (!created.ok())
    return complain(created.why, exit_unavailable);
  target.keep();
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
or damaged.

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
