#pragma once

/// \file
/// The HTTP door of a node: who may use it, and which part of the node answers what.

#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include <caf/actor_system.hpp>
#include <caf/expected.hpp>

#include "actors/config/plan.hpp"
#include "actors/http/routes/api.hpp"
#include "actors/http/routes/json_caller.hpp"
#include "actors/http/server/exchange.hpp"
#include "actors/http/server/server.hpp"

namespace paxtor::actors {

class node;

} // namespace paxtor::actors

namespace paxtor::http {

/// Open from before its node joins until the node's actor system ends, so that who watches the
/// process always gets an answer. docs/reference/http.md has the paths.
class door {
public:
  /// Listens where the plan says. ERRORS: errc::cannot_open: the address, the certificates.
  [[nodiscard]] static caf::expected<std::unique_ptr<door>> open(caf::actor_system& sys,
                                                                 const actors::plan& what);

  door(const door&) = delete;
  door& operator=(const door&) = delete;

  /// HOST:PORT, with the port that it got. Empty if only probes are served.
  [[nodiscard]] const std::string& address() const { return address_; }

  /// The node that it speaks of.
  void belongs_to(const std::shared_ptr<actors::node>& who);

private:
  door(caf::actor_system& sys, std::string cluster_name);

  [[nodiscard]] caf::error serve_all(const actors::plan& what);
  [[nodiscard]] caf::error serve_probes(const net::endpoint& where);
  // These run on a server's loop.
  void answer_probe(const request& asked, const responder& client) const;
  void answer(request what, const responder& client);
  void call(request what, const responder& client);
  void end_calls();
  [[nodiscard]] reply live() const;
  /// `needs_voters`: it is ready only once the voter set is stored.
  [[nodiscard]] reply ready(bool lease_only, bool& needs_voters) const;

  [[nodiscard]] std::shared_ptr<api> current_api() const;
  [[nodiscard]] reply metrics() const;

  caf::actor_system& sys_;
  const std::string cluster_name_;
  std::string address_;
  const std::shared_ptr<server_counts> counts_ = std::make_shared<server_counts>();

  mutable std::mutex mutex_;
  std::shared_ptr<actors::node> node_;
  std::shared_ptr<api> api_;
  /// 0: calls are off.
  std::size_t max_calls_ = 0;
  /// Only for the loop of `server_`.
  std::optional<actors::json_caller> caller_;
  bool refuses_calls_ = false;
  bool ends_waits_ = false;
  /// Last, so that they end first: they use the others.
  std::unique_ptr<server> server_;
  std::unique_ptr<server> probe_server_;
};

} // namespace paxtor::http
