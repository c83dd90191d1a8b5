#pragma once

/// \file
/// The file that `paxtor snapshot save` writes. Every format has this layout:
///
///     16 bytes   "paxtor snapshot\n"
///      4 bytes   the format, big-endian
///      4 bytes   the size of the header, big-endian
///                the header: `snapshot_header` as msgpack; new fields go at its end
///     32 bytes   the SHA-256 of all bytes above
///
/// In format 1 the registry's image follows, which is opaque here and has a version of its own.
/// Format 2 is for a cluster whose voters store cells. It is written while it is downloaded, so its
/// first header says nothing of the image. Records follow:
///
///      1 byte    'p': a `cell_page` as msgpack; 'i': a block of the image; 'e': the whole header
///      4 bytes   the size of the content, big-endian
///                the content
///     32 bytes   the SHA-256 of the checksum before it and of this record

#include <cstdint>
#include <cstdio>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/result.hpp"
#include "libpaxtor/registry/durable/cell_row.hpp"
#include "libpaxtor/storage/draft_file.hpp"
#include "libpaxtor/storage/store.hpp"

namespace paxtor::storage {

struct snapshot_header {
  std::string cluster_name{};
  cluster_id cluster{};
  std::uint64_t ttl_ms = 0;
  /// When the download began: Unix time in milliseconds, by the clock of the machine that saved.
  std::uint64_t saved_unix_ms = 0;
  /// The last slot and the last entry that the image covers.
  slot upto{};
  index last{};
  std::uint64_t image_bytes = 0;
  /// 32 raw bytes.
  std::string image_sha256{};

  void fields(auto& archive) {
    archive(cluster_name, cluster, ttl_ms, saved_unix_ms, upto, last, image_bytes, image_sha256);
  }
};

struct snapshot_file {
  /// This build reads all formats up to this one. It writes format 1 unless there are pages.
  static constexpr std::uint32_t current_format = 2;

  std::uint32_t format = 1;
  snapshot_header header{};
  blob image{};
};

/// Gets the bytes done so far, and the total.
using byte_progress = std::function<void(std::uint64_t, std::uint64_t)>;

/// Returns the file for `image`, with its size and checksum filled into the header.
[[nodiscard]] snapshot_file make_snapshot_file(snapshot_header header, blob image);

/// Checks that a snapshot can be written to `path`, and changes nothing. ERRORS: the directory is
/// missing or read-only, or `path` exists and is something other than a snapshot file.
[[nodiscard]] result check_snapshot_target(const std::string& path);

/// Writes a `draft_file`, syncs it and renames it to `path`. After an error or a crash `path` has
/// its old content or the whole new one.
[[nodiscard]] result write_snapshot_file(const std::string& path, const snapshot_file& file,
                                         const byte_progress& progress = {});

/// Writes a backup while it is downloaded. As with `write_snapshot_file`, `path` gets only a whole
/// one. The path "-" is stdout.
class snapshot_writer {
public:
  explicit snapshot_writer(std::string path) : path_(std::move(path)) {}

  /// `header`: as far as it is known.
  [[nodiscard]] result add_page(const snapshot_header& header, const registry::cell_page& page);
  /// Writes the image, and sets the format of `file`.
  [[nodiscard]] result finish(snapshot_file& file, const byte_progress& progress = {});

private:
  /// These set errno if they return false.
  [[nodiscard]] bool open();
  [[nodiscard]] bool write_record(char kind, std::string_view content);

  std::string path_;
  /// Null until the first page.
  std::FILE* out_ = nullptr;
  /// Has `out_`, unless that is stdout.
  std::optional<draft_file> draft_;
  std::string checksum_;
};

using page_handler = std::function<void(const registry::cell_page&)>;

/// Reads the file, which may be a pipe or "-" for stdin, and verifies all checksums. `on_page` gets
/// each page of cells as it is read. ERRORS: it cannot be read, is no snapshot, is truncated, is
/// damaged, or has a newer format.
[[nodiscard]] paxtor::result<snapshot_file> read_snapshot_file(const std::string& path,
                                                               const byte_progress& progress = {},
                                                               const page_handler& on_page = {});

} // namespace paxtor::storage
