#include "actors/node/self_drain.hpp"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/after.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>

#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "actors/node/held_locks.hpp"
#include "actors/node/late_overflow.hpp"
#include "actors/node/locked_work.hpp"
#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/caf/remoting/remote_requests.hpp"
#include "net/caf/runtime/instance_traffic.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

namespace {

/// Each look at the drain is an entry of the log.
constexpr std::chrono::milliseconds self_drain_interval{100};
/// A request that takes longer is made again, after a look at the lease.
constexpr std::chrono::milliseconds self_drain_patience{500};
/// How long a host that has no instance left waits until the next ones run, unless it was asked to
/// wait for a successor. A successor may be stopping too.
constexpr std::chrono::seconds successor_start_patience{1};
/// The longest pause between two looks at the handles, which are local.
constexpr std::chrono::microseconds flush_interval{5000};
/// How long singletons without a successor serve on, for messages that are on their way to them.
constexpr std::chrono::seconds last_messages_patience{3};
/// How long a node without singletons waits for its open HTTP calls: their usual timeout.
constexpr std::chrono::seconds open_calls_patience{10};
/// A longer grace period would overflow the clock.
constexpr std::chrono::milliseconds longest_grace = std::chrono::hours{24 * 365};

/// Drains the node, and returns what is left. nullopt: the cluster did not say within `patience`.
std::optional<drain_report> ask_to_drain(caf::scoped_actor& self, const caf::actor& agent,
                                         const std::string& name, bool retry, bool is_last_resort,
                                         std::chrono::milliseconds patience) {
  std::optional<drain_report> result;
  const auto call = detail::make_call(
    registry::command{registry::drain{{}, name, true, retry, is_last_resort}}, patience);
  self->request(agent, caf::infinite, call)
    .receive([&result](const drain_report& report) { result = report; }, [](const caf::error&) {});
  return result;
}

caf::error grace_is_over(const std::optional<drain_report>& last, std::chrono::milliseconds grace) {
  auto text = "the drain did not finish within " + duration_text(grace) + ": ";
  if (!last)
    return make_error(errc::timed_out, text + "the cluster did not answer");
  text += std::to_string(last->singletons) + " singleton(s) had not moved";
  if (!last->failures.empty())
    text += ", and node " + last->failures.front().node + " could not start "
            + last->failures.front().name + ": " + last->failures.front().error;
  else if (last->staying > 0)
    text += ", and no other node could host " + std::to_string(last->staying) + " of them";
  return make_error(errc::timed_out, std::move(text));
}

std::chrono::milliseconds time_left_until(std::chrono::steady_clock::time_point end) {
  return std::max(
    std::chrono::ceil<std::chrono::milliseconds>(end - std::chrono::steady_clock::now()),
    std::chrono::milliseconds{0});
}

void announce_leave(const node& leaver, std::chrono::milliseconds grace) {
  if (const auto host = leaver.host())
    caf::anon_send(host, leaving_atom::value, std::int64_t{grace.count()});
}

/// True as soon as no instance runs on this node. False: some still do after `timeout`.
bool await_empty_host(const node& leaver, std::chrono::milliseconds timeout) {
  const auto host = leaver.host();
  if (!host)
    return true;
  bool is_empty = false;
  const caf::scoped_actor self{host->home_system(), true};
  self->request(host, std::max(timeout, std::chrono::milliseconds{1}), leaving_atom::value)
    .receive([&is_empty](leaving_atom, std::uint64_t) { is_empty = true; },
             [](const caf::error&) {});
  return is_empty;
}

/// Waits until each instance has handled what is in its mailbox now, or until `end`.
void await_backlogs(const node& leaver, std::chrono::steady_clock::time_point end) {
  const auto host = leaver.host();
  if (!host)
    return;
  const caf::scoped_actor self{host->home_system(), true};
  caf::anon_send(host, leaving_atom::value, caf::actor_cast<caf::actor>(self));
  self->receive([](leaving_atom) {}, caf::after(time_left_until(end)) >> [] {});
}

/// Waits until the hosts have the messages that this node's handles have taken so far. It does not
/// wait for later ones, since the program may go on sending until the node has left.
caf::error flush_handles(node& leaver, std::chrono::steady_clock::time_point end,
                         bool (*holds_messages)(const proxy_state&)) {
  const auto wait_while = [&leaver, end](const auto& pending) -> caf::error {
    for (auto pause = flush_interval / 64; pending(); pause = std::min(pause * 2, flush_interval)) {
      if (!leaver.lease().valid())
        return make_error(
          errc::ownership_lost,
          "the node has no lease, so it cannot deliver its last messages to singletons");
      if (std::chrono::steady_clock::now() >= end)
        return make_error(errc::timed_out,
                          "messages of this node have not reached their singletons within the "
                          "grace period; paxtor names shows which ones do not run");
      std::this_thread::sleep_for(pause);
    }
    return {};
  };
  for (const auto& proxy : leaver.names().proxies())
    if (auto problem = wait_while([&] { return holds_messages(*proxy); }))
      return problem;
  std::vector<std::function<bool()>> marks;
  for (const auto& proxy : leaver.names().proxies())
    if (const auto instance = proxy->local_receiver())
      marks.push_back(net::mark_mailbox(instance));
  for (const auto& has_passed : marks)
    if (auto problem = wait_while(std::not_fn(std::cref(has_passed))))
      return problem;
  // The process may end right after the drain, and with it what CAF has not written yet.
  const auto links = leaver.names().links();
  std::vector<std::pair<const net::remote_requests*, std::uint64_t>> sent;
  for (const auto& link : links) {
    const auto* requests = static_cast<const net::remote_requests*>(link->get());
    sent.emplace_back(requests, requests->sent());
  }
  return wait_while([&sent] {
    return std::ranges::any_of(
      sent, [](const auto& link) { return link.first->awaits_confirmation(link.second); });
  });
}

/// It does not wait for requests, because their senders hear of a failure. False: some are left.
bool deliver_plain_messages(node& leaver, std::chrono::steady_clock::time_point end) {
  return !flush_handles(leaver, end, [](const auto& proxy) { return proxy.has_plain_messages(); });
}

/// Ends the plain singletons, and then tells the durable ones to end. Those serve meanwhile, since
/// an exit handler may save through them. Returns how long it has allowed for such messages.
std::chrono::steady_clock::time_point end_singletons(node& leaver,
                                                     std::chrono::steady_clock::time_point end) {
  const auto host = leaver.host();
  if (!host)
    return end;
  const caf::scoped_actor self{host->home_system(), true};
  self
    ->request(host, std::max(time_left_until(end), std::chrono::milliseconds{1}),
              leaving_atom::value, true)
    .receive([](leaving_atom) {}, [](const caf::error&) {});
  const auto messages_end =
    std::min(end, std::chrono::steady_clock::now() + last_messages_patience);
  const bool has_delivered = deliver_plain_messages(leaver, messages_end);
  caf::anon_send(host, leaving_atom::value, false);
  return has_delivered ? end : messages_end;
}

/// Moves the node's singletons until `end`. With `end_the_rest`, it waits for no successor: it
/// calls that to end those that the cluster does not move. They start again when the node has left.
caf::error drain_node(node& leaver, std::chrono::steady_clock::time_point end,
                      std::chrono::milliseconds grace, const std::function<void()>& end_the_rest) {
  using clock = std::chrono::steady_clock;
  const bool waits_for_successor = !end_the_rest;
  std::optional<drain_report> last;
  auto locks = leaver.hosts_singletons() && waits_for_successor
                 ? held_locks(leaver, leaver.name(), std::min(grace / 20, self_drain_patience))
                 : "";
  bool ends_all = false;
  // The node must give this up before it leaves, or a singleton could start too late to end well.
  bool is_last_resort = true;
  auto awaits_starts_until = clock::time_point::max();
  auto pause = std::chrono::milliseconds{1};
  while (true) {
    const auto agent = leaver.agent();
    if (!agent)
      return make_error(errc::not_joined, "this node has left the cluster");
    if (!leaver.hosts_singletons())
      return {};
    if (!leaver.lease().valid())
      return make_error(errc::ownership_lost, "the node has no lease, so its singletons were "
                                              "stopped and could not be handed over");
    if (clock::now() >= end)
      return ends_all ? make_error(errc::timed_out,
                                   "singletons have not ended within " + duration_text(grace))
                      : grace_is_over(last, grace);
    caf::scoped_actor self{agent->home_system(), true};
    const auto patience =
      std::clamp(time_left_until(end), std::chrono::milliseconds{1}, self_drain_patience);
    // An earlier drain of this node may have halted. This one begins anew, once.
    const auto report = ask_to_drain(self, agent, leaver.name(), !last, is_last_resort, patience);
    if (report)
      last = report;
    if (last && last->singletons > 0 && !locks.empty())
      net::logger{leaver.name()}.warn(
        "locks do not move: a singleton's locks end when it moves, and the others when this node "
        "leaves",
        {{"keys", std::exchange(locks, {})}});
    if (report && report->drained && report->singletons == 0) {
      if (!std::exchange(is_last_resort, false))
        return {};
      continue;
    }
    // Voters that do not answer may have stopped too, and the instances must end within the lease.
    if (!waits_for_successor && !ends_all
        && (!report || report->staying > 0 || clock::now() >= awaits_starts_until)) {
      ends_all = true;
      end_the_rest();
    }
    if (!await_empty_host(leaver, std::min(time_left_until(end), self_drain_interval)))
      continue;
    if (ends_all && (!report || !std::exchange(is_last_resort, false)))
      return {};
    if (ends_all)
      continue;
    awaits_starts_until = std::min(awaits_starts_until, clock::now() + successor_start_patience);
    std::this_thread::sleep_for(std::min(time_left_until(end), pause));
    pause = std::min(pause * 2, self_drain_interval);
  }
}

} // namespace

