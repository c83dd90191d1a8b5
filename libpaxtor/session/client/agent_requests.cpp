#include "libpaxtor/session/client/agent_requests.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/paxos/visit.hpp"
#include "libpaxtor/registry/replies.hpp"

namespace paxtor::session {

namespace {

constexpr const char* asker_is_stopped = "the node lost its session, and its owners are stopped";

/// Questions are checked by the registry, which answers them with an error text.
bool well_formed(const ask_request& x, std::string& why) {
  const auto* proof = std::get_if<registry::certify_end>(&x.what);
  return proof == nullptr || registry::validate(*proof, why);
}

bool is_valid_in_a_session(registry::command& command, std::string& why) {
  auto* from = registry::origin_of(command);
  PAXTOR_CHECK("I20", from != nullptr);
  // Any valid one, as it has none of its own yet.
  const auto own = std::exchange(*from, {session_id{1}, seq{1}, seq{1}});
  const bool is_valid = registry::validate(command, why);
  *from = own;
  return is_valid;
}

bool well_formed(const resolve_request& x, std::string& why) {
  registry::command command = registry::resolve{{}, x.name, x.spec};
  return is_valid_in_a_session(command, why);
}

bool well_formed(const acquire_request& x, std::string& why) {
  registry::command command = x.command;
  return is_valid_in_a_session(command, why);
}

/// Checks the command in place: a save would be copied with all its parts.
bool well_formed(command_request& x, std::string& why) {
  return is_valid_in_a_session(*x.command, why);
}

/// Whether the command that serves this request has been sent in this session, and is not answered.
bool is_sent(const command_queue& commands, request_id id) {
  const auto number = commands.number_of(id);
  const auto* item = number ? commands.find(*number) : nullptr;
  return item != nullptr && item->ever_sent;
}

/// The report in `encoded`, if it is what the question wants: a peer may say anything.
std::optional<registry::report> reply_to(const ask_request& asked, const std::string& encoded) {
  registry::report result;
  if (!registry::decode(encoded, result))
    return std::nullopt;
  const auto* query = std::get_if<registry::query>(&asked.what);
  const bool fits = query != nullptr ? registry::is_answer_to(*query, result)
                                     : std::holds_alternative<change_voters>(asked.what)
                                         && std::holds_alternative<voter_set>(result);
  return fits ? std::optional{std::move(result)} : std::nullopt;
}

/// Questions about nodes and owners are left out: operators need them most when a node is cut off.
bool reads_stored_data(const registry::query& question) {
  return std::holds_alternative<registry::query_get>(question)
         || std::holds_alternative<registry::query_entries>(question)
         || std::holds_alternative<registry::query_buckets>(question)
         || std::holds_alternative<registry::query_state>(question)
         || std::holds_alternative<registry::query_states>(question)
         || std::holds_alternative<registry::query_changes>(question);
}

/// Null unless it is an operator's order for a singleton.
const registry::control* order_in(const request& asked) {
  const auto* other = std::get_if<command_request>(&asked);
  return other != nullptr ? std::get_if<registry::control>(other->command.get()) : nullptr;
}

/// Null unless it is a put with an owner.
const registry::put* owned_put_in(const request& asked) {
  const auto* other = std::get_if<command_request>(&asked);
  const auto* put = other != nullptr ? std::get_if<registry::put>(other->command.get()) : nullptr;
  return put != nullptr && put->owner ? put : nullptr;
}

} // namespace

agent_requests::agent_requests(agent_io& io, const session_state& session, session_owners& owners,
                               used_names& names, request_table& table, duration tick)
    : io_(io), session_(session), owners_(owners), names_(names), table_(table), tick_(tick) {}

// -- in and out -----------------------------------------------------------------------------------

request_id agent_requests::admit(request what, local_actor_id asker) {
  const auto id = table_.next_id();
  const auto refuse = [&](errc code, std::string detail) {
    io_.tell(completion{failed{id, code, std::move(detail)}});
    return id;
  };
  if (session_.leave_by || session_.at == session_phase::left)
    return refuse(errc::not_joined, "this node is leaving the cluster, or has left it");
  if (stopped_.contains(asker))
    return refuse(errc::ownership_lost, asker_is_stopped);
  if (!has_room())
    return refuse(errc::overloaded, "too many requests are pending on this node: try again later");
  std::string why;
  if (!std::visit([&](auto& x) { return well_formed(x, why); }, what))
    return refuse(errc::invalid, why);
  if (const auto deadline = deadline_of(what); deadline && *deadline <= io_.now)
    return refuse(errc::timed_out, "the deadline had passed before the request was made");
  if (const auto* lock = std::get_if<acquire_request>(&what))
    if (auto lost = owners_.why_not(lock->command.actor))
      return refuse(errc::ownership_lost, std::move(*lost));
  if (const auto* name = std::get_if<resolve_request>(&what);
      name != nullptr && names_.size() >= used_names::max_names && !names_.has(name->name))
    return refuse(errc::overloaded, "too many names are in use on this node");
  release_behind_starts(); // A new request must not overtake one that waits no longer.
  const auto& added = table_.add(id, std::move(what), asker);
  // An operator's orders keep their order.
  if (waits_for_start(added, io_.now) || (order_in(added) != nullptr && !behind_starts_.empty()))
    behind_starts_.emplace(id, io_.now);
  else
    queue(id, added);
  return id;
}

bool agent_requests::waits_for_start(const request& asked, time_point asked_at) const {
  if (const auto* order = order_in(asked))
    return order->action == registry::control_action::move
           && names_.is_ahead_of_log(&order->name, asked_at);
  const auto* ask = std::get_if<ask_request>(&asked);
  const auto* query = ask != nullptr ? std::get_if<registry::query>(&ask->what) : nullptr;
  if (const auto* why = std::get_if<registry::query_why>(query))
    return names_.is_ahead_of_log(&why->key, asked_at);
  if (const auto* history = std::get_if<registry::query_history>(query))
    return names_.is_ahead_of_log(&history->key, asked_at);
  return std::get_if<registry::query_names>(query) != nullptr
         && names_.is_ahead_of_log(nullptr, asked_at);
}

void agent_requests::release_behind_starts() {
  while (!behind_starts_.empty()) {
    const auto [id, asked_at] = *behind_starts_.begin();
    const auto* asked = table_.find(id);
    // They leave in their order, so that a turn does not look at all of them.
    if (asked != nullptr && waits_for_start(*asked, asked_at))
      return;
    behind_starts_.erase(id);
    if (asked != nullptr)
      queue(id, *asked);
  }
}

void agent_requests::queue(request_id id, const request& what) {
  if (level_needed(what) > session_.level && !canary("SENT_ABOVE_LEVEL")) {
    // V1. The level may have been raised a moment ago, so only a later renewal can refuse it.
    table_.hold_for_level(id, session_.lease.last_renewal());
  } else if (const auto blocker = blocker_of(what); blocker.valid()) {
    behind_agent_[blocker].push_back(id);
  } else if (const auto* name = std::get_if<resolve_request>(&what)) {
    table_.await_name(id, name->name);
    names_.resolve(*name);
  } else if (const auto* lock = std::get_if<acquire_request>(&what)) {
    auto command = lock->command;
    for (auto& outer : command.enclosing)
      if (!outer.session.valid())
        outer.session = owners_.outlived_by(outer.actor);
    io_.commands.push(std::move(command), id);
  } else if (const auto* other = std::get_if<command_request>(&what)) {
    if (const auto* put = owned_put_in(what))
      entries_.claim(*put);
    io_.commands.push(other->command, id);
  } else {
    to_ask_.insert(id);
  }
}

local_actor_id agent_requests::blocker_of(const request& asked) const {
  const auto actor = actor_of(asked);
  if (!actor)
    return {};
  if (giving_back_.contains(*actor) && !canary("LOCK_OVERTAKES_GIVE_BACK"))
    return *actor;
  const auto* put = owned_put_in(asked);
  if (put == nullptr)
    return {};
  return entries_.is_restoring(*actor) ? *actor : entries_.predecessor_of(*put);
}

void agent_requests::release_behind_agent(local_actor_id actor) {
  if (const auto waiting = behind_agent_.extract(actor))
    for (const auto id : waiting.mapped())
      if (const auto* asked = table_.find(id))
        queue(id, *asked);
}

void agent_requests::heard_level(std::uint64_t renewal) {
  for (const auto id : table_.take_held(renewal)) {
    const auto& asked = *table_.find(id);
    if (const auto needed = level_needed(asked); needed > session_.level)
      table_.fail(id, errc::invalid, registry::describe_low_level(needed, session_.level));
    else
      queue(id, asked);
  }
}

void agent_requests::grant(request_id id, token with, std::vector<std::uint32_t> slots) {
  auto& what = std::get<acquire_request>(*table_.find(id)).command;
  // I18: checked when each message is decoded, and here.
  PAXTOR_CHECK("I18", session_.usable(io_.now));
  owners_.granted(what.actor, with, what.kind);
  table_.complete(
    id, session::granted{id, what.actor, with, std::move(what.keys), what.kind, std::move(slots)});
}

void agent_requests::owner_ended(local_actor_id actor, bool is_reported) {
  // R1: never sent (again); a copy on its way finds its owner ended.
  for (const auto id : table_.of_actor(actor))
    abandon(id, errc::ownership_lost, "the actor has ended");
  entries_.on_owner_ended(actor);
  if (!is_reported)
    entries_.on_end_logged(actor);
  release_behind_agent(actor);
}

bool agent_requests::perhaps_done(request_id id) const {
  const auto* request = std::get_if<command_request>(table_.find(id));
  if (request == nullptr)
    return false;
  const bool earlier = request->sent_before && !canary("NEW_SESSION_FORGETS_SENT");
  return earlier || (is_sent(io_.commands, id) && !canary("SENT_COMMAND_IS_REFUSED"));
}

void agent_requests::abandon(request_id id, errc code, std::string detail) {
  const bool unknown = perhaps_done(id);
  io_.commands.drop(id);
  to_ask_.erase(id);
  lost_.erase(id);
  table_.fail(id, unknown ? errc::outcome_unknown : code, std::move(detail));
}

void agent_requests::fail_all(errc code, const std::string& detail) {
  for (const auto id : table_.ids())
    abandon(id, code, detail);
  to_ask_.clear();
}

void agent_requests::stop(const fence& order) {
  if (canary("STOPPED_ACTORS_WAIT"))
    return;
  stopped_.insert(order.owners.begin(), order.owners.end());
  stopped_.insert(order.singletons.begin(), order.singletons.end());
  for (const auto id : table_.asked_by(stopped_)) {
    // The end of the session undoes an acquire, but no other command.
    if (perhaps_done(id))
      unsettled_.insert(id);
    abandon(id, errc::ownership_lost, asker_is_stopped);
  }
}

void agent_requests::session_over() {
  stopped_.clear();
  if (!std::exchange(unsettled_, {}).empty())
    ask_unsent();
}

void agent_requests::session_lost() {
  std::set<request_id> sent;
  for (auto& x : io_.commands.start_over()) {
    if (x.ever_sent)
      sent.insert(x.request);
    // F5: proof of an end is told even if its session is over by then: it may have held strictly.
    if (std::holds_alternative<registry::owner_exited>(*x.what))
      io_.commands.push(std::move(x.what));
  }
  for (const auto id : table_.ids()) {
    const auto* lock = std::get_if<acquire_request>(table_.find(id));
    if (lock == nullptr || lock->command.kind != registry::ownership::strict
        || (!sent.contains(id) && !lock->queued_as.valid()))
      continue;
    if (const auto outlived = owners_.outlived_by(lock->command.actor);
        outlived.valid() && !canary("LOST_STRICT_ACQUIRE_FAILS"))
      lost_.add(id, outlived);
  }
  table_.unqueue_all();
  behind_starts_.clear();
  giving_back_.clear();
  behind_agent_.clear();
  if (!session_.leave_by)
    entries_.restore_all();
  for (const auto id : table_.ids()) {
    if (table_.is_held(id) || lost_.contains(id))
      continue;
    auto& what = *table_.find(id);
    if (const auto* lock = std::get_if<acquire_request>(&what)) {
      if (auto why = owners_.why_not(lock->command.actor)) {
        table_.fail(id, errc::ownership_lost, std::move(*why));
        continue;
      }
      if (lock->withdrawing) {
        table_.fail(id, errc::timed_out, lock->why); // The session's end has withdrawn it.
        continue;
      }
    } else if (auto* other = std::get_if<command_request>(&what)) {
      other->sent_before = other->sent_before || sent.count(id) != 0;
      // C1: in the next session it would replace its holder's later save, which may be answered.
      const bool outdated = table_.is_superseded(id) && !canary("OLD_SAVE_SENT_AGAIN");
      if (other->sent_before && (outdated || !registry::is_repeatable(*other->command))) {
        unsettled_.insert(id);
        table_.fail(id, errc::outcome_unknown, "the session ended before the answer");
        continue;
      }
    }
    queue(id, what);
  }
}

// -- deadlines ------------------------------------------------------------------------------------

void agent_requests::tick() {
  for (auto id = table_.take_due(); id.valid(); id = table_.take_due())
    give_up(id, "the deadline passed");
  if (io_.now < look_again_at_)
    return;
  look_again_at_ = io_.now + io_.finder.quick();
  for (const auto id : table_.asks()) {
    const auto& asked = question(id);
    if (!rule_.due(io_.now, asked.sent_at, asked.tries, io_.finder.quick(), io_.finder.slow()))
      continue;
    // F8: the answer to a query may be bulk data that is still on its way.
    if (std::holds_alternative<registry::query>(asked.what) && asked.tries > 0
        && session_.connected() && asked.sent_at >= io_.losses.lost_before()
        && !canary("QUERIES_REPEATED_BY_TIME"))
      io_.probe_for_losses();
    else
      to_ask_.insert(id);
  }
}

void agent_requests::give_up(request_id id, std::string why) {
  auto* what = table_.find(id);
  if (what == nullptr || lost_.contains(id))
    return; // It has its outcome, or only the cluster can tell which.
  if (std::holds_alternative<resolve_request>(*what)
      || std::holds_alternative<ask_request>(*what)) {
    to_ask_.erase(id);
    table_.fail(id, errc::timed_out, std::move(why));
    return;
  }
  const bool sent = is_sent(io_.commands, id);
  auto* lock = std::get_if<acquire_request>(what);
  if (lock == nullptr) {
    const auto code = perhaps_done(id) ? errc::outcome_unknown : errc::timed_out;
    const bool lost_session_may_be_open =
      session_.at == session_phase::fenced || session_.at == session_phase::closing;
    if (code == errc::outcome_unknown && (sent || lost_session_may_be_open))
      unsettled_.insert(id);
    if (!sent)
      io_.commands.drop(id);
    // A command that was sent stays on its way; nobody hears how it ends.
    table_.fail(id, code, std::move(why));
    return;
  }
  if (lock->withdrawing) {
    // A second cancel comes to nothing; the clock ends the patience.
    if (io_.now >= lock->give_up)
      give_back(lock->command.actor);
    return;
  }
  if (!sent && !lock->queued_as.valid()) {
    io_.commands.drop(id);
    table_.fail(id, errc::timed_out, std::move(why));
    return;
  }
  table_.withdraw(id, io_.now + withdraw_patience, std::move(why));
  withdraw_if_queued(id, *lock);
}

void agent_requests::give_up_all(const std::string& why) {
  lost_.give_up_all(why);
  for (const auto id : table_.ids())
    give_up(id, why);
}

void agent_requests::withdraw_if_queued(request_id id, acquire_request& what) {
  // Only after the acquire's own answer: until then nothing tells whether there is a wait to end.
  if (!what.withdrawing || what.withdraw_sent || !what.queued_as.valid())
    return;
  what.withdraw_sent = true;
  io_.commands.push(registry::withdraw{{}, what.command.actor, what.queued_as}, id);
}

void agent_requests::give_back(local_actor_id actor) {
  const auto open = table_.of_actor(actor);
  const auto is_withdrawn = [this](request_id id) {
    const auto* lock = std::get_if<acquire_request>(table_.find(id));
    return lock != nullptr && lock->withdrawing;
  };
  if (owners_.may_own(actor) || !std::ranges::all_of(open, is_withdrawn))
    return;
  for (const auto id : open)
    abandon(id, errc::timed_out,
            std::get<acquire_request>(*table_.find(id)).why + ", and the cluster has not answered");
  if (canary("FAILED_LOCK_IS_KEPT"))
    return;
  owners_.disown(actor);
  giving_back_.insert(actor);
}

// -- answers --------------------------------------------------------------------------------------

void agent_requests::answered(request_id id, const registry::acquire&,
                              const registry::answer& what) {
  auto* asked = table_.find(id);
  if (asked == nullptr)
    return; // The grant has overtaken this answer.
  auto& lock = std::get<acquire_request>(*asked);
  if (what.code == registry::status::granted) {
    grant(id, what.grant, what.slots);
  } else if (what.code == registry::status::queued) {
    table_.queued(id, what.number);
    withdraw_if_queued(id, lock);
  } else if (what.code == registry::status::not_owner && !lock.withdrawing) {
    // R1: the registry still remembers a `give_back` as the actor's end. The actor lives, or
    // owner_ended had failed the request.
    queue(id, *asked);
  } else if (what.code == registry::status::withdrawn || what.code == registry::status::not_owner) {
    const auto why = lock.withdrawing ? lock.why : "the wait was withdrawn";
    table_.complete(id, failed{id, errc::timed_out, why, {}, true});
  } else if (what.code == registry::status::deadlock) {
    table_.complete(id,
                    failed{id, errc::deadlock, what.detail, registry::decode_cycle(what.detail)});
  } else {
    table_.fail(id, registry::errc_of(what.code), what.detail);
  }
}

void agent_requests::answered(request_id id, const registry::withdraw&,
                              const registry::answer& what) {
  const auto* asked = table_.find(id);
  if (asked == nullptr)
    return; // The grant was told already, or the patience had ended.
  if (what.code == registry::status::granted)
    grant(id, what.grant, what.slots);
  else
    table_.complete(id,
                    failed{id, errc::timed_out, std::get<acquire_request>(*asked).why, {}, true});
}

void agent_requests::answered(request_id id, const registry::command& was,
                              const registry::answer& what) {
  if (unsettled_.erase(id) != 0)
    ask_unsent();
  if (const auto* exit = std::get_if<registry::owner_exited>(&was)) {
    io_.releases.on_decided(exit->actor);
    if (exit->owner_session == session_.id) {
      giving_back_.erase(exit->actor);
      entries_.on_end_logged(exit->actor);
      release_behind_agent(exit->actor);
    }
  } else if (const auto* put = std::get_if<registry::put>(&was)) {
    // A put that has timed out is still answered, perhaps after its owner's end.
    if (const auto owner = put->owning_actor(); owners_.is_known(owner)) {
      entries_.on_put(id, *put, what);
      if (!entries_.is_restoring(owner))
        release_behind_agent(owner);
    }
  } else if (const auto* erase = std::get_if<registry::erase_entry>(&was)) {
    entries_.on_erase(*erase, what);
  }
  const auto* asked = table_.find(id);
  if (asked == nullptr)
    return; // It has its outcome, or it was a report that nobody waits for.
  if (const auto* put = std::get_if<registry::put>(&was); put && entries_.seems_to_win(*put, what))
    table_.fail(id, errc::conflict,
                "the entry has this value, but is not this actor's, as after a restart whose "
                "earlier owner has not expired yet: put it again when it is gone");
  else if (what.code == registry::status::ok)
    table_.reply(id, registry::reply_of(was, what));
  else if (registry::must_send_again(was, what))
    queue(id, *asked); // Its owner lives: else owner_ended had failed the request.
  else if (perhaps_done(id))
    table_.fail(id, errc::outcome_unknown,
                "the session ended before the answer, and a second try was refused: "
                  + what.detail);
  else
    table_.fail(id, registry::errc_of(what.code), what.detail);
}

void agent_requests::granted(const registry::lock_granted& what) {
  // By the number of its acquire, whether or not its `queued` has arrived.
  auto id = table_.queued_as(what.of);
  if (const auto* item = io_.commands.find(what.of); !id.valid() && item != nullptr)
    id = item->request;
  const auto* asked = table_.find(id);
  if (asked != nullptr && std::holds_alternative<acquire_request>(*asked))
    grant(id, what.grant, what.slots);
  // Else it was told already, or its owner has ended and its report is on its way.
}

// -- commands -------------------------------------------------------------------------------------

bool agent_requests::first_sent(const command_queue::item& one) {
  if (const auto* lock = std::get_if<registry::acquire>(one.what.get())) {
    const bool first = owners_.sent(lock->actor, lock->kind);
    if (lock->delay_ms != 0 && !canary("LEAVE_DELAYS_ENDED_OWNERS"))
      owners_.note_delay();
    const auto* asked = table_.find(one.request);
    if (!first || asked == nullptr)
      return false;
    // It has time if it is answered in time though it rests.
    const auto& deadline = std::get<acquire_request>(*asked).deadline;
    return lock->mode == registry::acquire_mode::wait
           && (!deadline || *deadline - io_.now >= 4 * tick_);
  }
  if (const auto owner = registry::owning_actor(*one.what); owner.valid())
    owners_.sent(owner, std::nullopt);
  return false;
}

void agent_requests::flush() {
  lost_.send_queries();
  const submit blank{{}, {}, io_.releases.wants_receipt(), io_.releases.is_urgent()};
  auto batch = blank;
  std::size_t bytes = 0;
  for (auto& [command, patient] : io_.commands.take(
         io_.now, session_.id, [this](const auto& one) { return first_sent(one); },
         io_.finder.target())) {
    if (!batch.commands.empty() && bytes + command.size() > max_submit_bytes) {
      io_.send(std::exchange(batch, blank));
      bytes = 0;
    }
    bytes += command.size();
    if (patient)
      batch.patient.push_back(static_cast<std::uint32_t>(batch.commands.size()));
    batch.commands.push_back(std::move(command));
  }
  if (batch.commands.empty())
    return;
  io_.send(std::move(batch));
  io_.finder.sent(io_.now);
}

// -- what needs no session ------------------------------------------------------------------------

ask_request& agent_requests::question(request_id id) {
  return std::get<ask_request>(*table_.find(id));
}

void agent_requests::answered(const read_answer& what) {
  const request_id id{what.id};
  // I18: no grant is told without a lease.
  if (lost_.contains(id) && session_.usable(io_.now)) {
    lost_.on_answer(what);
    return;
  }
  if (table_.asks().count(id) == 0) {
    ++io_.dropped;
    return;
  }
  rule_.answered(io_.now, question(id).sent_at);
  if (what.forbidden.empty())
    table_.reply(id, reply_to(question(id), what.what));
  else
    table_.fail(id, errc::forbidden, what.forbidden);
}

void agent_requests::answered(const certified& what) {
  std::vector<request_id> ours;
  for (const auto id : table_.asks()) {
    const auto* proof = std::get_if<registry::certify_end>(&question(id).what);
    if (proof != nullptr && proof->node == what.node && proof->session == what.session)
      ours.push_back(id);
  }
  if (ours.empty())
    ++io_.dropped;
  for (const auto id : ours) {
    if (what.problem.empty())
      table_.reply(id, release_report{what.closed, {}});
    else
      table_.fail(id, what.forbidden ? errc::forbidden : errc::invalid, what.problem);
  }
}

void agent_requests::ask_again() {
  to_ask_ = table_.asks();
}

bool agent_requests::waits_for_unsettled(request_id id) {
  // Only for earlier requests, so that a stream of timeouts does not starve a read.
  if (unsettled_.empty() || id < *unsettled_.begin() || canary("READ_OVERTAKES_UNKNOWN"))
    return false;
  const auto* query = std::get_if<registry::query>(&question(id).what);
  return query != nullptr && reads_stored_data(*query);
}

void agent_requests::ask_unsent() {
  for (const auto id : table_.asks())
    if (question(id).tries == 0)
      to_ask_.insert(id);
}

void agent_requests::flush_questions() {
  while (!io_.hold_until && !to_ask_.empty()) {
    const auto id = to_ask_.extract(to_ask_.begin()).value();
    if (table_.asks().count(id) == 0 || table_.is_held(id) || waits_for_unsettled(id)
        || behind_starts_.contains(id))
      continue;
    auto& asked = question(id);
    asked.sent_at = io_.now;
    ++asked.tries;
    std::visit(paxos::overloaded{
                 [&](const registry::query& x) {
                   io_.send(read{id.value, x});
                 },
                 [&](const registry::certify_end& x) { io_.send(certify{x}); },
                 [&](change_voters& x) {
                   x.id = id.value;
                   io_.send(x);
                 },
               },
               asked.what);
    io_.finder.sent(io_.now);
    // Who does not lead says so, however many are asked. The others have their turn when a leader
    // is found.
    if (!io_.finder.known())
      to_ask_.clear();
  }
}

} // namespace paxtor::session
