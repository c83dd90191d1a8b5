#pragma once

/// \file
/// F10: finds the processes that were started under a lock, also after their parent's death.
///
/// A *mark* is a number that a process keeps as its soft RLIMIT_LOCKS. Linux has not enforced that
/// limit since 2.4.25, but passes it on through fork, exec and setsid, and shows it in /proc. A
/// process takes its next mark at each grant, so a child's mark tells which locks came before it.
/// No list of children could be complete: their parent may die right after a fork.
///
/// A marked process that takes locks itself keeps the marks of its three nearest such ancestors in
/// other soft limits. A number of that size limits nothing.

#include <cstdint>
#include <memory>
#include <vector>

#include "net/guardian/lease_page.hpp"

namespace paxtor::guardian {

/// The marks of this process. Its owner serializes the calls.
class child_marks {
public:
  /// False if a hard limit keeps this process from having a mark.
  [[nodiscard]] static bool are_possible();

  /// The page gets the latest mark, for as long as it exists.
  void publish_in(const std::shared_ptr<shared_page>& page);
  /// Returns the mark of all children that start from now until the next call.
  std::uint64_t advance();
  /// In a child of fork: its marks must not be its parent's.
  void start_over();

private:
  std::uint64_t latest_ = 0;
  std::vector<std::weak_ptr<shared_page>> pages_;
};

/// Kills the processes whose mark is in this range. Returns false if one of them still existed, so
/// call it until it returns true. `spared` is a pidfd of the process that has made the marks.
/// Guardians and the guards of `paxtor lock` are not killed, because they free other locks. A guard
/// ends by itself, and is waited for.
[[nodiscard]] bool kill_marked(std::uint64_t first, std::uint64_t last, int spared);

/// The process behind this pidfd has called exec: what it starts from now on is under no lock.
void remove_mark(int pidfd);

} // namespace paxtor::guardian
