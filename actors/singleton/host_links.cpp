#include "actors/singleton/host_links.hpp"

#include <chrono>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>

#include "actors/common/answers.hpp"
#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/base/codec.hpp"
#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/calls.hpp"
#include "net/links/hello.hpp"
#include "net/links/hub.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

host_links::host_links(caf::event_based_actor* self, caf::actor hub,
                       std::shared_ptr<net::peer_table> peers, std::shared_ptr<name_table> names,
                       std::function<void(const answer&)> tell)
    : self_(self),
      hub_(std::move(hub)),
      peers_(std::move(peers)),
      names_(std::move(names)),
      tell_(std::move(tell)) {}

bool host_links::ask_host(std::uint64_t question, const registry::location& where,
                          const std::shared_ptr<session::name_proxy>& proxy) {
  const auto host = peers_->host_of(where.node);
  if (!host)
    return false;
  asked_.emplace(question, asked_host{host, whereabouts_for(where)});
  if (proxy && host->node() != self_->node()) {
    const auto lender = std::static_pointer_cast<proxy_state>(proxy);
    if (auto call = lender->lend_first_call()) {
      const auto& wanted = lender->interface();
      const handle_question text{question, where.name, where.grant, {wanted.begin(), wanted.end()}};
      net::send_order(net::broker_of(self_->system()),
                      {net::call_order::first_call{
                        host, self_->ctrl(), encode(text), std::move(*call),
                        [lender](bool is_returned) { lender->settle_loan(is_returned); }}});
      return true;
    }
  }
  self_->send(caf::actor_cast<caf::actor>(host), ask_atom::value, question, where.name.text(),
              where.grant.value);
  return true;
}

auto host_links::take_answer(std::uint64_t question) -> asked_host {
  const auto asked = asked_.find(question);
  if (asked == asked_.end() || asked->second.host != self_->current_sender())
    return {};
  return std::move(asked_.extract(asked).mapped());
}

void host_links::given(std::uint64_t question, const caf::strong_actor_ptr& actor,
                       const std::set<std::string>& interface) {
  const auto asked = take_answer(question);
  const auto& host = asked.host;
  if (!host)
    return;
  tell_([&](time_point now, session::name_resolver& names) {
    // I35: any peer can answer if it guesses the number, and invents the sender.
    if (!actor || actor->node() != host->node())
      names.not_given(now, question, false);
    else
      names.given(now, question, interface, [&](session::name_proxy& proxy) {
        static_cast<proxy_state&>(proxy).connect(actor, names_->requests_to(host), &interface,
                                                 asked.where);
      });
  });
}

void host_links::not_given(std::uint64_t question) {
  if (take_answer(question).host)
    tell_([&](time_point now, auto& names) { names.not_given(now, question, true); });
}

bool host_links::ask_for_passage(const registry::location& where) {
  const auto host = peers_->host_of(where.node);
  if (host)
    self_->send(caf::actor_cast<caf::actor>(host), passage_atom::value, where.name.text(),
                where.grant.value);
  return host != nullptr;
}

bool host_links::report_overflow(const registry::location& where) {
  const auto host = peers_->host_of(where.node);
  if (host)
    self_->send(caf::actor_cast<caf::actor>(host), overflow_atom::value, where.name.text(),
                where.grant.value, peers_->self().node_name);
  return host != nullptr;
}

void host_links::open_passage(const term& name, token grant, bool is_for_all,
                              const caf::strong_actor_ptr& actor,
                              const std::set<std::string>& interface) {
  const auto aim = [&](session::name_proxy& proxy, const registry::location& where) {
    const auto host = peers_->host_of(where.node);
    // I35: any peer can send this message.
    if (!actor || !host || host != self_->current_sender() || actor->node() != host->node())
      return false;
    return static_cast<proxy_state&>(proxy).aim_at(actor, names_->requests_to(host), &interface,
                                                   whereabouts_for(where));
  };
  using enum session::passage_for;
  tell_([&](time_point now, session::name_resolver& names) {
    names.open_passage(now, name, grant, is_for_all ? all_singletons : leaving_singletons,
                       interface, aim);
  });
}

void host_links::link_to(node_id node, const std::string& endpoint) {
  if (hub_)
    caf::anon_send(hub_, net::link_to_atom::value, node.value, endpoint);
}

void host_links::look_for(node_id node, const std::string& endpoint) {
  constexpr std::chrono::seconds patience{3};
  const auto heard = [this, node](const std::string& problem) {
    tell_([&](time_point, auto& names) { names.looked_for(node, problem); });
  };
  if (!hub_)
    return;
  self_->request(hub_, patience, net::link_to_atom::value, node.value, endpoint)
    .then(heard, [heard](const caf::error&) { heard("there is no answer yet"); });
}

std::string host_links::incompatibility(node_id node) const {
  const auto peer = peers_->find(node);
  return peer ? net::caf_mismatch(peers_->self(), peer->hello) : std::string{};
}

void host_links::warn(const std::string& why) {
  net::log(net::level::warn, "messages to singletons are refused: " + why);
}

} // namespace paxtor::actors
