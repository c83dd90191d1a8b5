// The host finds out whether an instance is idle, or has finished its work in a hand-over.

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/blocking_actor.hpp>
#include <caf/send.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/common/boot_clock.hpp"
#include "actors/common/subscription_end.hpp"
#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/caf/runtime/type_facts.hpp"

void paxtor::detail::note_options(caf::actor_system_config& cfg, const std::string& name,
                                  actor_type_options options) {
  net::add_type_fact(cfg, name, options);
}

namespace paxtor::actors {

namespace {

/// Each pass follows a job one more step to a sibling or a parent. Without a bound, a child that
/// keeps itself busy would hold up every move.
constexpr int survey_passes_with_children = 3;

/// Shared by the members of a group that have not answered yet. Its end tells the host.
class work_survey {
public:
  work_survey(caf::actor_addr host, caf::actor_id instance, bool is_for_hand_over, int pass,
              bool asks_children)
      : host_(std::move(host)),
        instance_(instance),
        is_for_hand_over_(is_for_hand_over),
        pass_(pass),
        asks_children_(asks_children) {}
  work_survey(const work_survey&) = delete;
  work_survey& operator=(const work_survey&) = delete;

  ~work_survey() {
    if (const auto host = caf::actor_cast<caf::actor>(host_))
      caf::anon_send(host, surveyed_atom::value, instance_, is_for_hand_over_, pass_, work_.load());
  }

