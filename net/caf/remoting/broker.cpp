#include "net/caf/remoting/broker.hpp"

#include <algorithm>
#include <cstddef>
#include <exception>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_proxy.hpp>
#include <caf/actor_registry.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/detail/scope_guard.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/io/system_messages.hpp>
#include <caf/send.hpp>

#if CAF_VERSION_MAJOR < 1
#include <caf/downstream_msg.hpp>
#include <caf/upstream_msg.hpp>
#endif

#include <paxtor/error.hpp>
#include <paxtor/message_type.hpp>

#include "libpaxtor/base/canary.hpp"
#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/remoting/call_links.hpp"
#include "net/caf/remoting/full_link.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/remote_requests.hpp"
#include "net/caf/remoting/wire.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/mailbox_limit.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/reply_sender.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

namespace {

namespace basp = caf::io::basp;

using io_ping_atom = detail::atom<"pxIoPing">;

using item_type = session::call_item::kind;

/// They precede the content of a batch's item, and are zeros.
constexpr std::size_t empty_stage_list_bytes = caf_version < 10000 ? 1 : 0;
constexpr std::size_t max_spare_payload = std::size_t{1} << 20U;

/// CAF's broker, but that it says what it cannot send or read.
class broker final : public call_links::broker_side {
public:
  using broker_side::broker_side;

  caf::behavior make_behavior() override {
#if CAF_VERSION_MAJOR < 1
    const auto forward = [this](caf::forward_atom, const handle& from, const stages& behind,
                                const handle& to, caf::message_id id,
                                const caf::message& what) { send(from, behind, to, id, what); };
#else
    const auto forward = [this](caf::forward_atom, const handle& from, const handle& to,
                                caf::message_id id, caf::message& what) {
      correct_reply(from, id, what);
      send(from, {}, to, id, what);
    };
#endif
    const caf::message_handler ours{[this](call_order::any& order) {
                                      note_progress();
                                      calls_.carry_out(order);
                                    },
                                    [this](caf::io::new_data_msg& data) { receive(data); },
                                    [this](const unverified_message& order) {
                                      send(order.from, order.behind, order.to, order.id,
                                           order.content, frame_flag::unverified);
                                    },
                                    [this](caf::forward_atom, const caf::node_id& node,
                                           server_name server, const caf::message& what) {
                                      send_to_server(node, server, what);
                                      return caf::delegated<caf::message>{};
                                    },
                                    forward,
                                    [](io_ping_atom) {}};
    return behavior_with(ours.or_else(wire_handlers()));
  }

  /// The sockets have their turn between a few messages, however many wait.
  resume_result resume(executor* by, std::size_t) override {
    constexpr std::size_t at_once = 64;
    note_progress();
    const auto result = caf::io::basp_broker::resume(by, at_once);
    if (!has_ended(ctrl())) {
      calls_.flush();
      end_turn();
    }
    return result;
  }

  void purge_state(const caf::node_id& node) override {
    // First the proxies end, so that the next try of a call waits in its handle.
    wire_broker::purge_state(node);
    calls_.on_link_ended(node);
  }

private:
  void flush_at_once(caf::io::connection_handle connection) override {
    if (auto scribe = by_id(connection))
      write_at_once(*scribe);
  }

  /// The receiver of a frame.
  struct destination {
    caf::node_id node;
    caf::actor_id id = 0;
    std::uint8_t flags = 0;
  };

  void flush_batches() override {
    if (!canary("MESSAGES_OVERTAKE_CALLS"))
      calls_.flush();
  }

  void send_message(call_order::message& order, const backlog* queue) override {
    send(order.from, order.behind, order.to, order.id, order.content, 0, queue);
  }

