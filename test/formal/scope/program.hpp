#pragma once

namespace paxtor::scope {

/// All of `paxtor-scope`, which `paxtor-canaries scope` runs too. Returns the exit status.
[[nodiscard]] int run_program(int argc, char** argv);

} // namespace paxtor::scope
