#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::session {

/// A node's command, as the leader has decoded it to admit it.
struct proposed_command {
  /// A longer command is decoded again. Keeping it would triple the memory of a backlog.
  static constexpr std::size_t max_bytes = 1024;

  slot where;
  std::string bytes;
  registry::command command;
};

/// L2: keeps the commands that this voter proposes until they are decided, so that its registrar
/// need not decode them again. Another leader may fill the same slots, so a command stands only for
/// an entry that has its very bytes.
class proposed_commands {
public:
  /// REQUIRES: they are in the order of the log, and not empty.
  void add(std::shared_ptr<const std::vector<proposed_command>> commands);

  /// For each entry its command, or null. The commands live until the next `forget_upto`.
  [[nodiscard]] std::vector<const registry::command*>
  find(const std::vector<paxos::decided_entry>& entries) const;

  void forget_upto(slot applied);

private:
  std::deque<std::shared_ptr<const std::vector<proposed_command>>> lists_;
};

} // namespace paxtor::session
