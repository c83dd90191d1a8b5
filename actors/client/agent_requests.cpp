#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <paxtor/document.hpp>
#include <paxtor/error.hpp>

#include "actors/client/agent_actor.hpp"
#include "actors/client/backup_request.hpp"
#include "actors/common/answers.hpp"
#include "actors/singleton/host_actor.hpp"
#include "actors/singleton/specs.hpp"
#include "libpaxtor/base/json.hpp"
#include "net/caf/arguments.hpp"
#include "net/caf/version.hpp"
#include "net/links/hub.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::actors {

namespace {

/// Zero, or less: a request that waits for nobody. It still has its way to go.
bool must_not_wait(const std::optional<std::chrono::milliseconds>& after) {
  return after && after->count() <= 0;
}

std::optional<time_point> deadline_at(time_point now,
                                      const std::optional<std::chrono::milliseconds>& after) {
  // A year is for ever; more would overflow somewhere.
  constexpr std::chrono::milliseconds longest = std::chrono::hours{24 * 365};
  // How long an answer may take that nothing has to happen for.
  constexpr std::chrono::milliseconds at_once{500};
  if (!after)
    return std::nullopt;
  return now + (must_not_wait(after) ? at_once : std::min(*after, longest));
}

caf::error invalid(std::string text) {
  return make_error(errc::invalid, std::move(text));
}

/// As query_history has it.
std::uint64_t since_of(const std::optional<wall_time>& when) {
  const auto ms = when ? when->time_since_epoch().count() : 0;
  return ms > 0 ? static_cast<std::uint64_t>(ms) : 0;
}

void deliver_value(caf::response_promise& whom, const std::string& value) {
  auto answer = document_for(value);
  if (answer)
    whom.deliver(std::move(*answer));
  else
    whom.deliver(std::move(answer.error()));
}

} // namespace

caf::message_handler agent_actor::requests() {
  // A request is an input, too: the method answers it.
  const auto by = [this]<class Request>(
                    caf::result<caf::message> (agent_actor::*answer)(time_point, const Request&)) {
    return [this, answer](const Request& what) {
      input turn{this};
      return (this->*answer)(turn.now, what);
    };
  };
  return {
    by(&agent_actor::lock),
    by(&agent_actor::whereis),
    by(&agent_actor::put),
    by(&agent_actor::ask),
    by(&agent_actor::release),
    by(&agent_actor::voters),
    by(&agent_actor::drain),
    by(&agent_actor::backup),
    // Of another node's host: what was sent there must be on its way before the answer is.
    [this](let_go_atom, const std::string& name, std::uint64_t grant) {
      input turn{this};
      resolver_->let_go(turn.now, term::from_canonical(name), token{grant});
      return let_go_atom::value;
    },
  };
}

std::optional<local_actor_id> agent_actor::watch_sender() {
  const auto& sender = current_sender();
  if (!sender || sender->node() != system().node())
    return std::nullopt;
  const auto id = sender->id();
  // Once for each: its end says `owner_exited`, whatever it holds by then.
  const auto address = caf::actor_cast<caf::actor_addr>(sender);
  if (owners_.emplace(id, owner{address}).second)
    net::monitor_exit(this->address(), sender);
  return local_actor_id{id};
}

caf::result<caf::message> agent_actor::wait_for(session::request_id id, caf::actor_id owner) {
  waiting_.emplace(
    id, pending{net::guest{current_sender()}, make_response_promise(), nullptr, boot_now(), owner});
  return caf::delegated<caf::message>{};
}

// -- requests -------------------------------------------------------------------------------------

caf::result<caf::message> agent_actor::lock(time_point now, const detail::lock_request& what) {
  if (!what.problem.empty())
    return invalid(what.problem);
  if (auto problem = check_note(what.options.note))
    return problem;
  std::vector<term> keys;
  keys.reserve(what.keys.size());
  for (const auto& text : what.keys)
    keys.push_back(term::from_canonical(text));
  const auto owner = watch_sender();
  if (!owner)
    return invalid("the requesting actor owns the lock: send the request with request(), from an "
                   "actor of the actor system that joined");
  if (what.options.kind == ownership::strict && setup_.strict_wanted)
    setup_.strict_wanted();
  session::acquire_options options;
  options.mode = what.options.try_once || must_not_wait(what.options.deadline)
                   ? registry::acquire_mode::try_once
                   : registry::acquire_mode::wait;
  options.kind = what.options.kind;
  options.note = what.options.note;
  options.deadline = deadline_at(now, what.options.deadline);
  return wait_for(agent_->acquire(now, *owner, std::move(keys), options), owner->value);
}

caf::result<caf::message> agent_actor::whereis(time_point now,
                                               const detail::whereis_request& what) {
  if (!what.problem.empty())
    return invalid(what.problem);
  registry::singleton_spec spec;
  if (!decode(what.spec, spec))
    return invalid("the singleton's type and arguments cannot be decoded");
  auto name = term::from_canonical(what.name);
  resolver_->glanced_at(now, name);
  return wait_for(
    agent_->resolve(now, std::move(name), std::move(spec), deadline_at(now, what.deadline)));
}

