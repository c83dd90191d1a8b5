// What idle checks and hand-overs find in instances. In the product, host_work.cpp reads that.

#include <algorithm>
#include <chrono>
#include <utility>

#include "test/sim/process.hpp"
#include "test/sim/singleton_host.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

bool singleton_host::draw_work(unsigned percent) {
  return varies_work() && !all_.calm && random_.chance(percent);
}

session::instance_reading singleton_host::reading_of(local_actor_id id) {
  const auto found = instances_.find(id);
  if (found == instances_.end()) // Only its children are left.
    return {.has_children = true};
  const auto& running = found->second;
  const bool is_offered = host_.is_offered(id);
  const bool has_own_requests = running.own_requests > 0;
  return {.is_durable = states_.has(id),
          .quits_when_ready = running.quits_when_ready,
          .has_children = children_.has_adopted(id),
          .owes_replies = running.open_requests > 0,
          .has_unhandled_messages = draw_work(3),
          .open_work = running.open_requests,
          .has_held_requests = has_own_requests && draw_work(50),
          .runs_jobs = is_offered && random_.chance(2),
          .has_new_message = running.received,
          .awaits_replies = states_.is_busy(id),
          .alarm = {states_.alarm_ms(id), home_.wall_ms()},
          .holds_lock = is_offered && random_.chance(1),
          .is_blocked = has_own_requests || running.asked_to_exit,
          .children_are_blocked = draw_work(50)};
}

void singleton_host::check_idle(const session::host_output::check_idle& check) {
  const auto found = instances_.find(check.instance);
  if (found == instances_.end())
    return host_.on_idle_checked(node_.now(), check.instance, true);
  const bool active =
    std::exchange(found->second.received, false) || found->second.open_requests > 0;
  const auto reading = reading_of(check.instance);
  checker_.alarm_read(check.instance, reading.alarm);
  survey(check.instance, host_.on_idle_read(node_.now(), check, active, reading));
}

void singleton_host::check_work(const session::host_output::check_requests& check) {
  // Only the report is modelled, and no handle drops anything. It makes the reason of the end long.
  if (const auto found = instances_.find(check.instance);
      found != instances_.end() && all_.how.effect_bytes > 1000 && draw_work(1))
    (void)host_.on_handle_overflow(found->second.name, found->second.grant, "n");
  survey(check.instance, host_.on_work_read(node_.now(), check, reading_of(check.instance)));
}

void singleton_host::survey(local_actor_id id, const std::optional<session::survey_order>& order) {
  if (!order)
    return;
  if (order->returns_waiters)
    states_.return_waiters(id);
  if (!instances_.contains(id))
    return;
  namespace kind = session::work_kind;
  session::survey_result result{order->is_for_hand_over, order->pass};
  result.found |= instances_.at(id).own_requests > 0 ? kind::own_requests : 0;
  result.awaited_replies = instances_.at(id).own_requests;
  result.found |= order->counts_new_messages && draw_work(20) ? kind::messages : 0;
  result.found |= order->asks_children && draw_work(3) ? kind::streams : 0;
  if (!varies_work())
    return end_survey(id, result);
  // The model of a durable instance would go on taking calls that wait.
  if (order->is_for_hand_over && !states_.has(id) && draw_work(3)) {
    const bool has_backlog = !instances_.at(id).asked_to_exit && draw_work(30);
    const auto cause = static_cast<session::stall_cause>(random_.below(3));
    return stall(id, result, node_.now(), has_backlog ? std::nullopt : std::optional{cause});
  }
  // As in production, the result may be out of date when the host gets it.
  home_.later(draw(random_, 0us, 2ms),
              [this, id, result] { use([&](time_point) { end_survey(id, result); }); });
}

void singleton_host::stall(local_actor_id id, const session::survey_result& result,
                           time_point since, std::optional<session::stall_cause> cause) {
  // It ends soon after the faults do, and so before a deploy_trial begins.
  home_.later(std::min<duration>(limits_.move_timeout, all_.how.ttl) / 4, [=, this] {
    use([&](time_point now) {
      if (!cause && !has_grace_ && instances_.contains(id) && instances_.at(id).asked_to_exit)
        all_.judge.hear(wrong("a singleton's life", instances_.at(id).name.text()
                                                      + " is asked to exit within its backlog"));
      if (!instances_.contains(id) || all_.calm || now - since > 2 * limits_.move_timeout)
        return end_survey(id, result);
      all_.note(id.value, home_.name() + " a" + to_string(id) + " is stalled; "
                            + host_.describe_hand_over(id, reading_of(id)));
      if (cause)
        host_.on_stalled(now, id, since, *cause);
      stall(id, result, since, cause);
    });
  });
}

void singleton_host::end_survey(local_actor_id id, const session::survey_result& result) {
  if (!instances_.contains(id))
    return;
  const auto reading = reading_of(id);
  if (!result.is_for_hand_over)
    checker_.alarm_read(id, reading.alarm);
  survey(id, host_.on_surveyed(node_.now(), id, result, reading));
}

} // namespace paxtor::sim