  void send(const handle& from, const stages& behind, const handle& to, caf::message_id id,
            const caf::message& what, std::uint8_t flags = 0, const backlog* queue = nullptr) {
    note_progress();
    lost_message one{"sent", {}, {}, from, to, id};
    const bool stays_inside = !is_outside(to);
    const auto hop = to ? hop_to(route_key(*to), stays_inside) : next_hop{};
    // Only the actor's own node can judge it.
    const bool is_barred = flags == frame_flag::unverified
                           && (hop.wire == nullptr || hop.wire->peer != route_key(to->node()));
    if (is_barred || (hop.wire == nullptr && !hop.borrowed)) {
      drop_elsewhere(from, what);
      return answer_with(one, undeliverable(to ? to->id() : caf::invalid_actor_id));
    }
    if (hop.borrowed) {
      hop.borrowed->enqueue(make_element(from, id, what, behind), context());
      return;
    }
    if (is_full(hop.wire->peer, queue)
        && refuse_for_link(*queue, *make_element(from, id, what, behind), to, context())) {
      if (id.is_request())
        remote_requests::answered(from.get(), id);
      return drop_elsewhere(from, what);
    }
    if (stays_inside)
      flags |= frame_flag::stays_inside;
    write(*hop.wire, {to->node(), to->id(), flags}, one, behind, what);
    if (!one.why.empty())
      drop_elsewhere(from, what);
  }

  /// `remote_lookup` and `remote_spawn`.
  void send_to_server(const caf::node_id& node, server_name server, const caf::message& what) {
    lost_message one{"sent", {}, {}, current_sender(), nullptr, current_mailbox_element()->mid};
    if (auto* wire = hop_to_node(node).wire)
      write(*wire, {node, static_cast<caf::actor_id>(server), basp::header::named_receiver_flag},
            one, {}, what);
    else
      answer_with(one, undeliverable(caf::invalid_actor_id));
  }

  /// As CAF's own writer (basp::instance::dispatch), but with `write_message` and offers.
  void write(peer_wire& wire, const destination& to, lost_message& one, const stages& behind,
             const caf::message& what) {
    calls_.release_hints_for(to.node);
    const bool is_peer = wire.peer == route_key(to.node);
    const bool returns = is_peer && one.from && one.from->node() == to.node;
    const auto envelope = is_peer && to.flags == frame_flag::stays_inside
                            ? envelope_for(one.from, behind, returns)
                            : std::nullopt;
    passed_handles handles;
    if (!envelope || !returns)
      pass_handle(one.from, true, handles);
#if CAF_VERSION_MAJOR < 1
    for (const auto& stage : behind)
      pass_handle(stage, false, handles);
    // A request that a handle passes on has a stage.
    one.is_reply_to_stage = behind.empty() && one.from && one.from->node() != this_node();
#endif
    // Not into the wire's buffer: a borrowed handle can cause another frame in between.
    auto payload = std::exchange(spare_payload_, {});
    payload.resize(empty_stage_list_bytes);
    written_handles written;
    write_content(what, payload, written, one);
    if (!one.why.empty())
      return one.refuse(refused_, context());
    pass_handles(what, written, handles);
    if (envelope && payload.size() < session::call_batcher::batch_bytes) {
      const auto kind = returns ? item_type::stage_reply : item_type::message;
      calls_.add_message(to.node, *envelope,
                         {kind, one.id.integer_value(), to.id, text_view(payload)}, handles);
    } else {
      byte_buffer head;
      auto header = begin_message(head, one.from, behind, to.node, is_peer, to.id, one.id);
      header.flags = to.flags;
      payload.insert(payload.begin(), head.size() - empty_stage_list_bytes, {});
      std::ranges::copy(head, payload.begin());
      if (const auto size = basp::header_size + payload.size(); size > max_user_message) {
        one.why = too_long(size);
        one.types = names_of(system(), what);
        return one.refuse(refused_, context());
      }
      send_frame(&wire, header, text_view(payload), handles);
    }
    payload.clear();
    if (payload.capacity() <= max_spare_payload)
      spare_payload_ = std::move(payload);
  }

