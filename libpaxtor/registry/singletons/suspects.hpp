#pragma once

/// \file
/// R9: compares the singletons that may have ended the process of one host. The failure policy
/// sees one record at a time, so it names the suspects and leaves this part to `count_deaths`.
/// From level 2 on, the only suspect is the singleton that a crash report names.

#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/registry/singleton.hpp"
#include "libpaxtor/registry/singletons/host_end.hpp"

namespace paxtor::registry {

class names;
class sessions;
struct session;

/// Counts the end of `host` against the suspects. Makes them avoid each other's next hosts, so that
/// the next death tells which one is to blame. Changes only their `failure_record`.
void count_deaths(names& records, const sessions& hosts, std::vector<name_it> suspects,
                  const session& host, end_reason reason, host_end kind);

} // namespace paxtor::registry
