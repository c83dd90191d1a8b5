#pragma once

/// \file
/// CLI11 reads some words as its own syntax, and each version has more of them: `[a,b]` is a list,
/// and from 2.5 on `[[11]]` is `[1]`. Keys, values and notes must arrive as they were typed. So
/// CLI11 gets each word that begins with a sign with a NUL byte in front, which no argument can
/// contain, and each option takes that byte off again.

#include <optional>
#include <string>
#include <vector>

namespace CLI {
class App;
class Option;
} // namespace CLI

namespace paxtor::tools {

/// As `app.parse`. `words` are the arguments after the program's name.
/// REQUIRES: all commands and options were added. THROWS: a `CLI::ParseError`.
void parse_literally(CLI::App& app, std::vector<std::string> words);

/// The words that no option of `app` or its subcommands has taken, as they were typed. Use it in
/// place of `app.remaining()`.
[[nodiscard]] std::vector<std::string> remaining_words(const CLI::App& app);

/// Adds an option whose word may be empty. Use it in place of `add_option` with an optional, where
/// newer versions take an empty word for none: `--if-value ""` would be no condition.
CLI::Option* add_optional_word(CLI::App& app, const std::string& name,
                               std::optional<std::string>& word, const std::string& help);

} // namespace paxtor::tools
