#pragma once

/// \file
/// The actor behind a handle that `cluster::name` returns.

#include <memory>
#include <set>
#include <string>
#include <utility>

#include <caf/actor_config.hpp>
#include <caf/mailbox_element.hpp>

#include "actors/singleton/name_table.hpp"
#include "actors/singleton/proxy_state.hpp"
#include "net/caf/bytes/handle_bytes.hpp"

namespace paxtor::actors {

/// Forwards to the singleton on the sender's thread. It is an actor of this node: sent to another
/// node in a message, it becomes that node's handle for the name. Monitors and links see the end
/// of the handle (this node leaves), not that of the singleton, which may come back elsewhere. An
/// exit message to it goes to the singleton if one exists; it starts none.
class singleton_proxy : public net::named_handle {
public:
  singleton_proxy(caf::actor_config& cfg, std::shared_ptr<proxy_state> proxy)
      : net::named_handle(cfg), proxy_(std::move(proxy)) {}

  /// What waits in the proxy is still delivered: the resolver holds on to the proxy meanwhile.
  ~singleton_proxy() override { proxy_->released(); }

  void take(caf::mailbox_element_ptr what, net::executor* context) override {
    proxy_->deliver(std::move(what), context);
  }

  const char* name() const override { return "paxtor.name"; }

  std::string definition() const override { return name_table::definition_of(*proxy_); }

  std::set<std::string> message_types() const override { return proxy_->interface(); }

  [[nodiscard]] const std::shared_ptr<proxy_state>& proxy() const { return proxy_; }

private:
  std::shared_ptr<proxy_state> proxy_;
};

} // namespace paxtor::actors
