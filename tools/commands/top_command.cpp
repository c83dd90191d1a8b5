/// `paxtor top`: what the cluster does, told anew every second.

#include <algorithm>
#include <iostream>
#include <sstream>

#include <sys/ioctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "actors/node/cluster_activity.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/slow_table.hpp"
#include "tools/cli/stay.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

using clock = std::chrono::steady_clock;

struct top_args : query_args {
  std::string every = "1s";
  std::uint64_t times = 0;
};

/// What one look shows.
struct view {
  cluster_counts counts;
  member_list members;
  lock_list waited;
  clock::time_point at;
  actors::cluster_activity activity;
};

view look(client& node, std::chrono::milliseconds patience) {
  const auto& api = node.api();
  list_options waited;
  waited.deadline = patience;
  waited.waited = true;
  waited.limit = 1000;
  view result;
  result.counts = ask_cluster<cluster_counts>(
    node, patience, [&](auto* self) { return api.counts(self, {.deadline = patience}); });
  result.members = ask_cluster<member_list>(
    node, patience, [&](auto* self) { return api.members(self, {.deadline = patience}); });
  result.waited = ask_cluster<lock_list>(node, patience,
                                         [&](auto* self) { return api.list_locks(self, waited); });
  result.at = clock::now();
  result.activity = actors::gather_activity(api, result.members);
  const auto own = api.node_name();
  std::erase_if(result.members.members, [&](const node_report& one) { return one.node == own; });
  return result;
}

/// "1203 (+12/s)": how it has changed since the look before.
std::string with_rate(std::uint64_t now, std::uint64_t before, double seconds) {
  const auto rate = (static_cast<double>(now) - static_cast<double>(before)) / seconds;
  char text[48];
  std::snprintf(text, sizeof text, "%llu (%+.0f/s)", static_cast<unsigned long long>(now), rate);
  return text;
}

/// The terminal's lines; 0: stdout is none.
std::size_t height() {
  winsize size{};
  if (isatty(STDOUT_FILENO) == 0 || ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0)
    return 0;
  return size.ws_row;
}

std::string show_rate(double per_second) {
  char text[32];
  std::snprintf(text, sizeof text, "%.*f", per_second > 0 && per_second < 100 ? 1 : 0, per_second);
  return text;
}

std::string show_percentile(const actors::time_counts& times, double share) {
  const auto time = actors::percentile(times, share);
  return time ? show_duration(std::chrono::ceil<std::chrono::microseconds>(*time)) : "-";
}

/// Prints the `most` busiest types. Returns the number of lines.
std::size_t print_types(std::ostream& out, const actors::cluster_activity& activity,
                        std::size_t most) {
  std::vector<std::pair<std::string, actors::type_summary>> types{activity.types.begin(),
                                                                  activity.types.end()};
  std::stable_sort(types.begin(), types.end(), [](const auto& x, const auto& y) {
    return x.second.requests > y.second.requests;
  });
  table rates{{"TYPE", ">RUNNING", ">REQ/S", ">ERR/S", ">SAVES/S", ">HANDLER P99", ">REPLY P99",
               "BUSIEST KEY"}};
  for (const auto& [name, type] : types) {
    if (rates.size() == most)
      break;
    rates.add({name, std::to_string(type.running), show_rate(type.requests),
               type.durable ? show_rate(type.errors) : "-",
               type.durable ? show_rate(type.saves) : "-", show_percentile(type.handler, 0.99),
               show_percentile(type.reply, 0.99),
               type.busiest.empty() ? "-"
                                    : shortened(type.busiest.front().key) + " ("
                                        + show_rate(type.busiest.front().requests) + "/s)"});
  }
  std::ostringstream text;
  if (!rates.empty())
    rates.print(text);
  if (types.size() > rates.size())
    text << "and " << types.size() - rates.size() << " more\n";
  if (const auto& missing = activity.missing; !missing.empty())
    text << "The rates lack node "
         << printable(missing.begin()->first + " (" + missing.begin()->second + ")")
         << (missing.size() > 1 ? " and " + std::to_string(missing.size() - 1) + " more" : "")
         << ".\n";
  const auto lines = text.str().empty() ? std::string{} : text.str() + '\n';
  out << lines;
  return static_cast<std::size_t>(std::ranges::count(lines, '\n'));
}

/// Prints the `most` latest slow requests. Returns the number of lines.
std::size_t print_slow(std::ostream& out, const actors::cluster_activity& activity,
                       std::size_t most) {
  const auto slow = slow_table(activity.slow, most);
  if (slow.empty())
    return 0;
  slow.print(out);
  const auto more = activity.slow.size() - slow.size();
  if (more > 0)
    out << "and " << more << " more: 'paxtor top --times 1 | less' has all\n";
  out << '\n';
  return slow.size() + (more > 0 ? 3 : 2);
}

