#include "net/caf/remoting/call_links.hpp"

#include <algorithm>
#include <span>
#include <stdexcept>
#include <utility>
#include <variant>

#include <caf/actor_cast.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/exit_reason.hpp>
#include <caf/make_actor.hpp>
#include <caf/message_builder.hpp>

#include <paxtor/error.hpp>
#include <paxtor/trace.hpp>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/paxos/visit.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/remoting/full_link.hpp"
#include "net/caf/remoting/wire.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/passive_actor.hpp"
#include "net/caf/runtime/version.hpp"

#if CAF_VERSION_MAJOR < 1
#include <caf/downstream_msg.hpp>
#include <caf/upstream_msg.hpp>
#endif

namespace paxtor::net {

namespace {

using item_kind = session::call_item::kind;

/// Stands for the callers of another node, and sends their replies there.
class remote_caller final : public passive_actor {
public:
  remote_caller(caf::actor_config& cfg, caf::actor_addr broker, caf::node_id home)
      : passive_actor(cfg), broker_(std::move(broker)), home_(std::move(home)) {}

  void take(caf::mailbox_element_ptr element, executor* context) override {
    if (element->mid.is_request() && element->sender)
      return refuse(*element, sender_is_not_caller(), context);
    const auto broker = caf::actor_cast<caf::actor>(broker_);
    if (!broker || !element->mid.is_response())
      return;
    correct_reply(element->sender, element->mid, element->content());
    auto queued = admit_for_link(*replies_.get(), *element, ctrl(), context);
    if (queued.get() == nullptr)
      return;
    const auto number = element->mid.request_id().integer_value();
    send_order(broker,
               {call_order::answer{ctrl(), item_kind::reply, number, take_content(*element)},
                std::move(queued)},
               context);
  }

