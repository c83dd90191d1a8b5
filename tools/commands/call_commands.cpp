/// `paxtor call` and `paxtor calls`: the calls with JSON that durable types offer.

#include <iostream>
#include <optional>

#include <CLI/CLI.hpp>

#include "actors/http/routes/json_caller.hpp"
#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/json.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/literal_words.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

struct call_args : query_args {
  std::string type;
  std::string key;
  std::string call;
  std::optional<std::string> argument;
  std::optional<std::string> idempotency_key;
};

/// Throws a `failure`.
actors::json_request request_of_call(const call_args& args, std::chrono::milliseconds patience) {
  (void)typed_key(args.key);
  // As from an unset variable. The caller believes that a repeat is safe.
  if (args.idempotency_key && args.idempotency_key->empty())
    throw failure{"--idempotency-key is empty: give each request its own key", exit_usage};
  actors::json_request request{
    args.type, args.key, args.call, "", args.idempotency_key.value_or(""), patience};
  if (args.argument) {
    const auto value =
      parse_typed_json(*args.argument, actors::max_argument_depth, double_texts::any_precision);
    if (!value || !is_utf8(*args.argument))
      throw failure{"the argument: " + (value ? "it is not UTF-8" : value.why()), exit_usage};
    request.argument = json_text(*value);
  }
  return request;
}

int run_call(const call_args& args, std::chrono::milliseconds patience) {
  const auto request = request_of_call(args, patience);
  const auto node = join_for_command(args.given, "call");
  const auto result = actors::call_with_json(node->api(), request);
  if (args.given.json)
    std::cout << actors::json_line_of(result) << '\n';
  else if (result.status == 200)
    std::cout << printable_json(result.text) << '\n';
  flush_output();
  if (result.status == 200)
    return exit_ok;
  if (result.outcome == actors::call_outcome::unknown)
    return complain("the call may have been done: " + result.text, exit_timed_out);
  if (result.outcome == actors::call_outcome::done)
    return complain("the singleton answers: " + result.text, exit_failure);
  if (result.status == 412)
    return complain("the call was not done: " + result.text, exit_busy);
  return complain("the call was not done: " + result.text,
                  result.status == 400 || result.status == 404 ? exit_usage : exit_failure);
}

int run_calls(const query_args& args, std::chrono::milliseconds patience) {
  const auto node = join_for_command(args.given, "calls");
  const auto calls = actors::list_offered_calls(node->system(), node->api(), patience);
  if (!calls)
    throw failure{calls.error()};
  table out{{"TYPE", "CALL", ">HOSTS", "ARGUMENT"}};
  for (const auto& offer : *calls) {
    if (args.given.json)
      print_json(actors::json_of_offer(offer));
    out.add({offer.type, offer.call, std::to_string(offer.hosts.size()), show(offer.example)});
  }
  if (!args.given.json && out.empty())
    std::cout << "No running host offers calls. A type names them in durable_options::calls.\n";
  else if (!args.given.json)
    out.print(std::cout);
  flush_output();
  return exit_ok;
}

} // namespace

void add_call_commands(CLI::App& app, command_line& line) {
  const auto [call, args] = add_query(
    app, line, "call", "Call a durable singleton with JSON, and print its reply", run_call);
  call->add_option("TYPE", args->type, "the singleton's type")->required();
  call->add_option("KEY", args->key, typed_help)->required();
  call->add_option("CALL", args->call, "one of the calls that 'paxtor calls' lists")->required();
  add_optional_word(*call, "ARGUMENT", args->argument, typed_help);
  add_optional_word(*call, "--idempotency-key", args->idempotency_key,
                    "the call counts once, however often it is repeated with this key")
    ->type_name("TEXT");
  add_query_flags(*call, *args);
  call->footer(
    R"(The singleton starts if needed. With an idempotency key, the call is sent again through a
fail-over. Status 75 means that it may have been done: repeat it with the same key.

Example:
  paxtor call order order-1 buy '{"event":"concert","seat":7,"card":"4242"}')");

  const auto [calls, list_args] =
    add_query(app, line, "calls", "List the calls that the hosts offer", run_calls);
  add_query_flags(*calls, *list_args);
  calls->footer(R"(ARGUMENT shows each call's argument with its default values.

Example:
  paxtor calls)");
}

} // namespace paxtor::tools
