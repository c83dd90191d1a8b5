#include "libpaxtor/registry/singletons/failure_policy.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singletons/old_rules.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"
#include "libpaxtor/registry/singletons/policy_parts.hpp"

namespace paxtor::registry {

namespace {

std::uint64_t doubled(std::uint64_t first, std::uint64_t times, std::uint64_t longest) {
  return std::min(first << std::min<std::uint64_t>(times, 16), longest);
}

/// Fits a text into a command's or an image's limit, and does not cut a character.
std::string within_limit(std::string text) {
  text.resize(whole_characters(text, max_text_bytes).size());
  return text;
}

/// R9: how the end of a host is counted against its singletons.
enum class blame : std::uint8_t {
  by_age,    ///< Level 1 suspects those that have just started.
  by_report, ///< Level 2 blames only the one that a crash report names.
};

/// Tries other hosts after a failed start, quarantines, and keeps wanted singletons running.
template <blame Blame>
class supervising_rules {
public:
  supervising_rules(const singleton& record, const policy_context& context,
                    policy_decision& decision)
      : record_(record), context_(context), decision_(decision), failures_(decision.failures) {
    if (const auto* starting = record.as<lifecycle::starting>()) {
      origin_ = context.hosts.find_open(starting->origin);
      failed_on_ = starting->failed_on;
    }
    // This also drops the deaths that level 1 has guessed.
    if (by_report && context.now_ms >= failures_.deaths_expire_ms && !failures_.death_counted
        && !record.is_unhosted(unhosted_reason::quarantined))
      forget_deaths();
  }

  next_step::any on(trigger::requested event) {
    if (const auto* host = best_host())
      return start_on(*host);
    if (event.takes_spare_room && !canary("SENDERS_FILL_HOST"))
      if (const auto* host =
            choose_host(context_.hosts, context_.name, {record_.spec, context_.format, true}))
        return start_on(*host);
    return give_up({});
  }

  next_step::any on(trigger::alarm_due event) {
    if (const auto* host = find_host(record_, context_, {event.busy, {}}))
      return start_on(*host);
    if (find_host(record_, context_) != nullptr && record_.woken)
      return back_off(first_retry_ms, "its hosts are busy with other starts");
    return give_up({});
  }

  next_step::any on(trigger::alarm_moved) {
    const bool kept_for_alarm = !record_.is_wanted()
                                && (record_.is_unhosted(unhosted_reason::waiting)
                                    || record_.is_unhosted(unhosted_reason::backing_off));
    return kept_for_alarm ? give_up({}) : next_step::stay{};
  }

  next_step::any on(trigger::granting_began) {
    auto step = start_on(host());
    // The new start order has the latest definition, so it makes a restart needless.
    if (record_.is_stopped())
      step.state.deferred = record_.order();
    return step;
  }

  next_step::any on(trigger::started) {
    failures_.probation_from_ms = context_.now_ms;
    return next_step::stay{};
  }

  /// R5: tries the next host, and at last the one that it moves from.
  next_step::any on(trigger::start_failed event) {
    failures_.crash_reported = false;
    const gone_notice notice{true, std::string{event.error}};
    decision_.history = {event_kind::singleton_start_failed, notice.reason};
    if (record_.is_stopped())
      return next_step::forget{notice};
    // Its spec may have been replaced since the order, so this host may be able to start it now.
    if (record_.order() != stop_order::restart)
      failed_on_.push_back(record_.host());
    const bool may_return = origin_ != nullptr && can_host(*origin_, needs())
                            && std::ranges::count(failed_on_, origin_->id) == 0;
    // An operator has chosen the target of a move, unless a drain began it.
    const bool any_host = !may_return || origin_->drained;
    if (any_host && failed_on_.size() < max_hosts_tried && !canary("FAILED_START_IS_FINAL"))
      // A return to a last resort would hide the failure, and the move would begin again.
      if (const auto* next = best_host(); next != nullptr && !next->is_last_resort)
        return start_on(*next);
    decision_.move_error = notice.reason;
    return may_return ? start_on(*origin_) : give_up(notice);
  }

