/// `paxtor store`: looks into a voter's store, and makes a new cluster of one when a majority is
/// lost for ever. Both work on a data directory that no node uses.

#include <algorithm>
#include <iostream>
#include <memory>
#include <random>
#include <string>
#include <utility>

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/config/data_dir.hpp"
#include "actors/config/option_table.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/storage/durable/sqlite_cell_store.hpp"
#include "libpaxtor/storage/event_store.hpp"
#include "libpaxtor/storage/sqlite_inspect.hpp"
#include "libpaxtor/storage/sqlite_store.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/backup/state_inspection.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;
using storage::inspection;

struct store_args {
  std::string directory;
  std::string name;
  std::string confirmed;
  bool json = false;
};

std::string file_of(const store_args& args) {
  return args.directory + "/" + storage::sqlite_store::file_name;
}

bool has_store(const store_args& args) {
  return ::access(file_of(args).c_str(), F_OK) == 0;
}

int complain_no_store(const store_args& args) {
  return complain("there is no " + file_of(args)
                    + ": no voter keeps its log here (a client node has no store)",
                  exit_unavailable);
}

std::string name_in(const paxos::configuration& voters, voter_id id) {
  for (const auto& who : voters.members)
    if (who.id == id)
      return who.name;
  return {};
}

// -- inspect --------------------------------------------------------------------------------------

json voters_of(const paxos::configuration& voters) {
  auto result = json::array();
  for (const auto& who : voters.members)
    result.push_back({{"name", who.name}, {"id", to_string(who.id)}});
  return result;
}

/// The highest slot that the store knows, in its log or in its snapshot.
slot last_slot_of(const inspection& found) {
  return std::max(found.last, found.snapshot ? found.snapshot->upto : slot{});
}

/// `paxtor snapshot restore` made this store, and its cluster has not formed yet.
bool awaits_first_start(const inspection& found) {
  return found.snapshot && found.snapshot->voters.members.empty();
}

json to_json(const store_args& args, const inspection& found, const state_inspection& state) {
  json out{{"file", file_of(args)},
           {"format", found.format},
           {"voter", nullptr},
           {"cluster", nullptr},
           {"promised", nullptr},
           {"snapshot", nullptr},
           {"state", nullptr},
           {"last_slot", last_slot_of(found).value},
           {"recoverable_slot", found.recoverable.value},
           {"awaits_first_start", awaits_first_start(found)},
           {"stale_parts", found.stale_parts},
           {"file_bytes", found.file_bytes},
           {"wal_bytes", found.log_bytes},
           {"closed", found.closed},
           {"copied", !found.copied.empty()},
           {"condemned", !found.condemned.empty()},
           {"openings", found.openings.number},
           {"dropped_commit", !found.dropped_commit.empty()},
           {"damages", found.damages}};
  if (found.self)
    out["voter"] = to_string(*found.self);
  if (const auto& x = found.formation)
    out["cluster"] = {{"id", to_string(x->cluster)},
                      {"formed", x->formed},
                      {"initial_voters", voters_of(x->voters)}};
  if (found.promised.valid())
    out["promised"] = {{"round", found.promised.round}, {"voter", to_string(found.promised.voter)}};
  out["known_openings"] = json::array();
  for (const auto& one : found.known)
    out["known_openings"].push_back({{"voter", to_string(one.voter)}, {"number", one.last.number}});
  out["log"] = {{"first", found.first.value},
                {"last", found.last.value},
                {"slots", found.slots},
                {"bytes", found.slot_bytes},
                {"truncated_upto", found.truncated_upto.value}};
  if (const auto& x = found.snapshot)
    out["snapshot"] = {{"upto", x->upto.value},
                       {"last_index", x->last.value},
                       {"bytes", found.snapshot_bytes},
                       {"voters", voters_of(x->voters)}};
  if (state.file_bytes > 0)
    out["state"] = {{"rows", state.rows.cells},
                    {"erased_rows", state.rows.erased},
                    {"copied_rows", state.staged_rows.cells},
                    {"last_index", state.marks.merged.value},
                    {"repairing", state.marks.repairing},
                    {"file_bytes", state.file_bytes},
                    {"wal_bytes", state.wal_bytes}};
  return out;
}

