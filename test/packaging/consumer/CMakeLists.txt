# A user's project that has Paxtor's sources as a part of itself.
cmake_minimum_required(VERSION 3.25)
project(consumer LANGUAGES CXX)

if(AS_SUBDIRECTORY)
  # Where FetchContent builds it, so that both ways share their objects.
  add_subdirectory("${PAXTOR_SOURCE}" _deps/paxtor-build)
else()
  include(FetchContent)
  FetchContent_Declare(paxtor SOURCE_DIR "${PAXTOR_SOURCE}")
  FetchContent_MakeAvailable(paxtor)
endif()
add_executable(example-quickstart "${PAXTOR_SOURCE}/examples/quickstart.cpp")
set_target_properties(example-quickstart PROPERTIES OUTPUT_NAME quickstart)
target_link_libraries(example-quickstart PRIVATE paxtor::paxtor)
