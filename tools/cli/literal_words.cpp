#include "tools/cli/literal_words.hpp"

#include <algorithm>
#include <functional>
#include <utility>

#include <CLI/CLI.hpp>

#include "libpaxtor/base/characters.hpp"

namespace paxtor::tools {

namespace {

void mask_word(std::string& word) {
  // Of --name=value, only the value is the user's.
  const auto equals = word.starts_with("--") ? word.find('=') : std::string::npos;
  const auto start = equals == std::string::npos ? 0 : equals + 1;
  // A dash at the very beginning makes an option.
  if (start < word.size() && !(start == 0 && word[start] == '-')
      && !is_ascii_alphanumeric(word[start]))
    word.insert(start, 1, '\0');
}

std::string unmasked_word(std::string word) {
  std::erase(word, '\0');
  return word;
}

/// CLI11 takes any next word for an option's value. A flag in that place means that the value is
/// missing, as when a variable is empty and not quoted.
void refuse_flag_as_value(const CLI::App& app, const CLI::Option& option, const std::string& word) {
  if (option.get_positional() || !word.starts_with("--"))
    return;
  const auto flag = word.substr(0, word.find('='));
  const auto* level = &app;
  while (level != nullptr && level->get_option_no_throw(flag) == nullptr)
    level = level->get_parent();
  if (level != nullptr)
    throw CLI::ValidationError("its value is missing, because " + flag
                               + " is a flag; if that is the value, write " + option.get_name()
                               + "=" + flag);
}

void unmask_in_options(CLI::App& app) {
  // A transform runs before the option's checks.
  for (auto* option : app.get_options())
    option->transform([&app, option](std::string word) {
      refuse_flag_as_value(app, *option, word);
      return unmasked_word(std::move(word));
    });
  for (auto* command : app.get_subcommands(std::function<bool(CLI::App*)>{}))
    unmask_in_options(*command);
}

} // namespace

void parse_literally(CLI::App& app, std::vector<std::string> words) {
  unmask_in_options(app);
  std::ranges::for_each(words, mask_word);
  // CLI11 takes them from the end.
  std::ranges::reverse(words);
  app.parse(words);
}

std::vector<std::string> remaining_words(const CLI::App& app) {
  auto words = app.remaining(true);
  std::ranges::transform(words, words.begin(), unmasked_word);
  return words;
}

CLI::Option* add_optional_word(CLI::App& app, const std::string& name,
                               std::optional<std::string>& word, const std::string& help) {
  return app.add_option_function<std::string>(
    name, [&word](const std::string& typed) { word = typed; }, help);
}

} // namespace paxtor::tools
