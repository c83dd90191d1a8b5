/// `paxtor drain NODE`: moves the singletons off a node, before it is stopped.

#include <algorithm>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <thread>

#include <CLI/CLI.hpp>
#include <paxtor/admin.hpp>

#include "actors/client/call.hpp"
#include "actors/node/held_locks.hpp"
#include "actors/node/late_overflow.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/singleton/host_output.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/state_messages.hpp"

namespace paxtor::tools {

namespace {

using clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

struct drain_args : query_args {
  std::string node;
  bool undo = false;
};

/// What is left is looked at again after this time, and with it what has found no host so far.
constexpr milliseconds look_every{150};

/// A name as people type it: a JSON string without its quotes.
std::string bare(const std::string& name) {
  const auto value = nlohmann::json::parse(name, nullptr, false);
  return value.is_string() ? value.get<std::string>() : name;
}

/// The names that are left and fit, as "apple (counter), pear (echo)", a few of them.
std::string names_of(const drain_report& found, bool staying) {
  constexpr std::size_t most = 5;
  std::string result;
  std::size_t count = 0;
  for (const auto& one : found.left) {
    if (staying && !one.stays)
      continue;
    if (++count > most)
      continue;
    result += (count > 1 ? ", " : "") + bare(one.name) + " (" + one.type + ")";
  }
  return (staying ? found.staying : found.singletons) > most ? result + ", and more" : result;
}

/// Says, once each, what begins to move.
void show_progress(const drain_report& found, const drain_report& before) {
  const auto& known = before.left;
  for (const auto& one : found.left)
    if (one.state == singleton_state::moving
        && std::find(known.begin(), known.end(), one) == known.end())
      mention(bare(one.name) + " (" + one.type + ") moves to " + show(one.to));
}

/// Says what the hand-overs wait for that take long, a few of them, and each cause once.
struct slow_moves {
  static constexpr milliseconds ask_every{2000};
  clock::time_point ask_at = clock::now() + ask_every;
  std::set<std::string> told{};

  void explain(client& node, const drain_report& found) {
    if (clock::now() < ask_at)
      return;
    int left = 3;
    for (const auto& moving : found.left) {
      // The report shortens a long key.
      const auto name = nlohmann::json::parse(moving.name, nullptr, false);
      if (moving.state != singleton_state::moving || name.is_discarded() || left-- <= 0)
        continue;
      const auto why = await<lock_report>(node.system(), ask_every,
                                          [api = node.api(), about = key{name}](auto* self) {
                                            return api.why(self, about, {.deadline = ask_every});
                                          });
      if (!why || !why->singleton || why->singleton->problem.empty())
        continue;
      // The beginning of a stall's text counts the seconds.
      const auto& problem = why->singleton->problem;
      if (told.insert(moving.name + problem.substr(problem.rfind(';') + 1)).second)
        mention(bare(moving.name) + ": " + problem);
    }
    ask_at = clock::now() + ask_every;
  }
};

/// Names the moves that have failed, a few of them, and says what to do.
std::string describe_failures(const drain_report& found) {
  constexpr std::size_t most = 5;
  auto result = "the drain of node " + printable(found.node) + " has stopped, because "
                + std::to_string(found.failed) + (found.failed == 1 ? " move" : " moves")
                + " failed: ";
  for (std::size_t i = 0; i < std::min(most, found.failures.size()); ++i)
    result += (i > 0 ? ", " : "") + printable(bare(found.failures[i].name));
  if (found.failed > most)
    result += ", and more";
  if (!found.failures.empty())
    result += ". Node " + printable(found.failures.front().node)
              + " says: " + printable(found.failures.front().error);
  return result + ". Do not stop " + printable(found.node)
         + ", where they are started again. It accepts no new singletons until you run "
           "paxtor drain --undo. Mend the other hosts, and drain it once more";
}

event_list events_after(client& node, const event_list& before, std::uint64_t limit,
                        milliseconds patience) {
  return ask_cluster<event_list>(node, patience, [&](caf::event_based_actor* self) {
    return node.api().events(self, {.after_index = before.next_index,
                                    .after_part = before.next_part,
                                    .limit = limit,
                                    .after_number = before.next_number,
                                    .deadline = patience});
  });
}

/// The history has only the text of an instance's exit reason.
bool is_orderly_end(const event& ended) {
  using caf::exit_reason;
  const std::vector<std::string> beginnings{"asked to end",
                                            std::string{session::ended_idle},
                                            std::string{session::ended_retired},
                                            std::string{session::ended_task},
                                            describe(caf::error{}),
                                            describe(make_error(exit_reason::normal)),
                                            describe(make_error(exit_reason::user_shutdown)),
                                            describe(make_error(exit_reason::unreachable))};
  return ended.reason != end_reason::exited
         || std::ranges::any_of(beginnings,
                                [&](const auto& text) { return ended.detail.starts_with(text); });
}

/// What the history has told since a drain began.
struct drain_history {
  event_list seen;
  /// Describes the first start that has failed. Empty: none has.
  std::string failed_start{};
  /// As in drain_report, which has none below level 7, and none that came after an instance's end.
  std::uint64_t lost = 0;
  std::vector<failed_move> losses{};
  std::uint64_t missed_events = 0;
  /// The singletons that have left the drained node, and the nodes that have got some.
  std::set<std::string> moved{};
  std::set<std::string> heirs{};

