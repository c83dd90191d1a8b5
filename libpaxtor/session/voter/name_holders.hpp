#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/join/name_wait.hpp"

namespace paxtor::session {

/// S10: what the leader tells a node about the open session that has its name. The log knows no
/// renewals, so this stands beside the registry. Owned by the registrar.
class name_holders {
public:
  void on_event(const registry::session_event& event);
  void on_renewal(session_id session, std::uint64_t number);
  /// Call it when the leadership changes: a renewal from long ago is no sign of life.
  void forget_renewals() { renewals_.clear(); }

  [[nodiscard]] std::optional<name_holder> find(const std::string& name) const;

private:
  std::map<std::string, registry::session_opened> by_name_;
  std::map<session_id, std::uint64_t> renewals_;
};

} // namespace paxtor::session
