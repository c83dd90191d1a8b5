#include "net/caf/remoting/program_broker.hpp"

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_registry.hpp>
#include <caf/detail/scope_guard.hpp>
#include <caf/io/middleman.hpp>

#include <paxtor/error.hpp>

#include "net/caf/bytes/message_bytes.hpp"
#include "net/caf/remoting/bridged_broker.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/proxies.hpp"
#include "net/caf/remoting/sealed_trailer.hpp"
#include "net/caf/remoting/sent_actors.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/reply_sender.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/caf/runtime/weak_timer.hpp"

namespace paxtor::net {

namespace {

using read_again_atom = detail::atom<"pxReread">;

constexpr std::size_t max_awaited_in_vain = 4096;
constexpr std::size_t max_ways_back = 16384;

/// Such a message needs no inspection.
bool has_only_plain_values(const caf::message& content) {
  const auto is_one_of = [&]<class... Types>(std::size_t at, const Types&...) {
    return (content.match_element<Types>(at) || ...);
  };
  for (std::size_t i = 0; i < content.size(); ++i) {
#if CAF_VERSION_MAJOR < 1
    if (content.match_element<caf::atom_value>(i))
      continue;
#endif
    if (!is_one_of(i, std::string{}, byte_buffer{}, bool{}, std::int32_t{}, std::int64_t{},
                   std::uint32_t{}, std::uint64_t{}))
      return false;
  }
  return true;
}

/// The receiver compares the handle in these with a proxy that it has.
bool is_about_link_or_end(const caf::message& content) {
  return content.match_elements<caf::exit_msg>() || content.match_elements<caf::down_msg>()
         || content.match_elements<caf::link_atom, caf::strong_actor_ptr>()
         || content.match_elements<caf::unlink_atom, caf::strong_actor_ptr>();
}

class program_broker final : public bridged_broker {
public:
  explicit program_broker(caf::actor_config& cfg) : bridged_broker(cfg) {}

  caf::behavior make_behavior() override {
    make_caf_behavior();
    set_down_handler([this](caf::down_msg& down) { on_down(down); });
    const caf::message_handler common{
      [this](const caf::io::new_data_msg& data) { on_data(data); },
      [this](read_again_atom, caf::io::connection_handle connection) {
        read_waiting(connection, true);
      },
      [this](const caf::io::connection_closed_msg& closed) { on_closed(closed.handle); },
      [this](caf::monitor_atom, const handle& proxy) { on_new_proxy(proxy); },
      // `remote_lookup` and `remote_spawn`.
      [this](caf::forward_atom, const caf::node_id& node, server_name,
             const caf::message& content) {
        (void)write_plain_message(system(), content); // Keeps the actors in it.
        leave_to_broker_of(node);
        return caf::delegated<caf::message>{};
      }};
#if CAF_VERSION_MAJOR < 1
    return behavior_with(
      common.or_else([this](caf::forward_atom, handle& from, const stages& behind, const handle& to,
                            caf::message_id id,
                            caf::message& content) { on_forward(from, behind, to, id, content); }));
#else
    return behavior_with(
      common.or_else([this](caf::forward_atom, handle& from, const handle& to, caf::message_id id,
                            caf::message& content) { on_forward(from, {}, to, id, content); },
                     [this](caf::monitor_atom, const caf::node_id& node, const caf::actor_addr&) {
                       leave_to_broker_of(node);
                     },
                     [this](caf::demonitor_atom, const caf::node_id&, const caf::actor_addr&) {
                       leave_to_caf();
                       leave_to_other();
                     }));
#endif
  }

  void on_exit() override {
    served_.clear();
    bridged_broker::on_exit();
  }

  /// In CAF's place, because the peer may not be able to read an exit reason as it is.
  void proxy_announced(const caf::node_id& node, caf::actor_id id) override {
    sent_actors::keep(system(), id);
    if (const auto actor = system().registry().get(id))
      serve(actor).observers.insert(node);
    else
      report_down(node, {this_node(), id}, caf::exit_reason::unknown);
  }

