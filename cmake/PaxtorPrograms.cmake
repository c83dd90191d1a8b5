# Programs and tests.

# paxtor_quickly_compiled(TARGET): -O1 and cheap assertions, for benchmarks and test code that computes much.
# An exception in a CHECK ends its test case, and is told as that of the case.
function(paxtor_quickly_compiled target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
  target_compile_definitions(${target} PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
endfunction()

# paxtor_unoptimized(TARGET): the same with -O0 in a release or sanitized build, for code that only calls the product
# and checks its results. The precompiled headers are optimized, so it cannot use them.
function(paxtor_unoptimized target)
  paxtor_quickly_compiled(${target})
  if(CMAKE_BUILD_TYPE STREQUAL "Release" OR PAXTOR_SANITIZE)
    target_compile_options(${target} PRIVATE -O0)
    set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  endif()
endfunction()

# paxtor_link_first(TARGET LIBRARIES...): the linker keeps the first copy of each template. If that is an unoptimized
# test's, the libraries use it too, and take twice as long.
function(paxtor_link_first target)
  if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT BUILD_SHARED_LIBS)
    foreach(library IN LISTS ARGN)
      target_link_options(${target} PRIVATE "-Wl,--whole-archive,$<TARGET_FILE:${library}>,--no-whole-archive")
    endforeach()
  endif()
endfunction()

# paxtor_program(NAME SOURCES files... LINK targets... [PURE]): an executable with the project's options. PURE: includes
# no CAF.
function(paxtor_program name)
  cmake_parse_arguments(ARG "PURE" "" "SOURCES;LINK" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  paxtor_unity(${name})
  target_link_libraries(${name} PRIVATE ${ARG_LINK} paxtor_options)
  if(ARG_PURE)
    paxtor_precompiled(${name} PURE)
  else()
    paxtor_precompiled(${name} CAF)
  endif()
endfunction()

# A test that cannot run on this machine says MESSAGE("skipped: REASON"). CTest ignores the exit status after a match,
# so the output must also end with doctest's success.
set(paxtor_skip_pattern ": skipped: .*Status: SUCCESS!.$")

# paxtor_tests(NAME DIR folder [CAF] [OPTIMIZED file] LINK targets...): one doctest program of all files in
# the folder; each test case is a CTest test of its own, labelled with the folder's name. Folders
# without a main.cpp get that of unit/. OPTIMIZED: a file of the folder that runs for longer than it compiles.
function(paxtor_tests name)
  cmake_parse_arguments(ARG "CAF" "DIR;OPTIMIZED" "LINK" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${ARG_DIR}/*.cpp")
  if(NOT sources)
    return()
  endif()
  if(NOT EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${ARG_DIR}/main.cpp")
    list(APPEND sources $<TARGET_OBJECTS:paxtor-test-main>)
  elseif(ARG_DIR STREQUAL "unit")
    list(FILTER sources EXCLUDE REGEX "/unit/main\\.cpp$")
    add_library(paxtor-test-main OBJECT "${CMAKE_CURRENT_SOURCE_DIR}/unit/main.cpp")
    target_link_libraries(paxtor-test-main PRIVATE doctest::doctest paxtor_options)
    list(APPEND sources $<TARGET_OBJECTS:paxtor-test-main>)
  endif()
  if(ARG_OPTIMIZED)
    # An object of another target is linked first, so its copies of the inline functions count.
    set(optimized "${CMAKE_CURRENT_SOURCE_DIR}/${ARG_DIR}/${ARG_OPTIMIZED}")
    add_library(${name}-optimized OBJECT "${optimized}")
    target_link_libraries(${name}-optimized PRIVATE ${ARG_LINK} doctest::doctest paxtor_options)
    paxtor_quickly_compiled(${name}-optimized)
    list(REMOVE_ITEM sources "${optimized}")
    list(APPEND sources $<TARGET_OBJECTS:${name}-optimized>)
  endif()
  set(kind PURE)
  if(ARG_CAF)
    set(kind)
  endif()
  paxtor_program(${name} ${kind} SOURCES ${sources} LINK ${ARG_LINK} doctest::doctest)
  paxtor_unoptimized(${name})
  # For what hangs. The slowest takes 35 s on an idle machine, and should hold on one that is ten times slower.
  set(timeout 600)
  if(PAXTOR_SANITIZE OR CMAKE_CROSSCOMPILING)
    set(timeout 3000)
  endif()
  # A name that doctest's filter does not match would run nothing and pass: that is a failure here.
  cmake_path(GET ARG_DIR FILENAME label)
  set(properties LABELS ${label} TIMEOUT ${timeout} FAIL_REGULAR_EXPRESSION "test cases: +0 "
                 SKIP_REGULAR_EXPRESSION "${paxtor_skip_pattern}")
  doctest_discover_tests(${name} TEST_PREFIX "${label}: " PROPERTIES ${properties})
endfunction()