  /// A parent answers before its children, so they have got all jobs that it passes on. A blocking
  /// actor cannot be asked, and may loop until its exit message, so it holds up no hand-over.
  static void ask(const std::shared_ptr<work_survey>& survey, caf::abstract_actor& member,
                  bool counts_new_messages) {
    const auto on_result = [survey, &member](net::work_kinds work) {
      survey->work_ |= work;
      if (work == 0 && survey->asks_children_)
        for (const auto& child : children_of(member))
          ask(survey, *child->get(), !survey->is_for_hand_over_);
    };
    if (auto* scheduled = dynamic_cast<caf::scheduled_actor*>(&member))
      (counts_new_messages ? net::look_for_any_work : net::look_for_work)(*scheduled, on_result);
    else if (auto* blocking = dynamic_cast<caf::blocking_actor*>(&member))
      on_result(!survey->is_for_hand_over_ && !blocking->mailbox().blocked()
                  ? net::work_kind::messages
                  : 0);
  }

private:
  caf::actor_addr host_;
  caf::actor_id instance_;
  bool is_for_hand_over_;
  int pass_;
  bool asks_children_;
  std::atomic<net::work_kinds> work_ = 0;
};

bool children_wait_for_messages(const caf::abstract_actor& parent) {
  bool all_wait = true;
  for (auto& child : children_of(parent)) {
    all_wait =
      all_wait && net::waits_for_message(child) && children_wait_for_messages(*child->get());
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

std::string host_actor::cost_of_move(const instance& running) const {
  if (running.state->runs_jobs())
    return job_runs_text;
  const bool holds = lock_holders_ && holds_lock(*lock_holders_, *running.actor->get());
  return holds ? "it or one of its children holds a lock" : "";
}

void host_actor::survey(const instance& running, bool is_for_hand_over, int pass) {
  // An instance may send itself messages for ever. The next one goes on with an alarm that is due.
  const auto alarm_ms = running.state->alarm_ms();
  const bool is_patient = boot_now() < running.own_messages_until.value_or(time_point::min())
                          && (alarm_ms == 0 || alarm_ms > durable_start_.clock->now_ms());
  work_survey::ask(std::make_shared<work_survey>(address(), running.actor->id(), is_for_hand_over,
                                                 pass, !running.state->quits_when_ready()),
                   *running.actor->get(), !is_for_hand_over || is_patient);
}

void host_actor::carry_out(const session::host_output::check_idle& output) {
  const auto& running = instances_.at(output.instance);
  const bool active =
    running.traffic->is_active(running.actor) || has_subscription(*running.actor->get());
  // A survey wakes the actors, so only the check that would passivate them makes one.
  if (!active && output.is_last && !running.state->quits_when_ready())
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
  const bool is_exiting = host_.awaits_offered_exit(output.instance);
  // It cannot ignore its exit message, however long its last save takes.
  if (is_exiting && running.durable)
    return host_.on_requests_checked(boot_now(), output.instance, session::work_left::backlog,
                                     output.round);
  if (host_.is_offered(output.instance) && !is_exiting) {
    if (const auto cost = cost_of_move(running); !cost.empty())
      return host_.on_cost(boot_now(), output.instance, cost);
  }
  if (!running.own_messages_until)
    running.own_messages_until = boot_now() + own_messages_patience_;
  // A child that is in an `.await` never gets to the survey.
  const bool is_stuck = running.surveyed_round && net::waits_for_message(running.actor)
                        && (is_exiting
                            || (running.state->group() != 0
                                && (running.state->has_held_requests()
                                    || children_wait_for_messages(*running.actor->get()))));
  if (!running.surveyed_round) {
    running.surveyed_round = output.round;
    // Its waiting calls are replies that it owes, and the next instance can take them over.
    if (running.durable)
      caf::anon_send(caf::actor_cast<caf::actor>(running.actor), return_waiters_atom::value);
    survey(running, true);
  }
  // The survey may never end, so the host's timer must run meanwhile.
  host_.on_requests_checked(boot_now(), output.instance,
                            is_stuck ? session::work_left::waiting : session::work_left::backlog,
                            output.round);
}

void host_actor::on_surveyed(local_actor_id id, bool is_for_hand_over, int pass,
                             net::work_kinds work) {
  const auto known = instances_.find(id);
  if (known == instances_.end() || net::has_ended(known->second.actor.get()))
    return;
  auto& running = known->second;
  if (work == 0 && running.state->group() != 0 && pass < survey_passes_with_children)
    return survey(running, is_for_hand_over, pass + 1);
  work = work_that_counts(running, work);
  if (!is_for_hand_over)
    return report_activity(running, work != 0 || running.traffic->has_new_message());
  if (host_.is_offered(id) && !host_.awaits_offered_exit(id) && running.state->runs_jobs())
    work |= net::work_kind::own_requests;
  running.work = work;
  using enum session::work_left;
  host_.on_requests_checked(boot_now(), id,
                            work == 0                          ? none
                            : work == net::work_kind::messages ? backlog
                                                               : waiting,
                            std::exchange(running.surveyed_round, std::nullopt).value_or(0));
}

net::work_kinds host_actor::work_that_counts(const instance& running, net::work_kinds found) const {
  namespace kind = net::work_kind;
  const auto owed = running.traffic->has_open_requests() ? kind::owed_replies : 0;
  if (!running.state->quits_when_ready()) {
    // Behind the survey, a message from a handle is either skipped, or has come by a passage.
    const bool has_skipped = running.limit && running.limit->has_unhandled();
    return found | owed | (has_skipped ? kind::skipped_messages : 0);
  }
  // R20: it may wait for a reply after its exit message, when no passage can help any more.
  return owed | (running.state->has_held_requests() ? kind::own_requests : 0);
}

std::string host_actor::describe_work(const instance& running) const {
  namespace kind = net::work_kind;
  std::vector<std::string> parts;
  const auto add = [&](net::work_kinds kinds, const char* text) {
    if ((running.work & kinds) != 0)
      parts.emplace_back(text);
  };
  add(kind::owed_replies, "replies that it owes");
  add(kind::own_requests, running.state->has_held_requests()
                            ? "a request of its own to a singleton that moves or starts"
                            : "a reply or lock that it has asked for");
  add(kind::streams, "an open stream");
  add(kind::skipped_messages, "messages that it has skipped");
  add(kind::messages, "messages that keep coming");
  if (parts.empty())
    return running.state->group() != 0 ? "a backlog or an await in it or its children"
                                       : "its backlog, or an await";
  if (host_.is_called_back(local_actor_id{running.actor->id()}))
    parts.emplace_back("its handle holds back a singleton's request (if that is a call back, let "
                       "it go to the instance, and not to the named handle)");
  const bool option_helps =
    running.work != kind::owed_replies && !running.state->quits_when_ready();
  return join_text(parts, ", and ")
         + (option_helps
              ? " (if that never ends, as in a poller, give its type the option quits_when_ready)"
              : "");
}

std::string host_actor::describe_hand_over(const instance& running, const term& name) const {
  using step = session::host::hand_over_step;
  const std::string waits = "its hand-over waits for ";
  switch (host_.step_of(name, token{running.state->token()})) {
    case step::none:
      break;
    case step::letting_go:
      return waits
             + (running.work != 0 ? describe_work(running)
                                  : "the nodes of its callers to hold back their messages");
    case step::answering:
      return waits + describe_work(running);
    case step::exiting:
      return waits + "the instance to quit: its exit message is sent";
  }
  return {};
}

} // namespace paxtor::actors
