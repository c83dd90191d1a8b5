# Installs the build BUILD below WORK, builds an installed example against it, with COMPILER (behind LAUNCHER, if any),
# and runs it.
# SHARED: what is installed is built first, with shared libraries, as a part of the project SOURCE.
# Usage: cmake -DBUILD=... -DSOURCE=... -DWORK=... -DCOMPILER=... -DLAUNCHER=... -DCAF_VERSION=... -DCAF_DIR=...
#        [-DSHARED=ON] -P run.cmake
cmake_minimum_required(VERSION 3.25)

function(step what)
  execute_process(COMMAND ${ARGN} RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
  if(NOT status EQUAL 0)
    message(FATAL_ERROR "${what} failed:\n${output}")
  endif()
  set(output "${output}" PARENT_SCOPE)
endfunction()

# use(PROJECT FOLDER OPTIONS...): builds the example `quickstart` of the project in the folder and runs it.
function(use project folder)
  step("configure" "${CMAKE_COMMAND}" -S "${project}" -B "${folder}" -G Ninja
       "-DCMAKE_CXX_COMPILER_LAUNCHER=${LAUNCHER}" "-DCMAKE_CXX_COMPILER=${COMPILER}" -DCMAKE_BUILD_TYPE=Debug ${ARGN})
  step("build" "${CMAKE_COMMAND}" --build "${folder}" ${target})
  step("run" "${folder}/quickstart")
  message(STATUS "${output}")
endfunction()

# From nothing, so that no file of an earlier install can help.
file(REMOVE_RECURSE "${WORK}")
set(prefix --prefix "${WORK}/prefix")
if(SHARED)
  set(BUILD "${WORK}/fetched")
  set(prefix)
  cmake_path(SET paxtor NORMALIZE "${SOURCE}/../../..")
  # Fast to compile: no optimization, no debug information. Paxtor brings its own settings of ccache.
  use("${SOURCE}" "${BUILD}" "-DPAXTOR_SOURCE=${paxtor}" "-DCMAKE_INSTALL_PREFIX=${WORK}/prefix" -DBUILD_SHARED_LIBS=ON
      "-DCAF_DIR=${CAF_DIR}" -DCMAKE_CXX_FLAGS_DEBUG=-O0 -DCMAKE_CXX_COMPILER_LAUNCHER=)
  file(REMOVE "${BUILD}/quickstart")
  use("${SOURCE}" "${BUILD}" -DAS_SUBDIRECTORY=ON -DCMAKE_CXX_COMPILER_LAUNCHER=)
endif()
step("install" "${CMAKE_COMMAND}" --install "${BUILD}" ${prefix} --component library)

# The public API and nothing behind it.
file(GLOB_RECURSE headers RELATIVE "${WORK}/prefix/include" "${WORK}/prefix/include/*")
set(details "callback_actor|factories|[a-z_]*field[a-z_]*|json_abi|request(s|_checks|_timeout)")
list(FILTER headers EXCLUDE REGEX "^paxtor/((detail/(${details})|[a-z_]+)\\.hpp|paxtor\\.h)$")
if(headers)
  message(FATAL_ERROR "installed, but not public: ${headers}")
endif()
file(GLOB_RECURSE packages "${WORK}/prefix/*/cmake/paxtor/*.cmake")
foreach(package IN LISTS packages)
  file(READ "${package}" text)
  foreach(private "${BUILD}" "${SOURCE}")
    string(FIND "${text}" "${private}" at)
    if(NOT at EQUAL -1)
      message(FATAL_ERROR "${package} names ${private}, which a user does not have")
    endif()
  endforeach()
endforeach()

# The example alone, of all that are there. It knows where its guardian was installed.
set(target --target example-quickstart)
set(project "${WORK}/prefix/share/doc/paxtor/examples")
use("${project}" "${WORK}/build" "-DCMAKE_PREFIX_PATH=${WORK}/prefix")
step("look for the guardian's folder" grep -qF "${WORK}/prefix/bin" "${WORK}/build/quickstart")
if(NOT SHARED)
  # The tests need cpp-httplib, so it is there. The examples must find it without the package's help.
  step("look for the example that serves HTTP" grep -q example-http_counter "${WORK}/build/build.ninja")
endif()

if(EXISTS "${BUILD}/tools/paxtor")
  step("install the program" "${CMAKE_COMMAND}" --install "${BUILD}" ${prefix} --component program)
  step("start the program" "${CMAKE_COMMAND}" -E env --unset=LD_LIBRARY_PATH "${WORK}/prefix/bin/paxtor" --version)
endif()

if(NOT SHARED)
  include("${CMAKE_CURRENT_LIST_DIR}/configure.cmake")
  include("${CMAKE_CURRENT_LIST_DIR}/json_abi.cmake")
endif()
