#pragma once

namespace paxtor::sim {

/// All of `paxtor-sim`, which `paxtor-canaries sim` runs too. Returns the exit status.
[[nodiscard]] int run_program(int argc, char** argv);

} // namespace paxtor::sim
