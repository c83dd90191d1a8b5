#pragma once

/// \file
/// R22: one walk through all singletons, in short steps, that finds those that should move.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/registry/singletons/balance_round.hpp"
#include "libpaxtor/registry/singletons/host_shares.hpp"

namespace paxtor::session {

struct pass_rules {
  registry::share_options shares;
  /// These two tell the singletons that must not move just now. Null: there are none.
  const std::map<std::string, std::string>* waiting_types = nullptr;
  std::function<bool(const term& name, const registry::singleton& record)> is_paused{};
  /// The hosts should also be even in each of these types.
  std::set<std::string> spread_types{};
};

/// The totals of the hosts come first. Where those call for no move, a singleton of an uneven type
/// moves all the same, if need be in exchange for one of a type that is uneven the other way. No
/// such move makes the totals less even, and each makes the types more even, so they end.
class balance_pass {
public:
  /// A step looks at about so many singletons and hosts, because locks wait meanwhile.
  static constexpr std::size_t looks_per_step = 500;

  /// Goes on until it has found `most` moves, or has used up a step. An exchange may add one more.
  [[nodiscard]] std::vector<registry::balance_step::move>
  step(const registry::balance_view& view, const pass_rules& rules, std::size_t most);

  [[nodiscard]] bool is_complete() const { return is_complete_; }
  /// It has passed over a singleton that `is_paused`.
  [[nodiscard]] bool has_skipped() const { return has_skipped_; }
  /// The hosts on which a complete pass has found nothing that may move.
  [[nodiscard]] const std::set<session_id>& stuck() const { return stuck_; }

private:
  /// The canonical text of the last name that it has looked at.
  std::string after_;
  /// A hash for each host and kind of singleton that had no target. Those stay for the rest of the
  /// pass, or it would chase the counts of keys that come and go.
  std::set<std::uint64_t> staying_;
  std::set<session_id> givers_;
  std::set<session_id> stuck_;
  bool is_complete_ = false;
  bool has_skipped_ = false;
};

} // namespace paxtor::session