  /// nullopt: it needs a frame of its own, because a batch has no room for the ids of other nodes.
  [[nodiscard]] std::optional<session::call_item>
  envelope_for(const handle& from, [[maybe_unused]] const stages& behind, bool returns) {
    if (canary("MESSAGES_OVERTAKE_CALLS") || canary("MIDDLEMAN_HAS_WORKERS")
        || (from && !returns && from->node() != this_node()))
      return std::nullopt;
    session::call_item envelope{item_type::envelope, from ? from->id() : 0};
#if CAF_VERSION_MAJOR < 1
    for (const auto& stage : behind) {
      if (behind.size() > 1 || !stage || stage->node() != this_node())
        return std::nullopt;
      envelope.target = stage->id();
    }
#endif
    return envelope;
  }

  /// If it cannot be written, `one` says why.
  void write_content(const caf::message& what, byte_buffer& payload, written_handles& written,
                     lost_message& one) {
    one.types = unknown_type(system(), what);
    if (!one.types.empty()) {
      one.why = unknown_type_text;
      return;
    }
    try {
      std::string trailer;
      const auto content = is_own_actor(one.from) ? local_actors().hide_handles_in(what) : what;
      if (const auto problem = write_message(system(), content, payload, trailer, &written))
        one.why = text_of(problem);
      append_text(payload, trailer);
    } catch (...) {
      one.why = text_of(std::current_exception());
    }
    if (!one.why.empty())
      one.types = names_of(system(), what);
  }

  void receive(caf::io::new_data_msg& data) {
    note_progress();
    const auto from = data.handle;
    std::string why = "an invalid CAF message header";
    set_context(from);
    // Only the first one has the alias: CAF 0.17 repeats the caller's when it has got the answer.
    if (is_payload(data) && basp::is_handshake(this_context->hdr)
        && !instance.tbl().lookup_direct(from) && !accept_handshake(this_context->hdr, data.buf)) {
      refused_.log(level::warn, "closing a connection for user messages from a release before "
                                "0.9.0: upgrade that node");
      connection_cleanup(from, caf::sec::incompatible_versions);
      close(from);
      return;
    }
    if (is_second(data)) {
      log(level::info, "closing a duplicate connection for user messages");
      connection_cleanup(from, caf::sec::none);
      close(from);
      return;
    }
    if (this_context->cstate != basp::await_header || begins_soundly(data)) {
      try {
        // F6: CAF's own reader may have workers, which need the scheduler's threads.
        if (canary("MIDDLEMAN_HAS_WORKERS") || !read(data))
          leave_to_caf();
        return;
      } catch (...) {
        why = text_of(std::current_exception());
      }
    }
    // What it said matters to the protocol itself.
    log(level::error, "closing a connection that sent unreadable data", {{"why", why}});
    connection_cleanup(from, caf::sec::runtime_error);
    close(from);
  }

  /// Whether CAF may read on behind this header. It trusts a peer: it would make room for whatever
  /// length is said, and look into a handshake that has no content.
  [[nodiscard]] bool begins_soundly(const caf::io::new_data_msg& data) {
    basp::header next{};
    auto source = reader_of(data.buf);
    if (!inspects(source, next))
      return true; // CAF says what it cannot read.
    // An offer has less than twice the bytes of its handle.
    return next.payload_len <= (next.has(frame_flag::offers) ? 3 : 1) * max_user_message
           && (next.payload_len > 0 || !basp::is_handshake(next));
  }

  /// Both nodes have begun at once, and try again (user_wires), or this is no honest one. CAF would
  /// keep such a connection beside the first, and tell nobody when one of them ends; and it would
  /// believe one that leads to any node that it names.
  [[nodiscard]] bool is_second(const caf::io::new_data_msg& data) {
    const auto& header = this_context->hdr;
    if (this_context->cstate != basp::await_payload || !basp::is_handshake(header))
      return false;
    caf::node_id said;
    auto source = reader_of(data.buf);
    if (!inspects(source, said))
      return false;
    const auto& table = instance.tbl();
    const auto before = table.lookup_direct(data.handle);
    if (header.operation == basp::message_type::server_handshake)
      return before && before != said; // CAF looks at all else.
    const auto known = table.lookup_direct(said);
    return said == this_node() || (before && before != said) || (known && *known != data.handle);
  }

