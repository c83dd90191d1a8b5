# For setup.sh: writes missing.txt, with the Debian package of each library that CMake does not find.
cmake_minimum_required(VERSION 3.25)
project(paxtor_probe LANGUAGES CXX)
set(PAXTOR_BUILD_TESTS ON)
include(../../../cmake/PaxtorDependencies.cmake)
file(WRITE "${PROJECT_BINARY_DIR}/missing.txt" ";${paxtor_missing_packages};")
