#include "actors/api/legacy.hpp"

#include <fstream>
#include <mutex>
#include <string>
#include <utility>

#include <caf/event_based_actor.hpp>

#include <paxtor/detail/legacy.hpp>
#include <paxtor/document.hpp>
#include <paxtor/error.hpp>

#include "actors/client/call.hpp"
#include "actors/node/node.hpp"
#include "libpaxtor/base/json.hpp"

namespace paxtor::legacy {

namespace {

using nlohmann::json;

/// What `status_access::legacy_json` is built from, and the result.
struct status_snapshot {
  node_status status;
  std::weak_ptr<actors::node> source;
  std::once_flag built;
  json value;
};

json build_status_json(const status_snapshot& snapshot) {
  const auto& status = snapshot.status;
  json result = status;
  result["cluster"] = std::to_string(status.cluster_id);
  result["endpoint"] = status.endpoint;
  result["valid"] = status.lease.valid;
  result["voter"] = !status.store.empty();
  if (!status.agent_counters.empty())
    result.update(json::parse(status.agent_counters));
  // These take a request to each part of the node, which `cluster::status` itself must not cost.
  const auto source = snapshot.source.lock();
  auto counters = source ? source->counters() : json{{"guardian", {{"on", false}}}};
  for (const auto* part : {"guardian", "net", "log"})
    result[part] = std::move(counters[part]);
  result["port"] = source ? source->port() : 0;
  return result;
}

/// Sends `request` to the agent, and answers the current request with `convert(report)`.
template <class Report, class Convert>
void answer_query(caf::event_based_actor* self, caf::response_promise promise,
                  const caf::actor& agent, detail::call request, Convert convert) {
  self->request(agent, caf::infinite, std::move(request))
    .then([promise, convert](const Report& report) mutable { promise.deliver(convert(report)); },
          [promise](const caf::error& error) mutable { promise.deliver(error); });
}

document singleton_document(const lock_report& report) {
  if (report.singleton)
    return {json(*report.singleton)};
  return {{{"name", json(report)["key"]}, {"state", "none"}}};
}

document entries_document(const entry_list& page) {
  json result = page;
  result["more"] = !page.next.empty();
  return {std::move(result)};
}

document members_document(member_list list, std::uint64_t limit) {
  if (limit != 0 && list.members.size() > limit) {
    list.members.resize(limit);
    list.more = true;
  }
  return {json(list)};
}

void start_query(caf::event_based_actor* self, caf::response_promise promise,
                 const caf::actor& agent, const question& query) {
  const auto request = [&query](registry::query kind) {
    if (!query.problem.empty())
      return detail::invalid_call(query.problem);
    if (!is_utf8(query.bucket))
      return detail::invalid_call("the bucket's name is not UTF-8");
    return detail::make_call(std::move(kind), query.deadline);
  };
  const auto name = term::from_canonical(query.key);
  const registry::query_entries page{
    .bucket = query.bucket, .after = query.key, .limit = query.limit != 0 ? query.limit : 100};
  const auto as_json = [](const auto& report) { return document{json(report)}; };
  if (query.what == "get")
    answer_query<document>(self, promise, agent, request(registry::query_get{query.bucket, name}),
                           [](const document& entry) { return entry; });
  else if (query.what == "list")
    answer_query<entry_list>(self, promise, agent, request(page), entries_document);
  else if (query.what == "why")
    answer_query<lock_report>(self, promise, agent, request(registry::query_why{name}), as_json);
  else if (query.what == "name")
    answer_query<lock_report>(self, promise, agent, request(registry::query_why{name}),
                              singleton_document);
  else if (query.what == "members")
    answer_query<member_list>(
      self, promise, agent, request(registry::query_members{}),
      [limit = query.limit](const member_list& list) { return members_document(list, limit); });
  else if (query.what == "counts")
    answer_query<cluster_counts>(self, promise, agent, request(registry::query_counts{}), as_json);
  else
    promise.deliver(
      make_error(errc::invalid, "there is no question '" + query.what
                                  + "'; there are get, list, why, members, name and counts"));
}

} // namespace

caf::actor spawn_query(caf::actor_system& sys, caf::actor agent, question query) {
  return sys.spawn<caf::hidden>([agent = std::move(agent), query = std::move(query)](
                                  caf::event_based_actor* self) -> caf::behavior {
    return {[self, agent, query](detail::run_atom) {
      auto promise = self->make_response_promise();
      start_query(self, promise, agent, query);
      return promise;
    }};
  });
}

nlohmann::json& status_access::checked_json() const {
  return legacy_json();
}

} // namespace paxtor::legacy

namespace paxtor::actors {

void attach_legacy_json(node_status& status, const std::shared_ptr<node>& source) {
  auto snapshot = std::make_shared<legacy::status_snapshot>();
  snapshot->status = status;
  snapshot->source = source;
  status.legacy_json = [snapshot]() -> nlohmann::json& {
    std::call_once(snapshot->built,
                   [&snapshot] { snapshot->value = legacy::build_status_json(*snapshot); });
    return snapshot->value;
  };
}

bool standby_is_given_a_value() {
  std::ifstream arguments{"/proc/self/cmdline"};
  for (std::string argument; std::getline(arguments, argument, '\0');)
    if (argument.starts_with("--paxtor.standby=") && !argument.ends_with('='))
      return true;
  return false;
}

} // namespace paxtor::actors