  /// False: it is a header or a handshake, which CAF reads.
  bool read(caf::io::new_data_msg& data) {
    if (!is_payload(data))
      return false;
    auto handles = begin_payload(data);
    const auto header = this_context->hdr;
    auto source = reader_of(data.buf);
    const auto ends = read_ends(data.handle, header, source);
    if (!ends)
      return false;
    await_header(data.handle);
    if (header.operation == frame_kind::monitor_message) {
      on_monitor(*ends, header.dest_actor);
    } else if (header.operation == frame_kind::down_message) {
      caf::error reason;
      if (!inspects(source, reason))
        reason = caf::exit_reason::unknown;
      on_remote_down(*ends, header.source_actor, reason);
    } else if (ends->goal != this_node()) {
      relay(header, *ends, std::move(handles), text_view(data.buf), source);
    } else if (header.dest_actor == notice_receiver) {
      on_notice(*ends, unread_bytes(source));
    } else if (header.dest_actor == batch_receiver
               && header.operation == frame_kind::direct_message) {
      reveal(handles);
      calls_.receive(ends->hop, text_view(data.buf), handles);
    } else if (header.has(frame_flag::unverified)) {
      verify(header.dest_actor, data.buf.size(),
             [this, header, ends, handles, rest = std::string{unread_bytes(source)}](bool is_lent) {
               auto reader = reader_of(rest);
               deliver(header, ends->hop, ends->origin, is_lent ? receiver_of(header) : nullptr,
                       reader);
             });
    } else {
      reveal(handles);
      deliver(header, ends->hop, ends->origin, receiver_of(header), source);
    }
    return true;
  }

  void reveal(const passed_handles& handles) {
    for (const auto& [actor, is_sender] : handles)
      if (!is_sender)
        local_actors().reveal(actor);
  }

  /// A frame for another member goes on unread, so a relay need not know its types.
  void relay(const basp::header& header, const frame_ends& ends, passed_handles handles,
             std::string_view payload, caf::binary_deserializer& source) {
    const auto hop = hop_for_transit(header, ends);
    if (hop.wire == nullptr) {
      if (hop.borrowed)
        reveal(handles);
      return deliver(header, ends.hop, ends.origin, hop.borrowed, source);
    }
    if (std::ranges::none_of(handles, &passed_handle::is_sender))
      pass_handle(learn_handle(ends.origin, header.source_actor), true, handles);
    if (id_of(header).is_response())
      remote_requests::answered(proxies().get(ends.goal, header.dest_actor).get(), id_of(header));
    send_frame(hop.wire, header, payload, handles);
  }

  [[nodiscard]] handle sender_of(const caf::node_id& origin, caf::actor_id id) {
    auto sender = learn_handle(origin, id);
    // The program compares it with the handles that it has from its own connections.
    if (auto borrowed = is_outside(sender) ? hop_to(route_key(*sender), false).borrowed : nullptr)
      return borrowed;
    return sender;
  }

  void deliver_item(const caf::node_id& peer, const session::call_item& envelope,
                    const session::call_item& item, const passed_handles& offered,
                    executor* wakes) override {
    note_progress();
    const auto actor_of_peer = [&](caf::actor_id id) {
      for (const auto& [actor, is_sender] : offered)
        if (actor->id() == id && actor->node() == peer)
          return actor;
      return learn_handle(peer, id);
    };
    const bool returns = item.what == item_type::stage_reply;
    const auto size = static_cast<std::uint32_t>(item.content.size());
    const frame_header header{frame_kind::direct_message, 0, size, item.number, 0, item.target};
    auto source = reader_of(item.content);
    deliver_from(returns ? local_actors().find(envelope.number) : actor_of_peer(envelope.number),
                 envelope.target != 0 ? actor_of_peer(envelope.target) : nullptr, header, peer,
                 returns ? this_node() : peer, receiver_of(header), source, wakes);
  }

