#include "actors/client/agent_actor.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>
#include <caf/system_messages.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/roles/voter_actor.hpp"
#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/caf/remoting/io_watch.hpp"
#include "net/caf/remoting/sent_actors.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/links/hub.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

namespace {

/// A node without a lease logs the cause after the first time, and then at the second interval.
constexpr std::chrono::seconds first_lease_report{5};
constexpr std::chrono::minutes lease_report_every{1};

caf::error has_left() {
  return make_error(errc::not_joined, "this node has left the cluster");
}

} // namespace

agent_actor::agent_actor(caf::actor_config& cfg, agent_setup setup)
    : net::inline_actor(cfg), setup_(std::move(setup)), log_(setup_.info.name) {}

bool agent_actor::is_urgent(const caf::mailbox_element& what) const {
  const auto& content = what.content();
  return content.match_elements<net::frame_atom, std::string>()
         || content.match_elements<tick_atom, std::uint64_t>()
         // F1: news of their ends do not wait behind requests, or the watchdog ends the process.
         || (fenced_
             && (content.match_elements<caf::down_msg>()
                 || content.match_elements<singleton_started>()
                 || content.match_elements<session::host_output::load_state>()
                 || content.match_elements<singleton_failed>()
                 || content.match_elements<singleton_ended>()));
}

caf::behavior agent_actor::make_behavior() {
  set_error_handler([](caf::error&) {});
  // A node without its agent holds locks that nobody guards.
  set_exception_handler(
    [](std::exception_ptr& problem) -> caf::error { net::die("session agent", problem); });
  set_down_handler([this](const caf::down_msg& what) {
    input turn{this};
    owner_down(turn.now, what);
  });
  // Links may be told before this node's own address is known: they wait in the mailbox, in order.
  set_default_handler(caf::skip);
  return {
    [this](const begin& what) { begin_with(what); },
    // It could not start, for an address in use for example: there is no session to close.
    [this](leave_atom) {
      setup_.lease->leave();
      setup_.progress->left(true);
      setup_.progress->ended();
    },
    [this](quit_atom) { end(); },
  };
}

bool agent_actor::takes_from_afar(const caf::mailbox_element& what) const {
  // A host that asks to let go of a singleton, and one that gives a handle, or tells how often a
  // singleton has failed.
  const auto& content = what.content();
  if (what.mid.is_response())
    return content.match_elements<std::string>() || content.match_elements<caf::error>();
  return content.match_elements<let_go_atom, std::string, std::uint64_t>()
         || content.match_elements<given_atom, std::uint64_t, caf::strong_actor_ptr,
                                   std::set<std::string>>()
         || content.match_elements<passage_atom, std::string, std::uint64_t, bool,
                                   caf::strong_actor_ptr, std::set<std::string>>()
         || content.match_elements<not_given_atom, std::uint64_t>();
}

void agent_actor::begin_with(const begin& what) {
  hub_ = what.hub;
  host_ = what.host;
  voter_ = what.voter;
  setup_.info.endpoint = what.endpoint;
  host_links_.emplace(this, hub_, setup_.peers, setup_.names, [this](const auto& answer) {
    input turn{this};
    answer(turn.now, node_->names());
  });
  const auto now = boot_now();
  node_.emplace(session::node_setup{.info = setup_.info, .leases = setup_.leases, .level = 0},
                *host_links_, generator{setup_.seed}, now);
  agent().time_of_day_is(now, setup_.clock->now_ms());
  refuse_others([this] { ++bad_frames_; });
  become(caf::behavior{requests().or_else(network()).or_else(local())});
  input turn{this};
  for (const auto& proof : setup_.proofs)
    node_->prove_earlier_end(turn.now, proof);
}

