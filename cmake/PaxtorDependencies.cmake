# Finds all libraries that this build needs, and stops at none. For those that it does not find, it lists their names in
# paxtor_missing, and their Debian packages in paxtor_missing_packages. tools/lib/probe uses it too.
list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_LIST_DIR}" "${CMAKE_CURRENT_LIST_DIR}/../examples")
set(paxtor_missing "")
set(paxtor_missing_packages "")

macro(paxtor_note_missing package name)
  list(APPEND paxtor_missing ${name})
  list(APPEND paxtor_missing_packages ${package})
endmacro()

# paxtor_find(DEBIAN_PACKAGE NAME OPTIONS...): as find_package(NAME OPTIONS...).
macro(paxtor_find package name)
  find_package(${name} ${ARGN} QUIET)
  if(NOT ${name}_FOUND)
    string(REGEX MATCH "^ [0-9.]+" paxtor_wanted_version " ${ARGN}")
    paxtor_note_missing(${package} "${name}${paxtor_wanted_version}")
  endif()
endmacro()

find_package(Threads REQUIRED)
paxtor_find(libcaf-dev CAF COMPONENTS core io)
paxtor_find(nlohmann-json3-dev nlohmann_json)
paxtor_find(libssl-dev OpenSSL 3.0)
set(paxtor_oldest_sqlite 3.37) # for SQLITE_OPEN_EXRESCODE
paxtor_find(libsqlite3-dev SQLite3 ${paxtor_oldest_sqlite})
paxtor_find(libspdlog-dev spdlog)
paxtor_find(libuv1-dev libuv MODULE)
paxtor_find(prometheus-cpp-dev prometheus-cpp MODULE)
# Its CMake packages have a name for each version.
find_path(PAXTOR_MSGPACK_FOLDER msgpack.hpp DOC "The folder of msgpack's C++ headers")
if(NOT PAXTOR_MSGPACK_FOLDER)
  paxtor_note_missing(libmsgpack-cxx-dev msgpack-cxx)
endif()
if(PAXTOR_BUILD_TOOLS OR PAXTOR_BUILD_TESTS)
  paxtor_find(libcli11-dev CLI11)
endif()
if(PAXTOR_BUILD_TESTS)
  paxtor_find(doctest-dev doctest)
  paxtor_find(libcpp-httplib-dev httplib MODULE)
endif()
