# Coverage-guided fuzzing: README.md. With PAXTOR_FUZZ each target is a libFuzzer program; in every build it is also a
# program that replays kept inputs.
set(PAXTOR_FUZZ_TARGETS frame term config http rows machine replica voter)

add_library(paxtor-fuzz-parts OBJECT making.cpp)
target_link_libraries(paxtor-fuzz-parts PUBLIC paxtor_core PRIVATE paxtor_options)
target_include_directories(paxtor-fuzz-parts PRIVATE "${PROJECT_SOURCE_DIR}")
paxtor_precompiled(paxtor-fuzz-parts PURE)
add_library(paxtor-fuzz-replay OBJECT replay_main.cpp)
target_link_libraries(paxtor-fuzz-replay PUBLIC paxtor_core PRIVATE paxtor_options)
target_include_directories(paxtor-fuzz-replay PRIVATE "${PROJECT_SOURCE_DIR}")

# paxtor_fuzz_program(NAME SOURCES...): a program that replays inputs and, with PAXTOR_FUZZ, one with libFuzzer.
function(paxtor_fuzz_program name)
  add_library(${name}-target OBJECT ${ARGN})
  target_link_libraries(${name}-target PUBLIC paxtor_ground paxtor_storage paxtor_transport PRIVATE paxtor_options)
  target_include_directories(${name}-target PRIVATE "${PROJECT_SOURCE_DIR}")
  paxtor_precompiled(${name}-target PURE)
  paxtor_unity(${name}-target)
  set(programs ${name}-replay)
  add_executable(${name}-replay $<TARGET_OBJECTS:paxtor-fuzz-replay>)
  if(PAXTOR_FUZZ)
    list(APPEND programs ${name})
    add_executable(${name} "${CMAKE_CURRENT_BINARY_DIR}/nothing.cpp")
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(paxtor-fuzz ${programs})
  endif()
  foreach(program IN LISTS programs)
    target_sources(${program} PRIVATE $<TARGET_OBJECTS:${name}-target> $<TARGET_OBJECTS:paxtor-fuzz-parts>)
    target_link_libraries(${program} PRIVATE paxtor_ground paxtor_storage paxtor_transport paxtor_options)
  endforeach()
endfunction()
file(CONFIGURE OUTPUT nothing.cpp CONTENT "// libFuzzer brings main, and an object library the target.\n")

if(PAXTOR_FUZZ)
  add_custom_target(paxtor-fuzz)
else()
  # What replays kept inputs. Built when asked for.
  add_custom_target(paxtor-fuzz-kept)
endif()

foreach(target IN LISTS PAXTOR_FUZZ_TARGETS)
  set(sources ${target}_target.cpp)
  if(target STREQUAL "config")
    # The reader of configuration files needs no CAF; what the values mean is asked above it.
    list(APPEND sources "${PROJECT_SOURCE_DIR}/tools/cli/config_file.cpp")
  elseif(target STREQUAL "http")
    list(APPEND sources "${PROJECT_SOURCE_DIR}/actors/http/server/request_head.cpp"
                        "${PROJECT_SOURCE_DIR}/actors/http/server/request_body.cpp"
                        "${PROJECT_SOURCE_DIR}/actors/http/server/request_reader.cpp"
                        "${PROJECT_SOURCE_DIR}/actors/http/server/exchange.cpp"
                        "${PROJECT_SOURCE_DIR}/actors/http/server/call_route.cpp"
                        "${PROJECT_SOURCE_DIR}/actors/durable/json_request.cpp")
  endif()
  paxtor_fuzz_program(paxtor-fuzz-${target} ${sources})
  set(corpus "${CMAKE_CURRENT_SOURCE_DIR}/corpus/${target}.hex")
  if(PAXTOR_FUZZ)
    add_test(NAME "fuzz: ${target}" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.sh"
             --build "${PROJECT_BINARY_DIR}" ${target})
    # It ends by itself, after PAXTOR_FUZZ_SECONDS.
    set_tests_properties("fuzz: ${target}" PROPERTIES LABELS fuzz TIMEOUT 100000)
  else()
    add_dependencies(paxtor-fuzz-kept paxtor-fuzz-${target}-replay)
    add_test(NAME "fuzz: kept inputs of ${target}" COMMAND paxtor-fuzz-${target}-replay "${corpus}")
    set_tests_properties("fuzz: kept inputs of ${target}" PROPERTIES LABELS fuzz TIMEOUT 120)
  endif()
endforeach()

# With a rule taken out the fuzzer of the replica must find that, so that finding nothing means something.
if(PAXTOR_FUZZ)
  foreach(suffix IN ITEMS "" "-replay")
    set(program paxtor-fuzz-replica${suffix})
    get_target_property(others ${program} SOURCES)
    list(FILTER others INCLUDE REGEX "^\\$<TARGET_OBJECTS:")
    get_target_property(libraries ${program} LINK_LIBRARIES)
    add_executable(paxtor-fuzz-canaries${suffix} EXCLUDE_FROM_ALL $<TARGET_OBJECTS:${program}> ${others})
    target_link_libraries(paxtor-fuzz-canaries${suffix} PRIVATE paxtor_canary_floors ${libraries})
    add_dependencies(paxtor-fuzz paxtor-fuzz-canaries${suffix})
  endforeach()
  target_link_options(paxtor-fuzz-canaries PRIVATE -fsanitize=fuzzer)
  # Ten seconds of a processor are enough; on a busy machine they take longer.
  add_test(NAME "fuzz: a planted bug is found" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" --seconds 60
           --expect-finding --build "${PROJECT_BINARY_DIR}" canaries)
  set_tests_properties("fuzz: a planted bug is found" PROPERTIES LABELS fuzz TIMEOUT 200
                       ENVIRONMENT "PAXTOR_CANARY=ACCEPTOR_FORGETS_PROMISE")
endif()

# Not in the preset fuzz: it makes text, once in a while.
if(NOT PAXTOR_FUZZ)
  paxtor_program(paxtor-fuzz-seeds PURE SOURCES seeds_main.cpp LINK paxtor_core)
  add_dependencies(paxtor-fuzz-kept paxtor-fuzz-seeds)
  add_test(NAME "fuzz: seeds can be made" COMMAND paxtor-fuzz-seeds frame)
  set_tests_properties("fuzz: seeds can be made" PROPERTIES LABELS fuzz TIMEOUT 60
                       PASS_REGULAR_EXPRESSION "^5058")
endif()
