#include "libpaxtor/registry/cells/cell_merge.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/cells/cell_copy.hpp"

namespace paxtor::registry {

namespace {

/// The next snapshot waits for this merge, so the rest of the free space waits for the next merge.
constexpr int max_shrinks = 128;

} // namespace

store_fit fit_of(const store_marks& marks, const cell_section& image) {
  if (!image.stored_upto.valid()
      || (marks.merged >= image.stored_upto && marks.reach <= image.last))
    return store_fit::ready;
  const auto& copy = marks.copy;
  const bool covered =
    copy && copy_covers(*copy, image)
    && (copy->whole || (marks.merged >= copy->base && marks.reach <= image.last));
  return covered ? store_fit::staged : store_fit::unfit;
}

cell_merge::cell_merge(cell_storage storage, cell_section image, std::shared_ptr<cell_scrub> scrub)
    : storage_(std::move(storage)), image_(std::move(image)), scrub_(std::move(scrub)) {}

bool cell_merge::step() {
  switch (phase_) {
    case phase::begin:
      phase_ = begin();
      return false;
    case phase::take_staged:
      phase_ = take_staged();
      return false;
    case phase::write_rows:
      phase_ = write_rows();
      return false;
    case phase::finish:
      phase_ = finish();
      return false;
    case phase::tidy:
      break;
  }
  if (tidy())
    return false;
  if (!canary("MERGE_NOT_SYNCED"))
    storage_.store->sync();
  return true;
}

cell_merge::phase cell_merge::begin() {
  auto& store = *storage_.store;
  auto marks = store.marks();
  if (marks.merged == image_.last && marks.reach == image_.last)
    return phase::finish;
  const auto fit = fit_of(marks, image_);
  if (fit == store_fit::unfit)
    throw cell_damage{"the saved state on this voter's disk does not belong to its snapshot"};
  if (fit == store_fit::staged || !image_.stored_upto.valid())
    *scrub_ = {};
  if (fit == store_fit::staged)
    return phase::take_staged;
  if (!image_.stored_upto.valid())
    store.clear(cell_area::main, {{}, {}, image_.last, marks.copy});
  return phase::write_rows;
}

cell_merge::phase cell_merge::take_staged() {
  auto& store = *storage_.store;
  auto marks = store.marks();
  const auto copy = marks.copy.value_or(copy_progress{});
  const index copied_upto{copy.cursor.next_change.number - 1};
  if (copy.whole) {
    store.promote_staged({copied_upto, copy.reach, copy.base, std::nullopt});
    return phase::write_rows;
  }
  const scan_limit limit{storage_.limits.batch_rows, storage_.limits.batch_bytes};
  const auto rows = store.scan_keys(cell_area::staged, next_staged_, limit);
  marks.reach = std::max(marks.reach, copy.reach);
  store.write(cell_area::main, rows, marks);
  if (limit.reached_by(rows)) {
    next_staged_ = rows.back().key + '\0';
    return phase::take_staged;
  }
  store.clear(cell_area::staged, {copied_upto, marks.reach, marks.horizon, std::nullopt});
  return phase::write_rows;
}

cell_merge::phase cell_merge::write_rows() {
  const auto left = std::span{image_.rows}.subspan(next_row_);
  // One transaction has only rows that the scrub has passed, or only others.
  const auto passed = scrub_->passed_among(left);
  const auto most = std::min(passed > 0 ? passed : left.size(), storage_.limits.batch_rows);
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < most && bytes < storage_.limits.batch_bytes;)
    bytes += left[count++].size();
  next_row_ += count;
  const bool last = count == left.size();
  auto marks = storage_.store->marks();
  marks.reach = image_.last;
  if (last || canary("MERGED_TOO_EARLY"))
    marks.merged = image_.last;
  const auto before = storage_.store->tally(cell_area::main);
  storage_.store->write(cell_area::main, left.first(count), marks);
  if (passed > 0 && !canary("SCRUB_MISSES_MERGES"))
    scrub_->on_written(before, storage_.store->tally(cell_area::main));
  return last ? phase::finish : phase::write_rows;
}

cell_merge::phase cell_merge::finish() {
  const auto stored = storage_.store->tally(cell_area::main);
  if (stored.cells != image_.totals.rows() || stored.checksum != image_.totals.checksum)
    throw cell_damage{"the saved state on this voter's disk is not what the log has made: it has "
                      + std::to_string(stored.cells) + " keys in place of "
                      + std::to_string(image_.totals.rows()) + ", or their checksum is wrong"};
  return phase::tidy;
}

bool cell_merge::tidy() {
  auto& store = *storage_.store;
  if (auto marks = store.marks(); marks.copy && marks.copy != copy_of(marks)) {
    marks.copy.reset();
    store.clear(cell_area::staged, marks);
    return true;
  }
  const auto erased = store.tally(cell_area::main).erased;
  if (const auto kept = storage_.limits.erased_rows; erased > kept) {
    store.forget_erased(std::min<std::size_t>(erased - kept, storage_.limits.batch_rows));
    return true;
  }
  return ++shrinks_ <= max_shrinks && store.shrink();
}

void merge_cells(const cell_storage& storage, cell_section image) {
  for (cell_merge merge{storage, std::move(image)}; !merge.step();) {
  }
}

} // namespace paxtor::registry
