#pragma once

/// \file
/// D2: brings a store up to a durable snapshot. Until it is done, the snapshot's image hides every
/// row that it writes. So it needs no large transaction, and after a crash it simply runs again.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "libpaxtor/registry/cells/cell_scrub.hpp"
#include "libpaxtor/registry/cells/cell_section.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::registry {

/// How a store stands to an image.
enum class store_fit : std::uint8_t {
  /// A registry can be restored from the image, and read this store.
  ready,
  /// It can once the merge of the image has taken over the staged copy.
  staged,
  /// The store lacks rows that the image needs.
  unfit,
};

[[nodiscard]] store_fit fit_of(const store_marks& marks, const cell_section& image);

/// One merge, in steps of one transaction each. The store's writing thread drives it.
class cell_merge {
public:
  /// REQUIRES: the snapshot with `image` is durable, and nothing else writes until this is done.
  /// `scrub`: the one that is under way in this store.
  cell_merge(cell_storage storage, cell_section image,
             std::shared_ptr<cell_scrub> scrub = std::make_shared<cell_scrub>());

  /// True: the store durably has all cells of the image, and no others. Throws cell_store_error,
  /// also if the store is unfit or its checksum differs from the image's.
  [[nodiscard]] bool step();

private:
  enum class phase : std::uint8_t { begin, take_staged, write_rows, finish, tidy };

  [[nodiscard]] phase begin();
  [[nodiscard]] phase take_staged();
  [[nodiscard]] phase write_rows();
  [[nodiscard]] phase finish();
  /// True: there was something to remove.
  [[nodiscard]] bool tidy();

  cell_storage storage_;
  cell_section image_;
  std::shared_ptr<cell_scrub> scrub_;
  phase phase_ = phase::begin;
  std::string next_staged_;
  std::size_t next_row_ = 0;
  int shrinks_ = 0;
};

/// Runs a whole merge.
void merge_cells(const cell_storage& storage, cell_section image);

} // namespace paxtor::registry
