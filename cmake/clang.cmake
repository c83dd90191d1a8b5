# The toolchain of the presets asan and fuzz. Debian 12's default Clang is too old, and Debian 13 has no Clang 16.
find_program(CMAKE_CXX_COMPILER NAMES clang++-16 clang++ REQUIRED)
