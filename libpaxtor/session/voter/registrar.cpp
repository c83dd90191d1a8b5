#include "libpaxtor/session/voter/registrar.hpp"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/voter/replay.hpp"
#include "libpaxtor/session/voter/sync_parts.hpp"

namespace paxtor::session {

namespace {

/// A session that stays behind is sent a sync again after so many renewals at most.
constexpr std::uint32_t sync_again_after = 8;

/// The longest answer that a frame has room for.
constexpr std::size_t max_report_bytes = max_frame_bytes - 1024;

/// D9: followers of many keys wait under this number.
constexpr std::uint64_t any_followed_key = 0;

/// False: it asks for one thing already.
bool ask_for_less(registry::query& what) {
  return std::visit(
    [](auto& x) {
      if constexpr (requires { x.limit; }) {
        x.limit = std::min<std::uint64_t>(x.limit, registry::max_listed) / 2;
        return x.limit > 0;
      }
      return false;
    },
    what);
}

/// About how many bytes an answer takes on the wire.
std::size_t weight(const registry::answer& what) {
  std::size_t result = 64 + what.value.size() + what.detail.size() + 3 * what.slots.size();
  for (auto& where : what.where.empty() ? what.leaves : what.where)
    result += 64 + where.name.text().size() + where.node_name.size() + where.endpoint.size()
              + where.type.size();
  return result;
}

} // namespace

registrar::registrar(std::size_t effect_bytes, registry::cell_storage cells)
    : effect_bytes_(effect_bytes),
      backlog_bytes_(4 * cells.limits.unmerged_bytes),
      machine_(std::move(cells)) {}

void registrar::tick() {
  events_due_ = !events_.empty();
  observed_.tick();
  followed_.tick();
  machine_.trim_cache();
}

void registrar::balance(time_point now) {
  if (auto step = balancer_.tick(now, machine_)) {
    note_progress(applied_, last_);
    out_.notes.front().balance = std::move(step);
  }
  for (auto& probe : balancer_.take_probes())
    out_.probes.push_back(std::move(probe));
}

void registrar::on_merged(const registry::cell_section& merged) {
  machine_.on_merged(merged);
  note_progress(applied_, last_);
}

void registrar::lead(bool leading, duration rebalance_after) {
  // Nothing is sent again here: the agents' renewals carry their watermarks (R4), and they send
  // their unanswered commands again when they learn of the new leader (R1).
  leading_ = leading;
  balancer_ = balancer{rebalance_after};
  lags_.clear();
  proposed_ = {};
  names_.forget_renewals();
  observed_ = {};
  followed_ = {};
}

void registrar::install(const paxos::write_snapshot& snapshot) {
  if (registry::version_of_image(snapshot.image.view()) > registry::image_version) {
    unreadable_ = unreadable_.value_or(snapshot.last);
    return;
  }
  auto before = machine_.open_sessions();
  auto epoch_before = machine_.epoch();
  bool readable = machine_.restore(snapshot.image);
  PAXTOR_CHECK("I22", readable);
  voters_ = snapshot.voters;
  told_upto_.reset();
  comparison_.forget_own();
  note_progress(snapshot.upto, snapshot.last);
  // The lessor learns of sessions by events alone, so a jump in the log is told as events.
  auto& events = out_.notes.front().events;
  auto after = machine_.open_sessions();
  names_ = {};
  for (const auto& opened : after)
    names_.on_event(opened);
  auto holds = [](const auto& list, session_id id) {
    return std::any_of(list.begin(), list.end(), [id](const auto& x) { return x.session == id; });
  };
  for (auto& x : before)
    if (!holds(after, x.session))
      // How it ended was in entries that were never seen here: only that it did is known.
      events.push_back(registry::session_closed{x.session, x.node, registry::end_reason::left,
                                                x.name, "before a snapshot", 0, 0, 0, 0});
  for (auto& x : after)
    if (!holds(before, x.session))
      events.push_back(x);
  if (machine_.epoch() != epoch_before)
    events.push_back(registry::epoch_began{machine_.epoch()});
  answer_reads();
}

void registrar::apply(const std::vector<paxos::decided_entry>& entries) {
  apply(entries, proposed_.find(entries));
}

void registrar::apply(const std::vector<paxos::decided_entry>& entries,
                      const std::vector<const registry::command*>& decoded) {
  if (entries.empty())
    return;
  registry::outcome result;
  if (leading_)
    result.answers.reserve(entries.size());
  machine_.track_holders(!observed_.empty());
  machine_.track_cells(!followed_.empty());
  auto command = decoded.begin();
  for (auto& entry : entries) {
    const auto answered = result.answers.size();
    const auto* known = *command++;
    if (known == nullptr ? !apply_entry(machine_, entry, result)
                         : !apply_entry(machine_, entry, known, result))
      cannot_read(entry);
    if (leading_ && result.answers.size() > answered
        && result.answers.back().what.code == registry::status::name_taken)
      add_name_holder(entry, result.answers.back().what);
    if (state_comparison::notes(entry.at)
        && machine_.standing().level >= registry::oldest_served_level)
      comparison_.note(checksums_at(entry.at));
    if (entry.what.kind == paxos::entry_kind::configure)
      if (auto voters = paxos::configuration_of(entry.what))
        voters_ = std::move(*voters);
    if (!result.told.empty())
      gather(std::exchange(result.told, {}));
    if (!leading_)
      result.answers.clear();
  }
  note_progress(entries.back().where, entries.back().at);
  proposed_.forget_upto(applied_);
  gather(std::move(result));
  for (const auto key : machine_.take_changed_locks())
    observed_.on_changed(key, out_.send);
  const auto changed_cells = machine_.take_changed_cells();
  for (const auto key : changed_cells)
    followed_.on_changed(key, out_.send);
  if (!changed_cells.empty())
    followed_.on_changed(any_followed_key, out_.send);
  answer_reads();
}

bool registrar::apply_if_cheap(const std::vector<paxos::decided_entry>& entries,
                               std::uint64_t most_effort) {
  // Each entry costs 1 at least, so there is no need to decode many.
  if (entries.size() > most_effort)
    return false;
  std::uint64_t effort = 0;
  for (const auto& [upto, question] : reads_)
    effort += machine_.effort(question.what);
  auto decoded = proposed_.find(entries);
  std::vector<registry::command> others;
  auto next = decoded.begin();
  for (const auto& entry : entries) {
    auto& command = *next++;
    if (auto other = command != nullptr ? std::nullopt : command_of(entry.what)) {
      others.reserve(entries.size()); // So that no command moves.
      command = &others.emplace_back(std::move(*other));
    }
    effort += command ? machine_.effort(*command) : 1;
    // It places all singletons that have waited for it.
    effort += entry.what.kind == paxos::entry_kind::begin ? registry::effort_of_reading : 0;
    if (effort > most_effort)
      return false;
  }
  apply(entries, decoded);
  return true;
}

void registrar::cannot_read(const paxos::decided_entry& entry) {
  ++dropped_;
  if (!unreadable_)
    unreadable_ = entry.at;
}

void registrar::add_name_holder(const paxos::decided_entry& entry,
                                registry::answer& refusal) const {
  registry::command command;
  if (!decode(entry.what.data, command))
    return;
  if (const auto* open = std::get_if<registry::open_session>(&command))
    if (const auto holder = names_.find(open->name))
      refusal.value = encode(*holder);
}

void registrar::gather(std::vector<registry::told_event>&& told) {
  for (auto& x : told) {
    if (x.previous_index == 0) // V2: a migration starts the events anew.
      told_upto_.reset();
    PAXTOR_CHECK("I67", !told_upto_ || *told_upto_ == std::pair(x.previous_index, x.previous_part));
    told_upto_ = {x.what.index, x.what.part};
    for (const auto& who : voters_.members)
      if (x.voter.valid() && who.id == x.voter)
        x.what.who.node = who.name;
    events_.push_back(std::move(x));
  }
}

void registrar::gather(registry::outcome&& result) {
  for (const auto& x : result.events) {
    names_.on_event(x);
    if (const auto* closed = std::get_if<registry::session_closed>(&x))
      lags_.erase(closed->session);
  }
  auto& events = out_.notes.front().events;
  events.insert(events.end(), std::make_move_iterator(result.events.begin()),
                std::make_move_iterator(result.events.end()));
  if (!leading_)
    return;
  for (auto& x : result.answers)
    // To a session that has ended there is no node; it learns that from its renewal.
    if (x.node.valid())
      answers_[{x.node, x.session}].push_back(std::move(x.what));
  for (auto& x : result.effects) {
    auto node = x.node;
    if (x.at.valid() && weight(x) > effect_bytes_) {
      // One entry can grant very many at once (S5). A sync says all of them too, in parts.
      send_sync(x.session, x.previous);
      continue;
    }
    out_.send.push_back({node, std::move(x)});
  }
}

void registrar::note_progress(slot upto, index last) {
  applied_ = std::max(applied_, upto);
  last_ = std::max(last_, last);
  if (out_.notes.empty())
    out_.notes.emplace_back();
  out_.notes.front().upto = applied_;
  out_.notes.front().waiting = machine_.waiting();
  out_.notes.front().to_reap = machine_.has_to_reap();
  out_.notes.front().reaped_at_once = machine_.reaped_at_once();
  out_.notes.front().standing = machine_.standing();
  out_.notes.front().needs_clock = machine_.needs_clock();
  out_.notes.front().next_wake_ms = machine_.next_wake_ms();
  out_.notes.front().next_receipt_expiry_ms = machine_.next_receipt_expiry_ms();
  out_.notes.front().cells_stored = machine_.cells_in_memory().stored;
  out_.notes.front().merges_lag = merges_lag();
}

state_comparison::point registrar::checksums_at(index entry) const {
  const auto cells = machine_.cells_in_memory();
  return {entry, cells.checksum, cells.singletons_checksum};
}

bool registrar::merges_lag() const {
  return machine_.cells_in_memory().unmerged_bytes > backlog_bytes_;
}

void registrar::read(ready_read what) {
  if (what.upto <= applied_)
    answer(what);
  else if (reads_.size() < max_reads_waiting)
    reads_.emplace(what.upto, std::move(what));
  else
    ++dropped_;
}

void registrar::answer_reads() {
  auto end = reads_.upper_bound(applied_);
  for (auto i = reads_.begin(); i != end; ++i)
    answer(i->second);
  reads_.erase(reads_.begin(), end);
}

void registrar::answer(const ready_read& what) {
  if (const auto& save = what.to_judge) {
    const auto page = machine_.ask(std::get<registry::query_state>(what.what));
    note_progress(applied_, last_);
    out_.notes.front().judged.push_back(
      {save->node, save->command, judge_host_save(save->command, page)});
    return;
  }
  if (registry::backup_cursor_of(what.what) != nullptr) {
    out_.backups.push_back(what);
    return;
  }
  if (const auto* query = std::get_if<registry::query_holders>(&what.what))
    observed_.add(registry::key_number(id_of_key(query->key.text())), what.node, query->observer);
  const registry::silences none;
  const auto& silent = what.silent ? *what.silent : none;
  auto known = machine_.ask(what.what, silent);
  if (auto* counts = std::get_if<cluster_counts>(&known)) {
    counts->imbalance = imbalance();
    counts->rebalance = balancer_.status(machine_);
    counts->host_warnings = host_warnings();
  }
  if (const auto* query = std::get_if<registry::query_changes>(&what.what);
      query != nullptr && std::get<registry::feed_page>(known).current) {
    const std::string_view key{query->filter.key};
    followed_.add(key.empty() ? any_followed_key : registry::key_number(key), what.node,
                  query->follower);
  }
  if (registry::is_of_the_past(what.what)) {
    out_.past.questions.push_back({what.node, what.id, what.what, std::move(known)});
    return;
  }
  auto report = registry::encode(known);
  // Longer texts than anybody has: better a shorter answer than none.
  for (auto less = what.what; report.size() > max_report_bytes && ask_for_less(less);)
    report = registry::encode(machine_.ask(less, silent));
  out_.send.push_back({what.node, read_answer{what.id, std::move(report)}});
}

void registrar::sync(const watermark_note& note) {
  if (!leading_ || !machine_.is_open(note.session))
    return;
  names_.on_renewal(note.session, note.renewal);
  auto [i, fresh] = lags_.try_emplace(note.session, lag{note.watermark, 0});
  const bool moves = !fresh && note.watermark > i->second.watermark;
  if (moves)
    i->second = {note.watermark, 0};
  // A node that goes on taking effects misses none: it sees a gap by itself. The newest are on
  // their way, and a sync, which has all that the session ever resolved, would hold them up.
  if (moves || machine_.last_effect(note.session) <= note.watermark || canary("NOTHING_SENT_AGAIN"))
    return;
  // One that is slow to take a sync is not sent one after the other; but a part of it may be lost.
  const auto stuck = ++i->second.stuck;
  if (std::has_single_bit(stuck) || stuck % sync_again_after == 0)
    send_sync(note.session, note.watermark);
}

void registrar::send_sync(session_id session, index watermark) {
  auto effects = machine_.sync(session, watermark);
  if (!effects)
    return;
  for (auto& part : split(std::move(*effects), last_, effect_bytes_)) {
    auto node = part.node;
    out_.send.push_back({node, std::move(part)});
  }
}

registrar_output registrar::take_output() {
  std::vector<to_node> send;
  for (auto& [key, items] : answers_) {
    answers batch{key.second, {}};
    batch.items.reserve(items.size());
    std::size_t bytes = 0;
    for (auto& item : items) {
      bytes += weight(item);
      if (bytes > max_answer_bytes && !batch.items.empty()) {
        send.push_back({key.first, std::exchange(batch, answers{key.second, {}})});
        bytes = weight(item);
      }
      batch.items.push_back(std::move(item));
    }
    send.push_back({key.first, std::move(batch)});
  }
  answers_.clear();
  // Answers first: `queued` before the grant that follows it.
  send.insert(send.end(), std::make_move_iterator(out_.send.begin()),
              std::make_move_iterator(out_.send.end()));
  out_.send.clear();
  registrar_output result{std::move(send), std::move(out_.notes), std::exchange(out_.past, {})};
  result.probes = std::exchange(out_.probes, {});
  out_.notes.clear();
  result.backups = std::exchange(out_.backups, {});
  if (events_due_ || events_.size() >= many_events || !result.past.questions.empty()) {
    result.past.events = std::exchange(events_, {});
    events_due_ = false;
  }
  return result;
}

const registry::machine& registrar::machine() const {
  return machine_;
}

} // namespace paxtor::session
