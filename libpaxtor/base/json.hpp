#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

namespace paxtor {

/// The one way in which JSON becomes text for people, programs and peers: one line. Texts of peers
/// and users may hold bytes that are not UTF-8: shown with a replacement, never thrown over.
[[nodiscard]] std::string json_text(const nlohmann::json& what);

/// False for text that no JSON can hold as it is.
[[nodiscard]] bool is_utf8(const std::string& text);

/// The text of a field of an object; empty if there is none.
[[nodiscard]] std::string text_in(const nlohmann::json& object, const char* name);

} // namespace paxtor
