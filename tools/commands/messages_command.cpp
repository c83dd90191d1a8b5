/// `paxtor messages`: lists the durable messages and jobs that wait, and retries or drops them.

#include <algorithm>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include "actors/client/call.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/cells/stuck_text.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "net/caf/durable/arguments_json.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"
#include "tools/state/state_messages.hpp"

namespace paxtor::tools {

namespace {

using session::message_order;

/// A table is kept in memory. `--json` has no such limit.
constexpr std::size_t max_messages_shown = 100;

struct messages_args : query_args {
  std::optional<std::string> from, to, job, type, error, id, older_than, labels;
  bool summary = false;
  bool all = false;
  bool dry_run = false;
  bool force = false;

  [[nodiscard]] bool has_filter() const {
    return from || to || job || type || error || id || older_than;
  }
};

class message_filter {
public:
  explicit message_filter(const messages_args& args) : args_(&args) {
    for (const auto* text : {&args.job, &args.type, &args.error, &args.id})
      if (*text && (*text)->empty())
        throw failure{"a filter is empty, and would match every message: give it a text, or leave "
                      "it out",
                      exit_usage};
    if (args.from)
      (void)typed_key(*args.from);
    if (args.to)
      receiver_ = id_of_key(typed_key(*args.to).text());
    if (!args.older_than)
      return;
    const auto age = parse_duration(*args.older_than);
    if (!age)
      throw failure{"--older-than: " + age.why(), exit_usage};
    queued_before_ = now() - *age;
  }

  [[nodiscard]] bool matches(const listed_message& listed) const {
    const auto& message = listed.message;
    const auto has = [](const std::string& text, const std::optional<std::string>& part) {
      return !part || text.find(*part) != std::string::npos;
    };
    return (!receiver_ || (!message.is_job() && id_of_key(message.receiver) == receiver_))
           && (!args_->job || (message.is_job() && message.receiver == args_->job))
           && (!args_->id || message.id == args_->id) && has(message.types, args_->type)
           && has(listed.error_is_guessed ? "" : listed.error, args_->error)
           && (!queued_before_ || registry::wall_time_of(message.queued_ms) < queued_before_);
  }

private:
  const messages_args* args_;
  std::optional<std::string> receiver_;
  std::optional<wall_time> queued_before_;
};

/// Visits each sender that has matching messages, with those messages.
void for_each_match(
  const message_source& source, client& node, const messages_args& args,
  const message_filter& filter, std::chrono::milliseconds patience,
  const std::function<void(const listed_sender&, const std::vector<listed_message>&)>& visit) {
  const auto visit_matches = [&](const listed_sender& sender) {
    auto matches = sender.messages;
    std::erase_if(matches, [&](const listed_message& listed) { return !filter.matches(listed); });
    if (!matches.empty())
      visit(sender, matches);
    return true;
  };
  if (args.from) {
    if (const auto sender = source.read(typed_key(*args.from).text()))
      visit_matches(*sender);
    return;
  }
  const auto total = ask_cluster<cluster_counts>(node, patience, [&](auto* self) {
                       return node.api().counts(self, {.deadline = patience});
                     }).states;
  progress_reporter progress;
  source.for_each({}, visit_matches, [&](std::size_t keys) {
    progress.step("looking for messages", std::min<std::uint64_t>(keys, total), total);
    return true;
  });
}

// -- the list -------------------------------------------------------------------------------------

const char* state_of_message(const session::outgoing_message& message) {
  if (message.answered)
    return "answered";
  if (message.is_refused)
    return "refused";
  return message.is_waiting() ? "waiting" : "withdrawn";
}

nlohmann::json text_or_null(const std::string& text) {
  return text.empty() ? nlohmann::json(nullptr) : nlohmann::json(text);
}

nlohmann::json time_or_null(std::uint64_t ms) {
  const auto time = registry::wall_time_of(ms);
  return time ? nlohmann::json(to_string(*time)) : nlohmann::json(nullptr);
}

/// Null for a message that no longer waits, because its row then has no body.
nlohmann::json arguments_of(const session::outgoing_message& message) {
  return message.is_waiting() ? net::arguments_as_json(message.body.view(), message.types)
                              : nlohmann::json(nullptr);
}

nlohmann::json json_of_message(const stored_state& sender, const listed_message& listed) {
  const auto& message = listed.message;
  const auto receiver = term::parse(message.receiver);
  return {{"id", message.id},
          {"from", nlohmann::json::parse(sender.key)},
          {"from_type", sender.type},
          {"to", receiver && !message.is_job() ? receiver->to_json() : nlohmann::json(nullptr)},
          {"to_type", text_or_null(listed.receiver_type)},
          {"labels", listed.receiver_labels},
          {"job", text_or_null(message.is_job() ? message.receiver : "")},
          {"type", text_or_null(message.types)},
          {"arguments", arguments_of(message)},
          {"answer", text_or_null(message.answer_handler)},
          {"answer_id", text_or_null(message.answer_id)},
          {"state", state_of_message(message)},
          {"queued", time_or_null(message.queued_ms)},
          {"deadline", time_or_null(message.deadline_ms)},
          {"error", text_or_null(listed.error)},
          {"blocked_by", text_or_null(listed.blocked_by)}};
}

class message_table {
public:
  explicit message_table(bool json) : json_(json) {}

