#include "net/links/hub_actor.hpp"

#include <algorithm>
#include <random>
#include <set>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>

#include <paxtor/message_type.hpp>

#include "libpaxtor/session/wire/wire_rules.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/reader_gate.hpp"

namespace paxtor::net {

namespace {

using dialed_atom = detail::atom<"pxDialed">;
using accepted_atom = detail::atom<"pxAccepted">;
/// As these, but of connections for users' messages: the number is the other node's id.
using wired_atom = detail::atom<"pxWired">;
using unwired_atom = detail::atom<"pxUnwired">;
using dial_failed_atom = detail::atom<"pxNoDial">;
using reached_self_atom = detail::atom<"pxSelf">;
/// The addresses that a look-up of a voter's name has found.
using resolved_atom = detail::atom<"pxResolved">;
/// The outcomes of a call to a hint's address.
using hint_dialed_atom = detail::atom<"pxHintUp">;
using hint_failed_atom = detail::atom<"pxHintDown">;
using turned_away_atom = detail::atom<"pxTurned">;
using listening_atom = detail::atom<"pxListen">;
using wake_atom = detail::atom<"pxWake">;
using closed_atom = detail::atom<"pxClosed">;
/// That node cannot call this one for users' messages: call it.
using call_atom = detail::atom<"pxCall">;

/// An address at which this node found itself may be another's later.
constexpr std::chrono::seconds look_again{5};

/// `hub` is weak: another thread must not keep the hub, nor end it (see keep_ and on_exit).
template <class... Ts>
void post_to(const caf::actor_addr& hub, Ts&&... xs) {
  if (auto alive = caf::actor_cast<caf::actor>(hub))
    caf::anon_send(alive, std::forward<Ts>(xs)...);
}

/// Takes frames of nodes to their mailboxes; only the hub's own go by way of the hub.
class frame_router final : public receiver {
public:
  frame_router(std::shared_ptr<peer_table> peers, std::shared_ptr<wire_table> wires,
               caf::actor_addr hub)
      : peers_(std::move(peers)), wires_(std::move(wires)), hub_(std::move(hub)) {}

  void heard(const connection_ptr& from, mailbox to, std::string frame) override {
    peers_->numbers().net.received.add(to, frame.size());
    const auto known = from->admitted().valid();
    if (to == mailbox::hub) {
      // What follows a hello waits until it is judged.
      if (!known)
        from->pause();
      post_to(hub_, frame_atom::value, from, std::move(frame));
    } else if (!known) {
      from->cut("it did not say hello first");
    } else if (to == mailbox::users && !is_readers_link(*from)) {
      hear_of_wire(from, frame);
    } else if (!session::may_come_from(frame, from->admitted(), from->voter())) {
      // Also of a voter that has just become another one: then its hello is on its way.
      peers_->numbers().net.forged.add();
    } else if (is_readers_link(*from)) {
      pass_readers_frame(*peers_, *from, to, frame);
    } else {
      peers_->deliver(to, peer_table::wrap(std::move(frame)));
    }
  }

  void closed(const connection_ptr& from, const std::string& why) override {
    post_to(hub_, closed_atom::value, from, why);
  }

private:
  void hear_of_wire(const connection_ptr& from, const std::string& what) {
    if (what.empty())
      post_to(hub_, call_atom::value, from->admitted().value);
    else if (what.size() == sizeof(std::uint64_t))
      wires_->expect(from->admitted(), id_in(what));
    else
      from->cut("it sent a ticket that is none");
  }