caf::result<caf::message> agent_actor::put(time_point now, const detail::put_request& what) {
  if (!what.problem.empty())
    return invalid(what.problem);
  if (!is_utf8(what.bucket))
    return invalid("the bucket's name is not UTF-8");
  std::optional<local_actor_id> owner;
  if (what.options.owned) {
    owner = watch_sender();
    if (!owner)
      return invalid(
        "an owned entry belongs to the actor that puts it: put it from an actor of this process");
  }
  return wait_for(agent_->put(now, what.bucket, term::from_canonical(what.key), what.value, owner,
                              deadline_at(now, what.options.deadline)));
}

caf::result<caf::message> agent_actor::ask(time_point now, const detail::ask_request& what) {
  if (!what.problem.empty())
    return invalid(what.problem);
  const auto& page = what.page;
  if (!is_utf8(page.prefix) || !is_utf8(what.behind.prefix) || !is_utf8(page.node)
      || !is_utf8(what.bucket))
    return invalid("a prefix, node or bucket is not UTF-8");
  const auto query = [&what, &page]() -> registry::query {
    switch (what.what) {
      case detail::question::get:
        return registry::query_get{what.bucket, term::from_canonical(what.key)};
      case detail::question::locks:
        return registry::query_locks{page.prefix, page.node, page.waited, page.after, page.limit};
      case detail::question::names:
        return registry::query_names{page.prefix, page.node, page.after, page.limit};
      case detail::question::entries:
        return registry::query_entries{what.bucket, page.prefix, page.after, page.limit};
      case detail::question::why:
        return registry::query_why{term::from_canonical(what.key)};
      case detail::question::members:
        return registry::query_members{registry::max_listed};
      case detail::question::events:
        return registry::query_events{what.behind.prefix, what.behind.after_index,
                                      what.behind.after_part, what.behind.limit,
                                      what.behind.after_number};
      case detail::question::history:
        return registry::query_history{term::from_canonical(what.key), since_of(what.since),
                                       registry::max_listed};
      case detail::question::counts:
        break;
    }
    return registry::query_counts{};
  };
  return wait_for(agent_->ask(now, query(), deadline_at(now, what.deadline)));
}

// L6: the leader decides (session::membership); here only what it cannot know is checked.
caf::result<caf::message> agent_actor::voters(time_point now, const detail::voters_request& what) {
  const auto& [kind, node, address, with] = what.wish;
  session::change_voters wish{0, kind, node, address, with};
  if (kind != voter_change::look && kind != voter_change::raise_level && node.empty())
    return invalid("the node name is empty");
  if (!is_utf8(node))
    return invalid("the node name is not UTF-8");
  if (!address.empty()) {
    auto where = net::parse_endpoint(address);
    if (!where)
      return invalid("the address of " + node + ": " + where.why());
    if (where->port == 0)
      return invalid("the address " + address + " has port 0: peers need a fixed port");
    wish.address = to_string(*where);
  }
  return wait_for(agent_->change(now, std::move(wish), deadline_at(now, what.deadline)));
}

// F4: the operator's word is about a session that silence has ended; which that is, the key tells.
caf::result<caf::message> agent_actor::release(time_point now,
                                               const detail::release_request& what) {
  if (!what.problem.empty())
    return invalid(what.problem);
  auto id = agent_->ask(now, registry::query_why{term::from_canonical(what.key)},
                        deadline_at(now, what.deadline));
  waiting_.emplace(id, pending{net::guest{current_sender()}, make_response_promise(),
                               std::make_unique<forced_release>(forced_release{what}), now});
  return caf::delegated<caf::message>{};
}

caf::result<caf::message> agent_actor::drain(time_point now, const detail::drain_request& what) {
  return wait_for(agent_->drain(now, what.node, what.on, deadline_at(now, what.deadline)));
}

caf::result<caf::message> agent_actor::backup(time_point now, const detail::backup_request& what) {
  return wait_for(
    agent_->ask(now, registry::query_counts{0, what.cursor}, deadline_at(now, what.deadline)));
}

void agent_actor::release_holder(pending one, const lock_report& why) {
  const auto& request = one.release->request;
  if (!why.holder) {
    one.promise.deliver(invalid("nobody holds " + request.key + ": there is nothing to release"));
    return;
  }
  one.release->holder = why.holder;
  registry::certify_end proof;
  proof.session = session_id{why.holder->session};
  proof.node = node_id{why.holder->node_id};
  proof.proof = end_reason::forced;
  proof.detail = "by " + request.by;
  const auto id = agent_->prove_end(now_, proof, deadline_at(now_, request.deadline));
  waiting_.emplace(id, std::move(one));
}

// -- answers --------------------------------------------------------------------------------------

auto agent_actor::take_pending(session::request_id id) -> std::optional<pending> {
  auto node = waiting_.extract(id);
  if (node.empty())
    return std::nullopt;
  return std::move(node.mapped());
}

