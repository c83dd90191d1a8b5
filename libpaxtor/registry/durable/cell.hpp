#pragma once

/// \file
/// A cell is the saved state of one key. Only the key's owner can change it (C1), and the next
/// owner gets it (C2). The registry does not look into its parts.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/ids.hpp"

namespace paxtor::registry {

/// The part that has the user's value, as CBOR.
inline constexpr std::string_view value_part = "value";
/// The receipt of a request that counts once (C6) is a part of this name, followed by its key.
inline constexpr std::string_view receipt_prefix = "once:";
/// The rows of maps and the named alarms (C12) are parts whose names begin so.
inline constexpr std::string_view map_prefix = "map:";
/// The same for the durable messages and jobs that wait (C14).
inline constexpr std::string_view outbox_prefix = "out:";
/// The same for the answers by which a receiver recognises a repeat of a message (C14).
inline constexpr std::string_view inbox_prefix = "in:";
/// The mark of a `clear` (C12). Its name goes on with the prefix that was cleared.
inline constexpr std::string_view clear_mark_prefix = "cleared:";

/// D9: whether the feed of changes needs this part, beside the value.
[[nodiscard]] constexpr bool is_followed_row(std::string_view name) {
  return name.starts_with(map_prefix) || name.starts_with(outbox_prefix)
         || name.starts_with(clear_mark_prefix);
}

/// What each cell and each part counts beside its texts: about what a voter needs to keep it.
inline constexpr std::size_t cell_overhead = 256;
inline constexpr std::size_t part_overhead = 128;
/// The most that one part may count, and all parts of a cell that is not extended.
inline constexpr std::size_t max_cell_bytes = std::size_t{1} << 20U;
/// C11: users' data may fill an extended cell up to the first size. The rest is for receipts, so
/// that a full singleton still takes the requests that free room.
inline constexpr std::size_t max_singleton_bytes = std::size_t{64} << 20U;
inline constexpr std::size_t max_extended_bytes = std::size_t{72} << 20U;
/// The sum of `wire_size` in one extended save. The rest of a log entry is for its key and spec.
inline constexpr std::size_t max_save_bytes = std::size_t{3968} << 10U;
inline constexpr std::size_t max_tag_bytes = 64;
/// The quota of all cells until an operator sets another, in a cluster that was founded below level
/// 2, and in one that was founded at level 2. Never change them: a build that began with another
/// number would make another state of the same log.
inline constexpr std::uint64_t first_quota = std::uint64_t{64} << 20U;
inline constexpr std::uint64_t first_stored_quota = std::uint64_t{8} << 30U;
/// The largest quota below level 2, where voters keep all cells in memory, and from level 2 on.
inline constexpr std::uint64_t max_memory_quota = std::uint64_t{1} << 30U;
inline constexpr std::uint64_t max_quota = std::uint64_t{256} << 30U;
/// The end of the year 9999, in ms since 1970.
inline constexpr std::uint64_t latest_alarm_ms = 253'402'300'799'999;
inline constexpr std::uint64_t max_schema = 1'000'000;
/// An extended cell has this schema until its last page is imported, so that no host starts it.
inline constexpr std::uint64_t unfinished_import_schema = max_schema + 1;

/// By name. No part of a cell is empty.
using cell_parts = std::map<std::string, blob, std::less<>>;

/// C11: only an extended cell may be large, or have maps and messages. A host of 0.2.0 would
/// corrupt it, and so never gets it.
struct cell_extension {
  /// When a named alarm or a message next needs the singleton to run. 0: never.
  std::uint64_t wake_ms = 0;
  std::string tag{};
  /// Describes the oldest message that is stuck. Empty: none is.
  std::string stuck{};

  bool operator==(const cell_extension&) const = default;
  void fields(auto& archive) { archive(wake_ms, tag, stuck); }
};

/// What the owner of a key gets of its cell. A key without a cell has the defaults.
struct cell {
  /// The log entry of the last save.
  index version;
  /// Of a singleton's value, from 1. A lock's is 0.
  std::uint64_t schema = 0;
  /// The user's alarm (C5), and when the last receipt expires (C6), in ms since 1970. 0: none.
  std::uint64_t alarm_ms = 0;
  std::uint64_t tidy_ms = 0;
  cell_parts parts{};
  std::optional<cell_extension> extension{};

  bool operator==(const cell&) const = default;
  void fields(auto& archive) {
    archive(version, schema, alarm_ms, tidy_ms, parts, unless_default{extension});
  }
};

/// What a host must understand to run a singleton with its cell.
struct cell_format {
  /// 0: there is no cell.
  std::uint64_t schema = 0;
  bool extended = false;
};

/// What a part counts towards `max_cell_bytes` and the quota.
[[nodiscard]] constexpr std::size_t part_size(std::string_view name, std::size_t bytes) {
  return part_overhead + name.size() + bytes;
}

/// The most that a part takes in an encoded save.
[[nodiscard]] constexpr std::size_t wire_size(std::string_view name, std::size_t bytes) {
  return 8 + name.size() + bytes;
}

/// Whether a value or a whole cell has more than 80 % of its limit.
[[nodiscard]] constexpr bool is_near_limit(std::size_t value_bytes, std::size_t all_bytes) {
  return value_bytes > max_cell_bytes / 5 * 4 || all_bytes > max_singleton_bytes / 5 * 4;
}

/// Adds the next page of a state to the pages before. False: it was changed or erased in between.
[[nodiscard]] bool append_page(stored_state& pages, const std::optional<stored_state>& next);

/// The earlier of the times that are not 0.
[[nodiscard]] std::uint64_t wake_time(std::uint64_t alarm_ms, std::uint64_t tidy_ms);

/// A wake time for people. C22: a sender that has only refused messages keeps `latest_alarm_ms` as
/// its own, so that it is searched for messages, but nothing is due then.
[[nodiscard]] std::optional<wall_time> shown_wake_time(const std::optional<wall_time>& stored);

/// What `state` would count towards the quota. REQUIRES: it has its parts and spec.
[[nodiscard]] std::size_t counted_size(const stored_state& state);

/// The cell that the answer to a `query_state` describes.
[[nodiscard]] cell cell_of(const stored_state& report);

/// A host lists this among its types, beside `type`, if it reads cells of the schemas up to
/// `schema`. No other host is chosen for a singleton that has such a cell.
[[nodiscard]] std::string schema_tag(std::string_view type, std::uint64_t schema);

} // namespace paxtor::registry