  std::shared_ptr<peer_table> peers_;
  std::shared_ptr<wire_table> wires_;
  caf::actor_addr hub_;
};

} // namespace

hub_actor::hub_actor(caf::actor_config& cfg, std::shared_ptr<peer_table> peers, hub_options options,
                     std::unique_ptr<certificates> tls, caf::actor broker)
    : own_actor(cfg),
      peers_(std::move(peers)),
      options_(std::move(options)),
      join_(take_join_setup(options_), join_now()),
      log_(join_.self().node_name),
      broker_(std::move(broker)),
      random_((std::uint64_t{std::random_device{}()} << 32) ^ join_.self().node.value) {
  const auto me = address();
  connector::events events;
  events.is_expected = [wires = wires_](std::uint64_t ticket) {
    return wires->expected(ticket).valid();
  };
  events.accepted = [this, me](channel socket, std::string_view what, std::uint64_t caller) {
    if (what == guardian_preamble) {
      connector_->watch(guardians_->adopt(*transport_, std::move(socket), paxtor::node_id{caller}));
    } else if (what == users_preamble) {
      const auto peer = wires_->expected(caller);
      if (!keeps_wire(peer))
        return;
      auto made = make_wire(home_system(), wires_, std::move(socket), peer);
      // What CAF's own doorman does with a new connection.
      caf::anon_send(broker_, caf::publish_atom_v, std::move(made.scribe),
                     caf::actor_cast<caf::strong_actor_ptr>(me));
    } else if (strangers_at_door_ >= max_ungreeted) {
      post_to(me, turned_away_atom::value, "too many connections have not said hello yet");
    } else {
      ++strangers_at_door_;
      post_to(me, accepted_atom::value,
              connector_->watch(std::make_shared<connection>(std::move(socket), caller)));
    }
  };
  events.turned_away = [me](std::string why) {
    post_to(me, turned_away_atom::value, std::move(why));
  };
  events.certificate_is = [peers = peers_](certificate_state state) {
    peers->set_certificate(std::move(state));
  };
  transport_ = std::make_unique<transport>();
  router_ = std::make_shared<frame_router>(peers_, wires_, me);
  guardians_ =
    std::make_shared<guardian_server>(peers_, join_.self().node_name, options_.max_links);
  const auto screened = options_.insecure ? connector::screened::nobody
                        : options_.voter  ? connector::screened::callers_and_callees
                                          : connector::screened::callers;
  connector_ = std::make_unique<connector>(join_.self().node.value, std::move(tls),
                                           std::move(events), screened);
  users_ = std::make_unique<user_wires>(
    this, broker_, peers_, wires_,
    user_wires::services{std::bind_front(&hub_actor::dial_wire, this),
                         [this](paxtor::node_id who) {
                           if (const auto one = links_.find(who); one != links_.end())
                             tell(caf::make_message(link_up_atom::value, one->second.hello));
                         },
                         [this](paxtor::node_id who) {
                           finish(who);
                           drop_link(who, "the connection for users' messages was lost",
                                     link_end::rejected);
                         }});
  connector_->admit_guardians(join_.self().voter.valid());
}

bool hub_actor::keeps_wire(paxtor::node_id peer) const {
  return session::keeps_wire({.self = peers_->self().node,
                              .peer = peer,
                              .has_other = wires_->has_new(peer, hello_timeout),
                              .crosses_own_call = wires_->is_calling(peer)});
}

void hub_actor::dial_wire(paxtor::node_id node, std::uint64_t ticket, const endpoint& where) {
  connector::call wanted{where, users_preamble, ticket, options_.dial_timeout};
  if (const auto known = links_.find(node); known != links_.end() && known->second.is_hinted)
    if (const auto linked_at = parse_endpoint(known->second.by->remote_end()))
      wanted.where = *linked_at;
  connector_->dial(wanted, [this, me = address(), node](dial_result result) {
    wires_->set_calling(node, false);
    if (result.socket.fd() < 0)
      return post_to(me, unwired_atom::value, node.value, std::move(result.why));
    if (!keeps_wire(node))
      return post_to(me, unwired_atom::value, node.value, std::string{"it is calling this node"});
    auto made = make_wire(home_system(), wires_, std::move(result.socket), node);
    post_to(me, wired_atom::value, node.value, std::move(made.scribe), made.id);
  });
}

void hub_actor::try_target(std::uint64_t id, target& one) {
  one.state = phase::dialing;
  one.link = nullptr;
  connector::call wanted{one.address, node_preamble, join_.self().node.value, options_.dial_timeout,
                         one.first_address};
  if (!one.name.empty())
    wanted.resolved = [me = address(), name = one.name](const addresses& found) {
      std::set<std::string> texts;
      for (const auto& each : found.all)
        texts.insert(to_string(each));
      post_to(me, resolved_atom::value, name, std::move(texts));
    };
  connector_->dial(wanted, [this, me = address(), id](dial_result result) {
    if (result.socket.fd() >= 0)
      post_to(me, dialed_atom::value, id,
              connector_->watch(std::make_shared<connection>(std::move(result.socket), 0)));
    else if (result.reached_self)
      post_to(me, reached_self_atom::value, id);
    else
      post_to(me, dial_failed_atom::value, id, std::move(result.why), result.is_denied);
  });
}

void hub_actor::try_hint(const session::hint_call& call) {
  const auto where = parse_endpoint(call.address);
  if (!where)
    return hints_.call_ended(join_now(), call.id, session::hint_outcome::wrong_node);
  const connector::call wanted{*where, node_preamble, join_.self().node.value,
                               options_.dial_timeout};
  connector_->dial(wanted, [this, me = address(), id = call.id](dial_result result) {
    if (result.socket.fd() >= 0)
      post_to(me, hint_dialed_atom::value, id,
              connector_->watch(std::make_shared<connection>(std::move(result.socket), 0)));
    else
      post_to(me, hint_failed_atom::value, id, result.reached_self);
  });
}

// A node of any release refuses a caller that has its own id, in words of their own. So that answer
// proves who listens there, and makes no link that could replace the present one.
void hub_actor::probe(const session::address_probe& host) {
  const auto tell = [learner = caf::actor_cast<caf::actor_addr>(options_.boxes[mailbox::learner]),
                     session = host.session](std::string problem) {
    post_to(learner, session::probe_result{session, std::move(problem)});
  };
  const auto where = parse_endpoint(host.endpoint);
  if (host.node == join_.self().node)
    return tell({});
  if (!where)
    return tell("that is no address");
  connector_->dial(
    {*where, node_preamble, host.node.value, options_.dial_timeout},
    [tell](const dial_result& result) {
      const bool is_other = result.socket.fd() >= 0 || result.why.empty();
      tell(result.reached_self ? "" : is_other ? "another node answers there" : result.why);
    });
}

bool hub_actor::takes_from_afar(const caf::mailbox_element& what) const {
  const auto& content = what.content();
  if (what.mid.is_response())
    return content.match_elements<caf::strong_actor_ptr>() || content.match_elements<caf::error>();
  return content.match_elements<host_atom, std::uint64_t, caf::strong_actor_ptr>();
}

bool hub_actor::open_port(const endpoint& where, std::string& why) {
  if (!connector_->listen(where, port_, why))
    return false;
  caf::anon_send(caf::actor{this}, listening_atom::value, to_string(endpoint{where.host, port_}),
                 connector_->bound_to());
  return true;
}

caf::behavior hub_actor::make_behavior() {
  keep_ = caf::strong_actor_ptr{ctrl()};
  monitor(broker_);
  set_down_handler([this](caf::down_msg& dm) {
    // Without it nothing comes and goes any more.
    if (broker_ && dm.source == broker_.address())
      die("CAF's broker", "it ended unbidden: " + describe(dm.reason));
    users_->on_down(dm.source);
  });
  refuse_others(
    [this] { bad_frames_.log(level::warn, "a message that is none of ours was dropped"); });
  set_error_handler([](caf::error&) {});
  report_revocations();
  publish_self();
  tell(caf::make_message(link_up_atom::value, join_.self()));
  for (auto& one : options_.targets)
    add_target(one.name, one.address, true);
  next_ping_ = clock::now() + options_.ping_every;
  follow_joining();
  // The first tick is a millisecond away, and a whole command takes few.
  if (!join_.self().voter.valid())
    for (auto& [id, goal] : targets_)
      try_target(id, goal);
  arm();
  return {
    [this](frame_atom, const connection_ptr& from, const std::string& bytes) {
      on_frame(from, bytes);
    },
    [this](closed_atom, const connection_ptr& which, const std::string& why) {
      on_closed(which, why);
    },
    [this](accepted_atom, const connection_ptr& from) {
      ungreeted_.emplace(from, clock::now() + hello_timeout);
      transport_->adopt(from, router_);
    },
    [this](wake_atom, std::uint64_t number) {
      if (number == wake_number_)
        tick();
    },
    [this](dialed_atom, std::uint64_t id, const connection_ptr& by) { on_dialed(id, by); },
    [this](wired_atom, std::uint64_t node, scribe_ptr& scribe, std::uint64_t wire) {
      users_->on_dialed(paxtor::node_id{node}, std::move(scribe), wire);
    },
    [this](unwired_atom, std::uint64_t node, const std::string& why) {
      users_->on_dial_failed(paxtor::node_id{node}, why);
    },
    [this](users_again_atom, std::uint64_t node) { users_->again(paxtor::node_id{node}); },
    [this](call_atom, std::uint64_t node) {
      const auto who = links_.find(paxtor::node_id{node});
      if (who == links_.end())
        return;
      if (const auto where = parse_endpoint(who->second.hello.endpoint))
        users_->want(who->first, *where, {});
    },
    [this](host_atom, std::uint64_t ticket,
           const caf::strong_actor_ptr& host) -> caf::result<caf::strong_actor_ptr> {
      if (!users_->on_told(wires_->expected(ticket), current_sender(), host))
        return make_error(errc::not_joined, "that ticket is not known here");
      return options_.boxes.host;
    },
    [this](dial_failed_atom, std::uint64_t id, const std::string& why, bool is_denied) {
      if (is_denied)
        tell(caf::make_message(refused_atom::value, why));
      if (auto i = targets_.find(id); i != targets_.end() && i->second.state == phase::dialing)
        retry(i->second, why);
    },
    [this](reached_self_atom, std::uint64_t id) {
      ++reached_self_;
      if (auto i = targets_.find(id); i != targets_.end() && i->second.state == phase::dialing) {
        auto& one = i->second;
        one.state = phase::waiting;
        one.next_try = clock::now() + look_again;
        if (one.name.empty())
          one.last_problem = to_string(one.address) + " is this node itself";
        tell_outcome(one);
        take_turns(one);
        arm();
      }
    },
    [this](turned_away_atom, const std::string& why) {
      turned_away_.log(level::warn, "a connection was turned away",
                       {{"node", join_.self().node_name}, {"why", why}});
    },
    [this](resolved_atom, const std::string& name, std::set<std::string>& found) {
      hints_.resolved(name, std::move(found));
      follow_joining();
    },
    [this](hint_dialed_atom, std::uint64_t id, const connection_ptr& by) {
      on_hint_dialed(id, by);
    },
    [this](hint_failed_atom, std::uint64_t id, bool reached_self) {
      using enum session::hint_outcome;
      hints_.call_ended(join_now(), id, reached_self ? wrong_node : no_answer);
    },
    [this](listening_atom, const std::string& where, const std::string& bound_to) {
      on_listening(where, bound_to);
    },
    [this](link_to_atom, std::uint64_t node, const std::string& text) {
      return link_to(paxtor::node_id{node}, text);
    },
    [this](voters_atom, const session::voters_now& voters) {
      join_.log_names(join_now(), voters);
      follow_joining();
    },
    [this](const session::level_applied& news) {
      join_.step(news);
      follow_joining();
    },
    [this](const session::formation_stored& done) {
      join_.step(done);
      follow_joining();
    },
    [this](const session::openings_stored& done) {
      join_.step(done);
      follow_joining();
    },
    [this](const session::address_probe& host) { probe(host); },
    [this](cut_wires_atom) {
      for (const auto& [node, link] : links_)
        wires_->cut(node);
      users_->cut_spared();
    },
    [this](status_atom) { return status(); },
    [this](stop_atom) { stop(); },
  };
}

void hub_actor::tick() {
  const auto now = clock::now();
  if (now - wake_at_ > options_.silent_after / 2)
    awake_since_ = now;
  look_at_links(now);
  report_calls();
  report_revocations();
  join_.tick(join_now());
  follow_joining();
  if (now >= next_ping_) {
    next_ping_ = now + options_.ping_every;
    // So a living peer is never silent for twice ping_every, which replaces() takes for its end.
    for (const auto& [node, one] : links_)
      one.by->ping(now - options_.ping_every / 2);
  }
  std::erase_if(targets_, [now](const auto& entry) {
    return entry.second.forget_at && now > *entry.second.forget_at
           && entry.second.state == phase::waiting;
  });
  for (auto& [id, one] : targets_) {
    if (one.state == phase::waiting && now >= one.next_try) {
      try_target(id, one);
    } else if (one.state == phase::greeting && now >= one.next_try) {
      retry(one, to_string(one.address) + " does not answer a hello");
    }
  }
  for (const auto& call : hints_.take_calls(join_now(), join_.self()))
    try_hint(call);
  arm();
}

void hub_actor::look_at_links(clock::time_point now) {
  std::vector<std::pair<paxtor::node_id, clock::duration>> silent;
  for (const auto& [node, one] : links_)
    if (const auto heard = std::max({one.by->last_heard(), one.since, awake_since_});
        now - heard > options_.silent_after)
      silent.emplace_back(node, now - heard);
  for (const auto& [node, how_long] : silent)
    drop_link(node,
              "it has been silent for " + std::to_string(how_long / std::chrono::milliseconds{1})
                + " ms",
              link_end::silent);
  users_->judge_spared(now, awake_since_);
  std::vector<paxtor::node_id> over;
  for (const auto& [node, one] : ending_)
    if (now >= one.until)
      over.push_back(node);
  for (const auto node : over)
    finish(node);
  for (const auto& [who, until] : ungreeted_)
    if (now >= until)
      who->cut("it did not say hello in time");
  for (const auto& [who, call] : hinted_calls_)
    if (now >= call.until)
      who->cut("it does not answer a hello");
}

void hub_actor::arm() {
  if (stopped_)
    return;
  auto first = std::min(next_ping_, join_due());
  for (const auto& [id, one] : targets_)
    if (one.state == phase::waiting || one.state == phase::greeting)
      first = std::min(first, one.next_try);
  const auto now = clock::now();
  wake_at_ = std::max(first, now);
  auto delay = std::chrono::ceil<std::chrono::milliseconds>(wake_at_ - now);
  delayed_send(this, std::max(delay, std::chrono::milliseconds{1}), wake_atom::value,
               ++wake_number_);
}

void hub_actor::stop() {
  if (stopped_)
    return;
  stopped_ = true;
  connector_->stop();
  // What was sent before, such as a singleton's last answers, is in the broker's mailbox or
  // buffers: the cut goes behind it.
  cut_all_at_last(home_system(), wires_);
  transport_->stop();
  demonitor(broker_.address());
  users_->clear();
  links_.clear();
  ending_.clear();
  ungreeted_.clear();
  targets_.clear();
  hinted_calls_.clear();
  peers_->clear();
  end();
}

void hub_actor::on_exit() {
  connector_->stop();
  transport_->stop();
  users_->clear();
  peers_->clear();
  links_.clear();
  ending_.clear();
  ungreeted_.clear();
  targets_.clear();
  hinted_calls_.clear();
  broker_ = nullptr;
  options_.boxes = {};
  options_.listener = nullptr;
  options_.voter = nullptr;
  keep_ = nullptr;
}

} // namespace paxtor::net
