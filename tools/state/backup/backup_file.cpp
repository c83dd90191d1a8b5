#include "tools/state/backup/backup_file.hpp"

#include <cstdint>
#include <utility>

#include "libpaxtor/registry/cells/cell_copy.hpp"
#include "libpaxtor/registry/cells/cell_merge.hpp"
#include "libpaxtor/registry/cells/map_cell_store.hpp"
#include "libpaxtor/registry/image.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/state/backup/stamp_store.hpp"

namespace paxtor::tools {

namespace {

failure inconsistent_backup(const std::string& path) {
  return failure{path + " matches its checksum, but its data is inconsistent: use another backup",
                 exit_failure};
}

void check_image_version(const std::string& path, const blob& image) {
  if (!registry::is_image(image.view()))
    throw failure{path + " holds data of a newer version of paxtor: use that version",
                  exit_failure};
}

registry::machine registry_of_backup(const std::string& path, const blob& image,
                                     registry::cell_storage cells) {
  if (!cells.store && registry::needs_cell_store(image))
    cells.store = std::make_shared<registry::map_cell_store>();
  registry::machine state{std::move(cells)};
  if (!state.restore(image))
    throw inconsistent_backup(path);
  return state;
}

} // namespace

backup_unpacker::backup_unpacker(std::string name, progress_reporter& progress,
                                 cell_store_maker make_store)
    : name_(std::move(name)), progress_(progress), make_store_(std::move(make_store)) {}

void backup_unpacker::add_page(const registry::cell_page& page) {
  if (page.asked.cursor != copy_.cursor || !registry::is_valid_page(page))
    throw inconsistent_backup(name_);
  copy_ = registry::advance_copy(copy_, page);
  if (!store_)
    store_ = make_store_ ? make_store_() : make_stamp_store();
  registry::stage_page(*store_, page);
  report_progress(page);
}

void backup_unpacker::report_progress(const registry::cell_page& page) {
  const auto staged = store_->tally(registry::cell_area::staged).cells;
  if (copy_.cursor.next_key && staged < page.total_rows)
    return progress_.step("reading the saved state", staged, page.total_rows);
  // Nobody knows how many changes will follow, so a percentage would be untrue.
  for (const auto& row : page.rows)
    changed_bytes_ += row.size();
  progress_.step("reading the changes since the backup began", changed_bytes_);
}

registry::machine backup_unpacker::finish(const blob& image) {
  progress_.step("checking the data");
  check_image_version(name_, image);
  if (registry::needs_cell_store(image) || store_) {
    auto section = registry::cells_of_image(image, true);
    if (!section || (section->stored_upto.valid() && !registry::copy_covers(copy_, *section)))
      throw inconsistent_backup(name_);
    merge(std::move(*section));
  }
  return registry_of_backup(name_, image, cells());
}

void backup_unpacker::merge(registry::cell_section section) {
  const auto expected = section.totals.rows();
  try {
    registry::merge_cells({store_}, std::move(section));
  } catch (const registry::cell_damage&) {
    const auto found = store_->tally(registry::cell_area::main).cells;
    throw incomplete_backup{found == expected
                              ? "some rows of the saved state are out of date"
                              : "the saved state has " + std::to_string(found)
                                  + " rows in place of " + std::to_string(expected)};
  }
}

registry::cell_storage backup_unpacker::cells() const {
  return {make_store_ ? store_ : nullptr};
}

loaded_backup load_backup(const std::string& path, progress_reporter& progress,
                          const cell_store_maker& make_store) try {
  backup_unpacker unpacker{path, progress, make_store};
  const auto on_page = [&unpacker](const registry::cell_page& page) { unpacker.add_page(page); };
  const auto on_bytes = [&progress](std::uint64_t done, std::uint64_t total) {
    progress.step("reading the file", done, total);
  };
  const auto file = storage::read_snapshot_file(path, on_bytes, on_page);
  if (!file)
    throw failure{file.why(), exit_failure};
  return {*file, unpacker.cells(), unpacker.finish(file->image)};
} catch (const incomplete_backup& finding) {
  throw failure{path + " matches its checksum, but cannot be restored: " + finding.what()
                  + "; use another backup",
                exit_failure};
} catch (const registry::cell_store_error& error) {
  throw failure{"cannot unpack " + path + ": " + error.what(), exit_failure};
}

} // namespace paxtor::tools
