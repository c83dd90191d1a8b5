// The host reads and surveys its instances. session::host decides what the results mean.

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/blocking_actor.hpp>
#include <caf/send.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/common/boot_clock.hpp"
#include "actors/common/subscription_end.hpp"
#include "actors/singleton/host_actor.hpp"
#include "net/caf/runtime/type_facts.hpp"
#include "net/caf/runtime/version.hpp"

void paxtor::detail::note_options(caf::actor_system_config& cfg, const std::string& name,
                                  actor_type_options options) {
  net::add_type_fact(cfg, name, options);
}

namespace paxtor::actors {

namespace {

/// Shared by the members of a group that have not answered yet. Its end tells the host.
class work_survey {
public:
  work_survey(caf::actor_addr host, caf::actor_id instance, const session::survey_order& order)
      : host_(std::move(host)), instance_(instance), order_(order) {}
  work_survey(const work_survey&) = delete;
  work_survey& operator=(const work_survey&) = delete;

  ~work_survey() {
    if (const auto host = caf::actor_cast<caf::actor>(host_))
      caf::anon_send(host, surveyed_atom::value, instance_, order_.is_for_hand_over, order_.pass,
                     work_.load(), awaited_replies_.load());
  }

  /// The result becomes true when the instance has answered, and its children are asked.
  [[nodiscard]] std::shared_ptr<std::atomic<bool>> watch_children() {
    return is_at_children_ = std::make_shared<std::atomic<bool>>(false);
  }

  /// A parent answers before its children, so they have got all jobs that it passes on. A blocking
  /// actor cannot be asked, and may loop until its exit message, so it holds up no hand-over.
  static void ask(const std::shared_ptr<work_survey>& survey, caf::abstract_actor& member,
                  bool counts_new_messages) {
    auto* scheduled = dynamic_cast<caf::scheduled_actor*>(&member);
    const auto on_result = [survey, &member, scheduled](net::work_kinds work) {
      survey->work_ |= work;
      if ((work & net::work_kind::own_requests) != 0)
        survey->awaited_replies_ += net::count_awaited_replies(*scheduled);
      // A hand-over also waits for the backlog of a child whose reply the parent waits for.
      if (!survey->order_.asks_children || (work != 0 && !survey->order_.is_for_hand_over))
        return;
      if (survey->is_at_children_)
        *survey->is_at_children_ = true;
      for (const auto& child : children_of(member))
        ask(survey, *child->get(), !survey->order_.is_for_hand_over);
    };
    if (scheduled != nullptr)
      (counts_new_messages ? net::look_for_any_work : net::look_for_work)(*scheduled, on_result);
    else if (auto* blocking = dynamic_cast<caf::blocking_actor*>(&member))
      on_result(!survey->order_.is_for_hand_over && !blocking->mailbox().blocked()
                  ? net::work_kind::messages
                  : 0);
  }

private:
  caf::actor_addr host_;
  caf::actor_id instance_;
  session::survey_order order_;
  std::atomic<net::work_kinds> work_ = 0;
  std::atomic<std::uint64_t> awaited_replies_ = 0;
  std::shared_ptr<std::atomic<bool>> is_at_children_;
};

bool children_wait_for_messages(const caf::abstract_actor& parent) {
  bool all_wait = true;
  for (auto& child : children_of(parent)) {
    all_wait = all_wait && (net::has_ended(child.get()) || net::waits_for_message(child))
               && children_wait_for_messages(*child->get());
    const net::guest last{std::move(child)};
  }
  return all_wait;
}

bool holds_lock(const lock_holders& holders, const caf::abstract_actor& actor) {
  bool holds = holders.contains(actor.id());
  for (auto& child : children_of(actor)) {
    holds = holds || holds_lock(holders, *child->get());
    const net::guest last{std::move(child)};
  }
  return holds;
}

} // namespace

session::instance_reading host_actor::reading_of(const instance& running) const {
  const auto& state = *running.state;
  const auto owed = running.traffic->open_requests();
  const auto unhandled = running.limit ? running.limit->unhandled_bytes() : 0;
  return {.is_durable = running.durable,
          .quits_when_ready = state.quits_when_ready(),
          .has_children = state.group() != 0,
          .owes_replies = owed > 0,
          .has_unhandled_messages = unhandled > 0,
          .open_work = owed + unhandled,
          .has_held_requests = state.has_held_requests(),
          .runs_jobs = state.runs_jobs(),
          .has_new_message = running.traffic->has_new_message(),
          .awaits_replies = state.awaits_replies(),
          .alarm = {state.alarm_ms(), durable_start_.clock->now_ms()}};
}

std::string host_actor::cost_of_move(const instance& running, bool bars_jobs) const {
  // An alarm may begin a job at any time, so the bar must come before the last look.
  const bool runs_jobs = bars_jobs ? !running.state->bar_jobs() : running.state->runs_jobs();
  return session::cost_of_move(
    {.runs_jobs = runs_jobs,
     .holds_lock = lock_holders_ && holds_lock(*lock_holders_, *running.actor->get())});
}

void host_actor::carry_out(const session::host_output::check_idle& output) {
  auto& running = instances_.at(output.instance);
  const bool active =
    running.traffic->is_active(running.actor) || has_subscription(*running.actor->get());
  survey(running, host_.on_idle_read(boot_now(), output, active, reading_of(running)));
}

void host_actor::carry_out(const session::host_output::check_requests& output) {
  auto& running = instances_.at(output.instance);
  const auto& actor = *running.actor->get();
  // Linked workers may be left, and one of them may await a reply of the next instance.
  const bool has_ended = net::has_ended(running.actor.get());
  const bool is_blocked = has_ended || net::waits_for_message(running.actor);
  auto reading = reading_of(running);
  reading.has_children = reading.has_children || has_ended;
  reading.holds_lock =
    host_.is_offered(output.instance) && lock_holders_ && holds_lock(*lock_holders_, actor);
  reading.is_blocked = is_blocked;
  reading.children_are_blocked = is_blocked && reading.has_children
                                 && host_.is_surveyed(output.instance)
                                 && children_wait_for_messages(actor);
  survey(running, host_.on_work_read(boot_now(), output, reading));
}

void host_actor::survey(instance& running, const std::optional<session::survey_order>& order) {
  if (!order)
    return;
  if (order->returns_waiters)
    caf::anon_send(caf::actor_cast<caf::actor>(running.actor), return_waiters_atom::value);
  const auto begun = std::make_shared<work_survey>(address(), running.actor->id(), *order);
  if (order->is_for_hand_over)
    running.survey_is_at_children = begun->watch_children();
  work_survey::ask(begun, *running.actor->get(), order->counts_new_messages);
}

void host_actor::on_surveyed(local_actor_id id, const session::survey_result& result) {
  const auto known = instances_.find(id);
  if (known == instances_.end() || net::has_ended(known->second.actor.get()))
    return;
  survey(known->second, host_.on_surveyed(boot_now(), id, result, reading_of(known->second)));
}

} // namespace paxtor::actors
