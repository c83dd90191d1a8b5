#include "libpaxtor/registry/machine/machine.hpp"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"

namespace paxtor::registry {

namespace {

constexpr const char* not_open = "the session is not open; open one and start again";

/// Where the answer of a refused command goes.
void refuse(session_id session, node_id node, seq number, status code, std::string detail,
            outcome& out) {
  answer reply;
  reply.number = number;
  reply.code = code;
  reply.detail = std::move(detail);
  out.answers.push_back({session, node, std::move(reply)});
}

} // namespace

machine::machine(cell_storage storage) : impl_(std::make_unique<impl>(std::move(storage))) {}
machine::~machine() = default;
machine::machine(machine&&) noexcept = default;
machine& machine::operator=(machine&&) noexcept = default;

void machine::apply(index at, const command& what, outcome& out) {
  if (const auto* raise = std::get_if<set_level>(&what);
      raise != nullptr && raise->migrate && impl_->level == 0 && impl_->takes_effect(*raise))
    impl_ = impl_->carry_over(at, out);
  // V2: 19d7842 wrote no times, and a leader that migrates admits no session before it has. So
  // this leader's directory was opened by a24e44a before, and today's rules apply.
  if (impl_->phase == cluster_phase::legacy && impl_->events.now() != 0
      && std::holds_alternative<open_session>(what))
    impl_->enter(cluster_phase::serving);
  auto& cache = impl_->states.cache();
  const auto reads = cache.reads();
  impl_->apply(at, what, out);
  // Otherwise nothing leaves memory, so what `effort` has said of the next command stays true.
  if (cache.reads() != reads)
    cache.trim();
}

void machine::on_merged(const cell_section& merged) {
  PAXTOR_CHECK("I180", merged.last <= impl_->last);
  impl_->states.cache().on_merged(merged.last, merged.totals.rows() > 0);
}

void machine::trim_cache() {
  impl_->states.cache().trim();
}

cell_memory machine::cells_in_memory() const {
  const auto& cache = impl_->states.cache();
  return {cache.stored_upto().valid(),
          cache.unmerged_bytes(),
          cache.cached_bytes(),
          cache.reads(),
          cache.totals().checksum + cache.totals().bytes,
          impl_->singletons.records().checksum()};
}

std::vector<std::string> machine::rows_due(std::uint64_t unix_ms) const {
  const auto& cache = impl_->states.cache();
  auto keys = cache.stored_due(cell_order::sleepers_by_alarm, unix_ms);
  for (auto& key : cache.stored_due(cell_order::sleepers_by_expiry, unix_ms))
    keys.push_back(std::move(key));
  return keys;
}

void machine::impl::apply(index at, const command& what, outcome& out) {
  PAXTOR_CHECK("I12", at > last);
  last = at;
  events.begin(at);
  ends += most_ended(what);
  std::string why;
  bool valid = validate(what, why);
  if (const auto needed = level_needed(what);
      valid && needed > level && !canary("APPLIED_ABOVE_LEVEL")) {
    valid = false;
    why = describe_low_level(needed, level);
  }
  std::visit(
    [&](const auto& x) {
      using type = std::decay_t<decltype(x)>;
      if constexpr (std::is_same_v<type, open_session>) {
        if (valid)
          run(at, x, out);
        else
          refuse({}, x.node, seq{x.nth}, status::invalid, std::move(why), out);
      } else if constexpr (!requires { x.from; }) {
        if (valid)
          run(at, x, out);
      } else {
        auto* from = who.find_open(x.from.session);
        if (from == nullptr) { // R1
          refuse(x.from.session, {}, x.from.number, status::no_session, not_open, out);
          return;
        }
        if (!valid) {
          refuse(from->id, from->node, x.from.number, status::invalid, std::move(why), out);
          return;
        }
        auto verdict = from->applied.judge(x.from);
        if (verdict == window::verdict::below) // R1: nobody waits for an answer
          return;
        if (verdict == window::verdict::beyond) {
          refuse(from->id, from->node, x.from.number, status::invalid,
                 "more than " + std::to_string(max_window)
                   + " commands of this session are unanswered",
                 out);
          return;
        }
        from->applied.advance(x.from.done_below);
        answer reply;
        reply.number = x.from.number;
        if (verdict == window::verdict::repeated) {
          const auto& first = *from->applied.find(x.from.number);
          reply.code = first.code;
          reply.grant = first.grant;
          if (first.detail)
            reply.detail = *first.detail;
          repeat(x, *from, reply);
          out.answers.push_back({from->id, from->node, std::move(reply)});
          return;
        }
        constexpr auto kind =
          std::is_same_v<type, acquire> ? record::kind::acquire : record::kind::other;
        from->applied.note(x.from.number, kind);
        effect_list effects;
        run(at, *from, x, reply, effects);
        auto& known = *from->applied.find(x.from.number);
        known.code = reply.code;
        known.grant = reply.grant;
        if (!reply.detail.empty())
          known.detail = std::make_unique<std::string>(reply.detail);
        from->ended_owners.drop_below(from->applied.first_gap());
        from->forgotten.drop_below(from->applied.first_gap());
        from->saved.drop_below(from->applied.first_gap());
        if constexpr (std::is_same_v<type, acquire>)
          if (reply.code == status::queued && x.keys.size() == 1)
            note_wanted(x.keys.front(), out);
        out.answers.push_back({from->id, from->node, std::move(reply)});
        send(at, effects, out);
      }
    },
    what);
  events.take(out.told);
  check_quick();
}

namespace {

/// R20: takes the hints out of `effects`. A hint has no `at`, and is no part of its session's
/// chain: that is replicated state, and voters of Paxtor 0.6.0 give no hints.
void send_hints(const sessions& who, effect_list& effects, outcome& out) {
  const auto is_hint = [](const auto& addressed) {
    const auto* pending = std::get_if<name_pending>(&addressed.second);
    return pending != nullptr && !pending->leaves.empty();
  };
  for (const auto& addressed : effects.all) {
    if (!is_hint(addressed))
      continue;
    const auto* to = who.find_open(addressed.first);
    PAXTOR_CHECK("I13", to != nullptr);
    auto& hint = out.effects.emplace_back();
    hint.session = to->id;
    hint.node = to->node;
    hint.effects = {addressed.second};
  }
  std::erase_if(effects.all, is_hint);
}

} // namespace

void machine::impl::send(index at, effect_list& effects, outcome& out) {
  auto& all = effects.all;
  // B1: `begin_granting` sends the start orders.
  if (held.paused())
    std::erase_if(all,
                  [](const auto& x) { return std::holds_alternative<start_singleton>(x.second); });
  send_hints(who, effects, out);
  if (all.empty())
    return;
  const auto by_session = [](const auto& x, const auto& y) { return x.first < y.first; };
  if (!std::is_sorted(all.begin(), all.end(), by_session)) // A stable sort always allocates.
    std::stable_sort(all.begin(), all.end(), by_session);
  for (auto pos = all.begin(); pos != all.end();) {
    auto end = std::find_if(pos, all.end(), [&](const auto& x) { return x.first != pos->first; });
    auto* to = who.find_open(pos->first);
    PAXTOR_CHECK("I13", to != nullptr);
    // One message for each session and entry (I13): a node takes a second one for a repeat.
    auto told = out.effects.end();
    if (to->last_effect == at)
      told = std::find_if(out.effects.begin(), out.effects.end(),
                          [&](const auto& x) { return x.session == to->id && x.at == at; });
    if (told == out.effects.end()) {
      told = out.effects.emplace(told);
      told->session = to->id;
      told->node = to->node;
      told->at = at;
      told->previous = std::exchange(to->last_effect, at);
    }
    auto budget = max_cells_in_orders;
    for (; pos != end; ++pos) {
      if (auto* order = std::get_if<start_singleton>(&pos->second))
        states.complete(*order, budget);
      told->effects.push_back(std::move(pos->second));
    }
  }
}

void machine::begin_epoch(index at, ballot by, outcome& out) {
  PAXTOR_CHECK("I12", at > impl_->last);
  impl_->last = at;
  // S3: an old leader's epoch entry may be recovered behind a newer one, and its expirations behind
  // that. Were the old epoch in force again there, they would expire sessions that the newer leader
  // has renewed. So epochs only rise.
  if (by <= impl_->epoch && !canary("EPOCHS_FALL"))
    return;
  impl_->epoch = by;
  impl_->ends = 0;
  out.events.emplace_back(epoch_began{by});
  impl_->events.begin(at);
  impl_->events.elected(by);
  impl_->events.take(out.told);
}

void machine::time_is(std::uint64_t unix_ms) {
  impl_->events.time_is(unix_ms);
}

void machine::voters_are(index at, std::string names, outcome& out) {
  impl_->events.begin(at);
  impl_->events.voters_are(std::move(names));
  impl_->events.take(out.told);
}

void machine::tell_events(bool on) {
  impl_->events.tell(on);
}

void machine::track_holders(bool on) {
  impl_->held.track_changes(on);
}

std::vector<std::uint64_t> machine::take_changed_locks() {
  return impl_->held.take_changes();
}

void machine::track_cells(bool on) {
  impl_->states.track_changes(on);
}

std::vector<std::uint64_t> machine::take_changed_cells() {
  return impl_->states.take_changes();
}

std::optional<effects_for> machine::sync(session_id session, index watermark) const {
  const auto* to = impl_->who.find_open(session);
  if (to == nullptr)
    return std::nullopt;
  effects_for result;
  result.session = to->id;
  result.node = to->node;
  result.at = to->last_effect;
  result.previous = watermark;
  result.complete = true;
  for (auto& x : impl_->held.grants(session, token{watermark.value})) {
    auto slots = impl_->held.slots_of(x.who, x.keys);
    result.effects.emplace_back(
      lock_granted{x.who.actor, x.of, x.grant, std::move(x.keys), std::move(slots)});
  }
  auto budget = max_cells_in_orders;
  for (auto what : to->hosted) {
    const auto& x = what->second;
    if (!x.actor().valid() && x.grant.value > watermark.value && !impl_->held.paused()) {
      start_singleton order{what->first, x.grant, x.spec, {}, 0, x.is_only_woken()};
      impl_->states.complete(order, budget);
      result.effects.emplace_back(std::move(order));
    }
    if (x.asked_at() > watermark)
      result.effects.emplace_back(hand_over_of(what->first, x));
  }
  const auto& records = impl_->singletons.records();
  for (const auto& [what, since] : to->watching) {
    if (records.can_be_told(what->second))
      result.effects.emplace_back(name_located{records.where(what->first, what->second)});
    else
      result.effects.emplace_back(name_pending{what->first,
                                               impl_->singletons.ended_host_of(what->second),
                                               records.leaves(what->first, what->second)});
  }
  return result;
}

index machine::last_effect(session_id session) const {
  const auto* x = impl_->who.find_open(session);
  return x != nullptr ? x->last_effect : index{};
}

bool machine::is_open(session_id session) const {
  return impl_->who.find_open(session) != nullptr;
}

std::vector<session_opened> machine::open_sessions() const {
  std::vector<session_opened> result;
  for (const auto& [id, x] : impl_->who.all()) {
    if (x.open)
      result.push_back({id, x.node, x.name, x.ttl_ms, !x.types.empty()});
  }
  return result;
}

ballot machine::epoch() const {
  return impl_->epoch;
}

std::uint64_t machine::waiting() const {
  return impl_->held.waiting();
}

bool machine::has_to_reap() const {
  return impl_->next_to_reap().valid() || impl_->singletons.has_due() || impl_->held.has_to_serve()
         || impl_->held.delays().has_due() || impl_->states.has_discarded_parts();
}

bool machine::needs_clock() const {
  return impl_->singletons.needs_clock() || !impl_->held.delays().empty();
}

std::uint64_t machine::next_receipt_expiry_ms() const {
  return impl_->states.next_receipt_expiry_ms();
}

balance_view machine::balance() const {
  const auto& singletons = impl_->singletons;
  return {impl_->who,         singletons.records(), impl_->held,
          singletons.round(), singletons.crashes(), impl_->last};
}

std::uint64_t machine::next_wake_ms() const {
  return impl_->states.next_wake_ms();
}

std::uint64_t machine::reaped_at_once() const {
  return impl_->held.reaped_at_once();
}

report machine::ask(const query& what, const silences& silent) const {
  auto& cache = impl_->states.cache();
  const auto reads = cache.reads();
  auto answer = std::visit([&](const auto& x) { return report{impl_->ask(x, silent)}; }, what);
  if (cache.reads() != reads)
    cache.trim();
  return answer;
}

blob machine::image() const {
  return blob{impl_->save(image_scope::whole)};
}

blob machine::snapshot_image() const {
  return blob{impl_->save(image_scope::unmerged)};
}

std::optional<blob> machine::image_within(std::size_t most_bytes) const {
  try {
    return blob{impl_->save(image_scope::unmerged, most_bytes)};
  } catch (const image_writer::too_large&) {
    return std::nullopt;
  }
}

bool machine::restore(const blob& image, bool share) {
  auto fresh = std::make_unique<impl>(impl_->states.cache().storage());
  if (!fresh->load(image, share))
    return false;
  fresh->events.tell(impl_->events.tells());
  impl_ = std::move(fresh);
  return true;
}

void machine::check_all() const {
  impl_->check_quick();
  if (const char* broken = impl_->audit())
    check_failed(broken, "audit of the registry", __FILE__, __LINE__);
}

std::optional<machine::holder> machine::holder_of(const term& key) const {
  const auto* x = impl_->held.find(key);
  if (x == nullptr || impl_->held.is_free(*x))
    return std::nullopt;
  return holder{x->who->first, token{x->grant},
                x->strict == 1 ? ownership::strict : ownership::bounded};
}

bool machine::nothing_left() const {
  return impl_->who.all().empty() && impl_->held.empty()
         && !impl_->singletons.records().any_hosted() && impl_->entries.owned() == 0;
}

void machine::impl::check_quick() const {
  PAXTOR_CHECK("I13", held.counts_agree());
  PAXTOR_CHECK("I13",
               !who.all().empty() || (held.owners() == 0 && !singletons.records().any_hosted()));
}

const char* machine::impl::audit() const {
  const char* broken = nullptr;
  for_each_table(*this, [&broken](const auto& table) {
    if (broken == nullptr)
      broken = table.audit();
  });
  if (broken != nullptr)
    return broken;
  for (const auto& [id, x] : who.all()) {
    auto has = held.tally(id);
    const bool ending = held.to_reap().contains({id, {}});
    if (x.open ? ending || singletons.records().to_reap().contains(id)
               : !ending && (has.waits != 0 || (has.held == 0 && !has_rest(x))))
      return "I13";
  }
  for (const auto& [id, x] : held.all_owners()) {
    const auto* of = who.find(id.session);
    if (of == nullptr)
      return "I11";
    if (of->open || held.to_reap().contains({id.session, {}}))
      continue;
    // F5: what an expired session still holds, it holds strictly.
    if (x.extra)
      return "I11";
    if (!held.all_strict(x))
      return "I11";
  }
  for (const auto& [name, bucket] : entries.all()) {
    for (const auto& [key, x] : bucket) {
      if (x.owner && who.find_open(x.owner->session) == nullptr && !entries.has_ended(x))
        return "I13";
    }
  }
  return nullptr;
}

} // namespace paxtor::registry
