# The rehearsal: README.md. This folder is also a project of its own, which builds against an installed release.
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  cmake_minimum_required(VERSION 3.25)
  project(rehearsal LANGUAGES CXX)
  find_package(paxtor 0.9 REQUIRED)
  find_program(program paxtor REQUIRED NO_DEFAULT_PATH
               PATHS "${paxtor_DIR}/../../../bin" "${paxtor_DIR}/../../../../bin")
  set(release ${paxtor_VERSION})
else()
  set(program $<TARGET_FILE:paxtor_program>)
  set(release ${PROJECT_VERSION})
endif()

add_executable(paxtor-rehearsal service/gateway.cpp service/ledger.cpp service/main.cpp service/singletons.cpp
                                service/waiters.cpp)
set_target_properties(paxtor-rehearsal PROPERTIES UNITY_BUILD ON)
target_include_directories(paxtor-rehearsal PRIVATE ../..)
target_link_libraries(paxtor-rehearsal PRIVATE paxtor::paxtor)
# CAF 1.x deprecates send and request, and 0.17 has nothing else.
target_compile_options(paxtor-rehearsal PRIVATE -Wno-deprecated-declarations)
file(GENERATE OUTPUT "${PROJECT_BINARY_DIR}/rehearsal.json" CONTENT
     "{\"release\": \"${release}\", \"paxtor\": \"${program}\", \"service\": \"$<TARGET_FILE:paxtor-rehearsal>\"}\n")
if(PROJECT_NAME STREQUAL "rehearsal")
  return()
endif()

target_link_libraries(paxtor-rehearsal PRIVATE paxtor_options)
paxtor_unoptimized(paxtor-rehearsal)
add_dependencies(paxtor-rehearsal paxtor_program paxtor_guardian_program)

function(paxtor_rehearsal_test name script)
  add_test(NAME "rehearsal: ${name}" COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/${script}" ${ARGN})
  set_tests_properties("rehearsal: ${name}" PROPERTIES LABELS rehearsal TIMEOUT 900
                       SKIP_REGULAR_EXPRESSION "^rehearsal: skipped: ")
endfunction()
paxtor_rehearsal_test("the judge finds planted faults, and no others" ledger_test.py)
# The long times let a busy machine stand still without a finding.
paxtor_rehearsal_test("a short day leaves the ledger whole" rehearse.py "${PROJECT_BINARY_DIR}" --deploys 4 --calm 0
                      --ttl 60 --move-timeout 120 --patience 120)
set_tests_properties("rehearsal: a short day leaves the ledger whole" PROPERTIES RUN_SERIAL TRUE)
# It takes three minutes and measures times, so it runs only with `ctest -C BadDay`.
paxtor_rehearsal_test("a bad day ends well" rehearse.py "${PROJECT_BINARY_DIR}" --bad-day CONFIGURATIONS BadDay)
