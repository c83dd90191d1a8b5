#pragma once

/// \file
/// The file that `paxtor snapshot save` writes. Every format has this layout:
///
///     16 bytes   "paxtor snapshot\n"
///      4 bytes   the format, big-endian
///      4 bytes   the size of the header, big-endian
///                the header: `snapshot_header` as msgpack; new fields go at its end
///     32 bytes   the SHA-256 of all bytes above
///                the registry's image, which is opaque here and has a version of its own

#include <cstdint>
#include <functional>
#include <string>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/result.hpp"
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
  /// The format that this build writes. It reads all formats up to this one.
  static constexpr std::uint32_t current_format = 1;

  std::uint32_t format = current_format;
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

/// Writes a temporary file with mode 0600, syncs it and renames it to `path`. After an error or a
/// crash `path` has its old content or the whole new one.
[[nodiscard]] result write_snapshot_file(const std::string& path, const snapshot_file& file,
                                         const byte_progress& progress = {});

/// Reads the file, which may be a pipe, and verifies both checksums. ERRORS: it cannot be read, is
/// no snapshot, is truncated, is damaged, or has a newer format.
[[nodiscard]] paxtor::result<snapshot_file> read_snapshot_file(const std::string& path,
                                                               const byte_progress& progress = {});

} // namespace paxtor::storage
