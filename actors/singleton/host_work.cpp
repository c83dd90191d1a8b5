// The host finds out whether an instance is idle, or has finished its work in a hand-over.

#include <atomic>
#include <memory>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/blocking_actor.hpp>
#include <caf/send.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/common/boot_clock.hpp"
#include "actors/singleton/host_actor.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

namespace {

/// Each pass follows a job one more step to a sibling or a parent. Without a bound, a child that
/// keeps itself busy would hold up every move.
constexpr int survey_passes_with_children = 3;

/// Shared by the members of a group that have not answered yet. Its end tells the host.
class work_survey {
public:
  work_survey(caf::actor_addr host, caf::actor_id instance, bool is_for_hand_over, int pass)
      : host_(std::move(host)),
        instance_(instance),
        is_for_hand_over_(is_for_hand_over),
        pass_(pass) {}
  work_survey(const work_survey&) = delete;
  work_survey& operator=(const work_survey&) = delete;

  ~work_survey() {
    if (const auto host = caf::actor_cast<caf::actor>(host_))
      caf::anon_send(host, surveyed_atom::value, instance_, is_for_hand_over_, pass_,
                     has_work_.load());
  }

  /// A parent answers before its children, so they have got all jobs that it passes on. A blocking
  /// actor cannot be asked, and may loop until its exit message, so it holds up no hand-over.
  static void ask(const std::shared_ptr<work_survey>& survey, caf::abstract_actor& member,
                  bool counts_new_messages) {
    const auto on_result = [survey, &member](bool has_work) {
      if (has_work)
        survey->has_work_ = true;
      else
        for (const auto& child : children_of(member))
          ask(survey, *child->get(), !survey->is_for_hand_over_);
    };
    if (auto* scheduled = dynamic_cast<caf::scheduled_actor*>(&member))
      (counts_new_messages ? net::look_for_any_work : net::look_for_work)(*scheduled, on_result);
    else if (auto* blocking = dynamic_cast<caf::blocking_actor*>(&member))
      on_result(!survey->is_for_hand_over_ && !blocking->mailbox().blocked());
  }

private:
  caf::actor_addr host_;
  caf::actor_id instance_;
  bool is_for_hand_over_;
  int pass_;
  std::atomic<bool> has_work_ = false;
};

} // namespace

void host_actor::survey(const instance& running, bool is_for_hand_over, int pass) {
  // An instance may send itself messages for ever. The next one goes on with an alarm that is due.
  const auto alarm_ms = running.state->alarm_ms();
  const bool is_patient = boot_now() < running.own_messages_until.value_or(time_point::min())
                          && (alarm_ms == 0 || alarm_ms > durable_start_.clock->now_ms());
  work_survey::ask(
    std::make_shared<work_survey>(address(), running.actor->id(), is_for_hand_over, pass),
    *running.actor->get(), !is_for_hand_over || is_patient);
}

void host_actor::carry_out(const session::host_output::check_idle& output) {
  const auto& running = instances_.at(output.instance);
  const bool active = running.traffic->is_active(running.actor);
  // A survey wakes the actors, so only the check that would passivate them makes one.
  if (!active && output.is_last)
    survey(running, false);
  else
    report_activity(running, active);
}

void host_actor::report_activity(const instance& running, bool active) {
  host_.on_idle_checked(boot_now(), local_actor_id{running.actor->id()},
                        active || running.state->awaits_replies(),
                        {running.state->alarm_ms(), durable_start_.clock->now_ms()});
}

void host_actor::carry_out(const session::host_output::check_requests& output) {
  auto& running = instances_.at(output.instance);
  if (!running.own_messages_until)
    running.own_messages_until = boot_now() + own_messages_patience_;
  if (!std::exchange(running.is_surveyed, true))
    survey(running, true);
  // The survey may never end, so the host's timer must run meanwhile.
  host_.on_requests_checked(boot_now(), output.instance, true);
}

void host_actor::on_surveyed(local_actor_id id, bool is_for_hand_over, int pass, bool has_work) {
  const auto known = instances_.find(id);
  if (known == instances_.end() || net::has_ended(known->second.actor.get()))
    return;
  auto& running = known->second;
  if (!has_work && running.state->group() != 0 && pass < survey_passes_with_children)
    return survey(running, is_for_hand_over, pass + 1);
  has_work = has_work || running.traffic->has_open_requests()
             || (running.limit && running.limit->has_unhandled());
  if (!is_for_hand_over)
    return report_activity(running, has_work || running.traffic->has_new_message());
  running.is_surveyed = false;
  host_.on_requests_checked(boot_now(), id, has_work);
}

} // namespace paxtor::actors
