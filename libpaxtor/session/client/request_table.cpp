#include "libpaxtor/session/client/request_table.hpp"

#include <memory>

#include "libpaxtor/base/check.hpp"
#include "libpaxtor/paxos/visit.hpp"

namespace paxtor::session {

namespace {

/// The owner and the key, if it is a command that overwrites one.
std::optional<std::pair<local_actor_id, term>> writer_of(const request& asked) {
  const auto* other = std::get_if<command_request>(&asked);
  const auto* key = other != nullptr ? registry::overwritten_key(*other->command) : nullptr;
  if (key == nullptr)
    return std::nullopt;
  return std::pair{registry::owning_actor(*other->command), *key};
}

/// The second of all pairs that begin with `first`.
template <class T>
std::set<request_id> all_with(const std::set<std::pair<T, request_id>>& pairs, const T& first) {
  std::set<request_id> result;
  for (auto i = pairs.lower_bound({first, request_id{}}); i != pairs.end() && i->first == first;
       ++i)
    result.insert(result.end(), i->second);
  return result;
}

} // namespace

std::optional<local_actor_id> actor_of(const request& what) {
  if (const auto* lock = std::get_if<acquire_request>(&what))
    return lock->command.actor;
  if (const auto* other = std::get_if<command_request>(&what))
    if (const auto actor = registry::owning_actor(*other->command); actor.valid())
      return actor;
  return std::nullopt;
}

std::optional<time_point> deadline_of(const request& what) {
  return std::visit(paxos::overloaded{
                      [](const acquire_request& x) {
                        return x.withdrawing ? std::optional{x.give_up} : x.deadline;
                      },
                      [](const auto& x) { return x.deadline; },
                    },
                    what);
}

std::uint64_t level_needed(const request& asked) {
  return std::visit(paxos::overloaded{
                      [](const acquire_request& x) { return registry::level_of(x.command); },
                      [](const command_request& x) { return registry::level_needed(*x.command); },
                      [](const resolve_request& x) {
                        return registry::level_needed(registry::resolve{{}, x.name, x.spec});
                      },
                      [](const ask_request& x) {
                        const auto* question = std::get_if<registry::query>(&x.what);
                        return question != nullptr ? registry::level_needed(*question) : 0;
                      },
                    },
                    asked);
}

const request& request_table::add(request_id id, request what, local_actor_id asker) {
  if (const auto deadline = deadline_of(what))
    deadlines_.insert({*deadline, id});
  if (const auto actor = actor_of(what))
    of_actors_.insert({*actor, id});
  if (const auto writer = writer_of(what))
    latest_writes_[*writer] = id;
  if (std::holds_alternative<ask_request>(what))
    asks_.insert(id);
  return all_.emplace_hint(all_.end(), id, entry{std::move(what), asker})->second.asked;
}

request* request_table::find(request_id id) {
  const auto i = all_.find(id);
  return i != all_.end() ? &i->second.asked : nullptr;
}

std::vector<request_id> request_table::ids() const {
  std::vector<request_id> result;
  for (const auto& [id, what] : all_)
    result.push_back(id);
  return result;
}

bool request_table::is_awaited(const term& name) const {
  const auto first = of_names_.lower_bound({name, request_id{}});
  return first != of_names_.end() && first->first == name;
}

void request_table::complete(request_id id, completion what) {
  const auto done = all_.extract(id);
  PAXTOR_CHECK("I20", !done.empty());
  const auto& was = done.mapped().asked;
  if (const auto deadline = deadline_of(was))
    deadlines_.erase({*deadline, id});
  if (const auto actor = actor_of(was))
    of_actors_.erase({*actor, id});
  if (const auto writer = writer_of(was))
    if (const auto latest = latest_writes_.find(*writer);
        latest != latest_writes_.end() && latest->second == id)
      latest_writes_.erase(latest);
  if (const auto* lock = std::get_if<acquire_request>(&was))
    queued_.erase(lock->queued_as);
  if (const auto* name = std::get_if<resolve_request>(&was))
    of_names_.erase({name->name, id});
  asks_.erase(id);
  held_.erase(id);
  io_.tell(std::move(what));
}

void request_table::fail(request_id id, errc code, std::string detail) {
  complete(id, failed{id, code, std::move(detail)});
}

void request_table::reply(request_id id, std::optional<registry::report> result) {
  if (result)
    complete(id, replied{id, std::make_shared<registry::report>(std::move(*result))});
  else // A command has been carried out all the same.
    fail(id, asks_.contains(id) ? errc::invalid : errc::outcome_unknown,
         "the cluster sent an unexpected reply: do all nodes run the same version?");
}

std::set<request_id> request_table::of_actor(local_actor_id actor) const {
  return all_with(of_actors_, actor);
}

bool request_table::is_superseded(request_id id) const {
  const auto writer = writer_of(all_.at(id).asked);
  if (!writer)
    return false;
  const auto latest = latest_writes_.find(*writer);
  return latest == latest_writes_.end() || latest->second != id;
}

std::vector<request_id> request_table::asked_by(const std::set<local_actor_id>& askers) const {
  std::vector<request_id> result;
  for (const auto& [id, open] : all_)
    if (askers.contains(open.asker))
      result.push_back(id);
  return result;
}

std::set<request_id> request_table::of_name(const term& name) const {
  return all_with(of_names_, name);
}

std::vector<request_id> request_table::take_held(std::uint64_t renewal) {
  std::vector<request_id> result;
  // Renewals are numbered in order, so a later request never waits for an earlier renewal.
  while (!held_.empty() && held_.begin()->second < renewal)
    result.push_back(held_.extract(held_.begin()).key());
  return result;
}

void request_table::queued(request_id id, seq number) {
  std::get<acquire_request>(all_.at(id).asked).queued_as = number;
  queued_[number] = id;
}

request_id request_table::queued_as(seq number) const {
  const auto i = queued_.find(number);
  return i != queued_.end() ? i->second : request_id{};
}

void request_table::unqueue_all() {
  queued_.clear();
  for (auto& [id, open] : all_)
    if (auto* lock = std::get_if<acquire_request>(&open.asked))
      lock->queued_as = {};
}

void request_table::withdraw(request_id id, time_point give_up, std::string why) {
  auto& lock = std::get<acquire_request>(all_.at(id).asked);
  if (lock.deadline)
    deadlines_.erase({*lock.deadline, id});
  lock.withdrawing = true;
  lock.why = std::move(why);
  lock.give_up = give_up;
  deadlines_.insert({give_up, id});
}

request_id request_table::take_due() {
  if (deadlines_.empty() || deadlines_.begin()->first > io_.now)
    return {};
  return deadlines_.extract(deadlines_.begin()).value().second;
}

std::optional<time_point> request_table::next_deadline() const {
  if (deadlines_.empty())
    return std::nullopt;
  return deadlines_.begin()->first;
}

} // namespace paxtor::session
