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

paxtor_compat_program(paxtor-compat-tests api_19d7842_test.cpp api_a24e44a_test.cpp
                      $<TARGET_OBJECTS:paxtor-test-main>)
target_link_libraries(paxtor-compat-tests PRIVATE doctest::doctest)
target_compile_definitions(paxtor-compat-tests PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
doctest_discover_tests(paxtor-compat-tests TEST_PREFIX "compat: "
                       PROPERTIES LABELS compat TIMEOUT 600 FAIL_REGULAR_EXPRESSION "test cases: +0 ")

# The released examples share most of their templates, so they are compiled as one file, each in its own namespace.
file(GLOB examples CONFIGURE_DEPENDS RELATIVE "${releases}" "${releases}/*/*.cpp.txt")
list(FILTER examples EXCLUDE REGEX "shop_caf1")
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  # These were written for CAF 0.17.
  list(FILTER examples EXCLUDE REGEX "^19d7842/|/shop|/typed_singleton")
  # It declares type ids, which CAF wants outside of all namespaces.
  file(CONFIGURE OUTPUT shop_caf1.cpp CONTENT "#include \"${releases}/a24e44a/shop_caf1.cpp.txt\"\n")
  paxtor_compat_program(paxtor-released-shop "${CMAKE_CURRENT_BINARY_DIR}/shop_caf1.cpp")
  paxtor_compat_test("example a24e44a/shop_caf1" paxtor-released-shop)
endif()
set(includes)
set(namespaces)
set(calls)
foreach(file IN LISTS examples)
  string(REPLACE ".cpp.txt" "" name "${file}")
  string(MAKE_C_IDENTIFIER "release_${name}" namespace)
  file(STRINGS "${releases}/${file}" lines REGEX "^#include <")
  list(APPEND includes ${lines})
  string(APPEND namespaces "namespace ${namespace} {\n#include \"${releases}/${file}\"\n}\n")
  string(APPEND calls "  if (name == \"${name}\")\n    return ${namespace}::main(argc - 1, argv + 1);\n")
  if(name MATCHES "http_counter")
    paxtor_compat_test("example ${name}" python3 -B "${CMAKE_CURRENT_LIST_DIR}/http_counter.py"
                       $<TARGET_FILE:paxtor-released-examples> ${name})
  else()
    paxtor_compat_test("example ${name}" paxtor-released-examples ${name})
  endif()
endforeach()
foreach(option IN ITEMS --paxtor.standby --paxtor.standby=true)
  paxtor_compat_test("a program takes ${option}" paxtor-released-examples a24e44a/named_counter ${option})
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
