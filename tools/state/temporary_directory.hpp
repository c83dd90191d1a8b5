#pragma once

/// \file
/// Chooses the directory for all temporary files of the commands about saved state.

#include <cstdint>
#include <optional>
#include <string>

namespace paxtor::tools {

/// The file system of a directory in which this process may create files.
struct temporary_space {
  std::uint64_t device = 0;
  std::uint64_t free_bytes = 0;
  bool is_in_memory = false;
};

/// True if /tmp suits large files better than /var/tmp. An argument is empty if its directory
/// cannot be used. Pure.
[[nodiscard]] bool prefers_tmp(const std::optional<temporary_space>& tmp,
                               const std::optional<temporary_space>& var_tmp);

/// Returns the first usable one of: TMPDIR, /var/tmp or /tmp, and the working directory. Empty if
/// there is none, as in a read-only container.
[[nodiscard]] std::optional<std::string> temporary_directory();

} // namespace paxtor::tools
