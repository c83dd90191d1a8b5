#pragma once

#include <filesystem>
#include <string>
#include <system_error>

#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

/// Where the commands about saved state keep their temporary files: TMPDIR, or else /tmp. Throws a
/// `failure` if that is no directory.
[[nodiscard]] inline std::string temporary_directory() {
  std::error_code problem;
  const auto path = std::filesystem::temp_directory_path(problem);
  if (problem)
    throw failure{"cannot use the temporary directory (" + problem.message()
                    + "): set TMPDIR to a writable directory",
                  exit_unavailable};
  return path;
}

} // namespace paxtor::tools
