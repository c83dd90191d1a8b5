// How much work a command or question makes, known before it is carried out. A command of ten bytes
// may free, grant and place very much.

#include <algorithm>
#include <type_traits>

#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"

namespace paxtor::registry {

namespace {

/// R23: whether the search for a cell under another spelling may read the store.
bool may_read_twins(const cell_cache& cache, state_kind kind, const term& key) {
  if (!cache.stored_upto().valid() || !cache.is_known_absent(kind, key))
    return false;
  bool scans = false;
  const auto unread = find_other_spelling(
    key,
    [&](const term& twin) { return cache.needs_read(kind, twin) || cache.has_spill(kind, twin); },
    [&scans](const std::string&) {
      scans = true;
      return false;
    });
  return unread || scans;
}

/// Whether applying the command may read the store.
template <class Command>
bool may_read(const cell_cache& cache, const Command& cmd) {
  if constexpr (std::is_same_v<Command, save>)
    return cache.needs_read(cmd.kind, cmd.key) || cache.has_spill(cmd.kind, cmd.key)
           || (cmd.kind == state_kind::lock && may_read_twins(cache, cmd.kind, cmd.key));
  else if constexpr (std::is_same_v<Command, resolve>)
    return cache.needs_read(state_kind::singleton, cmd.name)
           || may_read_twins(cache, state_kind::singleton, cmd.name);
  else if constexpr (std::is_same_v<Command, started>)
    return cache.needs_read(state_kind::singleton, cmd.name)
           || std::ranges::any_of(cmd.more, [&cache](const started::instance& one) {
                return cache.needs_read(state_kind::singleton, one.name);
              });
  else if constexpr (requires { cmd.from, cmd.name; })
    return !std::is_same_v<Command, forget>
           && (cache.needs_read(state_kind::singleton, cmd.name)
               || ((std::is_same_v<Command, control> || std::is_same_v<Command, singleton_exited>)
                   && cache.has_spill(state_kind::singleton, cmd.name)));
  // These place any singletons, or count alarms.
  else if constexpr (requires { cmd.from; })
    return std::disjunction_v<std::is_same<Command, drain>, std::is_same<Command, rebalance>,
                              std::is_same<Command, set_quota>,
                              std::is_same<Command, record_backup>>;
  else
    return !std::is_same_v<Command, advance_clock>;
}

} // namespace

std::uint64_t machine::effort(const query& what) const {
  if (const auto* observed = std::get_if<query_holders>(&what))
    if (const auto* key = impl_->held.find(observed->key))
      return 1 + impl_->held.seats().of(*key).size();
  const auto* state = std::get_if<query_state>(&what);
  // All other questions that read cells have a high effort anyway.
  const auto& cache = impl_->states.cache();
  if (state != nullptr
      && (cache.needs_read(state->kind, state->key) || cache.has_spill(state->kind, state->key)
          || (state->kind == state_kind::lock && may_read_twins(cache, state->kind, state->key))))
    return effort_of_reading;
  if (const auto* name = std::get_if<query_name>(&what); name != nullptr && name->twin_of_type)
    return effort_of_reading;
  return registry::effort(what);
}

std::uint64_t effort(const query& what) {
  return std::visit(
    [](const auto& x) -> std::uint64_t {
      using type = std::decay_t<decltype(x)>;
      if constexpr (std::is_same_v<type, query_events>)
        return 1; // Who keeps the past has a thread of its own.
      else if constexpr (std::is_same_v<type, query_state>)
        return max_listed / 10; // It copies up to 1 MiB.
      // These may walk a whole queue, or all sessions.
      else if constexpr (
        std::is_same_v<
          type,
          query_why> || std::is_same_v<type, query_history> || std::is_same_v<type, query_counts>)
        return max_listed;
      else if constexpr (std::is_same_v<type, query_changes>)
        return effort_of_reading;
      // What does not fit is looked at, too.
      else if constexpr (requires { x.prefix; })
        return max_listed;
      else if constexpr (requires { x.limit; })
        return std::max<std::uint64_t>(1, std::min(x.limit, max_listed));
      return 1;
    },
    what);
}

std::uint64_t machine::impl::effort_of_end(const session& whose) const {
  const auto has = held.tally(whose.id);
  const auto at_once = [this](std::uint64_t all) { return std::min(all, held.reaped_at_once()); };
  const auto judged = whose.hosted.size() / 64; // R9: a short look at each
  const auto seated = has.held + has.waits > 0 ? held.most_seated() : 0;
  return 1 + judged + seated + at_once(has.held + has.waits) + at_once(whose.hosted.size())
         + whose.incoming.size() + whose.watching.size() + at_once(entries.count({whose.id, {}}));
}

std::uint64_t machine::effort(const command& what) const {
  const auto& cache = impl_->states.cache();
  if (cache.stored_upto().valid()
      && std::visit([&cache](const auto& cmd) { return may_read(cache, cmd); }, what))
    return effort_of_reading;
  const auto& who = impl_->who;
  const auto of = [&](const session* whose) {
    return whose != nullptr ? impl_->effort_of_end(*whose) : 1;
  };
  if (const auto* x = std::get_if<close_session>(&what))
    return of(who.find(x->session));
  if (const auto* x = std::get_if<expire_session>(&what))
    return of(who.find(x->session));
  std::uint64_t result = 1;
  if (const auto* x = std::get_if<certify_end>(&what)) {
    for (auto id : who.of_node(x->node))
      result += of(who.find(id));
  } else if (const auto* y = std::get_if<owner_exited>(&what)) {
    const owner_id ended{y->owner_session, y->lender.valid() ? y->lender : y->actor};
    const auto most = impl_->held.reaped_at_once();
    const auto has = std::max(impl_->held.wanted_of(ended), impl_->held.held_by(ended, most));
    result += std::min(has, most) + std::min(impl_->entries.count(ended), most);
    if (impl_->held.wanted_of(ended) > 0)
      result += impl_->held.most_seated();
  } else if (const auto* w = std::get_if<withdraw>(&what)) {
    // If it waits no more, its grant is looked for among its owner's.
    result += impl_->held.held_by({w->from.session, w->actor}, reaped_at_first);
    if (impl_->held.wanted_of({w->from.session, w->actor}) > 0)
      result += impl_->held.most_seated();
  } else if (const auto* a = std::get_if<acquire>(&what)) {
    // Who has something already may close a cycle: it is looked for among all who wait.
    const auto is_wanted = [&](owner_id owner) { return impl_->held.wanted_of(owner) > 0; };
    if (is_wanted({a->from.session, a->actor})
        || std::ranges::any_of(a->enclosing_owners(), is_wanted))
      result += std::min<std::uint64_t>(impl_->held.waiting(), max_cycle_steps);
  } else if (const auto* z = std::get_if<reap>(&what)) {
    // Of locks, singletons and entries, and of drains.
    result += has_to_reap() || z->unix_ms != 0 || z->cluster_ms != 0 ? 4 * z->most : 0;
  } else if (std::holds_alternative<open_session>(what)) {
    // What stays on drained nodes for want of another may move to the new one.
    for (auto id : who.drained())
      result += who.find(id)->hosted.size();
    result += impl_->singletons.records().timers().count(unhosted_reason::quarantined);
  }
  const auto batch_limit = reaped_at_once();
  const auto ask_tables = [&](const auto& cmd) {
    impl::for_each_table(*impl_, [&](const auto& table) {
      if constexpr (requires { table.effort(cmd, batch_limit); })
        result += table.effort(cmd, batch_limit);
    });
  };
  std::visit(ask_tables, what);
  return result;
}

} // namespace paxtor::registry