caf::message_handler agent_actor::network() {
  return {
    [this](net::frame_atom, const std::string& bytes) {
      input turn{this};
      frame(turn.now, bytes);
    },
    [this](net::link_up_atom, const session::hello_frame& hello) {
      input turn{this};
      link_changed(turn.now, hello, true);
    },
    [this](net::link_down_atom, const session::hello_frame& hello) {
      input turn{this};
      link_changed(turn.now, hello, false);
    },
    [this](given_atom, std::uint64_t question, const caf::strong_actor_ptr& actor,
           const std::set<std::string>& interface) {
      host_links_->given(question, actor, interface);
    },
    [this](not_given_atom, std::uint64_t question) { host_links_->not_given(question); },
    [this](passage_atom, const std::string& name, std::uint64_t grant, bool is_for_all,
           const caf::strong_actor_ptr& actor, const std::set<std::string>& interface) {
      host_links_->open_passage(term::from_canonical(name), token{grant}, is_for_all, actor,
                                interface);
    },
    [this](net::refused_atom, const std::string& why) { setup_.progress->turned_away(why); },
    [this](net::no_link_atom, const std::string& voter, const std::string& why) {
      if (setup_.progress->no_link(voter, why))
        log_.warn("a voter refuses this node", {{"why", why}});
    },
    [this](net::cluster_is_atom, std::uint64_t id) {
      // L5: a majority of the voters that this node was given say so.
      node_->on_cluster(cluster_id{id});
      setup_.progress->formed();
    },
    [this](const session::level_applied& news) {
      input turn{this};
      agent().level_is(turn.now, news.level);
    },
    [this](net::hindered_atom, const std::string& why) { setup_.progress->hindered(why); },
    [this](net::replaced_atom, const std::string& why) {
      input turn{this};
      on_replaced(why);
    },
    [this](net::two_clusters_atom, const std::string& why) {
      log_.error("the list of voters mixes two clusters", {{"why", why}});
      setup_.progress->refused(make_error(errc::wrong_cluster, why));
    },
    [this](formed_atom, std::uint64_t id, const session::voters_now& founders) {
      input turn{this};
      node_->on_cluster(cluster_id{id});
      setup_.progress->formed();
      log_.info("the cluster has formed", {{"cluster", id}});
      voters_are(turn.now, founders);
    },
    [this](net::voters_atom, const session::voters_now& news) {
      input turn{this};
      voters_are(turn.now, news);
    },
    [this](condemned_atom, const std::string& why) {
      // Whoever waits for the join tells it; else nobody would.
      if (!setup_.progress->refused(make_error(errc::cannot_open, why)))
        net::die("the store of node " + setup_.info.name, why);
    },
    [this](outsider_atom, const std::string& why) {
      input turn{this};
      log_.warn("this node does not vote: it continues as a client node", {{"why", why}});
    },
  };
}