std::string list_of(const paxos::configuration& voters) {
  std::string result;
  for (const auto& who : voters.members)
    result += (result.empty() ? "" : ", ") + who.name + "=" + to_string(who.id);
  return result;
}

std::string show_bytes(std::uint64_t bytes) {
  return std::to_string(bytes) + " bytes";
}

void add_state_rows(table& out, const state_inspection& state) {
  if (state.file_bytes == 0) {
    out.add({"state.db", "none"});
    return;
  }
  out.add({"state.db", std::to_string(state.rows.cells) + " rows and "
                         + std::to_string(state.rows.erased) + " erased ones, up to entry "
                         + std::to_string(state.marks.merged.value)});
  out.add({"its size", show_bytes(state.file_bytes) + ", and " + show_bytes(state.wal_bytes)
                         + " in state.db-wal"});
  if (state.marks.copy || state.marks.repairing)
    out.add({state.marks.repairing ? "its repair" : "its catch-up",
             "unfinished, with " + std::to_string(state.staged_rows.cells) + " rows copied"});
}

void print_table(const store_args& args, const inspection& found, const state_inspection& state) {
  table out{{"FIELD", "VALUE"}};
  out.add({"file", file_of(args)});
  out.add({"format", std::to_string(found.format)});
  auto voter = found.self ? to_string(*found.self) : std::string{"-"};
  std::string name;
  if (found.self && found.formation)
    name = name_in(found.formation->voters, *found.self);
  if (found.self && found.snapshot && name.empty())
    name = name_in(found.snapshot->voters, *found.self);
  if (!name.empty())
    voter += " (" + name + ")";
  out.add({"voter", voter});
  const auto& cluster = found.formation;
  out.add({"cluster", cluster ? to_string(cluster->cluster) : "none"});
  if (cluster) {
    out.add({"formed", cluster->formed ? "yes" : "no, it waits for the other initial voters"});
    out.add({"initial voters", list_of(cluster->voters)});
  }
  out.add({"promised", found.promised.valid() ? "round " + std::to_string(found.promised.round)
                                                  + " of voter " + to_string(found.promised.voter)
                                              : std::string{"nothing"}});
  out.add({"last slot", to_string(last_slot_of(found))});
  out.add({"recoverable", "up to slot " + to_string(found.recoverable)});
  out.add({"accepted", found.slots == 0
                         ? std::string{"nothing"}
                         : "slots " + to_string(found.first) + " to " + to_string(found.last) + ", "
                             + std::to_string(found.slots) + " of them, "
                             + show_bytes(found.slot_bytes)});
  out.add({"truncated", found.truncated_upto.valid()
                          ? "up to slot " + to_string(found.truncated_upto)
                          : std::string{"nothing"}});
  if (const auto& x = found.snapshot) {
    out.add({"snapshot", "up to slot " + to_string(x->upto) + ", entry " + to_string(x->last) + ", "
                           + show_bytes(found.snapshot_bytes)});
    out.add(
      {"its voters", awaits_first_start(found)
                       ? "none yet: restored from a backup; start all voters to form a cluster"
                       : list_of(x->voters)});
  } else {
    out.add({"snapshot", "none"});
  }
  out.add({"size", show_bytes(found.file_bytes) + ", and " + show_bytes(found.log_bytes)
                     + " in voter.db-wal"});
  add_state_rows(out, state);
  out.add(
    {"last process", found.closed ? "stopped cleanly" : "was killed, or the machine stopped"});
  out.add({"openings", std::to_string(found.openings.number)});
  if (found.leases.level)
    out.add({"feature level", std::to_string(*found.leases.level)});
  if (!found.dropped_commit.empty())
    out.add({"last commit", found.dropped_commit});
  if (!found.copied.empty())
    out.add({"copy", "yes, so a node refuses to start with it: " + found.copied});
  if (!found.condemned.empty())
    out.add({"restored",
             "it counts as restored, so a node refuses to start with it: " + found.condemned});
  out.print(std::cout);
}