  void purge_state(const caf::node_id& node) override {
    bridged_broker::purge_state(node);
    introduced_.erase(node);
    for (auto next = served_.begin(); next != served_.end();) {
      const auto at = next++;
      auto& served = at->second;
      served.observers.erase(node);
      if (served.peers.erase(node) > 0 && served.peers.empty() && !served.has_returned) {
        demonitor(served.actor->address());
        served_.erase(at);
      }
    }
  }

private:
  using actor_ids = std::pair<caf::node_id, caf::actor_id>;

  /// A borrowed proxy, or a local actor that a peer monitors.
  struct served_actor {
    handle actor;
    std::set<caf::node_id> observers{};
    /// CAF's protocol has no release, so a proxy is kept while one of these is connected.
    std::set<caf::node_id> peers{};
    /// False if a peer has only named it. The actor's own node then judges each message.
    bool is_lent = false;
    /// The handle has come back, and this broker's proxy of it leads to the borrowed one.
    bool has_returned = false;
  };

  struct waiting_frame {
    frame_header header;
    byte_buffer payload;
    std::chrono::steady_clock::time_point deadline =
      std::chrono::steady_clock::now() + lent_notice_timeout;
  };

  /// The frames of one connection that wait. Frames for other actors pass them.
  struct waiting_frames {
    /// By `lane_of`: an early frame, and all that have followed it.
    std::map<std::pair<bool, caf::actor_id>, std::deque<waiting_frame>> lanes;
    /// The report of an actor's end must not pass its last messages.
    std::multiset<caf::actor_id> senders;
  };

  static bool is_end(const frame_header& header) {
    return header.operation == frame_kind::down_message;
  }

  static std::pair<bool, caf::actor_id> lane_of(const frame_header& header) {
    return {is_end(header), is_end(header) ? header.source_actor : header.dest_actor};
  }

  void leave_to_broker_of(const caf::node_id& node) {
    if (instance.tbl().lookup_direct(node) || !other_knows(node))
      leave_to_caf();
    else
      leave_to_other();
  }

  // -- loans and monitors -------------------------------------------------------------------------

  served_actor* find_served(const caf::node_id& node, caf::actor_id id) {
    const auto found = served_.find({node, id});
    return found != served_.end() ? &found->second : nullptr;
  }

  served_actor& serve(const handle& actor) {
    // The end of a former proxy may still be in the mailbox.
    if (const auto* former = find_served(actor->node(), actor->id());
        former != nullptr && former->actor != actor && has_ended(former->actor.get()))
      on_down({former->actor->address(), caf::exit_reason::remote_link_unreachable});
    const auto [served, is_new] =
      served_.try_emplace({actor->node(), actor->id()}, served_actor{actor});
    if (is_new)
      monitor(caf::actor_cast<caf::actor>(actor));
    return served->second;
  }

  /// Call it for each handle that goes to `peer`.
  void give(const handle& actor, const caf::node_id& peer) {
    if (actor && actor->node() == this_node()) {
      system().registry().put(actor->id(), actor);
      sent_actors::keep(system(), actor->id());
    } else if (wire_proxy::of(actor) != nullptr) {
      introduced_[peer].insert(actor->node());
      auto& loan = serve(actor);
      loan.peers.insert(peer);
      if (!std::exchange(loan.is_lent, true))
        other()->enqueue(make_anonymous_element(lent_atom::value, actor), context());
    }
  }

  void on_new_proxy(const handle& proxy) {
    if (!proxy)
      return;
    own_proxies_.add(proxy);
    // CAF would route it through the peer that has it from this node.
    if (auto* loan = find_served(proxy->node(), proxy->id());
        loan != nullptr && loan->is_lent && !instance.tbl().lookup_direct(proxy->node()))
      loan->has_returned = true;
    else
      leave_to_caf();
  }

