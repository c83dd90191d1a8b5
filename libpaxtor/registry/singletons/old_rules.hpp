#pragma once

/// \file
/// The rules for singletons that only the replay of an old log calls. The folder old_levels has
/// their definitions.

#include <cstdint>
#include <string_view>

#include "libpaxtor/registry/singletons/failure_policy.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

/// The `failure_policy` of level 0.
[[nodiscard]] policy_decision decide_at_level_0(const singleton& record, const trigger::any& event,
                                                const policy_context& context);

/// Below level 2: `classify_end`. `detail` is the text of the certificate, as
/// net/guardian/ward.hpp writes it.
[[nodiscard]] host_end guess_end(end_reason reason, std::string_view detail);

/// Level 1: whether the singleton has started so recently that it may have ended its host. It may
/// clear `failures.proven`.
[[nodiscard]] bool is_young_suspect(const singleton& record, failure_record& failures,
                                    std::uint64_t now_ms, trigger::host_ended event);

/// Below level 5: where a singleton should go so that the hosts are more even. Null: nowhere.
[[nodiscard]] const session* emptier_host(const sessions& among, const session& from,
                                          const host_needs& needs);

/// The rule of level 5: how many of the latest processes with the name of `host` have ended
/// unasked. Costs O(`max_ended_remembered`).
[[nodiscard]] std::uint64_t crashes_in_a_row(const sessions& hosts, const session& host);

} // namespace paxtor::registry