  void deliver(const basp::header& header, const caf::node_id& hop, const caf::node_id& origin,
               handle receiver, caf::binary_deserializer& source) {
    deliver_from(sender_of(origin, header.source_actor), nullptr, header, hop, origin,
                 std::move(receiver), source, context());
  }

  /// As CAF's own reader (basp::remote_message_handler), but for two things: that of 0.17 drops
  /// what it cannot read without a word, and both link any two actors of this node if a peer says
  /// so; one that is linked with itself stops the I/O thread for ever.
  void deliver_from(handle sender, [[maybe_unused]] const handle& stage, const basp::header& header,
                    const caf::node_id& hop, const caf::node_id& origin, handle receiver,
                    caf::binary_deserializer& source, executor* wakes) {
    lost_message one{"read", "?", {}, std::move(sender), std::move(receiver), id_of(header)};
    // A handle of this node may be used by way of another; ours speak to each other at home.
    if (origin == this_node() && is_own_actor(one.from))
      return;
    if (!one.to) {
      if ((header.dest_actor & front_id_mark) != 0 && one.id.is_async()
          && !header.has(basp::header::named_receiver_flag))
        count_late(one, source);
      return answer_with(one, undeliverable(header.dest_actor));
    }
    if (one.id.is_response())
      remote_requests::answered(one.to.get(), one.id);
    else if (one.from && origin == this_node())
      // Delegated there, and back: the way that it takes from here is remembered anew.
      remote_requests::answered(one.from.get(), one.id);
    stages behind;
    auto content = read_content(source, behind, one);
    if (!one.why.empty()) {
      // A reply that goes by a stage has this node as its origin.
      one.how += " by the node " + name_of_node(this_node()) + " as the node "
                 + name_of_node(origin == this_node() ? hop : origin) + " wrote it";
      one.is_reply_to_stage = dynamic_cast<remote_requests*>(one.to->get()) != nullptr;
      one.refuse(refused_, context());
    } else if (is_spawn_server(one.to)
               && !content.match_elements<caf::sys_atom, caf::get_atom, std::string>()) {
      refused_.log(level::warn, "ignored a peer's request to spawn an actor on this node");
      answer_with(one, make_error(errc::invalid, "remote_spawn needs a connection of your own to "
                                                 "that node: use the middleman's connect"));
    } else if (one.to->node() != this_node() || !is_link(content, one.to)) {
#if CAF_VERSION_MAJOR < 1
      if (stage)
        behind.push_back(stage);
      // CAF gives these a stream's number, which an answer would keep: so they are no requests.
      if (content.match_elements<caf::downstream_msg>()
          || content.match_elements<caf::upstream_msg>())
        one.id = caf::make_message_id();
      else if (behind.empty())
#endif
        show_handle_as_sender(one.from, *one.to, one.id);
      const from_afar mark{one.to};
      enqueue_arrived(one.to, make_element(one.from, one.id, std::move(content), std::move(behind)),
                      {header.payload_len}, wakes);
    }
  }

  [[nodiscard]] static caf::message_id id_of(const basp::header& header) {
#if CAF_VERSION_MAJOR < 1
    // CAF takes what has the number of a stream's message for one, without a look at it: any other
    // content, or none, would end the process.
    const caf::message_id id{header.operation_data};
    return id.is_urgent_message() ? id : id.with_category(caf::message_id::normal_message_category);
#else
    return caf::message_id{header.operation_data};
#endif
  }

  [[nodiscard]] handle receiver_of(const basp::header& header) {
    auto& actors = system().registry();
    if (!header.has(basp::header::named_receiver_flag))
      return local_actors().find(header.dest_actor);
#if CAF_VERSION_MAJOR < 1
    return actors.get(static_cast<caf::atom_value>(header.dest_actor));
#else
    if (header.dest_actor == basp::header::config_server_id)
      return actors.get("ConfigServ");
    return header.dest_actor == basp::header::spawn_server_id ? actors.get(name_of_spawn_server)
                                                              : handle{};
#endif
  }

