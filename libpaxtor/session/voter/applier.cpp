#include "libpaxtor/session/voter/applier.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/voter/backup.hpp"
#include "libpaxtor/session/voter/replay.hpp"

namespace paxtor::session {

namespace {

/// D3: how long before its alarm a cell is read.
constexpr std::uint64_t read_ahead_ms = 1000;
/// D5: free disk space is reported in these units.
constexpr std::uint64_t free_bytes_unit = std::uint64_t{1} << 20U;

} // namespace

applier::applier(const paxos::recovered& state, paxos::configuration initial,
                 const paxos::timing& times, const paxos::limits& bounds, time_point now,
                 std::size_t effect_bytes, registry::cell_storage cells)
    : cells_(std::move(cells)),
      now_(now),
      learner_(state.self, state, initial, times, bounds, now),
      registrar_(effect_bytes, cells_),
      catch_up_(cells_, times,
                state.snapshot && state.snapshot_lost ? state.snapshot->last : index{}) {
  registrar_.voters_are(std::move(initial));
  learner_.install_only_if([this](voter_id from, const paxos::write_snapshot& fetched) {
    return may_install(from, fetched);
  });
}

void applier::expect_legacy_log() {
  origin_ = legacy_origin(learner_.voters());
  registrar_.install(*origin_);
}

void applier::step(time_point now, voter_id from, const paxos::message& message) {
  now_ = now;
  if (const auto* page = std::get_if<paxos::learned_state>(&message))
    return catch_up_.on_page(now, from, *page);
  if (const auto* checksums = std::get_if<paxos::compare_state>(&message)) {
    dropped_ += registrar_.comparison().hear(from, *checksums, learner_.voters()) ? 0 : 1;
    return;
  }
  const auto* asked = std::get_if<paxos::learn_state>(&message);
  if (registry::cell_request request; asked != nullptr && decode(asked->request.view(), request))
    return serve_page(request, page_for_voter{from, asked->number});
  learner_.step(now, from, message);
}

void applier::tick(time_point now, std::uint64_t unix_ms) {
  now_ = now;
  learner_.tick(now);
  registrar_.tick();
  catch_up_.tick(now, learner_.decided_upto());
  if (leads_ && unix_ms != 0 && !awaited_)
    read_ahead(unix_ms);
  if (leads_ && !awaited_)
    registrar_.balance(now);
  if (!cells_.store)
    return;
  condition_ = store_now();
  if (now >= compare_at_ && !awaited_)
    compare_with_others();
}

void applier::hear(const leader_news& news) {
  if (news.leading) {
    leads_ = *news.leading;
    registrar_.lead(leads_, news.rebalance_after);
  }
  if (news.proposed)
    registrar_.proposed().add(news.proposed);
  // A sync reads cells. The node's next renewal asks again.
  if (!awaited_)
    for (const auto& note : news.watermarks)
      registrar_.sync(note);
  for (const auto& question : news.reads)
    registrar_.read(question);
}

applier_output applier::take_output(std::uint64_t most_effort) {
  if (const auto peer = catch_up_.take_finished())
    learner_.resume_fetching(now_, *peer);
  // The log's own bounds miss small entries that change large cells.
  if (learner_.snapshots_idle() && unmerged_snapshot() == nullptr && !awaited_
      && machine().cells_in_memory().unmerged_bytes >= cells_.limits.unmerged_bytes)
    learner_.want_snapshot_of(applied());
  auto learned = learner_.take_output();
  if (learned.install)
    install(std::move(*learned.install));
  if (decided_.empty())
    decided_ = std::move(learned.decided);
  else
    decided_.insert(decided_.end(), std::make_move_iterator(learned.decided.begin()),
                    std::make_move_iterator(learned.decided.end()));
  if (!awaited_)
    apply(most_effort);
  if (learned.want_snapshot) {
    next_task_ = std::move(learned.want_snapshot);
    if (!next_task_->base)
      next_task_->base = origin_;
  }
  auto applied = registrar_.take_output();
  for (const auto& request : applied.backups)
    serve_backup_part(request, applied.send);
  if (auto request = catch_up_.take_request())
    learned.send.push_back(std::move(*request));
  if (auto checksums = std::exchange(checksums_, std::nullopt))
    learned.send.push_back(std::move(*checksums));
  applier_output out{std::move(learned.send),
                     std::move(learned.writes),
                     std::move(applied.notes),
                     std::move(applied.send),
                     changes(),
                     std::move(applied.past),
                     std::nullopt};
  out.read_cells = std::exchange(reads_, {});
  out.probes = std::move(applied.probes);
  out.more = !decided_.empty() && !awaited_;
  schedule(out);
  return out;
}

// -- the cell store -------------------------------------------------------------------------------

registry::store_fit applier::fit_of(const paxos::write_snapshot& snapshot) const {
  const auto section = registry::cells_of_image(snapshot.image, false);
  return section && cells_.store ? registry::fit_of(cells_.store->marks(), *section)
                                 : registry::store_fit::ready;
}

bool applier::may_install(voter_id from, const paxos::write_snapshot& fetched) {
  // While the store is written, its marks may be neither final nor durable.
  const bool needs_store = cells_.store && registry::needs_cell_store(fetched.image);
  const bool is_written = writing_ && !std::holds_alternative<scrub_order>(*writing_);
  const bool too_old = fetched.upto < learner_.lost_upto() && !canary("REPAIR_GOES_BACK");
  if (!awaited_ && !too_old
      && (!needs_store || (!is_written && fit_of(fetched) != registry::store_fit::unfit)))
    return true;
  catch_up_.start(now_, from, fetched.upto);
  return false;
}

void applier::install(paxos::write_snapshot snapshot) {
  decided_.clear();
  next_task_.reset();
  installed_upto_ = snapshot.upto;
  if (fit_of(snapshot) == registry::store_fit::ready || canary("INSTALL_BEFORE_COPY"))
    registrar_.install(snapshot);
  else
    awaited_ = std::move(snapshot);
}

const paxos::write_snapshot* applier::unmerged_snapshot() const {
  const auto& stored = learner_.stored();
  const bool unmerged =
    cells_.store && stored && stored->upto != merged_upto_
    && registry::version_of_image(stored->image.view()) >= registry::level_2_image;
  return unmerged ? &*stored : nullptr;
}

void applier::schedule(applier_output& out) {
  if (out.more && cells_.store)
    return; // I181
  const auto* unmerged = unmerged_snapshot();
  // A snapshot before the installed one would undo what the installation has checked.
  if (!writing_ && unmerged != nullptr && unmerged->upto >= installed_upto_)
    out.write_cells = writing_ = merge_order{unmerged->upto, unmerged->image, scrub_};
  else if (auto page = writing_ || awaited_ ? std::nullopt : catch_up_.take_page())
    out.write_cells = writing_ = stage_order{std::move(*page)};
  else if (!writing_ && unmerged == nullptr && scrub_due())
    out.write_cells = writing_ = scrub_order{scrub_};
  if (unmerged == nullptr || canary("SNAPSHOT_BEFORE_MERGE"))
    out.want_snapshot = std::exchange(next_task_, std::nullopt);
}

void applier::cells_written(time_point now) {
  now_ = now;
  const auto done = std::exchange(writing_, std::nullopt);
  if (done && std::holds_alternative<scrub_order>(*done)) {
    scrub_at_ = now + (scrub_->at_start() ? cells_.limits.scrub_pause : cells_.limits.scrub_step);
    return;
  }
  const auto* merge = done ? std::get_if<merge_order>(&*done) : nullptr;
  if (merge == nullptr)
    return catch_up_.on_staged(now);
  merged_upto_ = merge->upto;
  if (merge->upto < installed_upto_)
    return;
  if (const auto snapshot = std::exchange(awaited_, std::nullopt))
    registrar_.install(*snapshot);
  if (const auto section = registry::cells_of_image(merge->image, false); section && !unreadable())
    registrar_.on_merged(*section);
}

void applier::serve_page(const registry::cell_request& request, page_receiver to) {
  if (!cells_.store)
    return;
  if (request.not_before <= learner_.last_index())
    learner_.want_snapshot_of(request.not_before);
  page_order order{request, to};
  // The cell store's marks are those of the registry, which counts no change of the voters.
  if (const auto& stored = learner_.stored(); stored && request.not_before <= stored->last)
    if (const auto section = registry::cells_of_image(stored->image, false))
      order.request.not_before = std::min(request.not_before, section->last);
  reads_.emplace_back(std::move(order));
}

void applier::serve_backup_part(const ready_read& request, std::vector<to_node>& send) {
  const auto& cursor = *registry::backup_cursor_of(request.what);
  if (cursor.cells && cells_.store)
    return serve_page(*cursor.cells, page_for_backup{request.node, request.id});
  auto part = serve_backup(learner_, cursor, origin_ ? origin_->image : blob{});
  send.push_back(
    {request.node, read_answer{request.id, registry::encode(registry::report{std::move(part)})}});
}

void applier::read_ahead(std::uint64_t unix_ms) {
  auto due = machine().rows_due(unix_ms + read_ahead_ms);
  std::ranges::sort(due);
  prefetch_order order;
  for (const auto& key : due)
    if (!std::ranges::binary_search(read_ahead_, key))
      order.ranges.push_back({key, 1, false});
  read_ahead_ = std::move(due);
  if (!order.ranges.empty())
    reads_.emplace_back(std::move(order));
}

bool applier::scrub_due() const {
  // Nobody could repair a voter that is alone, and it serves all other keys while it runs.
  return now_ >= scrub_at_ && !awaited_ && machine().cells_in_memory().stored && !copying()
         && !other_voters().empty();
}

std::vector<voter_id> applier::other_voters() const {
  std::vector<voter_id> others;
  for (const auto& voter : learner_.voters().members)
    if (voter.id != learner_.self())
      others.push_back(voter.id);
  return others;
}

void applier::compare_with_others() {
  compare_at_ = now_ + cells_.limits.compare_every;
  if (machine().standing().level < registry::oldest_served_level || unreadable()
      || !learner_.voters().contains(learner_.self()))
    return;
  auto& comparison = registrar_.comparison();
  const auto own = registrar_.checksums_at(applied());
  if (const auto entry = comparison.contradicted(own, learner_.voters()))
    throw registry::cell_damage{
      "this voter's saved state differs from that of the other voters after log entry "
      + to_string(*entry)};
  if (auto others = other_voters(); !others.empty())
    checksums_ = {std::move(others), paxos::role::learner, comparison.message(own)};
}

store_condition applier::store_now() const {
  store_condition now{.merges_lag = !awaited_ && registrar_.merges_lag(), .copy = copying()};
  const auto free = cells_.store->free_bytes();
  if (!free)
    return now;
  now.free_bytes = *free - *free % free_bytes_unit;
  if (*free < cells_.limits.disk_reserve_bytes)
    now.room = disk_room::none;
  else if (*free < 2 * cells_.limits.disk_reserve_bytes)
    now.room = disk_room::low;
  return now;
}

// -- the log --------------------------------------------------------------------------------------

std::optional<blob> applier::small_image(const paxos::snapshot_task& task) const {
  const auto most = leads_ ? small_image_bytes : small_follower_image_bytes;
  if (applied() != task.last || (task.base && task.base->image.size() > most))
    return std::nullopt;
  return machine().image_within(most);
}

void applier::apply(std::uint64_t most_effort) {
  if (most_effort == no_limit)
    registrar_.apply(std::exchange(decided_, {}));
  else if (registrar_.apply_if_cheap(decided_, most_effort))
    decided_.clear();
}

std::optional<log_news> applier::changes() {
  const auto stored = learner_.stored_upto();
  const auto standing = machine().standing();
  const auto level =
    standing.phase != registry::cluster_phase::blank ? std::optional{standing.level} : std::nullopt;
  if (told_.stored_upto == stored && told_.voters.since == learner_.voters_since()
      && told_.voters.known() && told_.level == level && told_.store == condition_)
    return std::nullopt;
  told_ = {{learner_.voters_since(), learner_.voters()}, stored, level, condition_};
  return told_;
}

} // namespace paxtor::session
