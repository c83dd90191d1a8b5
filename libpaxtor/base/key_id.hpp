#pragma once

/// \file
/// The id that a key spells. The shell and URLs read the word 42 as a number, and Python and C read
/// it as a string, so `42` and `"42"` must not name two things.
///
/// Two keys spell one id if they differ only in the quotes around numbers, `true`, `false` and
/// `null`, at any depth. A string that holds the JSON text of a key spells that key's id too.
/// Log entries are applied by these functions, so their results must never change.

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libpaxtor/base/term.hpp"

namespace paxtor {

/// The spelling with the fewest quotes, which stands for the id. None: `key` is that spelling.
/// `key` is canonical JSON. Any other text gives some result, too.
[[nodiscard]] std::optional<std::string> bare_spelling(std::string_view key);

/// Equal for two keys if and only if they spell one id.
[[nodiscard]] inline std::string id_of_key(std::string_view key) {
  auto unquoted = bare_spelling(key);
  return unquoted ? std::move(*unquoted) : std::string{key};
}

/// A string can hold the JSON of a key in endless ways, so `find_other_spelling` looks for only
/// one: the canonical text of an array or object. For each other such string, this returns the key
/// that it holds. A table without an index of ids must store that key in its place.
[[nodiscard]] std::optional<term> findable_spelling(const term& key);

/// False if `find_other_spelling` has nothing to look for, as for the plain string `"apple"`.
[[nodiscard]] bool has_other_spellings(const term& key);

/// Searches a sorted table: calls `is_wanted` with the other spellings of `key`, in a fixed order,
/// and returns the first that it accepts. A number costs one call. In a key with many numbers, it
/// skips the spellings whose beginning `may_have_prefix` denies, so the work grows with the similar
/// keys of the table. That function may err towards true, which never changes the result.
[[nodiscard]] std::optional<term>
find_other_spelling(const term& key, const std::function<bool(const term&)>& is_wanted,
                    const std::function<bool(const std::string&)>& may_have_prefix);

/// The word that `term::from_user` reads as this key, with the quotes that a shell needs.
[[nodiscard]] std::string shell_word_of_key(std::string_view key);

} // namespace paxtor