  /// It would start any registered type, a singleton's too. Honest peers only ask who it is.
  [[nodiscard]] bool is_spawn_server(const handle& who) {
    if (spawn_server_ == 0)
      if (const auto server = system().registry().get(name_of_spawn_server))
        spawn_server_ = server->id();
    return who->id() == spawn_server_ && who->node() == this_node();
  }

  /// Proxies tell each other of links so. True: it was that, and is done.
  bool is_link(const caf::message& content, const handle& to) {
    const auto link = content.match_elements<caf::link_atom, handle>();
    if (!link && !content.match_elements<caf::unlink_atom, handle>())
      return false;
    const auto& with = content.get_as<handle>(1);
    if (!with || with->node() == this_node()) {
      refused_.log(level::warn, "ignored a peer's request to link two actors of this node");
      return true;
    }
    if (link)
      link_proxy(with, to);
    else
      static_cast<caf::actor_proxy*>(with->get())->unlink_from(to->address());
    return true;
  }

  void count_late(lost_message& one, caf::binary_deserializer& source) {
    stages behind;
    const auto content = read_content(source, behind, one);
    if (content.match_elements<caf::link_atom, handle>()
        || content.match_elements<caf::unlink_atom, handle>()
        || !is_lost_silently(*make_element(one.from, one.id, content)))
      return;
    if (const auto hub = links_module::hub_of(system()); hub.on_dropped)
      hub.on_dropped("dropped a message that arrived after its instance had ended");
  }

  void answer_with(const lost_message& one, caf::error why) {
    if (!one.from || !one.id.is_request())
      return;
    remote_requests::answered(one.from.get(), one.id);
    const from_afar mark{one.from};
    one.from->enqueue(
      make_element(nullptr, one.id.response_id(), caf::make_message(std::move(why))), context());
  }

  call_links calls_{*this};
  byte_buffer spare_payload_;
  caf::actor_id spawn_server_ = 0;
  log_limiter refused_;
};

} // namespace

caf::actor make_broker(caf::actor_system& sys, caf::actor_system_config& cfg,
                       caf::io::network::multiplexer& loop, sent_actors& sent) {
  // A broker reads its options from the system's config, where they are the program's.
  caf::settings options;
  // Else CAF cuts a wire on which a long message takes 30 s. Silence is the hubs' affair.
  caf::put(options, option_prefix + "middleman.heartbeat-interval", caf::timespan{0});
  caf::put(options, option_prefix + "middleman.workers", canary("MIDDLEMAN_HAS_WORKERS") ? 1 : 0);
  cfg.content.swap(options);
  const caf::detail::scope_guard restore{[&]() noexcept { cfg.content.swap(options); }};
  caf::actor_config config{&loop};
  return sys.spawn_class<broker, caf::hidden>(config, &loop, &sent);
}

caf::actor broker_of(caf::actor_system& sys) {
  const auto* links = links_module::of(sys);
  return links != nullptr ? links->broker() : caf::actor{};
}

std::uint64_t progress_of(const caf::actor& io_broker) {
  return static_cast<broker*>(caf::actor_cast<caf::abstract_actor*>(io_broker))->progress();
}

void ping(const caf::actor& io_broker) {
  caf::anon_send(io_broker, io_ping_atom::value);
}

void send_request(const caf::actor& broker, caf::strong_actor_ptr to,
                  caf::mailbox_element_ptr request, executor* context, backlog::share queued) {
  call_order::message order{
    std::move(request->sender), {}, std::move(to), request->mid, take_content(*request)};
#if CAF_VERSION_MAJOR < 1
  order.behind = std::move(request->stages);
#endif
  send_order(broker, {std::move(order), std::move(queued)}, context);
}

} // namespace paxtor::net
