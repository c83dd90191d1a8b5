#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

/// Judges what the log tells people, against who holds what as the lock model says: each key is
/// granted and freed in turn, by the right owners, in the order of the log; nothing is left out
/// unless it is counted; and every voter tells the same.
class event_checker {
public:
  struct holder {
    owner_id who;
    token grant;
    bool operator==(const holder&) const = default;
  };

  /// The entry before the next one has the time of day: from there on there are events.
  void time_is_known() { begun_ = true; }

  /// An entry has changed who holds the key.
  void changed(const std::string& key, std::optional<holder> now);

  /// The same for its shared holders (R12). Each of them is granted and freed in turn.
  void shared_by(const std::string& key, const std::vector<holder>& now);

  /// What the entry told. `all_reaped`: all that has ended is freed (S5).
  [[nodiscard]] verdict told(const std::vector<registry::told_event>& events, bool all_reaped);

  /// A voter tells them; the log has told them before.
  [[nodiscard]] verdict told_by(voter_id who,
                                const std::vector<registry::told_event>& events) const;

  /// Events that were judged.
  [[nodiscard]] std::uint64_t count() const { return all_.size(); }

private:
  /// What must be told of a key.
  struct change {
    event_kind kind = event_kind::lock_granted;
    holder who;
    /// False: it was decided before there was a time, and may be carried out behind that (S5).
    bool counts = true;
  };

  [[nodiscard]] verdict lock_event(const event& what);

  bool begun_ = false;
  std::map<std::string, holder> held_;
  std::map<std::string, std::deque<change>> expected_;
  /// Changes that nothing was told of; and how many the events say that there are.
  std::uint64_t untold_ = 0;
  std::uint64_t dropped_ = 0;
  std::uint64_t number_ = 0;
  std::pair<std::uint64_t, std::uint64_t> last_;
  /// By index and part, as bytes.
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::string> all_;
};

} // namespace paxtor::sim
