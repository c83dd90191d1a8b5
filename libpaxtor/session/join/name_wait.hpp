#pragma once

/// \file
/// S10: whether a node whose name is taken waits for it, and how long.

#include <chrono>
#include <cstdint>
#include <optional>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/effects.hpp"

namespace paxtor::session {

/// The session that has a name. The leader encodes it into the `value` of an answer `name_taken`.
struct name_holder {
  /// As in registry::session_opened.
  std::uint64_t ttl_ms = 0;
  /// The holder's number for the last renewal that reached this leader; 0: none has.
  std::uint64_t renewal = 0;

  bool operator==(const name_holder&) const = default;
  void fields(auto& archive) { archive(ttl_ms, renewal); }
};

/// A node cannot tell its own dead process from another node of its name, except by watching: only
/// a living one renews. Owned by the session_cycle, which makes a new one for each session.
class name_wait {
public:
  /// The node asks again at least this often, whatever its own ttl.
  static constexpr duration ask_every = std::chrono::milliseconds{500};
  /// The node waits for so many of the holder's ttls, because each new leader counts from the
  /// start.
  static constexpr int max_name_wait_ttls = 3;

  struct verdict {
    /// The holder still renews, so its session will not expire.
    bool holder_lives = false;
    /// Otherwise, the name should be free within this time.
    duration wait{0};
  };

  /// `own_ttl` stands in for the holder's if the leader does not tell that.
  [[nodiscard]] verdict on_refused(time_point now, const registry::answer& refusal,
                                   duration own_ttl);

private:
  std::optional<time_point> first_refusal_;
  std::uint64_t renewal_ = 0;
  /// The refusals that have shown a later renewal than those before them.
  int signs_of_life_ = 0;
};

} // namespace paxtor::session
