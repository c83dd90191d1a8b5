#include "libpaxtor/session/client/agent.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace paxtor::session {

namespace {

request request_for(registry::command command, std::optional<time_point> deadline) {
  if (auto* lock = std::get_if<registry::acquire>(&command)) {
    auto& keys = lock->keys;
    std::sort(keys.begin(), keys.end());
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    return acquire_request{std::move(*lock), deadline};
  }
  if (auto* name = std::get_if<registry::resolve>(&command))
    return resolve_request{std::move(name->name), std::move(name->spec), deadline};
  return command_request{std::make_shared<registry::command>(std::move(command)), deadline};
}

} // namespace

agent::agent(node_info info, lease_options options, std::vector<voter_id> voters, generator random,
             time_point now)
    : io_{now, leader_finder{std::move(voters), timing_for(options.ttl).heartbeat,
                             options.renew_every(), random, now}},
      session_{session_lease{options}},
      owners_(io_, session_),
      hosted_(io_, session_),
      table_(io_),
      names_(io_, session_, table_, options, info.idle_types),
      requests_(io_, session_, owners_, names_, table_, options.tick),
      cycle_(io_, session_, {owners_, hosted_, names_, requests_}, info, options),
      inbox_(io_, session_, {owners_, hosted_, names_, requests_}, cycle_, info.id),
      gather_for_(options.gather_for),
      busy_from_(options.busy_from) {}

void agent::begin(time_point now) {
  io_.now = std::max(io_.now, now);
  follow_promise(io_.now, false);
  cycle_.fence_if_due();
}

void agent::follow_promise(time_point now, bool waives) {
  if (waives)
    session_.lease.waive_promise(now);
  if (session_.up())
    session_.lease.follow_promise(now);
}

// -- the node's actors ----------------------------------------------------------------------------

request_id agent::submit(time_point now, registry::command command,
                         std::optional<time_point> deadline, local_actor_id asker) {
  if (auto* lock = std::get_if<registry::acquire>(&command);
      lock != nullptr && lock->level() > session_.level)
    lock->enclosing.clear();
  return admit(now, request_for(std::move(command), deadline), asker);
}

request_id agent::admit(time_point now, request asked, local_actor_id asker) {
  begin(now);
  const auto id = requests_.admit(std::move(asked), asker);
  // V1: a renewal tells whether the level has been raised.
  if (table_.is_held(id) && session_.connected())
    cycle_.ask_for_sync();
  return id;
}

void agent::level_is(time_point now, std::uint64_t level) {
  begin(now);
  cycle_.level_is(level);
}

void agent::owner_exited(time_point now, local_actor_id actor, std::string reason) {
  begin(now);
  cycle_.owner_ended(actor, std::move(reason));
}

void agent::release(time_point now, local_actor_id owner, registry::ownership kind) {
  begin(now);
  const bool is_reported = cycle_.owner_ended(owner, {});
  io_.releases.add(io_.now, owner, kind, is_reported);
}

void agent::release_keys(time_point now, unused_keys unused,
                         std::optional<registry::ownership> awaited_as) {
  begin(now);
  const auto id = unused.release;
  const bool is_reported = owners_.release_keys(std::move(unused));
  if (awaited_as)
    io_.releases.add(io_.now, id, *awaited_as, is_reported);
}

request_id agent::resolve(time_point now, term name, registry::singleton_spec spec,
                          std::optional<time_point> deadline) {
  return submit(now, registry::resolve{{}, std::move(name), std::move(spec)}, deadline);
}

bool agent::forget(time_point now, const term& name) {
  begin(now);
  return names_.forget(name);
}

void agent::suspect(time_point now, const term& name, token over) {
  begin(now);
  names_.suspect(name, over);
}

bool agent::runs_at(time_point now, const registry::location& where) {
  begin(now);
  return names_.runs_at(where);
}

void agent::started(time_point now, const term& name, token grant, local_actor_id actor,
                    bool can_wait) {
  begin(now);
  hosted_.started(name, grant, actor, can_wait);
}

void agent::start_failed(time_point now, const term& name, token grant, std::string error) {
  begin(now);
  error.resize(std::min(error.size(), registry::max_text_bytes));
  if (hosted_.ended(name, grant, registry::start_failed{{}, name, grant, std::move(error)}))
    cycle_.progress();
}

void agent::backing_off(time_point now, registry::backing_off report, duration pause) {
  begin(now);
  report.reason.resize(std::min(report.reason.size(), registry::max_text_bytes));
  if (pause >= std::chrono::seconds{1})
    hosted_.backing_off(std::move(report));
}

void agent::declined(time_point now, registry::move_declined report) {
  begin(now);
  report.reason.resize(std::min(report.reason.size(), registry::max_text_bytes));
  hosted_.declined(std::move(report));
}

void agent::singleton_exited(time_point now, const term& name, token grant, bool failed,
                             std::string reason) {
  begin(now);
  reason.resize(std::min(reason.size(), registry::max_text_bytes));
  if (hosted_.ended(name, grant,
                    registry::singleton_exited{{}, name, grant, failed, std::move(reason)}))
    cycle_.progress();
}

