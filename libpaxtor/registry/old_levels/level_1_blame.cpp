// R9 at feature level 1 (Paxtor 0.2.0), which has no crash reports: the registry guesses from the
// end of a host and from the age of each singleton which ones may have caused that end.

#include <string_view>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/singletons/old_rules.hpp"

namespace paxtor::registry {

namespace {

host_end classify_certificate(std::string_view detail) {
  if (detail == "exited with status 70") // F2: Paxtor itself has ended it.
    return host_end::harmless;
  for (const std::string_view sent : {"(SIGKILL)", "(SIGTERM)", "(SIGINT)", "(SIGHUP)"})
    if (detail.ends_with(sent))
      return host_end::harmless;
  return detail.starts_with("killed by signal ") ? host_end::crash : host_end::death;
}

} // namespace

host_end guess_end(end_reason reason, std::string_view detail) {
  switch (reason) {
    case end_reason::process_died:
      return classify_certificate(detail);
    case end_reason::expired:
    case end_reason::store_reopened: // It comes before the expiry would have.
      return host_end::silence;
    case end_reason::exited:
    case end_reason::left:
    case end_reason::forced:
      break;
  }
  return host_end::harmless;
}

bool is_young_suspect(const singleton& record, failure_record& failures, std::uint64_t now_ms,
                      trigger::host_ended event) {
  const bool silent = event.kind == host_end::silence;
  if (record.actor().valid())
    return now_ms < failures.probation_from_ms + probation_ms + (silent ? event.ttl_ms : 0)
           && !canary("STARTED_MEANS_HEALTHY");
  // Hosts that die together end one after the other in the log. So this one may have been dead
  // before it got the singleton.
  if (silent && (event.ttl_ms == 0 || now_ms < failures.probation_from_ms + event.ttl_ms / 2))
    return false;
  return event.kind == host_end::crash || !std::exchange(failures.proven, false);
}

} // namespace paxtor::registry
