# Canaries: README.md. One program for each set of tests, and a CTest test for each row of the table.
find_package(CLI11 REQUIRED)

# What needs CAF takes long to compile, so only the files that ask: the linker takes the first definition.
add_library(paxtor_canary_actors OBJECT EXCLUDE_FROM_ALL
  "${PROJECT_SOURCE_DIR}/actors/api/node.cpp" "${PROJECT_SOURCE_DIR}/actors/agent/watchdog.cpp"
  "${PROJECT_SOURCE_DIR}/net/caf/remote_requests.cpp" "${PROJECT_SOURCE_DIR}/net/caf/modules.cpp"
  "${PROJECT_SOURCE_DIR}/net/caf/broker.cpp")
target_link_libraries(paxtor_canary_actors PRIVATE paxtor_canary paxtor_actors paxtor_options)
target_link_options(paxtor_canary_actors INTERFACE -Wl,--allow-multiple-definition)
paxtor_precompiled(paxtor_canary_actors CAF)
paxtor_unity(paxtor_canary_actors)
paxtor_quickly_compiled(paxtor_canary_actors)

paxtor_canary_program(paxtor-sim-canaries paxtor-sim paxtor_canary_floors)
paxtor_canary_program(paxtor-unit-canaries paxtor-unit-tests paxtor_canary_floors)
paxtor_canary_program(paxtor-actors-canaries paxtor-actor-tests paxtor_canary_actors)
paxtor_canary_program(paxtor-scope-canaries paxtor-scope paxtor_canary_floors)
add_custom_target(paxtor-canaries)
add_dependencies(paxtor-canaries paxtor-sim-canaries paxtor-unit-canaries paxtor-actors-canaries paxtor-scope-canaries)

# paxtor_canary_test(PROGRAM RULE STATUS ARGUMENTS): PROGRAM with this rule taken out must end with STATUS.
function(paxtor_canary_test program rule status arguments)
  string(TOLOWER "${program}.canary.${rule}" name)
  string(REPLACE "_" "-" name "${name}")
  add_test(NAME ${name}
           COMMAND "${CMAKE_COMMAND}" -DEXPECTED=${status}
                   "-DCOMMAND=$<TARGET_FILE:paxtor-${program}-canaries> ${arguments}"
                   -P "${PROJECT_SOURCE_DIR}/test/sim/expect_exit.cmake")
  set_tests_properties(${name} PROPERTIES LABELS canary TIMEOUT 300 ENVIRONMENT "PAXTOR_CANARY=${rule}")
endfunction()

set(table "${CMAKE_CURRENT_SOURCE_DIR}/canaries.md")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${table}")
file(STRINGS "${table}" rows REGEX "^\\| [LSFR][0-9] \\|")
foreach(row IN LISTS rows)
  set(cell "\\| ([^|]+) ")
  if(NOT row MATCHES "^\\| [LSFR][0-9] \\| `([A-Z0-9_]+)` \\| [^|]+ ${cell}${cell}\\| [^|]+ \\| ([0-9]+) \\|$")
    message(FATAL_ERROR "${table}: not a row of the table: ${row}")
  endif()
  set(rule "${CMAKE_MATCH_1}")
  set(finder "${CMAKE_MATCH_2}")
  string(REPLACE "`" "" knobs "${CMAKE_MATCH_3}")
  set(status "${CMAKE_MATCH_4}")
  if(finder MATCHES "^(unit|actors): (.+)$")
    paxtor_canary_test(${CMAKE_MATCH_1} ${rule} ${status} "'-tc=${CMAKE_MATCH_2}'")
    continue()
  endif()
  # Goes on to the first finding of the right kind: what is stuck may come before the harm.
  set(arguments "--seeds 1-1000 --expect ${status}")
  if(NOT knobs STREQUAL "-")
    string(APPEND arguments " --set ${knobs}")
  endif()
  paxtor_canary_test(sim ${rule} ${status} "${arguments}")
endforeach()

# Another way to find one of them.
paxtor_canary_test(scope ACCEPTOR_FORGETS_PROMISE 1 "--crashes 0 --commands 0")

# The minimiser needs a finding: this one comes early.
add_test(NAME sim.minimise COMMAND "${PROJECT_SOURCE_DIR}/test/sim/minimise.sh" $<TARGET_FILE:paxtor-sim-canaries>)
set_tests_properties(sim.minimise PROPERTIES LABELS canary TIMEOUT 300
                     ENVIRONMENT "PAXTOR_CANARY=ACCEPTOR_FORGETS_PROMISE")

# A name that nothing asks for is told.
add_test(NAME sim.canary-misspelt COMMAND paxtor-sim-canaries --seeds 1)
set_tests_properties(sim.canary-misspelt PROPERTIES LABELS canary TIMEOUT 60 ENVIRONMENT "PAXTOR_CANARY=NO_SUCH_RULE"
                     PASS_REGULAR_EXPRESSION "PAXTOR_CANARY=NO_SUCH_RULE: no code that ran here")
