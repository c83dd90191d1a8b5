# Canaries: README.md. One program, and a CTest test for each row of the table.

# Of what needs CAF, only the files that ask for a canary: the linker takes the first definition.
foreach(file IN ITEMS actors/node/node actors/node/self_drain actors/client/watchdog net/caf/remoting/remote_requests
                      net/caf/remoting/hidden_actors net/caf/remoting/broker net/caf/remoting/call_links
                      actors/http/server/request_reader actors/common/locked_calls net/guardian/child_marks
                      net/guardian/lease_rule)
  target_sources(paxtor_canary_floors PRIVATE "${PROJECT_SOURCE_DIR}/${file}.cpp")
endforeach()
target_link_libraries(paxtor_canary_floors PRIVATE paxtor_actors)

# Within the library's own unit, -fno-semantic-interposition binds each call to the definition there. So their callers
# are compiled again without that flag.
get_target_property(callers paxtor_actors SOURCES)
list(FILTER callers EXCLUDE REGEX "_assets[.]cpp$")
add_library(paxtor_canary_callers OBJECT EXCLUDE_FROM_ALL ${callers})
target_compile_definitions(paxtor_canary_callers PRIVATE $<TARGET_PROPERTY:paxtor_actors,COMPILE_DEFINITIONS>)
target_include_directories(paxtor_canary_callers PRIVATE $<TARGET_PROPERTY:paxtor_actors,INCLUDE_DIRECTORIES>)
target_compile_features(paxtor_canary_callers PRIVATE cxx_std_20)
target_compile_options(paxtor_canary_callers PRIVATE -O0)
paxtor_unity(paxtor_canary_callers)

# These come first, so that the simulator gets their optimized templates, and not those of the tests.
add_executable(paxtor-canaries EXCLUDE_FROM_ALL main.cpp $<TARGET_OBJECTS:paxtor_canary_floors>
               $<TARGET_OBJECTS:paxtor_sim>)
foreach(program IN ITEMS paxtor-unit-tests paxtor-actor-tests paxtor-scope)
  target_sources(paxtor-canaries PRIVATE "$<FILTER:$<TARGET_OBJECTS:${program}>,EXCLUDE,/main[.]cpp[.]o$>")
endforeach()
target_sources(paxtor-canaries PRIVATE $<TARGET_OBJECTS:paxtor_canary_callers>)
target_link_libraries(paxtor-canaries PRIVATE paxtor_canary_floors paxtor_sim paxtor_testing paxtor::sqlite
                      doctest::doctest paxtor_options ${other_caf_modules})
target_link_options(paxtor-canaries PRIVATE -Wl,--allow-multiple-definition)
paxtor_quickly_compiled(paxtor-canaries)

# paxtor_canary_test(PROGRAM RULE STATUS ARGUMENTS): `paxtor-canaries PROGRAM` without this rule must end with STATUS.
function(paxtor_canary_test program rule status arguments)
  string(TOLOWER "${program}.canary.${rule}" name)
  string(REPLACE "_" "-" name "${name}")
  add_test(NAME ${name}
           COMMAND "${CMAKE_COMMAND}" -DEXPECTED=${status}
                   "-DCOMMAND=$<TARGET_FILE:paxtor-canaries> ${program} ${arguments}"
                   -P "${PROJECT_SOURCE_DIR}/test/sim/expect_exit.cmake")
  set_tests_properties(${name} PROPERTIES LABELS canary TIMEOUT 300 ENVIRONMENT "PAXTOR_CANARY=${rule}")
endfunction()

set(table "${CMAKE_CURRENT_SOURCE_DIR}/canaries.md")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${table}")
file(STRINGS "${table}" rows REGEX "^\\| [LSFRCDBV][0-9]+ \\|")
foreach(row IN LISTS rows)
  set(cell "\\| ([^|]+) ")
  if(NOT row MATCHES "^\\| [LSFRCDBV][0-9]+ \\| `([A-Z0-9_]+)` \\| [^|]+ ${cell}${cell}\\| [^|]+ \\| ([0-9]+) \\|$")
    message(FATAL_ERROR "${table}: not a row of the table: ${row}")
  endif()
  set(rule "${CMAKE_MATCH_1}")
  set(finder "${CMAKE_MATCH_2}")
  string(REPLACE "`" "" knobs "${CMAKE_MATCH_3}")
  set(status "${CMAKE_MATCH_4}")
  if(finder MATCHES "^(unit|actors): (.+)$")
    paxtor_canary_test(tests ${rule} ${status} "'-tc=${CMAKE_MATCH_2}'")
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
add_test(NAME sim.minimise COMMAND "${PROJECT_SOURCE_DIR}/test/sim/minimise.sh" $<TARGET_FILE:paxtor-canaries>)
set_tests_properties(sim.minimise PROPERTIES LABELS canary TIMEOUT 300
                     ENVIRONMENT "PAXTOR_CANARY=ACCEPTOR_FORGETS_PROMISE")

# A name that nothing asks for is told.
add_test(NAME sim.canary-misspelt COMMAND paxtor-canaries sim --seeds 1)
set_tests_properties(sim.canary-misspelt PROPERTIES LABELS canary TIMEOUT 60 ENVIRONMENT "PAXTOR_CANARY=NO_SUCH_RULE"
                     PASS_REGULAR_EXPRESSION "PAXTOR_CANARY=NO_SUCH_RULE: no code that ran here")
