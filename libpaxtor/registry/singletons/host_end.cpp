#include "libpaxtor/registry/singletons/host_end.hpp"

#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/singletons/old_rules.hpp"

namespace paxtor::registry {

host_end classify_end(std::uint64_t level, end_reason reason, std::string_view detail) {
  if (level >= crash_report_level)
    return reason == end_reason::left || reason == end_reason::exited ? host_end::harmless
                                                                      : host_end::crash;
  return guess_end(reason, detail);
}

} // namespace paxtor::registry
