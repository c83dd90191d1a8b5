#include "test/sim/join_side.hpp"

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>
#include <variant>

#include "test/sim/cases.hpp"
#include "test/sim/process.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

// The defaults of net::hub_options.
constexpr duration reconnect_min = 20ms;
constexpr duration reconnect_max = 1s;
constexpr duration dial_timeout = 1s;
constexpr duration ping_every = 500ms;
constexpr duration silent_after = 2s;

/// The process of a node's name or address: 3 for "n3" and for "p3:1".
process_number number_in(const std::string& text) {
  return static_cast<process_number>(std::stoul(text.substr(1)));
}

session::join_setup setup_of(const sim_context& all, process& home, const model_store* store) {
  session::join_setup setup;
  setup.self.cluster_name = "sim";
  setup.self.node = home.node().id();
  setup.self.node_name = node_name(home.number());
  setup.self.versions = session::own_versions();
  setup.self.ttl_us = static_cast<std::uint64_t>(home.leases().ttl.count());
  setup.self.newest_level = registry::newest_level;
  setup.ping_every = ping_every;
  setup.dial_timeout = dial_timeout;
  session::voter_start start;
  for (process_number i = 0; i < all.how.listed(); ++i) {
    const paxos::member entry{{}, node_name(i), address_of(i)};
    setup.self.listed.members.push_back(entry);
    if (i != home.number())
      setup.listed.push_back(entry);
    start.initial_names.push_back(entry.name);
    start.addresses[entry.name] = entry.address;
  }
  if (store == nullptr)
    return setup;
  if (home.number() < all.how.listed()) {
    setup.self.initial_voters = start.initial_names;
    if (!all.site.first_start)
      setup.founding_wait = session::founding_guard::usual_wait;
  }
  start.state = std::make_shared<const paxos::recovered>(store->read());
  start.openings = store->openings();
  start.leases = store->leases();
  setup.voter = std::move(start);
  return setup;
}

} // namespace

join_side::join_side(sim_context& all, process& home, model_store* store, generator random)
    : all_(all),
      home_(home),
      store_(store),
      random_(random),
      join_(setup_of(all, home, store), home.read_clock()) {}

void join_side::start() {
  for (process_number i = 0; i < all_.how.listed(); ++i)
    if (i != home_.number())
      calls_[i].named = true;
  if (store_ != nullptr)
    home_.node().link(store_->read().self, true);
  join_.listening(home_.read_clock(), address_of(home_.number()));
  follow();
}

void join_side::process_ended() {
  ended_ = true;
  for (const auto& wire : std::exchange(open_, {}))
    send(wire, std::nullopt);
}

void join_side::log_names(const session::voters_now& voters) {
  home_.later(0us, [this, voters] {
    join_.log_names(home_.read_clock(), voters);
    follow();
  });
}

void join_side::level_applied(std::uint64_t level) {
  home_.later(0us, [this, level] {
    join_.step(session::level_applied{level});
    follow();
  });
}

bool join_side::reaches_all_voters() const {
  return std::all_of(calls_.begin(), calls_.end(), [this](const auto& entry) {
    return !entry.second.named || is_linked(entry.first);
  });
}

void join_side::note(const std::string& text) {
  all_.note(home_.number(), home_.name() + " " + text);
}

// -- connections ----------------------------------------------------------------------------------

join_side::connection_end& join_side::near_end(connection& wire) const {
  return wire.caller.home == &home_ ? wire.caller : wire.callee;
}

join_side::connection_end& join_side::far_end(connection& wire) const {
  return wire.caller.home == &home_ ? wire.callee : wire.caller;
}

bool join_side::is_cut_from(const process& peer) const {
  return all_.net.is_cut(home_.number(), peer.number())
         || all_.net.is_cut(peer.number(), home_.number());
}

session::connection_use join_side::use_of(const connection_ptr& wire) const {
  if (const auto known = links_.find(far_end(*wire).home->number());
      known != links_.end() && known->second.by == wire)
    return session::connection_use::link;
  if (wire->callee.home == &home_)
    return session::connection_use::peers_call;
  return wire->overtaken ? session::connection_use::overtaken_call
                         : session::connection_use::open_call;
}

session::second_connection join_side::as_second(const connection& wire, const link& known) const {
  return {.peer = known.node,
          .is_own_call = wire.caller.home == &home_,
          .link_is_own_call = known.by->caller.home == &home_,
          .link_age = all_.events.now() - known.since,
          .link_silence = all_.events.now() - near_end(*known.by).last_heard};
}

