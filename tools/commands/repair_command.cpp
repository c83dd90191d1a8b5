/// `paxtor state repair`: passes a singleton's state through a filter, while its callers wait.

#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include "actors/client/call.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/lock_runner/runnable.hpp"
#include "tools/state/export/state_file.hpp"
#include "tools/state/export/state_source.hpp"
#include "tools/state/import/filter_process.hpp"
#include "tools/state/import/repair_save.hpp"
#include "tools/state/import/rounding.hpp"
#include "tools/state/import/state_ends.hpp"
#include "tools/state/import/state_holds.hpp"
#include "tools/state/import/state_preview.hpp"
#include "tools/state/import/state_reader.hpp"

namespace paxtor::tools {

namespace {

constexpr const char* not_repaired = "Nothing was changed";

struct repair_args : query_args {
  std::string key;
  /// The words behind "--".
  const std::vector<std::string>* filter = nullptr;
  std::string filter_timeout = "5s";
  bool dry_run = false;
  bool force = false;
};

[[noreturn]] void refuse_repair(const std::string& why, int status) {
  throw failure{why + ". " + not_repaired, status};
}

stored_state repairable(std::optional<stored_state> state, const key& name) {
  if (!state)
    refuse_repair("the singleton " + name.text() + " has no saved state", exit_failure);
  if (state->schema == registry::unfinished_import_schema)
    refuse_repair("the import of " + name.text() + " has not finished: run it again", exit_failure);
  return std::move(*state);
}

stored_state read_for_repair(state_source& source, const key& name) {
  auto first_page = repairable(source.get(state_kind::singleton, name), name);
  return repairable(source.with_all_parts(std::move(first_page)), name);
}

stored_state filtered_state(const stored_state& state, const repair_args& args,
                            std::chrono::milliseconds timeout, change_preview& preview) {
  digest_writer written;
  written.add(state);
  const auto input =
    first_export_line() + '\n' + export_line(state) + '\n' + last_export_line(written) + '\n';
  std::istringstream output;
  try {
    output.str(run_filter(*args.filter, input, timeout));
  } catch (const failure& error) {
    refuse_repair(error.what(), error.status);
  }
  // Before the lines are read, because rounded keys may collide.
  if (const auto rounded = find_rounded(
        input, output.view(), {has_rounded_probe(output.view()), join_text(*args.filter, " ")})) {
    if (rounded->is_likely && !args.force)
      refuse_repair("the filter seems to have rounded " + rounded->text + ": " + rounding_advice
                      + ". Add --force only if you mean all large numbers that it writes",
                    exit_usage);
    preview.warn(state, "rounded", "the filter may have rounded " + rounded->text);
  }
  state_spool spool;
  digest_checker digests;
  // A filter that selects the line that it edits would erase all rows and messages.
  if (!read_export(output, "the filter's output", spool, digests, [](std::uint64_t) {}))
    refuse_repair("the filter has dropped the export's last line: it must also print the lines "
                  "that it does not change",
                  exit_usage);
  if (spool.size() != 1)
    refuse_repair("the filter must print one state, and not " + std::to_string(spool.size()),
                  exit_usage);
  stored_state filtered;
  spool.for_each([&filtered](spooled_state only) { filtered = std::move(only.state); });
  restore_number_forms(state, filtered);
  return filtered;
}

template <class Command>
auto submit_for_repair(state_source& source, const Command& command) {
  const auto request = detail::make_call(registry::command{command}, source.patience());
  return await<typename Command::reply>(source.node().system(),
                                        source.patience() + std::chrono::seconds{1},
                                        [api = source.node().api(), request](auto* self) {
                                          return detail::call_sender::send(api, self, request);
                                        });
}

void save_repair(state_source& source, const stored_state& before, registry::save command) {
  const registry::record_order record{
    {}, command.key, "repair its state of version " + std::to_string(before.version)};
  if (const auto recorded = submit_for_repair(source, record); !recorded)
    refuse_repair(describe(recorded.error()), status_of(recorded.error()));
  const auto deadline = std::chrono::steady_clock::now() + source.patience();
  for (;;) {
    const auto saved = submit_for_repair(source, command);
    if (saved)
      return;
    const auto code = code_of(saved.error());
    if (code == errc::busy)
      break;
    if (code == errc::full || code == errc::invalid)
      refuse_repair(describe(saved.error()), status_of(saved.error()));
    if (code != errc::conflict)
      throw failure{describe(saved.error())
                      + ". The repair may have been saved: check with 'paxtor state get' before "
                        "you repeat it",
                    status_of(saved.error())};
    const auto current = read_for_repair(source, key::from(before));
    if (!is_only_tidied(difference_of(&before, &current))
        || std::chrono::steady_clock::now() >= deadline)
      break;
    command.if_version = current.version;
  }
  refuse_repair("the singleton has run or was changed meanwhile: run the repair again", exit_busy);
}

int run_state_repair(const repair_args& args, std::chrono::milliseconds patience) {
  const auto name = typed_key(args.key);
  const auto& filter = *args.filter;
  if (filter.empty())
    return complain("give a filter: paxtor state repair KEY -- COMMAND [ARG...]", exit_usage);
  const auto timeout = parse_duration(args.filter_timeout);
  if (!timeout || timeout->count() <= 0)
    return complain("--filter-timeout: " + (timeout ? "it must be above 0" : timeout.why()),
                    exit_usage);
  if (const int error = why_not_runnable(filter.front()); error != 0)
    return complain(line_not_run(filter.front(), error), status_not_run(error));

  state_source source{args.given, patience};
  state_holds holds{source.node(), patience};
  if (!args.dry_run)
    holds.take({hold_for(repairable(source.get(state_kind::singleton, name), name))}, not_repaired);
  const auto before = read_for_repair(source, name);
  change_preview preview{now(), true};
  const auto after = filtered_state(before, args, *timeout, preview);
  const auto command = repair_save(before, after);
  if (!command)
    refuse_repair(command.why(), exit_usage);
  const auto difference = difference_of(&before, &after);
  if (!difference.empty()) {
    message_ends ends{&source, nullptr, false};
    preview.add(&before, after, ends.replacement_for({}, true));
    preview.print_warnings();
    const auto objection =
      args.force ? "" : preview.objection("let the filter print all lines of messages and parts");
    if (args.dry_run && !objection.empty())
      complain("the repair would be refused, because " + objection, exit_ok);
    else if (!objection.empty())
      refuse_repair(objection, exit_failure);
    else if (!args.dry_run)
      save_repair(source, before, *command);
  }
  // Before the output, which a pager may block.
  holds.release();
  if (args.given.json)
    preview.print_object({{"changed", !difference.empty()}, {"dry_run", args.dry_run}});
  else if (difference.empty())
    preview.print_text("The filter has changed nothing.");
  else
    preview.print_text(args.dry_run ? "Would repair:" : "Repaired:");
  return exit_ok;
}

} // namespace

void add_repair_command(CLI::App& state_group, command_line& line) {
  const auto [sub, args] = add_query(
    state_group, line, "repair",
    "Pass a singleton's state through a filter, while its callers wait", run_state_repair);
  args->filter = &line.tail;
  sub->add_option("KEY", args->key, typed_help)->required();
  sub
    ->add_option("--filter-timeout", args->filter_timeout,
                 "kill the filter after this time, and change nothing (default: 5s)")
    ->type_name("TIME");
  sub->add_flag("--dry-run", args->dry_run, "show the difference, and let the singleton run");
  sub->add_flag("--force", args->force,
                "save even if a large integer looks rounded, or a message is at risk");
  add_query_flags(*sub, *args);
  sub->footer(
    R"(The filter is the command after --. It reads the key's export, and prints all lines that
should stay. The instance ends first, so no acknowledged change is lost. If the filter fails,
the singleton goes on unchanged.

Example:
  paxtor state repair alice -- jq 'select(.kind == "singleton").value.cents += 500')");
}

} // namespace paxtor::tools
