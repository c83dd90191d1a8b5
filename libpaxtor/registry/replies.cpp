#include "libpaxtor/registry/replies.hpp"

#include <variant>

namespace paxtor::registry {

std::optional<report> reply_of(const command& cmd, const answer& result) {
  // Released nodes expect the bare value of an entry.
  if (std::holds_alternative<put>(cmd))
    return report{put::reply{stored_entry{{}, result.value}}};
  report decoded;
  const auto has_reply_type = [&]<class Command>(const Command&) {
    if constexpr (has_reply<Command>)
      return std::holds_alternative<typename Command::reply>(decoded);
    else
      return false;
  };
  if (!decode(result.value, decoded) || !std::visit(has_reply_type, cmd))
    return std::nullopt;
  return decoded;
}

bool must_send_again(const command& cmd, const answer& result) {
  // The put had found another owner's value, which has been erased since.
  return std::holds_alternative<put>(cmd) && result.code == status::not_owner;
}

errc errc_of(status code) {
  switch (code) {
    case status::withdrawn:
      return errc::timed_out;
    case status::busy:
      return errc::busy;
    case status::deadlock:
      return errc::deadlock;
    case status::no_host:
      return errc::no_host;
    case status::quarantined:
      return errc::start_failed;
    case status::type_mismatch:
      return errc::type_mismatch;
    case status::name_taken:
      return errc::name_taken;
    case status::forbidden:
      return errc::forbidden;
    case status::not_owner:
      return errc::ownership_lost;
    case status::full:
      return errc::full;
    case status::conflict:
      return errc::conflict;
    case status::ok:
    case status::granted:
    case status::queued:
    case status::located:
    case status::starting:
    case status::no_session:
    case status::invalid:
    case status::ended:
    case status::no_node:
      break;
  }
  return errc::invalid;
}

} // namespace paxtor::registry