  [[nodiscard]] const char* name() const override { return "paxtor.caller"; }
  [[nodiscard]] const caf::node_id& home() const { return home_; }

private:
  caf::actor_addr broker_;
  caf::node_id home_;
  backlog::share replies_{new backlog};
};

remote_caller& as_remote_caller(const caf::strong_actor_ptr& caller) {
  return static_cast<remote_caller&>(*caller->get()); // NOLINT(*-static-cast-downcast)
}

/// A peer chooses the number, and a larger one would set the flags of a message id.
caf::message_id id_of_call(std::uint64_t number) {
  if (number == 0 || number >= call_id_mark)
    throw std::runtime_error{"a call with an invalid number"};
  return caf::make_message_id(number);
}

/// A peer chooses the number, which must not overflow the clock.
duration time_from_peer(std::uint64_t microseconds) {
  constexpr std::uint64_t most = duration{std::chrono::years{100}}.count();
  return duration{static_cast<duration::rep>(std::min(microseconds, most))};
}

} // namespace

// -- links ----------------------------------------------------------------------------------------

auto call_links::link_to(const caf::node_id& node) -> link* {
  auto known = links_.find(node);
  if (known == links_.end()) {
    const auto connection = broker_->instance.tbl().lookup_direct(node);
    if (!connection)
      return nullptr;
    auto& sys = broker_->system();
    caf::actor_config cfg;
    auto caller = caf::make_actor<remote_caller, caf::strong_actor_ptr>(
      secret_actor_id(), sys.node(), &sys, cfg, broker_->address(), node);
    known = links_.emplace(node, link{*connection, route_key(node), std::move(caller)}).first;
  }
  return &known->second;
}

auto call_links::link_of(const caf::strong_actor_ptr& host) -> link* {
  auto* found = has_ended(host.get()) ? nullptr : link_to(host->node());
  // CAF keeps the way to a node for a while after its connection.
  return found != nullptr && broker_->valid(found->connection) ? found : nullptr;
}

void call_links::on_link_ended(const caf::node_id& node) {
  auto found = links_.extract(node);
  if (!found)
    return;
  auto& ended = found.mapped();
  std::erase(to_flush_, &ended);
  as_remote_caller(ended.caller).cleanup(caf::exit_reason::remote_link_unreachable, nullptr);
  if (!canary("CALLS_STAY_OPEN"))
    give_up(ended.open.take_if([](const open_call&) { return true; }),
            "the link to the singleton's node closed");
}

std::uint64_t call_links::open(link& to, open_call call) {
  const auto is_stale = [now = call.since](const open_call& old) {
    return old.front && has_ended(old.front.get()) && now - old.since > session::answers_after_end;
  };
  give_up(to.open.take_stale(is_stale), "the singleton ended");
  (void)to.open.add(++last_number_, std::move(call));
  return last_number_;
}

void call_links::give_up(const std::vector<open_call>& calls, const char* cause) const {
  for (const auto& call : calls) {
    if (call.settle)
      call.settle(false);
    answer(call.sender, call.id,
           make_error(errc::outcome_unknown,
                      std::string{cause}
                        + " before the answer came: check before you resend the request"));
  }
}

void call_links::answer(const caf::strong_actor_ptr& sender, caf::message_id id,
                        caf::error why) const {
  sender->enqueue(make_element(nullptr, id.response_id(), caf::make_message(std::move(why))),
                  broker_->context());
}

// -- sending --------------------------------------------------------------------------------------

void call_links::carry_out(call_order::any& order) {
  const auto* queue = order.queued.get();
  std::visit(paxos::overloaded{
               [&](call_order::message& what) { broker_->send_message(what, queue); },
               [&](call_order::call& what) { send(what, queue); },
               [&](call_order::answer& what) { send(what, queue); },
               [this](auto& what) { send(what); },
             },
             order.what);
}

void call_links::send(call_order::call& order, const backlog* queue) {
  auto& [sender, id, content, terms] = order.what;
  auto* to = link_of(order.host);
  if (to == nullptr)
    return answer(sender, id, caf::make_error(caf::sec::request_receiver_down));
  if (broker_->is_full(to->peer, queue)
      && refuse_for_link(*queue, *make_element(sender, id, content), order.front,
                         broker_->context()))
    return;
  const auto written = write(content, {.from = sender, .id = id});
  if (!written)
    return;
  const auto number = open(*to, {std::move(sender), id, order.front});
  add_terms(*to, terms);
  add(*to, {item_kind::call, number, order.front->id(), written->bytes}, written->handles);
}

void call_links::send(call_order::first_call& order) {
  auto& [sender, id, content, terms] = order.what;
  auto* to = link_of(order.host);
  if (to == nullptr)
    return order.settle(true);
  if (const auto written = write(content, {.from = sender, .id = id})) {
    const auto number = open(*to, {std::move(sender), id, nullptr, std::move(order.settle)});
    add_terms(*to, terms);
    add(*to, {item_kind::first_call, number, 0, written->bytes}, written->handles);
  } else {
    order.settle(false);
  }
  // The host's answer finds the asker there.
  broker_->local_actors().add(order.asker);
  add(*to, {item_kind::question, order.asker->id(), order.host->id(), order.question});
}

void call_links::send(call_order::hint& order) {
  auto* to = link_of(order.host);
  if (to == nullptr)
    return;
  add(*to, {item_kind::hint, 0, order.front->id(), order.text});
  if (!std::exchange(is_timer_set_, true))
    hint_timer_.send_after(*broker_, session::call_batcher::hint_delay,
                           caf::make_message(call_order::any{call_order::release_hints{}}));
}

void call_links::send(call_order::release_hints /*order*/) {
  is_timer_set_ = false;
  for (auto& [node, to] : links_)
    release_hints(to);
}

void call_links::release_hints(link& to) {
  const bool is_listed = to.outgoing.has_batches();
  to.outgoing.release_hints();
  if (!is_listed && to.outgoing.has_batches())
    to_flush_.push_back(&to);
}

void call_links::send(call_order::answer& order, const backlog* queue) {
  const auto to = links_.find(as_remote_caller(order.caller).home());
  // The caller's node has answered the calls of an earlier link by itself.
  if (to == links_.end() || to->second.caller != order.caller)
    return;
  if (order.what != item_kind::reply)
    return add(to->second, {order.what, order.number});
  const auto id = caf::make_message_id(order.number).response_id();
  if (broker_->is_full(to->second.peer, queue)
      && refuse_for_link(*queue, *make_element(nullptr, id, order.content), order.caller,
                         broker_->context()))
    return;
  if (const auto written = write(order.content, {.to = order.caller, .id = id}))
    add(to->second, {item_kind::reply, order.number, 0, written->bytes}, written->handles);
}

void call_links::add(link& to, const session::call_item& item,
                     const wire_broker::passed_handles& handles) {
  const bool is_listed = to.outgoing.has_batches();
  to.outgoing.add(item);
  if (!handles.empty())
    add_handles(to, handles);
  if (!is_listed && to.outgoing.has_batches())
    to_flush_.push_back(&to);
  // Only bytes in the wire count for `is_full`.
  if (item.content.size() >= session::call_batcher::batch_bytes)
    flush();
}

void call_links::add_message(const caf::node_id& node, const session::call_item& envelope,
                             const session::call_item& item,
                             const wire_broker::passed_handles& handles) {
  if (auto* to = link_to(node)) {
    add(*to, envelope);
    add(*to, item, handles);
  }
}

void call_links::add_handles(link& to, const wire_broker::passed_handles& handles) {
  // The stage of all requests and the sender of a burst are among the first, and need one offer.
  constexpr std::size_t compared = 4;
  to.handles.resize(to.outgoing.batch_count());
  auto& listed = to.handles.back();
  for (const auto& passed : handles) {
    const auto first = std::span{listed}.first(std::min(listed.size(), compared));
    if (std::ranges::find(first, passed) == first.end())
      listed.push_back(passed);
  }
}

void call_links::add_terms(link& to, const session::call_terms& terms) {
  const auto& [deadline, notes] = terms;
  if (notes && !notes->trace.empty())
    add(to, {item_kind::trace, 0, 0, notes->trace});
  if (notes && notes->wait_ticket != 0)
    add(to, {item_kind::wait, notes->wait_ticket,
             static_cast<std::uint64_t>((deadline_now() - notes->waits_since).count()),
             notes->has_added_key ? "k" : ""});
  if (deadline.at == session::no_deadline)
    return;
  const auto left = std::max(deadline.at - deadline_now(), duration::zero());
  const auto kind = deadline.is_soft ? item_kind::soft_time_left : item_kind::time_left;
  add(to, {kind, notes ? notes->first_ticket : 0, static_cast<std::uint64_t>(left.count())});
}

auto call_links::write(const caf::message& content, lost_message about)
  -> std::optional<written_content> {
  auto& sys = broker_->system();
  about.how = "sent";
  about.types = unknown_type(sys, content);
  if (!about.types.empty()) {
    about.why = unknown_type_text;
    about.refuse(refused_, broker_->context());
    return std::nullopt;
  }
  if (written_.capacity() > session::call_batcher::batch_bytes)
    written_ = {};
  written_.clear();
#if CAF_VERSION_MAJOR < 1
  written_.push_back(0); // As in CAF's own messages: it has no stages.
#endif
  written_handles handles;
  try {
    std::string trailer;
    if (const auto problem = write_message(sys, content, written_, trailer, &handles))
      about.why = text_of(problem);
    append_text(written_, trailer);
  } catch (...) {
    about.why = text_of(std::current_exception());
  }
  if (const auto size = written_.size() + session::call_item::head_bytes;
      about.why.empty() && size > max_user_message)
    about.why = too_long(size);
  if (about.why.empty()) {
    wire_broker::passed_handles passed;
    broker_->pass_handles(content, handles, passed);
    return written_content{text_view(written_), std::move(passed)};
  }
  about.types = names_of(sys, content);
  about.refuse(refused_, broker_->context());
  return std::nullopt;
}

void call_links::release_hints_for(const caf::node_id& node) {
  if (const auto to = is_timer_set_ ? links_.find(node) : links_.end(); to != links_.end())
    release_hints(to->second);
}

void call_links::flush() {
  const frame_header header{frame_kind::direct_message, 0, 0, 0, 0, batch_receiver};
  for (auto* to : to_flush_) {
    const auto batches = to->outgoing.take_batches();
    auto handles = std::exchange(to->handles, {});
    handles.resize(batches.size());
    for (std::size_t i = 0; i < batches.size(); ++i)
      broker_->append_frame(to->peer, header, batches[i], handles[i]);
    broker_->flush_at_once(to->connection);
  }
  to_flush_.clear();
}

// -- receiving ------------------------------------------------------------------------------------

void call_links::receive(const caf::node_id& from, std::string_view batch,
                         const wire_broker::passed_handles& offered) {
  try {
    if (auto* by = link_to(from))
      read_batch(*by, from, batch, offered);
  } catch (...) {
    wakes_.release();
    throw;
  }
  wakes_.release();
}

void call_links::read_batch(link& by, const caf::node_id& from, std::string_view batch,
                            const wire_broker::passed_handles& offered) {
  while (!batch.empty()) {
    const auto item = session::take_call_item(batch);
    if (!item)
      throw std::runtime_error{"a truncated batch of calls"};
    switch (item->what) {
      case item_kind::time_left:
      case item_kind::soft_time_left:
        by.deadline = {deadline_now() + time_from_peer(item->target),
                       item->what == item_kind::soft_time_left};
        if (item->number != 0)
          on_note(by, *item);
        break;
      case item_kind::trace:
      case item_kind::wait:
        on_note(by, *item);
        break;
      case item_kind::envelope:
        by.envelope = {item->what, item->number, item->target};
        break;
      case item_kind::message:
      case item_kind::stage_reply:
        broker_->deliver_item(from, std::exchange(by.envelope, {}), *item, offered, &wakes_);
        break;
      case item_kind::call:
        on_call(by, from, *item);
        break;
      case item_kind::hint:
        by.waits.on_hint(item->content);
        on_hint(*item);
        break;
      case item_kind::first_call:
        on_first_call(by, from, *item);
        break;
      case item_kind::question:
        on_question(by, from, *item);
        break;
      case item_kind::reply:
      case item_kind::taken:
      case item_kind::returned:
        on_answer(by, from, *item);
        break;
    }
  }
}

caf::strong_actor_ptr call_links::find_front(caf::actor_id id) const {
  auto found = broker_->local_actors().find(id);
  return found && is_front(found) ? found : nullptr;
}

void call_links::on_note(link& from, const session::call_item& item) {
  if (!from.notes)
    from.notes = std::make_shared<session::call_notes>();
  if (item.what == item_kind::trace) {
    from.notes->trace = trace_context{item.content}.traceparent();
    return;
  }
  from.notes->hung_up = from.waits.flag_of(item.number);
  if (item.what != item_kind::wait)
    return;
  from.notes->wait_ticket = item.number;
  from.notes->waits_since = deadline_now() - time_from_peer(item.target);
  from.notes->has_added_key = !item.content.empty();
}

arrival call_links::take_arrival(link& from, const session::call_item& call) {
  return {call.content.size(), {std::exchange(from.deadline, {}), std::exchange(from.notes, {})}};
}

void call_links::on_call(link& from, const caf::node_id& node, const session::call_item& item) {
  const auto known = take_arrival(from, item);
  const auto id = id_of_call(item.number);
  const auto front = find_front(item.target);
  if (!front)
    return answer(from.caller, id, caf::make_error(caf::sec::request_receiver_down));
  if (auto content = read(node, item.content, {.from = from.caller, .id = id}))
    enqueue_arrived(front, make_element(from.caller, id, std::move(*content)), known, &wakes_);
}

void call_links::on_hint(const session::call_item& item) {
  if (const auto front = find_front(item.target))
    front->enqueue(make_anonymous_element(forget_key_atom::value, std::string{item.content}),
                   &wakes_);
}

void call_links::on_first_call(link& from, const caf::node_id& node,
                               const session::call_item& item) {
  const auto known = take_arrival(from, item);
  auto content = read(node, item.content, {.from = from.caller, .id = id_of_call(item.number)});
  if (content)
    from.offered = {broker_->address(), from.caller, item.number, std::move(*content), known};
}

void call_links::on_question(link& from, const caf::node_id& node, const session::call_item& item) {
  auto offered = std::exchange(from.offered, {});
  const auto host = broker_->local_actors().find(item.target);
  if (!host || item.number == caf::invalid_actor_id)
    return;
  // With both of these, it counts as read from a wire.
  const from_afar mark{host};
  caf::message_builder content;
  content.append(first_call_atom{}).append(std::string{item.content}).append(std::move(offered));
  host->enqueue(make_element(broker_->proxies().get_or_put(node, item.number),
                             caf::make_message_id(), content.move_to_message()),
                broker_->context());
}

void call_links::on_answer(link& from, const caf::node_id& node, const session::call_item& item) {
  // CAF 0.17 may answer a request twice.
  auto* known = from.open.find(item.number);
  if (known == nullptr)
    return;
  const auto settle = std::exchange(known->settle, nullptr);
  if (settle)
    settle(item.what == item_kind::returned);
  if (item.what == item_kind::returned && settle)
    (void)from.open.answered(item.number);
  if (item.what != item_kind::reply)
    return;
  const auto call = std::move(*known);
  (void)from.open.answered(item.number);
  const auto id = call.id.response_id();
  if (auto content = read(node, item.content, {.to = call.sender, .id = id})) {
    const from_afar mark{call.sender};
    call.sender->enqueue(make_element(nullptr, id, std::move(*content)), &wakes_);
  }
}

std::optional<caf::message> call_links::read(const caf::node_id& node, std::string_view bytes,
                                             lost_message about) {
  stages unused;
#if CAF_VERSION_MAJOR < 1
  caf::binary_deserializer source{broker_->context(), bytes.data(), bytes.size()};
#else
  caf::binary_deserializer source{broker_->system(), bytes.data(), bytes.size()};
#endif
  auto content = read_content(source, unused, about);
#if CAF_VERSION_MAJOR < 1
  // CAF would give it the id of a stream's message, and an answer would keep that.
  if (content.match_elements<caf::downstream_msg>() || content.match_elements<caf::upstream_msg>())
    about.why = "it belongs to a stream";
#endif
  if (about.why.empty())
    return content;
  about.how = "read by the node " + broker_->name_of_node(broker_->system().node())
              + " as the node " + broker_->name_of_node(node) + " wrote it";
  about.refuse(refused_, broker_->context());
  return std::nullopt;
}

} // namespace paxtor::net
