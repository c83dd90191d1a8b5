#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent.hpp"

namespace paxtor::session {

/// The answer to `key_observers::next`.
struct observed {
  std::uint64_t observer = 0;
  holder_report report;
};

/// R13: follows the holders of keys for this node's observers. Owned by `node_core`.
///
/// Each report comes from a linearizable query, and an observer has one query open at a time. So
/// its reports never go back, whoever leads. The leader's `holders_changed` only makes the next
/// query earlier, and may be lost.
class key_observers {
public:
  /// The least time between two queries of one observer, however busy its key is.
  static constexpr std::chrono::milliseconds min_observer_pause{10};

  /// REQUIRES: `asker` outlives this.
  key_observers(agent& asker, duration ttl);

  /// Asks for one `observed`: the first report of a new observer, or else the next one that
  /// differs. Nothing is queried between a report and this call, so no reports pile up.
  /// REQUIRES: the observer's last call has been answered, and had the same key.
  void next(time_point now, std::uint64_t observer, const term& key);
  /// Forgets the observer, if it is one.
  void stop(std::uint64_t observer);
  void stop_all();

  void on_changed(std::uint64_t observer);
  /// A new leader knows no observers, so all of them ask again.
  void on_leader(voter_id leader);
  /// Both return false if the request was not made here.
  bool on_replied(const replied& outcome);
  bool on_failed(const failed& outcome);

  void tick(time_point now);
  [[nodiscard]] std::optional<time_point> next_wake() const;
  [[nodiscard]] std::vector<observed> take_output() { return std::exchange(out_, {}); }

private:
  struct observation {
    term key;
    std::optional<holder_report> last{};
    time_point asked_at{};
    /// When to ask again. It counts only while the observer is in `due_`.
    time_point due_at{};
  };

  /// Reports the result of a query if it differs, or else waits for the next query.
  void conclude(std::uint64_t observer, holder_report report);

  agent& agent_;
  duration refresh_;
  duration patience_;
  voter_id leader_;
  std::map<std::uint64_t, observation> observations_;
  /// The observers that want a report, and have no open query.
  std::set<std::pair<time_point, std::uint64_t>> due_;
  std::map<request_id, std::uint64_t> queries_;
  std::vector<observed> out_;
};

} // namespace paxtor::session
