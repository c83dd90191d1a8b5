#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent_io.hpp"
#include "libpaxtor/session/client/request_table.hpp"
#include "libpaxtor/session/client/resend_rule.hpp"

namespace paxtor::session {

/// F5: strict acquires that a lost session has left unanswered, of holders that outlive it. Such a
/// holder keeps a grant that nobody has heard of, and the log frees only whole owners. So these
/// requests wait until the next session can read who holds their keys. Owned by `agent_requests`.
class lost_acquires {
public:
  /// REQUIRES: both outlive this.
  lost_acquires(agent_io& io, request_table& table) : io_(io), table_(table) {}

  /// REQUIRES: it is an acquire that has been sent in the session `lost`.
  void add(request_id id, session_id lost) { all_.emplace(id, inquiry{.lost = lost}); }
  [[nodiscard]] bool contains(request_id id) const { return all_.contains(id); }
  /// Call it before the request gets its outcome elsewhere.
  void erase(request_id id) { all_.erase(id); }
  /// No answer will come, so all requests fail as `outcome_unknown`.
  void give_up_all(const std::string& why);

  /// Sends the queries that are due. Each has the id of its request.
  /// REQUIRES: a later session is open, so the log grants nothing more to the lost ones.
  void send_queries();
  /// REQUIRES: `contains` the answer's id, and a later session is open.
  void on_answer(const read_answer& answer);

private:
  struct inquiry {
    session_id lost;
    /// One for each key that was found to be held. The next query is about the next key.
    std::vector<std::uint32_t> slots{};
    /// The largest token of these keys.
    token grant{};
    time_point sent_at{};
    unsigned tries = 0;
  };

  [[nodiscard]] const registry::acquire& command_of(request_id id);

  agent_io& io_;
  request_table& table_;
  std::map<request_id, inquiry> all_;
  resend_rule rule_;
};

} // namespace paxtor::session
