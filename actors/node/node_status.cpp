// What a node says of itself when it is asked.

#include <map>
#include <string>

#include <caf/scoped_actor.hpp>

#include "actors/common/local_messages.hpp"
#include "actors/node/node.hpp"
#include "net/links/hub.hpp"

namespace paxtor::actors {

namespace {

/// For each part of the node.
constexpr std::chrono::milliseconds status_timeout{1000};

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
  if (plan_.lacks_data_dir())
    result.warnings.push_back(data_dir_warning(plan_.options.name));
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
  std::map<std::string, caf::actor> parts;
  {
    std::lock_guard guard{mutex_};
    if (leaving_)
      return result;
    parts = {{"agent", agent_},
             {"host", host_},
             {"net", hub_},
             {"log", voter_ ? voter_->supervisor : caf::actor{}}};
  }
  caf::scoped_actor self{*sys_, true};
  for (const auto& [name, whom] : parts) {
    auto& answer = result[name];
    if (whom)
      self->request(whom, status_timeout, net::status_atom::value)
        .receive([&](const std::string& text) { answer = nlohmann::json::parse(text); },
                 [](const caf::error&) {});
  }
  return result;
}

} // namespace paxtor::actors
