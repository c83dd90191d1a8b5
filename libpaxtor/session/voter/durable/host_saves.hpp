#pragma once

/// \file
/// S6: the save by which a host erases a sleeping singleton's answers (C19) must change nothing
/// else. Each save sets the schema, the times and the tag, so the leader compares it with the cell
/// before it proposes it. The save names a version, so the comparison still holds in the log.

#include <cstdint>
#include <optional>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::session {

/// The leader's side asks the registrar, which fills in the verdict.
struct host_save {
  enum class finding : std::uint8_t {
    only_erases_answers,
    /// The cell has another version.
    is_outdated,
    changes_more,
  };

  node_id node;
  registry::save command;
  finding verdict = finding::changes_more;
};

/// REQUIRES: `command.is_hosts_work()`. `first_page` is of the state of its key.
[[nodiscard]] host_save::finding judge_host_save(const registry::save& command,
                                                 const std::optional<stored_state>& first_page);

} // namespace paxtor::session