  void on_down(const caf::down_msg& down) {
    const actor_ids ids{down.source.node(), down.source.id()};
    if (const auto* known = find_served(ids.first, ids.second);
        known == nullptr || known->actor->address() != down.source)
      return;
    const auto ended = std::move(served_.extract(ids).mapped());
    if (ended.has_returned)
      proxies().erase(ids.first, ids.second, down.reason);
    // A peer may have guessed the id, and must not read the details.
    const bool is_secret =
      ids.first != this_node() && !ended.is_lent && down.reason && !down.reason.context().empty();
    for (const auto& observer : ended.observers)
      report_down(observer, ids, is_secret ? caf::error{caf::exit_reason::unknown} : down.reason);
  }

  void report_down(const caf::node_id& observer, const actor_ids& actor, const caf::error& reason) {
    const auto payload = bytes_of(actor.first, observer, readable_for(observer, writable(reason)));
    if (const auto route = instance.tbl().lookup(observer);
        route && !payload.empty() && actor.second != caf::invalid_actor_id)
      write_frame(route->hdl, {frame_kind::down_message, 0, 0, 0, actor.second, 0}, payload);
  }

  // -- sending ------------------------------------------------------------------------------------

  /// CAF 1.x aborts a program that prints an error of an unknown category. `code_of` maps the
  /// first two of these back.
  caf::error readable_for([[maybe_unused]] const caf::node_id& node, const caf::error& error) {
#if CAF_VERSION_MAJOR >= 1
    if (error && error.category() == caf::type_id_v<errc> && !has_paxtor(route_key(node))
        && !other_is_connected_to(node)) {
      if (code_of(error) == errc::not_delivered)
        return caf::make_error(caf::sec::request_receiver_down, describe(error));
      if (code_of(error) == errc::outcome_unknown)
        return caf::make_error(caf::sec::broken_promise, describe(error));
      return caf::make_error(caf::sec::runtime_error, describe(error));
    }
#endif
    return error;
  }

  void make_errors_readable(const caf::node_id& node, caf::message& content) {
    const auto convert = [&](caf::error& error) { error = readable_for(node, error); };
    for (std::size_t i = 0; i < content.size(); ++i) {
      if (content.match_element<caf::error>(i))
        convert(content.get_mutable_as<caf::error>(i));
      else if (content.match_element<caf::exit_msg>(i))
        convert(content.get_mutable_as<caf::exit_msg>(i).reason);
      else if (content.match_element<caf::down_msg>(i))
        convert(content.get_mutable_as<caf::down_msg>(i).reason);
    }
  }

  void on_forward(handle& from, const stages& behind, const handle& to, caf::message_id id,
                  caf::message& content) {
    if (!to)
      return;
    correct_reply(from, id, content);
    if (const auto* loan = find_served(to->node(), to->id());
        loan != nullptr && loan->has_returned && !instance.tbl().lookup_direct(to->node())) {
      loan->actor->enqueue(make_element(from, id, content, behind), context());
      return;
    }
    const auto route = instance.tbl().lookup(to->node());
    if (!route) {
      if (from && id.is_request())
        from->enqueue(
          make_element(nullptr, id.response_id(), caf::make_message(undeliverable(to->id()))),
          context());
      return;
    }
    const auto peer = instance.tbl().lookup_direct(route->hdl);
    if (from && is_instance(*from))
      show_handle_as_sender(from, *to, id);
    give(from, peer);
#if CAF_VERSION_MAJOR < 1
    for (const auto& stage : behind)
      give(stage, peer);
#endif
    if (has_only_plain_values(content))
      return leave_to_caf();
    make_errors_readable(to->node(), content);
    const auto plain = write_plain_message(system(), content);
    give_handles_in(content, plain.handles, peer);
    if (plain.bytes.empty())
      return leave_to_caf();
    byte_buffer payload;
    auto header =
      begin_message(payload, from, behind, to->node(), peer == to->node(), to->id(), id);
    append_text(payload, text_view(plain.bytes));
    if (has_paxtor(route_key(to->node())) && !is_about_link_or_end(content)) {
      header.flags = frame_flag::sealed;
      add_appendix(payload, seal_trailer(links_module::hub_of(system()).member_secrets, plain));
    }
    write_frame(route->hdl, header, payload);
  }

