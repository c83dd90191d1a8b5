#pragma once

/// \file
/// R5: a typed interface in the short form by which the registry compares callers with hosts. Each
/// message is a hash of a few letters, and the hashes are sorted. Nodes of different releases
/// compare them, so the form must never change.

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace paxtor::registry {

/// The codes of 128 messages. A larger interface is compared by that many of its messages.
inline constexpr std::size_t max_interface_bytes = 768;

[[nodiscard]] std::string interface_codes(const std::set<std::string>& signatures);

/// The part of a spec's `codes` that a registry at this feature level keeps.
[[nodiscard]] std::string_view heeded_interface(std::string_view codes, std::uint64_t level);

/// The number of messages that are in `wanted`, and not in `offered`. Safe for any bytes.
[[nodiscard]] std::size_t missing_messages(std::string_view offered, std::string_view wanted);

/// True if `after` has all messages of `before`, and more.
[[nodiscard]] bool interface_grows(std::string_view before, std::string_view after);

/// A host lists this among its types, which voters of every release store.
[[nodiscard]] std::string interface_tag(std::string_view type, std::string_view codes);
[[nodiscard]] bool is_interface_tag(std::string_view type);

/// The codes that a host has for `type`, or none. REQUIRES: `types` is sorted.
[[nodiscard]] std::string_view offered_interface(const std::vector<std::string>& types,
                                                 std::string_view type);

} // namespace paxtor::registry
