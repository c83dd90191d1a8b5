// R7: answers from state.

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/deadlock.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"

namespace paxtor::registry {

namespace {

/// How much of a long queue, list or cycle is shown.
constexpr std::size_t max_hops_shown = 16;
constexpr std::size_t max_ended_shown = 20;

std::chrono::milliseconds milliseconds(duration x) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(x);
}

/// What the leader knows of a session's silence. `to`: a lock_holder or a node_report.
template <class Report>
void add_silence(Report& to, session_id of, const silences& silent, bool only_proof) {
  const auto known = silent.find(of);
  if (known == silent.end())
    return;
  to.silent = milliseconds(known->second.silent);
  if (!only_proof)
    to.release_due_in = milliseconds(known->second.release_due_in);
}

owner_info describe_owner(const owner_id& id, const session* of, std::string_view note = {}) {
  owner_info result;
  result.note = note;
  result.session = id.session.value;
  result.actor = id.actor.value;
  if (of != nullptr) {
    result.node = of->name;
    result.node_id = of->node.value;
  }
  return result;
}

} // namespace

bool is_answer_to(const query& what, const report& answer) {
  if (backup_cursor_of(what) != nullptr)
    return std::holds_alternative<backup_part>(answer);
  return std::visit(
    [&answer]<class Query>(const Query&) {
      return std::holds_alternative<typename Query::reply>(answer);
    },
    what);
}

std::string machine::impl::describe(const std::vector<cycle_hop>& cycle) const {
  deadlock_cycle result;
  for (std::size_t i = 0; i < cycle.size(); ++i) {
    if (cycle.size() > max_hops_shown && i == max_hops_shown - 1) {
      result.omitted = cycle.size() - max_hops_shown;
      i = cycle.size() - 1;
    }
    const auto& hop = cycle[i];
    // What the one before in the cycle waits for: held by this owner, or wanted earlier by it.
    const auto& wanted = cycle[i > 0 ? i - 1 : cycle.size() - 1].key->second;
    deadlock_wait wait{.owner = hop.who, .key = brief(hop.key->first)};
    if (const auto* of = who.find(hop.who.session))
      wait.node = of->name;
    if (!held.is_free(wanted) && wanted.who->first == hop.who)
      wait.holds = token{wanted.grant};
    if (const auto* shared = held.seats().find(wanted, hop.who)) {
      wait.holds = token{shared->record->second.grant};
      wait.shares = true;
    }
    result.waits.push_back(std::move(wait));
  }
  return encode_cycle(result);
}

stored_entry machine::impl::report_of(const term& key, const kv::entry& x) const {
  stored_entry result{key.text(), x.value, x.since.value, {}};
  if (x.owner)
    result.owned_by = describe_owner(*x.owner, who.find(x.owner->session));
  return result;
}

std::optional<stored_entry> machine::impl::ask(const query_get& what, const silences&) const {
  const auto* x = entries.find(what.bucket, what.key);
  return x != nullptr ? std::optional{report_of(x->first, x->second)} : std::nullopt;
}

