#pragma once

/// \file
/// Whether a command can be run at all: asked before anybody waits for a lock to run it.

#include <string>
#include <vector>

namespace paxtor::tools {

/// Looks for the command as execvp(3) does. 0, or the errno that it would fail with (ENOENT,
/// EACCES). The command may still fail to run, as a script whose interpreter is missing does.
[[nodiscard]] int why_not_runnable(const std::string& command);

/// That it cannot be run, and the exit status that shells have for that.
[[nodiscard]] std::string line_not_run(const std::string& command, int problem);
[[nodiscard]] int status_not_run(int problem);

/// Empty, or one line: the kernel would not run `command` with the environment of this process and
/// these variables more (NAME=VALUE), for want of room (E2BIG).
[[nodiscard]] std::string why_too_long(const std::vector<std::string>& command,
                                       const std::vector<std::string>& variables);

} // namespace paxtor::tools
