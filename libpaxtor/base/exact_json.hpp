#pragma once

/// \file
/// JSON text whose meaning survives: numbers are read exactly or not at all, and an object that
/// names a member twice is refused. nlohmann's own parser rounds the former and drops one of the
/// latter, so that two texts which differ would become one key.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor {

/// The texts that count as a double. A key has one text, but the programs that send an argument
/// write 19.99 also as 19.989999999999998, or with more digits still.
enum class double_texts : std::uint8_t { shortest, any_precision };

/// Parses JSON text. A number whose value is a whole number of 64 bits becomes that integer,
/// however it is written (`1.0`, `10e-1`, `-0`); any other becomes the double that is written as
/// that number. None: a syntax error, with its byte; a member that is named twice; a number that
/// neither 64 bits nor a double give back digit for digit; deeper than `max_depth`.
[[nodiscard]] result<nlohmann::json>
parse_exact_json(std::string_view text, std::size_t max_depth,
                 double_texts doubles = double_texts::shortest);

/// As `parse_exact_json`, for an object in a file. Within its member `keeps_doubles`, `1.0` stays a
/// double. `error_byte` becomes the place of a syntax error, counted from 1, or else 0.
[[nodiscard]] result<nlohmann::json> parse_exact_record(std::string_view text,
                                                        std::size_t max_depth,
                                                        std::string_view keeps_doubles,
                                                        std::size_t& error_byte);

/// What people type: JSON if it begins with `{`, `[` or `"`, is a plain decimal (`42`, `-7`,
/// `1.50`) or `true`, `false`, `null`, blanks around it aside; else the text itself as a JSON
/// string: `12e4` and `007` are text. Errors as parse_exact_json's.
[[nodiscard]] result<nlohmann::json>
parse_typed_json(std::string_view text, std::size_t max_depth,
                 double_texts doubles = double_texts::shortest);

/// As `parse_typed_json`, but it refuses a word that would lose characters: the version `1.10` is
/// not the version `1.1`.
[[nodiscard]] result<nlohmann::json> parse_typed_id(std::string_view text, std::size_t max_depth);

/// `-?(0|[1-9][0-9]*)([.][0-9]+)?`: how people write a number that is one. Not 12e4, which may be
/// the hash of a commit, and not 007.
[[nodiscard]] bool is_plain_decimal(std::string_view text);

/// The shortest plain decimal that is read as this number: `0.00001`, not `1e-05`.
/// REQUIRES: `number` is from `parse_exact_json`.
[[nodiscard]] std::string word_of_number(const nlohmann::json& number);

/// True if `value`, rounded to as many digits as `number` has, is that number. So the float that is
/// nearest to 0.1 is written as 0.1, but no float is written as 16777217.
/// REQUIRES: `number` is a finite number.
[[nodiscard]] bool is_written_as(double value, const nlohmann::json& number);

/// A double as the number that it is: an integer where its value is a whole number of 64 bits.
[[nodiscard]] nlohmann::json exact_number(double value);

} // namespace paxtor
