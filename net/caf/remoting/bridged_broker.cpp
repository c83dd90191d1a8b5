#include "net/caf/remoting/bridged_broker.hpp"

#include <cstdint>

#include <caf/actor_cast.hpp>
#include <caf/exit_reason.hpp>
#include <caf/send.hpp>

#include <paxtor/message_type.hpp>

namespace paxtor::net {

namespace {

using loan_ended_atom = detail::atom<"pxLoanEnd">;

bridged_broker& as_bridged(const caf::actor& broker) {
  return static_cast<bridged_broker&>(*caf::actor_cast<caf::abstract_actor*>(broker));
}

} // namespace

void bridged_broker::connect(const caf::actor& first, const caf::actor& second) {
  as_bridged(first).other_ = second;
  as_bridged(second).other_ = first;
  as_bridged(first).bridge_ = as_bridged(second).bridge_ = std::make_shared<bridge>();
}

void bridged_broker::leave_to_other() {
  auto& element = *current_mailbox_element();
  other_->enqueue(make_element(element.sender, element.mid, take_content(element)), context());
}

auto bridged_broker::proxy_of_other(const caf::node_id& node, caf::actor_id id) const -> handle {
  const std::lock_guard guard{bridge_->mutex};
  return bridge_->is_closed ? nullptr : as_bridged(other_).proxies().get(node, id);
}

bool bridged_broker::other_knows(const caf::node_id& node) const {
  const std::lock_guard guard{bridge_->mutex};
  return !bridge_->is_closed && as_bridged(other_).proxies().count_proxies(node) > 0;
}

void bridged_broker::on_exit() {
  std::unique_lock guard{bridge_->mutex};
  bridge_->is_closed = true;
  guard.unlock();
  loans_.clear();
  other_ = nullptr;
  basp_broker::on_exit();
}

void bridged_broker::make_caf_behavior() {
  caf_behavior_ = basp_broker::make_behavior();
}

caf::behavior bridged_broker::behavior_with(const caf::message_handler& overrides) {
  const caf::message_handler loans{
    [this](loan_ended_atom, const caf::node_id& node, caf::actor_id id, const caf::error& reason) {
      on_loan_ended({node, id}, reason);
    }};
  return caf::behavior{overrides.or_else(loans).or_else(caf_behavior_)};
}

void bridged_broker::leave_to_caf() {
  (void)caf_behavior_(current_mailbox_element()->content());
}

void bridged_broker::borrow(const handle& actor) {
  if (!actor || actor->node() == this_node() || proxy_of_other(actor->node(), actor->id()) != actor)
    return;
  const remote_actor key{actor->node(), actor->id()};
  if (const std::lock_guard guard{bridge_->mutex}; !bridge_->on_loan.insert(key).second)
    return;
  loans_.emplace(key, loan{actor});
  actor->get()->attach_functor([borrower = address(), key](const caf::error& reason) {
    if (const auto running = caf::actor_cast<caf::actor>(borrower))
      caf::anon_send(running, loan_ended_atom::value, key.first, key.second, reason);
  });
}

auto bridged_broker::borrowed(const caf::node_id& node, caf::actor_id id) const -> handle {
  const auto found = loans_.empty() ? loans_.end() : loans_.find({node, id});
  return found != loans_.end() ? found->second.proxy : nullptr;
}

auto bridged_broker::detour(const caf::node_id& node, caf::actor_id id) -> handle {
  auto proxy = borrowed(node, id);
  return proxy && !instance.tbl().lookup_direct(node) ? proxy : nullptr;
}

void bridged_broker::on_loan_ended(const remote_actor& actor, const caf::error& reason) {
  // This broker has a proxy too if the handle has come back in a message.
  if (detour(actor.first, actor.second))
    proxies().erase(actor.first, actor.second, reason);
  if (const auto ended = loans_.extract(actor))
    for (const auto& observer : ended.mapped().observers)
      report_down(observer, actor, reason);
  const std::lock_guard guard{bridge_->mutex};
  bridge_->on_loan.erase(actor);
}

void bridged_broker::report_down(const caf::node_id& observer, const remote_actor& actor,
                                 const caf::error& reason) {
  const auto payload = bytes_of(actor.first, observer, reason);
  if (const auto route = instance.tbl().lookup(observer); route && !payload.empty())
    write_frame(route->hdl, {caf::io::basp::message_type::down_message, 0, 0, 0, actor.second, 0},
                payload);
}

bool bridged_broker::take_transit(const caf::io::new_data_msg& data) {
  using kind = caf::io::basp::message_type;
  const auto header = this_context->hdr;
  const bool is_monitor = header.operation == kind::monitor_message;
  if (this_context->cstate != caf::io::basp::await_payload || header.payload_len != data.buf.size()
      || (!is_monitor && header.operation != kind::routed_message
          && header.operation != kind::down_message))
    return false;
  caf::node_id origin;
  caf::node_id goal;
  auto source = reader_of(data.buf);
  if (!inspects(source, origin, goal) || goal == this_node())
    return false;
  const auto id = header.has(caf::io::basp::header::named_receiver_flag) ? 0 : header.dest_actor;
  const auto receiver = transit_receiver(goal, id);
  // A handle that comes back teaches CAF a route through the peer that has it from this node.
  // CAF's protocol counts no hops, so a message on that route would go back and forth for ever.
  if (const auto route = instance.tbl().lookup(goal);
      !receiver && route && route->hdl != data.handle)
    return false;
  await_header(data.handle);
  if (receiver && is_monitor) {
    loans_.at({goal, id}).observers.insert(origin);
  } else if (receiver) {
    deliver_transit({header, instance.tbl().lookup_direct(data.handle), origin, receiver}, source);
  } else if (is_monitor && proxy_of_other(goal, id)) {
    dead_ends_.log(level::warn, "a peer cannot reach an actor of a third node through this node: "
                                "send the handle as a caf::actor, and not inside another value");
    report_down(origin, {goal, id}, caf::exit_reason::remote_link_unreachable);
  }
  return true;
}

void bridged_broker::await_header(caf::io::connection_handle connection) {
  this_context->cstate = caf::io::basp::await_header;
  configure_read(connection, caf::io::receive_policy::exactly(caf::io::basp::header_size));
}

caf::binary_deserializer bridged_broker::reader_of(const byte_buffer& bytes) {
#if CAF_VERSION_MAJOR < 1
  return {context(), bytes};
#else
  return {system(), bytes};
#endif
}

void bridged_broker::write_frame(caf::io::connection_handle connection,
                                 caf::io::basp::header header, const byte_buffer& payload) {
  if (!valid(connection))
    return;
  header.payload_len = static_cast<std::uint32_t>(payload.size());
  const auto head = bytes_of(header);
  auto& buffer = get_buffer(connection);
  buffer.insert(buffer.end(), head.begin(), head.end());
  buffer.insert(buffer.end(), payload.begin(), payload.end());
  flush(connection);
}

} // namespace paxtor::net
