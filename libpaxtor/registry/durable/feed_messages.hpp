#pragma once

/// \file
/// The request and the reply with which a node reads the feed of changes (D9), one page at a time.
/// cells/cell_feed.hpp makes the pages.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/registry/durable/cell_row.hpp"

namespace paxtor::registry {

/// A page ends with the row that reaches this size. Rows that it only looks at count a little too.
inline constexpr std::size_t max_feed_page_bytes = std::size_t{512} << 10U;

/// A member that is empty matches every singleton.
struct feed_filter {
  std::string type{};
  /// As list_options::prefix.
  std::string prefix{};
  /// A canonical text.
  std::string key{};
  /// The reader must not learn the keys of other types. If the voter cannot tell which keys have
  /// lost a cell of `type`, it gets a reset in place of their erasures. No part of a cursor.
  bool hides_other_types = false;

  bool operator==(const feed_filter&) const = default;
  void fields(auto& archive) { archive(type, prefix, key, unless_default{hides_other_types}); }
};

/// Spares a reader that is behind what it has already.
struct feed_shortcuts {
  /// The `recent_saves::id` that the next two members belong to. They name the first of its places
  /// that the reader may lack.
  std::uint64_t memory = 0;
  index next_stamp{};
  std::uint64_t next_key_hash = 0;
  /// The reader has dropped all part rows whose keys begin so, by a page that was made after the
  /// entry `cleared_at`.
  std::string cleared{};
  index cleared_at{};

  bool operator==(const feed_shortcuts&) const = default;
  void fields(auto& archive) { archive(memory, next_stamp, next_key_hash, cleared, cleared_at); }
};

/// How far a reader has come. The default is a reader that has nothing. Readers store it in their
/// cursors, so its fields must keep their meanings. It names no key outside the reader's filter.
struct feed_position {
  /// The entry at which the reader was last current, or at which its copy began.
  index since{};
  /// Set: the copy goes on with this canonical key.
  std::optional<std::string> next_key{};
  /// Not empty: the copy goes on with this spilled part of that key.
  std::string next_part{};
  /// The first row, by stamp and key, that the reader may lack.
  row_position next_change{};
  /// With `feed_filter::key`: the reader has a state for that key.
  bool has_key = false;
  feed_shortcuts shortcuts{};

  bool operator==(const feed_position&) const = default;
  void fields(auto& archive) {
    archive(since, next_key, next_part, next_change, has_key, unless_default{shortcuts});
  }
};

/// What has changed in one singleton's cell. The type, tag, schema and version are the cell's
/// present ones.
struct cell_change {
  std::string key{};
  /// The key has no cell that fits the filter. No other member is set.
  bool erased = false;
  /// It has the cell's value, which is empty if there is none.
  bool has_value = false;
  /// The reader must drop all rows that it has of this key.
  bool replaces_rows = false;
  std::string type{};
  std::string tag{};
  std::uint64_t schema = 0;
  index version{};
  blob value{};
  /// Parts for which `is_followed_row` holds. An empty one was erased.
  cell_parts rows{};
  /// If there are `rows`: all marks of the cell, which may hide some of them (C12).
  cell_parts marks{};

  bool operator==(const cell_change&) const = default;
  void fields(auto& archive) {
    archive(key, erased, has_value, replaces_rows, type, tag, schema, version, value, rows, marks);
  }
};

struct feed_page {
  /// The reader must drop all that it has, before it applies the changes.
  bool reset = false;
  std::vector<cell_change> changes{};
  feed_position next{};
  /// With this page, the reader has exactly the state after the entry `next.since`.
  bool current = false;
  /// As change_list::behind.
  std::uint64_t behind = 0;

  bool operator==(const feed_page&) const = default;
  void fields(auto& archive) { archive(reset, changes, next, current, unless_default{behind}); }
};

} // namespace paxtor::registry
