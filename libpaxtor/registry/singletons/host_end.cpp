#include "libpaxtor/registry/singletons/host_end.hpp"

#include "libpaxtor/registry/level.hpp"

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

host_end classify_end(std::uint64_t level, end_reason reason, std::string_view detail) {
  if (level >= crash_report_level)
    return reason == end_reason::left || reason == end_reason::exited ? host_end::harmless
                                                                      : host_end::crash;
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

} // namespace paxtor::registry