request_id agent::ask(time_point now, registry::query what, std::optional<time_point> deadline,
                      local_actor_id asker) {
  return admit(now, ask_request{std::move(what), deadline}, asker);
}

request_id agent::prove_end(time_point now, registry::certify_end proof,
                            std::optional<time_point> deadline, local_actor_id asker) {
  return admit(now, ask_request{std::move(proof), deadline}, asker);
}

request_id agent::change(time_point now, change_voters what, std::optional<time_point> deadline,
                         local_actor_id asker) {
  return admit(now, ask_request{std::move(what), deadline}, asker);
}

void agent::cancel(time_point now, request_id id) {
  begin(now);
  requests_.give_up(id, "cancelled");
}

void agent::cancel_all(time_point now, const std::string& why) {
  begin(now);
  requests_.give_up_all(why);
}

void agent::leave(time_point now) {
  begin(now);
  cycle_.leave();
}

// -- the cluster ----------------------------------------------------------------------------------

void agent::step(time_point now, voter_id from, const voter_message& what) {
  begin(now);
  inbox_.take(from, what);
}

void agent::link_up(time_point now, voter_id voter) {
  begin(now);
  if (io_.finder.link_up(io_.now, voter))
    inbox_.probe();
}

void agent::link_down(time_point now, voter_id voter) {
  begin(now);
  io_.commands.on_link_down(voter);
  if (io_.finder.link_down(io_.now, voter))
    inbox_.probe();
}

void agent::voters_are(time_point now, std::vector<voter_id> voters) {
  begin(now);
  if (io_.finder.voters_are(io_.now, std::move(voters)))
    inbox_.probe();
}

void agent::tick(time_point now) {
  begin(now);
  cycle_.leave_if_due();
  if (session_.at == session_phase::left)
    return;
  if (io_.hold_until && io_.now >= *io_.hold_until) {
    io_.hold_until.reset();
    io_.commands.send_again();
  }
  if (io_.finder.tick(io_.now))
    inbox_.probe();
  else
    cycle_.drive_if_due();
  if (session_.connected()
      && io_.commands.send_again_if_due(io_.now, io_.finder.quick(), io_.finder.slow(),
                                        io_.losses.lost_before()))
    io_.probe_for_losses();
  io_.releases.tick(io_.now);
  requests_.tick();
  names_.tick();
}

bool agent::gathers() {
  const auto until = gather_until_.value_or(io_.now + gather_for_);
  const bool holds = io_.now < until && session_.at == session_phase::open
                     && io_.commands.has_small_batch(busy_from_) && !requests_.has_questions();
  gather_until_ = holds ? std::optional{until} : std::nullopt;
  return holds;
}

agent_output agent::take_output() {
  requests_.release_behind_starts();
  const bool holds_commands = gathers();
  if (session_.at != session_phase::left && io_.finder.target().valid()) {
    const bool ready = session_.usable(io_.now) || session_.at == session_phase::leaving;
    if (ready && io_.finder.known() && !io_.hold_until && !holds_commands)
      requests_.flush();
    requests_.flush_questions();
  }
  return std::exchange(io_.out, {});
}

time_point agent::next_wake() const {
  auto result = time_point::max();
  if (session_.at == session_phase::left)
    return result;
  const auto at_latest = [&result](std::optional<time_point> x) {
    if (x)
      result = std::min(result, *x);
  };
  at_latest(cycle_.next_wake());
  at_latest(io_.finder.next_wake());
  at_latest(io_.hold_until);
  at_latest(gather_until_);
  at_latest(io_.releases.next_wake());
  if (session_.connected())
    at_latest(io_.commands.next_wake(io_.finder.quick()));
  at_latest(table_.next_deadline());
  at_latest(names_.next_look());
  if (!table_.asks().empty())
    at_latest(io_.now + 2 * io_.finder.quick());
  // A driver that wakes exactly then must not spin.
  return std::max(result, io_.now + std::chrono::milliseconds{1});
}

// -- how it stands --------------------------------------------------------------------------------

lease_state agent::lease() const {
  const auto guarded = cycle_.guarded();
  return {session_.lease.ends_at().value_or(time_point{}), guarded > 0, guarded};
}

std::vector<term> agent::keys_wanted_by(request_id id) {
  const auto* lock = std::get_if<acquire_request>(table_.find(id));
  return lock != nullptr ? lock->command.keys : std::vector<term>{};
}

bool agent::all_ended() const {
  return cycle_.all_ended({});
}

session_id agent::session() const {
  return session_.up() ? session_.id : session_id{};
}

bool agent::valid(time_point now) const {
  return session_.usable(std::max(now, io_.now));
}

duration agent::least_left() const {
  return session_.lease.least_left();
}

voter_id agent::leader() const {
  return io_.finder.leader();
}

std::uint64_t agent::dropped() const {
  return io_.dropped;
}

} // namespace paxtor::session
