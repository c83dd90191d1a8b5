#include "actors/durable/courier.hpp"

#include <algorithm>
#include <optional>
#include <stdexcept>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>

#include <paxtor/error.hpp>

#include "actors/durable/durable_core.hpp"
#include "actors/durable/job_pool.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/paxos/visit.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "net/caf/bytes/arguments.hpp"
#include "net/caf/bytes/message_layout.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/runtime/error_marks.hpp"

namespace paxtor::detail {

namespace {

constexpr std::size_t max_receivers_kept = 256;

/// Throws if it cannot.
caf::message unpack_saved_message(caf::actor_system& sys, const blob& bytes) {
  caf::message values;
  if (const auto error = net::unpack_arguments(sys, bytes, values))
    throw std::runtime_error{"it cannot be read: " + describe(error)};
  return values;
}

/// The handler's reply, which is missing if it has made a promise.
caf::message answer_or_error(std::optional<caf::message> reply) {
  // The handler or job has run, so its sender must not hear that it can safely refund.
  if (reply && reply->match_elements<caf::error>())
    if (auto error = net::corrected_reply(reply->get_as<caf::error>(0)))
      return caf::make_message(std::move(error));
  // Another try would delegate it again.
  return reply ? std::move(*reply)
               : caf::make_message(net::lost_reply(
                 "was not returned: the handler of a durable message must not delegate it, or make "
                 "a promise"));
}

/// None if the answer is a value.
caf::error error_in_answer(const caf::message& answer) {
  return answer.match_elements<caf::error>() ? answer.get_as<caf::error>(0) : caf::error{};
}

/// Throws if the job does not take its arguments, or what it throws.
caf::message run_saved_job(caf::actor_system& sys, const durable_job& job,
                           const session::outbox::job_try& next) {
  auto values = unpack_saved_message(sys, next.arguments);
  auto function = job.bind(once{next.id});
  net::handler_call call{values};
  if (values.empty() || !call.invoke(function))
    throw std::runtime_error{"it does not take (" + net::names_of(sys, values) + ")"};
  return answer_or_error(std::move(call.reply));
}

/// False for the errors of a handle that has not passed the delivery on, and of an instance that
/// has refused it whole.
bool may_have_reached_handler(const caf::message& reply) {
  if (!reply.match_elements<caf::error>())
    return true;
  const auto code = code_of(reply.get_as<caf::error>(0));
  return code != errc::no_host && code != errc::start_failed && code != errc::type_mismatch
         && code != errc::not_delivered && code != errc::overloaded;
}

caf::error error_of_withdrawn(const session::outgoing_message& message, bool may_have_run) {
  using session::withdrawal;
  const bool is_late = message.withdrawn == withdrawal::deadline;
  const auto subject =
    message.is_job() ? "the job '" + message.receiver + "'" : "the request to " + message.receiver;
  const auto* event = is_late                                      ? " has passed its deadline"
                      : message.withdrawn == withdrawal::cancelled ? " was cancelled"
                      : message.withdrawn == withdrawal::dropped   ? " was dropped by an operator"
                                                                   : " was given up";
  const auto failure =
    message.error.empty() ? "" : ". The last failure: " + registry::brief(message.error);
  if (may_have_run)
    return make_error(errc::outcome_unknown,
                      subject + event
                        + ", and may have run or still run: check before you repeat it" + failure);
  return make_error(is_late ? errc::timed_out : errc::not_delivered,
                    subject + event + ". It has not run, and never will" + failure);
}

/// Empty: the job has returned a value.
std::string error_of_job(const result<caf::message>& outcome) {
  if (!outcome)
    return outcome.why();
  const auto error = error_in_answer(*outcome);
  return error ? describe(error) : std::string{};
}

/// R23: a sender cannot mend the key of a saved message. So a delivery that the cluster refuses
/// goes to the spelling that names its singleton. Each try asks anew, as an erase can change it.
actors::message_post::reply_handler
deliver_to_twin_if_refused(const std::shared_ptr<const actors::message_post>& post,
                           const caf::actor_addr& agent, const term& name,
                           const registry::singleton_spec& spec, const caf::message& request,
                           actors::message_post::reply_handler done) {
  if (!has_other_spellings(name))
    return done;
  return [=, done = std::move(done)](caf::message reply) {
    if (code_of(error_in_answer(reply)) != errc::type_mismatch)
      return done(std::move(reply));
    ask_for_twin(*post, agent, name, spec.type, [=](const result<std::optional<term>>& twin) {
      if (twin && twin->has_value())
        (void)post->to_name(**twin, spec, request, done);
      else
        done(reply);
    });
  };
}

void tell_end_of_try(const caf::actor_addr& instance, auto ended) {
  if (const auto alive = caf::actor_cast<caf::actor>(instance))
    caf::anon_send(alive, std::move(ended));
}

} // namespace

result<blob> courier::pack(const caf::message& values) const {
  if (const auto type = net::unknown_type(self_->system(), values); !type.empty())
    return problem{"the type " + type + " is not known: register it with add_message_type"};
  blob bytes;
  if (const auto error = net::pack_arguments(self_->system(), values, bytes))
    return problem{describe(error)};
  return bytes;
}

result<blob> courier::pack_verified(const caf::message& values) const {
  auto bytes = pack(values);
  // CAF reads its own types whatever their values are.
  if (!bytes || !core_->verifies_saves() || !net::has_user_type(values))
    return bytes;
  caf::message read;
  if (const auto error = net::unpack_arguments(self_->system(), *bytes, read))
    return problem{"it could not be read back: " + describe(error)};
  return bytes;
}

// -- what handlers call ---------------------------------------------------------------------------

void courier::on_answer(const std::string& name, answer_handlers handlers) {
  require({session::check_short_name(name)});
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
    if (answer->timeout && answer->timeout->count() < 1)
      require({"the timeout of '" + answer->handler + "' must be at least 1 ms"});
    if (answer->timeout)
      message.deadline_ms =
        std::min(core_->now_ms() + static_cast<std::uint64_t>(answer->timeout->count()),
                 registry::latest_alarm_ms);
  }
  const auto packed = pack_verified(body);
  if (!packed)
    require({"the message cannot be saved: " + packed.why()});
  message.body = *packed;
  message.types = registry::brief(net::readable_types(self_->system(), body));
  message.queued_ms = core_->now_ms();
  message.trace = current_trace().traceparent();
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

std::optional<problem> courier::send_try(const session::outbox::attempt& next) {
  using session::outbox;
  return std::visit(
    paxos::overloaded{
      [&](const outbox::message_try& messages) { return send(next.lane, messages); },
      [&](const outbox::job_try& job) { return start_job(next.lane, job); },
      [&](const outbox::job_result_try& job) -> std::optional<problem> {
        tell_end_of_try(self_->address(),
                        actors::job_ended{next.lane, job.id, {}, job_results_.at(job.id).values});
        return std::nullopt;
      },
    },
    next.what);
}

std::optional<problem> courier::send(const std::string& lane,
                                     const session::outbox::message_try& next) {
  auto* const to = receiver_of(next);
  if (to == nullptr)
    return problem{"its receiver's key or definition is malformed"};
  if (next.content.messages.empty()) {
    const auto done = [instance = self_->address(), lane](result<session::delivery_reply> reply) {
      tell_end_of_try(instance, actors::try_ended{lane, std::move(reply)});
    };
    std::make_shared<ack_errand>(
      post_, agent_, ack_errand::order{to->name, to->spec, next.content, next.repeats_acks, done})
      ->begin();
    return std::nullopt;
  }
  // No pause mends a wrong key or type, so the first try tells of it at once.
  auto reporter = to->handle ? std::nullopt : std::optional{log_};
  auto on_reply = [instance = self_->address(), lane,
                   reporter = std::move(reporter)](const caf::message& values) {
    if (reporter && code_of(error_in_answer(values)) == errc::type_mismatch)
      reporter->warn("a durable message names its receiver wrongly: see paxtor messages",
                     {{"to", lane}, {"why", describe(error_in_answer(values))}});
    tell_end_of_try(instance, actors::try_ended{lane, reply_of_delivery(values),
                                                may_have_reached_handler(values)});
  };
  auto request = request_of_delivery(next.content);
  auto done =
    deliver_to_twin_if_refused(post_, agent_, to->name, to->spec, request, std::move(on_reply));
  to->handle = post_->to_name(to->name, to->spec, std::move(request), std::move(done));
  if (!to->handle)
    return problem{"this node has left the cluster"};
  return std::nullopt;
}

auto courier::receiver_of(const session::outbox::message_try& next) -> known_receiver* {
  const auto known = receivers_.find(next.receiver);
  if (known != receivers_.end() && known->second.encoded_spec == next.spec)
    return &known->second;
  const auto name = term::parse(next.receiver);
  registry::singleton_spec spec;
  if (!name || !registry::decode(next.spec.view(), spec))
    return nullptr;
  spec.for_message = true;
  if (receivers_.size() >= max_receivers_kept)
    receivers_.clear();
  auto& kept = receivers_[next.receiver];
  kept = {*name, next.spec, std::move(spec), std::move(kept.handle)};
  return &kept;
}

std::optional<problem> courier::start_job(const std::string& lane,
                                          const session::outbox::job_try& next) {
  const auto& setup = core_->setup();
  if (!setup.options->jobs.contains(next.name))
    return problem{"this host's durable_options::jobs lacks it"};
  const auto state = actors::find_instance(self_->ctrl());
  if (state && !state->begin_job())
    return problem{"its instance is moving"};
  auto run = [next, options = setup.options, state,
              sys = &self_->system()]() -> result<caf::message> {
    // Otherwise the next instance runs it.
    if (!state || !state->valid())
      return problem{"its host has lost its lease"};
    try {
      const actors::working_for culprit{state};
      return run_saved_job(*sys, options->jobs.at(next.name), next);
    } catch (...) {
      return problem{actors::text_of_exception()};
    }
  };
  using clock = actors::type_meter::clock;
  const trace_context parent{next.trace};
  auto timed_run = [run = std::move(run), meter = meter_, key = std::string{core_->context().key()},
                    name = next.name, submitted = clock::now(), parent,
                    sink = core_->tracer().sink()] {
    auto own = sink ? actors::span_sink::begin(parent, span_kind::job) : std::nullopt;
    const trace_scope traced{own ? own->context : parent};
    const auto began = clock::now();
    auto outcome = run();
    const actors::request_times times{.mailbox = began - submitted,
                                      .handler = clock::now() - began};
    meter->record_slow(key, actors::slow_job_prefix + ("'" + name + "'"), times);
    if (own) {
      own->name = name;
      own->mailbox = times.mailbox;
      own->handler = times.handler;
      own->error = error_of_job(outcome);
      sink->finish(std::move(*own));
    }
    return outcome;
  };
  auto on_end = [instance = self_->address(), lane, id = next.id, name = next.name,
                 parent](result<caf::message> outcome) {
    tell_end_of_try(instance, actors::job_ended{lane, id, name, std::move(outcome), parent});
  };
  if (!setup.jobs->submit(self_->system(), id_in_pool(next.id),
                          {std::move(timed_run), std::move(on_end)}))
    return problem{"its host cannot start a thread: raise the process limit"};
  submitted_jobs_.insert(next.id);
  return std::nullopt;
}

std::string courier::id_in_pool(const std::string& id) const {
  return id + ' ' + core_->context().key();
}

bool courier::recall_job(const std::string& id) {
  return core_->setup().jobs->recall(id_in_pool(id)) && submitted_jobs_.erase(id) != 0;
}

void courier::on_job_ended(const actors::job_ended& ended) {
  submitted_jobs_.erase(ended.id);
  if (!ended.outcome) {
    const trace_scope traced{ended.trace};
    auto text = "the job '" + ended.name + "': " + ended.outcome.why();
    core_->warn("a durable singleton's job has failed, and will run again", text);
    core_->count_failure(std::move(text));
    (void)core_->turns().on_try_ended(ended.lane, problem{ended.outcome.why()});
    return;
  }
  job_results_.insert_or_assign(ended.id, job_result{ended.lane, *ended.outcome});
  (void)core_->turns().on_try_ended(ended.lane, session::delivery_reply{{blob{}}});
}

bool courier::keep_needed_results() {
  std::erase_if(job_results_, [this](const auto& kept) {
    return !core_->rows().needs_job_result(kept.second.lane);
  });
  return !job_results_.empty();
}

// -- the user's code ------------------------------------------------------------------------------

session::turn_result courier::run_answer(const session::outgoing_message& message,
                                         const blob& answer) {
  if (!message.answer_handler.empty())
    return run_outcome(message, [&] {
      return message.is_job() ? job_results_.at(message.id).values
                              : unpack_saved_message(self_->system(), answer);
    });
  if (!message.is_job())
    on_one_way_answer(message, answer);
  else if (const auto error = error_in_answer(job_results_.at(message.id).values))
    report_unheard("the job '" + message.receiver + "' has returned " + describe(error));
  return std::nullopt;
}

session::turn_result courier::run_no_answer(const session::outgoing_message& message,
                                            bool may_have_run) {
  if (message.answer_handler.empty()) {
    if (message.withdrawn == session::withdrawal::dropped)
      report_drop(message,
                  may_have_run ? "may have run, or still run" : "has not run, and never will");
    else if (message.withdrawn == session::withdrawal::deadline)
      report_unheard(describe(error_of_withdrawn(message, may_have_run)));
    return std::nullopt;
  }
  return run_outcome(message,
                     [&] { return caf::make_message(error_of_withdrawn(message, may_have_run)); });
}

session::turn_result courier::run_outcome(const session::outgoing_message& message,
                                          const std::function<caf::message()>& read) {
  if (auto* const named = core_->tracer().span_of_turn())
    named->name = message.answer_handler;
  session::turn_result failure;
  try {
    if (auto missing = handle_answer(message, read()))
      failure = {session::turn_failure::kind::no_handler, std::move(missing->text)};
  } catch (...) {
    failure = core_->caught({});
  }
  answer_id_.clear();
  if (failure)
    failure->subject = "'" + message.answer_handler + "'";
  return failure;
}

std::optional<problem> courier::handle_answer(const session::outgoing_message& message,
                                              caf::message values) {
  const auto known = answer_handlers_.find(message.answer_handler);
  if (known == answer_handlers_.end())
    return problem{"the singleton's function has not called on_answer for it"};
  const auto handlers = known->second;
  answer_id_ = message.answer_id;
  if (values.match_elements<caf::error>() && values.get_as<caf::error>(0))
    handlers->on_error(values.get_as<caf::error>(0));
  else if (!handlers->on_value(values))
    return problem{"it does not take (" + net::names_of(self_->system(), values) + ")"};
  return std::nullopt;
}

auto courier::run_message(const session::delivery::message& message)
  -> std::variant<session::message_answer, session::turn_failure> {
  const actors::turn_tracer::run traced{core_->tracer(), trace_context{message.trace},
                                        span_kind::durable_message, core_->queued_since()};
  caf::message values;
  try {
    values = unpack_saved_message(self_->system(), message.body);
    const once key{message.id};
    auto reply = core_->call_handler(values, &key);
    if (!reply)
      return session::turn_failure{session::turn_failure::kind::no_handler, reply.why()};
    auto returned = reply.take();
    // A handler that has made a promise, or delegated, has taken the message: no retry may run it.
    if (!returned && message.answer == session::answer_use::unwanted)
      return session::message_answer{blob{}};
    const auto answer = answer_or_error(std::move(returned));
    const auto error = error_in_answer(answer);
    if (message.answer != session::answer_use::unwanted)
      return session::message_answer{pack_verified(answer), static_cast<bool>(error)};
    if (!error)
      return session::message_answer{blob{}};
    core_->count_failure("the durable message (" + net::names_of(self_->system(), values) + "), id "
                         + message.id + ", was refused: " + describe(error));
    // The sender would take a missing error for a success, and delete the message.
    auto packed = pack(answer);
    if (!packed)
      packed = pack(caf::make_message(make_error(errc::invalid, registry::brief(describe(error)))));
    return session::message_answer{std::move(packed), true};
  } catch (...) {
    return core_->caught("(" + net::names_of(self_->system(), values) + ")");
  }
}

// -- outcomes that no handler hears ---------------------------------------------------------------

void courier::on_one_way_answer(const session::outgoing_message& message, const blob& answer) {
  if (message.withdrawn == session::withdrawal::dropped)
    report_drop(message, "has run all the same");
  if (answer.empty())
    return;
  // A receiver saves no value for a one-way message, so what this host cannot read is an error too.
  caf::message values;
  const auto unread = net::unpack_arguments(self_->system(), answer, values);
  const auto error = error_in_answer(values);
  // A lost reply is no refusal: the handler has taken the message, so no retry may run it. It comes
  // from a host of 0.9.0, or for a request whose sender has erased itself since.
  if (!unread && (!error || net::mark_of(error) == net::error_mark::lost_reply))
    return;
  const auto why =
    registry::brief(unread ? "its error cannot be read: " + describe(unread) : describe(error));
  const trace_scope traced{trace_context{message.trace}};
  auto text = describe_one_way(message) + " was refused: " + why;
  if (const auto id = core_->rows().keep_refused(message, why))
    text += "; it waits with the id " + *id;
  core_->warn("the receiver of a durable message has refused it: run paxtor messages retry or drop",
              text);
  report(text, true);
  core_->count_refused_message(std::move(text));
}

std::string courier::describe_one_way(const session::outgoing_message& message) const {
  // Four such texts and an error fit into one event of the history.
  const auto brief = [](const std::string& text) { return registry::brief(text, 140); };
  return "the message (" + brief(message.types) + ") from " + brief(core_->context().key()) + " to "
         + brief(message.receiver) + ", id " + brief(message.id) + ",";
}

void courier::report_unheard(const std::string& failure) {
  core_->after_save([this, text = "after its erase, " + registry::brief(failure)] {
    core_->warn("a request or job of an erased singleton has failed", text);
    report(text, false);
  });
}

void courier::report_drop(const session::outgoing_message& message, const char* outcome) {
  core_->after_save([this, text = describe_one_way(message) + " was dropped, and " + outcome] {
    core_->warn("an operator has dropped a durable message", text);
    report(text, false);
  });
}

void courier::report(const std::string& text, bool is_refusal) const {
  using registry::record_order;
  const auto left_out = reports_->take(core_->now_ms());
  if (!left_out)
    return;
  auto order = std::string{record_order::report_prefix} + text;
  if (*left_out != 0)
    order += " (this node has left out " + std::to_string(*left_out) + " reports before)";
  const auto record = [&](std::string key) {
    const record_order command{{}, term::from_canonical(std::move(key)), order};
    post_->to_actor(agent_, caf::make_message(actors::cluster_request{registry::command{command}}),
                    [](const caf::message&) {});
  };
  record(core_->context().key());
  if (is_refusal)
    record(std::string{record_order::refusals_key});
}

void courier::on_exit() {
  for (const auto& id : std::exchange(submitted_jobs_, {}))
    core_->setup().jobs->recall(id_in_pool(id));
  answer_handlers_.clear();
  job_results_.clear();
  receivers_.clear();
}

} // namespace paxtor::detail