  void add(const stored_state& sender, const listed_message& listed) {
    const auto& message = listed.message;
    if (++count_ <= max_messages_shown && !json_)
      table_.add({message.id, shortened(sender.key),
                  message.is_job() ? "job " + message.receiver : shortened(message.receiver),
                  show(message.types), show_age(registry::wall_time_of(message.queued_ms)),
                  state_of_message(message),
                  listed.blocked_by.empty() ? show(listed.error) : "(behind an earlier message)"});
    if (json_)
      print_json(json_of_message(sender, listed));
    else
      only_arguments_ = count_ == 1 ? arguments_of(message) : nlohmann::json(nullptr);
  }

  void print() const {
    if (!table_.empty())
      table_.print(std::cout);
    if (!only_arguments_.is_null())
      std::cout << "Its arguments: " << json_line(only_arguments_) << '\n';
    if (count_ > max_messages_shown && !json_)
      std::cout << count_ - max_messages_shown << " more are not shown: add a filter, or --json.\n";
  }

  [[nodiscard]] std::size_t count() const { return count_; }

private:
  bool json_;
  std::size_t count_ = 0;
  /// They may be long, so a table shows them only if it has one message.
  nlohmann::json only_arguments_;
  table table_{{"ID", "FROM", "TO", "TYPE", ">AGE", "STATE", "ERROR"}};
};

/// Counts the messages that need the same handlers, and wait for the same reason.
class message_summary {
public:
  void add(const stored_state& sender, const listed_message& listed) {
    const auto& message = listed.message;
    const bool is_blocked = !listed.blocked_by.empty();
    auto& known =
      groups_[{sender.type, listed.receiver_type, message.is_job() ? message.receiver : "",
               message.types, message.answer_handler, is_blocked,
               registry::cause_of(is_blocked ? listed.blocked_by : listed.error)}];
    if (known.count++ == 0 || message.queued_ms < known.oldest.message.queued_ms) {
      known.oldest = listed;
      known.sender = sender.key;
    }
  }

  void print(bool json) const {
    table out{{">COUNT", "FROM TYPE", "TO TYPE", "TYPE", "ANSWER", ">OLDEST", "ITS SENDER",
               "ITS ID", "ITS ERROR"}};
    for (const auto& [kind, known] : groups_) {
      const auto& [from, to, job, types, answer, is_blocked, cause] = kind;
      const auto& oldest = known.oldest;
      if (json)
        print_json({{"count", known.count},
                    {"cause", text_or_null(cause)},
                    {"oldest", json_of_message({.key = known.sender, .type = from}, oldest)}});
      out.add({std::to_string(known.count), from, job.empty() ? to : "job " + job, show(types),
               show(answer), show_age(registry::wall_time_of(oldest.message.queued_ms)),
               shortened(known.sender), oldest.message.id,
               is_blocked ? "(behind an earlier message)" : show(oldest.error)});
    }
    if (!json && !out.empty())
      out.print(std::cout);
  }

  [[nodiscard]] bool empty() const { return groups_.empty(); }

private:
  struct group {
    std::size_t count = 0;
    listed_message oldest{};
    std::string sender{};
  };
  using group_key =
    std::tuple<std::string, std::string, std::string, std::string, std::string, bool, std::string>;

