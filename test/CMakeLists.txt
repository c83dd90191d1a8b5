# Test programs are globbed, so that a test file that is not built cannot exist. README.md says what each proves;
# cmake/PaxtorPrograms.cmake has paxtor_tests and paxtor_program.

# Test code compiles for longer than it runs: docs/internals/building.md.
add_compile_options($<$<CONFIG:Release>:-O1>)

include(PaxtorCanaries)
add_subdirectory(support/ground)
add_subdirectory(fuzz EXCLUDE_FROM_ALL)
if(PAXTOR_FUZZ)
  return()
endif()

include(doctest)

# Ninja starts the targets of this folder before those of its subfolders, and this one compiles for minutes.
include(sim/library.cmake)

paxtor_tests(paxtor-unit-tests DIR unit OPTIMIZED paxos_random_test.cpp
             LINK paxtor_ground paxtor_storage paxtor::sqlite ${CMAKE_DL_LIBS})
paxtor_tests(paxtor-actor-tests DIR actors CAF LINK paxtor_testing ${CMAKE_DL_LIBS})
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES "${CMAKE_CURRENT_SOURCE_DIR}/long_tests.cmake")
paxtor_link_first(paxtor-unit-tests paxtor_core paxtor_storage paxtor_ground)
paxtor_link_first(paxtor-actor-tests paxtor_core paxtor_actors)
target_sources(paxtor-actor-tests PRIVATE unit/failing_calls.cpp support/processes/tcp_relay.cpp)
target_compile_definitions(paxtor-actor-tests PRIVATE "PAXTOR_ROOT=\"${PROJECT_SOURCE_DIR}\"")
# The modules that a program may load beside Paxtor, if this CAF has them.
foreach(module IN ITEMS net openssl)
  if(TARGET CAF::${module})
    string(TOUPPER "PAXTOR_HAS_CAF_${module}" definition)
    target_compile_definitions(paxtor-actor-tests PRIVATE ${definition})
    list(APPEND other_caf_modules CAF::${module})
  endif()