  void give_handles_in(const caf::message& content, const written_handles& handles,
                       const caf::node_id& peer) {
    for (std::size_t i = 0; i < content.size(); ++i) {
      if (content.match_element<handle>(i))
        give(content.get_as<handle>(i), peer);
      else if (content.match_element<caf::actor>(i))
        give(caf::actor_cast<handle>(content.get_as<caf::actor>(i)), peer);
      else if (content.match_element<caf::actor_addr>(i))
        give(caf::actor_cast<handle>(content.get_as<caf::actor_addr>(i)), peer);
    }
    // Of the others only the ids are known. A peer could invent a handle and have it echoed.
    for (const auto& [end, node, id] : handles)
      if (node != this_node() && !own_proxies_.contains({route_key(node), id}))
        give(proxy_of_other(node, id), peer);
  }

  // -- receiving ----------------------------------------------------------------------------------

  void on_data(const caf::io::new_data_msg& data) {
    set_context(data.handle);
    const auto header = this_context->hdr;
    if (!is_payload(data) || is_handshake(header))
      return leave_to_caf();
    const auto known = waiting_.find(data.handle);
    if ((known != waiting_.end() && known->second.lanes.contains(lane_of(header)))
        || is_early(data.handle, header, data.buf)) {
      if (known == waiting_.end())
        read_again_soon(data.handle, 1);
      auto& waiting = waiting_[data.handle];
      waiting.lanes[lane_of(header)].push_back({header, data.buf});
      if (!is_end(header))
        waiting.senders.insert(header.source_actor);
    } else if (!read(data.handle, header, data.buf)) {
      return leave_to_caf();
    }
    await_header(data.handle);
  }

  /// CAF forgets a closed connection only after its last messages are delivered. But its handle is
  /// the socket's number, which a new connection can have by then. That one would get the old
  /// peer's messages, and then lose its route. So the old route waits under a handle of its own.
  void on_closed(caf::io::connection_handle connection) {
    read_waiting(connection, false);
    if (const auto peer = instance.tbl().erase_direct(connection)) {
      const auto retired = caf::io::connection_handle::from_int(++last_retired_handle_);
      instance.tbl().add_direct(retired, peer);
      enqueue_in_order(ctrl(), make_anonymous_element(caf::delete_atom_v, retired));
    }
    connection_cleanup(connection, caf::sec::none);
    std::erase_if(awaited_in_vain_, [&](const auto& wait) { return wait.first == connection; });
  }

  /// The peer may have a handle from another gateway, and be faster than what follows from that:
  /// the notice that puts an instance into CAF's registry, or this node's wire to the actor's node.
  bool is_early(caf::io::connection_handle connection, const frame_header& header,
                const byte_buffer& payload) {
    if (is_end(header)) {
      const auto waiting = waiting_.find(connection);
      return waiting != waiting_.end() && waiting->second.senders.contains(header.source_actor);
    }
    const auto is_hidden = [this](const caf::node_id& node, caf::actor_id id) {
      return node == this_node() && !system().registry().get(id) && other_serves_instance(id);
    };
    auto source = reader_of(payload);
    const auto ends = read_ends(connection, header, source);
    if (!ends || header.has(frame_header::named_receiver_flag)
        || awaited_in_vain_.contains({connection, header.dest_actor}))
      return false;
    const auto& goal = ends->goal;
    return is_hidden(goal, header.dest_actor) || is_hidden(ends->origin, header.source_actor)
           || (was_introduced(ends->hop, goal) && has_paxtor(route_key(goal))
               && find_served(goal, header.dest_actor) == nullptr
               && !onward_way(goal, header.dest_actor, connection) && other_knows(goal)
               && !other_is_connected_to(goal));
  }

  void read_again_soon(caf::io::connection_handle connection, std::size_t lanes) {
    // Each turn looks at all lanes, and must leave the thread time for other frames.
    timer_.send_after(*this, std::chrono::milliseconds{5 + lanes / 20},
                      caf::make_message(read_again_atom::value, connection));
  }