int run_inspect(const store_args& args) {
  const auto visit = actors::visit_data_dir(args.directory);
  if (!visit)
    return complain(visit.error());
  mention_damaged_voters(args.directory);
  if (!has_store(args))
    return complain_no_store(args);
  auto found = storage::inspect(args.directory);
  if (!found.why.empty())
    return complain(found.why, exit_failure);
  const bool is_log_intact = found.damages.empty();
  const auto state = inspect_state(args.directory, found.self.value_or(voter_id{}));
  found.damages.insert(found.damages.end(), state.damages.begin(), state.damages.end());
  if (args.json)
    print_json(to_json(args, found, state));
  else
    print_table(args, found, state);
  for (const auto& what : found.damages)
    complain("damaged: " + what, exit_failure);
  if (found.damages.empty())
    return exit_ok;
  if (is_log_intact)
    return complain(
      "keep the directory. If another voter's saved state is intact, start this node: "
      "it copies that state when it finds the damage. Otherwise see \"No voter has whole state\" "
      "in "
      "docs/operate/recovery.md",
      exit_failure);
  return complain("if a majority of the voters is intact, start this node: it rejoins as a new "
                  "voter, or says what it needs. Otherwise keep "
                    + args.directory + ", and see 'paxtor store force-new-cluster --help'",
                  exit_failure);
}

// -- force-new-cluster ----------------------------------------------------------------------------

/// True if whoever runs this has typed the cluster's id, as it stands in JSON or without quotes.
bool confirmed(const store_args& args, const std::string& id) {
  const auto same = [&id](const std::string& typed) {
    return typed == id || typed == json(id).dump();
  };
  if (!args.confirmed.empty())
    return same(args.confirmed);
  std::cerr << "This makes a new cluster with one voter. Writes that reached only the other\n"
               "voters are lost. Never start a lost voter's data directory again: a majority\n"
               "of them would revive the old cluster, and both clusters would grant the same\n"
               "locks. Keep a copy of "
            << printable(args.directory) << " first.\nTo continue, type the old cluster's id, "
            << id << ": " << std::flush;
  std::string typed;
  std::getline(std::cin, typed);
  return same(typed);
}

/// All that the store still has; what it lacks is a line each.
std::pair<storage::loaded, lease_memory> read_rest(const store_args& args) {
  storage::sqlite_store store{args.directory, {}, storage::sqlite_store::access::salvage};
  auto result = store.load();
  for (const auto& what : store.losses())
    complain("lost: " + what, exit_failure);
  return {std::move(result), store.leases()};
}

