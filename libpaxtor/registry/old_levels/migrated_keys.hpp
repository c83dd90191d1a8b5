#pragma once

/// \file
/// Keys that the build 19d7842 stored in another form than today's (V2). It kept `1.0` and `1`
/// apart; today they are one key.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libpaxtor/base/term.hpp"

namespace paxtor::registry {

/// How every spare key begins.
inline constexpr std::string_view spare_key_head = R"(["paxtor.migrated",)";

/// Returns today's form of a stored key, or nullopt if the key already has that form.
[[nodiscard]] std::optional<term> current_form(const std::string& stored);

/// Returns the start that all spare keys of `key` share.
[[nodiscard]] std::string spare_key_prefix(std::string_view key);

/// Returns the key for an entry or a lock whose own key, `key`, is taken:
/// `["paxtor.migrated",KEY,NUMBER]`. A very long key is replaced by its hash.
[[nodiscard]] term spare_key(const term& key, std::uint64_t number);

} // namespace paxtor::registry