  void read_waiting(caf::io::connection_handle connection, bool may_wait) {
    auto& [lanes, senders] = waiting_[connection];
    for (auto& [lane, frames] : lanes) {
      for (; !frames.empty() && ctx.contains(connection); frames.pop_front()) {
        if (may_wait && must_wait(connection, frames.front()))
          break;
        auto& [header, payload, deadline] = frames.front();
        if (!is_end(header))
          senders.erase(senders.find(header.source_actor));
        set_context(connection);
        if (!read(connection, header, payload))
          (void)instance.handle(context(), connection, header, &payload);
      }
    }
    std::erase_if(lanes, [](const auto& lane) { return lane.second.empty(); });
    if (lanes.empty() || !ctx.contains(connection))
      waiting_.erase(connection);
    else
      read_again_soon(connection, lanes.size());
  }

  bool must_wait(caf::io::connection_handle connection, const waiting_frame& frame) {
    if (!is_early(connection, frame.header, frame.payload))
      return false;
    if (is_end(frame.header) || std::chrono::steady_clock::now() < frame.deadline)
      return true;
    if (awaited_in_vain_.size() >= max_awaited_in_vain)
      awaited_in_vain_.clear();
    awaited_in_vain_.emplace(connection, frame.header.dest_actor);
    return false;
  }

  /// False: the payload is left to CAF.
  bool read(caf::io::connection_handle connection, const frame_header& header,
            const byte_buffer& payload) {
    if (header.operation == frame_kind::direct_message && !header.has(frame_flag::sealed))
      return false;
    auto source = reader_of(payload);
    const auto ends = read_ends(connection, header, source);
    if (!ends)
      return false;
    const bool is_message = header.operation == frame_kind::direct_message
                            || header.operation == frame_kind::routed_message;
    const auto id = header.has(frame_header::named_receiver_flag) ? 0 : header.dest_actor;
    if (is_message) {
      note_way_back(ends->hop, {ends->origin, header.source_actor});
      for (const auto& stage :
           read_handles(system(), unread_bytes(source), payload_part::stage_list))
        note_way_back(ends->hop, {stage.node, stage.id});
    }
    const auto* known = find_served(ends->goal, id);
    const bool is_lent = known != nullptr && known->is_lent;
    if (ends->goal == this_node()) {
      if (!is_message || !header.has(frame_flag::sealed))
        return false;
      deliver(header, *ends, system().registry().get(id), true, source);
    } else if (const auto onward =
                 is_lent ? std::nullopt : onward_way(ends->goal, id, connection)) {
      write_frame(*onward, header, payload);
    } else if (auto* loan = loan_for(*ends, id); is_message) {
      deliver(header, *ends, loan != nullptr ? loan->actor : nullptr,
              loan != nullptr && loan->is_lent, source);
    } else if (loan != nullptr) {
      loan->observers.insert(ends->origin);
    } else {
      report_down(ends->origin, {ends->goal, id}, caf::exit_reason::remote_link_unreachable);
    }
    return true;
  }

  /// CAF learns no route from a message that it only forwards. But the sender may be behind the
  /// wires of another gateway, and then the reply has no other way.
  void note_way_back(const caf::node_id& hop, const actor_ids& sender) {
    if (sender.first == this_node() || instance.tbl().lookup_direct(sender.first))
      return;
    if (ways_back_[0].size() >= max_ways_back)
      ways_back_[1] = std::exchange(ways_back_[0], {});
    // The first one stays, so that these ways form no ring.
    if (!way_back(sender))
      ways_back_[0][sender] = hop;
  }

  std::optional<caf::io::connection_handle> way_back(const actor_ids& actor) {
    for (const auto& ways : ways_back_)
      if (const auto known = ways.find(actor); known != ways.end())
        if (const auto connection = instance.tbl().lookup_direct(known->second))
          return *connection;
    return std::nullopt;
  }

