/// `paxtor state`: shows, erases, exports and imports the saved state of singletons and locks.

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include <CLI/CLI.hpp>

#include <paxtor/admin.hpp>

#include "actors/client/call.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/literal_words.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/archive_commands.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/archive/output_spool.hpp"
#include "tools/state/export/state_census.hpp"
#include "tools/state/export/state_digests.hpp"
#include "tools/state/export/state_file.hpp"
#include "tools/state/export/state_rows.hpp"
#include "tools/state/export/state_source.hpp"
#include "tools/state/import/state_holds.hpp"
#include "tools/state/import/state_import.hpp"
#include "tools/state/import/state_reader.hpp"
#include "tools/state/sql_file.hpp"

namespace paxtor::tools {

namespace {

struct state_args : query_args {
  std::optional<std::string> key;
  std::optional<std::string> prefix;
  bool only_locks = false;
  bool only_singletons = false;
  std::optional<std::string> from;
  std::optional<std::string> at;
  bool force = false;
  // get
  std::optional<std::string> map;
  // list
  std::optional<std::string> type;
  std::optional<std::string> tag;
  bool warnings = false;
  bool overdue = false;
  bool no_host = false;
  bool values = false;
  std::size_t largest = 0;
  // erase
  std::optional<std::uint64_t> if_version;
  // export
  std::vector<std::string> keys;
  std::optional<std::string> keys_file;
  bool skip_damaged = false;
  // import
  std::string file;
  bool overwrite = false;
  bool skip_existing = false;
  bool dry_run = false;
  bool restart = false;
  // quota
  std::optional<std::string> size;
};

std::vector<state_kind> chosen_kinds(const state_args& args) {
  if (args.only_locks || args.only_singletons)
    return {args.only_locks ? state_kind::lock : state_kind::singleton};
  return {state_kind::singleton, state_kind::lock};
}

list_options filter_of(const state_args& args) {
  return {.prefix = args.prefix.value_or(""),
          .type = args.type.value_or(""),
          .tag = args.tag.value_or(""),
          .warnings = args.warnings,
          .values = args.values};
}

bool reads_archive(const state_args& args) {
  return args.from && (args.at || is_sql_file(*args.from, sql_file_kind::archive));
}

template <auto Command>
int spooled_for_archive(const state_args& args, std::chrono::milliseconds patience) {
  const auto run = [&] { return Command(args, patience); };
  return reads_archive(args) ? with_spooled_output(run) : run();
}

state_source open_source(const state_args& args, std::chrono::milliseconds patience) {
  if (args.prefix && !is_utf8(*args.prefix))
    throw failure{"the prefix is not UTF-8", exit_usage};
  if (!args.from)
    return {args.given, patience};
  if (reads_archive(args))
    return {*args.from, args.at.value_or("latest")};
  progress_reporter progress;
  return {*args.from, args.skip_damaged, progress};
}

/// The states of the chosen kinds under this key. THROWS: a `failure` if there is none.
std::vector<stored_state> states_of_key(state_source& source, const state_args& args,
                                        const key& name) {
  std::vector<stored_state> found;
  for (const auto kind : chosen_kinds(args))
    if (auto state = source.get(kind, name))
      found.push_back(std::move(*state));
  if (found.empty() && !args.from && !args.only_locks)
    refuse_twin(source.node(), name, source.patience());
  if (found.empty())
    throw failure{name.text() + " has no saved state", exit_failure};
  return found;
}

/// THROWS: a `failure` unless exactly one of the chosen kinds has a state under this key.
stored_state only_state(state_source& source, const state_args& args, const key& name) {
  auto found = states_of_key(source, args, name);
  if (found.size() > 1)
    throw failure{"both the singleton and the lock " + name.text()
                    + " have a saved state: add --singleton or --lock",
                  exit_usage};
  return std::move(found.front());
}

// -- get and list ---------------------------------------------------------------------------------

int run_state_get(const state_args& args, std::chrono::milliseconds patience) {
  const auto name = typed_key(*args.key);
  auto source = open_source(args, patience);
  const auto state = only_state(source, args, name);
  if (args.map) {
    const auto whole = source.with_all_parts(state).value_or(stored_state{});
    for (const auto& row : rows_of_map(whole, *args.map))
      std::cout << json_line(row) << '\n';
    flush_output();
    return exit_ok;
  }
  const nlohmann::json shown = state;
  if (state.parts.contains(std::string{registry::value_part}) && !shown.contains("value"))
    return complain("the value is not valid CBOR; 'paxtor state export' shows its bytes",
                    exit_failure);
  print_json(args.given.json ? shown : shown.value("value", nlohmann::json{}));
  return exit_ok;
}

void print_states(const std::vector<stored_state>& states, const state_args& args) {
  std::vector<std::string> headings{"KIND",  "KEY",   "TYPE",    ">SIZE",
                                    "SAVED", "ALARM", "PROBLEM", "TAG"};
  if (args.values)
    headings.emplace_back("VALUE");
  table out{std::move(headings)};
  for (const auto& state : states) {
    if (args.given.json) {
      std::cout << json_line(state) << '\n';
      continue;
    }
    std::vector<std::string> cells(
      {to_string(state.kind), state.key, show(state.type), show_size(state.bytes),
       state.at ? show_time(*state.at) : "-", first_alarm(state) ? show_alarm(state) : "-",
       show(state.problem.empty() ? warning_of(state) : state.problem), show(state.tag)});
    if (args.values)
      cells.push_back(state.value);
    out.add(std::move(cells));
  }
  if (!out.empty())
    out.print(std::cout);
  flush_output();
}

int run_state_list(const state_args& args, std::chrono::milliseconds patience) {
  auto source = open_source(args, patience);
  // Rows go out a page at a time, so a million states need little memory.
  std::vector<stored_state> rows;
  bool found = false;
  const auto take = [&](const std::vector<stored_state>& page) {
    for (const auto& state : page)
      if ((!args.overdue || (!state.stopped && is_overdue(first_alarm(state))))
          && (!args.no_host || !state.problem.empty())) {
        rows.push_back(state);
        if (!args.given.json)
          rows.back().value = shortened(state.value);
      }
    found = found || !rows.empty();
    if (args.largest > 0) {
      std::ranges::stable_sort(rows, std::greater{}, &stored_state::bytes);
      rows.resize(std::min(rows.size(), args.largest));
    } else if (args.given.json || rows.size() >= registry::max_listed) {
      print_states(std::exchange(rows, {}), args);
    }
    return std::cout.good();
  };
  for (const auto kind : chosen_kinds(args))
    source.for_each_page(kind, filter_of(args), false, take);
  print_states(rows, args);
  if (!found && !args.given.json)
    mention(args.overdue || args.no_host || args.warnings ? "no singleton has this problem"
                                                          : "no saved state found");
  return exit_ok;
}

// -- erase ----------------------------------------------------------------------------------------

auto send_erase(client& node, auto&& self, const detail::call& erase, bool forces) {
  auto body = *erase.body;
  if (forces)
    body.on_risk = [name = body.erases.value_or(term{})](const std::string& why) {
      complain("warning: the latest durable messages to " + name.text() + " may run again, because "
                 + why + "; see paxtor messages --to",
               exit_ok);
    };
  return detail::call_sender::send(node.api(), self,
                                   {std::make_shared<const detail::call_body>(std::move(body))});
}

/// Stops the singleton, and waits until its instance has ended: that erases the state.
void stop_and_erase(client& node, const key& name, bool forces,
                    std::chrono::milliseconds patience) {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  const auto ordered = ask_cluster<control_report>(node, patience, [&](auto* self) {
    return send_erase(node, self, detail::erase_singleton_call(name, {.deadline = patience}),
                      forces);
  });
  progress_reporter progress;
  progress.step("waiting for the instance to end");
  for (auto current = ordered.singleton;
       current && current->session != 0 && current->token == ordered.singleton->token;) {
    if (std::chrono::steady_clock::now() >= deadline)
      throw failure{"the singleton " + name.text()
                      + " has not ended yet; its state is erased when it does: see paxtor why",
                    exit_timed_out};
    std::this_thread::sleep_for(std::chrono::milliseconds{20});
    current = ask_cluster<lock_report>(node, patience, [&](auto* self) {
                return node.api().why(self, name, {.deadline = patience});
              }).singleton;
  }
}

int erase_one_state(const state_args& args, std::chrono::milliseconds patience) {
  const auto name = typed_key(*args.key);
  state_source source{args.given, patience};
  auto& node = source.node();
  const auto state = only_state(source, args, name);
  if (state.kind == state_kind::singleton && !args.if_version)
    stop_and_erase(node, name, args.force, patience);
  else
    (void)ask_cluster<save_report>(node, patience, [&](auto* self) {
      return send_erase(node, self,
                        detail::erase_state_call(
                          state.kind, name, {.if_version = args.if_version, .deadline = patience}),
                        args.force);
    });
  if (args.given.json)
    print_json({{"erased", 1}, {"kept", 0}});
  else
    std::cout << "Erased the state of the " << to_string(state.kind) << ' ' << printable(state.key)
              << ".\n";
  return exit_ok;
}

int erase_states_by_prefix(const state_args& args, std::chrono::milliseconds patience) {
  auto source = open_source(args, patience);
  const auto erase = [&](caf::scoped_actor& self, const stored_state& state) {
    return send_erase(source.node(), self,
                      detail::erase_state_call(state.kind, nlohmann::json::parse(state.key),
                                               {.if_version = state.version, .deadline = patience}),
                      args.force);
  };
  std::uint64_t erased = 0;
  std::uint64_t kept = 0;
  progress_reporter progress;
  progress.step("erasing");
  const auto take = [&](const std::vector<stored_state>& page) {
    for (const auto& answer : ask_all<save_report>(source.node(), page, erase)) {
      if (answer)
        ++erased;
      else if (const auto code = code_of(answer.error());
               code == errc::busy || code == errc::conflict)
        ++kept;
      else
        throw failure{describe(answer.error()) + ". Some states may have been erased",
                      status_of(answer.error())};
    }
    return true;
  };
  for (const auto kind : chosen_kinds(args))
    source.for_each_page(kind, filter_of(args), false, take);
  if (args.given.json)
    print_json({{"erased", erased}, {"kept", kept}});
  else
    std::cout << "States erased: " << erased << ".\n";
  flush_output();
  if (kept > 0)
    return complain("states that are in use or have messages, and were kept: "
                      + std::to_string(kept) + "; erase each by its key",
                    exit_busy);
  return exit_ok;
}

int run_state_erase(const state_args& args, std::chrono::milliseconds patience) {
  if (args.key)
    return erase_one_state(args, patience);
  if (args.prefix.value_or("").empty())
    return complain("give a KEY, or a --prefix that is not empty", exit_usage);
  return erase_states_by_prefix(args, patience);
}

// -- export and import ----------------------------------------------------------------------------

void print_export(state_source& source, const stored_state& first_page, digest_writer& digests) {
  if (first_page.schema == registry::unfinished_import_schema) {
    source.leave_out_hidden(first_page);
  } else if (first_page.version == 0) {
    mention("the " + to_string(first_page.kind) + " " + first_page.key
            + " had no state then, so an import erases it");
    std::cout << export_line(first_page) << '\n';
    digests.add(first_page);
  } else if (const auto state = source.with_all_parts(first_page)) {
    std::cout << export_line(*state) << '\n';
    digests.add(*state);
  }
}

/// Call it before the last line, so that an import refuses the file too.
void refuse_hidden_keys(const state_source& source, const state_args& args) {
  if (source.has_left_out_hidden() && !args.skip_damaged)
    throw failure{"the export lacks the keys of an import that has not finished. Let that end, or "
                  "run it again, and export afterwards. To do without these keys, add "
                  "--skip-damaged",
                  exit_failure};
}

/// Those of --key and --keys, each once.
std::vector<key> keys_to_export(const state_args& args) {
  auto words = args.keys;
  if (args.keys_file) {
    std::ifstream file;
    if (*args.keys_file != "-")
      file.open(*args.keys_file);
    auto& input = *args.keys_file != "-" ? file : std::cin;
    constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";
    for (std::string text; std::getline(input, text);) {
      text.erase(0, text.starts_with(byte_order_mark) ? byte_order_mark.size() : 0);
      if (!trimmed(text).empty())
        words.emplace_back(trimmed(text));
    }
    if (!input.eof())
      throw failure{"cannot read " + *args.keys_file + ": " + std::strerror(errno),
                    exit_unavailable};
  }
  if (words.empty())
    throw failure{"--keys got no key: give one on each line", exit_failure};
  std::vector<key> names;
  std::set<std::string> seen;
  for (const auto& word : words)
    if (auto name = typed_key(word); seen.insert(name.text()).second)
      names.push_back(std::move(name));
  return names;
}

int export_named_keys(const state_args& args, std::chrono::milliseconds patience) {
  const auto names = keys_to_export(args);
  auto source = open_source(args, patience);
  const auto first_line = first_export_line(source.time_of_moment(), !args.from);
  digest_writer digests;
  std::set<std::string> exported_locks;
  for (const auto& name : names) {
    std::vector<stored_state> states;
    for (const auto kind : chosen_kinds(args)) {
      if (auto state = source.get(kind, name))
        states.push_back(std::move(*state));
      else if (auto erasure = source.erasure_of(kind, name))
        states.push_back(std::move(*erasure));
    }
    // Before the last line, so that an import behind a pipe fails too.
    if (states.empty() && !args.from && !args.only_locks)
      refuse_twin(source.node(), name, patience);
    if (states.empty())
      throw failure{name.text() + " has no saved state"
                      + (source.time_of_moment() ? " at any moment of the archive: check the key. "
                                                   "If it is newer, use 'paxtor state erase'"
                                                 : ""),
                    exit_failure};
    // An undo must not take a healthy namesake along. Elsewhere, scripts rely on --key taking both.
    if (states.size() > 1 && (args.keys_file || source.time_of_moment()))
      throw failure{name.text()
                      + " is the key of both a singleton and a lock: add --singleton or "
                        "--lock, also to the command that lists the keys",
                    exit_usage};
    if (&name == &names.front())
      std::cout << first_line << '\n';
    // Two spellings may have found the one state of a lock.
    for (const auto& state : states)
      if (state.kind != state_kind::lock || exported_locks.insert(state.key).second)
        print_export(source, state, digests);
  }
  refuse_hidden_keys(source, args);
  std::cout << last_export_line(digests) << '\n';
  flush_output();
  return exit_ok;
}

int run_state_export(const state_args& args, std::chrono::milliseconds patience) {
  if (!args.keys.empty() || args.keys_file)
    return export_named_keys(args, patience);
  auto source = open_source(args, patience);
  progress_reporter progress;
  const bool is_live = !args.from && (args.skip_damaged || !source.copy_cluster(progress));
  // With a prefix or one kind, the share of the work is unknown.
  const bool is_whole = !args.prefix && chosen_kinds(args).size() > 1;
  state_census census{source};
  const auto total = is_whole ? census.total_bytes() : 0;
  std::uint64_t done = 0;
  digest_writer digests;
  std::cout << first_export_line(source.time_of_moment(), is_live) << '\n';
  const auto take = [&](const std::vector<stored_state>& page) {
    for (const auto& state : page) {
      print_export(source, state, digests);
      done += state.bytes;
      if (is_whole)
        census.add(state);
    }
    progress.step("exporting", done, done < total ? total : 0);
    return flush_output().empty();
  };
  for (const auto kind : chosen_kinds(args))
    source.for_each_page(kind, filter_of(args), true, take);
  refuse_hidden_keys(source, args);
  // Before the last line, so that an import refuses an export that lacks a key. A snapshot file or
  // an archive notices a lost key by itself.
  if (!args.skip_damaged && flush_output().empty()
      && (is_whole || is_live || source.is_directory())) {
    if (!is_whole)
      census.add_all(progress);
    census.check(progress);
  }
  std::cout << last_export_line(digests) << '\n';
  flush_output();
  if (done == 0 && args.prefix)
    mention("no saved state has the prefix '" + *args.prefix + "'; to export one key, use --key");
  else if (done == 0)
    mention("no saved state found");
  return exit_ok;
}

void read_import_file(const std::string& file, state_spool& spool, digest_checker& digests,
                      progress_reporter& progress) {
  const auto report = [&progress](std::uint64_t total) {
    return
      [&progress, total](std::uint64_t done) { progress.step("checking the file", done, total); };
  };
  if (file == "-") {
    read_export(std::cin, "stdin", spool, digests, report(0));
    return;
  }
  if (std::error_code ignored; std::filesystem::is_directory(file, ignored))
    throw failure{file + " is a directory: give a file that 'paxtor state export' wrote",
                  exit_unavailable};
  std::ifstream input{file, std::ios::binary};
  if (!input)
    throw failure{"cannot read " + file + ": " + std::strerror(errno), exit_unavailable};
  std::error_code no_size;
  const auto size = std::filesystem::file_size(file, no_size);
  read_export(input, file, spool, digests, report(no_size ? 0 : size));
}

/// A dry run goes on, because its differences and warnings show what to correct.
void refuse_risky_import(const change_preview& preview, bool is_dry_run) {
  const auto objection =
    preview.objection("import its sender and its receiver from an export of one point in time");
  if (objection.empty())
    return;
  if (!is_dry_run)
    throw failure{objection + ". Nothing was imported", exit_failure};
  complain("the import would be refused, because " + objection, exit_ok);
}

int run_state_import(const state_args& args, std::chrono::milliseconds patience) {
  progress_reporter progress;
  state_spool spool;
  digest_checker digests;
  read_import_file(args.file, spool, digests, progress);
  progress.step("joining the cluster");
  state_source target{args.given, patience};
  auto choice = args.overwrite ? on_difference::overwrite : on_difference::refuse;
  if (args.overwrite && args.force)
    choice = on_difference::force;
  if (args.skip_existing)
    choice = on_difference::skip;
  // A hold gives its key a record, which would then count as a singleton that exists.
  if (!args.force)
    check_no_new_twins(target, spool, progress);
  state_holds holds{target.node(), patience};
  if (args.restart) {
    const auto singletons = holds_for(spool);
    progress.step("waiting for the instances to end");
    if (!args.dry_run)
      holds.take(singletons, "Nothing was imported");
  }
  change_preview preview{now(), args.dry_run};
  const auto plan = plan_import(target, spool, digests, choice, args.restart, preview, progress);
  preview.print_warnings();
  // An interrupted run has passed this check, and its hidden singletons wait for this one.
  if (!args.force && plan.hidden == 0)
    refuse_risky_import(preview, args.dry_run);
  if (preview.replaces_singleton())
    mention(
      "note: calls and durable messages that a replaced singleton has handled since the export "
      "lose their effect on it. Other keys and the outside world keep theirs");
  if (plan.was_saved)
    mention("an earlier run has saved all states of this file, so this one only releases those "
            "that are still hidden");
  if (!args.dry_run)
    carry_out_import(target, spool, plan, progress);
  holds.release();
  if (args.given.json)
    preview.print_object({{"created", plan.created},
                          {"replaced", plan.replaced},
                          {"unchanged", plan.unchanged},
                          {"skipped", plan.skipped},
                          {"dry_run", args.dry_run}});
  else
    preview.print_text((args.dry_run ? "Would import: " : "Imported: ")
                       + std::to_string(plan.created) + " created, " + std::to_string(plan.replaced)
                       + " replaced, " + std::to_string(plan.unchanged) + " unchanged, "
                       + std::to_string(plan.skipped) + " skipped.");
  return exit_ok;
}

// -- quota ----------------------------------------------------------------------------------------

int run_state_quota(const state_args& args, std::chrono::milliseconds patience) {
  std::optional<std::uint64_t> wanted;
  if (args.size) {
    const auto bytes = parse_bytes(*args.size);
    if (!bytes)
      return complain(bytes.why(), exit_usage);
    wanted = *bytes;
  }
  state_source source{args.given, patience};
  const auto set_quota = [&](caf::event_based_actor* self) {
    return admin{source.node().api()}.set_state_quota(self, *wanted, {.deadline = patience});
  };
  const auto counts =
    wanted ? ask_cluster<cluster_counts>(source.node(), patience, set_quota) : source.counts();
  if (args.given.json)
    print_json({{"states", counts.states},
                {"state_bytes", counts.state_bytes},
                {"state_quota", counts.state_quota}});
  else
    std::cout << "Saved state: " << show_state_usage(counts) << ".\n";
  flush_output();
  if (counts.state_bytes > counts.state_quota)
    mention("the saved state is above the quota: no state can grow until enough is erased");
  return exit_ok;
}

// -- the command line -----------------------------------------------------------------------------

void add_kind_flags(CLI::App& sub, state_args& args) {
  auto* singletons = sub.add_flag("--singleton", args.only_singletons, "only singletons' state");
  sub.add_flag("--lock", args.only_locks, "only locks' state")->excludes(singletons);
}

void add_source_flags(CLI::App& sub, state_args& args) {
  add_kind_flags(sub, args);
  add_optional_word(sub, "--from", args.from,
                    "read an archive, a snapshot file or a stopped voter's data directory")
    ->type_name("PATH");
  add_optional_word(sub, "--at", args.at, std::string{"the archive's time, "} + archive_time_help)
    ->type_name("TIME")
    ->needs("--from");
  add_query_flags(sub, args);
}

constexpr const char* state_prefix_help =
  "only keys with this prefix: cart matches cart/7 and [\"cart\",7]";

void add_state_readers(CLI::App& group, command_line& line) {
  {
    const auto [sub, args] =
      add_query(group, line, "get", "Print the saved value of a key; status 1 if it has none",
                spooled_for_archive<run_state_get>);
    add_optional_word(*sub, "KEY", args->key, typed_help)->required();
    add_optional_word(*sub, "--map", args->map,
                      "print the rows of this map instead, one on each line")
      ->type_name("NAME");
    add_source_flags(*sub, *args);
    sub->footer("It does not start the singleton. --json adds the version, size and alarm.\n\n"
                "Example:\n  paxtor state get alice");
  }
  {
    const auto [sub, args] =
      add_query(group, line, "list", "List the saved states, with their sizes and alarms",
                spooled_for_archive<run_state_list>);
    add_optional_word(*sub, "PREFIX", args->prefix, state_prefix_help);
    add_optional_word(*sub, "--type", args->type, "only singletons of this type")
      ->type_name("TYPE");
    add_optional_word(*sub, "--tag", args->tag, "only singletons with this tag")->type_name("TAG");
    sub->add_flag("--warnings", args->warnings,
                  "only keys near their size limit, or with a stuck message");
    sub->add_flag("--overdue", args->overdue, "only singletons whose alarm is overdue");
    sub->add_flag("--no-host", args->no_host, "only singletons that no node can run");
    sub->add_flag("--values", args->values,
                  "also print each value; only --json has long ones whole");
    sub->add_option("--largest", args->largest, "only the N largest states")
      ->type_name("N")
      ->check(CLI::Range(1, 10'000));
    add_source_flags(*sub, *args);
    sub->footer("Example:\n  paxtor state list --largest 10");
  }
  {
    const auto [sub, args] =
      add_query(group, line, "export", "Write the saved states to stdout, as JSON lines",
                spooled_for_archive<run_state_export>);
    auto* prefix = add_optional_word(*sub, "PREFIX", args->prefix, state_prefix_help);
    sub->add_option("--key", args->keys, "only this key, repeatable; status 1 if it has no state")
      ->type_name("KEY")
      ->allow_extra_args(false)
      ->excludes(prefix);
    add_optional_word(*sub, "--keys", args->keys_file, "the same for each line of FILE; - is stdin")
      ->type_name("FILE")
      ->excludes(prefix);
    add_source_flags(*sub, *args);
    sub->add_flag("--skip-damaged", args->skip_damaged,
                  "succeed without the keys that are lost, or hidden by an unfinished import");
    sub->remove_option(sub->get_option("--json"));
    sub->footer(
      R"(All states are of one moment, for which a running cluster is first copied to TMPDIR.
With --key, --keys or --skip-damaged, or if you are no operator, its keys are read one by one.
If you edit the export, keep its last line: with it, an import notices that a state has changed
meanwhile. From an archive, a named key that had no state then is exported as erased.

Example:
  paxtor state export --from nightly.snap > states.jsonl)");
  }
}

void add_state_writers(CLI::App& group, command_line& line) {
  {
    const auto [sub, args] = add_query(
      group, line, "import", "Save the states of a file that 'export' wrote", run_state_import);
    sub->add_option("FILE", args->file, "JSON lines, indented or as one array; - reads stdin")
      ->required();
    auto* overwrite =
      sub->add_flag("--overwrite", args->overwrite, "replace states that differ from the file's");
    sub->add_flag("--force", args->force,
                  "accept all risks: for messages and spellings, of rounding, of an edited file");
    sub->add_flag("--restart", args->restart,
                  "end the file's singletons, and let their callers wait until it is imported");
    sub->add_flag("--skip-existing", args->skip_existing, "keep states that differ from the file's")
      ->excludes(overwrite);
    sub->add_flag("--dry-run", args->dry_run,
                  "check everything, show the differences, and change nothing");
    add_query_flags(*sub, *args);
    sub->footer(
      R"(It first checks the whole file, and changes nothing if a line is wrong, a key has another
state or an owner, or the quota has no room. Without --force, it also refuses if a durable
message could take effect twice or not at all, if a large integer looks rounded, if the cluster
has another spelling of a new key, or if the export was edited and a state has changed since. No
imported alarm or message starts a singleton before all states are saved. Finish an import that
was interrupted by running it again.
A large import needs about as much room in TMPDIR (or /tmp) as the file has.

Example:
  paxtor state export --key bob --from old.snap | paxtor state import - --overwrite --restart)");
  }
  {
    const auto [sub, args] = add_query(
      group, line, "erase", "Erase the saved state of a key, with its alarm", run_state_erase);
    args->timeout = "60s";
    auto* one_key = add_optional_word(*sub, "KEY", args->key, typed_help);
    add_optional_word(*sub, "--prefix", args->prefix,
                      "erase all keys with this prefix that have no owner")
      ->type_name("TEXT")
      ->excludes(one_key);
    sub->add_option("--if-version", args->if_version, "only if it has this version, and no owner")
      ->type_name("N")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1} << 62U))
      ->needs(one_key);
    sub->add_flag("--force", args->force, "even if a durable message is lost, or may run again");
    add_kind_flags(*sub, *args);
    add_query_flags(*sub, *args);
    sub->footer(
      R"(A singleton that runs is stopped first, and its next message starts it with an empty state.
The state of a lock that is held is not erased (status 77). Nor is a singleton's, if its instance
does not end in time, the sender of a durable message does not take its answer, or a durable
message of its own still waits or was refused.

Example:
  paxtor state erase alice)");
  }
  {
    const auto [sub, args] = add_query(
      group, line, "quota", "Show or set how much state the cluster may keep", run_state_quota);
    add_optional_word(*sub, "SIZE", args->size, "the new quota, such as 16GiB; at most 256GiB");
    add_query_flags(*sub, *args);
    sub->footer(
      R"(Every voter keeps all state on its disk.

Example:
  paxtor state quota 16GiB)");
  }
}

} // namespace

void add_state_command(CLI::App& app, command_line& line) {
  auto* group = app.add_subcommand("state", "Show, follow, erase, export or import saved state");
  group->require_subcommand(1);
  group->footer("Example:\n  paxtor state list");
  add_state_readers(*group, line);
  add_archive_command(*group, line);
  add_past_commands(*group, line);
  add_follow_commands(*group, line);
  add_state_writers(*group, line);
  add_repair_command(*group, line);
}

} // namespace paxtor::tools
