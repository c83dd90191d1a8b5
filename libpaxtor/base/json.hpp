#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

namespace paxtor {

/// The one way in which JSON becomes text for people, programs and peers: one line. Texts of peers
/// and users may hold bytes that are not UTF-8: shown with a replacement, never thrown over.
[[nodiscard]] std::string json_text(const nlohmann::json& what);

/// False for text that no JSON can hold as it is.
[[nodiscard]] bool is_utf8(const std::string& text);

/// The text of a field of an object; empty if there is none.
[[nodiscard]] std::string text_in(const nlohmann::json& object, const char* name);

/// The offset of the first bracket that nests deeper than `max_depth`, or npos. Check foreign text
/// with it before parsing: copying, comparing and printing a value recurse once per level.
[[nodiscard]] std::size_t find_too_deep(std::string_view text, std::size_t max_depth);

/// Whether the value has more than `max_depth` levels of arrays and objects.
[[nodiscard]] bool nests_deeper(const nlohmann::json& value, std::size_t max_depth);

} // namespace paxtor
