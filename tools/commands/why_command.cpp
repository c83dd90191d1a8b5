/// `paxtor why`: who holds a key, since when it was last heard of, and who waits.

#include <algorithm>
#include <iostream>
#include <map>

#include <CLI/CLI.hpp>

#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/base/text.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/slow_table.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/state_messages.hpp"

namespace paxtor::tools {

namespace {

/// How many waiters are listed for people.
constexpr std::size_t most_shown = 10;

struct why_args : query_args {
  std::string key;
};

const char* ending(end_reason reason) {
  switch (reason) {
    case end_reason::process_died:
      return "its process ended, as its guardian certified";
    case end_reason::store_reopened:
      return "another process took over its data directory";
    case end_reason::forced:
      return "it was released by force";
    case end_reason::expired:
      return "its lease expired";
    case end_reason::exited:
    case end_reason::left:
      break;
  }
  return "it left the cluster";
}

void print_if_unreachable(const lock_holder& holder) {
  if (holder.unreachable)
    std::cout << "  Nobody can reach " << show_owner(holder)
              << ": its last handle was lost when a connection was reset.\n"
                 "  To free the lock, restart that node, or the peer that its log names.\n";
}

void print_holder(const std::string& name, const lock_holder& holder) {
  std::cout << printable(name) << " is held by " << show_owner(holder) << show_since(holder.at)
            << ", token " << holder.token << (holder.kind == ownership::strict ? ", strict" : "")
            << ".\n";
  if (const auto& from = holder.taken_from)
    std::cout << "  Taken from node " << printable(from->node) << ": " << ending(from->reason)
              << (from->detail.empty() ? "" : " (" + printable(from->detail) + ")") << ".\n";
  if (!holder.session_open) {
    std::cout << "  Its node is gone, and the lock is strict: only proof that the owner has ended "
                 "frees it.\n"
                 "  The owner may still run. If you know that it has ended: paxtor release --force "
              << shell_word_of_key(name) << "\n";
    return;
  }
  print_if_unreachable(holder);
  if (!holder.silent)
    return;
  std::cout << "  Its node last renewed its lease " << show(holder.silent) << " ago";
  if (holder.release_due_in)
    std::cout << "; without another renewal the lock is freed in " << show(holder.release_due_in);
  std::cout << ".\n";
}

std::string show_sharing(std::uint32_t max_holders) {
  if (max_holders == paxtor::shared)
    return ", shared";
  return max_holders > 1 ? ", one of at most " + std::to_string(max_holders) : "";
}

void print_shared(const std::string& name, const std::vector<lock_holder>& holders) {
  std::cout << printable(name) << " has " << holders.size()
            << (holders.size() == 1 ? " holder" : " holders") << ":\n";
  for (const auto& holder : holders) {
    std::cout << "  slot " << holder.slot << ": " << show_owner(holder) << show_since(holder.at)
              << ", token " << holder.token << show_sharing(holder.max_holders)
              << (holder.kind == ownership::strict ? ", strict" : "") << '\n';
    if (!holder.session_open)
      std::cout << "    Its node is gone, but the owner may still run. If you know that it has "
                   "ended: paxtor release --force --node "
                << shell_word(holder.node) << ' ' << shell_word_of_key(name) << '\n';
  }
  for (const auto& holder : holders)
    print_if_unreachable(holder);
}

void print_waiting(const lock_report& answer) {
  const auto count = answer.waiting_count;
  if (count == 0)
    return;
  std::cout << "  " << count << (count == 1 ? " waiter:" : " waiters:") << '\n';
  for (const auto& waiter : answer.waiting)
    if (waiter.position <= most_shown)
      std::cout << "  " << waiter.position << ". " << show_owner(waiter) << show_since(waiter.at)
                << show_sharing(waiter.max_holders) << '\n';
  if (count > most_shown)
    std::cout << "  and " << count - most_shown << " more\n";
}

/// What differs from the defaults, as "always on, label disk=ssd".
std::string show_settings(const singleton_settings& settings) {
  std::vector<std::string> parts;
  const auto add = [&parts](bool set, std::string text) {
    if (set)
      parts.push_back(std::move(text));
  };
  add(settings.always_on, "always on");
  add(settings.start_on_demand, "starts on demand");
  add(settings.restart_on_failure, "restarts on failure");
  add(settings.fewest, "placed on the emptiest host");
  for (const auto& [name, value] : settings.labels)
    add(true, "label " + printable(name) + "=" + printable(value));
  add(settings.arguments_hash != 0,
      "arguments with hash " + std::to_string(settings.arguments_hash));
  add(settings.provisional, "provisional (the first program that calls it sets its own)");
  return parts.empty() ? "the defaults" : join_text(parts, ", ");
}

void print_singleton(const singleton_report& name) {
  const bool paused = name.state == singleton_state::backing_off;
  const auto note = name.note.empty() ? "" : " (" + printable(name.note) + ")";
  std::cout << "As a singleton it is "
            << (paused ? "waiting for a restart" : to_string(name.state));
  if (name.session != 0)
    std::cout << " on node " << printable(name.node) << ", of type " << printable(name.type) << note
              << show_since(name.at) << ", token " << name.token << ".\n";
  else
    std::cout << ", of type " << printable(name.type) << note << ", and runs on no node.\n";
  if ((name.session == 0 || !paused) && !name.problem.empty())
    std::cout << "  Why: " << printable(name.problem) << ".\n";
  if (name.retry_in)
    std::cout << "  It may start again in " << show(name.retry_in) << ".\n";
  if (name.settings)
    std::cout << "  Settings in force: " << show_settings(*name.settings) << ".\n";
  if (!name.unreachable.empty())
    std::cout << "  That node cannot be reached from here: " << printable(name.unreachable)
              << "\n  Check the address that it advertises.\n";
  if (const auto& told = name.failures; told && told->in_a_row > 0)
    std::cout << "  It has failed "
              << (told->in_a_row == 1 ? "once" : std::to_string(told->in_a_row) + " times in a row")
              << " (" << printable(told->last) << "); "
              << (told->restart_in ? "it restarts in " + show(told->restart_in)
                                   : std::string{paused ? "it restarts soon" : "it runs again"})
              << ".\n";
  if (name.failures && name.failures->handlers) {
    const auto& failed = *name.failures->handlers;
    std::cout << "  Failed handlers since it started: " << failed.count << ". The last was "
              << show_age(failed.at) << " ago, for " << printable(failed.last) << "\n";
  }
}

void print_saved(const stored_state& state) {
  std::cout << "The " << to_string(state.kind) << " has a saved state of " << show_size(state.bytes)
            << ", version " << state.version
            << (state.at ? ", saved " + show_age(state.at) + " ago" : "") << ".\n";
  if (state.kind == state_kind::singleton)
    std::cout << "  Type " << printable(state.type) << ", schema " << state.schema
              << ", idempotency keys: " << state.receipts << ".\n";
  if (!state.tag.empty())
    std::cout << "  Its tag is " << printable(state.tag) << ".\n";
  if (first_alarm(state))
    std::cout << (first_alarm(state) == state.alarm ? "  Its alarm is set for "
                                                    : "  A named alarm or a message needs it at ")
              << show_alarm(state) << ".\n";
  if (const auto warning = warning_of(state); !warning.empty())
    std::cout << "  Warning: " << printable(warning) << ".\n";
}

/// The singletons whose durable messages start this one again after each quarantine.
struct waiting_senders {
  /// How many messages each has for it.
  std::map<std::string, std::size_t> counts;
  bool is_complete = true;
};

waiting_senders find_senders(client& node, const std::string& receiver,
                             std::chrono::milliseconds patience) {
  constexpr std::size_t max_named = 10;
  constexpr std::chrono::seconds longest_search{2};
  waiting_senders found;
  const auto until = std::chrono::steady_clock::now() + longest_search;
  const auto goes_on = [&] {
    found.is_complete = found.counts.size() < max_named && std::chrono::steady_clock::now() < until;
    return found.is_complete;
  };
  const auto visit = [&](const listed_sender& sender) {
    const auto count = std::ranges::count_if(sender.messages, [&](const listed_message& listed) {
      return !listed.message.is_job() && !listed.message.is_refused
             && id_of_key(listed.message.receiver) == id_of_key(receiver);
    });
    if (count > 0)
      found.counts[sender.state.key] = static_cast<std::size_t>(count);
    return goes_on();
  };
  // The voters have an index of the senders that have been stuck for a minute.
  for (const bool warnings : {true, false})
    if (goes_on())
      message_source{node, patience}.for_each({.warnings = warnings}, visit,
                                              [&](std::size_t) { return goes_on(); });
  return found;
}

void print_senders(const std::string& name, const waiting_senders& senders) {
  for (const auto& [sender, count] : senders.counts)
    std::cout << "  Durable messages of " << printable(sender)
              << " start it again after each quarantine: " << count << ".\n";
  if (!senders.counts.empty() || !senders.is_complete)
    std::cout << "  List all messages to it with: paxtor messages --to " << shell_word_of_key(name)
              << "\n";
}

/// Asks all hosts of the key's type, because a record stays on its host when the singleton moves.
std::vector<actors::hosted_slow_request> find_slow(client& node, const lock_report& answer,
                                                   std::chrono::milliseconds patience) {
  auto type = answer.singleton ? answer.singleton->type : std::string{};
  for (const auto& state : answer.saved)
    if (state.kind == state_kind::singleton)
      type = state.type;
  if (type.empty())
    return {};
  auto hosts =
    await<member_list>(node.system(), patience, [api = node.api(), patience](auto* self) {
      return api.members(self, {.deadline = patience});
    });
  if (!hosts)
    return {}; // The answer that there is counts more.
  std::erase_if(hosts->members,
                [&](const node_report& host) { return std::ranges::count(host.types, type) == 0; });
  auto slow = actors::gather_activity(node.api(), *hosts).slow;
  std::erase_if(slow, [&](const auto& record) { return record.key != answer.key; });
  return slow;
}

int run_why(const why_args& args, std::chrono::milliseconds patience) {
  const auto about = typed_key(args.key);
  const auto node = join_for_command(args.given, "why");
  const auto answer = ask_cluster<lock_report>(*node, patience, [&](caf::event_based_actor* self) {
    return node->api().why(self, about, {.deadline = patience});
  });
  waiting_senders senders;
  try {
    if (answer.singleton && answer.singleton->state == singleton_state::quarantined)
      senders = find_senders(*node, about.text(), patience);
  } catch (const failure&) {
    // A reader may see no saved state.
    senders.is_complete = false;
  }
  if (const auto hint = answer.singleton ? "" : hint_at_twin(*node, about, patience); !hint.empty())
    mention(hint);
  const auto slow = find_slow(*node, answer, patience);
  if (args.given.json) {
    nlohmann::json report = answer;
    for (const auto& [sender, count] : senders.counts)
      report["senders"].push_back({{"key", nlohmann::json::parse(sender)}, {"messages", count}});
    if (!slow.empty())
      report["slow_requests"] = slow;
    print_json(report);
    return exit_ok;
  }
  const auto name = printable(about.text());
  if (!answer.shared_by.empty())
    print_shared(about.text(), answer.shared_by);
  else if (answer.holder)
    print_holder(about.text(), *answer.holder);
  else if (answer.delayed_count > 0)
    std::cout << name << " is not held.\n";
  else if (answer.state == lock_state::reserved)
    std::cout << name
              << " is not held, but reserved: its first waiter also waits for another key, or is "
                 "about to get the lock.\n";
  else if (answer.singleton)
    std::cout << "No lock " << name << " is held.\n";
  else
    std::cout << name << " is free.\n";
  if (answer.delayed_count > 0)
    std::cout << "  Lock delays of dead holders: " << answer.delayed_count
              << ". The first ends in about " << show(answer.delay_left) << ".\n";
  print_waiting(answer);
  if (answer.singleton)
    print_singleton(*answer.singleton);
  print_senders(about.text(), senders);
  for (const auto& state : answer.saved) {
    if (state.kind == state_kind::singleton && !answer.singleton)
      std::cout << "As a singleton it is not running. "
                << (state.problem.empty() ? "The next message starts it"
                                          : "It cannot start, because " + printable(state.problem))
                << ".\n";
    print_saved(state);
  }
  if (!slow.empty())
    slow_table(slow, most_shown).print(std::cout << "Its latest slow requests:\n");
  flush_output();
  return exit_ok;
}

} // namespace

void add_why_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "why", "Show the holder of a lock, its note, and the waiters", run_why);
  sub->add_option("KEY", args->key, typed_help)->required();
  add_query_flags(*sub, *args);
  sub->footer("Example:\n  paxtor why stock/42");
}

} // namespace paxtor::tools
