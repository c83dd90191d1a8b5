// What a resolver does for the host that hands a singleton over (R20).

#include <memory>
#include <utility>

#include "libpaxtor/session/singleton/name_resolver.hpp"

namespace paxtor::session {

void name_resolver::leaves(time_point now, const name_leaves& news) {
  const auto known = names_.find(news.where.name);
  if (known == names_.end())
    return;
  for (auto& held : known->second) {
    // Each sync repeats this news, which must not close a passage.
    if (held.leaving && !held.leaving->is_past && held.leaving->where.grant >= news.where.grant)
      continue;
    if ((held.at == step::resolving || held.at == step::suspect) && held.question == 0
        && held.where.grant <= news.where.grant && held.proxy->spec().type == news.where.type)
      on_hand_over(now, held, news.where);
  }
}

void name_resolver::on_hand_over(time_point now, use& held, const registry::location& where) {
  close_passage(held, false);
  if (!held.leaving || held.leaving->where.grant != where.grant)
    held.leaving = std::make_unique<leaving_life>(leaving_life{where});
  held.leaving->is_past = false;
  serve_hand_over(now, held);
}

void name_resolver::serve_hand_over(time_point now, use& held) {
  if (!held.leaving)
    return;
  auto& life = *held.leaving;
  const bool reports = !life.has_reported_overflow && held.proxy->has_overflowed();
  const bool asks = !life.is_past && !life.has_asked && held.proxy->holds_request_of_singleton();
  // A proxy that has never reached this life needs a link, and the news of it.
  if (asks || (reports && !life.is_past))
    settle_at(now, held, life.where);
  if (reports)
    life.has_reported_overflow = links_.report_overflow(life.where);
  if (asks)
    life.has_asked = links_.ask_for_passage(life.where);
  if (life.passage) {
    held.proxy->let_pass(*life.passage);
    rest(now, held);
  }
}

void name_resolver::open_passage(
  time_point now, const term& name, token grant, passage_for senders,
  const std::set<std::string>& interface,
  const std::function<bool(name_proxy&, const registry::location&)>& aim) {
  const auto known = names_.find(name);
  if (known == names_.end())
    return;
  for (auto& held : known->second) {
    if (!held.leaving || !held.leaving->has_asked || held.leaving->where.grant != grant)
      continue;
    if (!fits(*held.proxy, interface) || !aim(*held.proxy, held.leaving->where))
      continue;
    held.leaving->passage = senders;
    serve_hand_over(now, held);
  }
}

void name_resolver::close_passage(use& held, bool is_past) {
  if (!held.leaving)
    return;
  if (std::exchange(held.leaving->passage, std::nullopt))
    held.proxy->disconnect();
  held.leaving->has_asked = false;
  held.leaving->is_past = held.leaving->is_past || is_past;
}

} // namespace paxtor::session