std::chrono::steady_clock::time_point drain_without_waiting(node& leaver,
                                                            std::chrono::milliseconds grace) {
  using clock = std::chrono::steady_clock;
  const net::logger log{leaver.name()};
  const auto end = leaver.expect_leave() + grace;
  begin_locked_stop(leaver, end);
  const bool drains = leaver.hosts_singletons() && leaver.lease().valid();
  if (const auto agent = leaver.agent(); agent && drains) {
    // From now on, the host hands over by itself before the lease expires.
    announce_leave(leaver, longest_grace);
    // Singletons with a successor move at once, so their callers add nothing to their backlogs.
    caf::scoped_actor self{agent->home_system(), true};
    (void)ask_to_drain(self, agent, leaver.name(), true, true, self_drain_patience);
  }
  leaver.finish_clients(clock::now() + (drains ? grace / 2 : open_calls_patience));
  if (leaver.leaving())
    return end;
  auto messages_end = end;
  if (drains) {
    announce_leave(leaver, time_left_until(end));
    // This work may call singletons without a successor, or start new ones. So it comes first, but
    // leaves half of the time for their exit messages.
    await_running_functions(leaver);
    const auto backlogs_end = std::min(clock::now() + last_messages_patience, end - grace / 2);
    (void)deliver_plain_messages(leaver, backlogs_end);
    await_backlogs(leaver, backlogs_end);
    // Messages to a singleton that has ended here wait in vain.
    const auto end_the_rest = [&] { messages_end = end_singletons(leaver, end); };
    if (const auto problem = drain_node(leaver, end, grace, end_the_rest);
        problem && code_of(problem) != errc::not_joined)
      log.warn("leaving without a complete drain", {{"why", describe(problem)}});
  }
  if (const auto cut_short = finish_locked_work(leaver, end, leaver.exits()))
    log.warn("leaving without a complete drain", {{"why", describe(cut_short)}});
  if (!leaver.leaving() && !deliver_plain_messages(leaver, messages_end))
    log.warn("leaving before singletons have taken this node's last messages: to be sure of a "
             "message, send it as a request");
  return end;
}