  next_step::any on(trigger::exited event) {
    failures_.crash_reported = false; // The process has survived its fault.
    end_probation();
    if (record_.is_stopped())
      return forget_stopped();
    // However it has ended, it was asked to. So that is no failure.
    if (record_.move() != nullptr || record_.order())
      return restart_or_move();
    const gone_notice notice{false, std::string{event.reason}};
    // R9: a passivation between two crashes must not hide the first one.
    if (!must_run())
      return by_report && !canary("EXIT_CLEARS_CRASHES") ? give_up(notice)
                                                         : next_step::forget{notice};
    // R10
    if (failures_.proven && record_.actor().valid())
      return revive(notice);
    return back_off(next_retry_ms(), "it has ended: " + notice.reason, notice);
  }

  next_step::any on(trigger::crash_reported) {
    failures_.crash_reported = by_report;
    return next_step::stay{};
  }

  /// R9: decides whether it may have ended the process of its host.
  next_step::any on(trigger::host_ended event) {
    const bool reported =
      std::exchange(failures_.crash_reported, false) || canary("ANY_DEATH_BLAMES");
    if (event.kind != host_end::harmless
        && (by_report ? reported : is_young_suspect(record_, failures_, context_.now_ms, event))) {
      if (by_report)
        failures_.deaths_expire_ms = context_.now_ms + crash_memory_ms;
      return next_step::suspect{};
    }
    end_probation();
    return next_step::stay{};
  }

  next_step::any on(trigger::host_reaped) {
    const bool death_counted = std::exchange(failures_.death_counted, false);
    if (record_.is_stopped())
      return forget_stopped();
    if (death_counted && failures_.deaths >= max_deaths && !canary("KILLERS_GO_ON"))
      return quarantine();
    const auto ended = describe_lost_host(record_, context_.hosts);
    // One that was being started or moved is still wanted.
    if (record_.spec.activate == activation::on_demand
        && record_.as<lifecycle::running>() != nullptr && !record_.woken)
      return give_up({false, ended});
    if (const auto* next = best_host())
      return start_on(*next);
    if (origin_ != nullptr && can_host(*origin_, needs()))
      return start_on(*origin_);
    // R10: it has a host, on which its start has failed once. So it needs a pause, and no new node.
    if (record_.is_wanted() && !failed_on_.empty())
      return back_off(first_retry_ms, ended + ", and its start had failed on the others",
                      {false, ended});
    return give_up({false, ended + ", and no other can host it"});
  }

  next_step::any on(trigger::pause_over) {
    return record_.is_unhosted(unhosted_reason::dormant) ? next_step::forget{} : revive({});
  }

  next_step::any on(trigger::quarantine_lifted) {
    // If the cause is not mended, the next death brings the quarantine back.
    failures_.deaths = max_deaths - 1;
    return revive({});
  }

  /// R9: the node lives, so this singleton has not ended its process.
  next_step::any on(trigger::silent_node_returned) {
    --failures_.deaths;
    failures_.silent_node = {};
    return record_.spec.activate == activation::always ? back_off(0, "its quarantine was lifted")
                                                       : make_dormant({});
  }

private:
  static constexpr bool by_report = Blame == blame::by_report;

  [[nodiscard]] host_needs needs() const { return {record_.spec, context_.format}; }
  [[nodiscard]] const session& host() const { return *context_.hosts.find(record_.host()); }

  [[nodiscard]] const session* best_host() const {
    return find_host(record_, context_, {failed_on_, failures_.avoid});
  }

  [[nodiscard]] bool must_run() const {
    return record_.is_wanted() && !canary("ALWAYS_ON_STAYS_OFF");
  }

  [[nodiscard]] bool on_probation() const {
    return context_.now_ms < failures_.probation_from_ms + probation_ms;
  }

  void forget_deaths() {
    failures_.deaths = 0;
    failures_.silent_node = {};
  }

  /// Its instance has ended, and has not ended its host. A long run resets its back-off, and clears
  /// a suspicion. It does not disprove a crash report.
  void end_probation() {
    if (!record_.actor().valid())
      return;
    failures_.proven = !on_probation();
    if (failures_.proven) {
      if (!by_report)
        forget_deaths();
      failures_.retries = 0;
    }
  }

  next_step::start start_on(const session& next) {
    failures_.avoid.clear();
    failures_.probation_from_ms = context_.now_ms;
    const bool on_its_way = origin_ != nullptr && origin_ != &next;
    return {{next.id, on_its_way ? origin_->id : session_id{}, failed_on_}};
  }

