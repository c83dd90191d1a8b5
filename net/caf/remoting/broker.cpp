#include "net/caf/remoting/broker.hpp"

#include <atomic>
#include <cstddef>
#include <exception>
#include <map>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_proxy.hpp>
#include <caf/actor_registry.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/callback.hpp>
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
#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/remote_requests.hpp"
#include "net/caf/remoting/wire.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/reply_sender.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

namespace {

namespace basp = caf::io::basp;

using io_ping_atom = detail::atom<"pxIoPing">;

/// Of those that connections lead to, by way of others too.
constexpr std::size_t max_known_nodes = 16384;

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
                                caf::message_id id,
                                const caf::message& what) { send(from, {}, to, id, what); };
#endif
    const caf::message_handler ours{[this](call_order::any& order) {
                                      note_progress();
                                      calls_.carry_out(order);
                                    },
                                    [this](caf::io::new_data_msg& data) { receive(data); },
                                    [this](const caf::io::connection_closed_msg&) {
                                      leave_to_caf();
                                      forget_nodes();
                                    },
                                    forward, [](io_ping_atom) {}};
    return behavior_with(ours.or_else(wire_handlers()));
  }

  /// The sockets have their turn between a few messages, however many wait.
  resume_result resume(executor* by, std::size_t) override {
    constexpr std::size_t at_once = 64;
    note_progress();
    const auto result = caf::io::basp_broker::resume(by, at_once);
    calls_.flush();
    return result;
  }

  void purge_state(const caf::node_id& node) override {
    // First the proxies end, so that the next try of a call waits in its handle.
    caf::io::basp_broker::purge_state(node);
    calls_.on_link_ended(node);
  }

  /// Any thread.
  void name_node(const caf::node_id& node, const std::string& name) {
    const std::lock_guard guard{names_mutex_};
    names_[node] = name;
  }

  /// Any thread.
  [[nodiscard]] std::uint64_t progress() const {
    return progress_.load(std::memory_order_relaxed);
  }