void join_side::dial(process_number number) {
  auto& peer = *all_.where.processes[number];
  calls_[number].under_way = true;
  if (is_cut_from(peer) || !peer.alive()) {
    home_.later(is_cut_from(peer) ? dial_timeout : all_.how.delay_max, [this, number] {
      call_failed(number, false);
      follow();
    });
    return;
  }
  const auto wire =
    std::make_shared<connection>(connection{{&home_, home_.life()}, {&peer, peer.life()}});
  wire->caller.last_heard = all_.events.now();
  open_.push_back(wire);
  send(wire, join_.greeting());
}

void join_side::call_failed(process_number number, bool refused) {
  const auto found = calls_.find(number);
  if (found == calls_.end())
    return;
  auto& attempt = found->second;
  attempt.under_way = false;
  if (is_linked(number))
    return;
  attempt.failed = true;
  attempt.backoff =
    refused ? reconnect_max : std::clamp(attempt.backoff * 2, reconnect_min, reconnect_max);
  attempt.next_try = all_.events.now() + draw(random_, attempt.backoff / 2, attempt.backoff);
}

void join_side::send(const connection_ptr& wire, std::optional<session::frame> frame) {
  auto& target = far_end(*wire);
  target.inbox.push_back(std::move(frame));
  target.last_arrival = std::max(
    target.last_arrival, all_.events.now() + draw(random_, all_.how.delay_min, all_.how.delay_max));
  // This object may be gone by then.
  all_.events.at(target.last_arrival, [&net = all_.net, from = home_.number(), wire, &target] {
    auto& peer = *target.home;
    wire->broken = wire->broken || net.is_cut(from, peer.number());
    if (!wire->broken && peer.alive() && peer.life() == target.life)
      peer.later(0us, [&peer, wire] { peer.joining().receive(wire); });
  });
}

void join_side::receive(const connection_ptr& wire) {
  auto& end = near_end(*wire);
  auto frame = std::move(end.inbox.front());
  end.inbox.pop_front();
  if (end.closed)
    return;
  end.last_heard = all_.events.now();
  if (!frame)
    close(wire);
  else if (auto* hello = std::get_if<session::hello_frame>(&*frame))
    on_hello(wire, std::move(*hello));
  else if (const auto* formation = std::get_if<session::formation_frame>(&*frame))
    join_.step(home_.read_clock(), formation->report);
  else
    close(wire, true);
  follow();
}

void join_side::on_hello(const connection_ptr& wire, session::hello_frame hello) {
  session::drop_voter_claims(hello);
  if (join_.is_impostor(hello)) {
    close(wire);
    return;
  }
  const auto& peer = far_end(*wire);
  if (const auto known = links_.find(peer.home->number());
      known != links_.end() && known->second.by != wire) {
    // Two lives of a process are two nodes. The model has room for a link with the later one only.
    const auto linked_life = far_end(*known->second.by).life;
    if (linked_life < peer.life) {
      close(known->second.by);
    } else if (linked_life > peer.life || !join_.replaces_link(as_second(*wire, known->second))) {
      close(wire);
      return;
    }
  }
  const auto& theirs = hello.latest_voters().voters;
  claimed_ = claimed_
             || (theirs.contains(node_name(home_.number()))
                 && std::any_of(theirs.members.begin(), theirs.members.end(), [this](auto& voter) {
                      return number_in(voter.name) >= all_.how.listed();
                    }));
  const auto origin =
    wire->callee.home == &home_ ? session::hello_origin::caller : session::hello_origin::callee;
  const auto ruling = join_.judge(home_.read_clock(), hello, origin);
  if (ruling.verdict == session::hello_verdict::link)
    adopt(wire, hello);
  else
    refuse(wire, ruling.refusal);
}

void join_side::adopt(const connection_ptr& wire, const session::hello_frame& hello) {
  if (session::joining::needs_greeting(use_of(wire)))
    send(wire, join_.greeting());
  if (std::find(open_.begin(), open_.end(), wire) == open_.end())
    open_.push_back(wire);
  const auto number = far_end(*wire).home->number();
  const auto [known, is_new] =
    links_.try_emplace(number, link{wire, hello.node, hello.voter, all_.events.now()});
  if (is_new) {
    note("is linked with p" + std::to_string(number));
    if (hello.voter.valid())
      home_.node().link(hello.voter, true);
  } else if (known->second.by != wire) {
    note("keeps another connection with p" + std::to_string(number));
    close(std::exchange(known->second.by, wire));
  }
  for (const auto& other : open_)
    if (other != wire && other->callee.home->number() == number)
      other->overtaken = true;
  if (const auto found = calls_.find(number); found != calls_.end())
    found->second = {found->second.named, found->second.lasting};
  join_.linked(home_.read_clock(), hello);
}

