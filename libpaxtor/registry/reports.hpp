#pragma once

/// \file
/// How the answers of <paxtor/reports.hpp> travel between nodes.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/backup_messages.hpp"
#include "libpaxtor/registry/durable/feed_messages.hpp"

namespace paxtor::registry {

/// Any answer to a question: of the registry, of who votes (voter_set), or of a singleton's host
/// (singleton_failures). nullopt: there is no such entry or singleton. Append only, as the fields
/// of each.
using report =
  std::variant<lock_report, member_list, std::optional<stored_entry>, entry_list,
               std::optional<singleton_report>, cluster_counts, voter_set, drain_report,
               release_report, singleton_failures, lock_list, name_list, event_list, key_history,
               backup_part, control_report, rebalance_report, std::optional<stored_state>,
               state_list, save_report, bucket_list, erase_report, feed_page>;

/// An event on its way to whoever keeps the past. All events that there ever were are numbered,
/// also those that are not told: so whoever has some of them can say how many are missing.
struct told_event {
  paxtor::event what;
  std::uint64_t number = 0;
  /// The one that was told before it; 0: it is the first. Who does not have that one has missed
  /// something that others were told.
  std::uint64_t previous_index = 0;
  std::uint64_t previous_part = 0;
  /// Events since then that were not told.
  std::uint64_t dropped = 0;
  /// leader_elected: whose node `what.who` is, which the log knows and the registry does not.
  voter_id voter{};
  void fields(auto& archive) { archive(what, number, previous_index, previous_part, dropped); }
};

/// The most items of a long queue or list that a report shows.
inline constexpr std::size_t max_waiting_shown = 100;

/// A key for people: whole if it has `max_bytes` at most. REQUIRES: that is 3 or more.
[[nodiscard]] std::string brief(const std::string& key, std::size_t max_bytes = 256);

[[nodiscard]] std::string encode(const report& what);
/// Total, as paxtor::decode.
[[nodiscard]] bool decode(std::string_view bytes, report& out);

/// Events as they are kept.
[[nodiscard]] std::string encode(const std::vector<told_event>& what);
[[nodiscard]] bool decode(std::string_view bytes, std::vector<told_event>& out);

} // namespace paxtor::registry
