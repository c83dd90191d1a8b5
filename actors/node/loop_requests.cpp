#include "actors/node/loop_requests.hpp"

#include <caf/actor_cast.hpp>
#include <caf/sec.hpp>

#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "actors/durable/once_relay.hpp"
#include "actors/node/node.hpp"

namespace paxtor::actors {

caf::error error_of_odd_reply(const caf::message& reply) {
  return reply.match_elements<caf::error>() ? reply.get_as<caf::error>(0)
                                            : caf::make_error(caf::sec::unexpected_response);
}

std::uint64_t loop_requests::send(const caf::actor& target, caf::message request,
                                  session::call_terms terms, reply_handler on_reply) {
  auto done = [tasks = tasks_, lifetime = std::weak_ptr{lifetime_},
               on_reply = std::move(on_reply)](caf::message reply) {
    tasks->post([lifetime, on_reply, reply = std::move(reply)] {
      if (!lifetime.expired())
        on_reply(reply);
    });
  };
  const auto relay = detail::call_sender::node_of(api_)->names().relay();
  if (!relay || !target) {
    done(caf::make_message(make_error(errc::not_joined, "this node has left the cluster")));
    return 0;
  }
  return static_cast<once_relay*>(relay->get())
    ->ask(caf::actor_cast<caf::strong_actor_ptr>(target), std::move(request), std::move(terms),
          std::move(done));
}

void loop_requests::end_wait(const caf::actor& target, std::uint64_t number) {
  if (const auto relay = detail::call_sender::node_of(api_)->names().relay(); relay && target)
    static_cast<once_relay*>(relay->get())
      ->end_wait_of_try(caf::actor_cast<caf::strong_actor_ptr>(target), number);
}

void loop_requests::send_to_agent(detail::call query, reply_handler on_reply) {
  send(detail::call_sender::node_of(api_)->agent(), caf::make_message(std::move(query)), {},
       std::move(on_reply));
}

} // namespace paxtor::actors