void join_side::refuse(const connection_ptr& wire, const session::link_refusal& refusal) {
  note("refuses a link: " + refusal.why.substr(0, 100));
  if (refusal.reply)
    send(wire, refusal.reply);
  close(wire, true);
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the argument may be erased here.
void join_side::close(connection_ptr wire, bool refused) {
  near_end(*wire).closed = true;
  std::erase(open_, wire);
  send(wire, std::nullopt);
  const auto number = far_end(*wire).home->number();
  const auto known = links_.find(number);
  if (known == links_.end() || known->second.by != wire) {
    if (wire->caller.home == &home_)
      call_failed(number, refused);
    return;
  }
  const auto gone = std::move(known->second);
  links_.erase(known);
  note("has lost its link with p" + std::to_string(number));
  join_.unlinked(gone.node);
  if (gone.voter.valid())
    home_.node().link(gone.voter, false);
  if (refused)
    call_failed(number, true);
  else if (const auto found = calls_.find(number); found != calls_.end())
    found->second.next_try = all_.events.now() + draw(random_, reconnect_min / 2, reconnect_min);
}

bool join_side::has_broken_connection() const {
  return std::ranges::any_of(open_, [](const auto& wire) { return wire->broken; });
}

void join_side::close_silent() {
  for (const auto& wire : std::vector{open_}) {
    const auto& peer = far_end(*wire);
    auto& heard = near_end(*wire).last_heard;
    if (!wire->broken && !peer.closed && peer.home->alive() && peer.home->life() == peer.life
        && !peer.home->paused() && !is_cut_from(*peer.home))
      heard = all_.events.now();
    else if (all_.events.now() - heard > silent_after)
      close(wire);
  }
}

// -- driving --------------------------------------------------------------------------------------

void join_side::tick() {
  close_silent();
  std::erase_if(calls_, [this](const auto& entry) {
    return !entry.second.lasting && !entry.second.under_way && !is_linked(entry.first);
  });
  for (const auto& [number, attempt] : calls_)
    if (!attempt.under_way && !is_linked(number) && all_.events.now() >= attempt.next_try)
      dial(number);
  join_.tick(home_.read_clock());
  follow();
}

void join_side::arm() {
  auto when = all_.events.now() + ping_every;
  if (const auto due = join_.next_wake(home_.read_clock()))
    when = std::min(when, home_.clock().when(*due));
  for (const auto& [number, attempt] : calls_)
    if (!attempt.under_way && !is_linked(number))
      when = std::min(when, attempt.next_try);
  when = std::max(when, all_.events.now() + 1ms);
  if (when >= wake_at_)
    return;
  wake_at_ = when;
  home_.at(when, [this, when] {
    if (wake_at_ != when)
      return;
    wake_at_ = moment::max();
    tick();
  });
}

void join_side::follow() {
  while (!ended_) {
    std::map<std::string, session::call_state> states;
    for (const auto& [number, attempt] : calls_)
      if (attempt.named)
        states[node_name(number)] = {attempt.failed,
                                     is_linked(number) ? links_.at(number).node : node_id{}};
    join_.calls_are(std::move(states));
    const auto effects = join_.take_output(home_.read_clock());
    if (effects.empty()) {
      arm();
      return;
    }
    for (const auto& effect : effects)
      if (!ended_)
        carry_out(effect);
  }
}

void join_side::carry_out(const session::join_effect& effect) {
  const auto link_with = [this](node_id node) {
    const auto found = links_.find(all_.where.nodes.at(node));
    return found != links_.end() && found->second.node == node ? found->second.by : nullptr;
  };
  std::visit(cases{
               [this](const session::voter_order& order) { carry_out(order); },
               [this](const session::hello_changed& change) {
                 if (change.greet)
                   for (const auto& wire : open_)
                     if (use_of(wire) != session::connection_use::overtaken_call)
                       send(wire, join_.greeting());
               },
               [&](const session::refuse_link& order) {
                 if (const auto wire = link_with(order.node))
                   refuse(wire, order.refusal);
               },
               [&](const session::send_report& order) {
                 if (const auto wire = link_with(order.node))
                   send(wire, session::formation_frame{order.report});
               },
               [this](const session::call_address& order) {
                 if (const auto number = number_in(order.address); number != home_.number())
                   calls_.try_emplace(number);
               },
               [this](const session::voters_changed& change) {
                 follow_voters(change.voters.voters);
                 home_.hear_voters(change.voters);
               },
               [this](const session::cluster_known& known) {
                 if (known.as_client)
                   home_.enter(known.cluster);
               },
               [this](const session::level_served& news) {
                 note("hears that the cluster is at level " + std::to_string(news.level));
                 home_.node().use(
                   [&](session::agent& agent, time_point now) { agent.level_is(now, news.level); });
               },
               [this](const session::cluster_replaced& news) {
                 replaced_ = !news.why.empty();
                 note(replaced_ ? "says that its cluster was replaced" : "has its voters again");
                 home_.node().replaced(news.why);
               },
               [this](const session::join_blocked& news) {
                 note(news.why.empty() ? "is not blocked"
                                       : "is blocked: " + news.why.substr(0, 100));
               },
               // `retire_roles` comes with it, and is a finding.
               [](const session::became_client&) {},
               // These only inform people.
               [](const session::lists_two_clusters&) {},
               [](const session::backups_differ&) {},
               [](const session::duplicate_name&) {},
               [](const session::awaits_callers&) {},
               [](const session::join_warning&) {},
             },
             effect);
}

void join_side::follow_voters(const paxos::configuration& voters) {
  for (auto& [number, attempt] : calls_)
    attempt.lasting = !attempt.named;
  for (const auto& voter : voters.members)
    if (const auto number = number_in(voter.name); number != home_.number())
      calls_[number].named = calls_[number].lasting = true;
}

// -- the store and the roles ----------------------------------------------------------------------

void join_side::carry_out(const session::voter_order& order) {
  const auto write = [this, &order] {
    disk_.push_back(order);
    if (disk_.size() == 1)
      write_next();
  };
  std::visit(cases{
               [&](const session::store_formation& formation) {
                 check_founding(formation);
                 write();
               },
               [&](const session::store_openings&) { write(); },
               [this](const session::store_leases& next) { home_.remember_leases(next.memory); },
               [this](const session::start_roles& start) {
                 if (home_.has_old_copy())
                   all_.judge.hear(
                     wrong("old store", home_.name() + " votes with an old copy of its store"));
                 home_.enter(start.cluster);
                 home_.start_voter(*start.state, start.founders);
                 home_.hear_voters({{}, start.founders});
               },
               [this](const session::retire_roles&) {
                 all_.judge.hear(wrong("formation", "a cluster counts on the store of "
                                                      + home_.name() + ", which never pledged"));
               },
               [this](const session::reject_store& reject) {
                 const auto* cluster = home_.cluster_of_store();
                 if (reject.second_cluster ? cluster == nullptr || !cluster->second
                                           : !home_.has_old_copy())
                   all_.judge.hear(wrong("sound store", home_.name() + " stops: " + reject.why));
                 ++all_.counts.stores_rejected;
                 note("stops: " + reject.why.substr(0, 100));
                 // The operator moves the directory away, and no longer claims a first start.
                 all_.site.first_start = all_.site.first_start && !reject.second_cluster;
                 home_.lose_disk();
               },
               [](const session::admission_status&) {},
             },
             order.action);
}

void join_side::check_founding(const session::store_formation& order) {
  for (const auto& write : order.writes)
    for (const auto& operation : write.ops)
      if (const auto* formation = std::get_if<paxos::write_formation>(&operation);
          formation != nullptr && formation->formed && claimed_
          && all_.clusters.find(formation->cluster) == nullptr)
        all_.judge.hear(wrong("one cluster", home_.name() + " founds a cluster although an older "
                                               + "one that counts on it has called"));
}

void join_side::write_next() {
  if (const auto* formation = std::get_if<session::store_formation>(&disk_.front().action)) {
    for (const auto& write : formation->writes)
      store_->append(write);
    store_->begin_sync(std::numeric_limits<std::size_t>::max());
  }
  home_.later(home_.write_time(random_), [this] { finish_write(); });
}

void join_side::finish_write() {
  if (home_.crash_if_disk_fails())
    return;
  if (const auto* openings = std::get_if<session::store_openings>(&disk_.front().action)) {
    store_->remember(openings->known);
    join_.step(session::openings_stored{openings->known});
  } else {
    join_.step(session::formation_stored{store_->complete_sync()});
  }
  disk_.pop_front();
  if (!disk_.empty())
    write_next();
  follow();
}

} // namespace paxtor::sim
