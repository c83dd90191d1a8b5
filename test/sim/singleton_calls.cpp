// Instances that call other singletons (R20).

#include <algorithm>
#include <chrono>
#include <utility>

#include "test/sim/process.hpp"
#include "test/sim/singleton_host.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

bool singleton_host::is_among(local_actor_id id, session::passage_for senders) const {
  return instances_.contains(id)
         && (senders == session::passage_for::all_singletons || host_.is_handed_over(id));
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

} // namespace paxtor::sim
