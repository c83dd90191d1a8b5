#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

/// The lease of one session, as its node knows it (S4). Owned by the agent's session_state.
///
/// I19 it ends at the time of sending of the last answered renewal + ttl; never later.
class session_lease {
public:
  /// Renewals whose answers may still come; older ones are forgotten.
  static constexpr std::size_t max_renewals = 64;

  explicit session_lease(lease_options options) : options_(options), least_left_(options.ttl) {}

  /// Another session begins, without a lease.
  void begin();
  /// The session is over in the log.
  void end();
  /// Nobody may answer a renewal any more. The lease's end stays, for who watches the owners.
  void lose(time_point now);

  /// Takes note of a renewal before it leaves, and returns its number.
  std::uint64_t renew(time_point now);
  /// Returns how long the answer took; nullopt: it was not waited for.
  [[nodiscard]] std::optional<duration> answered(time_point now, std::uint64_t number);
  /// The last renewal reached nobody who leads.
  void unheard() { renewed_at_.reset(); }
  /// S11: takes the promise of the own voter in place of renewals that are overdue.
  void follow_promise(time_point now);
  void waive_promise(time_point now) const;
  [[nodiscard]] std::optional<time_point> renewed_at() const { return renewed_at_; }
  /// The number of the last renewal that was sent, in any session.
  [[nodiscard]] std::uint64_t last_renewal() const { return last_renewal_; }
  [[nodiscard]] bool waits_for_answer() const { return !renewals_.empty(); }

  [[nodiscard]] std::optional<time_point> ends_at() const { return ends_at_; }
  /// There is none, or none any more: the session may have expired.
  [[nodiscard]] bool has_ended(time_point now) const { return !ends_at_ || now >= *ends_at_; }
  /// F1: from then on nothing may rest on it. REQUIRES: ends_at().
  [[nodiscard]] time_point fence_at() const { return *ends_at_ - options_.margin(); }
  /// The least that a lease had left when it was renewed or lost; the ttl before any was.
  [[nodiscard]] duration least_left() const { return least_left_; }

private:
  void note_left(time_point now);

  lease_options options_;
  duration least_left_;
  std::optional<time_point> ends_at_;
  std::uint64_t last_renewal_ = 0;
  std::map<std::uint64_t, time_point> renewals_; ///< when each was sent
  std::optional<time_point> renewed_at_;         ///< when the last one was sent
};

/// How much of what the cluster tells a session its node has taken (R4), also of a sync that comes
/// in parts. Owned by the agent's session_state.
class effect_cursor {
public:
  enum class verdict : std::uint8_t {
    take, ///< carry it out, then call `taken`
    old,  ///< it says nothing new
    gap,  ///< something before it is missing: ask for a sync
  };

  /// Nothing can have happened to a session before it was opened.
  void begin(session_id opened);

  /// `used`: whether this node uses the name.
  [[nodiscard]] verdict look_at(const registry::effects_for& what,
                                const std::function<bool(const term&)>& used);
  /// False if it was told before: the same order may come again.
  [[nodiscard]] bool is_new(const registry::start_singleton& what);
  /// All of `what` has been carried out. Returns the used names that a sync listed, if this was its
  /// last part: those that this session resolved, and that run.
  std::optional<std::set<term>> taken(const registry::effects_for& what);

  /// The entry up to which all is taken.
  [[nodiscard]] index watermark() const { return watermark_; }

private:
  [[nodiscard]] verdict look_at_part(const registry::effects_for& what,
                                     const std::function<bool(const term&)>& used);

  index watermark_;
  // The sync that is being taken.
  index as_of_;
  index previous_;
  std::set<std::uint64_t> parts_;
  std::set<term> names_;
  /// The start orders in it. The watermark, which tells old orders from new ones, rises only at the
  /// end, and what was started may have ended by then.
  std::set<std::pair<term, token>> starts_;
};

enum class session_phase : std::uint8_t {
  opening, ///< no session; open_session goes out again and again
  open,    ///< a session; usable once a renewal is answered
  leaving, ///< a session, and everything that it owns is being stopped
  fenced,  ///< the session is lost, and its owners are being stopped
  closing, ///< nothing of the session is left: waiting until the log says that it is over
  left,
};

/// How it stands with a node's session. session_cycle changes it, and agent_inbox what it has
/// `seen` and its `level`; the other parts of the agent read it.
struct session_state {
  session_lease lease;
  effect_cursor seen{};
  session_phase at = session_phase::opening;
  /// Not valid() while opening.
  session_id id{};
  session_id newest{};   ///< of all that were opened
  std::uint64_t nth = 1; ///< counts them
  bool open_sent = false;
  /// V1: the highest feature level that a leader has told. It never falls.
  std::uint64_t level = 0;
  /// As in node_report, by the last renewal that was answered.
  std::optional<std::chrono::milliseconds> clock_offset{};
  /// C8: as a leader has last told it.
  wall_reading cluster_time{};
  /// The log says that the session is not open any more.
  bool over = false;
  /// The node leaves the cluster, by then at the latest.
  std::optional<time_point> leave_by{};

  /// There is a session, which commands are sent in.
  [[nodiscard]] bool connected() const {
    return at == session_phase::open || at == session_phase::leaving;
  }
  /// There is a session that has a lease: the node was told session_up, and not yet session_down.
  [[nodiscard]] bool up() const { return at == session_phase::open && lease.ends_at(); }
  /// F1: a grant of this session is worth something.
  [[nodiscard]] bool usable(time_point now) const { return up() && now < lease.fence_at(); }
};

} // namespace paxtor::session