  /// An instance that fails in its function counts as started, and then ends.
  void check_successor(const event& one) {
    const bool has_moved = moved.contains(one.key);
    if (one.kind == event_kind::singleton_started && has_moved)
      heirs.insert(one.who.node);
    const bool has_failed =
      one.kind == event_kind::singleton_ended && has_moved && !is_orderly_end(one);
    const bool has_died = one.kind == event_kind::node_ended && heirs.contains(one.who.node)
                          && one.reason == end_reason::process_died;
    if (has_failed || has_died || one.kind == event_kind::singleton_start_failed)
      note_failure(one.who.node,
                   has_died ? " has died" : " could not start " + printable(bare(one.key)),
                   one.detail);
  }

  void note_failure(const std::string& host, const std::string& what, const std::string& why) {
    if (failed_start.empty())
      failed_start = "node " + printable(host) + what
                     + " during the drain, so its build may be bad: " + printable(why);
  }

  /// A host restarts such a singleton by itself, so the history tells nothing of its failure.
  void check_restarts(client& node, milliseconds patience) {
    const auto ask_why = [&](auto& self, const key& name) {
      return node.api().why(self, name, {.deadline = patience});
    };
    for (const auto& heir : heirs) {
      list_options which{.node = heir, .limit = 1000, .deadline = patience};
      for (bool has_more = !heir.empty(); has_more && failed_start.empty();) {
        const auto page = ask_cluster<name_list>(
          node, patience, [&](auto* self) { return node.api().list_names(self, which); });
        std::vector<key> names;
        for (const auto& one : page.names)
          if (one.settings && one.settings->restart_on_failure && moved.contains(one.name))
            names.emplace_back(nlohmann::json::parse(one.name));
        for (const auto& why : ask_all<lock_report>(node, names, ask_why))
          if (why && why->singleton && why->singleton->failures
              && why->singleton->failures->in_a_row > 0)
            note_failure(heir, " could not start " + printable(bare(why->singleton->name)),
                         why->singleton->failures->last);
        which.after = page.next;
        has_more = !page.next.empty();
      }
    }
  }

  /// Call it at each look, because the cluster keeps only its latest events.
  void read_on(client& node, const std::string& drained, milliseconds patience) {
    constexpr std::uint64_t page_size = 1000;
    // The history tells of 10,000 events at once at most.
    constexpr int max_pages = 20;
    for (int page = 0; page < max_pages; ++page) {
      seen = events_after(node, seen, page_size, patience);
      missed_events += seen.missed;
      for (const auto& one : seen.events) {
        if (one.kind == event_kind::singleton_ended && one.who.node == drained)
          moved.insert(one.key);
        else
          check_successor(one);
        if (one.kind == event_kind::singleton_ended && one.who.node == drained
            && one.detail.starts_with(session::ended_with_loss) && lost++ == 0)
          losses = {{one.key, drained, one.detail.substr(session::ended_with_loss.size())}};
      }
      if (seen.events.size() < page_size)
        break;
    }
  }

