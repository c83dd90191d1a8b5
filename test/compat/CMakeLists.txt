# What a release promised holds in this build: README.md.
include("${CMAKE_CURRENT_SOURCE_DIR}/programs.cmake")
include("${CMAKE_CURRENT_SOURCE_DIR}/released_tests.cmake")