  std::map<group_key, group> groups_;
};

int run_messages(const messages_args& args, std::chrono::milliseconds patience) {
  const message_filter filter{args};
  const auto node = join_for_command(args.given, "messages");
  message_table list{args.given.json};
  message_summary summary;
  for_each_match({*node, patience}, *node, args, filter, patience,
                 [&](const listed_sender& sender, const std::vector<listed_message>& matches) {
                   for (const auto& listed : matches)
                     args.summary ? summary.add(sender.state, listed)
                                  : list.add(sender.state, listed);
                 });
  list.print();
  summary.print(args.given.json);
  if (list.count() == 0 && summary.empty() && !args.given.json)
    std::cout << (args.has_filter() ? "No waiting message matches.\n" : "No message waits.\n");
  flush_output();
  return exit_ok;
}

// -- orders ---------------------------------------------------------------------------------------

std::string count_of_messages(std::size_t count) {
  return std::to_string(count) + (count == 1 ? " message" : " messages");
}

/// Also refuses a caller that is no operator, before anything has changed.
void put_into_history(client& node, const std::string& sender, const std::string& verb,
                      const std::vector<listed_message>& matches,
                      std::chrono::milliseconds patience) {
  const auto& first = matches.front().message;
  const auto& error = matches.front().error;
  const auto text = verb + " " + count_of_messages(matches.size())
                    + (matches.size() == 1 ? ": " : ", the first of them ") + show_message(first)
                    + ", id " + first.id
                    + (error.empty() ? "" : " (" + registry::brief(error) + ")");
  const auto request = detail::make_call(
    registry::command{registry::record_order{{}, term::from_canonical(sender), text}}, patience);
  (void)ask_cluster<control_report>(node, patience, [api = node.api(), request](auto* self) {
    return detail::call_sender::send(api, self, request);
  });
}

/// `verb` is as in "drop", and `past` as in "Dropped".
int run_order(const messages_args& args, std::chrono::milliseconds patience, message_order order,
              const std::string& verb, const std::string& past) {
  const message_filter filter{args};
  const auto node = join_for_command(args.given, "messages");
  const message_source source{*node, patience};
  message_table list{args.given.json};
  std::size_t done = 0;
  bool may_run = false;
  std::vector<std::string> stopped;
  const auto apply = [&](const listed_sender& sender, const std::vector<listed_message>& matches) {
    order.ids.clear();
    // An operator has stopped it on purpose, so only an order that names it may start it.
    const bool is_retry = order.action == message_order::kind::retry;
    const bool starts_sender = sender.state.stopped && is_retry && args.from;
    if (sender.state.stopped && !starts_sender && order.action != message_order::kind::erase)
      stopped.push_back(shortened(sender.state.key));
    if (sender.state.stopped && is_retry && !starts_sender)
      return;
    std::set<std::string> receivers;
    for (const auto& listed : matches) {
      order.ids.emplace(listed.name, listed.message.id);
      receivers.insert(listed.message.receiver);
      may_run = may_run || !listed.message.is_refused;
    }
    // The newest message to a receiver says which labels all of them ask for.
    if (order.action == message_order::kind::relabel)
      for (const auto& listed : sender.messages)
        if (receivers.contains(listed.message.receiver))
          order.ids.emplace(listed.name, listed.message.id);
    // The retry of any other message only ends a pause.
    const bool sends_again = std::ranges::any_of(
      matches, [](const listed_message& listed) { return listed.message.is_refused; });
    if (!args.dry_run && (!is_retry || sends_again))
      put_into_history(*node, sender.state.key, verb, matches, patience);
    done += args.dry_run ? 0 : source.carry_out(sender, order, starts_sender);
    for (const auto& listed : matches)
      list.add(sender.state, listed);
  };
  try {
    for_each_match(source, *node, args, filter, patience, apply);
  } catch (const failure& error) {
    list.print();
    throw failure{error.what() + (". " + past + " " + count_of_messages(done))
                    + " before that; run the command again for the rest",
                  error.status};
  }
  list.print();
  flush_output();
  if (!stopped.empty())
    mention("the messages of stopped senders wait for paxtor messages retry --from KEY: "
            + shortened(join_text(stopped, ", ")));
  if (list.count() == 0)
    return complain(stopped.empty() ? "no waiting message matches, so nothing has changed"
                                    : "only stopped senders match, so nothing has changed",
                    exit_failure);
  if (args.dry_run)
    mention("this would " + verb + " " + count_of_messages(list.count()) + "; nothing has changed");
  else if (!args.given.json)
    std::cout << past << " " << count_of_messages(done)
              << (done < list.count() ? "; the others were gone by then.\n" : ".\n");
  flush_output();
  if (args.dry_run || done == 0 || !may_run)
    return exit_ok;
  if (order.action == message_order::kind::drop)
    mention("a dropped message may have run, or still run. Its sender finds that out: see its "
            "handler of errors, or paxtor history SENDER for a send_durably");
  else if (order.action == message_order::kind::erase)
    mention("an erased message may have run, or still run");
  return exit_ok;
}

int run_messages_retry(const messages_args& args, std::chrono::milliseconds patience) {
  if (!args.labels)
    return run_order(args, patience, {}, "retry", "Retried");
  if (!args.has_filter())
    return complain("--labels needs a filter, such as --to KEY", exit_usage);
  message_order order{message_order::kind::relabel};
  for (const auto& label : split(*args.labels, ',')) {
    const auto equals = label.find('=');
    if (equals == 0 || equals == std::string::npos)
      return complain("--labels: write '" + label + "' as KEY=VALUE", exit_usage);
    order.labels[label.substr(0, equals)] = label.substr(equals + 1);
  }
  // A message with a malformed definition could never be sent.
  registry::singleton_spec spec{"any", {}, order.labels};
  if (!registry::decode(registry::encode(spec), spec))
    return complain("--labels: these are too many, or too long", exit_usage);
  return run_order(args, patience, std::move(order), "relabel", "Relabelled");
}

int run_messages_drop(const messages_args& args, std::chrono::milliseconds patience) {
  if (!args.has_filter() && !args.all)
    return complain("say which messages to drop, as with --id ID, or add --all", exit_usage);
  return args.force ? run_order(args, patience, {message_order::kind::erase}, "erase", "Erased")
                    : run_order(args, patience, {message_order::kind::drop}, "drop", "Dropped");
}

void add_message_filters(CLI::App& command, messages_args& args) {
  const auto add = [&command](const char* name, std::optional<std::string>& value,
                              const char* type_name, const char* help) {
    command
      .add_option_function<std::string>(
        name, [&value](const std::string& text) { value = text; }, help)
      ->type_name(type_name);
  };
  add("--from", args.from, "KEY", "only those of this sender");
  add("--to", args.to, "KEY", "only those to this receiver");
  add("--job", args.job, "NAME", "only the jobs with this name");
  add("--type", args.type, "TEXT", "only those whose message type contains this text");
  add("--error", args.error, "TEXT",
      "only those whose own error contains this text, and not those behind them");
  add("--older-than", args.older_than, "DURATION", "only those that have waited for longer");
  add("--id", args.id, "ID", "only the one with this id");
  add_query_flags(command, args);
}

} // namespace

void add_messages_command(CLI::App& app, command_line& line) {
  const auto [list, list_args] =
    add_query(app, line, "messages", "List, retry or drop the durable messages and jobs that wait",
              run_messages);
  list->add_flag("--summary", list_args->summary,
                 "one line for all that need the same handlers and have the same cause");
  add_message_filters(*list, *list_args);
  list->footer("It starts no singleton. Without --from, it looks at every key.\n\n"
               "Example:\n  paxtor messages --summary");

  const auto [retry, retry_args] =
    add_query(*list, line, "retry", "Try the matching messages again now, also refused ones",
              run_messages_retry);
  retry
    ->add_option_function<std::string>(
      "--labels", [args = retry_args](const std::string& text) { args->labels = text; },
      "replace the labels that they ask of their receiver's host; '' removes all")
    ->type_name("KEY=VALUE,...");
  retry->add_flag("--dry-run", retry_args->dry_run, "only list them");
  add_message_filters(*retry, *retry_args);
  retry->footer("Example:\n  paxtor messages retry --job charge");

  const auto [drop, drop_args] =
    add_query(*list, line, "drop", "Give the matching messages up, so that those behind them go on",
              run_messages_drop);
  drop->add_flag("--all", drop_args->all, "drop without a filter");
  drop->add_flag("--force", drop_args->force,
                 "erase them at once, and tell neither their sender nor their receiver");
  drop->add_flag("--dry-run", drop_args->dry_run, "only list them");
  add_message_filters(*drop, *drop_args);
  drop->footer(
    R"(The sender may be busy meanwhile. The error handler of a request or job gets not_delivered if
it has not run and never will, or else outcome_unknown. One that has run just before gets its
answer. paxtor history SENDER shows the drop, and whether a send_durably has run.

Example:
  paxtor messages drop --error 'no such product' --dry-run)");
  // A filter in front would be ignored, and the order would hit more messages than was meant.
  for (auto* order : {retry, drop})
    order->preparse_callback([list = list, order](std::size_t) {
      if (!list->parse_order().empty())
        throw CLI::ValidationError{"put " + list->parse_order().front()->get_name() + " behind '"
                                   + order->get_name() + "'"};
    });
}

} // namespace paxtor::tools
