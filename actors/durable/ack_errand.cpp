#include "actors/durable/ack_errand.hpp"

#include <optional>
#include <string>
#include <utility>

#include <caf/sec.hpp>

#include <paxtor/detail/requests.hpp>
#include <paxtor/error.hpp>

#include "actors/durable/save_messages.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/session/durable/sleeping_inbox.hpp"

namespace paxtor::detail {

namespace {

using actors::cluster_request;

session::delivery_reply acks_are_pending() {
  return {.is_pending = true};
}

caf::error error_in_reply(const caf::message& reply) {
  return reply.match_elements<caf::error>() ? reply.get_as<caf::error>(0) : caf::error{};
}

problem problem_of_reply(const caf::message& reply) {
  return {"its receiver cannot be told to forget it: " + describe(error_in_reply(reply))};
}

} // namespace

caf::message request_of_delivery(const session::delivery& content) {
  return caf::make_message(delivery_atom::value, paxtor::encode(content));
}

result<session::delivery_reply> reply_of_delivery(const caf::message& values) {
  session::delivery_reply reply;
  if (values.match_elements<delivery_atom, std::string>()
      && paxtor::decode(values.get_as<std::string>(1), reply))
    return reply;
  if (const auto error = error_in_reply(values); error && error != caf::sec::unexpected_message)
    return problem{describe(error)};
  return problem{"the receiver is no durable singleton"};
}

void ask_for_twin(const actors::message_post& post, const caf::actor_addr& agent, const term& name,
                  const std::string& type, std::function<void(result<std::optional<term>>)> done) {
  if (!has_other_spellings(name))
    return done(std::optional<term>{});
  post.to_actor(agent, caf::make_message(cluster_request{cluster_request::instance_of{name, type}}),
                [name, done = std::move(done)](const caf::message& reply) {
                  if (!reply.match_elements<std::optional<singleton_report>>())
                    return done(problem_of_reply(reply));
                  const auto& twin = reply.get_as<std::optional<singleton_report>>(0);
                  done(twin && twin->name != name.text()
                         ? std::optional{term::from_canonical(twin->name)}
                         : std::nullopt);
                });
}

actors::message_post::reply_handler ack_errand::then(step next) {
  return [self = shared_from_this(), next](const caf::message& reply) { ((*self).*next)(reply); };
}

void ack_errand::begin() {
  if (!post_->to_instance(task_.receiver, task_.spec, request_of_delivery(task_.content),
                          then(&ack_errand::on_instance_replied)))
    read_state();
}

void ack_errand::on_instance_replied(const caf::message& reply) {
  if (auto confirmed = reply_of_delivery(reply))
    return task_.done(std::move(confirmed));
  has_met_instance_ = true;
  read_state();
}

void ack_errand::read_state() {
  post_->to_actor(agent_,
                  caf::make_message(cluster_request{cluster_request::state_of{task_.receiver}}),
                  then(&ack_errand::on_state));
}

void ack_errand::on_state(const caf::message& reply) {
  if (!reply.match_elements<std::optional<stored_state>>())
    return task_.done(problem_of_reply(reply));
  const auto& state = reply.get_as<std::optional<stored_state>>(0);
  if (!state || state->type != task_.spec.type)
    return follow_twin();
  auto command = session::save_that_forgets(*state, task_.content.answered);
  if (!command)
    return task_.done(session::delivery_reply{});
  save_ = std::move(*command);
  post_->to_actor(agent_,
                  caf::make_message(cluster_request{cluster_request::instance_of{task_.receiver}}),
                  then(&ack_errand::on_location));
}

void ack_errand::follow_twin() {
  if (std::exchange(has_followed_twin_, true))
    return task_.done(session::delivery_reply{});
  ask_for_twin(*post_, agent_, task_.receiver, task_.spec.type,
               [self = shared_from_this()](const result<std::optional<term>>& twin) {
                 if (!twin)
                   return self->task_.done(problem{twin.why()});
                 if (!twin->has_value())
                   return self->task_.done(session::delivery_reply{});
                 self->task_.receiver = **twin;
                 self->begin();
               });
}

void ack_errand::on_location(const caf::message& reply) {
  if (!reply.match_elements<std::optional<singleton_report>>())
    return task_.done(problem_of_reply(reply));
  const auto& singleton = reply.get_as<std::optional<singleton_report>>(0);
  if (!singleton || singleton->session == 0)
    return post_->to_actor(agent_, caf::make_message(cluster_request{registry::command{save_}}),
                           then(&ack_errand::on_saved));
  // The message may have made its receiver quit, which the registry learns a moment later. Only an
  // instance that is still there at the next try is safe to call.
  if (task_.is_repeat && !has_met_instance_ && singleton->state == singleton_state::running)
    return deliver_by_name();
  task_.done(acks_are_pending());
}

void ack_errand::on_saved(const caf::message& reply) {
  if (reply.match_elements<save_report>())
    return task_.done(session::delivery_reply{});
  const auto code = code_of(error_in_reply(reply));
  if (code == errc::busy || code == errc::conflict)
    return task_.done(acks_are_pending());
  task_.done(problem_of_reply(reply));
}

void ack_errand::deliver_by_name() {
  task_.content.can_wait = false;
  (void)post_->to_name(task_.receiver, task_.spec, request_of_delivery(task_.content),
                       then(&ack_errand::on_delivered));
}

void ack_errand::on_delivered(const caf::message& reply) {
  task_.done(reply_of_delivery(reply));
}

} // namespace paxtor::detail
