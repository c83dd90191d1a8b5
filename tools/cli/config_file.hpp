#pragma once

/// \file
/// A JSON config file, read so that every complaint names the file, the line and the key.

#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::tools {

/// What a config file may have at most.
inline constexpr std::size_t max_config_bytes = std::size_t{1} << 20;
inline constexpr std::size_t max_config_depth = 8;
/// How long a pipe may keep silent.
inline constexpr std::chrono::milliseconds config_patience{5000};

/// An entry of the file's one object.
struct config_entry {
  std::string key;
  nlohmann::json value;
  /// "paxtor.json:4": for errors.
  std::string origin;
};

/// The entries of `text` in the file's order; or one line with file, line and column if the text is
/// not JSON, not an object, nested too deep, or names a key twice.
result<std::vector<config_entry>> parse_config(const std::string& file, std::string_view text);

/// The same from a file; also fails if it cannot be read, is too large, or is a pipe that nobody
/// writes to.
result<std::vector<config_entry>> read_config(const std::string& file);

} // namespace paxtor::tools
