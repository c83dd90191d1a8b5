#include "libpaxtor/session/voter/name_holders.hpp"

#include <variant>

namespace paxtor::session {

void name_holders::on_event(const registry::session_event& event) {
  if (const auto* opened = std::get_if<registry::session_opened>(&event))
    by_name_.insert_or_assign(opened->name, *opened);
  const auto* closed = std::get_if<registry::session_closed>(&event);
  if (closed == nullptr)
    return;
  renewals_.erase(closed->session);
  // A session with strict owners ends a second time, when another one may have its name.
  if (const auto holder = by_name_.find(closed->name);
      holder != by_name_.end() && holder->second.session == closed->session)
    by_name_.erase(holder);
}

void name_holders::on_renewal(session_id session, std::uint64_t number) {
  renewals_.insert_or_assign(session, number);
}

std::optional<name_holder> name_holders::find(const std::string& name) const {
  const auto holder = by_name_.find(name);
  if (holder == by_name_.end())
    return std::nullopt;
  const auto renewal = renewals_.find(holder->second.session);
  return name_holder{holder->second.ttl_ms, renewal != renewals_.end() ? renewal->second : 0};
}

} // namespace paxtor::session
