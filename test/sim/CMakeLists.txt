# The simulator: see README.md.

# Sanitizers look for other faults than the checkers do, and a seed takes them ten times as long.
if(PAXTOR_SANITIZE)
  set(seeds 30)
elseif(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(seeds 100)
else()
  # Each canary is found within as many.
  set(seeds 1000)
endif()
set(PAXTOR_SIM_SEEDS ${seeds} CACHE STRING "Seeds that the test sim.seeds runs")
# sim.repeatable runs a hundredth of them, two at least, twice, with one job.
math(EXPR PAXTOR_SIM_REPEATED "${PAXTOR_SIM_SEEDS} / 100")
if(PAXTOR_SIM_REPEATED LESS 2)
  set(PAXTOR_SIM_REPEATED 2)
endif()

paxtor_program(paxtor-sim PURE SOURCES main.cpp LINK paxtor_sim)

file(GLOB tests CONFIGURE_DEPENDS *_test.cpp)
paxtor_program(paxtor-sim-tests PURE SOURCES ${tests} $<TARGET_OBJECTS:paxtor-test-main>
               LINK paxtor_sim doctest::doctest)
paxtor_unoptimized(paxtor-sim-tests)
paxtor_link_first(paxtor-sim-tests paxtor_core paxtor_sim)
doctest_discover_tests(paxtor-sim-tests TEST_PREFIX "sim: " PROPERTIES LABELS sim TIMEOUT 1800
                       FAIL_REGULAR_EXPRESSION "test cases: +0 ")

function(paxtor_sim_test name)
  add_test(NAME ${name} COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS sim TIMEOUT 900)
endfunction()

paxtor_sim_test(sim.kept paxtor-sim --seeds-file "${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt" --jobs 2)
paxtor_sim_test(sim.seeds paxtor-sim --seeds "1-${PAXTOR_SIM_SEEDS}" --jobs 2)
set_tests_properties(sim.seeds PROPERTIES PROCESSORS 2)
# None of the first thousand seeds has saved state by itself.
math(EXPR PAXTOR_SIM_STATE_SEEDS "${PAXTOR_SIM_SEEDS} / 5")
paxtor_sim_test(sim.state paxtor-sim --seeds "1-${PAXTOR_SIM_STATE_SEEDS}" --set state=1 --jobs 2)
set_tests_properties(sim.state PROPERTIES PROCESSORS 2)
math(EXPR PAXTOR_SIM_SHARING_SEEDS "${PAXTOR_SIM_SEEDS} / 10")
paxtor_sim_test(sim.sharing paxtor-sim --seeds "1-${PAXTOR_SIM_SHARING_SEEDS}" --set sharing=1)
paxtor_sim_test(sim.feed paxtor-sim --seeds "1-${PAXTOR_SIM_SHARING_SEEDS}" --set feed=1)
paxtor_sim_test(sim.waits paxtor-sim --seeds "1-${PAXTOR_SIM_SHARING_SEEDS}" --set waits=1)
paxtor_sim_test(sim.promises paxtor-sim --seeds "1-${PAXTOR_SIM_SHARING_SEEDS}" --set promises=1)
paxtor_sim_test(sim.calls paxtor-sim --seeds "1-${PAXTOR_SIM_SHARING_SEEDS}" --set calls=1)
paxtor_sim_test(sim.balance paxtor-sim --seeds "1-${PAXTOR_SIM_SHARING_SEEDS}" --set balance=1)
# For ./tools/check. These lie behind the seeds of the other tests, and draw all features.
if(NOT PAXTOR_SANITIZE)
  paxtor_sim_test(sim.quick paxtor-sim --seeds $<IF:$<CONFIG:Quick>,1001-1020,1001-1200>)
  # CTest starts these first, so that no core waits for them at the end.
  set_tests_properties(sim.quick sim.kept PROPERTIES COST 100)
  set_property(TEST sim.quick sim.kept APPEND PROPERTY LABELS quick)
endif()
# As seeds.txt, for the seeds that need knobs.
paxtor_sim_test(sim.kept-with-rows paxtor-sim --seed 6787 --seed 21372 --set rows_percent=70,sharing=1,state=1)
paxtor_sim_test(sim.kept-with-state paxtor-sim --seed 200842 --seed 202179 --set rows_percent=80,state=1)
paxtor_sim_test(sim.repeatable paxtor-sim --seeds "1-${PAXTOR_SIM_REPEATED}" --twice)
paxtor_sim_test(sim.forever "${CMAKE_CURRENT_SOURCE_DIR}/forever.sh" $<TARGET_FILE:paxtor-sim>)
paxtor_sim_test(sim.usage "${CMAKE_COMMAND}" -DEXPECTED=64 "-DCOMMAND=$<TARGET_FILE:paxtor-sim> --seeds 9-1"
                -P "${CMAKE_CURRENT_SOURCE_DIR}/expect_exit.cmake")
