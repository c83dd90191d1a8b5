# Part of run.cmake: configures small projects that use Paxtor, and compiles nothing. Paxtor is installed in
# WORK/prefix, and was built with CAF_VERSION from CAF_DIR.
cmake_path(SET paxtor NORMALIZE "${SOURCE}/../../..")
string(REGEX REPLACE "/$" "" paxtor "${paxtor}")

# configure_project(NAME ERROR CODE OPTIONS...): a project with this CMake code must fail with a message that matches
# ERROR. If ERROR is empty, it must succeed.
function(configure_project name error code)
  set(folder "${WORK}/${name}")
  file(WRITE "${folder}/CMakeLists.txt" "cmake_minimum_required(VERSION 3.25)\nproject(user LANGUAGES CXX)\n${code}\n")
  execute_process(COMMAND "${CMAKE_COMMAND}" -S "${folder}" -B "${folder}/build" -G Ninja
                          "-DCMAKE_CXX_COMPILER=${COMPILER}" "-DCMAKE_PREFIX_PATH=${WORK}/prefix" ${ARGN}
                  RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
  string(REGEX REPLACE "[ \n]+" " " one_line "${output}")
  if(error STREQUAL "" AND NOT status EQUAL 0)
    message(FATAL_ERROR "${name}: configuring failed:\n${output}")
  elseif(NOT error STREQUAL "" AND (status EQUAL 0 OR NOT one_line MATCHES "${error}"))
    message(FATAL_ERROR "${name}: configuring should fail with '${error}':\n${output}")
  endif()
endfunction()

# fake_caf(NAME VERSION HEADERS...): a CMake package of CAF in WORK/NAME, with empty headers.
function(fake_caf name version)
  foreach(header IN LISTS ARGN)
    file(WRITE "${WORK}/${name}/caf/${header}.hpp" "")
  endforeach()
  file(WRITE "${WORK}/${name}/CAFConfigVersion.cmake" "set(PACKAGE_VERSION ${version})\n")
  file(WRITE "${WORK}/${name}/CAFConfig.cmake" [[
    add_library(CAF::core INTERFACE IMPORTED)
    add_library(CAF::io INTERFACE IMPORTED)
    target_include_directories(CAF::core INTERFACE "${CMAKE_CURRENT_LIST_DIR}")
  ]])
endfunction()

set(find "find_package(paxtor REQUIRED)\n")
set(fetch "add_subdirectory(\"${paxtor}\" paxtor)\n")

file(WRITE "${WORK}/twice/part/CMakeLists.txt" "${find}")
configure_project(twice "" "${find}${find}add_subdirectory(part)")

# The version only says what is old enough.
configure_project(versions "" "find_package(paxtor 0.9 REQUIRED)\nfind_package(paxtor 0.1 REQUIRED)")
configure_project(versions "compatible with requested version .99." "find_package(paxtor 99 REQUIRED)")

set(other_version 1.1.0)
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  set(other_version 0.17.6)
endif()
fake_caf(other_caf ${other_version} all response_handle default_attachable)
configure_project(mismatch "was built with CAF ${CAF_VERSION}, but this project found CAF ${other_version} in"
                  "${find}" "-DCAF_DIR=${WORK}/other_caf")

fake_caf(main_caf 1.1.0 all)
configure_project(main_installed "CAF's main branch" "${find}" "-DCAF_DIR=${WORK}/main_caf")
configure_project(main_fetched "CAF's main branch" "${fetch}" "-DCAF_DIR=${WORK}/main_caf")

# check_version(VERSION PATTERN): what Paxtor's own build says about this release of CAF must match PATTERN.
function(check_version version pattern)
  set(folder "${WORK}/caf_${version}")
  fake_caf(caf_${version} ${version} all response_handle default_attachable)
  file(WRITE "${folder}/CMakeLists.txt" "cmake_minimum_required(VERSION 3.25)\nproject(user NONE)
    find_package(CAF CONFIG REQUIRED)
    include(\"${paxtor}/cmake/PaxtorCafCheck.cmake\")
    paxtor_check_caf(problem)
    message(\"problem: <\${problem}>\")\n")
  step("${version}" "${CMAKE_COMMAND}" -S "${folder}" -B "${folder}/build" -G Ninja "-DCAF_DIR=${folder}"
       --log-level=NOTICE)
  string(REGEX REPLACE "[ \n]+" " " one_line "${output}")
  if(NOT one_line MATCHES "${pattern}")
    message(FATAL_ERROR "CAF ${version}: configuring should say '${pattern}':\n${output}")
  endif()
endfunction()

check_version(1.1.0 "^problem: <>")
check_version(1.2.0 "Warning.* not with the CAF 1.2.0 .*problem: <>")
check_version(1.10.1 "Warning.* not with the CAF 1.10.1 .*problem: <>")
check_version(1.0.2 "^problem: <Paxtor needs")
check_version(2.0.0 "^problem: <Paxtor needs")

# As a part of a project, Paxtor is a unity build and passes on only its public headers.
file(WRITE "${WORK}/part/user.cpp" "")
configure_project(part "" "${fetch}add_executable(user user.cpp)\ntarget_link_libraries(user PRIVATE paxtor::paxtor)"
                  "-DCAF_DIR=${CAF_DIR}" -DCMAKE_EXPORT_COMPILE_COMMANDS=ON)
file(STRINGS "${WORK}/part/build/compile_commands.json" unity REGEX "paxtor_actors.dir/Unity")
file(STRINGS "${WORK}/part/build/compile_commands.json" command REGEX "\"command\".*user[.]cpp")
string(REPLACE "${paxtor}/libpaxtor/include" "PUBLIC_HEADERS" command "${command}")
string(FIND "${command}" "-I${paxtor} " root_at)
if(NOT unity)
  message(FATAL_ERROR "part: Paxtor is not a unity build")
elseif(NOT command MATCHES "PUBLIC_HEADERS" OR command MATCHES "MSGPACK" OR NOT root_at EQUAL -1)
  message(FATAL_ERROR "part: the user's flags should name Paxtor's public headers and nothing private: ${command}")
endif()

foreach(compiler IN ITEMS GNU Clang)
  configure_project(part "needs GCC 11 or Clang 16, but .* is ${compiler} 10.5" "set(CMAKE_CXX_COMPILER_ID ${compiler})
    set(CMAKE_CXX_COMPILER_VERSION 10.5)\ninclude(\"${paxtor}/cmake/PaxtorPlatform.cmake\")")
endforeach()
file(WRITE "${WORK}/old/features.h" "#define __GLIBC_PREREQ(major, minor) (minor <= 31)\n")
configure_project(old_glibc "needs glibc 2.34" "${fetch}" "-DCMAKE_CXX_FLAGS=-I${WORK}/old")
file(WRITE "${WORK}/old/openssl/opensslv.h" "# define OPENSSL_VERSION_NUMBER 0x1010117fL\n")
configure_project(old_openssl "too old: OpenSSL 3.0" "${fetch}" "-DCAF_DIR=${CAF_DIR}"
                  "-DOPENSSL_INCLUDE_DIR=${WORK}/old")

configure_project(missing "missing or too old: spdlog, libuv[.].* apt-get install libspdlog-dev libuv1-dev" "${fetch}"
                  "-DCAF_DIR=${CAF_DIR}" -DCMAKE_DISABLE_FIND_PACKAGE_spdlog=ON -DCMAKE_DISABLE_FIND_PACKAGE_libuv=ON)
configure_project(part "" "${fetch}" "-DCAF_DIR=${CAF_DIR}" -DPAXTOR_D3=OFF)
file(READ "${WORK}/part/build/paxtor/paxtor_actors_assets.cpp" assets)
if(assets MATCHES "d3[.]js" OR NOT assets MATCHES "index[.]html")
  message(FATAL_ERROR "part: without d3, the library should have the rest of the dashboard")
endif()

# check_memory(MIB CORES COMPILERS UNITS): so many compilers run at once, and paxtor_core has one unit or several.
function(check_memory mib cores compilers units)
  configure_project(part "" "${fetch}" "-DCAF_DIR=${CAF_DIR}" -DPAXTOR_BUILD_MEMORY=${mib}
                    -DPAXTOR_BUILD_CORES=${cores})
  file(READ "${WORK}/part/build/CMakeFiles/rules.ninja" rules)
  file(READ "${WORK}/part/build/build.ninja" steps)
  set(found one)
  if(steps MATCHES "paxtor_core.dir/Unity/unity_1_")
    set(found several)
  endif()
  if(NOT rules MATCHES "pool paxtor_compilers\n +depth = ${compilers}\n" OR NOT steps MATCHES "pool = paxtor_compilers"
     OR NOT found STREQUAL units)
    message(FATAL_ERROR "with ${mib} MiB and ${cores} cores, ${compilers} compilers should build ${units} units")
  endif()
endfunction()

check_memory(17000 2 3 one)
check_memory(17000 8 4 several)
check_memory(7000 8 1 one)
check_memory(3200 2 2 several)
configure_project(part "PAXTOR_BUILD_MEMORY is '8G': give a number of MiB" "${fetch}" -DPAXTOR_BUILD_MEMORY=8G)