  next_step::any restart_or_move() {
    const bool restarts = record_.order() == stop_order::restart;
    const bool may_stay = can_host(host(), needs());
    if (restarts && may_stay && !host().drained)
      return start_on(host());
    origin_ = &host();
    if (const auto* next = best_host())
      return start_on(*next);
    if (restarts && !may_stay)
      return give_up({true, describe_no_host(context_.hosts, needs())});
    return start_on(host()); // Rather where it was than nowhere.
  }

  /// No pause holds it back, so it starts if it is wanted.
  next_step::any revive(const gone_notice& notice) {
    // C5: the leader's clock says anew whether it is due, so a wrong clock leaves nothing behind.
    if (record_.woken && record_.spec.activate != activation::always
        && !record_.is_unhosted(unhosted_reason::waiting))
      return make_dormant(notice);
    const auto* next = record_.is_wanted() ? best_host() : nullptr;
    if (next == nullptr)
      return give_up(notice);
    return next_step::start{start_on(*next).state, notice};
  }

  /// It does not start now. Keeps it if it is wanted or has deaths, and forgets it otherwise.
  next_step::any give_up(const gone_notice& notice) {
    if (!must_run())
      return failures_.deaths == 0 ? next_step::forget{notice} : make_dormant(notice);
    if (notice.failed)
      return back_off(next_retry_ms(), "its start failed: " + notice.reason, notice);
    return next_step::pause{unhosted_reason::waiting, 0,
                            within_limit(describe_no_host(context_.hosts, needs())), notice};
  }

  next_step::any quarantine() {
    const auto duration_ms =
      doubled(first_quarantine_ms, failures_.deaths - max_deaths, longest_quarantine_ms);
    const auto* end = context_.hosts.end_of(record_.host());
    const auto problem = within_limit(
      "it is quarantined for " + std::to_string(duration_ms / 1000)
      + (by_report ? " s, because it crashes" : " s, because it may end")
      + " the process that hosts it: node " + host().name + " "
      + std::string{context_.hosts.how_ended(record_.host())}
      + (end != nullptr && !end->detail.empty() ? " (" + end->detail + ")" : "")
      + (by_report ? "" : " soon after it was started there")
      + "; see that node's log, and when the cause is mended run paxtor singleton lift");
    decision_.history = {event_kind::singleton_quarantined, problem};
    decision_.move_error = problem;
    return next_step::pause{unhosted_reason::quarantined, duration_ms, problem, {true, problem}};
  }

  std::uint64_t next_retry_ms() {
    return doubled(first_retry_ms, failures_.retries++, longest_retry_ms);
  }

  static next_step::any back_off(std::uint64_t duration_ms, std::string problem,
                                 const gone_notice& notice = {}) {
    return next_step::pause{unhosted_reason::backing_off, duration_ms,
                            within_limit(std::move(problem)), notice};
  }

  [[nodiscard]] next_step::any make_dormant(const gone_notice& notice) const {
    const auto until_ms = std::max(context_.now_ms + dormant_ms, failures_.deaths_expire_ms);
    return next_step::pause{unhosted_reason::dormant, until_ms - context_.now_ms, {}, notice};
  }

  static next_step::any forget_stopped() {
    return next_step::forget{{false, "an operator has stopped it"}};
  }

  const singleton& record_;
  const policy_context& context_;
  policy_decision& decision_;
  failure_record& failures_;
  /// These two pass from one attempt to start it to the next: see `lifecycle::starting`.
  const session* origin_ = nullptr;
  std::vector<session_id> failed_on_;
};

} // namespace

const session* find_host(const singleton& record, const policy_context& context,
                         const host_filter& filter) {
  const host_needs needs{record.spec, context.format};
  // Its last save may have raised the schema above what its next host reads.
  const auto* reserved = context.hosts.find_open(record.next_host());
  if (reserved != nullptr && reads_schema(*reserved, needs))
    return reserved;
  const auto* host = choose_host(context.hosts, context.name, needs, filter);
  if (host != nullptr || context.hosts.drained().empty())
    return host;
  return choose_host(context.hosts, context.name, needs, {filter.excluded, filter.avoided, true});
}

std::string describe_lost_host(const singleton& record, const sessions& hosts) {
  return "its node " + hosts.find(record.host())->name + " "
         + std::string{hosts.how_ended(record.host())};
}

failure_policy policy_of_level(std::uint64_t level) {
  if (level == 0)
    return decide_at_level_0;
  if (level < crash_report_level)
    return decide_by<supervising_rules<blame::by_age>>;
  return decide_by<supervising_rules<blame::by_report>>;
}

} // namespace paxtor::registry