caf::message_handler agent_actor::local() {
  return {
    [this](tick_atom, std::uint64_t number) {
      if (number != tick_number_)
        return;
      armed_for_.reset();
      input turn{this};
      agent().time_of_day_is(turn.now, setup_.clock->now_ms());
      report_stranded_owners();
      node_->tick(turn.now);
      report_lost_lease(turn.now);
    },
    [this](flush_atom) {
      flush_sent_ = false;
      inputs_ = 0;
      flush(boot_now());
    },
    [this](proxy_news_atom) {
      input turn{this};
      for (const auto& [what, proxy] : setup_.names->take_news()) {
        if (what == proxy_news::kind::wanted)
          node_->names().wanted(turn.now, proxy);
        else if (what == proxy_news::kind::turned_on)
          node_->names().turn_on(turn.now, proxy);
        else if (what == proxy_news::kind::lost)
          node_->names().lost(turn.now, proxy);
        else if (what == proxy_news::kind::more)
          proxy->pass_more();
        else
          node_->names().idle(turn.now, proxy);
      }
    },
    [this](save_request& request) {
      input turn{this};
      const local_actor_id instance{request.instance.id()};
      savers_.insert_or_assign(instance,
                               std::pair{std::move(request.instance), std::move(request.slot)});
      node_->saves().save(turn.now, instance, std::move(request.command));
    },
    [this](const session::host_output::load_state& order) {
      input turn{this};
      node_->saves().load(turn.now, order.name, order.grant, order.bytes);
    },
    [this](const singleton_started& what) {
      input turn{this};
      setup_.peers->numbers().agent.singletons_started.add();
      agent().started(turn.now, what.name, what.grant, what.actor, what.can_wait);
    },
    [this](const singleton_failed& what) {
      input turn{this};
      setup_.peers->numbers().agent.singletons_failed.add();
      setup_.dog->keys().remove_singleton(what.name, what.grant);
      agent().start_failed(turn.now, what.name, what.grant, what.error);
    },
    [this](const singleton_backs_off& news) {
      input turn{this};
      agent().backing_off(turn.now, news.report, news.pause);
    },
    [this](const registry::move_declined& report) {
      input turn{this};
      agent().declined(turn.now, report);
    },
    [this](const singleton_ended& what) {
      input turn{this};
      setup_.peers->numbers().agent.singletons_ended.add();
      setup_.peers->numbers().agent.singletons_failed.add(what.failed ? 1 : 0);
      if (what.reason.starts_with(session::ended_with_loss))
        setup_.peers->numbers().agent.hand_overs_with_loss.add();
      setup_.dog->keys().remove_singleton(what.name, what.grant);
      agent().singleton_exited(turn.now, what.name, what.grant, what.failed, what.reason);
    },
    [this](leave_atom) {
      input turn{this};
      send(host_, no_starts_atom::value);
      node_->leave(turn.now);
      end_observers();
    },
    [this](const registry::certify_end& proof) {
      input turn{this};
      node_->prove_earlier_end(turn.now, proof);
    },
    [this](io_stalled_atom, bool stalled) { on_io_stalled(stalled); },
    [this](const slow_starts& what) { slow_starts_ = what.names; },
    [this](own_status_atom) { return status(); },
    [this](net::status_atom) { return counters(); },
    [this](quit_atom) { end(); },
  };
}

void agent_actor::end_observers() {
  for (auto& [id, observer] : std::exchange(observers_, {}))
    observer.promise.deliver(has_left());
}

void agent_actor::on_exit() {
  const auto why = has_left();
  for (auto& [id, one] : waiting_)
    one.promise.deliver(why);
  waiting_.clear();
  end_observers();
  setup_.names->close(why);
  setup_.lease->leave();
  setup_.progress->left(false);
  // Whoever keeps an answer of this actor keeps its memory, which must keep nothing else: neither
  // other actors nor the data directory's lock.
  node_.reset();
  threads_.news.has_agent_ended = true;
  tell_threads();
  threads_ = {};
  savers_.clear();
  host_links_.reset();
  hub_ = host_ = voter_ = nullptr;
  setup_ = {};
}

// -- turns ----------------------------------------------------------------------------------------

void agent_actor::settle(time_point now) {
  if (flushing_ || !node_)
    return;
  if (++inputs_ < max_inputs_per_turn && !net::mailbox_drained(this)) {
    // What waits may be no input (a stale tick, a question of status): only a message of our own,
    // behind all that waits now, is sure to let the outputs go.
    if (!flush_sent_)
      send(this, flush_atom::value);
    flush_sent_ = true;
    return;
  }
  inputs_ = 0;
  flush(now);
}

void agent_actor::flush(time_point now) {
  flushing_ = true;
  now_ = now;
  node_->flush(now, *this);
  wakes_.release();
  tell_threads();
  flushing_ = false;
  arm(now);
}