private:
  void note_progress() {
    progress_.fetch_add(1, std::memory_order_relaxed);
  }

  void flush_at_once(caf::io::connection_handle connection) override {
    if (auto scribe = by_id(connection))
      write_at_once(*scribe);
  }

  [[nodiscard]] std::string name_of_node(const caf::node_id& node) override {
    const std::lock_guard guard{names_mutex_};
    const auto known = names_.find(node);
    return known != names_.end() ? known->second : to_string(node);
  }

  void send(const handle& from, const stages& behind, const handle& to, caf::message_id id,
            const caf::message& what) {
    note_progress();
    if (const auto proxy = to ? detour(to->node(), to->id()) : nullptr) {
      proxy->enqueue(make_element(from, id, what, behind), context());
      return;
    }
    if (to && !canary("MESSAGES_OVERTAKE_CALLS"))
      calls_.flush_before_message_to(to->node());
    lost_message one{"sent", unknown_type(system(), what), {}, from, to, id};
#if CAF_VERSION_MAJOR < 1
    // A request that a handle passes on has a stage.
    one.is_reply_to_stage = behind.empty() && from && from->node() != this_node();
#endif
    if (!one.types.empty()) {
      one.why = unknown_type_text;
      return one.refuse(refused_, context());
    }
    // A direct route refers to the id that it was looked up by, which must outlive it.
    const auto hop = to ? next_hop(to) : caf::node_id{};
    const auto route = instance.tbl().lookup(hop);
    // CAF keeps the way to a node for a while after its connection.
    if (!route || !valid(route->hdl))
      return not_delivered(one);
    const auto unsent = get_buffer(route->hdl).size();
    try {
      one.why = write(one, behind, is_own_actor(from) ? local_actors().hide_handles_in(what) : what,
                      *route);
      const auto& buffer = get_buffer(route->hdl);
      if (one.why.empty() && buffer.size() - unsent > max_user_message)
        one.why = too_long(buffer.size() - unsent);
      if (one.why.empty()) {
        borrow_handles_in(text_view(buffer).substr(unsent + basp::header_size));
        return flush(route->hdl);
      }
    } catch (...) {
      one.why = text_of(std::current_exception());
    }
    // What was written of it would be read as the beginning of the next message.
    get_buffer(route->hdl).resize(unsent);
    one.types = names_of(system(), what);
    one.refuse(refused_, context());
  }

  /// Returns why it cannot be written. Nothing is sent yet: it can be taken back. As CAF's own
  /// writer (basp::instance::dispatch), but with `write_message`.
  std::string write(const lost_message& one, [[maybe_unused]] const stages& behind,
                    const caf::message& what, const basp::routing_table::route& route) {
    const auto& origin = one.from ? one.from->node() : this_node();
    if (one.from && origin == this_node())
      local_actors().add(one.from);
    else if (!instance.tbl().lookup_direct(origin))
      borrow(one.from);
    const auto direct = origin == this_node() && one.to->node() == route.next_hop;
    basp::header header{direct ? basp::message_type::direct_message
                               : basp::message_type::routed_message,
                        0,
                        0,
                        one.id.integer_value(),
                        one.from ? one.from->id() : caf::invalid_actor_id,
                        one.to->id()};
    auto& buffer = get_buffer(route.hdl);
    caf::error problem;
    const auto write_content = [&] {
      std::string trailer;
      problem = write_message(system(), what, buffer, trailer);
      const auto* const first = reinterpret_cast<const byte_buffer::value_type*>(trailer.data());
      buffer.insert(buffer.end(), first, first + trailer.size());
    };
#if CAF_VERSION_MAJOR < 1
    auto payload = caf::make_callback([&](caf::serializer& sink) {
      problem = direct ? sink(behind) : sink(origin, one.to->node(), behind);
      if (!problem)
        write_content();
      return caf::error{};
    });
    basp::instance::write(context(), buffer, header, &payload);
#else
    auto payload = caf::make_callback([&](caf::binary_serializer& sink) {
      if (direct || (sink.apply(origin) && sink.apply(one.to->node())))
        write_content();
      else
        problem = sink.get_error();
      return true;
    });
    basp::instance::write(system(), context(), buffer, header, &payload);
#endif
    return problem ? text_of(problem) : std::string{};
  }

  void receive(caf::io::new_data_msg& data) {
    note_progress();
    const auto from = data.handle;
    std::string why = "an invalid CAF message header";
    set_context(from);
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
    return next.payload_len <= max_user_message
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

  /// A message for an actor of this node, or of the program's peers. False: it is CAF's.
  bool read(caf::io::new_data_msg& data) {
    const auto header = this_context->hdr;
    if (this_context->cstate != basp::await_payload || header.payload_len != data.buf.size())
      return false;
    const auto hop = begin_payload(data);
    if (take_transit(data))
      return true;
    const auto routed = header.operation == basp::message_type::routed_message;
    if (!routed && header.operation != basp::message_type::direct_message)
      return false;
    auto& table = instance.tbl();
    auto origin = hop;
    auto source = reader_of(data.buf);
    if (routed) {
      // Into ids of their own: CAF 0.17 writes into what a copy shares, here with the table.
      caf::node_id said;
      caf::node_id goal;
      if (!inspects(source, said, goal) || goal != this_node())
        return false;
      origin = said;
      if (known_nodes() >= max_known_nodes && !table.lookup(origin))
        throw std::runtime_error{"a message from more nodes than the limit allows"};
      if (origin && origin != goal && origin != hop && !detour(origin, header.source_actor)
          && table.add_indirect(hop, origin))
        learned_new_node_indirectly(origin);
    }
    await_header(data.handle);
    local_actors().reveal_instances_in(text_view(data.buf));
    if (header.dest_actor != batch_receiver || routed)
      deliver(header, hop, origin, receiver_of(header), source);
    else if (hop)
      calls_.receive(hop, text_view(data.buf));
    return true;
  }

  void deliver_transit(const transit& message, caf::binary_deserializer& source) override {
    deliver(message.header, message.hop, message.origin, message.receiver, source);
  }

  [[nodiscard]] handle sender_of(const caf::node_id& origin, caf::actor_id id) {
    if (id == caf::invalid_actor_id)
      return nullptr;
    if (origin == this_node())
      return local_actors().find(id);
    const auto proxy = detour(origin, id);
    return proxy ? proxy : proxies().get_or_put(origin, id);
  }

  /// As CAF's own reader (basp::remote_message_handler), but for two things: that of 0.17 drops
  /// what it cannot read without a word, and both link any two actors of this node if a peer says
  /// so; one that is linked with itself stops the I/O thread for ever.
  void deliver(const basp::header& header, const caf::node_id& hop, const caf::node_id& origin,
               handle receiver, caf::binary_deserializer& source) {
    lost_message one{"read", "?", {}, {}, std::move(receiver), id_of(header)};
    one.from = sender_of(origin, header.source_actor);
    // A handle of this node may be used by way of another; ours speak to each other at home.
    if (is_own_actor(one.from))
      return;
    if (!one.to)
      return not_delivered(one);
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
      // CAF gives these a stream's number, which an answer would keep: so they are no requests.
      if (content.match_elements<caf::downstream_msg>()
          || content.match_elements<caf::upstream_msg>())
        one.id = caf::make_message_id();
      else if (behind.empty())
#endif
        show_handle_as_sender(one.from, *one.to, one.id);
      const from_afar mark{one.to};
      enqueue_arrived(one.to, make_element(one.from, one.id, std::move(content), std::move(behind)),
                      {header.payload_len}, context());
    }
  }

  [[nodiscard]] static caf::message_id id_of(const basp::header& header) {
#if CAF_VERSION_MAJOR < 1
    // CAF takes what has the number of a stream's message for one, without a look at it: any other
    // content, or none, would end the process.
    return caf::message_id{header.operation_data}.with_category(
      caf::message_id::normal_message_category);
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

  /// There is no such actor any more, or no way to it. The request may be sent again.
  void not_delivered(const lost_message& one) {
    answer_with(one, caf::make_error(caf::sec::request_receiver_down));
  }

  void answer_with(const lost_message& one, caf::error why) {
    if (!one.from || !one.id.is_request())
      return;
    remote_requests::answered(one.from.get(), one.id);
    const from_afar mark{one.from};
    one.from->enqueue(
      make_element(nullptr, one.id.response_id(), caf::make_message(std::move(why))), context());
  }

  void forget_nodes() {
    forget_unreachable_nodes();
    const std::lock_guard guard{names_mutex_};
    std::erase_if(names_, [this](const auto& named) {
      return named.first != this_node() && !instance.tbl().lookup(named.first);
    });
  }

  call_links calls_{*this};
  caf::actor_id spawn_server_ = 0;
  std::mutex names_mutex_;
  std::map<caf::node_id, std::string> names_;
  log_limiter refused_;
  std::atomic<std::uint64_t> progress_ = 0;
};

} // namespace

