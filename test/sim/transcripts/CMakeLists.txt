# Transcripts: see README.md. Each file is a test of its own.

file(GLOB sources CONFIGURE_DEPENDS *.cpp)
list(FILTER sources EXCLUDE REGEX "/main\\.cpp$")
# The harness serves test/sim/lessons as well. Answers are shown as the program prints them.
add_library(paxtor_harness STATIC ${sources} "${PROJECT_SOURCE_DIR}/actors/api/reports.cpp"
            "${PROJECT_SOURCE_DIR}/actors/durable/json_request.cpp")
target_link_libraries(paxtor_harness PUBLIC paxtor_ground paxtor_storage PRIVATE paxtor_options)
paxtor_precompiled(paxtor_harness PURE)
paxtor_unity(paxtor_harness)
paxtor_unoptimized(paxtor_harness)
paxtor_program(paxtor-transcripts PURE SOURCES main.cpp LINK paxtor_harness CLI11::CLI11)
paxtor_unoptimized(paxtor-transcripts)

file(GLOB files CONFIGURE_DEPENDS *.txt)
foreach(file IN LISTS files)
  cmake_path(GET file STEM name)
  if(name STREQUAL "CMakeLists")
    continue()
  endif()
  add_test(NAME "transcripts: ${name}" COMMAND paxtor-transcripts "${file}")
  set_tests_properties("transcripts: ${name}" PROPERTIES LABELS transcripts TIMEOUT 60)
endforeach()

# It can fail.
function(paxtor_transcripts_exit name expected)
  string(REPLACE ";" " " command "$<TARGET_FILE:paxtor-transcripts>;${ARGN}")
  add_test(NAME "transcripts: ${name}"
           COMMAND "${CMAKE_COMMAND}" -DEXPECTED=${expected} "-DCOMMAND=${command}"
                   -P "${PROJECT_SOURCE_DIR}/test/sim/expect_exit.cmake")
  set_tests_properties("transcripts: ${name}" PROPERTIES LABELS transcripts TIMEOUT 60)
endfunction()
paxtor_transcripts_exit("a difference is found" 1 "${CMAKE_CURRENT_SOURCE_DIR}/lie.selftest")
paxtor_transcripts_exit("a file that is none is refused" 64 "${CMAKE_CURRENT_SOURCE_DIR}/script.hpp")
