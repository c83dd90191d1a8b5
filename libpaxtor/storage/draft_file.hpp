#pragma once

/// \file
/// A file that has no name until it is whole, so a process that is killed leaves nothing of it.

#include <cstdio>
#include <filesystem>
#include <string>
#include <utility>

namespace paxtor::storage {

/// The file has mode 0600. The functions set errno if they return false.
class draft_file {
public:
  explicit draft_file(std::filesystem::path target) : target_(std::move(target)) {}
  ~draft_file();
  draft_file(const draft_file&) = delete;
  draft_file& operator=(const draft_file&) = delete;

  /// Makes the file in the directory of the target.
  [[nodiscard]] bool open();
  [[nodiscard]] std::FILE* stream() const { return stream_; }

  /// Replaces the target, atomically and durably. Meanwhile the file is named TARGET.part-*. A file
  /// system without O_TMPFILE gets a copy under that name. REQUIRES: the stream is synced.
  [[nodiscard]] bool replace_target();

private:
  [[nodiscard]] bool link_to_name();
  [[nodiscard]] bool copy_to_name();

  std::filesystem::path target_;
  std::FILE* stream_ = nullptr;
  /// Empty while the file has none, and once it is the target.
  std::string name_;
};

} // namespace paxtor::storage