lock_report machine::impl::report_of(const std::string& key, const lock& x, const silences& silent,
                                     std::size_t most_waiting, std::size_t most_holders) const {
  lock_report result;
  result.key = key;
  for (const auto& [record, slot, holders] : held.holders_of(x)) {
    result.state = lock_state::held;
    if (holders > 1 && ++result.shared_count > most_holders)
      continue;
    const auto& id = record->who->first;
    const auto* of = who.find(id.session);
    lock_holder holder{describe_owner(id, of, held.note_of(id))};
    holder.token = record->grant;
    holder.at = wall_time_of(record->at);
    holder.kind = record->strict == 1 ? ownership::strict : ownership::bounded;
    // With the texts of thousands of ends, the answer might not fit into a frame.
    if (result.shared_count <= max_waiting_shown)
      holder.taken_from = taken_from(token{record->grant}, who);
    holder.session_open = of != nullptr && who.is_here(of->node);
    holder.slot = slot;
    holder.max_holders = holders;
    if (canary("WHY_LIES"))
      holder.actor = 0;
    add_silence(holder, id.session, silent, record->strict == 1);
    if (const auto heard = silent.find(id.session); heard != silent.end())
      holder.unreachable = std::ranges::count(heard->second.unreachable_owners, holder.actor) > 0;
    if (holder.release_due_in)
      *holder.release_due_in += std::chrono::milliseconds{held.delay_of(key, id)};
    if (!result.holder)
      result.holder = holder;
    if (holders > 1)
      result.shared_by.push_back(std::move(holder));
  }
  if (x.queue && most_waiting > 0) {
    // S5: who has ended does not wait, though its place is still to be reaped.
    const auto& ended = held.to_reap();
    const auto waits = [&](const place& p) { return !has_ended(ended, p.who->first); };
    const auto& queue = *x.queue;
    result.waiting_count =
      ended.empty() ? queue.size()
                    : static_cast<std::uint64_t>(std::count_if(queue.begin(), queue.end(), waits));
    for (auto p = queue.begin(); p != queue.end() && result.waiting.size() < most_waiting; ++p) {
      if (!waits(*p))
        continue;
      const auto& id = p->who->first;
      lock_waiter waiter{describe_owner(id, who.find(id.session), held.note_of(id))};
      waiter.position = result.waiting.size() + 1;
      waiter.since = p->since.value;
      waiter.at = wall_time_of(p->at);
      waiter.max_holders = p->holders;
      result.waiting.push_back(std::move(waiter));
    }
  }
  for (const auto& delayed : held.delays().list(key)) {
    const std::chrono::milliseconds left{delayed.left_ms};
    ++result.delayed_count;
    result.delay_left = std::min(result.delay_left.value_or(left), left);
  }
  // Its first waiter waits for another key as well, or for the reaping.
  if (!result.holder && (!result.waiting.empty() || result.delayed_count > 0))
    result.state = lock_state::reserved;
  return result;
}

lock_report machine::impl::ask(const query_holders& query, const silences&) const {
  const auto x = held.record_of(query.key);
  return x != held.all().end() ? report_of(x->first, x->second, {}, 0, max_holders) : lock_report{};
}

lock_report machine::impl::ask(const query_why& what, const silences& silent) const {
  lock_report result;
  if (const auto x = held.record_of(what.key); x != held.all().end())
    result = report_of(x->first, x->second, silent, max_waiting_shown, max_holders);
  result.key = what.key.text();
  result.singleton = ask(query_name{what.key}, silent);
  for (const auto kind : {state_kind::singleton, state_kind::lock}) {
    const auto key = other_key_of_state(kind, what.key).value_or(what.key);
    if (const auto* kept = states.find(kind, key))
      result.saved.push_back(outline_of(kind, key, *kept));
  }
  return result;
}

std::optional<stored_state> machine::impl::ask(const query_state& what, const silences&) const {
  const auto* kept = states.cache().find(what.kind, what.key, true);
  const auto other_key = kept == nullptr ? other_key_of_state(what.kind, what.key) : std::nullopt;
  const auto& key = other_key ? *other_key : what.key;
  if (other_key)
    kept = states.cache().find(what.kind, key, true);
  if (kept == nullptr)
    return std::nullopt;
  return states.page_of(what.kind, key, *kept, what.next_part, what.page_bytes);
}

