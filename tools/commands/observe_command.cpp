/// `paxtor observe`: the holders of a lock, now and after each change.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include <caf/after.hpp>
#include <caf/scoped_actor.hpp>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/stay.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

struct observe_args {
  settings given;
  std::string key;
};

std::string show_holders(const holder_report& report) {
  const auto head = show_time(now()) + "  " + printable(report.key);
  if (!report.current)
    return head + " is unknown: " + printable(report.problem);
  std::vector<std::string> holders;
  holders.reserve(report.holders.size());
  for (const auto& holder : report.holders)
    holders.push_back(show_owner(holder) + ", token " + std::to_string(holder.token)
                      + (holder.max_holders > 1 ? ", slot " + std::to_string(holder.slot) : "")
                      + (holder.session_open ? "" : " (its node is gone)"));
  return head + (holders.empty() ? " has no holder" : " is held by " + join_text(holders, "; "));
}

int run_observe(const observe_args& args) {
  const auto observed = typed_key(args.key);
  return stay_until_signal(args.given, "observe", [&](client& node, signals& stop) {
    caf::scoped_actor self{node.system()};
    node.api().observe(self, observed);
    for (bool first = true;;) {
      std::optional<holder_report> report;
      self->receive([&](const holder_report& next) { report = next; },
                    caf::after(std::chrono::milliseconds{100}) >> [] {});
      std::string line;
      if (report) {
        if (!report->current && (first || node.api().status().cluster_replaced))
          throw failure{report->problem, first ? exit_failure : exit_unavailable};
        first = false;
        line = (args.given.json ? json_line(*report) : show_holders(*report)) + '\n';
      }
      if (const auto number = write_out(stop, line); number != 0)
        return number;
      if (const auto number = wait_for_end(stop, {}); number != 0)
        return number;
    }
  });
}

} // namespace

void add_observe_command(CLI::App& app, command_line& line) {
  auto args = std::make_shared<observe_args>();
  auto* sub = app.add_subcommand(
    "observe", "Print the holders of a lock, now and after each change, until Ctrl-C");
  sub->add_option("KEY", args->key, typed_help)->required();
  args->given.add_to(*sub, stay::command);
  sub->footer("Example:\n  paxtor observe leader --json");
  sub->callback([args, &line] { line.chosen = [args] { return run_observe(*args); }; });
}

} // namespace paxtor::tools
