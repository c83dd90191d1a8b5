// What a node says of itself when it is asked.

#include <mutex>
#include <string>

#include <nlohmann/json.hpp>

#include <caf/scoped_actor.hpp>

#include "actors/common/local_messages.hpp"
#include "actors/node/node.hpp"
#include "actors/roles/voter_counters.hpp"
#include "libpaxtor/base/json.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

void to_json(nlohmann::json& out, const agent_counters& counters) {
  out = {{"session", counters.session.value},
         {"guarded", counters.guarded},
         {"owners_watched", counters.owners_watched},
         {"names_in_use", counters.names_in_use},
         {"dropped_frames", counters.dropped_frames},
         {"bad_frames", counters.bad_frames}};
}

void to_json(nlohmann::json& out, const host_counters& counters) {
  out = {{"singletons", counters.singletons}, {"starts_waiting", counters.starts_waiting}};
}

namespace {

/// For each part of the node.
constexpr std::chrono::milliseconds status_timeout{1000};

/// Null if the node has no such part, or the part does not answer.
template <class Counters>
nlohmann::json counters_of(caf::scoped_actor& self, const caf::actor& part) {
  nlohmann::json result;
  if (part)
    self->request(part, status_timeout, net::status_atom::value)
      .receive([&](const Counters& counters) { result = counters; }, [](const caf::error&) {});
  return result;
}

} // namespace

node_status node::status() const {
  node_status result;
  if (const auto whom = agent(); whom && !leaving()) {
    caf::scoped_actor self{*sys_, true};
    self->request(whom, status_timeout, own_status_atom::value)
      .receive(
        [&](const node_status& own) {
          result = own;
          result.joined = true;
        },
        [](const caf::error&) {});
  }
  result.node = plan_.options.name;
  result.http = plan_.options.http;
  if (const auto why = why_io_stalled(); !why.empty())
    result.warnings.push_back(why);
  if (const auto why = peers_->refused_renewal(); !why.empty())
    result.warnings.push_back("this node keeps its previous certificates: " + why);
  if (std::lock_guard guard{mutex_}; voter_)
    result.store = voter_->store;
  result.certificate_left = peers_->numbers().certificate_left();
  if (guardian_)
    result.guardian_pid = guardian_->pid();
  return result;
}

nlohmann::json node::counters() const {
  nlohmann::json result;
  result["guardian"] = guardian_ ? guardian_->status() : nlohmann::json{{"on", false}};
  std::unique_lock guard{mutex_};
  if (leaving_)
    return result;
  const auto agent = agent_;
  const auto host = host_;
  const auto hub = hub_;
  const auto voter = voter_ ? voter_->supervisor : caf::actor{};
  guard.unlock();
  caf::scoped_actor self{*sys_, true};
  result["agent"] = counters_of<agent_counters>(self, agent);
  result["host"] = counters_of<host_counters>(self, host);
  result["net"] = counters_of<net::hub_counters>(self, hub);
  result["log"] = counters_of<voter_counters>(self, voter);
  // A peer's name may hold bytes that are not UTF-8, at which the caller's `dump` would throw.
  return nlohmann::json::parse(json_text(result));
}

} // namespace paxtor::actors
