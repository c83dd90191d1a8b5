#pragma once

/// \file
/// What the commands that ask one question share.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "libpaxtor/base/term.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/command_line.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/settings.hpp"

namespace paxtor::tools {

struct query_args {
  settings given;
  std::string timeout = "10s";
};

/// Adds the flags of a node and --timeout.
void add_query_flags(CLI::App& app, query_args& args);

/// The deadline. Throws a `failure` if it is none.
[[nodiscard]] std::chrono::milliseconds patience_of(const query_args& args);

/// Adds a command, which `run(args, patience)` does unless a subcommand of its own was picked.
/// Returns it and its arguments, for their options.
template <class Args>
auto add_query(CLI::App& app, command_line& line, const char* name, const char* help,
               int (*run)(const Args&, std::chrono::milliseconds)) {
  auto args = std::make_shared<Args>();
  auto* sub = app.add_subcommand(name, help);
  sub->callback([args, sub, run, &line] {
    if (sub->get_subcommands().empty())
      line.chosen = [args, run] { return run(*args, patience_of(*args)); };
  });
  return std::pair{sub, args};
}

/// What is said of words that typed_key and others take.
inline constexpr const char* typed_help = "JSON, or text that is taken as a JSON string";

/// The key that was typed. Throws a `failure` if it is none.
[[nodiscard]] key typed_key(const std::string& text);

/// Asks the cluster by `ask(self)`, as await does. Throws a `failure`.
template <class Answer, class Ask>
[[nodiscard]] Answer ask_cluster(client& node, std::chrono::milliseconds patience, Ask ask) {
  auto answer = await<Answer>(node.system(), patience + std::chrono::seconds{1}, ask);
  if (!answer)
    throw failure{answer.error()};
  return std::move(*answer);
}

/// If `name` names no singleton, but another spelling of it does: that one's key and type. Throws a
/// `failure`.
[[nodiscard]] std::optional<singleton_report> find_twin(client& node, const term& name,
                                                        std::chrono::milliseconds patience);

/// A sentence that says what to type for that singleton. Empty: there is none.
[[nodiscard]] std::string hint_at_twin(client& node, const key& name,
                                       std::chrono::milliseconds patience);

/// Throws that sentence as a `failure`, if there is one.
void refuse_twin(client& node, const key& name, std::chrono::milliseconds patience);

/// One line, which cannot steer a terminal: see `printable_json`.
[[nodiscard]] std::string json_line(const nlohmann::json& value);

/// --json: one line.
void print_json(const nlohmann::json& value);

/// For people: "-" for what there is none of.
[[nodiscard]] std::string show(const std::string& text);
[[nodiscard]] std::string show(const std::optional<std::chrono::milliseconds>& time);

} // namespace paxtor::tools
