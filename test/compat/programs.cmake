# Programs and scripts that were written for a release work with this build: README.md.
set(releases "${CMAKE_CURRENT_LIST_DIR}/releases")
set(interface "${CMAKE_CURRENT_LIST_DIR}/interface.py")

function(paxtor_compat_test name)
  add_test(NAME "compat: ${name}" COMMAND ${ARGN})
  set_tests_properties("compat: ${name}" PROPERTIES LABELS compat TIMEOUT 600)
endfunction()

# Built as a user builds: no precompiled header hides a missing include. Not optimized, to compile fast.
function(paxtor_compat_program name)
  add_executable(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE paxtor::paxtor paxtor_options)
  target_compile_options(${name} PRIVATE -O0 -g0 -Wno-deprecated-declarations)
endfunction()

paxtor_compat_program(paxtor-compat-tests api_19d7842_test.cpp api_a24e44a_test.cpp api_020fd0a6_test.cpp
                      $<TARGET_OBJECTS:paxtor-test-main>)
target_link_libraries(paxtor-compat-tests PRIVATE doctest::doctest)
target_compile_definitions(paxtor-compat-tests PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
doctest_discover_tests(paxtor-compat-tests TEST_PREFIX "compat: "
                       PROPERTIES LABELS compat TIMEOUT 600 FAIL_REGULAR_EXPRESSION "test cases: +0 ")

file(GLOB examples CONFIGURE_DEPENDS RELATIVE "${releases}" "${releases}/*/*.cpp.txt")
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  # These were written for CAF 0.17.
  list(FILTER examples EXCLUDE REGEX "^19d7842/|/shop\\.|/typed_singleton\\.")
else()
  list(FILTER examples EXCLUDE REGEX "_caf1\\.")
endif()

# Each text is compiled once. The variable command_HASH says how to run it. Today's examples have tests of their own.
if(PAXTOR_BUILD_EXAMPLES)
  file(GLOB current CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/examples/*.cpp")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${current})
  foreach(file IN LISTS current)
    file(SHA256 "${file}" hash)
    cmake_path(GET file STEM name)
    set(command_${hash} example-${name})
  endforeach()
endif()

# The released examples share most of their templates, so they are compiled as one file, each in its own namespace.
set(includes)
set(namespaces)
set(calls)
foreach(file IN LISTS examples)
  file(SHA256 "${releases}/${file}" hash)
  if(DEFINED command_${hash})
    continue()
  endif()
  string(REPLACE ".cpp.txt" "" name "${file}")
  string(MAKE_C_IDENTIFIER "release_${name}" namespace)
  if(name MATCHES "_caf1|quickstart|service_test|transfer")
    # These declare type ids, which CAF wants outside of all namespaces, or have no main(argc, argv) of their own.
    file(CONFIGURE OUTPUT ${namespace}.cpp CONTENT "#include \"${releases}/${file}\"\n")
    paxtor_compat_program(${namespace} "${CMAKE_CURRENT_BINARY_DIR}/${namespace}.cpp")
    target_link_libraries(${namespace} PRIVATE doctest::doctest)
    set(command_${hash} ${namespace})
  else()
    file(STRINGS "${releases}/${file}" lines REGEX "^#include <")
    list(APPEND includes ${lines})
    string(APPEND namespaces "namespace ${namespace} {\n#include \"${releases}/${file}\"\n}\n")
    string(APPEND calls "  if (name == \"${name}\")\n    return ${namespace}::main(argc - 1, argv + 1);\n")
    set(command_${hash} paxtor-released-examples ${name})
  endif()
  if(name MATCHES "http_counter")
    paxtor_compat_test("example ${name}" python3 -B "${CMAKE_CURRENT_LIST_DIR}/http_counter.py"
                       $<TARGET_FILE:paxtor-released-examples> ${name})
  elseif(name MATCHES "account|tickets")
    paxtor_compat_test("example ${name}" ${command_${hash}} --paxtor.name=a --paxtor.voters=a=127.0.0.1:0
                       --paxtor.listen=127.0.0.1:0 --paxtor.memory)
  else()
    paxtor_compat_test("example ${name}" ${command_${hash}})
  endif()
endforeach()
file(SHA256 "${releases}/a24e44a/named_counter.cpp.txt" hash)
foreach(option IN ITEMS --paxtor.standby --paxtor.standby=true)
  paxtor_compat_test("a program takes ${option}" ${command_${hash}} ${option})
endforeach()
list(REMOVE_DUPLICATES includes)
list(JOIN includes "\n" includes)
configure_file(examples.cpp.in examples.cpp @ONLY)
paxtor_compat_program(paxtor-released-examples "${CMAKE_CURRENT_BINARY_DIR}/examples.cpp")
list(APPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/examples")
find_package(httplib MODULE REQUIRED) # for http_counter
target_link_libraries(paxtor-released-examples PRIVATE httplib::httplib)

if(PAXTOR_BUILD_TOOLS)
  paxtor_compat_test("commands, flags, exit statuses, JSON fields, routes and metrics" python3 -B "${interface}"
                     check $<TARGET_FILE:paxtor_program> $<TARGET_FILE:paxtor-bench>)
endif()
