#pragma once

#include <cstdlib>
#include <filesystem>
#include <string>

namespace paxtor::tools {

/// Where commands keep their temporary files: TMPDIR, or /tmp if that is unset or empty. The path
/// is absolute, because the command of `paxtor lock` may change its directory.
[[nodiscard]] inline std::string temporary_directory() {
  const char* named = std::getenv("TMPDIR");
  return std::filesystem::absolute(named != nullptr && *named != '\0' ? named : "/tmp");
}

} // namespace paxtor::tools
