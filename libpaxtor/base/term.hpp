#pragma once

/// \file
/// Terms: the JSON values that name locks, singletons and KV entries, in canonical form (keys
/// sorted, compact dump, whole numbers of 64 bits as integers), so that equal values are equal
/// strings on every replica.

#include <cstddef>
#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor {

/// The most bytes a term's canonical form may have. Longer ones are refused by the API and by
/// peers.
inline constexpr std::size_t max_term_bytes = 4096;

/// The deepest nesting of arrays and objects in a term.
inline constexpr std::size_t max_term_depth = 32;

/// A canonical term. Cheap to compare and order; ordered by its bytes.
class term {
public:
  /// The term `null`.
  term() : text_("null") {}

  /// Makes the canonical form of `value`. None if it is too long, too deep, holds invalid UTF-8 or
  /// a number that is not finite.
  [[nodiscard]] static result<term> from_json(const nlohmann::json& value);

  /// Parses JSON text. Same errors, and those of parse_exact_json: a syntax error with its byte, a
  /// member named twice, a number that cannot be held exactly.
  [[nodiscard]] static result<term> parse(std::string_view text);

  /// What an operator types (parse_typed_id): `stock/42` and `"stock/42"` are the same term, `42`
  /// is a number, `12e4` is text. Never empty.
  [[nodiscard]] static result<term> from_user(std::string_view text);

  /// Wraps text that is known to be canonical (decoded from the log). REQUIRES: it came from
  /// `text()`.
  [[nodiscard]] static term from_canonical(std::string text) {
    term result;
    result.text_ = std::move(text);
    return result;
  }

  /// The canonical form.
  [[nodiscard]] const std::string& text() const { return text_; }

  [[nodiscard]] nlohmann::json to_json() const;

  auto operator<=>(const term&) const = default;

  template <class Packer>
  void msgpack_pack(Packer& pk) const {
    pk.pack(text_);
  }

  void read_from(auto& reader) { text_ = reader.read_bytes(); }

private:
  std::string text_;
};

[[nodiscard]] inline const std::string& to_string(const term& x) {
  return x.text();
}

} // namespace paxtor
