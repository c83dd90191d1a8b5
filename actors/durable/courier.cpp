#include "actors/durable/courier.hpp"

#include <optional>
#include <stdexcept>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>

#include <paxtor/error.hpp>

#include "actors/durable/durable_core.hpp"
#include "actors/durable/job_pool.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "net/caf/arguments.hpp"
#include "net/caf/user_content.hpp"

namespace paxtor::detail {

namespace {

constexpr std::size_t max_receivers_kept = 256;

result<blob> pack_saved_message(caf::actor_system& sys, const caf::message& values) {
  if (const auto type = net::unknown_type(sys, values); !type.empty())
    return problem{"the type " + type + " is not known: register it with add_message_type"};
  blob bytes;
  if (const auto error = net::pack_arguments(sys, values, bytes))
    return problem{describe(error)};
  return bytes;
}

/// Throws if it cannot.
caf::message unpack_saved_message(caf::actor_system& sys, const blob& bytes) {
  caf::message values;
  if (const auto error = net::unpack_arguments(sys, bytes, values))
    throw std::runtime_error{"it cannot be read: " + describe(error)};
  return values;
}

/// Runs the handler for a saved message, and returns its answer for saving. Throws if there is no
/// such handler, or what that throws.
blob answer_saved_message(caf::actor_system& sys, caf::behavior& handlers, const blob& body) {
  auto values = unpack_saved_message(sys, body);
  net::handler_call call{values};
  if (values.empty() || !call.invoke(handlers))
    throw std::runtime_error{"no handler takes (" + net::names_of(sys, values)
                             + "), which comes without a paxtor::once"};
  // Another try would delegate it again.
  if (!call.reply)
    call.reply =
      caf::make_message(net::lost_reply("was not returned: the handler of a durable message must "
                                        "not delegate it, or make a promise"));
  // A sender would take an error here for a refusal, although the handler has changed the state.
  const auto packed = pack_saved_message(sys, *call.reply);
  if (!packed)
    throw std::runtime_error{"its answer cannot be saved: " + packed.why()};
  return *packed;
}

result<session::delivery_reply> reply_of_delivery(const caf::message& values) {
  session::delivery_reply reply;
  if (values.match_elements<delivery_atom, std::string>()
      && paxtor::decode(values.get_as<std::string>(1), reply))
    return reply;
  if (values.match_elements<caf::error>()
      && values.get_as<caf::error>(0) != caf::sec::unexpected_message)
    return problem{describe(values.get_as<caf::error>(0))};
  return problem{"the receiver is no durable singleton, or its host is older than Paxtor 0.3.0"};
}

void tell_end_of_try(const caf::actor_addr& instance, actors::try_ended ended) {
  if (const auto alive = caf::actor_cast<caf::actor>(instance))
    caf::anon_send(alive, std::move(ended));
}

} // namespace

// -- what handlers call ---------------------------------------------------------------------------

void courier::on_answer(const std::string& name, answer_handlers handlers) {
  require({session::check_short_name(name)});
  core_->use_rows();
  answer_handlers_[name] = std::make_shared<answer_handlers>(std::move(handlers));
}

void courier::queue(session::outgoing_message message, const answer_to* answer,
                    const caf::message& body) {
  if (answer != nullptr) {
    if (!answer_handlers_.contains(answer->handler))
      require({"the answer '" + answer->handler
               + "' has no handler: call on_answer in the singleton's function"});
    message.answer_handler = answer->handler;
    message.answer_id = answer->id;
  }
  const auto packed = pack_saved_message(self_->system(), body);
  if (!packed)
    require({"the message cannot be saved: " + packed.why()});
  message.body = *packed;
  message.queued_ms = core_->now_ms();
  require(core_->edit_rows().send(std::move(message)));
}

void courier::queue_job(const answer_to& job, const caf::message& args) {
  const auto& jobs = core_->setup().options->jobs;
  if (const auto known = jobs.find(job.handler); known == jobs.end() || !known->second.takes(args))
    require({"durable_options::jobs has no job '" + job.handler + "' that takes exactly ("
             + net::names_of(self_->system(), args) + ")"});
  queue({job.handler}, &job, args);
}

// -- sending --------------------------------------------------------------------------------------

void courier::send_due(std::uint64_t now_ms, bool with_jobs) {
  while (const auto next = core_->rows().take_try(now_ms, with_jobs))
    if (const auto why = next->spec.empty() ? start_job(*next) : send(*next); !why.empty())
      core_->rows().on_try_failed(now_ms, next->lane, why);
}

std::string courier::send(const session::outbox::attempt& next) {
  const auto name = term::parse(next.receiver);
  registry::singleton_spec spec;
  if (!name || !registry::decode(next.spec.view(), spec))
    return "its receiver's key or definition is malformed";
  auto receiver =
    post_(*name, spec, caf::make_message(delivery_atom::value, paxtor::encode(next.content)),
          [instance = self_->address(), lane = next.lane](const caf::message& values) {
            tell_end_of_try(instance, {lane, reply_of_delivery(values)});
          });
  if (!receiver)
    return "this node has left the cluster";
  if (receivers_.size() >= max_receivers_kept)
    receivers_.clear();
  receivers_[next.lane] = std::move(receiver);
  return {};
}

std::string courier::start_job(const session::outbox::attempt& next) {
  if (next.known_result) {
    tell_end_of_try(self_->address(), {next.lane, session::delivery_reply{{*next.known_result}}});
    return {};
  }
  const auto& setup = core_->setup();
  if (!setup.options->jobs.contains(next.receiver) || next.content.messages.empty())
    return "this host's durable_options::jobs lacks it";
  auto task = [next, options = setup.options, state = actors::find_instance(self_->ctrl()),
               instance = self_->address(), sys = &self_->system()] {
    actors::try_ended ended{next.lane, problem{"its host has lost its lease"}, true};
    try {
      // Otherwise the next instance runs it.
      if (state && state->valid()) {
        const actors::working_for culprit{state};
        const auto& job = next.content.messages.front();
        auto function = options->jobs.at(next.receiver).bind(once{job.id});
        ended.reply = session::delivery_reply{{answer_saved_message(*sys, function, job.body)}};
      }
    } catch (...) {
      ended.reply = problem{actors::text_of_exception()};
    }
    tell_end_of_try(instance, std::move(ended));
  };
  return setup.jobs->submit(self_->system(), std::move(task))
           ? ""
           : "its host cannot start a thread: raise the process limit";
}

void courier::on_try_ended(const actors::try_ended& ended) {
  if (!ended.reply) {
    if (ended.is_job)
      core_->warn("a durable singleton's job has failed, and will run again", ended.reply.why());
    core_->rows().on_try_failed(core_->now_ms(), ended.lane, ended.reply.why());
    return;
  }
  const auto run = [this](const session::outgoing_message& message, const blob& answer) {
    auto why = core_->run_turn([&] { handle_answer(message, answer); });
    answer_id_.clear();
    if (why.empty())
      return why;
    core_->warn("a durable singleton cannot handle an answer, and will try again", why);
    return "the handler of its answer '" + message.answer_handler + "' failed: " + why;
  };
  core_->rows().on_reply(core_->now_ms(), ended.lane, *ended.reply, run);
}

void courier::handle_answer(const session::outgoing_message& message, const blob& answer) {
  if (message.answer_handler.empty()) {
    caf::message values;
    if (!net::unpack_arguments(self_->system(), answer, values)
        && values.match_elements<caf::error>())
      core_->warn(
        "the receiver of a durable message has refused it: use request_durably to handle that",
        message.receiver + ": " + describe(values.get_as<caf::error>(0)));
    return;
  }
  const auto known = answer_handlers_.find(message.answer_handler);
  if (known == answer_handlers_.end())
    throw std::runtime_error{"the singleton's function has not called on_answer for it"};
  const auto handlers = known->second;
  auto values = unpack_saved_message(self_->system(), answer);
  answer_id_ = message.answer_id;
  if (values.match_elements<caf::error>() && values.get_as<caf::error>(0))
    handlers->on_error(values.get_as<caf::error>(0));
  else if (!handlers->on_value(values))
    throw std::runtime_error{"it does not take (" + net::names_of(self_->system(), values) + ")"};
}

// -- receiving ------------------------------------------------------------------------------------

caf::message courier::receive(const std::string& bytes, caf::behavior& handlers) {
  session::delivery arrived;
  if (!paxtor::decode(bytes, arrived))
    return caf::make_message(make_error(errc::invalid, "a durable message is malformed"));
  const auto reply =
    core_->rows().receive(core_->now_ms(), arrived, [&](const blob& body) -> result<blob> {
      blob answer;
      const auto why =
        core_->run_turn([&] { answer = answer_saved_message(self_->system(), handlers, body); });
      if (why.empty())
        return answer;
      core_->warn("a durable singleton cannot handle a durable message, which will come again",
                  why);
      return problem{"its receiver failed: " + why};
    });
  return caf::make_message(delivery_atom::value, paxtor::encode(reply));
}

void courier::on_exit() {
  answer_handlers_.clear();
  receivers_.clear();
}

} // namespace paxtor::detail
