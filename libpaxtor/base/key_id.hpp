#pragma once

/// \file
/// The id that a key spells. The shell and URLs read the word 42 as a number, and Python and C read
/// it as a string, so `42` and `"42"` must not name two things.
///
/// Two keys spell one id if they differ only in the quotes around numbers, `true`, `false` and
/// `null`, at any depth. A string that holds the JSON text of a key spells that key's id too.
/// Log entries are applied by these functions, so their results must never change.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libpaxtor/base/term.hpp"

namespace paxtor {

/// `other_spellings` mixes quoted and bare values in keys that have at most this many.
inline constexpr std::size_t max_mixed_values = 4;

/// The spelling with the fewest quotes, which stands for the id. None: `key` is that spelling.
/// `key` is canonical JSON. Any other text gives some result, too.
[[nodiscard]] std::optional<std::string> bare_spelling(std::string_view key);

/// Equal for two keys if and only if they spell one id.
[[nodiscard]] inline std::string id_of_key(std::string_view key) {
  auto unquoted = bare_spelling(key);
  return unquoted ? std::move(*unquoted) : std::string{key};
}

/// The keys to look for in a table that has no index of ids. Each costs a look-up, so it leaves out
/// the improbable ones: for a plain string, such as `"apple"`, there are none.
[[nodiscard]] std::vector<term> other_spellings(const term& key);

/// The word that `term::from_user` reads as this key, with the quotes that a shell needs.
[[nodiscard]] std::string shell_word_of_key(std::string_view key);

} // namespace paxtor
