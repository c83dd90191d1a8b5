# The libraries: static, unless BUILD_SHARED_LIBS is on. The repository root is the include path, so that the
# first segments of an include name the floor (test/lint/house checks that nobody looks up); only libpaxtor/include is
# public. These two settings apply to Paxtor's own targets, and not to a project that has Paxtor as a part.
include_directories("${PROJECT_SOURCE_DIR}")
add_compile_definitions(MSGPACK_NO_BOOST)

# Two precompiled headers, each compiled once, by a target that has nothing but the header: so that no definition of a
# user (spdlog's, say) is part of it, which would make GCC refuse it everywhere else.
function(paxtor_precompiled_home name)
  cmake_parse_arguments(ARG "" "" "HEADERS;LINK" ${ARGN})
  set(nothing "${PROJECT_BINARY_DIR}/${name}.cpp")
  file(CONFIGURE OUTPUT "${nothing}" CONTENT "// Only here to compile the precompiled header.\n")
  add_library(${name} OBJECT "${nothing}")
  target_link_libraries(${name} PRIVATE ${ARG_LINK} paxtor_options)
  target_precompile_headers(${name} PRIVATE ${ARG_HEADERS})
endfunction()

set(paxtor_pure_headers <map> <optional> <string> <variant> <vector> <msgpack.hpp> <nlohmann/json.hpp>)
paxtor_precompiled_home(paxtor_precompiled_pure
  HEADERS ${paxtor_pure_headers}
  LINK nlohmann_json::nlohmann_json)
paxtor_precompiled_home(paxtor_precompiled_caf
  HEADERS ${paxtor_pure_headers} <caf/all.hpp> <caf/io/all.hpp>
  LINK nlohmann_json::nlohmann_json CAF::core CAF::io)

# paxtor_precompiled(TARGET PURE|CAF): the target uses one of them.
function(paxtor_precompiled target kind)
  string(TOLOWER "${kind}" kind)
  target_precompile_headers(${target} REUSE_FROM paxtor_precompiled_${kind})
endfunction()

# paxtor_unity(TARGET): compiles all sources of a target at once if PAXTOR_UNITY is on. Most of the time goes into
# headers and the templates that they bring: docs/internals/building.md. The preset `dev` leaves it off, so that each
# file is also compiled by itself, and a change costs one file.
function(paxtor_unity target)
  if(PAXTOR_UNITY)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE ${paxtor_unit_size})
  endif()
endfunction()

# paxtor_library(NAME [AS exported name] DIR folders... [WITHOUT folders...] [CAF] LINK targets...
#                [PRIVATE_LINK targets...]): subfolders are included.
function(paxtor_library name)
  cmake_parse_arguments(ARG "CAF" "AS" "DIR;WITHOUT;LINK;PRIVATE_LINK" ${ARGN})
  if(NOT ARG_AS)
    set(ARG_AS ${name})
  endif()
  list(TRANSFORM ARG_DIR REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/\\1/*.cpp")
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${ARG_DIR})
  foreach(folder IN LISTS ARG_WITHOUT)
    file(GLOB_RECURSE others "${PROJECT_SOURCE_DIR}/${folder}/*.cpp")
    list(REMOVE_ITEM sources ${others})
  endforeach()
  add_library(paxtor_${name} ${sources})
  add_library(paxtor::${ARG_AS} ALIAS paxtor_${name})
  set_target_properties(paxtor_${name} PROPERTIES EXPORT_NAME ${ARG_AS} VERSION ${PROJECT_VERSION}
    SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  target_include_directories(paxtor_${name} PUBLIC
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/libpaxtor/include>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_compile_features(paxtor_${name} PUBLIC cxx_std_20)
  target_link_libraries(paxtor_${name}
    PUBLIC ${ARG_LINK}
    PRIVATE $<BUILD_INTERFACE:paxtor_options> ${ARG_PRIVATE_LINK})
  if(ARG_CAF)
    target_link_libraries(paxtor_${name} PUBLIC CAF::core CAF::io)
    paxtor_precompiled(paxtor_${name} CAF)
  else()
    paxtor_precompiled(paxtor_${name} PURE)
  endif()
  paxtor_unity(paxtor_${name})
  set_property(GLOBAL APPEND PROPERTY PAXTOR_LIBRARIES paxtor_${name})
endfunction()
