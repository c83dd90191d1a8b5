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

# Hashes an example together with the headers beside it that it includes. Their names end with `suffix`.
function(paxtor_example_hash result file suffix)
  cmake_path(GET file PARENT_PATH folder)
  file(SHA256 "${file}" hash)
  file(STRINGS "${file}" headers REGEX "^#include \"")
  list(TRANSFORM headers REPLACE "^#include \"(.*)\"$" "${folder}/\\1${suffix}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${file}" ${headers})
  foreach(header IN LISTS headers)
    file(SHA256 "${header}" header_hash)
    string(APPEND hash ${header_hash})
  endforeach()
  set(${result} ${hash} PARENT_SCOPE)
endfunction()

paxtor_compat_program(paxtor-compat-tests api_19d7842_test.cpp api_a24e44a_test.cpp api_020fd0a6_test.cpp
                      api_783e3e0f_test.cpp api_5146cf55_test.cpp api_5a0aec43_test.cpp api_d251aed4_test.cpp
                      api_66717acd_test.cpp api_3f38b85a_test.cpp $<TARGET_OBJECTS:paxtor-test-main>)
target_link_libraries(paxtor-compat-tests PRIVATE doctest::doctest)
target_compile_definitions(paxtor-compat-tests PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
doctest_discover_tests(paxtor-compat-tests TEST_PREFIX "compat: "
                       PROPERTIES LABELS compat TIMEOUT 600 FAIL_REGULAR_EXPRESSION "test cases: +0 ")

file(GLOB examples CONFIGURE_DEPENDS RELATIVE "${releases}" "${releases}/*/*.cpp.txt")
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  # These were written for CAF 0.17.
  list(FILTER examples EXCLUDE REGEX "^19d7842/|^(a24e44a|020fd0a6)/shop\\.|/typed_singleton\\.")
else()
  list(FILTER examples EXCLUDE REGEX "_caf1\\.")
endif()
if(NOT TARGET CAF::net)
  list(FILTER examples EXCLUDE REGEX "/auction_caf1\\.")
endif()

# Each text is compiled once. The variable command_HASH says how to run it. Today's examples have tests of their own.
if(PAXTOR_BUILD_EXAMPLES)
  file(GLOB current CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/examples/*.cpp"
       "${PROJECT_SOURCE_DIR}/test/docs/programs/*.cpp")
  foreach(file IN LISTS current)
    paxtor_example_hash(hash "${file}" "")
    cmake_path(GET file STEM name)
    set(command_${hash} example-${name})
  endforeach()
endif()

# The examples include these by their names without the suffix.
file(GLOB headers CONFIGURE_DEPENDS RELATIVE "${releases}" "${releases}/*/*.hpp.txt")
foreach(file IN LISTS headers)
  string(REPLACE ".hpp.txt" ".hpp" name "${file}")
  configure_file("${releases}/${file}" "include/${name}" COPYONLY)
endforeach()

# The released examples share most of their templates, so they are compiled as one file, each in its own namespace.
set(includes)
set(namespaces)
set(calls)
foreach(file IN LISTS examples)
  paxtor_example_hash(hash "${releases}/${file}" .txt)
  if(DEFINED command_${hash})
    continue()
  endif()
  string(REPLACE ".cpp.txt" "" name "${file}")
  string(MAKE_C_IDENTIFIER "release_${name}" namespace)
  file(READ "${releases}/${file}" text)
  if(name MATCHES "_caf1" OR text MATCHES "PAXTOR_MESSAGE|#include \"" OR NOT text MATCHES "int main\\(int argc")
    # These declare message types, which must be outside of all namespaces, or have no main(argc, argv) of their own.
    cmake_path(GET file PARENT_PATH release)
    file(CONFIGURE OUTPUT ${namespace}.cpp CONTENT "#include \"${releases}/${file}\"\n")
    paxtor_compat_program(${namespace} "${CMAKE_CURRENT_BINARY_DIR}/${namespace}.cpp")
    target_include_directories(${namespace} PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/include/${release}")
    target_link_libraries(${namespace} PRIVATE doctest::doctest)
    if(name MATCHES "/auction_caf1$")
      target_link_libraries(${namespace} PRIVATE CAF::net)
    endif()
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
  elseif(name MATCHES "/seat_map$")
    # It serves until it is killed.
    target_link_libraries(${namespace} PRIVATE httplib::httplib)
    paxtor_compat_test("example ${name}" ${command_${hash}} --help)
  elseif(name MATCHES "^(5a0aec43|d251aed4|66717acd|3f38b85a)/counter$|/(invoice|service_caf1|auction_caf1)$")
    # It runs until it is killed.
    paxtor_compat_test("example ${name}" ${command_${hash}} --help)
  elseif(name MATCHES "/(account|tickets|ticket_shop)$")
    paxtor_compat_test("example ${name}" ${command_${hash}} --paxtor.name=a --paxtor.voters=a=127.0.0.1:0
                       --paxtor.listen=127.0.0.1:0 --paxtor.memory)
  else()
    paxtor_compat_test("example ${name}" ${command_${hash}})
  endif()
endforeach()
paxtor_example_hash(hash "${releases}/a24e44a/named_counter.cpp.txt" .txt)
foreach(option IN ITEMS --paxtor.standby --paxtor.standby=true)
  paxtor_compat_test("a program takes ${option}" ${command_${hash}} ${option})
endforeach()
list(REMOVE_DUPLICATES includes)
list(JOIN includes "\n" includes)
configure_file(examples.cpp.in examples.cpp @ONLY)
paxtor_compat_program(paxtor-released-examples "${CMAKE_CURRENT_BINARY_DIR}/examples.cpp")
target_link_libraries(paxtor-released-examples PRIVATE httplib::httplib)

if(PAXTOR_BUILD_TOOLS)
  # Each release's ticket shop takes up its orders in data/. That of 0.3.0 also offers the scenario's calls.
  foreach(release IN ITEMS 783e3e0f 5146cf55 5a0aec43 d251aed4 66717acd 3f38b85a)
    paxtor_example_hash(hash "${releases}/${release}/ticket_shop.cpp.txt" .txt)
    set(shop_${release} $<TARGET_FILE:${command_${hash}}>)
    target_compile_definitions(paxtor-cluster-tests PRIVATE PAXTOR_SHOP_${release}="${shop_${release}}")
    add_dependencies(paxtor-cluster-tests ${command_${hash}})
  endforeach()
  paxtor_compat_program(paxtor-stored-handles handles_5a0aec43.cpp)
  paxtor_compat_program(paxtor-stored-gauges gauges_d251aed4.cpp)
  target_compile_definitions(paxtor-cluster-tests PRIVATE PAXTOR_STORED_HANDLES="$<TARGET_FILE:paxtor-stored-handles>"
                             PAXTOR_STORED_GAUGES="$<TARGET_FILE:paxtor-stored-gauges>")
  add_dependencies(paxtor-cluster-tests paxtor-stored-handles paxtor-stored-gauges)
  paxtor_compat_test("commands, flags, exit statuses, JSON fields, routes and metrics" python3 -B "${interface}"
                     check $<TARGET_FILE:paxtor_program> $<TARGET_FILE:paxtor-bench> ${shop_783e3e0f})
endif()
