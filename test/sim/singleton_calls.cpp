// Instances that call other singletons, and what a hand-over finds in them (R20).

#include <algorithm>
#include <chrono>
#include <utility>

#include "test/sim/process.hpp"
#include "test/sim/singleton_host.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

bool singleton_host::is_among(local_actor_id id, session::passage_for senders) const {
  const auto found = instances_.find(id);
  return found != instances_.end()
         && (senders == session::passage_for::all_singletons
             || host_.step_of(found->second.name, found->second.grant)
                  != session::host::hand_over_step::none);
}

local_actor_id singleton_host::instance_named(const term& name) const {
  for (const auto& [id, running] : instances_)
    if (running.name == name && !running.asked_to_exit)
      return id;
  return {};
}

void singleton_host::call(local_actor_id id, const call_chain& chain,
                          std::function<void()> on_ended) {
  ++instances_.at(id).own_requests;
  node_.actors().names().call(chain, id, [this, id, on_ended = std::move(on_ended)] {
    if (instances_.contains(id))
      --instances_.at(id).own_requests;
    if (on_ended)
      on_ended();
  });
}

void singleton_host::take_chain(process_number from, const letter& request) {
  const auto answer = [this, from, request] {
    if (instances_.contains(request.instance))
      return finish_request(from, request, errc::none);
    letter reply{letter::kind::no_answer, request.name, request.grant, request.message};
    reply.code = errc::outcome_unknown;
    all_.post.send(home_.number(), from, std::move(reply));
  };
  home_.later(draw(random_, 1ms, 5ms),
              [this, answer, id = request.instance, rest = request.chain]() mutable {
                std::ranges::rotate(rest.stops, rest.stops.begin() + 1);
                if (!rest.never_rests || !all_.deploys)
                  rest.stops.pop_back();
                if (rest.stops.empty() || !instances_.contains(id))
                  return answer();
                if (!rest.never_rests)
                  return call(id, rest, answer);
                call(id, rest);
                answer();
              });
}

void singleton_host::check_work(const session::host_output::check_requests& check) {
  using enum session::work_left;
  states_.return_waiters(check.instance);
  const auto found = instances_.find(check.instance);
  const auto work = found == instances_.end()                                      ? backlog
                    : found->second.open_requests + found->second.own_requests > 0 ? waiting
                                                                                   : none;
  // As in production, the result may be out of date when the host gets it.
  host_.on_requests_checked(node_.now(), check.instance, all_.how.calls ? backlog : work,
                            check.round);
  if (all_.how.calls)
    home_.later(draw(random_, 0us, 2ms), [this, check, work] {
      use(
        [&](time_point now) { host_.on_requests_checked(now, check.instance, work, check.round); });
    });
}

} // namespace paxtor::sim