bool agent_actor::settle_proof(session::request_id id, const std::string& problem) {
  const auto proof = proving_.extract(id);
  if (proof.empty())
    return false;
  if (problem.empty())
    log_.info("the cluster accepted proof that this node's previous process has ended",
              {{"node", proof.mapped().value}});
  else
    log_.warn("the cluster did not accept proof that this node's previous process has ended",
              {{"why", problem}});
  if (setup_.proof_settled)
    setup_.proof_settled(proof.mapped());
  return true;
}

void agent_actor::complete(const session::failed& what) {
  if (what.code == session::failure::timed_out && is_orphaned()) {
    // A proof is kept for the next start.
    if (proving_.erase(what.id) == 0)
      complete(session::failed{what.id, session::failure::cluster_replaced, replaced_});
    return;
  }
  if (what.code == session::failure::not_joined && proving_.erase(what.id) > 0)
    return; // This node leaves: the next one brings it again.
  if (resolver_->failed(now_, what) || settle_proof(what.id, what.detail))
    return;
  if (auto one = take_pending(what.id)) {
    auto why = error_for(what);
    setup_.peers->numbers().agent.refused[static_cast<std::size_t>(code_of(why))].add();
    one->promise.deliver(std::move(why));
  }
}

void agent_actor::complete(const session::granted& what) {
  // I36: flush() has armed the watchdog and published the lease before it told anybody.
  auto one = take_pending(what.id);
  if (!one)
    return;
  auto& count = setup_.peers->numbers().agent;
  count.grants.add();
  count.wait.observe(now_ - one->since);
  caf::actor_addr owner;
  if (const auto known = owners_.find(one->owner); known != owners_.end()) {
    known->second.granted = known->second.granted.value_or(now_);
    owner = known->second.who;
  }
  one->promise.deliver(grant_for(what, std::move(owner), agent_->session(), setup_.lease));
}

void agent_actor::complete(const session::located& what) {
  if (resolver_->located(now_, what))
    return;
  if (auto one = take_pending(what.id))
    one->promise.deliver(whereabouts_for(what.where));
}

void agent_actor::complete(const session::stored& what) {
  if (auto one = take_pending(what.id))
    deliver_value(one->promise, what.value);
}

void agent_actor::complete(const session::replied& what) {
  const auto asked = waiting_.find(what.id);
  if (settle_proof(what.id, {}) || asked == waiting_.end())
    return;
  const auto* why = std::get_if<lock_report>(what.what.get());
  if (why != nullptr && !asked->second.release) {
    // It stays in `waiting_`: whoever asked is answered also if this node leaves meanwhile.
    explain(what.id, *why);
    return;
  }
  auto one = std::move(waiting_.extract(asked).mapped());
  if (why != nullptr) {
    release_holder(std::move(one), *why);
    return;
  }
  std::visit(
    [&one]<class Report>(const Report& told) {
      if constexpr (std::is_same_v<Report, std::optional<stored_entry>>) {
        if (told)
          deliver_value(one.promise, told->value);
        else
          one.promise.deliver(document{nullptr, false});
      } else if constexpr (std::is_same_v<Report, release_report>) {
        one.promise.deliver(release_report{told.closed, std::move(*one.release->holder)});
      } else if constexpr (caf::is_allowed_unsafe_message_type<Report>::value) {
        one.promise.deliver(told); // The others are asked for by nobody here.
      }
    },
    *what.what);
}

void agent_actor::explain(session::request_id id, const lock_report& why, bool may_link) {
  constexpr std::chrono::seconds patience{3};
  if (!why.singleton || why.singleton->state != singleton_state::running) {
    explained(id, why);
    return;
  }
  const auto& name = *why.singleton;
  const auto host = setup_.peers->find(node_id{name.node_id});
  if (host && host->host) {
    const auto told = [this, id, why](const std::string& encoded) {
      auto answer = why;
      registry::report failures;
      if (registry::decode(encoded, failures))
        if (auto* known = std::get_if<singleton_failures>(&failures))
          answer.singleton->failures = std::move(*known);
      explained(id, std::move(answer));
    };
    request(caf::actor_cast<caf::actor>(host->host), patience, failures_atom::value, why.key,
            name.token)
      .then(told, [told](const caf::error&) { told({}); });
  } else if (may_link) {
    const auto linked = [this, id, why](const std::string& problem) {
      auto answer = why;
      answer.singleton->unreachable = problem;
      if (problem.empty())
        explain(id, answer, false);
      else
        explained(id, std::move(answer));
    };
    request(hub_, patience, net::link_to_atom::value, name.node_id, name.endpoint)
      .then(linked, [linked](const caf::error&) { linked("there is no answer yet"); });
  } else {
    explained(id, why);
  }
}

void agent_actor::explained(session::request_id id, lock_report why) {
  if (auto asked = take_pending(id))
    asked->promise.deliver(std::move(why));
}

} // namespace paxtor::actors
