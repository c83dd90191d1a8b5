#pragma once

/// \file
/// The checker: what the promise says of a history (docs/guarantees.md). Pure.

#include "test/support/processes/history.hpp"

namespace paxtor::storm {

struct judge_options {
  /// How long a process that was frozen may run on after it thaws, until its own threads have told
  /// it that its lease has ended. On a busy machine they wait for a CPU too.
  boot_time thaw{std::chrono::seconds{1}};
  /// A planted fault: owners that were stopped, or ended with their process, count as if they had
  /// gone on for this long.
  boot_time outlive{0};
  /// How long an observer may take to report a new holder, or that it is not current. 0: any time.
  boot_time observer_lag{0};
};

struct verdict {
  /// Each a broken promise, in words.
  std::vector<std::string> wrong;
  std::size_t ownerships = 0; ///< of locks
  std::size_t strict = 0;     ///< of these, by strict owners
  std::size_t lives = 0;      ///< of singletons
  std::size_t keys = 0;
  std::size_t tokens = 0;
  std::size_t entries = 0;
  std::size_t transfers = 0; ///< of the bank
  std::size_t audits = 0;
  /// As in `books_verdict`.
  std::map<std::string, std::size_t> outcomes;
  std::size_t delays = 0;  ///< lock delays whose next owner was checked
  std::size_t reports = 0; ///< to observers
  std::size_t unsure = 0;  ///< of these, not current
  std::size_t killed = 0; ///< owners and singletons that were stopped
  std::size_t died = 0;   ///< those that ended with their process
  /// Owners that others overtook while they were frozen: stopped, or without a CPU.
  std::size_t after_thaw = 0;
  std::size_t after_stall = 0;
  /// The longest that one of these lasted after its thaw.
  boot_time ran_on{};
};

/// No two ownerships of a key overlap, and tokens grow in true time. An owner whose process was
/// frozen may overlap with a later one, until `thaw` after it runs again, and must have the lower
/// token; a strict owner never, frozen or not. Nobody takes the place of a stopped or dead owner
/// within its lock delay. Observers never go back, and name the true holder. The bank's books are
/// right (books.hpp). `wrong` holds the first 100.
[[nodiscard]] verdict judge(const history& all, const judge_options& options = {});

} // namespace paxtor::storm
