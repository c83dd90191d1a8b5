#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include <caf/actor.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/event_based_actor.hpp>

#include "actors/singleton/name_table.hpp"
#include "libpaxtor/session/singleton/name_resolver.hpp"
#include "net/links/peer_table.hpp"

namespace paxtor::actors {

/// Asks other nodes' hosts, and this node's hub, what the name resolver wants to know. A part of
/// the session agent's actor; runs on its thread.
class host_links final : public session::name_links {
public:
  /// Tells the resolver an answer, as an input of the agent's actor.
  using answer = std::function<void(time_point, session::name_resolver&)>;

  /// `hub`: null without links. `tell` carries an answer out. REQUIRES: `self` outlives this.
  host_links(caf::event_based_actor* self, caf::actor hub, std::shared_ptr<net::peer_table> peers,
             std::shared_ptr<name_table> names, std::function<void(const answer&)> tell);

  [[nodiscard]] bool ask_host(std::uint64_t question, const registry::location& where,
                              const std::shared_ptr<session::name_proxy>& proxy) override;
  [[nodiscard]] bool ask_for_passage(const registry::location& where) override;
  [[nodiscard]] bool report_overflow(const registry::location& where) override;
  void forget_question(std::uint64_t question) override { asked_.erase(question); }
  void link_to(node_id node, const std::string& endpoint) override;
  void look_for(node_id node, const std::string& endpoint) override;
  [[nodiscard]] std::string incompatibility(node_id node) const override;
  void warn(const std::string& why) override;

  /// given_atom, not_given_atom and passage_atom, as the actor handles them.
  void given(std::uint64_t question, const caf::strong_actor_ptr& actor,
             const std::set<std::string>& interface);
  void not_given(std::uint64_t question);
  void open_passage(const term& name, token grant, bool is_for_all,
                    const caf::strong_actor_ptr& actor, const std::set<std::string>& interface);

private:
  struct asked_host {
    caf::strong_actor_ptr host;
    whereabouts where;
  };

  /// The host that answers this question now. Null: it was not asked, or not this one.
  [[nodiscard]] asked_host take_answer(std::uint64_t question);

  caf::event_based_actor* self_;
  caf::actor hub_;
  std::shared_ptr<net::peer_table> peers_;
  std::shared_ptr<name_table> names_;
  std::function<void(const answer&)> tell_;
  /// Who was asked what, and has not answered. The resolver forgets them if the link is lost.
  std::map<std::uint64_t, asked_host> asked_;
};

} // namespace paxtor::actors
