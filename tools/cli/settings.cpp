#include "tools/cli/settings.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <random>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "actors/config/typed_input.hpp"
#include "libpaxtor/base/characters.hpp"
#include "tools/cli/config_file.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"

// CLI11 could read variables and config files, too. Its errors do not name the variable, nor the
// line of a file, and it would not know which of them a command ignores.

namespace paxtor::tools {

namespace {

using actors::option;

/// One setting as given somewhere.
struct given {
  nlohmann::json value;
  std::string origin; ///< "--ttl", "PAXTOR_TTL", "paxtor.json:4: \"ttl\""
};

/// Lets a config file name the files beside it, wherever its directory is copied.
nlohmann::json expand_config_dir(const nlohmann::json& value, const std::string& file) {
  const auto* text = value.get_ptr<const std::string*>();
  if (text == nullptr || !text->starts_with(config_dir_prefix))
    return value;
  return (std::filesystem::path{file}.parent_path() / text->substr(config_dir_prefix.size()))
    .string();
}

result<std::map<std::string, given>> from_file(const std::string& typed) {
  const auto file = actors::path_without_line_end(typed);
  if (const auto why = actors::path_fault(file); !why.empty())
    return problem{"cannot read the config file: " + why};
  const auto entries = read_config(file);
  if (!entries)
    return problem{entries.why()};
  std::map<std::string, given> found;
  for (const auto& entry : *entries) {
    if (actors::find_option(entry.key) == nullptr)
      return problem{entry.origin + ": unknown key \"" + shortened(entry.key) + "\"; "
                     + actors::suggest_option(entry.key)};
    found[entry.key] = {expand_config_dir(entry.value, file),
                        entry.origin + ": \"" + entry.key + "\""};
  }
  return found;
}

} // namespace

void settings::add_to(CLI::App& app, stay kind) {
  for (const auto& one : actors::all_options()) {
    if (kind > one.scope)
      continue;
    auto* const into = &flags;
    const std::string key{one.name};
    const auto help = one.explain(one.usual.of(kind));
    if (one.is_flag()) {
      // The table reads the value after "=". CLI11 would take every number but 0 for on.
      app.add_flag("--" + one.dashed())
        ->description(help)
        ->each([into, key](const std::string& given) { (*into)[key] = {given}; })
        ->group("Node");
      continue;
    }
    // Not from the option's callback, where CLI11 adds a word of its own to "{}".
    const auto take = [into, key](const std::string& word) { (*into)[key].push_back(word); };
    const bool is_list = one.write({}).is_array();
    app.add_option("--" + one.dashed(), CLI::callback_t{}, help)
      ->each(take)
      ->type_name(std::string{one.form})
      ->type_size(1)
      ->expected(1, is_list ? CLI::detail::expected_max_vector_size : 1)
      ->allow_extra_args(false)
      ->group("Node");
  }
  app
    .add_option("--config", config_file,
                "a JSON file with the settings above as keys (join_timeout)")
    ->type_name("FILE")
    ->group("Node");
  app.add_flag("--json", json, "print JSON");
}

void settings::inherit(const settings& outer) {
  // Both leave what is there alone.
  auto theirs = outer.flags;
  flags.merge(theirs);
  if (config_file.empty())
    config_file = outer.config_file;
  json = json || outer.json;
}

result<node_options> settings::resolve(stay kind, node_options usual) const {
  for (const auto& warning : actors::misspelt_variables())
    mention(warning);
  auto path = config_file;
  if (path.empty()) {
    if (const char* text = std::getenv("PAXTOR_CONFIG"); text != nullptr)
      path = text;
  }
  const auto file = path.empty() ? std::map<std::string, given>{} : from_file(path);
  if (!file)
    return problem{file.why()};
  for (const auto& one : actors::all_options()) {
    const std::string key{one.name};
    const bool own_only = kind > one.scope || (kind != stay::node && key == "name");
    const char* text = own_only ? nullptr : std::getenv(one.variable().c_str());
    given item;
    if (const auto flag = flags.find(key); flag != flags.end())
      item = {join_text(flag->second, ","), "--" + one.dashed()};
    else if (text != nullptr && *text != '\0')
      item = {text, one.variable()};
    else if (const auto found = file->find(key); found != file->end() && !own_only)
      item = found->second;
    else
      continue;
    if (const auto why = one.read(item.value, usual); !why.empty())
      return problem{item.origin + ": " + why};
  }
  if (usual.voters.empty() && !usual.alone)
    return problem{"no cluster given: pass --voters a=HOST:PORT,b=HOST:PORT,c=HOST:PORT (or "
                   "PAXTOR_VOTERS, or \"voters\" in a --config file)"};
  return usual;
}

std::string unique_name(const std::string& tool) {
  char host[64] = "host";
  gethostname(host, sizeof host - 1);
  // A name is part of NAME=HOST:PORT,.. and of lines: what a host may be called is not always fit.
  for (char* c = host; *c != '\0'; ++c) {
    if (!is_ascii_alphanumeric(*c) && *c != '.' && *c != '-')
      *c = '-';
  }
  // It begins with a letter, so that the dashboard does not take it for a program's process id.
  const auto tail = hex_text(0xa00000 + std::random_device{}() % 0x600000, 6);
  return tool + "-" + host + "-" + std::to_string(getpid()) + "-" + tail;
}

} // namespace paxtor::tools
