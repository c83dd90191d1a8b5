// The failure policy of feature level 0 (Paxtor 0.1.0).

#include <string>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singletons/old_rules.hpp"
#include "libpaxtor/registry/singletons/policy_parts.hpp"

namespace paxtor::registry {

namespace {

/// A failed start is final, and a singleton without a host is forgotten.
class level_0_rules {
public:
  level_0_rules(const singleton& record, const policy_context& context, policy_decision& decision)
      : record_(record), context_(context), deaths_(decision.failures.deaths) {}

  next_step::any on(trigger::requested) { return start_or(next_step::forget{}); }

  next_step::any on(trigger::granting_began) { return next_step::start{{record_.host()}}; }

  next_step::any on(trigger::started) {
    deaths_ = 0;
    return next_step::stay{};
  }

  static next_step::any on(trigger::start_failed event) {
    return next_step::forget{{true, std::string{event.error}}};
  }

  next_step::any on(trigger::exited event) {
    if (record_.move() != nullptr)
      return start_or(next_step::start{{record_.host()}}); // Rather where it was than nowhere.
    return next_step::forget{{false, std::string{event.reason}}};
  }

  next_step::any on(trigger::host_reaped) {
    // A host that only was silent may have ended before the singleton was placed there.
    const auto* end = context_.hosts.end_of(record_.host());
    if (!record_.actor().valid() && end != nullptr && end->reason == end_reason::process_died)
      ++deaths_;
    // A constructor that kills its process must not end one node after the other.
    if (deaths_ >= max_deaths && !canary("KILLERS_GO_ON"))
      return next_step::forget{
        {true, "the last " + std::to_string(max_deaths)
                 + " nodes that were to start it died before it had started: see their logs"}};
    return start_or(next_step::forget{
      {false, describe_lost_host(record_, context_.hosts) + ", and no other can host it"}});
  }

  // This level has no suspects, no alarms and no pauses.
  static next_step::any on(trigger::crash_reported) { return next_step::stay{}; }
  static next_step::any on(trigger::host_ended) { return next_step::stay{}; }
  static next_step::any on(trigger::alarm_due) { return next_step::forget{}; }
  static next_step::any on(trigger::alarm_moved) { return next_step::stay{}; }
  static next_step::any on(trigger::pause_over) { return next_step::forget{}; }
  static next_step::any on(trigger::quarantine_lifted) { return next_step::forget{}; }
  static next_step::any on(trigger::silent_node_returned) { return next_step::forget{}; }

private:
  [[nodiscard]] next_step::any start_or(next_step::any without_host) const {
    if (const auto* host = find_host(record_, context_))
      return next_step::start{{host->id}};
    return without_host;
  }

  const singleton& record_;
  const policy_context& context_;
  std::uint64_t& deaths_;
};

} // namespace

policy_decision decide_at_level_0(const singleton& record, const trigger::any& event,
                                  const policy_context& context) {
  return decide_by<level_0_rules>(record, event, context);
}

} // namespace paxtor::registry