void agent_actor::arm(time_point now) {
  auto next = node_->next_wake();
  // F1: the fence must not be late, even if NTP slows the clock of CAF's timers.
  if (const auto fence_at = node_->valid_until(now))
    next = std::min(next, now + std::chrono::ceil<duration>(timeout_before(*fence_at - now)));
  if (left_ || (armed_for_ && *armed_for_ <= next))
    return;
  armed_for_ = next;
  const auto delay = std::max(next - now, duration{std::chrono::milliseconds{1}});
  delayed_send(this, std::min(delay, duration{std::chrono::hours{1}}), tick_atom::value,
               ++tick_number_);
}

// -- outputs --------------------------------------------------------------------------------------

void agent_actor::on_lease(time_point now) {
  const auto lease = agent().lease();
  setup_.dog->update(lease.lease_end, lease.guarded);
  count_lease();
  if (!ended_ && node_->has_ended()) {
    ended_ = true;
    setup_.progress->ended();
  }
  setup_.lease->publish(agent().cluster_time());
  if (const auto until = node_->valid_until(now))
    setup_.lease->publish(agent().session(), *until);
  else
    setup_.lease->fence();
}

void agent_actor::on_frame(voter_id to, session::node_frame frame) {
  const session::frame wire = std::move(frame);
  setup_.peers->to_voter(to, paxos::role::proposer,
                         net::peer_table::wrap(encode_frame(wire, setup_.peers->version_for(to))));
}

void agent_actor::on_notice(session::node_notice news) {
  std::visit([this](auto& notice) { take(notice); }, news);
}

void agent_actor::take(const session::completion& what) {
  std::visit([this](const auto& outcome) { complete(outcome); }, what);
}

void agent_actor::take(session::save_result& outcome) {
  const auto saver = savers_.extract(outcome.instance);
  const auto& [address, slot] = saver.mapped();
  slot->outcome = std::move(outcome);
  slot->is_filled = true;
  auto instance = caf::actor_cast<caf::strong_actor_ptr>(address);
  if (instance)
    instance->enqueue(net::make_anonymous_element(catch_up_atom::value), &wakes_);
  const net::guest last{std::move(instance)};
}

void agent_actor::take(session::load_result& outcome) {
  send(host_, std::move(outcome));
}

void agent_actor::take(const registry::start_singleton& what) {
  setup_.dog->keys().add_singleton(what.name, what.grant);
  send(host_, what);
}

void agent_actor::take(const registry::hand_over& what) {
  setup_.peers->numbers().agent.singletons_moved.add();
  send(host_, what);
}

void agent_actor::take(const session::fence& what) {
  if (what.is_for_entry) {
    const auto id = what.owners.front().value;
    if (const auto known = owners_.find(id); known != owners_.end())
      if (const auto owner = caf::actor_cast<caf::strong_actor_ptr>(known->second.who))
        kill_with_children(owner);
    log_.warn("killing an actor whose owned entry cannot be put again after a lost session",
              {{"actor", id}, {"why", what.reason}});
    return;
  }
  fenced_ = !agent().valid(now_);
  const auto leaving = node_->is_leaving();
  // Else its node leaves, and wants that.
  if (!leaving) {
    ++fences_;
    setup_.peers->numbers().agent.fences.add();
  }
  // First all of them, then a word about it.
  threads_.news.is_lease_lost = true;
  tell_threads();
  net::actor_set blocked;
  std::vector<std::string> cut_short;
  for (auto id : what.owners) {
    const auto known = owners_.find(id.value);
    const auto owner =
      known != owners_.end() ? caf::actor_cast<caf::strong_actor_ptr>(known->second.who) : nullptr;
    if (!owner)
      continue;
    blocked.merge(kill_with_children(owner));
    if (auto key = setup_.lease->calls().on_killed(id.value))
      cut_short.push_back(std::move(*key));
  }
  if (fenced_)
    fail_nested_calls();
  if (!what.singletons.empty())
    send(host_, stop_singletons{what.singletons, what.reason,
                                leaving ? stop_reason::leave : stop_reason::lease_lost});
  // F1: a blocking owner cannot be killed, so it must not wait for an answer through a handle.
  const auto blocking = blocked.size();
  if (blocking > 0)
    setup_.names->refuse_requests_of(blocked);
  if (leaving && !cut_short.empty())
    log_.warn("the node leaves before a with_lock function has returned, so its work is cut short",
              {{"keys", first_lock_keys(cut_short)}, {"functions", cut_short.size()}});
  // That they end with their node's stay is what its program wants.
  const auto say = leaving && blocking == 0 ? &net::logger::info : &net::logger::warn;
  if (threads_.port) {
    (log_.*say)("the locks are lost: their holders must release them, or the process exits",
                {{"locks", what.owners.size()}, {"why", what.reason}});
    return;
  }
  (log_.*say)(blocking == 0 ? "killing lock owners and singletons"
                            : "killing lock owners and singletons; blocking actors must exit by "
                              "themselves, or the watchdog ends the process",
              {{"owners", what.owners.size()},
               {"blocking", blocking},
               {"singletons", what.singletons.size()},
               {"why", what.reason}});
}

