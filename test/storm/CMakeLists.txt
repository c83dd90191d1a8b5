# Storms over real processes in network namespaces: see README.md. One library for the program and its own tests. Built
# when asked for: --target paxtor-storms.

file(GLOB sources CONFIGURE_DEPENDS *.cpp)
set(tests ${sources})
list(FILTER tests INCLUDE REGEX "_test\\.cpp$")
list(FILTER sources EXCLUDE REGEX "(_test|/main)\\.cpp$")

add_library(paxtor_storm STATIC ${sources})
target_link_libraries(paxtor_storm PUBLIC paxtor_processes PRIVATE paxtor_options)
target_include_directories(paxtor_storm PUBLIC "${PROJECT_SOURCE_DIR}")
paxtor_precompiled(paxtor_storm CAF)
paxtor_unity(paxtor_storm)

paxtor_program(paxtor-storm SOURCES main.cpp LINK paxtor_storm CLI11::CLI11)
target_compile_definitions(paxtor-storm PRIVATE
  PAXTOR_PROGRAM="$<TARGET_FILE:paxtor_program>" PAXTOR_GUARDIAN="$<TARGET_FILE:paxtor_guardian_program>")
add_dependencies(paxtor-storm paxtor_program paxtor_guardian_program)

paxtor_program(paxtor-storm-tests SOURCES ${tests} $<TARGET_OBJECTS:paxtor-test-main>
               LINK paxtor_storm doctest::doctest)
foreach(target IN ITEMS paxtor_storm paxtor-storm paxtor-storm-tests)
  paxtor_quickly_compiled(${target})
endforeach()
add_custom_target(paxtor-storms DEPENDS paxtor-storm paxtor-storm-tests)

add_test(NAME storm.judges COMMAND paxtor-storm-tests)
set_tests_properties(storm.judges PROPERTIES LABELS storm TIMEOUT 120)

# paxtor_storm_test(NAME STATUS SECONDS ARGUMENTS): a storm that must end with this status.
function(paxtor_storm_test name status timeout)
  list(JOIN ARGN " " arguments)
  add_test(NAME ${name}
           COMMAND "${CMAKE_COMMAND}" -DEXPECTED=${status} "-DCOMMAND=$<TARGET_FILE:paxtor-storm> ${arguments}"
                   -P "${PROJECT_SOURCE_DIR}/test/sim/expect_exit.cmake")
  set_tests_properties(${name} PROPERTIES LABELS storm TIMEOUT ${timeout} RUN_SERIAL TRUE)
endfunction()

# A storm lasts as long as it is told to, on any machine: the time-outs are for its last calm.
paxtor_storm_test(storm.minutes 0 900 --seconds 180)
# The harness finds what it is there for.
paxtor_storm_test(storm.canary.outlive 1 300 --seed 3 --seconds 30 --plant outlive --quiet)
paxtor_storm_test(storm.canary.linked 1 300 --seed 4 --seconds 5 --unrest 5 --plant linked --quiet)
paxtor_storm_test(storm.canary.deaf 2 300 --seed 3 --seconds 5 --unrest 5 --patience 8 --plant deaf --quiet)
# A seed whose --plan kills, restores and fills no voter: that would excuse the planted end.
paxtor_storm_test(storm.canary.crash 3 300 --seed 4 --seconds 5 --unrest 5 --plant crash --quiet)
paxtor_storm_test(storm.usage 64 60 --seconds never)