member_list machine::impl::ask(const query_members& what, const silences& silent) const {
  member_list result;
  for (const auto& [id, x] : who.all()) {
    if (result.members.size() >= std::min(what.limit, max_listed)) {
      result.more = true;
      break;
    }
    auto& member = result.members.emplace_back();
    member.node = x.name;
    member.node_id = x.node.value;
    member.session = id.value;
    member.endpoint = x.endpoint;
    member.open = x.open;
    member.types = x.types;
    std::erase_if(member.types, is_interface_tag);
    std::erase_if(member.types, is_rebalance_tag);
    std::erase(member.types, extended_cells_tag);
    member.labels = x.labels;
    member.capacity = x.capacity;
    const auto has = held.tally(id);
    member.locks = has.held;
    member.waits = has.waits;
    member.singletons = x.open ? x.hosted.size() : 0;
    member.drained = x.drained;
    add_silence(member, id, silent, !x.open);
    if (const auto heard = silent.find(id); heard != silent.end()) {
      member.ttl = milliseconds(heard->second.ttl);
      member.clock_offset = heard->second.clock_offset;
    }
  }
  const auto& ended = who.ended();
  for (auto x = ended.rbegin(); x != ended.rend() && result.ended.size() < max_ended_shown; ++x) {
    // Commands come and go all day: only those that did not leave by themselves are news.
    if (x->reason != end_reason::left)
      result.ended.push_back(describe_end(*x));
  }
  return result;
}

std::optional<singleton_report> machine::impl::ask(const query_name& what, const silences&) const {
  if (what.twin_of_type)
    return singletons.twin_of(what.name, *what.twin_of_type);
  const auto& records = singletons.records();
  const auto x = records.find(what.name);
  return x ? std::optional{records.report_of(what.name, (*x)->second)} : std::nullopt;
}

event_list machine::impl::ask(const query_events& what, const silences&) const {
  event_list result;
  result.next_index = what.after_index;
  result.next_part = what.after_part;
  result.next_number = what.after_number;
  // Told by a log that is lost: this one has not come so far.
  if (const auto last = events.last(); std::pair{what.after_index, what.after_part} > last)
    std::tie(result.next_index, result.next_part, result.next_number, result.missed) =
      std::tuple{last.first, last.second, std::uint64_t{0}, std::uint64_t{1}};
  return result;
}

key_history machine::impl::ask(const query_history& what, const silences& silent) const {
  const auto now = ask(query_why{what.key}, silent);
  key_history result;
  result.key = what.key.text();
  for (const auto& present : now.holders()) {
    auto& holder = result.owners.emplace_back();
    static_cast<owner_info&>(holder) = present;
    holder.token = present.token;
    holder.from = present.at;
  }
  if (now.singleton && now.singleton->actor != 0) {
    const auto& x = *now.singleton;
    auto& running = result.owners.emplace_back();
    static_cast<owner_info&>(running) = {x.node, x.node_id, x.session, x.actor, x.note};
    running.token = x.token;
    running.kind = event_kind::singleton_started;
    running.from = x.at;
  }
  std::sort(result.owners.begin(), result.owners.end(),
            [](const past_owner& x, const past_owner& y) { return x.token > y.token; });
  return result;
}

cluster_counts machine::impl::ask(const query_counts&, const silences&) const {
  cluster_counts result;
  for (const auto& [id, x] : who.all()) {
    result.sessions += x.open ? 1 : 0;
    result.expired_with_strict_locks += x.open || is_over(x) ? 0 : 1;
  }
  result.locks = held.held();
  result.owners = held.owners();
  result.waiters = held.waiting();
  const auto& unhosted = singletons.records().timers();
  result.names = singletons.records().all().size() - unhosted.count(unhosted_reason::dormant);
  result.quarantined = unhosted.count(unhosted_reason::quarantined);
  result.waiting_for_host = unhosted.count(unhosted_reason::waiting)
                            + unhosted.count(unhosted_reason::backing_off)
                            + unhosted.count(unhosted_reason::held);
  result.quarantined_key = unhosted.example_of(unhosted_reason::quarantined);
  for (const auto why :
       {unhosted_reason::held, unhosted_reason::waiting, unhosted_reason::backing_off})
    if (result.waiting_key.empty())
      result.waiting_key = unhosted.example_of(why);
  result.entries = entries.size();
  states.count(result);
  count_unreadable_states(result);
  result.last_index = last.value;
  result.round = epoch.round;
  result.leader = epoch.voter.value;
  result.level = level;
  result.granting = !awaits_begin(phase);
  if (last_backup_ms != 0)
    result.last_backup = wall_time{std::chrono::milliseconds{last_backup_ms}};
  return result;
}

} // namespace paxtor::registry