void agent_actor::take(const session::session_up& what) {
  fenced_ = false;
  next_lease_report_.reset();
  log_.info("joined the cluster", {{"session", what.session.value}});
  setup_.progress->joined();
}

void agent_actor::take(const session::session_down& what) {
  if (what.session.valid())
    send(host_, no_starts_atom::value);
  if (node_->is_leaving())
    return;
  if (what.session.valid()) {
    log_.warn("the session is lost", {{"session", what.session.value}, {"why", what.reason}});
    next_lease_report_ = now_ + first_lease_report;
    return;
  }
  if (what.code == errc::name_taken) {
    const auto free_within = std::chrono::ceil<std::chrono::milliseconds>(what.name.wait);
    // It is asked for again and again.
    if (setup_.progress->name_taken(what.reason, free_within))
      log_.warn("another node has this node's name", {{"where", what.reason}});
    return;
  }
  log_.error("the cluster rejects this node", {{"why", what.reason}});
  // A ttl that the leader refuses gives the same error as one that a voter's hello refuses.
  const auto code = what.code == errc::conflict ? errc::wrong_cluster : errc::invalid;
  setup_.progress->refused(make_error(code, "the cluster rejects this node: " + what.reason));
}

void agent_actor::take(const session::settings_ignored& notice) {
  ignored_settings_.log(net::level::warn,
                        "a singleton runs with other settings than this node asked for; they apply "
                        "only after `paxtor singleton stop`, and `paxtor why` shows those in force",
                        {{"name", notice.name.text()}, {"ignored", notice.which}});
}

void agent_actor::take(const session::session_left& what) {
  if (what.told)
    log_.info("left the cluster");
  else
    log_.warn("left the cluster before it confirmed every release: the remaining locks are freed "
              "when the lease expires, strict locks on proof that the process has ended");
  left_ = true;
  setup_.lease->leave();
  // R8: nobody looks for singletons any more, and an actor system ends only when all who wait for
  // an answer have one.
  setup_.names->close(has_left());
  setup_.progress->left(what.told);
}

// -- inputs ---------------------------------------------------------------------------------------

void agent_actor::link_changed(time_point now, const session::hello_frame& hello, bool up) {
  if (up)
    node_->on_link_up(now, hello.node, hello.voter);
  else
    node_->on_link_down(now, hello.node);
  if (hello.node == setup_.info.id)
    return;
  log_.debug(up ? "link is up" : "link is down", {{"peer", hello.node_name}});
  if (up)
    setup_.progress->linked(hello.node_name);
  else
    setup_.progress->unlinked(hello.node_name);
}

void agent_actor::on_replaced(const std::string& why) {
  node_->on_replaced(why);
  setup_.progress->replaced(why);
  if (!why.empty())
    log_.error(why);
}

