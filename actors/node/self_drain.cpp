#include "actors/node/self_drain.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <caf/scoped_actor.hpp>

#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "actors/node/held_locks.hpp"
#include "actors/node/late_overflow.hpp"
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
/// A look at the handles is local.
constexpr std::chrono::milliseconds flush_interval{5};
/// How long a node that leaves without a drain waits for its last messages.
constexpr std::chrono::seconds last_messages_patience{3};
/// A longer grace period would overflow the clock.
constexpr std::chrono::milliseconds longest_grace = std::chrono::hours{24 * 365};

/// Drains the node, and returns what is left. nullopt: the cluster did not say within `patience`.
std::optional<drain_report> ask_to_drain(caf::scoped_actor& self, const caf::actor& agent,
                                         const std::string& name, bool retry,
                                         std::chrono::milliseconds patience) {
  std::optional<drain_report> result;
  const auto call =
    detail::make_call(registry::command{registry::drain{{}, name, true, retry}}, patience);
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

caf::error drain_node(node& leaver, std::chrono::milliseconds grace) {
  using clock = std::chrono::steady_clock;
  const auto end = clock::now() + grace;
  const auto time_left = [end] {
    return std::chrono::ceil<std::chrono::milliseconds>(end - clock::now());
  };
  std::optional<drain_report> last;
  auto locks = leaver.hosts_singletons()
                 ? held_locks(leaver, leaver.name(), std::min(grace / 20, self_drain_patience))
                 : "";
  while (true) {
    const auto agent = leaver.agent();
    if (!agent)
      return make_error(errc::not_joined, "this node has left the cluster");
    if (!leaver.hosts_singletons())
      return {};
    if (!leaver.status().lease.valid)
      return make_error(errc::ownership_lost, "the node has no lease, so its singletons were "
                                              "stopped and could not be handed over");
    if (time_left().count() <= 0)
      return grace_is_over(last, grace);
    caf::scoped_actor self{agent->home_system(), true};
    const auto patience =
      std::clamp(time_left(), std::chrono::milliseconds{1}, self_drain_patience);
    // An earlier drain of this node may have halted. This one begins anew, once.
    if (auto report = ask_to_drain(self, agent, leaver.name(), !last, patience))
      last = std::move(report);
    if (last && last->singletons > 0 && !locks.empty())
      net::logger{leaver.name()}.warn(
        "locks do not move: a singleton's locks end when it moves, and the others when this node "
        "leaves",
        {{"keys", std::exchange(locks, {})}});
    if (last && last->drained && last->singletons == 0)
      return {};
    std::this_thread::sleep_for(std::min(time_left(), self_drain_interval));
  }
}

/// Waits until the hosts have the messages that this node's handles have taken so far. It does not
/// wait for later ones, since the program may go on sending until the node has left.
caf::error flush_handles(node& leaver, std::chrono::steady_clock::time_point end,
                         bool (*holds_messages)(const proxy_state&)) {
  const auto wait_while = [&leaver, end](const auto& pending) -> caf::error {
    for (; pending(); std::this_thread::sleep_for(flush_interval)) {
      if (!leaver.lease().valid())
        return make_error(
          errc::ownership_lost,
          "the node has no lease, so it cannot deliver its last messages to singletons");
      if (std::chrono::steady_clock::now() >= end)
        return make_error(errc::timed_out,
                          "messages of this node have not reached their singletons within the "
                          "grace period; paxtor names shows which ones do not run");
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

} // namespace

void deliver_last_messages(node& leaver) {
  const auto end = std::chrono::steady_clock::now() + last_messages_patience;
  if (flush_handles(leaver, end, [](const auto& proxy) { return proxy.has_plain_messages(); }))
    net::logger{leaver.name()}.warn("leaving before singletons have taken this node's last "
                                    "messages: to be sure of a message, send it as a request");
}

caf::error drain_and_leave(node& leaver, std::chrono::milliseconds grace) {
  const net::logger log{leaver.name()};
  grace = std::clamp(grace, std::chrono::milliseconds{0}, longest_grace);
  log.info("draining the node before it leaves", {{"grace_ms", grace.count()}});
  const auto end = std::chrono::steady_clock::now() + grace;
  leaver.expect_leave();
  const auto losses_before = leaver.hand_overs_with_loss();
  if (const auto host = leaver.host())
    caf::anon_send(host, leaving_atom::value, std::int64_t{grace.count()});
  auto problem = drain_node(leaver, grace);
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
