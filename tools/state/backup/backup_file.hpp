#pragma once

/// \file
/// Loads a backup as a voter would. All commands that write or read one use this, so they agree on
/// which backups can be restored.

#include <cstdint>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>

#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/storage/snapshot_file.hpp"
#include "tools/cli/progress.hpp"

namespace paxtor::tools {

/// Makes an empty cell store. It is called once, and only for a backup that has pages of cells.
using cell_store_maker = std::function<std::shared_ptr<registry::cell_store>()>;

/// The rows of a backup are not those that its image has counted. The text says how they differ.
struct incomplete_backup : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Stages the pages of a backup, and merges its image. The functions throw a `failure`, and
/// cell_store_error if the store's disk refuses.
class backup_unpacker {
public:
  /// `name` stands in errors. Without `make_store`, it keeps only the keys and stamps of the rows.
  backup_unpacker(std::string name, progress_reporter& progress, cell_store_maker make_store = {});

  void add_page(const registry::cell_page& page);
  /// Returns the registry. Without `make_store`, that knows no more of the pages' cells than the
  /// counts. Also throws incomplete_backup.
  [[nodiscard]] registry::machine finish(const blob& image);
  /// Has the store of `make_store`, if that was called.
  [[nodiscard]] registry::cell_storage cells() const;

private:
  void report_progress(const registry::cell_page& page);
  void merge(registry::cell_section section);

  std::string name_;
  progress_reporter& progress_;
  cell_store_maker make_store_;
  std::shared_ptr<registry::cell_store> store_;
  registry::copy_progress copy_;
  /// The size of the rows that came when the share of the work was no longer known.
  std::uint64_t changed_bytes_ = 0;
};

struct loaded_backup {
  storage::snapshot_file file;
  /// It has merged the file's image. Null if the image needs no store.
  registry::cell_storage cells;
  registry::machine state;
};

/// `path` may be "-" for stdin. `make_store` is as for `backup_unpacker`. Throws a `failure`.
[[nodiscard]] loaded_backup load_backup(const std::string& path, progress_reporter& progress,
                                        const cell_store_maker& make_store = {});

} // namespace paxtor::tools
