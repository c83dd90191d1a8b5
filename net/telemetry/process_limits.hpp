#pragma once

/// \file
/// Reads what the kernel lets this process have. In tests, `root` precedes `/proc` and `/sys`.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/session/singleton/memory_rule.hpp"

namespace paxtor::net {

/// The folders of this process's control group for `controller`, and of all groups above it. Some
/// may not exist, because a container sees its own group at the top of the mount.
[[nodiscard]] std::vector<std::string> control_groups(const std::string& controller,
                                                      const std::string& root = {});

/// nullopt: the file is missing, or does not begin with a number, as a limit of "max".
[[nodiscard]] std::optional<std::uint64_t> kernel_number(const std::string& path);

/// The room is the least that the machine, the control groups, `ulimit -d` and `ulimit -v` leave.
/// Other processes lessen it, but caches that the kernel can drop do not.
/// nullopt: `/proc` cannot be read, for example because no descriptor is free.
[[nodiscard]] std::optional<session::memory_reading> read_memory(const std::string& root = {});

} // namespace paxtor::net