endforeach()
target_link_libraries(paxtor-actor-tests PRIVATE ${other_caf_modules})
target_link_libraries(paxtor-actor-tests PRIVATE spdlog::spdlog) # A test registers a logger, as a program may.
# It defines functions of the C library.
set_source_files_properties(unit/failing_calls.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
if(PAXTOR_UNITY)
  # Two halves, compiled side by side: what uses the public API, and the rest. Their names clash, so no unit has both.
  set_target_properties(paxtor-actor-tests PROPERTIES UNITY_BUILD_MODE GROUP)
  file(GLOB sources CONFIGURE_DEPENDS actors/*.cpp)
  foreach(source IN LISTS sources)
    file(STRINGS "${source}" uses_api LIMIT_COUNT 1 REGEX "include .(test/actors/nodes|paxtor/(cluster|paxtor))[.]hpp")
    set(half inside)
    if(uses_api)
      set(half api)
    endif()
    set(unit "")
    if(paxtor_unit_size GREATER 0)
      # Smaller units than elsewhere, because these sources need more memory.
      list(LENGTH actor_tests_${half} before)
      list(APPEND actor_tests_${half} "${source}")
      math(EXPR unit "2 * ${before} / ${paxtor_unit_size}")
    endif()
    set_property(SOURCE "${source}" PROPERTY UNITY_GROUP ${half}${unit})
  endforeach()
endif()
# doctest itself is compiled where its header comes first.
set_property(SOURCE actors/main.cpp PROPERTY SKIP_UNITY_BUILD_INCLUSION ON)

paxtor_tests(paxtor-http-tests DIR actors/http CAF LINK paxtor_testing)
target_sources(paxtor-http-tests PRIVATE actors/nodes.cpp actors/request_errors.cpp)
target_compile_definitions(paxtor-http-tests PRIVATE "PAXTOR_ROOT=\"${PROJECT_SOURCE_DIR}\"")

if(NOT paxtor_not_pic)
  paxtor_tests(paxtor-thread-tests DIR threads LINK paxtor::mutex nlohmann_json::nlohmann_json)
endif()

if(PAXTOR_BUILD_TOOLS)
  add_library(paxtor_damage_load STATIC support/damage/damage_load.cpp storm/teller.cpp)
  target_link_libraries(paxtor_damage_load PUBLIC paxtor_processes PRIVATE paxtor_options)
  paxtor_precompiled(paxtor_damage_load CAF)
  paxtor_unity(paxtor_damage_load)
  paxtor_unoptimized(paxtor_damage_load)

  paxtor_tests(paxtor-cluster-tests DIR system/cluster LINK paxtor_damage_load paxtor_processes)
  target_compile_definitions(paxtor-cluster-tests PRIVATE PAXTOR_BENCH="$<TARGET_FILE:paxtor-bench>"
    "PAXTOR_ROOT=\"${PROJECT_SOURCE_DIR}\""
    PAXTOR_PROGRAM="$<TARGET_FILE:paxtor_program>" PAXTOR_GUARDIAN="$<TARGET_FILE:paxtor_guardian_program>")
  # paxtor-bench as it would be with the next version of frames: the same objects but for one. It lies beside the first,
  # where it finds the guardian.
  add_executable(paxtor_next_program $<TARGET_OBJECTS:paxtor-bench> support/next_release/versions.cpp)
  target_link_libraries(paxtor_next_program PRIVATE paxtor_processes paxtor_options)
  target_include_directories(paxtor_next_program PRIVATE "${PROJECT_SOURCE_DIR}")
  set_target_properties(paxtor_next_program PROPERTIES OUTPUT_NAME paxtor-next
                        RUNTIME_OUTPUT_DIRECTORY "$<TARGET_FILE_DIR:paxtor_program>")
  target_compile_definitions(paxtor-cluster-tests PRIVATE PAXTOR_NEXT="$<TARGET_FILE:paxtor_next_program>")
  add_dependencies(paxtor-cluster-tests paxtor_program paxtor-bench paxtor_next_program)
  target_link_libraries(paxtor-cluster-tests PRIVATE paxtor::sqlite)
  set(name "cluster: the program of tools/demo passes its checks")
  add_test(NAME "${name}" COMMAND paxtor-demo demo)
  set_tests_properties("${name}" PROPERTIES LABELS "cluster;quick" TIMEOUT 600)
  # Loaded before the C library by nodes of a test.
  foreach(name IN ITEMS failing_disk no_waiting slewed_clock)
    string(REPLACE "_" "-" library "paxtor-${name}")
    string(TOUPPER "PAXTOR_${name}" variable)
    add_library(${library} MODULE support/preload/${name}.cpp)
    target_link_libraries(${library} PRIVATE paxtor_options ${CMAKE_DL_LIBS})
    target_compile_definitions(paxtor-cluster-tests PRIVATE "${variable}=\"$<TARGET_FILE:${library}>\"")
    add_dependencies(paxtor-cluster-tests ${library})
  endforeach()

  paxtor_tests(paxtor-edge-tests DIR system/edge LINK paxtor_processes)
  target_sources(paxtor-edge-tests PRIVATE system/cluster/support.cpp)
  target_compile_definitions(paxtor-edge-tests PRIVATE PAXTOR_BENCH="$<TARGET_FILE:paxtor-bench>"
    PAXTOR_PROGRAM="$<TARGET_FILE:paxtor_program>" PAXTOR_GUARDIAN="$<TARGET_FILE:paxtor_guardian_program>")
  add_dependencies(paxtor-edge-tests paxtor_program)
  if(PAXTOR_BUILD_EXAMPLES)
    target_compile_definitions(paxtor-edge-tests PRIVATE PAXTOR_EXAMPLES="${PROJECT_BINARY_DIR}/examples")
    add_dependencies(paxtor-edge-tests example-pool example-carts)
  endif()
endif()

if(PAXTOR_BUILD_TOOLS AND NOT PAXTOR_SANITIZE)
  foreach(part IN ITEMS Authority WrongFiles Renewal Lists Readers Callers Rights)
    add_test(NAME "certs: ${part}" COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/system/certs/certs_test.py"
                                           $<TARGET_FILE:paxtor_program> ${part})
    set_tests_properties("certs: ${part}" PROPERTIES LABELS certs TIMEOUT 600)
  endforeach()
endif()

if(PAXTOR_BUILD_TOOLS AND PAXTOR_BUILD_EXAMPLES AND NOT PAXTOR_SANITIZE)
  foreach(part IN ITEMS Accounts Keys Switches)
    add_test(NAME "access: ${part}" COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/system/access/access_test.py"
      $<TARGET_FILE:paxtor_program> $<TARGET_FILE:example-durable_counter> ${part})
    set_tests_properties("access: ${part}" PROPERTIES LABELS certs TIMEOUT 600)
  endforeach()
  add_test(NAME "clients: curl, Python and Node call the ticket shop"
           COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/system/clients/clients_test.py"
                   $<TARGET_FILE:paxtor_program> $<TARGET_FILE:example-ticket_shop>)
  set_tests_properties("clients: curl, Python and Node call the ticket shop" PROPERTIES LABELS clients TIMEOUT 600)
  add_test(NAME "clients: thousands of connections, and a frozen host"
           COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/system/clients/crowd_test.py"
                   $<TARGET_FILE:paxtor_program> $<TARGET_FILE:example-ticket_shop>)
  set_tests_properties("clients: thousands of connections, and a frozen host"
                       PROPERTIES LABELS clients TIMEOUT 600 SKIP_REGULAR_EXPRESSION "\nOK .skipped=")
endif()

# Needs packages of its own, so it is a part of its own of `./tools/check --deep`.
if(PAXTOR_BUILD_TOOLS)
  add_subdirectory(system/browser)
endif()

if(NOT PAXTOR_SANITIZE)
  add_subdirectory(compat)
endif()

add_subdirectory(sim)
if(NOT PAXTOR_SANITIZE)
  add_subdirectory(sim/transcripts)
  paxtor_tests(paxtor-lesson-tests DIR sim/lessons LINK paxtor_harness)
endif()
if(PAXTOR_BUILD_TOOLS AND NOT PAXTOR_SANITIZE)
  add_subdirectory(storm EXCLUDE_FROM_ALL)
  add_subdirectory(rehearsal)
  if(NOT paxtor_not_pic)
    add_subdirectory(system/languages)
  endif()
endif()
add_subdirectory(formal/scope)
add_subdirectory(formal/model)

# Not with sanitizers, nor in Debug: what finds a broken rule finds it there too, only later.
if(NOT PAXTOR_SANITIZE AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_subdirectory(sim/canaries)
endif()

add_subdirectory(support/sanitizers)
add_subdirectory(lint/house)
add_subdirectory(docs)
if(PAXTOR_BUILD_EXAMPLES)
  add_subdirectory(docs/programs)
endif()

# For ./tools/check --deep arm64.
add_executable(paxtor-char-state EXCLUDE_FROM_ALL packaging/arm64/char_state.cpp)
target_link_libraries(paxtor-char-state PRIVATE paxtor::paxtor paxtor_options)
paxtor_unoptimized(paxtor-char-state)

# paxtor_consumer(NAME FOLDER LABELS TIMEOUT OPTIONS...)
function(paxtor_consumer name folder labels timeout)
  add_test(NAME "${name}"
           COMMAND "${CMAKE_COMMAND}" "-DBUILD=${PROJECT_BINARY_DIR}"
                   "-DSOURCE=${CMAKE_CURRENT_SOURCE_DIR}/packaging/consumer"
                   "-DWORK=${PROJECT_BINARY_DIR}/${folder}" "-DCOMPILER=${CMAKE_CXX_COMPILER}"
                   "-DLAUNCHER=${PAXTOR_CCACHE}" "-DCAF_VERSION=${CAF_VERSION}" "-DCAF_DIR=${CAF_DIR}" ${ARGN}
                   -P "${CMAKE_CURRENT_SOURCE_DIR}/packaging/consumer/run.cmake")
  set_tests_properties("${name}" PROPERTIES LABELS "${labels}" TIMEOUT ${timeout})
endfunction()
if(NOT PAXTOR_SANITIZE)
  paxtor_consumer("consumer: builds against the installed tree and runs" consumer consumer 900)
endif()

# Of a build that somebody would package.
if(PAXTOR_BUILD_TOOLS AND NOT PAXTOR_SANITIZE AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(name "package: installed, it runs a node, locks and completes")
  add_test(NAME "${name}" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/packaging/package/run.sh" "${PROJECT_BINARY_DIR}"
                                  "${PROJECT_BINARY_DIR}/package")
  set_tests_properties("${name}" PROPERTIES LABELS package TIMEOUT 120)
  set(name "package: the scripts find, install or name their dependencies")
  add_test(NAME "${name}" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/packaging/setup_test.sh" "${PROJECT_SOURCE_DIR}")
  set_tests_properties("${name}" PROPERTIES LABELS package TIMEOUT 300)
  set(name "package: every user can read what tools/install has installed")
  add_test(NAME "${name}" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/packaging/install_test.sh" "${PROJECT_SOURCE_DIR}")
  set_tests_properties("${name}" PROPERTIES LABELS package TIMEOUT 120)
  set(name "package: the scripts still build after an upgrade of the system's headers")
  add_test(NAME "${name}" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/packaging/stale_header_test.sh" "${PROJECT_SOURCE_DIR}")
  set_tests_properties("${name}" PROPERTIES LABELS package TIMEOUT 120)
  set(name "package: tools/check counts skipped tests apart")
  add_test(NAME "${name}" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/packaging/results_test.sh" "${PROJECT_SOURCE_DIR}"
                                  "${paxtor_skip_pattern}")
  set_tests_properties("${name}" PROPERTIES LABELS package TIMEOUT 120)
  set(name "package: a part of tools/check stays passed until its inputs change")
  add_test(NAME "${name}" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/packaging/inputs_test.sh" "${PROJECT_SOURCE_DIR}")
  set_tests_properties("${name}" PROPERTIES LABELS package TIMEOUT 120)
  # Compiles the library once more.
  paxtor_consumer("package: fetched, with shared libraries, and installed" shared "package;shared" 3600 -DSHARED=ON)
endif()