void agent_actor::on_io_stalled(bool stalled) {
  node_->on_io_stalled(stalled);
  if (!stalled) {
    setup_.progress->io_stalled({});
    log_.info("the I/O thread works again");
    return;
  }
  const auto why = "this node cannot pass on messages: its I/O thread has been blocked for "
                   + duration_text(net::io_stalls_after)
                   + ", perhaps in the inspect() of a message type; "
                   + (node_->is_silent() ? "the node gives up its lease and its singletons; " : "")
                   + "take a stack trace, and restart the process";
  setup_.progress->io_stalled(why);
  log_.error(why);
  // R8: callers on other nodes hear that their open requests will get no answer.
  send(hub_, net::cut_wires_atom::value);
}

void agent_actor::report_lost_lease(time_point now) {
  if (node_->is_leaving() || !next_lease_report_ || now < *next_lease_report_)
    return;
  next_lease_report_ = now + lease_report_every;
  log_.warn("this node has no lease and keeps trying",
            {{"why", setup_.progress->problem(setup_.info.name)}});
}

void agent_actor::voters_are(time_point now, const session::voters_now& news) {
  if (!node_->on_voters(now, news))
    return;
  std::vector<std::string> names;
  for (const auto& who : news.voters.members)
    names.push_back(who.name);
  setup_.progress->voters_are(std::move(names));
  if (setup_.voters_changed)
    setup_.voters_changed(news.voters);
}

void agent_actor::frame(time_point now, const std::string& bytes) {
  session::frame what;
  if (decode_frame(bytes, what) != session::frame_error::none
      || !std::holds_alternative<session::voter_frame>(what)
      || !node_->on_frame(now, std::get<session::voter_frame>(what)))
    ++bad_frames_;
}

void agent_actor::report_stranded_owners() {
  for (const auto& [id, holder] : net::sent_actors::take_stranded(system())) {
    const auto known = owners_.find(id);
    if (known == owners_.end() || !known->second.granted
        || std::exchange(known->second.is_stranded, true))
      continue;
    agent().set_unreachable(local_actor_id{id}, true);
    log_.warn("nobody can reach a lock owner, because its last handle was lost with a connection: "
              "to free its locks, restart the peer or this node",
              {{"actor", id}, {"peer", holder}});
  }
}

void agent_actor::owner_down(time_point now, const caf::down_msg& what) {
  const auto id = what.source.id();
  // Numbers are unique in one process only.
  const auto known = owners_.find(id);
  if (known == owners_.end() || known->second.who != what.source)
    return;
  if (known->second.granted)
    setup_.peers->numbers().agent.hold.observe(now - *known->second.granted);
  if (known->second.granted && what.reason && what.reason == caf::exit_reason::unreachable)
    if (const auto holder = net::sent_actors::lost_holder_of(system(), id))
      log_.warn("a lock owner has ended, because the node that kept its handle is gone or has lost "
                "it: keep the handle on the owner's own node",
                {{"actor", id}, {"peer", *holder}});
  if (known->second.is_stranded)
    agent().set_unreachable(local_actor_id{id}, false);
  owners_.erase(known);
  if (const auto key = setup_.lease->calls().on_ended(id))
    log_.warn("the stop has ended a with_lock function early, by making its grant invalid",
              {{"key", shortened(*key)}});
  if (owners_.empty())
    net::sent_actors::set_has_owners(system(), false);
  if (setup_.holders)
    setup_.holders->remove(id);
  observers_.erase(id);
  node_->observers().stop(id);
  node_->followers().stop(now, id);
  auto left = nested_.leave(local_actor_id{id});
  for (auto& unused : left.keys)
    agent().release_keys(now, std::move(unused), std::nullopt);
  for (const auto ended : left.owners) {
    setup_.dog->keys().remove_locks(ended);
    agent().owner_exited(now, ended, what.reason ? describe(what.reason) : std::string{});
  }
}

} // namespace paxtor::actors
