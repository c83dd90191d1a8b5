#pragma once

/// \file
/// The size of a data directory.

#include <cstdint>
#include <optional>
#include <string>

namespace paxtor::storage {

/// The bytes of all files below `path`. A file with several names counts once, such as the WAL with
/// its hard link (see wal_link.hpp). None: the directory cannot be read.
[[nodiscard]] std::optional<std::uint64_t> directory_size(const std::string& path);

} // namespace paxtor::storage