int run_force(const store_args& args) {
  const auto fail = [](std::string why) {
    return complain(make_error(errc::cannot_open, std::move(why)));
  };
  mention_damaged_voters(args.directory);
  // Before the lock, which would make the directory.
  if (!has_store(args))
    return fail("there is no " + file_of(args) + ": no voter keeps its log here");
  if (!args.name.empty())
    if (node_options any; !actors::find_option("name")->read(args.name, any).empty())
      return fail("'" + args.name + "' is not a valid node name: correct --name, or leave it out");
  // Held until this returns, so no node runs with it. Nothing is lost before `replace`.
  const auto directory = actors::data_dir::open(args.directory, "paxtor store");
  if (!directory)
    return complain(directory.error());
  std::random_device source;
  const auto voter = generator{(std::uint64_t{source()} << 32) | source()}.make_id<voter_id>();
  const auto [had, leases] = read_rest(args);
  if (!had.outcome.ok())
    return fail(had.outcome.why);
  auto cells = std::make_shared<storage::sqlite_cell_store>(
    args.directory, had.state.self, storage::sqlite_cell_store::access::write);
  const auto now = session::force_new_cluster(had.state, voter, args.name, leases, {cells});
  cells.reset();
  if (!now.why.empty())
    return fail(args.directory + ": " + now.why);
  const auto old = to_string(now.old_cluster);
  if (now.left_out > 0)
    complain("warning: this voter's log has a gap, so its last " + std::to_string(now.left_out)
               + " slots would be lost; another voter's directory may have them",
             0);
  if (!confirmed(args, old))
    return complain("that is not the cluster's id, " + old + ": nothing was changed", exit_failure);
  storage::sqlite_store store{args.directory, voter, storage::sqlite_store::access::adopt};
  // In one transaction: all of it or nothing.
  if (const auto done = store.replace(now.state); !done.ok())
    return fail(done.why);
  // The log goes on, so what has happened is still true.
  storage::event_store::adopt(args.directory, voter);
  const auto cluster = to_string(now.state.formation->cluster);
  const auto& name = now.state.formation->voters.members.front().name;
  const auto upto = now.state.snapshot ? now.state.snapshot->upto : slot{};
  if (args.json) {
    print_json({{"old_cluster", old},
                {"cluster", cluster},
                {"name", name},
                {"voter", to_string(voter)},
                {"upto", upto.value},
                {"applied", now.applied},
                {"left_out", now.left_out}});
    return exit_ok;
  }
  const auto voters = "--voters " + shell_word(name + "=HOST:PORT");
  std::cout << "Cluster " << old << " is now cluster " << cluster << ", and " << printable(name)
            << " is its only voter.\nIt has the log up to slot " << to_string(upto) << ". "
            << now.applied << " slots after the snapshot were taken as committed, and "
            << now.left_out << " after a gap were dropped.\nNext steps:\n"
            << "  1. Stop every node of the old cluster that still runs.\n"
            << "  2. Start this voter. Add the usual --cluster, --ttl and TLS settings, here\n"
            << "     and below:\n"
            << "       paxtor node --name " << shell_word(name) << " " << voters << " --data-dir "
            << shell_word(args.directory) << "\n"
            << "  3. Add each further voter, with an empty data directory:\n"
            << "       paxtor node --name NAME --standby --listen HOST:PORT " << voters
            << " --data-dir DIR\n"
            << "       paxtor members add NAME=HOST:PORT " << voters << "\n"
            << "  4. Put the full list of voters into the settings of every node, this one too,\n"
            << "     and start the other nodes.\n";
  flush_output();
  return exit_ok;
}

} // namespace

void add_store_command(CLI::App& app, command_line& line) {
  auto* sub =
    app.add_subcommand("store", "Inspect a voter's data directory, or recover a cluster from it");
  sub->require_subcommand(1);
  auto args = std::make_shared<store_args>();
  const auto directory = [args](CLI::App& one) {
    one.add_option("DIR", args->directory, "the data directory of a stopped node")->required();
    one.add_flag("--json", args->json, "print one line of JSON");
  };
  auto* look = sub->add_subcommand("inspect", "Print what a store holds, and verify its checksums");
  directory(*look);
  look->footer(
    R"(Changes nothing, and also reads the last writes of a crashed voter from voter.db-wal.
Use it instead of the sqlite3 shell, which rewrites the files of a crashed voter even if you only
query. Status 1 if anything is damaged; stderr then has one line for each damaged row of
voter.db, and for the first one of state.db.

Example:
  paxtor store inspect data/a)");
  look->callback([args, &line] { line.chosen = [args] { return run_inspect(*args); }; });
  auto* force = sub->add_subcommand("force-new-cluster",
                                    "Make a new cluster from one voter after the majority is lost");
  directory(*force);
  force->add_option("--name", args->name, "the node's name, if the store does not record it");
  force->add_option("--yes-i-lose-data", args->confirmed, "the old cluster's id; skips the prompt")
    ->type_name("CLUSTER");
  force->footer(
    R"(Use it only if a majority of the voters' data directories is lost for good. Stop all nodes,
and choose the remaining directory with the highest "recoverable" in 'paxtor store inspect'. If
no directory is left, use 'paxtor snapshot restore'.

It can lose data: writes that reached only the lost voters are gone, and writes that this voter
had accepted count as committed even if they never were. The new cluster has a new id, so nodes
of the old one cannot join it. Never start the old voters' directories again. The command prints
the next steps: start this voter alone, then add the others with --standby and 'members add'.

Example:
  paxtor store force-new-cluster data/a
  paxtor node --name a --voters a=127.0.0.1:4801 --data-dir data/a)");
  force->callback([args, &line] { line.chosen = [args] { return run_force(*args); }; });
}

} // namespace paxtor::tools