void print(std::ostream& out, view now, const view& before, std::size_t rows) {
  const style look{STDOUT_FILENO};
  const auto seconds = std::max(std::chrono::duration<double>(now.at - before.at).count(), 1e-3);
  const auto leader = std::to_string(now.counts.round) + "." + std::to_string(now.counts.leader);
  out << look.bold("locks ") << with_rate(now.counts.locks, before.counts.locks, seconds)
      << look.bold("   waiting ") << with_rate(now.counts.waiters, before.counts.waiters, seconds)
      << look.bold("   singletons ") << now.counts.names << look.bold("   log ")
      << with_rate(now.counts.last_index, before.counts.last_index, seconds)
      << (now.counts.round != before.counts.round ? look.yellow("   a new leader, " + leader) : "")
      << '\n';
  if (now.counts.states > 0) {
    const auto& alarm = now.counts.next_alarm;
    out << look.bold("state ") << show_state_usage(now.counts) << look.bold("   alarms ")
        << now.counts.alarms
        << (is_overdue(alarm) ? look.yellow(", overdue by " + show_age(alarm)) : "") << '\n';
    rows -= rows > 0 ? 1 : 0;
  }
  out << '\n';
  rows -= std::min(rows, print_types(out, now.activity, std::max<std::size_t>(3, rows / 4)));
  if (height() == 0)
    print_slow(out, now.activity, now.activity.slow.size());
  else
    rows -= std::min(rows, print_slow(out, now.activity, std::max<std::size_t>(3, rows / 4)));
  auto& nodes = now.members.members;
  std::stable_sort(nodes.begin(), nodes.end(), [](const node_report& x, const node_report& y) {
    return x.locks + x.waits + x.singletons > y.locks + y.waits + y.singletons;
  });
  table busy{{"NODE", ">LOCKS", ">WAITS", ">SINGLETONS", ">SILENT"}};
  const auto most_nodes = std::max<std::size_t>(3, rows / 3);
  for (const auto& one : nodes) {
    if (busy.size() == most_nodes)
      break;
    busy.add({one.node + (one.drained ? " (drained)" : ""), std::to_string(one.locks),
              std::to_string(one.waits), std::to_string(one.singletons),
              one.open ? show(one.silent) : "gone"});
  }
  busy.print(out);
  if (nodes.size() > busy.size())
    out << "and " << nodes.size() - busy.size() << " more\n";
  auto& locks = now.waited.locks;
  if (locks.empty()) {
    out << "\n"
           "No lock has waiters.\n";
    return;
  }
  std::stable_sort(locks.begin(), locks.end(), [](const lock_report& x, const lock_report& y) {
    return x.waiting_count > y.waiting_count;
  });
  out << '\n';
  table wanted{{"MOST WAITED FOR", ">WAITING", "HELD BY", "NODE", ">FOR"}};
  const auto most_locks = rows > most_nodes + 9 ? rows - most_nodes - 9 : 3;
  for (const auto& one : locks) {
    if (wanted.size() == most_locks)
      break;
    const auto& holder = one.holder;
    const auto others =
      one.shared_count > 1 ? " and " + std::to_string(one.shared_count - 1) + " more" : "";
    wanted.add({one.key, std::to_string(one.waiting_count),
                holder ? name_of(*holder) + others : "(" + to_string(one.state) + ")",
                holder ? holder->node : "-", holder ? show_age(holder->at) : "-"});
  }
  wanted.print(out);
}

int run_top(const top_args& args, std::chrono::milliseconds patience) {
  const auto every = parse_duration(args.every);
  if (!every || *every < std::chrono::milliseconds{100})
    return complain("--every: " + (every ? "at least 100ms" : every.why()), exit_usage);
  return stay_until_signal(args.given, "top", [&](client& node, signals& stop) {
    std::optional<view> before;
    for (std::uint64_t shown = 0;;) {
      auto now = look(node, patience);
      // The first look has nothing to compare with.
      if (before) {
        const auto rows = height();
        std::ostringstream text;
        print(text, now, *before, rows == 0 ? 40 : rows);
        // On a terminal each look takes the place of the one before.
        const auto all = rows == 0 ? text.str() + '\n' : "\033[H\033[2J" + text.str();
        if (const auto number = write_out(stop, all); number != 0)
          return number;
        if (++shown == args.times)
          return 0;
      }
      before = std::move(now);
      if (const auto number = wait_for_end(stop, *every); number != 0)
        return number;
    }
  });
}

} // namespace

void add_top_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "top", "Show cluster activity, refreshed every second", run_top);
  sub->add_option("--every", args->every, "refresh interval")
    ->type_name("TIME")
    ->capture_default_str();
  sub->add_option("--times", args->times, "exit after N refreshes; 0: run until interrupted")
    ->type_name("N")
    ->capture_default_str();
  add_query_flags(*sub, *args);
  sub->remove_option(sub->get_option("--json"));
  sub->footer("Press Ctrl-C to exit. To a file or pipe it prints one screen after another:\n"
              "  paxtor top --times 1");
}

} // namespace paxtor::tools