  /// Call it when all singletons have moved.
  void ask_host(client& node, const drain_report& found, clock::time_point began,
                milliseconds patience) {
    const auto list =
      await<member_list>(node.system(), patience, [api = node.api(), patience](auto* self) {
        return api.members(self, {.deadline = patience});
      });
    if (lost > 0 || !list)
      return;
    const auto host = std::ranges::find(list->members, found.node_id, &node_report::node_id);
    if (host == list->members.end() || !host->open)
      return;
    const auto loss = actors::late_overflow(*detail::call_sender::node_of(node.api()),
                                            node_id{found.node_id}, host->endpoint, began);
    if (!loss.empty())
      note_loss({{}, found.node, loss});
  }

  /// The cluster has given up the node's session, and its instances were killed.
  void note_new_session(const drain_report& before, const drain_report& found) {
    if (before.session != found.session && before.singletons > 0)
      note_loss({{}, found.node, "the node was restarted or lost its lease during the drain"});
  }

  void note_loss(failed_move loss) {
    if (lost++ == 0)
      losses = {std::move(loss)};
  }

  void add_losses_to(drain_report& found) const {
    if (found.lost > 0)
      return;
    found.lost = lost;
    found.losses = losses;
  }
};

/// REQUIRES: `found.lost > 0`.
std::string describe_losses(const drain_report& found) {
  const auto& first = found.losses.front();
  return std::to_string(found.lost) + " of the singletons did not finish their work, such as "
         + (first.name.empty() ? "this" : printable(bare(first.name))) + ": "
         + printable(first.error) + ". The log of node " + printable(found.node)
         + " has the details. It hosts no singletons now, so stopping it loses nothing more";
}

/// The actor types that no other host runs in the build of this node. A build that is not known
/// counts as one of its own.
std::set<std::string> types_of_last_build(const member_list& list, const std::string& name) {
  const auto build_of = [](const node_report& node) {
    const auto label = node.labels.find(registry::build_label);
    return label != node.labels.end() ? label->second : "of " + node.node;
  };
  const auto drained = std::ranges::find_if(
    list.members, [&](const node_report& node) { return node.open && node.node == name; });
  if (drained == list.members.end())
    return {};
  std::set<std::string> types{drained->types.begin(), drained->types.end()};
  for (const auto& other : list.members)
    if (other.open && !other.drained && build_of(other) == build_of(*drained))
      for (const auto& type : other.types)
        types.erase(type);
  return types;
}

/// Whether a host of one of these types must have a handler for the message, or for its answer.
bool needs_handler_of(const std::set<std::string>& types, const stored_state& sender,
                      const listed_message& listed) {
  const auto& message = listed.message;
  // No wait would end a refusal.
  return (message.is_waiting() && !message.is_refused && types.contains(listed.receiver_type))
         || (!message.answer_handler.empty() && types.contains(sender.type));
}

/// Nothing tells which messages an untyped actor handles. So this waits until the other hosts have
/// handled all that wait now and may need the build of the drained node. Describes those that are
/// left at the deadline. Empty: none is.
std::string unhandled_messages(client& node, const std::string& drained, clock::time_point deadline,
                               milliseconds patience) {
  const auto counts = ask_cluster<cluster_counts>(
    node, patience, [&](auto* self) { return node.api().counts(self, {.deadline = patience}); });
  const auto members = ask_cluster<member_list>(
    node, patience, [&](auto* self) { return node.api().members(self, {.deadline = patience}); });
  const auto types = types_of_last_build(members, drained);
  if (types.empty())
    return {};
  const message_source source{node, patience};
  progress_reporter progress;
  // The ids of each sender's messages.
  std::map<std::string, std::set<std::string>> awaited;
  source.for_each(
    {},
    [&](const listed_sender& sender) {
      for (const auto& listed : sender.messages)
        if (needs_handler_of(types, sender.state, listed))
          awaited[sender.state.key].insert(listed.message.id);
      return true;
    },
    [&](std::size_t keys) {
      progress.step("looking for messages", std::min<std::uint64_t>(keys, counts.states),
                    counts.states);
      return true;
    });
  const auto senders = awaited.size();
  // Healthy messages need a moment too, even if the moves have used up the time.
  deadline = std::max(deadline, clock::now() + std::chrono::seconds{3});
  for (;; std::this_thread::sleep_for(look_every)) {
    progress.step("waiting until the other hosts have handled the messages",
                  senders - awaited.size(), senders);
    std::string example;
    std::size_t left = 0;
    std::erase_if(awaited, [&](const auto& known) {
      const auto before = left;
      const auto sender = source.read(known.first).value_or(listed_sender{});
      for (const auto& listed : sender.messages)
        if (known.second.contains(listed.message.id)
            && needs_handler_of(types, sender.state, listed) && left++ == 0)
          example = show_message(listed.message) + " from " + sender.state.key
                    + (listed.error.empty() ? "" : " (" + listed.error + ")");
      return left == before;
    });
    if (left == 0)
      return {};
    if (clock::now() >= deadline)
      return "it is the last host of its build, and the others have not handled "
             + std::to_string(left) + " of the durable messages and jobs that may need it, such as "
             + example;
  }
}

int finish(const drain_args& args, const drain_report& found) {
  if (args.given.json)
    print_json(found);
  else if (args.undo)
    std::cout << "Node " << printable(args.node) << " accepts singletons again.\n";
  else
    std::cout << "Node " << printable(args.node)
              << " hosts no singletons and accepts no new ones; stop it, or run "
              << "paxtor drain " << shell_word(args.node) << " --undo.\n";
  flush_output();
  return exit_ok;
}

int fail_with(const drain_args& args, const drain_report& found, const std::string& why,
              int status) {
  if (args.given.json) {
    nlohmann::json result = found;
    result["error"] = why;
    print_json(result);
  }
  return complain(why, status);
}

/// Call it before the first move. It only warns, because no work need be lost.
void warn_of_locks(client& node, const std::string& drained, milliseconds patience) {
  const auto locks = actors::held_locks(*detail::call_sender::node_of(node.api()), drained,
                                        std::min(patience, milliseconds{5000}));
  if (!locks.empty())
    complain("warning: node " + drained + " holds locks, which do not move: " + locks
               + ". A singleton's locks end when it moves, and the others when the node stops",
             exit_ok);
}

drain_report ask_to_drain(client& node, const drain_args& args, milliseconds patience,
                          bool is_first) try {
  return ask_cluster<drain_report>(node, patience, [&](caf::event_based_actor* self) {
    return admin{node.api()}.drain(self, args.node,
                                   {.undo = args.undo, .deadline = patience, .retry = is_first});
  });
} catch (const failure& problem) {
  if (is_first || problem.status != exit_usage)
    throw;
  throw failure{"node " + args.node
                  + " has ended during its drain, so work may be lost: see paxtor members",
                exit_failure};
}

int run_drain(const drain_args& args, std::chrono::milliseconds patience) {
  const auto node = join_for_command(args.given, "drain");
  if (!args.undo)
    warn_of_locks(*node, args.node, patience);
  const auto deadline = clock::now() + patience;
  drain_history history{args.undo ? event_list{} : events_after(*node, {}, 1, patience)};
  drain_report before;
  slow_moves slow;
  for (bool first = true;; first = false) {
    const auto left =
      std::max(std::chrono::ceil<milliseconds>(deadline - clock::now()), milliseconds{1000});
    auto found = ask_to_drain(*node, args, left, first);
    // The moves that are under way come to rest first, so that the list is complete.
    if (found.failed > 0 && (found.moving == 0 || clock::now() >= deadline))
      return fail_with(args, found, describe_failures(found), exit_failure);
    // One that is not drained has joined since it was.
    if (args.undo)
      return finish(args, found);
    for (const auto& one : found.left)
      history.heirs.insert(one.to);
    if (!first && found.singletons == 0)
      std::this_thread::sleep_for(look_every); // The last one may fail right after its start.
    history.read_on(*node, args.node, left);
    history.note_new_session(before, found);
    if (found.drained && found.singletons == 0) {
      if (!first)
        history.ask_host(*node, found, deadline - patience, patience);
      history.check_restarts(*node, patience);
      history.add_losses_to(found);
      const auto& failed_start = history.failed_start;
      if (!failed_start.empty() && found.lost == 0)
        return fail_with(args, found, "all singletons have moved, but " + failed_start,
                         exit_failure);
      if (!failed_start.empty())
        complain("warning: " + failed_start, exit_ok);
      if (const auto unhandled = unhandled_messages(*node, args.node, deadline, patience);
          !unhandled.empty())
        return fail_with(args, found,
                         "do not stop node " + args.node + ": " + unhandled
                           + ". See paxtor messages --summary. Then drop them, or run paxtor drain "
                             "--undo and move their singletons back with paxtor singleton move",
                         exit_failure);
      if (found.lost > 0)
        return fail_with(args, found, describe_losses(found), exit_failure);
      if (history.missed_events > 0)
        complain("warning: the cluster was too busy to check every move: look for lost messages in "
                 "the log of node "
                   + args.node,
                 exit_ok);
      return finish(args, found);
    }
    if (!args.given.json) {
      show_progress(found, before);
      slow.explain(*node, found);
    }
    before = found;
    if (found.singletons > 0 && found.singletons == found.staying)
      return fail_with(
        args, found,
        names_of(found, true) + (found.staying == 1 ? " stays" : " stay") + " on node " + args.node
          + ": no other node hosts the type, reads its saved schema, and has the required labels "
            "and free capacity. Drained nodes do not count: see paxtor members. "
            "Start such a node to move the singleton, or stop this node to end it. "
            "This node stays drained until you run paxtor drain --undo",
        exit_failure);
    if (clock::now() >= deadline)
      return fail_with(args, found,
                       names_of(found, false) + " did not leave node " + args.node + " within "
                         + args.timeout + "; moves in progress continue: see paxtor members",
                       exit_timed_out);
    std::this_thread::sleep_for(look_every);
  }
}

} // namespace

void add_drain_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "drain", "Move all singletons off a node before you stop it", run_drain);
  args->timeout = "60s";
  sub->add_option("NODE", args->node, "the node's name")->required();
  sub->add_flag("--undo", args->undo, "let the node accept singletons again");
  sub->add_flag("--strict")->description("changes nothing: every drain is strict");
  add_query_flags(*sub, *args);
  sub->footer(
    R"(The node accepts no new singletons until it is restarted or you run --undo. Each singleton
on it moves: senders buffer their messages, the singleton handles those it already has and
answers its open requests, gets an exit message (so it can save its state), and a new
instance starts on another node. Two instances never run at once. The host waits as long as an
instance makes progress, and for its move_timeout (30 s) if it makes none. Any loss of work or
messages fails the drain (status 1), and each later one until --undo. A singleton that no
other node can host keeps running (status 1, with its name on stderr). If one cannot be
started on any other node, it starts here again, and the drain stops (status 1). The status is
also 1 if any host has failed to start one, or if waiting durable messages may need this node's
build. Locks do not move: a singleton's locks end when it moves, and the others when the node
leaves. The drain names them in a warning, which does not change its status.

Example, to restart a program that hosts singletons:
  paxtor drain shop-1 && systemctl restart shop)");
}

} // namespace paxtor::tools
