#include "tools/cli/query.hpp"

#include <iostream>

#include "actors/client/call.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/one_id.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

void add_query_flags(CLI::App& app, query_args& args) {
  app.add_option("--timeout", args.timeout, "give up after this time (status 75)")
    ->type_name("TIME")
    ->capture_default_str();
  args.given.add_to(app, stay::command);
}

std::chrono::milliseconds patience_of(const query_args& args) {
  const auto patience = parse_duration(args.timeout);
  if (!patience)
    throw failure{"--timeout: " + patience.why(), exit_usage};
  return *patience;
}

key typed_key(const std::string& text) {
  auto result = key::from_user(text);
  if (!result.ok())
    throw failure{result.problem(), exit_usage};
  return result;
}

std::optional<singleton_report> find_twin(client& node, const term& name,
                                          std::chrono::milliseconds patience) {
  if (!has_other_spellings(name))
    return std::nullopt;
  const auto question =
    detail::make_call(registry::query{registry::query_name{name, std::string{}}}, patience);
  auto twin = ask_cluster<std::optional<singleton_report>>(
    node, patience, [api = node.api(), question](auto* self) {
      return detail::call_sender::send(api, self, question);
    });
  if (twin && (twin->name == name.text() || twin->type.empty()))
    twin.reset();
  return twin;
}

std::string hint_at_twin(client& node, const key& name, std::chrono::milliseconds patience) {
  const auto typed = term::from_canonical(name.text());
  const auto twin = find_twin(node, typed, patience);
  if (!twin)
    return {};
  return printable(registry::describe_twin(typed, term::from_canonical(twin->name), twin->type));
}

void refuse_twin(client& node, const key& name, std::chrono::milliseconds patience) {
  if (const auto hint = hint_at_twin(node, name, patience); !hint.empty())
    throw failure{hint, exit_failure};
}

std::string json_line(const nlohmann::json& value) {
  return printable_json(json_text(value));
}

void print_json(const nlohmann::json& value) {
  std::cout << json_line(value) << '\n';
  flush_output();
}

std::string show(const std::string& text) {
  return text.empty() ? "-" : text;
}

std::string show(const std::optional<std::chrono::milliseconds>& time) {
  return time ? show_duration(*time) : "-";
}

} // namespace paxtor::tools