  /// The program's connection for a frame to a third node.
  std::optional<caf::io::connection_handle> onward_way(const caf::node_id& goal, caf::actor_id id,
                                                       caf::io::connection_handle from) {
    // A handle that comes back teaches CAF a route through a peer that has it from this node. CAF's
    // protocol counts no hops, so a message on that route would go back and forth for ever.
    if (const auto route = instance.tbl().lookup(goal); route && route->hdl != from)
      if (const auto hop = instance.tbl().lookup_direct(route->hdl);
          hop == goal || !was_introduced(hop, goal) || proxies().get(goal, id))
        return route->hdl;
    const auto back = way_back({goal, id});
    return back && *back != from ? back : std::nullopt;
  }

  [[nodiscard]] bool was_introduced(const caf::node_id& peer, const caf::node_id& node) const {
    const auto known = introduced_.find(peer);
    return known != introduced_.end() && known->second.contains(node);
  }

  served_actor* loan_for(const frame_ends& ends, caf::actor_id id) {
    auto* loan = find_served(ends.goal, id);
    // CAF routes by node. So a client also sends here what is for a handle from another gateway.
    if (loan == nullptr && id != caf::invalid_actor_id && was_introduced(ends.hop, ends.goal))
      if (const auto proxy = make_proxy_of_other(ends.goal, id))
        loan = &serve(proxy);
    if (loan != nullptr)
      loan->peers.insert(ends.hop);
    return loan;
  }

  void deliver(const frame_header& header, const frame_ends& ends, const handle& to,
               bool is_verified, caf::binary_deserializer& source) {
    auto hop = ends.hop;
    set_last_hop(&hop);
    const caf::detail::scope_guard forget{[this]() noexcept { set_last_hop(nullptr); }};
    handle from;
    if (ends.origin == this_node())
      from = system().registry().get(header.source_actor);
    else if (header.source_actor != caf::invalid_actor_id)
      from = proxies().get_or_put(ends.origin, header.source_actor);
    const auto id = caf::make_message_id(header.operation_data);
    stages behind;
    auto content = to ? read_content(header, source, behind) : std::nullopt;
    if (content && is_verified)
      enqueue_in_order(to, make_element(from, id, std::move(*content), behind));
    else if (content)
      enqueue_in_order(other(), make_anonymous_element(
                                  unverified_message{from, behind, to, id, std::move(*content)}));
    else if (from && id.is_request())
      enqueue_in_order(from,
                       make_element(nullptr, id.response_id(),
                                    caf::make_message(to ? caf::make_error(caf::sec::unknown_type)
                                                         : undeliverable(header.dest_actor))));
  }

  std::optional<caf::message> read_content(const frame_header& header,
                                           caf::binary_deserializer& source,
                                           [[maybe_unused]] stages& behind) {
#if CAF_VERSION_MAJOR < 1
    if (!inspects(source, behind))
      return std::nullopt;
#endif
    caf::message content;
    if (header.has(frame_flag::sealed)) {
      auto bytes = unread_bytes(source);
      const auto sealed = take_appendix(bytes);
      if (const auto whole =
            unseal_message(links_module::hub_of(system()).member_secrets, bytes, sealed))
        if (auto reader = reader_of(*whole); !read_message(reader, content))
          return content;
    }
    return inspects(source, content) ? std::optional{content} : std::nullopt;
  }

  /// Behind the messages that CAF's workers are still reading.
  void enqueue_in_order(const handle& to, caf::mailbox_element_ptr element) {
    auto& queue = instance.queue();
    queue.push(context(), queue.new_id(), to, std::move(element));
  }

  std::map<actor_ids, served_actor> served_;
  /// For each peer, the nodes behind our wires for which it takes this node as a route.
  std::map<caf::node_id, std::set<caf::node_id>> introduced_;
  std::map<caf::io::connection_handle, waiting_frames> waiting_;
  /// The notice or the wire may never come. That delays each actor only once.
  std::set<std::pair<caf::io::connection_handle, caf::actor_id>> awaited_in_vain_;
  /// The peer from which a sender of a third node has come: the recent ones, and the older ones.
  std::array<std::map<actor_ids, caf::node_id>, 2> ways_back_;
  /// Above the number of any socket.
  std::int64_t last_retired_handle_ = INT32_MAX;
  weak_timer timer_;
  proxy_census own_proxies_;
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
