cmake_minimum_required(VERSION 3.25)
project(paxtor VERSION 0.10.0 LANGUAGES CXX
        DESCRIPTION "Cluster-wide locks and singleton actors for CAF")
if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "Paxtor runs on Linux only, not on ${CMAKE_SYSTEM_NAME}: use a virtual machine or a container")
endif()

option(PAXTOR_BUILD_TESTS "Build the tests, the simulator and the benchmarks" OFF)
option(PAXTOR_BUILD_EXAMPLES "Build the examples" ${PROJECT_IS_TOP_LEVEL})
option(PAXTOR_BUILD_TOOLS "Build the paxtor program" ${PROJECT_IS_TOP_LEVEL})
option(PAXTOR_UNITY "Compile all sources of a target at once: see docs/internals/building.md" ON)
option(PAXTOR_FUZZ "Build the fuzzers in place of the tests: clang only" OFF)
set(PAXTOR_SANITIZE "" CACHE STRING "Sanitizers for our own code: address,undefined or thread")

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")
include(GNUInstallDirs)
if(BUILD_SHARED_LIBS)
  set(CMAKE_INSTALL_RPATH "$ORIGIN" "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}") # libraries find each other, programs them
endif()
include(PaxtorPlatform)
include(PaxtorMemory)
include(PaxtorCompiler)

include(PaxtorDependencies)
if(paxtor_missing)
  list(JOIN paxtor_missing ", " paxtor_missing)
  list(JOIN paxtor_missing_packages " " paxtor_missing_packages)
  message(FATAL_ERROR "These libraries are missing or too old: ${paxtor_missing}. Install them, or add their prefix to "
                      "CMAKE_PREFIX_PATH. On Debian:\n  apt-get install ${paxtor_missing_packages}")
endif()
include(PaxtorSQLite)
include(PaxtorCafCheck)
paxtor_check_caf(paxtor_caf_problem)
if(paxtor_caf_problem)
  message(FATAL_ERROR "${paxtor_caf_problem}")
endif()
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  # It has new names for sending, which 0.17 does not have.
  target_compile_options(paxtor_options INTERFACE -Wno-deprecated-declarations)
endif()
get_target_property(paxtor_caf_type CAF::core TYPE)
if(paxtor_caf_type STREQUAL "SHARED_LIBRARY" AND NOT VCPKG_TOOLCHAIN)
  # An installed program looks for CAF in its own prefix, and then where the build has found it.
  list(APPEND CMAKE_INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}")
  if(NOT DEFINED CMAKE_INSTALL_RPATH_USE_LINK_PATH)
    set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)
  endif()
endif()
include_directories(SYSTEM "${PAXTOR_MSGPACK_FOLDER}")
find_file(PAXTOR_D3 d3.min.js PATH_SUFFIXES share/javascript/d3 share/nodejs/d3/dist)
if(PAXTOR_D3)
  set(paxtor_d3_asset "d3.js=${PAXTOR_D3}")
else()
  message(STATUS "The dashboard will have no charts. They need d3, version 3: install libjs-d3, or set PAXTOR_D3")
endif()
include(PaxtorLibraries)
include(PaxtorAssets)
include(PaxtorPrograms)

# The program of the next version links its own versions.
set_source_files_properties(libpaxtor/session/wire/versions.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# Floors that share most of their headers are one library, compiled at once: see docs/internals/building.md.
# Floors 3 and 4: CAF. They take longest, and Ninja starts with what stands first.
paxtor_library(actors AS node DIR net/telemetry net/caf net/links actors WITHOUT actors/testing actors/c CAF
               LINK paxtor_transport paxtor_storage
               PRIVATE_LINK spdlog::spdlog prometheus-cpp::core)
# Where a program that was linked with an installed Paxtor finds its guardian.
target_compile_definitions(paxtor_actors PRIVATE "PAXTOR_BINDIR=\"${CMAKE_INSTALL_FULL_BINDIR}\"")
# Each node tells the cluster its version.
target_compile_definitions(paxtor_actors PRIVATE "PAXTOR_VERSION=\"${PROJECT_VERSION}\"")
paxtor_assets(paxtor_actors "${PROJECT_SOURCE_DIR}/actors/http/page" ${paxtor_d3_asset})
# Floors 0 to 2: no CAF.
paxtor_library(core DIR libpaxtor/base libpaxtor/paxos libpaxtor/registry libpaxtor/session
               LINK nlohmann_json::nlohmann_json PRIVATE_LINK OpenSSL::Crypto)
paxtor_library(storage DIR libpaxtor/storage LINK paxtor_core PRIVATE_LINK paxtor::sqlite)
# Below net: the transport, and the guardian process, which uses it too. No CAF.
paxtor_library(transport DIR net/transport net/guardian LINK paxtor_core OpenSSL::SSL Threads::Threads
               PRIVATE_LINK libuv::uv)
# The test kit: a library of its own, so that a program that does not use it need not wait for it.
paxtor_library(testing DIR actors/testing CAF LINK paxtor_actors)
if(PAXTOR_SANITIZE MATCHES "address")
  # Clang takes longer to optimize them with these checks than their tests take to run.
  paxtor_unoptimized(paxtor_actors)
  paxtor_unoptimized(paxtor_testing)
endif()

# What users link: the public API and everything behind it.
add_library(paxtor_api INTERFACE)
add_library(paxtor::paxtor ALIAS paxtor_api)
set_target_properties(paxtor_api PROPERTIES EXPORT_NAME paxtor)
target_link_libraries(paxtor_api INTERFACE paxtor_testing paxtor_actors)
include(PaxtorC)
include(PaxtorInstall)

if(PAXTOR_BUILD_TESTS)
  enable_testing()
endif()
if(PAXTOR_BUILD_TOOLS)
  add_subdirectory(tools)
  if(PAXTOR_BUILD_TESTS)
    add_subdirectory(test/bench)
  elseif(PROJECT_IS_TOP_LEVEL)
    add_subdirectory(test/bench EXCLUDE_FROM_ALL) # for `paxtor demo` and `paxtor bench`, when asked for
  endif()
  if(TARGET paxtor-bench)
    install(PROGRAMS $<TARGET_FILE:paxtor-bench>
            DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT bench OPTIONAL EXCLUDE_FROM_ALL)
  endif()
endif()
if(PAXTOR_BUILD_EXAMPLES)
  add_subdirectory(examples)
endif()
if(PAXTOR_BUILD_TESTS)
  add_subdirectory(test)
endif()
# Programs that run from the build's folder find their guardian beside them.
foreach(folder IN ITEMS examples test/docs/programs)
  if(PAXTOR_BUILD_TOOLS AND EXISTS "${PROJECT_BINARY_DIR}/${folder}")
    file(CREATE_LINK "${PROJECT_BINARY_DIR}/tools/paxtor-guardian" "${PROJECT_BINARY_DIR}/${folder}/paxtor-guardian"
         SYMBOLIC)
  endif()
endforeach()
if(PROJECT_IS_TOP_LEVEL)
  include(PaxtorTidy)
endif()