caf::actor make_broker(caf::actor_system& sys, caf::actor_system_config& cfg,
                       caf::io::network::multiplexer& loop) {
  // A broker reads its options from the system's config, where they are the program's.
  caf::settings options;
  // Else CAF cuts a wire on which a long message takes 30 s. Silence is the hubs' affair.
  caf::put(options, option_prefix + "middleman.heartbeat-interval", caf::timespan{0});
  caf::put(options, option_prefix + "middleman.workers", canary("MIDDLEMAN_HAS_WORKERS") ? 1 : 0);
  cfg.content.swap(options);
  const caf::detail::scope_guard restore{[&]() noexcept { cfg.content.swap(options); }};
  caf::actor_config config{&loop};
  return sys.spawn_class<broker, caf::hidden>(config, &loop);
}

caf::actor broker_of(caf::actor_system& sys) {
  const auto* links = links_module::of(sys);
  return links != nullptr ? links->broker() : caf::actor{};
}

std::uint64_t progress_of(const caf::actor& io_broker) {
  return static_cast<broker*>(caf::actor_cast<caf::abstract_actor*>(io_broker))->progress();
}

void name_node(const caf::actor& io_broker, const caf::node_id& node, const std::string& name) {
  if (auto* ours = dynamic_cast<broker*>(caf::actor_cast<caf::abstract_actor*>(io_broker)))
    ours->name_node(node, name);
}

void ping(const caf::actor& io_broker) {
  caf::anon_send(io_broker, io_ping_atom::value);
}

void send_request(const caf::actor& broker, caf::strong_actor_ptr to,
                  caf::mailbox_element_ptr request, executor* context) {
#if CAF_VERSION_MAJOR < 1
  auto what = request->move_content_to_message();
  auto order =
    caf::make_message(caf::forward_atom::value, std::move(request->sender),
                      std::move(request->stages), std::move(to), request->mid, std::move(what));
#else
  auto order = caf::make_message(caf::forward_atom_v, std::move(request->sender), std::move(to),
                                 request->mid, std::move(request->payload));
#endif
  caf::actor_cast<caf::abstract_actor*>(broker)->enqueue(
    make_element(nullptr, caf::make_message_id(), std::move(order)), context);
}

} // namespace paxtor::net
