#include "net/caf/remoting/program_broker.hpp"

#include <cstddef>
#include <cstdint>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_registry.hpp>
#include <caf/detail/scope_guard.hpp>
#include <caf/io/middleman.hpp>

#include "net/caf/remoting/bridged_broker.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/reply_sender.hpp"

namespace paxtor::net {

namespace {

class program_broker final : public bridged_broker {
public:
  explicit program_broker(caf::actor_config& cfg) : bridged_broker(cfg) {}

  caf::behavior make_behavior() override {
    make_caf_behavior();
    const caf::message_handler common{
      [this](const caf::io::new_data_msg& data) {
        set_context(data.handle);
        if (!take_transit(data))
          leave_to_caf();
      },
      [this](caf::monitor_atom, const handle& proxy) {
        if (!proxy || !detour(proxy->node(), proxy->id()))
          leave_to_caf();
      },
      // `remote_lookup` and `remote_spawn`.
      [this](caf::forward_atom, const caf::node_id& node, server_name, const caf::message&) {
        leave_to_broker_of(node);
        return caf::delegated<caf::message>{};
      }};
#if CAF_VERSION_MAJOR < 1
    return behavior_with(
      common.or_else([this](caf::forward_atom, handle& from, const stages& behind, const handle& to,
                            caf::message_id id, const caf::message& content) {
        for (const auto& stage : behind)
          borrow(stage);
        on_forward(from, behind, to, id, content);
      }));
#else
    return behavior_with(
      common.or_else([this](caf::forward_atom, handle& from, const handle& to, caf::message_id id,
                            const caf::message& content) { on_forward(from, {}, to, id, content); },
                     [this](caf::monitor_atom, const caf::node_id& node, const caf::actor_addr&) {
                       leave_to_broker_of(node);
                     },
                     [this](caf::demonitor_atom, const caf::node_id&, const caf::actor_addr&) {
                       leave_to_caf();
                       leave_to_other();
                     }));
#endif
  }

private:
#if CAF_VERSION_MAJOR < 1
  using server_name = caf::atom_value;
#else
  using server_name = std::uint64_t;
#endif

  void leave_to_broker_of(const caf::node_id& node) {
    if (instance.tbl().lookup_direct(node) || !other_knows(node))
      leave_to_caf();
    else
      leave_to_other();
  }

  void on_forward(handle& from, const stages& behind, const handle& to, caf::message_id id,
                  const caf::message& content) {
    if (const auto proxy = to ? detour(to->node(), to->id()) : nullptr) {
      proxy->enqueue(make_element(from, id, content, behind), context());
      return;
    }
    if (from && to && is_instance(*from))
      show_handle_as_sender(from, *to, id);
    borrow(from);
    // Not by the message's bytes: a peer could have them echoed, and so name any actor.
    for (std::size_t i = 0; i < content.size(); ++i) {
      if (content.match_element<handle>(i))
        borrow(content.get_as<handle>(i));
      else if (content.match_element<caf::actor>(i))
        borrow(caf::actor_cast<handle>(content.get_as<caf::actor>(i)));
      else if (content.match_element<caf::actor_addr>(i))
        borrow(caf::actor_cast<handle>(content.get_as<caf::actor_addr>(i)));
    }
    leave_to_caf();
  }

  /// Even if the program has a connection to that node: a reply to a named handle needs our TLS.
  handle transit_receiver(const caf::node_id& node, caf::actor_id id) override {
    return borrowed(node, id);
  }

  void deliver_transit(const transit& message, caf::binary_deserializer& source) override {
    auto hop = message.hop;
    set_last_hop(&hop);
    const caf::detail::scope_guard forget{[this]() noexcept { set_last_hop(nullptr); }};
    handle from;
    if (const auto id = message.header.source_actor; message.origin == this_node())
      from = system().registry().get(id);
    else if (id != caf::invalid_actor_id)
      from = proxies().get_or_put(message.origin, id);
    stages behind;
    caf::message content;
#if CAF_VERSION_MAJOR < 1
    if (!inspects(source, behind))
      return;
#endif
    if (inspects(source, content))
      message.receiver->enqueue(make_element(std::move(from),
                                             caf::make_message_id(message.header.operation_data),
                                             std::move(content), behind),
                                context());
  }
};

} // namespace

caf::actor make_program_broker(caf::io::middleman& middleman) {
#if CAF_VERSION_MAJOR < 1
  return middleman.named_broker<program_broker>(caf::atom("BASP"));
#else
  return middleman.named_broker<program_broker>("BASP");
#endif
}

} // namespace paxtor::net
