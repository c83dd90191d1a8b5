// How the hub drives session::address_hints (L9): the addresses of its sockets, and hinted calls.

#include <string>
#include <vector>

#include "net/links/hub_actor.hpp"

namespace paxtor::net {

session::address_kind hub_actor::kind_of(const std::string& address) {
  using enum session::address_kind;
  const auto where = parse_endpoint(address);
  if (!where || where->port == 0 || where->host.find('%') != std::string::npos
      || is_unspecified(where->host))
    return unusable;
  if (!is_numeric(where->host))
    return name;
  return is_loopback(where->host) ? loopback : remote;
}

std::vector<session::address_hint> hub_actor::hints_for(connection& whom) const {
  auto own = hints_.needs_hints(join_.self()) ? bound_to_ : std::nullopt;
  // Of all the addresses that a wildcard stands for, this one has a route to the peer.
  if (own && is_unspecified(own->host))
    if (const auto local = parse_endpoint(whom.local_end()))
      own->host = local->host;
  return hints_.to_tell(join_.self(), own ? to_string(*own) : std::string{});
}

void hub_actor::take_hints(connection& from, const session::hello_frame& hello,
                           const std::vector<session::address_hint>& hints) {
  auto seen_at = from.remote_end();
  // A caller's own port leads nowhere.
  if (const auto advertised = parse_endpoint(hello.endpoint); advertised && from.peer() != 0)
    if (const auto source = parse_endpoint(seen_at))
      seen_at = to_string(endpoint{source->host, advertised->port});
  if (hints_.linked(join_now(), join_.self(), hello, seen_at, hints))
    greet_all();
}

void hub_actor::on_hint_dialed(std::uint64_t id, const connection_ptr& by) {
  const auto wanted = hints_.wanted_by(id);
  if (stopped_ || !wanted.valid()) {
    hints_.call_ended(join_now(), id, session::hint_outcome::no_answer);
    return;
  }
  hinted_calls_.emplace(by, hinted_call{id, clock::now() + hello_timeout});
  greet(by, wanted);
  transport_->adopt(by, router_);
}

bool hub_actor::is_misled(const connection_ptr& from, const session::hello_frame& hello) {
  if (const auto call = hinted_calls_.find(from); call != hinted_calls_.end()) {
    using enum session::hint_outcome;
    const bool is_wanted = hints_.is_wanted(call->second.id, join_.self(), hello);
    end_hinted_call(from, is_wanted ? answered : wrong_node);
    if (!is_wanted)
      from->cut("it is not the voter that the hint names");
    return !is_wanted;
  }
  if (!session::address_hints::is_misled(join_.self(), hello))
    return false;
  const std::string why = "this node is not the voter that the hint names";
  from->send(mailbox::hub, session::encode_frame(session::refuse_frame{why}));
  from->cut(why);
  return true;
}

void hub_actor::end_hinted_call(const connection_ptr& which, session::hint_outcome outcome) {
  if (const auto call = hinted_calls_.extract(which))
    hints_.call_ended(join_now(), call.mapped().id, outcome);
}

} // namespace paxtor::net