caf::error drain_and_leave(node& leaver, std::chrono::milliseconds grace) {
  const net::logger log{leaver.name()};
  grace = std::clamp(grace, std::chrono::milliseconds{0}, longest_grace);
  log.info("draining the node before it leaves", {{"grace_ms", grace.count()}});
  const auto end = std::chrono::steady_clock::now() + grace;
  begin_locked_stop(leaver, end);
  leaver.expect_leave();
  const auto losses_before = leaver.hand_overs_with_loss();
  announce_leave(leaver, grace);
  auto problem = drain_node(leaver, end, grace, {});
  if (const auto cut_short = finish_locked_work(leaver, end, leaver.exits()))
    problem = problem ? make_error(code_of(problem), describe(problem) + "; " + describe(cut_short))
                      : cut_short;
  if (!problem && !canary("DRAIN_IGNORES_HANDLES"))
    problem = flush_handles(leaver, end, [](const auto& proxy) { return proxy.waiting() > 0; });
  if (const auto losses = leaver.hand_overs_with_loss() - losses_before; !problem && losses > 0)
    problem = make_error(errc::timed_out,
                         std::to_string(losses)
                           + " of the singletons have moved without finishing their work: see the "
                             "log, or paxtor history");
  if (const auto loss = problem ? "" : late_overflow(leaver, leaver.id(), {}, end - grace);
      !loss.empty())
    problem = make_error(errc::timed_out, "a move has lost messages to " + loss);
  if (problem && code_of(problem) != errc::not_joined)
    log.warn("leaving without a complete drain", {{"why", describe(problem)}});
  leaver.leave_now(leaver.finish_clients(end));
  if (!problem && leaver.has_unsent_messages())
    return make_error(errc::timed_out, "other nodes have not confirmed this node's last messages "
                                       "and replies within the grace period");
  return problem;
}

} // namespace paxtor::actors
