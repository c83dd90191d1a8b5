#include "libpaxtor/session/client/lost_acquires.hpp"

#include <algorithm>
#include <utility>
#include <variant>

namespace paxtor::session {

const registry::acquire& lost_acquires::command_of(request_id id) {
  return std::get<acquire_request>(*table_.find(id)).command;
}

void lost_acquires::give_up_all(const std::string& why) {
  for (const auto& [id, open] : std::exchange(all_, {}))
    table_.fail(id, errc::outcome_unknown, why);
}

void lost_acquires::send_queries() {
  for (auto& [id, open] : all_) {
    if (open.tries > 0
        && !rule_.due(io_.now, open.sent_at, open.tries, io_.finder.quick(), io_.finder.slow()))
      continue;
    open.sent_at = io_.now;
    ++open.tries;
    io_.send(read{id.value, registry::query_why{command_of(id).keys[open.slots.size()]}});
    io_.finder.sent(io_.now);
  }
}

void lost_acquires::on_answer(const read_answer& answer) {
  const request_id id{answer.id};
  auto& open = all_.at(id);
  const auto& asked = command_of(id);
  registry::report decoded;
  const auto* report =
    registry::decode(answer.what, decoded) ? std::get_if<lock_report>(&decoded) : nullptr;
  if (report == nullptr || report->key != asked.keys[open.slots.size()].text()) {
    ++io_.dropped; // It may repeat the answer about an earlier key.
    return;
  }
  rule_.answered(io_.now, open.sent_at);
  const auto holders = report->holders();
  const auto own = std::ranges::find_if(holders, [&](const lock_holder& holder) {
    return holder.session == open.lost.value && holder.actor == asked.actor.value
           && holder.kind == registry::ownership::strict;
  });
  if (own == holders.end()) {
    all_.erase(id);
    table_.fail(id, errc::ownership_lost,
                "the session was lost before the grant: stop the actor, and lock from a new one");
    return;
  }
  open.slots.push_back(own->slot);
  open.grant = std::max(open.grant, token{own->token});
  open.tries = 0;
  if (open.slots.size() < asked.keys.size())
    return;
  if (asked.co_holders == 0)
    open.slots.clear();
  granted outcome{id, asked.actor, open.grant, asked.keys, asked.kind, std::move(open.slots)};
  all_.erase(id);
  table_.complete(id, std::move(outcome));
}

} // namespace paxtor::session
