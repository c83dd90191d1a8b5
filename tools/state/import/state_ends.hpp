#pragma once

/// \file
/// Finds the other end of a message: in the file of an import, or else in the cluster.

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "tools/state/export/state_source.hpp"
#include "tools/state/import/message_risks.hpp"
#include "tools/state/import/state_spool.hpp"

namespace paxtor::tools {

/// Each costs a round trip, while callers may wait. Further ones count as unknown.
inline constexpr std::size_t max_read_message_ends = 1000;

/// Every function throws a `failure`.
class message_ends {
public:
  /// `cluster_state` is null if it has no state at all, and `file` for a repair.
  /// REQUIRES: both outlive this.
  message_ends(state_source* cluster_state, state_spool* file, bool skips_existing)
      : cluster_(cluster_state), file_(file), skips_existing_(skips_existing) {}

  /// The result must not outlive this.
  [[nodiscard]] replacement replacement_for(const state_origin& origin, bool is_edited);

private:
  [[nodiscard]] const message_end& find(const std::string& moment, const std::string& key_text);
  [[nodiscard]] message_end read(const std::string& key_text,
                                 const std::optional<state_origin>& origin);
  [[nodiscard]] stored_state read_answers_and_messages(const std::string& key_text);

  state_source* cluster_;
  state_spool* file_;
  bool skips_existing_;
  std::map<std::string, message_end> known_;
  const message_end of_same_moment_{message_end::source::same_moment};
  message_end unread_;
};

} // namespace paxtor::tools
