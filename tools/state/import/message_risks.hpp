#pragma once

/// \file
/// What a replaced state does to its durable messages and jobs. A message takes effect exactly once
/// while its sender's row and its receiver's answer fit together (C14). They do if both come from
/// one moment, so each message is judged by both of its ends. These functions are pure.

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/session/durable/outgoing_message.hpp"

namespace paxtor::tools {

/// What a file tells about one of its states.
struct state_origin {
  /// Begins the `moment` of a state that was saved while its export read the cluster key by key.
  static constexpr std::string_view own_moment = "line ";

  /// Equal for states that a cluster had at the same time.
  std::string moment{};
  /// In that cluster. 0: unknown.
  std::uint64_t version = 0;
  /// Its export has been through a tool that rounds large integers.
  bool tool_rounds = false;
};

/// The other end of a message, as it is after the import.
struct message_end {
  enum class source : std::uint8_t {
    /// The file has it, from the same moment or from another one.
    same_moment,
    other_moment,
    /// It keeps the cluster's state, because the file lacks it, or although the file has it.
    missing,
    kept,
  };

  source from = source::missing;
  /// 0: it has no state. None: unknown.
  std::optional<std::uint64_t> version{};
  /// The ids of the messages that it has run, and of those that it still sends.
  std::set<std::string> answered{};
  std::set<std::string> waiting{};
};

/// `state` needs only the parts of its answers and messages.
[[nodiscard]] message_end message_end_of(message_end::source from, const stored_state& state);

struct message_risk {
  /// "runs_again", "dropped" or "loses_effect".
  const char* risk;
  /// If set, `text` goes on behind its name.
  std::optional<session::outgoing_message> message;
  std::string text;
  /// Not empty: the risk ends if the file has this key from the same moment.
  std::string missing_key{};
  /// The two ends would not fit together. False for a job, which may run twice anyway, and for a
  /// message that is undone with its sender's change, or that an edit has removed.
  bool breaks_exactly_once = false;
};

struct replacement {
  /// Of the state that `after` was exported from. 0: unknown.
  std::uint64_t file_version = 0;
  /// Somebody may have removed a message, whatever its other end has.
  bool is_edited = false;
  /// Gets a canonical key. The result lives until the next call.
  std::function<const message_end&(const std::string&)> find_end;
};

/// `before` is empty if the key has no state. REQUIRES: the states have all their parts.
[[nodiscard]] std::vector<message_risk>
message_risks(const stored_state& before, const stored_state& after, const replacement& context);

} // namespace paxtor::tools
