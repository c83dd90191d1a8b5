# What the latest release promised holds in this build: README.md.
set(release 30dfb33e)
set(frozen "${CMAKE_CURRENT_SOURCE_DIR}/releases/${release}")

function(paxtor_compat_test name)
  add_test(NAME "compat: ${name}" COMMAND ${ARGN})
  set_tests_properties("compat: ${name}" PROPERTIES LABELS compat TIMEOUT 600
                                                    FAIL_REGULAR_EXPRESSION "test cases: +0 ")
endfunction()

# Built as a user builds, without a precompiled header. Not optimized, to compile fast.
function(paxtor_compat_program name)
  add_executable(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE paxtor::paxtor paxtor_options doctest::doctest)
  target_compile_options(${name} PRIVATE -O0 -g0 -Wno-deprecated-declarations)
endfunction()

# Copies the frozen headers of a folder to `copies`, without the suffix, as the programs include them.
function(paxtor_thaw_headers folder copies)
  file(GLOB headers CONFIGURE_DEPENDS "${folder}/*.hpp.txt")
  foreach(file IN LISTS headers)
    cmake_path(GET file STEM LAST_ONLY name)
    configure_file("${file}" "${copies}/${name}" COPYONLY)
  endforeach()
endfunction()

# Makes a program of one frozen file.
function(paxtor_frozen_program name file copies)
  file(CONFIGURE OUTPUT ${name}.cpp CONTENT "#include \"${file}\"\n")
  paxtor_compat_program(${name} "${CMAKE_CURRENT_BINARY_DIR}/${name}.cpp")
  target_include_directories(${name} PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/${copies}")
endfunction()

# Whether today's example or program of the manual has the frozen text, and so have the headers that it includes.
function(paxtor_is_unchanged result name)
  set(${result} FALSE PARENT_SCOPE)
  file(STRINGS "${frozen}/${name}.txt" headers REGEX "^#include \"")
  list(TRANSFORM headers REPLACE "^#include \"(.*)\"$" "\\1")
  foreach(file IN LISTS name headers)
    file(GLOB today "${PROJECT_SOURCE_DIR}/examples/${file}" "${PROJECT_SOURCE_DIR}/test/docs/programs/${file}")
    if(NOT today)
      return()
    endif()
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${today}")
    file(SHA256 "${today}" new)
    file(SHA256 "${frozen}/${file}.txt" old)
    if(NOT new STREQUAL old)
      return()
    endif()
  endforeach()
  set(${result} TRUE PARENT_SCOPE)
endfunction()

paxtor_compat_program(paxtor-compat-tests api_${release}_test.cpp $<TARGET_OBJECTS:paxtor-test-main>)
target_compile_definitions(paxtor-compat-tests PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
doctest_discover_tests(paxtor-compat-tests TEST_PREFIX "compat: "
                       PROPERTIES LABELS compat TIMEOUT 600 FAIL_REGULAR_EXPRESSION "test cases: +0 ")

file(GLOB programs CONFIGURE_DEPENDS RELATIVE "${frozen}" "${frozen}/*.cpp.txt")
list(TRANSFORM programs REPLACE "\\.cpp\\.txt$" "")
list(REMOVE_ITEM programs mutex_election)
if(CAF_VERSION VERSION_LESS 1)
  list(FILTER programs EXCLUDE REGEX "_caf1$")
elseif(NOT TARGET CAF::net)
  list(REMOVE_ITEM programs auction_caf1)
endif()

# Only today's tests can run these, so their texts must stay until such a test runs the frozen one too.
foreach(name IN ITEMS deploy_lock.c feed_postgres.sh feed_postgres.sql mutex_election.cpp sales_report.sql
                      threaded_counter.py)
  list(APPEND comparisons "diff '${frozen}/${name}.txt' '${PROJECT_SOURCE_DIR}/examples/${name}'")
endforeach()
list(JOIN comparisons " && " comparisons)
paxtor_compat_test("the examples without CAF are those of ${release}" sh -c "${comparisons}")

# The arguments of the programs that need any.
set(alone --paxtor.alone --paxtor.memory)
set(arguments_account ${alone} --deposit=500)
set(arguments_ticket_shop ${alone} --orders=6 --seats=3)
set(arguments_tickets --paxtor.alone)
set(arguments_seat_map --help)
set(arguments_auction_caf1 --help)
# These run until they are stopped: what they must print, and their arguments.
set(endless_counter "visit 2" --paxtor.alone)
set(endless_durable_counter "visit 2" ${alone})
set(endless_invoice "reminding ann@example.org" ${alone})
set(endless_service_caf1 "reading 2 with fencing token [1-9]" --paxtor.alone)

# The programs share most of their templates, so they are compiled as one file, each in its own namespace.
paxtor_thaw_headers("${frozen}" ${release})
set(includes)
set(namespaces)
set(calls)
foreach(name IN LISTS programs)
  paxtor_is_unchanged(is_unchanged ${name}.cpp)
  if(is_unchanged AND PAXTOR_BUILD_EXAMPLES)
    # Today's has tests of its own.
    set(target_${name} example-${name})
    continue()
  endif()
  set(file "${frozen}/${name}.cpp.txt")
  file(READ "${file}" text)
  # A message type is declared outside of all namespaces, and only the real main() may omit its `return`.
  # Other tests start the ticket shop, and should not wait for the large file.
  if(text MATCHES "\nPAXTOR_MESSAGE" OR name MATCHES "^(election|ticket_shop|auction_caf1)$")
    set(target_${name} paxtor-released-${name})
    paxtor_frozen_program(${target_${name}} "${file}" ${release})
    target_link_libraries(${target_${name}} PRIVATE httplib::httplib $<TARGET_NAME_IF_EXISTS:CAF::net>)
    set(command $<TARGET_FILE:${target_${name}}>)
  else()
    file(STRINGS "${file}" lines REGEX "^#include ")
    list(APPEND includes ${lines})
    string(APPEND namespaces "namespace released_${name} {\n#include \"${file}\"\n}\n")
    set(command $<TARGET_FILE:paxtor-released-examples>)
    if(text MATCHES "DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN")
      list(APPEND command tests "--source-file=*/${name}.cpp.txt")
    else()
      string(APPEND calls "  if (name == \"${name}\")\n    return call_main(released_${name}::main, argc, argv);\n")
      list(APPEND command ${name})
    endif()
  endif()
  if(name STREQUAL "http_counter")
    list(PREPEND command python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/http_counter.py")
  elseif(DEFINED endless_${name})
    list(POP_FRONT endless_${name} line)
    set(command bash -c [[grep -q "$0" <(exec "$@") && kill $!]] "${line}" ${command} ${endless_${name}})
  endif()
  paxtor_compat_test("example ${name} of ${release}" ${command} ${arguments_${name}})
endforeach()
if(namespaces)
  list(REMOVE_DUPLICATES includes)
  list(JOIN includes "\n" includes)
  configure_file(examples.cpp.in examples.cpp @ONLY)
  paxtor_compat_program(paxtor-released-examples "${CMAKE_CURRENT_BINARY_DIR}/examples.cpp")
  target_include_directories(paxtor-released-examples PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/${release}")
  target_link_libraries(paxtor-released-examples PRIVATE httplib::httplib)
endif()

if(NOT PAXTOR_BUILD_TOOLS)
  return()
endif()

# These take up what is stored in data/. Only the CAF that wrote a message can read it.
if(CAF_VERSION VERSION_LESS 1)
  paxtor_thaw_headers("${CMAKE_CURRENT_SOURCE_DIR}/stored" stored)
  paxtor_frozen_program(paxtor-stored-shop "${CMAKE_CURRENT_SOURCE_DIR}/stored/ticket_shop.cpp.txt" stored)
  paxtor_compat_program(paxtor-stored-handles stored/handles_5a0aec43.cpp)
  paxtor_compat_program(paxtor-stored-gauges stored/gauges_d251aed4.cpp)
  target_compile_definitions(paxtor-cluster-tests PRIVATE
                             PAXTOR_STORED_SHOP="$<TARGET_FILE:paxtor-stored-shop>"
                             PAXTOR_STORED_HANDLES="$<TARGET_FILE:paxtor-stored-handles>"
                             PAXTOR_STORED_GAUGES="$<TARGET_FILE:paxtor-stored-gauges>"
                             PAXTOR_RELEASED_SHOP="$<TARGET_FILE:${target_ticket_shop}>")
  add_dependencies(paxtor-cluster-tests paxtor-stored-shop paxtor-stored-handles paxtor-stored-gauges
                   ${target_ticket_shop})
endif()

paxtor_compat_test("commands, flags, exit statuses, JSON fields, routes and metrics" python3 -B
                   "${CMAKE_CURRENT_SOURCE_DIR}/interface.py" check $<TARGET_FILE:paxtor_program>
                   $<TARGET_FILE:paxtor-bench> $<TARGET_FILE:${target_ticket_shop}>)
