#include "libpaxtor/session/wire/messages.hpp"

#include "libpaxtor/registry/reports.hpp"

namespace paxtor::session {

std::string change_voters::summary() const {
  const auto voter = "voter " + registry::brief(name);
  const auto place = address.empty() ? std::string{} : " at " + registry::brief(address);
  switch (kind) {
    case voter_change::look:
      break;
    case voter_change::add:
      return "add " + voter + place;
    case voter_change::remove:
      return "remove " + voter;
    case voter_change::replace:
      return "replace " + voter + " with " + registry::brief(with.empty() ? name : with) + place;
    case voter_change::raise_level:
      return "raise the feature level";
    case voter_change::move_leader:
      return "move the leader to " + voter;
  }
  return "change the voters";
}

} // namespace paxtor::session
